// The chart's hooks, run as their pods would run them, against stand-ins for the cluster.
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import http from 'node:http';
import https from 'node:https';
import type { AddressInfo } from 'node:net';
import path from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { HELM, whyMissing } from '../../scripts/newer-servers.mjs';
import { parseSlotRanges } from '../../src/base/slot-ranges.ts';
import { makeLocalTls } from '../../src/cli/embedded/local-tls.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { CHART, expand, Release } from './helm.ts';

const DOMAIN = '.db-holdfast-nodes.shop.svc.cluster.local:6379';
const LOGIN = ' --password-file /etc/holdfast-secrets/password';

/**
 * Runs the hook of `after` while `before` is installed. `holdfast` fails if its arguments contain the glob `down`.
 * `shards` has the slots of each shard that it lists: one with `silent` has no leader, and one with `gone` or `removed`
 * is only on the roster.
 */
function upgrade(before: object | undefined, after: object, down = 'none', shards: Record<string, string> = {}) {
  const dir = tempDir();
  const calls = path.join(dir, 'calls');
  fs.writeFileSync(calls, '');
  // The list comes late, as a real one does: its reader must wait for it.
  const lines = Object.entries(shards).map(([name, slots]) => ({ name, ids: slots === 'removed' ? ['x', ''] : ['x'] }));
  const list = Object.entries(shards)
    .filter(([, slots]) => slots !== 'gone' && slots !== 'removed')
    .map(([name, slots]) =>
      slots === 'silent'
        ? { name, lines, leader: 0, slots: [] }
        : { name, lines, leader: 1, slots: parseSlotRanges(slots) },
    );
  fs.writeFileSync(
    path.join(dir, 'holdfast'),
    `echo "$*" >> ${calls}; case "$*" in *${down}*) exit 1;; *--json*) sleep 0.3; echo '${JSON.stringify({ shards: list })}';; esac`,
  );
  const hook = new Release(after).resizeHook;
  const variables = new Release(before).variablesOf(hook);
  if (before === undefined) for (const name of ['REPLICAS', 'WITNESSES', 'SHARDS']) delete variables[`OLD_${name}`];
  const [shell, option, script, ...args] = hook.spec.containers[0].command!.map((arg) => expand(arg, variables));
  // A function stands in for the program, because a temporary directory may forbid executables.
  const standIn = `holdfast() { sh ${dir}/holdfast "$@"; }\n`;
  const env = { ...variables, PATH: `${path.dirname(process.execPath)}:${process.env['PATH']}` };
  const { status, stderr } = spawnSync(shell!, [option!, standIn + script!, ...args], { env, encoding: 'utf8' });
  const made = fs.readFileSync(calls, 'utf8').split('\n').slice(0, -1);
  // A file, unlike a variable, is read without the end of its line, as the nodes read it.
  expect(made.filter((call) => !call.includes(LOGIN))).toEqual([]);
  return { status, stderr, calls: made.map((call) => call.replace(DOMAIN, '').replace(LOGIN, '')) };
}

describe('the hook before an upgrade', () => {
  beforeEach((context) => context.skip(whyMissing(HELM) !== undefined, whyMissing(HELM)));
  const witness = { enabled: true };

  test('counts the witness, and resizes the shards that exist', () => {
    expect(upgrade({ replicas: 2, witness, shards: 2 }, { replicas: 4, witness, shards: 3 })).toMatchObject({
      status: 0,
      calls: ['resize 5 --to db-holdfast-s1-0 --wait-seconds 75', 'resize 5 --to db-holdfast-s2-0 --wait-seconds 75'],
    });
  });

  test('asks the next pod if one is down, also by TLS', () => {
    const tls = { enabled: true };
    const { status, calls } = upgrade({ replicas: 5, tls }, { replicas: 3, tls }, 'db-holdfast-0.*');
    expect([status, calls.length]).toEqual([0, 2]);
    expect(calls[1]).toMatch(/^resize 3 --to db-holdfast-1 --wait-seconds 75 --tls --cacert /);
  });

  test('stops an upgrade that would delete members', () => {
    const { status, stderr, calls } = upgrade({ replicas: 5 }, { replicas: 3 }, '*');
    expect([status, calls.length]).toEqual([1, 3]);
    expect(stderr).toContain('db-holdfast could not be resized to 3 members');
  });

  test('lets an upgrade of the same size through to a cluster that is down', () => {
    const { status, calls } = upgrade({}, { config: { hz: 20 } }, '*');
    expect([status, calls[0]]).toEqual([0, 'resize 3 --to db-holdfast-0 --wait-seconds 5']);
  });

  const FOUR = { s1: '0-99', s2: '100-199', s3: '200-299', s4: '300-16383' };

  test('drains the last shards together and removes them, through a pod that answers, also by TLS', () => {
    const tls = { enabled: true };
    const { status, calls } = upgrade({ shards: 4, tls }, { shards: 2, tls }, 's1-0.', FOUR);
    expect([status, calls.filter((call) => !call.includes(' --tls --cacert '))]).toEqual([0, []]);
    expect(calls.map((call) => call.split(' --tls')[0]).slice(0, 6)).toEqual([
      'shards list --to db-holdfast-s1-0 --json',
      'shards list --to db-holdfast-s1-1 --json',
      'shards drain s3 s4 --to db-holdfast-s1-1 --apply',
      'shards remove s3 --to db-holdfast-s1-1',
      'shards remove s4 --to db-holdfast-s1-1',
      'resize 3 --to db-holdfast-s1-0 --wait-seconds 5',
    ]);
  });

  test('passes over shards that were removed already, or have never joined', () => {
    const { status, calls } = upgrade({ shards: 3 }, { shards: 1 }, 'none', { s1: '0-16383', s2: 'removed' });
    expect([status, calls.map((call) => call.split(' --')[0])]).toEqual([0, ['shards list', 'resize 3']]);
  });

  test('forgets surplus shards that have no slots and do not answer, without force', () => {
    const { status, calls } = upgrade({ shards: 3 }, { shards: 1 }, 'none', {
      s1: '0-16383',
      s2: 'silent',
      s3: 'gone',
    });
    expect([status, calls.slice(1, -1)]).toEqual([
      0,
      ['shards forget s2 --to db-holdfast-s1-0', 'shards forget s3 --to db-holdfast-s1-0'],
    ]);
  });

  test.for([
    ['no pod answers', 'list', FOUR, 'could not be found', 'shards list'],
    ['a shard with slots is unknown', 'none', { s1: '0-99' }, 'Some slots have no shard', 'shards list'],
    ['the drain fails', 'drain', FOUR, 'The slots of s4 could not be moved', 'shards drain s4'],
    ['the removal fails', 'remove', FOUR, 'Shard s4 could not be removed', 'shards remove s4'],
  ] as const)('deletes no shard if %s', ([, down, shards, error, lastCall]) => {
    const { status, stderr, calls } = upgrade({ shards: 4 }, { shards: 3 }, down, shards);
    expect([status, calls.at(-1)!.split(' --')[0]]).toEqual([1, lastCall]);
    expect(stderr).toContain(error);
  });

  test('does nothing before the first installation', () => {
    expect(upgrade(undefined, {})).toMatchObject({ status: 0, calls: [] });
  });

  test.for([
    [{}, { replicas: 2, witness }, 'witness.enabled cannot be changed'],
    [{ replicas: 2, witness }, {}, 'witness.enabled cannot be changed'],
    [{}, { shards: 2 }, 'shards cannot be raised from 0'],
    [{ shards: 3 }, {}, 'shards cannot be lowered to 0'],
  ] as const)('refuses to go from %j to %j', ([before, after, error]) => {
    const { status, stderr, calls } = upgrade(before, after);
    expect([status, calls]).toEqual([1, []]);
    expect(stderr).toContain(error);
  });
});

describe('the hook before a rollback', () => {
  beforeEach((context) => context.skip(whyMissing(HELM) !== undefined, whyMissing(HELM)));

  test('stops it if a Secret has changed since that revision', () => {
    const release = new Release({ tls: { enabled: true } });
    const hook = release.one('Job', 'db-holdfast-secrets').spec.template;
    const rollBack = (changed: Record<string, string | undefined>): string => {
      const dir = tempDir();
      for (const [file, text] of Object.entries({ ...release.filesOf(hook), ...changed })) {
        fs.mkdirSync(path.dirname(dir + file), { recursive: true });
        if (text !== undefined) fs.writeFileSync(dir + file, text);
      }
      const [shell, ...args] = hook.spec.containers[0].command!.map((arg) =>
        expand(arg, {}).replaceAll('/etc/', `${dir}/etc/`),
      );
      const { status, stderr } = spawnSync(shell!, args, {
        env: { ...process.env, ...release.variablesOf(hook) },
        encoding: 'utf8',
      });
      return `${status} ${stderr}`;
    };
    expect(rollBack({})).toBe('0 ');
    expect(rollBack({ '/etc/holdfast-tls/ca.crt': undefined, '/etc/holdfast-tls/tls.key': undefined })).toBe('0 ');
    for (const key of ['password', 'cluster-secret', 'cluster-secret-previous'])
      expect(rollBack({ [`/etc/holdfast-secrets/${key}`]: 'new' })).toMatch(/^1 The Secret db-holdfast has changed/);
    expect(rollBack({ '/etc/holdfast-tls/tls.key': 'new' })).toMatch(/^1 The Secret db-holdfast-tls has changed/);
  });
});

test('a rollback does not bring back a recovery order', (context) => {
  context.skip(whyMissing(HELM) !== undefined, whyMissing(HELM));
  const ordered = new Release({ recovery: { fromSurvivor: 'a1 n1' } });
  const hook = ordered.one('Job', 'db-holdfast-order').spec.template;
  const rollBackFrom = (installed: Release): string => {
    const env = installed.variablesOf(hook);
    const [, ...args] = hook.spec.containers[0].command!.map((arg) => expand(arg, env));
    const { status, stderr } = spawnSync('/bin/sh', args, { env, encoding: 'utf8' });
    return `${status} ${stderr}`;
  };
  expect(rollBackFrom(ordered)).toBe('0 ');
  expect(rollBackFrom(new Release())).toMatch(/^1 .* order 'a1 n1'.* -l owner=helm,name=db,status=pending-rollback/);
});

describe('the hook of a recovery', () => {
  beforeEach((context) => context.skip(whyMissing(HELM) !== undefined, whyMissing(HELM)));
  const layout = { replicas: 2, witness: { enabled: true } };
  const ordered = { ...layout, recovery: { fromSurvivor: 'a1 n1' } };

  /** Runs the hook against a stand-in for the API, which gives these statuses. Returns its exit code and requests. */
  async function recover(installed: object, statuses: number[]): Promise<unknown[]> {
    const dir = tempDir();
    makeLocalTls(dir, Date.now());
    const file = (name: string): Buffer => fs.readFileSync(path.join(dir, 'tls', name));
    fs.writeFileSync(path.join(dir, 'ca.crt'), file('ca.pem'));
    fs.writeFileSync(path.join(dir, 'token'), 'the-token');
    const requests: string[] = [];
    const api = https.createServer({ cert: file('node.pem'), key: file('node.key') }, (request, response) => {
      requests.push(`${request.headers.authorization} ${request.method} ${request.url}`);
      response.writeHead(statuses.shift()!, { connection: 'close' }).end();
    });
    await once(api.listen(0, '127.0.0.1'), 'listening');
    onTestFinished(() => void api.close());
    const hook = new Release(ordered).one('Job', 'db-holdfast-recover').spec.template;
    const env = {
      ...new Release(installed).variablesOf(hook),
      ACCOUNT_DIR: dir,
      KUBERNETES_SERVICE_HOST: '127.0.0.1',
      KUBERNETES_SERVICE_PORT: String((api.address() as AddressInfo).port),
    };
    const [, ...args] = hook.spec.containers[0].command!.map((arg) => expand(arg, env));
    const [code] = (await once(spawn(process.execPath, args, { env, stdio: 'ignore' }), 'exit')) as [number];
    return [code, ...requests];
  }

  test('deletes the StatefulSets for a new order, also on a second try, and only then', async () => {
    const deletion = (name: string): string =>
      `Bearer the-token DELETE /apis/apps/v1/namespaces/shop/statefulsets/${name}?propagationPolicy=Background`;
    expect(await recover(layout, [404, 200])).toEqual([0, deletion('db-holdfast'), deletion('db-holdfast-witness')]);
    expect(await recover(layout, [403])).toEqual([1, deletion('db-holdfast')]);
    expect(await recover(ordered, [])).toEqual([0]);
    expect(new Release(layout).all('Role')).toEqual([]);
  });
});

describe("the witness's preStop hook", () => {
  const QUIET_SECONDS = 0.1;

  /** Starts the hook beside two members with data. `answer` gives a probe's status; undefined: the pod is down. */
  async function start(answer: (host: string, probe: string) => number | undefined, reason = '') {
    const server = http.createServer((request, response) => {
      const status = answer(request.headers.host!.split(':')[0]!, request.url!);
      if (status === undefined) request.socket.destroy();
      else response.writeHead(status).end(reason);
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const peers = path.join(tempDir(), 'peers');
    fs.writeFileSync(peers, 'n0=127.0.0.1:16379/6379,n1=localhost:16379/6379,witness=127.0.0.1:16379/6379');
    const { port } = server.address() as AddressInfo;
    const args = [path.join(CHART, 'files/witness-stop.mjs'), peers, String(port), String(QUIET_SECONDS)];
    const hook = spawn(process.execPath, args, { stdio: 'inherit' });
    onTestFinished(() => {
      hook.kill();
      server.close();
    });
    return hook;
  }

  test.for([
    ['is down', (): undefined => undefined],
    ['is stopping', (probe: string): number => (probe === '/ready' ? 503 : 200)],
    ['does not vote yet', (probe: string): number => (probe === '/voting' ? 503 : 200)],
  ] as const)('waits while a member %s, and ends once it is back', async ([, away]) => {
    let rounds = 0;
    let isBack = false;
    const hook = await start((host, probe) => {
      if (host === 'localhost') return isBack ? 200 : away(probe);
      if (probe === '/ready') rounds++;
      return 200;
    });
    // Twenty rounds last QUIET_SECONDS or longer.
    await expect.poll(() => rounds).toBeGreaterThan(40);
    isBack = true;
    await expect.poll(() => hook.exitCode).toBe(0);
  });

  test('ends if a member waits for it to restart with a recovery order', async () => {
    const hook = await start(() => 503, 'cluster a1 still runs on witness: restart them with restore-to-moment a1 5');
    await expect.poll(() => hook.exitCode).toBe(0);
  });

  test('ends if all members with data are gone', async () => {
    const hook = await start(() => undefined);
    await expect.poll(() => hook.exitCode).toBe(0);
  });
});
