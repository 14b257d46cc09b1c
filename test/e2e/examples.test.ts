// The examples as a reader runs them: processes beside `holdfast local`, each of which kills its leader.
// Tier: quick
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { pipeline } from 'node:stream';
import { afterAll, beforeAll, beforeEach, expect, onTestFinished, test } from 'vitest';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { tempDir } from './lib/cluster.ts';
import { HoldfastProcess } from './lib/node-process.ts';
import { freePorts } from './lib/ports.ts';
import { RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const ROOT = path.join(import.meta.dirname, '../..');

let dir: string;
let local: HoldfastProcess;
let ports: number[];

const threeFrom = (first: number): number[] => [first, first + 1, first + 2];
const kills = (): number => local.output.match(/exited \(SIGKILL\)/g)?.length ?? 0;

/** Hides what differs between two runs of the inventory. */
const steady = (output: string): string => output.replace(/port \d+|^\d+ requests/gm, '…');

/** Runs `npm run example NAME`. An example ends itself if it takes too long. */
async function example(name: string, on: readonly (number | string)[] = ports, runtime: string[] = []) {
  const env = { ...process.env, PORTS: on.join(',') };
  const run = new HoldfastProcess([name], { main: path.join(ROOT, 'examples/lib/run.mjs'), env, runtime });
  onTestFinished(() => run.kill('SIGKILL'));
  return { code: (await run.exited).code, output: run.output };
}

/** Runs one command on the first node, also while there is no leader for a moment. */
const ask = (...command: string[]): Promise<unknown> =>
  until(command.join(' '), async () => {
    const client = await RespClient.connect(ports[0]!);
    return client.ask(...command).finally(() => client.close());
  });

beforeAll(async () => {
  dir = tempDir();
  ports = threeFrom(await freePorts(3));
  local = new HoldfastProcess(['local', '--port', String(ports[0]), '--dir', path.join(dir, 'data')]);
  await local.says(/holdfast: ready/);
  await ask('SET', 'not-theirs', 'kept');
});

beforeEach(async () => {
  await until('each killed node to be back', () => (local.output.match(/ is back/g)?.length ?? 0) === kills());
});

afterAll(async () => {
  local.kill('SIGTERM');
  await local.exited;
  removeWhole(dir);
});

test('an example exits with 1 if its claim does not hold: without HOLDFAST ONCE, buyers pay twice', async () => {
  const withoutIds = path.join(dir, 'without-ids.cjs');
  fs.writeFileSync(
    withoutIds,
    `const { prototype } = require(${JSON.stringify(path.join(ROOT, 'node_modules/ioredis'))});
     const { call } = prototype;
     prototype.call = function (...words) {
       return call.apply(this, words[1] === 'ONCE' ? words.slice(3) : words);
     };`,
  );
  const { code, output } = await example('inventory', ports, ['--require', withoutIds]);
  expect(output).toMatch(/^FAILED: port \d+ has 0 in stock, \d+ buyers charged once, [1-9]\d* charged wrongly$/m);
  expect(code).toBe(1);
});

// The inventory starts here on the keys that the failed run has left.
test.each([
  ['inventory', /^ok: port \d+ has 0 in stock, 100 buyers charged once, 0 charged wrongly$/gm],
  ['leaderboard', /^ok: port \d+ ranks all 100 players rightly$/gm],
  ['job-queue', /^ok: port \d+ has 300 jobs completed, 0 failed$/gm],
])('%s proves its claims on all three nodes, over a killed leader', async (name, claim) => {
  const killsBefore = kills();
  const { code, output } = await example(name);
  expect(code, output).toBe(0);
  expect(output.match(claim), output).toHaveLength(3);
  if (name === 'inventory') {
    const readme = fs.readFileSync(path.join(ROOT, 'README.md'), 'utf8');
    expect(steady(readme), 'the README shows this output').toContain(steady(output));
  }
  await until('the kill to be reported', () => kills() === killsBefore + 1);
  const keys = (await ask('KEYS', '*')) as string[];
  expect(keys.filter((key) => !key.startsWith('example:'))).toEqual(['not-theirs']);
});

test('an example kills nothing behind forwarded ports, such as those of a container', async () => {
  const forwarded = threeFrom(await freePorts(3));
  for (const [i, port] of forwarded.entries()) {
    const proxy = net.createServer((socket) =>
      pipeline(socket, net.connect(ports[i]!, '127.0.0.1'), socket, () => socket.destroy()),
    );
    await new Promise<void>((resolve) => proxy.listen(port, '127.0.0.1', resolve));
    onTestFinished(() => void proxy.close());
  }
  const killsBefore = kills();
  const { code, output } = await example('inventory', forwarded);
  expect(output).toMatch(/^example: refusing to kill pid \d+/);
  expect(code).toBe(1);
  expect(kills()).toBe(killsBefore);
});

test('an example says what is wrong if there is no cluster, or its name or ports are mistyped', async () => {
  const [absent, badPorts, badName] = await Promise.all([
    example('inventory', threeFrom(await freePorts(3))),
    example('inventory', ['one']),
    example('shop'),
  ]);
  expect(absent.output).toMatch(/^example: found no cluster .*ECONNREFUSED.*Run `npm start`/);
  expect(badPorts.output).toMatch(/^example: PORTS must be three ports/);
  expect(badName.output).toContain('npm run example inventory|job-queue|leaderboard');
  expect([absent.code, badPorts.code, badName.code]).toEqual([1, 1, 2]);
});
