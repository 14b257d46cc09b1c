// What a container's surroundings see of a node: its probes, its reasons for waiting, and its stop behind a balancer.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { sharedCluster, startCluster, tempDir } from './lib/cluster.ts';
import { HoldfastProcess, runHoldfast, type TestNode } from './lib/node-process.ts';
import { freePort } from './lib/ports.ts';
import { ConnectionLost, ErrorReply, RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const httpOf = (port: number): string[] => ['--http-port', String(port + HTTP_PORT_OFFSET)];

/** Returns status and text, such as "200 ready". */
async function probe({ port }: { readonly port: number }, page: string): Promise<string> {
  const response = await fetch(`http://127.0.0.1:${port + HTTP_PORT_OFFSET}${page}`);
  return `${response.status} ${(await response.text()).trim()}`;
}

async function untilProbe(node: { readonly port: number }, page: string, pattern: RegExp): Promise<string> {
  let last = '';
  await until(
    () => `${page} to match ${String(pattern)}; it says: ${last}`,
    async () => pattern.test((last = await probe(node, page))),
  );
  return last;
}

const errorOf = (node: TestNode, ...args: string[]): Promise<string> =>
  node.withClient(async (client) => {
    const reply = await client.send(...args);
    return reply instanceof ErrorReply ? reply.text : JSON.stringify(reply);
  });

describe('the environment', () => {
  function run(env: NodeJS.ProcessEnv, ...args: string[]): HoldfastProcess {
    const started = new HoldfastProcess(args, { env: { ...process.env, ...env } });
    onTestFinished(() => started.kill('SIGKILL'));
    return started;
  }

  function folder(): string {
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    return dir;
  }

  test('configures a node, its snapshotter and the commands beside it', async () => {
    const [dir, port] = [folder(), await freePort()];
    fs.writeFileSync(path.join(dir, 'password'), 's3cret\n');
    const env = {
      HOLDFAST_DIR: path.join(dir, 'data'),
      HOLDFAST_NODE_ID: 'pod-0',
      HOLDFAST_BIND: '127.0.0.1',
      HOLDFAST_PORT: String(port),
      HOLDFAST_HTTP_PORT: String(port + HTTP_PORT_OFFSET),
      HOLDFAST_OBJECT_STORE: path.join(dir, 'store'),
      HOLDFAST_REQUIREPASS_FILE: path.join(dir, 'password'),
      HOLDFAST_TLS_PORT: 'tcp://127.0.0.1:6380',
      HOLDFAST_MAXMEMROY: '1gb',
    };
    const outcome = async (...args: string[]): Promise<string> => {
      const command = run(env, ...args);
      return `${(await command.exited).code} ${command.output}`;
    };
    expect(await outcome('health', 'alive')).toMatch(/^1 the node does not answer on its http-port/);
    expect(await outcome('init')).toMatch(/^0 created the data directory of node pod-0/);
    const node = run(env, 'serve');
    onTestFinished(async () => {
      node.kill('SIGKILL');
      await node.exited;
    });
    await untilProbe({ port }, '/ready', /^200/);
    const client = await RespClient.connect(port);
    expect(await client.send('SET', 'k', 'v')).toMatchObject({ code: 'NOAUTH' });
    await client.ask('AUTH', 's3cret');
    await client.ask('SET', 'k', 'v');
    client.close();
    await node.says(/name no directive.*HOLDFAST_MAXMEMROY \(did you mean HOLDFAST_MAXMEMORY\?\)/);
    expect(await outcome('health')).toBe('0 ready\n');
    expect(await outcome('members')).toMatch(/^0 [^]*pod-0/);
    expect(await outcome('members', '--to', `127.0.0.1:${port}`)).toMatch(/^1 .*(NOAUTH|password)/);
    await until('a snapshot', async () => (await outcome('snapshot', 'create')).startsWith('0 '));
    expect(await outcome('key', 'show', 'k', '--at', '-0s')).toMatch(/^0 /);
    expect(node.output).not.toMatch(/s3cret|HOLDFAST_TLS_PORT|HOLDFAST_SNAPSHOTTER_CHILD/);
  });

  test('does not reach the nodes of holdfast local', async () => {
    const port = await freePort();
    const env = { HOLDFAST_PEERS: 'a=127.0.0.1:1', HOLDFAST_REQUIREPASS: 's3cret' };
    const local = run(env, 'local', '--nodes', '1', '--port', String(port), '--dir', folder(), '--snapshotter', 'no');
    await local.says(/ready\./);
    expect(local.output).toContain('ignore HOLDFAST_PEERS, HOLDFAST_REQUIREPASS; give them as options');
    const client = await RespClient.connect(port);
    expect(await client.send('SET', 'k', 'v')).toBe('OK');
    client.close();
    local.kill('SIGTERM');
    await local.exited;
  });
});

test('a node without a majority says who is missing and why, and /voting tells whose vote counts', async () => {
  const cluster = await startCluster({
    cold: true,
    nodeDirectives: (place, port) => [...httpOf(port), ...(place === 2 ? ['--member-data', 'no'] : [])],
  });
  const [first, second, witness] = [cluster.node(0), cluster.node(1), cluster.node(2)];
  await Promise.all(cluster.nodes.map((node) => node.init()));
  // The resolver rejects a name with an empty label by itself, and asks no server.
  const peers = first.directives[first.directives.indexOf('--peers') + 1]!;
  first.start('--peers', '', '--peers', peers.replace('n2=127.0.0.1', 'n2=no..name'));
  const reason =
    /this node has no log yet.*n2 \(the name no\.\.name does not resolve\), n3 \(connection refused at .*Start every founder/;
  await untilProbe(first, '/ready', reason);
  expect(await probe(first, '/ready')).toMatch(/^503 this node has no log yet/);
  expect(await probe(first, '/voting')).toMatch(reason);
  expect(await probe(first, '/health')).toBe('200 ok');
  expect((await first.info()).get('waiting_reason')).toMatch(reason);
  expect((await first.info('persistence')).get('loading')).toBe('0');
  expect(await errorOf(first, 'GET', 'k')).toMatch(new RegExp(`^CLUSTERDOWN .*${reason.source}`));
  const health = await runHoldfast(['health', 'voting', ...first.directives]);
  expect(health).toMatchObject({ exit: { code: 1 }, output: expect.stringMatching(reason) as string });
  await first.running.says(new RegExp(`this node waits for a majority.*${reason.source}`));
  expect(first.output.match(/the name of a peer does not resolve/g)).toHaveLength(1);
  expect(first.output).not.toMatch(/applying the log/);
  await first.kill9();

  witness.start();
  await untilProbe(witness, '/voting', /^503 this node has no log yet.*n1 \(connection refused/);
  expect((await witness.info()).get('waiting_reason')).toMatch(/^this node has no log yet/);
  // A majority does not begin without the witness.
  await witness.kill9();
  first.start();
  second.start();
  await untilProbe(first, '/ready', /^503 this node has no log yet.*Missing: n3 \(connection refused/);
  await until('the status to name the witness', async () =>
    /no log yet.*Missing: n3 /.test((await runHoldfast(['status', '--to', `127.0.0.1:${first.port}`])).output),
  );
  witness.start();
  for (const node of cluster.nodes) await untilProbe(node, '/voting', /^200 voting$/);
  expect(await probe(witness, '/ready')).toMatch(/^503 this member has the log only/);
  await first.waitReady();
  await until('no reason', async () => (await first.info()).get('waiting_reason') === '');

  // A node that has served names the members too, to readers and to writers.
  await Promise.all([second.kill9(), witness.kill9()]);
  await untilProbe(first, '/ready', /^503 no majority/);
  for (const text of await Promise.all([errorOf(first, 'GET', 'k'), errorOf(first, 'SET', 'k', 'v')]))
    expect(text).toMatch(/^CLUSTERDOWN no leader with a majority .*not applied; no majority: .*Missing: n2 /);

  for (const node of [second, witness]) {
    removeWhole(node.dir);
    await node.init('--rejoin', 'yes');
    node.start();
  }
  const advice = /^503 .*n2 \(rejoining\), n3 \(rejoining\).*holdfast restore --from-node with the directory of n1/;
  for (const node of cluster.nodes) await untilProbe(node, '/voting', advice);
});

describe('shutdown-delay', () => {
  // Long timeouts, so that a busy machine causes no election and no hasty stop.
  const patient = ['--election-timeout-ms', '4000', '--uncertain-after-ms', '60000', '--shutdown-timeout', '120'];
  const cluster = sharedCluster({
    directives: [...patient, '--shutdown-delay', '3600'],
    nodeDirectives: (_, port) => httpOf(port),
  });

  test('the node stops by itself when the delay is over', async () => {
    const node = await cluster().leader();
    await node.ask('CONFIG', 'SET', 'shutdown-delay', 1);
    const sentMs = performance.now();
    expect(await node.stop()).toEqual({ code: 0, signal: null });
    expect(performance.now() - sentMs).toBeGreaterThan(1000);
  });

  test('a rolling restart behind a balancer refuses no write, and runs none twice', async () => {
    let inService = [...cluster().nodes];
    const refusals: string[] = [];
    let acknowledged = 0;
    let isOver = false;
    // Keeps its connection as long as it can, and sends unanswered commands again, as ioredis does.
    const write = async (number: number): Promise<void> => {
      const commands = number % 2 === 0 ? [['INCR', 'n']] : [['MULTI'], ['INCR', 'n'], ['EXEC']];
      let client: RespClient | undefined;
      while (!isOver) {
        client ??= await RespClient.connect(inService[number % inService.length]!.port);
        try {
          for (const command of commands) {
            const reply = await client.send(...command);
            if (reply instanceof ErrorReply) refusals.push(reply.text);
          }
          acknowledged++;
        } catch (thrown) {
          if (!(thrown instanceof ConnectionLost)) throw thrown;
          client = undefined;
        }
      }
      client?.close();
    };
    const writers = Promise.all([0, 1, 2, 3, 4, 5].map(write));
    onTestFinished(() => void (isOver = true));
    const leader = await cluster().leader();
    for (const node of [leader, ...cluster().nodes.filter((one) => one !== leader)]) {
      node.running.kill('SIGTERM');
      await untilProbe(node, '/ready', /^503 this node is stopping$/);
      // The balancer has not noticed yet.
      expect(await node.ask('SET', 'k', 'v')).toBe('OK');
      inService = cluster().nodes.filter((one) => one !== node);
      expect(await node.stop()).toEqual({ code: 0, signal: null });
      node.start();
      await untilProbe(node, '/ready', /^200/);
      (await RespClient.connect(node.port)).close();
      await untilProbe(node, '/voting', /^200/);
      inService = [...cluster().nodes];
    }
    isOver = true;
    await writers;
    expect(refusals).toEqual([]);
    expect(await leader.ask('GET', 'n')).toBe(String(acknowledged));
  });
});
