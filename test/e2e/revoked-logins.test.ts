// Every way to revoke a login, followed by a restart, a failover, a replaced member and a restore: the old login works on
// no node at any time, although the nodes' files still have it.
// Tier: all
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { inspect } from 'node:util';
import { SignJWT } from 'jose';
import { expect, onTestFinished, test } from 'vitest';
import { HTTP_PORT_OFFSET } from '../../src/cli/embedded/free-ports.ts';
import { ConnectionLost, type Reply, RespClient } from './lib/resp.ts';
import { StatefulSet } from './lib/stateful-set.ts';
import { pause, until } from './lib/until.ts';

type Login = readonly [user: string, password: string];

const [WITNESS, FIRST, SECOND] = [0, 1, 2];
const WITH_DATA = [FIRST, SECOND];
const ADMIN: Login = ['admin', 'old-admin'];
const USERS = [
  'admin',
  'deleted',
  'disabled',
  'rotated',
  'console',
  'unloaded',
  'removed',
  'edited',
  'service',
  'last',
  'late',
];
const PROBE_PAUSE_MS = 300;

const lineOf = (user: string, password = `old-${user}`): string => `user ${user} on >${password} ~* &* +@all\n`;
const tokenBy = (key: KeyObject): Promise<string> =>
  new SignJWT().setSubject('service').setExpirationTime('1h').setProtectedHeader({ alg: 'EdDSA' }).sign(key);

class World {
  readonly set: StatefulSet;
  /** Logins that were revoked, by the way in which they were. */
  readonly revoked = new Map<string, Login>();
  /** Logins that a node has accepted although they were revoked. */
  readonly accepted = new Set<string>();
  event = 'the revocations';
  requirepass = 'first';
  recovery: readonly string[] = [];

  constructor(set: StatefulSet) {
    this.set = set;
    fs.mkdirSync(this.file('bucket'));
    for (const pod of set.all) this.writeUsers(pod, () => USERS.map((user) => lineOf(user)).join(''));
    set.directives = (pod) => [
      ...['--object-store', this.file('bucket'), '--cluster-name', 'shop', '--archive-interval-seconds', '1'],
      ...['--requirepass', this.requirepass, '--aclfile', this.file(`users-${pod}`)],
      ...['--token-key-file', this.file('issuer.pem'), ...this.recovery],
      ...(pod === WITNESS ? ['--member-data', 'no'] : ['--snapshotter', pod === FIRST ? 'yes' : 'no']),
    ];
  }

  file(name: string): string {
    return path.join(this.set.dir, name);
  }

  writeUsers(pod: number, edit: (text: string) => string): void {
    const file = this.file(`users-${pod}`);
    fs.writeFileSync(file, edit(fs.existsSync(file) ? fs.readFileSync(file, 'utf8') : ''));
  }

  /** Replaces the issuer's key, and returns a login that it has signed. */
  async newIssuer(): Promise<Login> {
    const { publicKey, privateKey } = generateKeyPairSync('ed25519');
    fs.writeFileSync(this.file('issuer.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
    return ['service', await tokenBy(privateKey)];
  }

  /** Returns undefined if the node is down. */
  async #withClient<Result>(pod: number, use: (client: RespClient) => Promise<Result>): Promise<Result | undefined> {
    let client: RespClient | undefined;
    try {
      client = await RespClient.connect(this.set.port(pod));
      return await use(client);
    } catch (thrown) {
      if (client !== undefined && !(thrown instanceof ConnectionLost)) throw thrown;
      return undefined;
    } finally {
      client?.close();
    }
  }

  /** Returns the reply to the last command. */
  ask(pod: number, login: Login, ...command: readonly string[]): Promise<Reply | undefined> {
    return this.#withClient(pod, async (client) => {
      const reply = await client.send('AUTH', ...login);
      return command.length === 0 ? reply : client.send(...command);
    });
  }

  /** Excepts a node that waits for a cluster: it can know no users, and tells only why it waits. */
  admits(pod: number, login: Login): Promise<boolean | undefined> {
    return this.#withClient(pod, async (client) => {
      const [reply, info] = await client.pipeline([
        ['AUTH', ...login],
        ['INFO', 'raft'],
      ]);
      return reply === 'OK' && !JSON.stringify(info).includes('raft_state:waiting');
    });
  }

  /** Repeats a command until it has this reply: an election may come at any time on a busy machine. */
  async answers(pod: number, login: Login, command: readonly string[], expected: Reply | RegExp = 'OK'): Promise<void> {
    let last: unknown;
    await until(
      () => `${login[0]} to get ${inspect(expected)} for '${command.join(' ')}' on hf-${pod}: ${JSON.stringify(last)}`,
      async () => {
        last = await this.ask(pod, login, ...command);
        return expected instanceof RegExp ? expected.test(JSON.stringify(last) ?? '') : last === expected;
      },
    );
  }

  /** Checks that these logins work, runs `revoke`, and from then on counts them as revoked. */
  async revoke(logins: Readonly<Record<string, Login>>, revoke: () => Promise<unknown>): Promise<void> {
    for (const login of Object.values(logins)) for (const pod of WITH_DATA) await this.answers(pod, login, []);
    await revoke();
    for (const [way, login] of Object.entries(logins)) this.revoked.set(way, login);
  }

  async probe(): Promise<void> {
    const { event } = this;
    const probeOne = async (pod: number, [way, login]: readonly [string, Login]): Promise<void> => {
      if (await this.admits(pod, login)) this.accepted.add(`${event}: hf-${pod} ignores ${way}`);
    };
    await Promise.all(this.set.all.flatMap((pod) => [...this.revoked].map((each) => probeOne(pod, each))));
  }

  /** Tries the revoked logins during the event, and once more when all nodes serve again. */
  async goThrough(event: string, run: () => Promise<unknown>): Promise<void> {
    this.event = event;
    const state = { isOver: false };
    onTestFinished(() => void (state.isOver = true));
    const probing = async (): Promise<void> => {
      for (; !state.isOver; await pause(PROBE_PAUSE_MS)) await this.probe();
    };
    const running = async (): Promise<void> => {
      await run();
      await this.set.voting(...this.set.all);
      for (const pod of WITH_DATA) await this.answers(pod, ADMIN, ['SET', 'event', event]);
      state.isOver = true;
    };
    await Promise.all([probing(), running()]);
    await this.probe();
  }

  async restart(...pods: readonly number[]): Promise<void> {
    await this.set.kill(...pods);
    this.set.start(...pods);
    await this.set.voting(...this.set.all);
  }

  async info(pod: number, field: string): Promise<string> {
    const fieldIn = async (): Promise<string | undefined> =>
      new RegExp(`\\\\n${field}:([^\\\\]*)`).exec(JSON.stringify(await this.ask(pod, ADMIN, 'INFO', 'raft')))?.[1];
    return until(`${field} of hf-${pod}`, fieldIn);
  }

  /** Sends what the Users page sends for a new password. */
  async newPasswordByConsole(user: string, password: string): Promise<void> {
    const post = (name: string, body: object, cookie = ''): Promise<Response> =>
      fetch(`http://127.0.0.1:${this.set.port(SECOND) + HTTP_PORT_OFFSET}/console/${name}`, {
        method: 'POST',
        headers: { 'content-type': 'application/json', cookie },
        body: JSON.stringify(body),
      });
    const { headers } = await post('login', { user: ADMIN[0], password: ADMIN[1] });
    const commands = [['ACL', 'SETUSER', user, 'resetpass', `>${password}`]];
    await until('the new password', async () => {
      await post('run', { commands, write: true }, headers.get('set-cookie')?.split(';')[0]);
      return (await this.ask(SECOND, [user, password])) === 'OK';
    });
  }
}

const old = (user: string): Login => [user, `old-${user}`];

test('a revoked login works on no node during or after a restart, a failover, a replaced member and a restore', async () => {
  const world = new World(await StatefulSet.make(3));
  const { set } = world;
  const oldToken = await world.newIssuer();
  set.start(...set.all);
  await set.voting(...set.all);
  await world.answers(FIRST, ADMIN, ['SET', 'k', 'before']);
  const moment = await world.info(FIRST, 'raft_commit_index');
  await world.answers(FIRST, ADMIN, ['SET', 'k', 'after']);

  // Only the first member's aclfile is ever edited.
  await world.revoke({ 'ACL LOAD': old('unloaded') }, () => {
    world.writeUsers(FIRST, (text) => text.replace(lineOf('unloaded'), ''));
    return world.answers(FIRST, ADMIN, ['ACL', 'LOAD']);
  });
  const byFiles = {
    'a removed line': old('removed'),
    'a changed line': old('edited'),
    'a changed requirepass': ['default', 'first'],
    'a replaced token key': oldToken,
  } as const;
  await world.revoke(byFiles, async () => {
    world.writeUsers(FIRST, (text) => text.replace(lineOf('removed'), '').replace('old-edited', 'new'));
    world.requirepass = 'second';
    const token = await world.newIssuer();
    await world.restart(FIRST);
    await world.answers(SECOND, ADMIN, ['CONFIG', 'SET', 'token-key-file', world.file('issuer.pem')]);
    for (const login of [['edited', 'new'], ['default', 'second'], token] as const)
      await world.answers(SECOND, login, []);
  });
  for (const [login, command] of [
    [old('deleted'), 'ACL DELUSER deleted'],
    [old('disabled'), 'ACL SETUSER disabled off'],
    [old('rotated'), 'ACL SETUSER rotated resetpass >new'],
    [['default', 'second'], 'CONFIG SET requirepass third'],
  ] as const)
    await world.revoke({ [command]: login }, () => world.answers(SECOND, ADMIN, command.split(' '), /^("OK"|[01])$/));
  await world.revoke({ 'the console': old('console') }, () => world.newPasswordByConsole('console', 'new'));
  await world.probe();

  await world.goThrough('a restart', () => world.restart(...set.all));
  await world.goThrough('a failover', async () => {
    const leader = await until('a leader with data', async () => {
      const roles = await Promise.all(WITH_DATA.map((pod) => world.info(pod, 'raft_state')));
      return WITH_DATA[roles.indexOf('leader')];
    });
    await set.kill(leader);
    await world.answers(leader === FIRST ? SECOND : FIRST, ADMIN, ['SET', 'led', 'anew']);
    set.start(leader);
  });
  await world.goThrough('a replaced member', async () => {
    await set.lose(SECOND);
    set.start(SECOND);
  });
  const committed = Number(await world.info(FIRST, 'raft_commit_index'));
  await until('the archive', async () => {
    const state = JSON.stringify(await world.ask(FIRST, ADMIN, 'HOLDFAST', 'SNAPSHOTS'));
    return Number(/"archived-index",(\d+)/.exec(state)?.[1]) >= committed;
  });
  const whileDown = {
    'a line removed for the restore': old('last'),
    'a line changed for the restore': old('late'),
    'a requirepass changed for the restore': ['default', 'third'],
  } as const;
  await world.revoke(whileDown, () =>
    world.goThrough('a restore', async () => {
      await set.kill(...set.all);
      world.writeUsers(FIRST, (text) => text.replace(lineOf('last'), '').replace('old-late', 'new'));
      world.requirepass = 'fresh';
      world.recovery = ['--restore-to-moment', set.clusterId(FIRST), moment];
      set.start(...set.all);
    }),
  );
  for (const pod of WITH_DATA)
    for (const login of [ADMIN, ['late', 'new'], ['default', 'fresh']] as const)
      await world.answers(pod, login, ['GET', 'k'], 'before');
  await world.answers(FIRST, ADMIN, ['ACL', 'GETUSER', 'rotated'], /"off".*"passwords",\[\]/);
  await world.probe();

  expect([world.revoked.size, [...world.accepted]]).toEqual([13, []]);
}, 400_000);

test('a replaced member without its requirepass serves nobody without it, and a later change of it counts', async () => {
  const world = new World(await StatefulSet.make(3));
  const { set } = world;
  const passwords = ['first', 'first', 'first'];
  set.directives = (pod) => ['--snapshotter', 'no', ...(passwords[pod] ? ['--requirepass', passwords[pod]] : [])];
  set.start(...set.all);
  await set.voting(...set.all);
  await world.answers(FIRST, ['default', 'first'], ['SET', 'k', 'secret']);

  await set.lose(SECOND);
  passwords[SECOND] = '';
  set.start(SECOND);
  await until('the replaced member to serve', async () => {
    if ((await world.ask(SECOND, ['default', 'wrong'], 'GET', 'k')) === 'secret') world.accepted.add('a wrong login');
    return (await world.ask(SECOND, ['default', 'first'], 'GET', 'k')) === 'secret';
  });
  await set.voting(...set.all);
  expect(await world.ask(SECOND, ['default', 'wrong'], 'GET', 'k')).toMatchObject({ code: 'NOAUTH' });
  expect([...world.accepted]).toEqual([]);

  passwords[SECOND] = 'first';
  await world.restart(SECOND);
  await until('the line in the log', () => set.log(SECOND).includes('a changed line of the configuration now applies'));
  // This login waits until the node has applied that edit.
  await world.answers(FIRST, ['default', 'first'], ['GET', 'k'], 'secret');
  passwords[FIRST] = 'second';
  await world.restart(FIRST);
  for (const pod of set.all) {
    await world.answers(pod, ['default', 'second'], ['GET', 'k'], 'secret');
    expect(await world.admits(pod, ['default', 'first'])).toBe(false);
  }
}, 200_000);
