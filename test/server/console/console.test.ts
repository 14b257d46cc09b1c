// The console's questions and answers, on a real server whose time stands still: who is let in, what is refused, and
// that all runs as the user.
import { beforeEach, expect, test, vi } from 'vitest';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import type { HttpAnswer, HttpRequest } from '../../../src/base/interfaces/http.ts';
import { Console } from '../../../src/server/console/console.ts';
import type { HistoryFile } from '../../../src/server/console/history.ts';
import type { ReplayAnswer, StartReplay } from '../../../src/server/console/key-history.ts';
import { ATTEMPTS_MAX } from '../../../src/server/console/key-write.ts';
import { ANSWER_BYTES_MAX } from '../../../src/server/console/local-client.ts';
import { LOGIN_IDLE_MS_MAX, LOGINS_MAX, TRIES_MAX, TRIES_MS } from '../../../src/server/console/logins.ts';
import {
  ANSWERS_KEPT_MAX,
  KEPT_ANSWER_BYTES_MAX,
  REQUEST_ID_CHARS_MAX,
} from '../../../src/server/console/recent-answers.ts';
import { SAMPLE_FIELDS, type Sample } from '../../../src/server/console/samples.ts';
import { SLOW_COMMANDS_MAX } from '../../../src/server/console/slow-commands.ts';
import { inTurns, type SnapshotList } from '../../../src/server/console/snapshot-list.ts';
import { pair } from '../../features/standby/regions.ts';
import { ManualNode } from '../manual-node.ts';

let node: ManualNode;
let page: Console;

const NO_FILE: HistoryFile = { read: () => [], add: () => undefined };

const consoleOf = (of: ManualNode, historyFile = NO_FILE, startReplay?: StartReplay): Console =>
  new Console({
    server: of.server,
    events: of.server,
    asset: (name) => (name === 'index.html' ? { type: 'text/html', body: Buffer.from('page') } : undefined),
    historyFile,
    hostName: 'db1',
    startReplay,
  });

beforeEach(() => {
  node = ManualNode.leader();
  page = consoleOf(node);
});

/** Has the node go on until the answer is there. */
async function settled<Value>(promise: Promise<Value> | Value): Promise<Value> {
  let isDone = false;
  const done = Promise.resolve(promise).finally(() => (isDone = true));
  for (let i = 0; i < 1000 && !isDone; i++) {
    node.clock.endTurn();
    node.commitAll();
    await Promise.resolve();
  }
  return done;
}

/** Lets promises go on until this is so. */
async function until(isSo: () => boolean): Promise<void> {
  for (let i = 0; i < 1000 && !isSo(); i++) await Promise.resolve();
}

type Headers = Readonly<Record<string, string>>;

async function ask(
  path: string,
  body?: unknown,
  headers: Headers = {},
  more: Partial<HttpRequest> = {},
): Promise<HttpAnswer & { json: Record<string, unknown> }> {
  const [name = '', query] = path.split('?');
  const answer = await settled(
    page.answer({
      method: body === undefined ? 'GET' : 'POST',
      path: name === '/' ? name : `/console/${name}`,
      query: new URLSearchParams(query),
      headers: {
        host: '127.0.0.1:8379',
        ...(body === undefined ? {} : { 'content-type': 'application/json', origin: 'http://127.0.0.1:8379' }),
        ...headers,
      },
      body: Buffer.from(JSON.stringify(body) ?? ''),
      remoteAddr: '127.0.0.1:50000',
      localAddr: '127.0.0.1:8379',
      isLoopback: true,
      ...more,
    }),
  );
  return {
    ...answer,
    json: /json/.test(answer.headers['content-type'] ?? '')
      ? (JSON.parse(String(answer.body)) as Record<string, unknown>)
      : {},
  };
}

async function logIn(user = '', password = ''): Promise<Headers> {
  const { status, headers, json } = await ask('login', { user, password });
  expect({ status, json }).toMatchObject({ status: 200 });
  return { cookie: headers['set-cookie']!.split(';')[0]! };
}

const run = async (cookie: Headers, commands: unknown[], more: object = {}): Promise<unknown> => {
  const { json } = await ask('run', { commands, ...more }, cookie);
  return json['replies'] ?? json['error'];
};

const write = async (cookie: Headers, commands: unknown[], more: object = {}): Promise<Record<string, unknown>> =>
  (await ask('write', { db: 0, commands, ...more }, cookie)).json;

const admin = (...commands: string[]): void => {
  const client = node.connect();
  for (const command of commands) {
    client.send(command);
    node.commitAll();
    expect(client.take()).toBe('+OK\r\n');
  }
  client.destroy();
};

test('commands run as the user who has logged in, and their replies come as JSON', async () => {
  const cookie = await logIn();
  expect(
    await run(
      cookie,
      [
        ['SET', 'a', 'ä'],
        ['GET', 'a'],
        ['GET', 'none'],
        ['INCR', 'a'],
        ['SET', { base64: '/wA=' }, 1],
        ['SCAN', 0],
      ],
      { write: true, db: 3 },
    ),
  ).toEqual([
    'OK',
    'ä',
    null,
    { error: 'ERR value is not an integer or out of range' },
    'OK',
    ['0', expect.arrayContaining([{ base64: '/wA=' }, 'a']) as string[]],
  ]);
  expect(await run(cookie, [['DBSIZE']])).toEqual([0]);
  expect(await run(cookie, [['DBSIZE'], ['CLIENT', 'GETNAME']], { db: 3 })).toEqual([2, 'holdfast-console']);
  expect(await run(cookie, [['DBSIZE']], { db: 99 })).toEqual([{ error: 'ERR DB index is out of range' }]);
  admin('ACL SETUSER ada on >secret ~a* +get +client');
  const ada = await logIn('ada', 'secret');
  expect(
    await run(ada, [
      ['ACL', 'WHOAMI'],
      ['GET', 'b'],
      ['GET', 'a'],
    ]),
  ).toEqual([
    { error: expect.stringContaining('NOPERM') as string },
    { error: expect.stringContaining('NOPERM') as string },
    null,
  ]);
  expect((await ask('samples', undefined, ada)).status).toBe(403);
  expect((await ask('alerts', undefined, ada)).status).toBe(403);
  expect(await ask('hot-keys', {}, ada)).toMatchObject({
    status: 403,
    json: { error: expect.stringContaining('NOPERM') as string },
  });
  expect((await ask('who', undefined, ada)).json).toMatchObject({ user: 'ada', node: 'n1' });
});

test('a user with rules about databases reaches only those, and still gets what needs none', async () => {
  admin('ACL SETUSER ada on >secret ~* +@all db=1', 'SET a zero');
  const ada = await logIn('ada', 'secret');
  const refused = [{ error: 'NOPERM No permissions to access database' }];
  for (const db of [0, 2]) expect(await run(ada, [['GET', 'a']], { db })).toEqual(refused);
  expect(await run(ada, [['SET', 'a', 'one']], { db: 1, write: true })).toEqual(['OK']);
  expect(await run(ada, [['PING']])).toEqual(['PONG']);
  expect(await run(ada, [['SCAN', 0]])).toEqual(refused);
  const seen = { key: 'a', read: ['GET', 'a'], reply: 'zero' };
  expect(await write(ada, [['DEL', 'a']], { seen })).toEqual({ outcome: 'refused', ...refused[0] });
});

test('a write runs where it is asked for, and what needs a connection of its own does not run', async () => {
  const cookie = await logIn();
  for (const command of [['SET', 'a', '1'], ['FLUSHALL'], ['EVAL', 'return 1', '0']])
    expect(await run(cookie, [command])).toMatch(/writes, and this request does not allow writes/);
  for (const command of [
    ['BLPOP', 'a', '0'],
    ['MONITOR'],
    ['subscribe', 'a'],
    ['CLIENT', 'REPLY', 'OFF'],
    ['QUIT'],
    ['SELECT', '1'],
  ]) {
    expect(await run(cookie, [command], { write: true })).toMatch(/needs a connection of its own/);
  }
  for (const commands of [[], [[]], 'GET', [['GET', {}]], [null], Array.from({ length: 2001 }, () => ['PING'])])
    expect((await ask('run', { commands }, cookie)).status).toBe(400);
  expect((await ask('run', 'nonsense', cookie)).status).toBe(400);
  expect(await run(cookie, [['PING']])).toEqual(['PONG']);
});

test('an administrative change or a flush runs only if the page confirms it, and a report at once', async () => {
  admin('SET k 1');
  const cookie = await logIn();
  const statusOf = async (line: string, how = {}): Promise<number> =>
    (await ask('run', { commands: [['PING'], line.split(' ')], ...how }, cookie)).status;
  const changes = [
    'CONFIG SET requirepass pw',
    'client pause 1',
    'HOLDFAST REMOVENODE n9',
    'acl log reset',
    'SHUTDOWN',
  ];
  for (const line of changes) expect(await statusOf(line), line).toBe(428);
  for (const line of [...changes, 'FLUSHALL', 'FLUSHDB', 'ACL SETUSER default off'])
    expect(await statusOf(line, { write: true, confirmed: false }), line).toBe(428);
  for (const line of ['CONFIG GET maxmemory', 'ACL LOG', 'ACL LOG 5', 'ACL USERS', 'SLOWLOG LEN', 'HOLDFAST STATUS'])
    expect(await statusOf(line), line).toBe(200);
  expect(await statusOf('FLUSHALL', { confirmed: true })).toBe(400);
  expect(await run(cookie, [['DBSIZE']])).toEqual([1]);
  expect(await statusOf('SLOWLOG RESET', { confirmed: true })).toBe(200);
});

test('a write is known as one however its name is written', async () => {
  const cookie = await logIn();
  const base64 = (text: string): object => ({ base64: Buffer.from(text).toString('base64') });
  for (const command of [
    [base64('SET'), 'a', '1'],
    [base64('flushall')],
    ['xgroup', base64('CREATE'), 'a', 'b', '$', 'MKSTREAM'],
  ]) {
    expect(await run(cookie, [command])).toMatch(/writes, and this request does not allow writes/);
  }
  for (const command of [[base64('QUIT')], ['CLIENT', base64('REPLY'), 'OFF']])
    expect(await run(cookie, [command], { write: true })).toMatch(/needs a connection of its own/);
  expect(await run(cookie, [['DBSIZE']])).toEqual([0]);
});

test('a command that writes under another name is known as a write, also as a precondition', async () => {
  admin('SET k 1');
  const cookie = await logIn();
  const once = ['HOLDFAST', 'ONCE', `${Math.floor(node.clock.wallMs())}-a`, 'DEL', 'k'];
  for (const command of [once, ['HOLDFAST', 'FOLLOW', '127.0.0.1:1', 'FLUSH'], ['MEMCACHED', 'REMOVE', 'k']]) {
    expect(await run(cookie, [command])).toMatch(/writes, and this request does not allow writes/);
    const seen = { key: 'k', read: command, reply: 1 };
    expect((await write(cookie, [['PING']], { seen }))['error']).toMatch(/ writes, /);
  }
  expect(await run(cookie, [['HOLDFAST', 'SHARDLOGIN']])).toMatch(/needs a connection of its own/);
  expect(await run(cookie, [once], { write: true })).toEqual([1]);
});

test('no command runs if the database is refused', async () => {
  admin('ACL SETUSER ada on >secret +@all -select ~*', 'SET a 1');
  const ada = await logIn('ada', 'secret');
  const refused = { error: expect.stringContaining('NOPERM') as string };
  expect(await run(ada, [['DEL', 'a'], ['PING']], { db: 3, write: true })).toEqual([refused, refused]);
  const cookie = await logIn();
  expect(await run(cookie, [['DEL', 'a']], { db: 99, write: true })).toEqual([
    { error: 'ERR DB index is out of range' },
  ]);
  expect(await run(cookie, [['GET', 'a']])).toEqual(['1']);
  // Two pages of one login.
  expect(
    await Promise.all([
      run(cookie, [['SET', 'b', '3']], { db: 3, write: true }),
      run(cookie, [
        ['GET', 'a'],
        ['GET', 'b'],
      ]),
      run(cookie, [['GET', 'b']], { db: 3 }),
    ]),
  ).toEqual([['OK'], ['1', null], ['3']]);
});

test('a transaction that a question leaves open ends with it', async () => {
  const cookie = await logIn();
  expect(await run(cookie, [['WATCH', 'a'], ['MULTI'], ['GET', 'a']])).toEqual(['OK', 'OK', 'QUEUED']);
  expect(await run(cookie, [['GET', 'a']])).toEqual([null]);
});

test('a value that was changed meanwhile is not overwritten, and the user is told', async () => {
  const cookie = await logIn();
  admin('SET a old', 'SET b 1');
  const seen = (reply: unknown): object => ({ seen: { key: 'a', read: ['GET', 'a'], reply } });
  const both = [
    ['SET', 'a', 'new'],
    ['STRLEN', 'a'],
  ];
  expect(await write(cookie, both, seen('old'))).toEqual({ outcome: 'ran', replies: ['OK', 3] });
  expect(await write(cookie, [['SET', 'a', 'newer']], seen('old'))).toEqual({ outcome: 'changed', now: 'new' });
  const racing = writeRacing(cookie, { commands: [['SET', 'a', 'lost?']], ...seen('new') }, ['SET a theirs']);
  expect(await racing).toEqual({ outcome: 'changed', now: 'theirs' });
  expect(await run(cookie, [['GET', 'a']])).toEqual(['theirs']);
  expect((await ask('write', { db: 0, commands: [['SET', 'a', '1']], seen: { key: 'a' } }, cookie)).status).toBe(400);
});

/** Sends a write, and has another client run one of `theirs` between each check and its transaction. */
async function writeRacing(cookie: Headers, body: object, theirs: string[]): Promise<unknown> {
  const other = node.connect();
  const real = node.server.data.bind(node.server);
  const spy = vi.spyOn(node.server, 'data').mockImplementation((socket, bytes) => {
    if (theirs.length > 0 && Buffer.from(bytes).includes('MULTI')) other.send(theirs.shift()!);
    real(socket, bytes);
  });
  const answer = await write(cookie, [], body);
  spy.mockRestore();
  expect(theirs).toEqual([]);
  return answer;
}

test('a write is tried again if another part of its key changes, but not for ever', async () => {
  const cookie = await logIn();
  await write(cookie, [['HSET', 'h', 'f', 'old']]);
  const body = { commands: [['HSET', 'h', 'f', 'new']], seen: { key: 'h', read: ['HGET', 'h', 'f'], reply: 'old' } };
  const others = (count: number): string[] => Array.from({ length: count }, () => 'HINCRBY h n 1');
  expect(await writeRacing(cookie, body, others(ATTEMPTS_MAX))).toEqual({ outcome: 'busy' });
  expect(await writeRacing(cookie, body, others(ATTEMPTS_MAX - 1))).toEqual({ outcome: 'ran', replies: [0] });
});

test('a write with an id runs once, as one command or as a transaction', async () => {
  const cookie = await logIn();
  for (const commands of [
    [['INCR', 'n']],
    [
      ['INCR', 'n'],
      ['INCR', 'n'],
    ],
  ]) {
    const { json: id } = await ask('write-id', undefined, cookie);
    const first = await write(cookie, commands, id);
    expect(first['outcome']).toBe('ran');
    expect(await write(cookie, commands, id)).toEqual(first);
  }
  expect(await run(cookie, [['GET', 'n']])).toEqual(['3']);
});

test('a write that the node has logged and cannot settle has an unknown outcome', async () => {
  const cookie = await logIn();
  const stalled = vi.spyOn(node, 'commitAll').mockImplementation(() => {
    if (node.proposals.length > 0) node.state('follower', 0, 2);
    node.clock.pass(100);
    return [];
  });
  expect(await write(cookie, [['INCR', 'n']])).toMatchObject({ outcome: 'unknown' });
  stalled.mockRestore();
});

test('a user without the right to transactions may make only writes of one command, and none runs by halves', async () => {
  admin('ACL SETUSER app on >pw +set ~app:*');
  const app = await logIn('app', 'pw');
  const [own, foreign] = [
    ['SET', 'app:1', 'v'],
    ['SET', 'other', 'v'],
  ];
  const writes = [[own], [foreign], [own, own], [['SET']]].map((commands) => ({ commands }));
  expect((await ask('may', { db: 0, writes }, app)).json).toEqual({ allowed: [true, false, false, false] });
  expect((await ask('write-id', undefined, app)).json).toEqual({});
  expect(await write(app, [own, own])).toMatchObject({ outcome: 'refused' });
  expect(
    await run(await logIn(), [
      ['EXISTS', 'app:1'],
      ['ACL', 'LOG'],
    ]),
  ).toEqual([0, []]);
  expect(await write(app, [own])).toEqual({ outcome: 'ran', replies: ['OK'] });
});

test('a user without the right to transactions edits a row after a plain check, but no element of a list', async () => {
  admin('ACL SETUSER app on >pw +@read +@write ~*');
  const app = await logIn('app', 'pw');
  await write(app, [['HSET', 'h', 'f', 'old']]);
  await write(app, [['RPUSH', 'l', 'old']]);
  const field = { seen: { key: 'h', read: ['HGET', 'h', 'f'], reply: 'old', isOptional: true } };
  expect(await write(app, [['HSET', 'h', 'f', 'new']], field)).toEqual({ outcome: 'ran', replies: [0] });
  expect(await write(app, [['HSET', 'h', 'f', 'newer']], field)).toEqual({ outcome: 'changed', now: 'new' });
  expect(await write(app, [['CONFIG', 'SET', 'timeout', 1]], field)).toMatchObject({ outcome: 'refused' });
  const element = { seen: { key: 'l', read: ['LINDEX', 'l', 0], reply: 'old' } };
  expect(await write(app, [['LSET', 'l', 0, 'new']], element)).toMatchObject({ outcome: 'refused' });
});

test('a write whose reply is too long is not called refused', async () => {
  const cookie = await logIn();
  await run(cookie, [['SETRANGE', 'long', ANSWER_BYTES_MAX, 'x']], { write: true });
  expect(await run(cookie, [['GETDEL', 'long']], { write: true })).toMatch(/^UNCERTAIN the reply is larger/);
  expect(await run(cookie, [['EXISTS', 'long']])).toEqual([0]);
});

test('an answer that is too long costs no more than itself', async () => {
  const cookie = await logIn();
  admin(`SET big ${'x'.repeat(ANSWER_BYTES_MAX)}`);
  expect(await ask('run', { commands: [['GET', 'big']] }, cookie)).toMatchObject({
    status: 413,
    json: { error: expect.stringContaining('request less') as string },
  });
  expect(await run(cookie, [['GETRANGE', 'big', '0', '2']])).toEqual(['xxx']);
  expect((await ask('run', { commands: [['GET', 'big']] }, cookie)).status).toBe(413);
  expect(await run(cookie, [['STRLEN', 'big']])).toEqual([ANSWER_BYTES_MAX]);
  // Whoever ends the connection that has logged in ends the login.
  const [own] = [...node.server.sessions.values()].filter(({ name }) => name === 'holdfast-console');
  own!.close();
  expect((await ask('run', { commands: [['PING']] }, cookie)).status).toBe(401);
  node.clock.endTurn();
  expect(
    [...node.server.sessions.values()].filter(({ name, socket }) => name === 'holdfast-console' || socket.fd === -1),
  ).toEqual([]);
});

test('without a login nothing is told; a login ends with its user, by idleness and by logging out', async () => {
  expect((await ask('/')).headers['content-security-policy']).toMatch(/^default-src 'none'; script-src 'self';/);
  expect((await ask('who')).json).toEqual({ needsPassword: false });
  for (const path of ['samples', 'alerts', 'directives', 'nothing']) expect((await ask(path)).status).toBe(401);
  expect((await ask('run', { commands: [['PING']] }, { cookie: `holdfast-8379=${'0'.repeat(64)}` })).status).toBe(401);
  admin('ACL SETUSER ada on >secret +@all ~*');
  const ada = await logIn('ada', 'secret');
  const client = node.connect();
  client.send('ACL DELUSER ada');
  node.commitAll();
  expect((await ask('run', { commands: [['PING']] }, ada)).status).toBe(401);
  const cookie = await logIn();
  const clients = node.server.sessions.size;
  node.clock.pass(LOGIN_IDLE_MS_MAX + 2000);
  expect((await ask('run', { commands: [['PING']] }, cookie)).status).toBe(401);
  expect(node.server.sessions.size).toBe(clients - 1);
  const last = await logIn();
  expect((await ask('logout', {}, last)).headers['set-cookie']).toMatch(/^holdfast-8379=; Path=\/console\/; Max-Age=0/);
  expect((await ask('run', { commands: [['PING']] }, last)).status).toBe(401);
});

test('the cookie is for this page alone, and Secure behind a proxy with TLS', async () => {
  expect((await ask('login', {})).headers['set-cookie']).toMatch(
    /^holdfast-8379=[0-9a-f]{64}; Path=\/console\/; HttpOnly; SameSite=Strict$/,
  );
  expect((await ask('login', {}, { 'x-forwarded-proto': 'https' })).headers['set-cookie']).toMatch(/; Secure$/);
});

test('passwords are asked for and cannot be tried for long; others can log in meanwhile', async () => {
  node = ManualNode.leader('--requirepass', 'secret');
  page = consoleOf(node);
  expect((await ask('who')).json).toEqual({ needsPassword: true });
  expect(await ask('login', {})).toMatchObject({
    status: 403,
    json: { error: expect.stringContaining('NOAUTH') as string },
  });
  for (let i = 0; i < TRIES_MAX; i++)
    expect(await ask('login', { password: `wrong${i}` })).toMatchObject({
      status: 403,
      json: { error: expect.stringContaining('WRONGPASS') as string },
    });
  expect((await ask('login', { password: 'secret' })).status).toBe(429);
  expect((await ask('login', { password: 'secret' }, {}, { remoteAddr: '10.0.0.9:5', isLoopback: false })).status).toBe(
    200,
  );
  node.clock.pass(TRIES_MS);
  expect((await ask('login', { password: 'secret' })).status).toBe(200);
  expect((await ask('login', { user: 7 })).status).toBe(400);
});

test('without a password only this machine gets in, as by the port for clients', async () => {
  const elsewhere = { remoteAddr: '10.0.0.9:5', isLoopback: false };
  expect(await ask('login', {}, {}, elsewhere)).toMatchObject({
    status: 403,
    json: { error: expect.stringContaining('protected mode') as string },
  });
  // A proxy on this machine speaks for whoever asks it.
  expect((await ask('login', {}, { 'x-forwarded-for': '10.0.0.9' })).status).toBe(403);
  expect(node.server.sessions.size).toBe(0);
});

test('the least recently used of too many logins ends', async () => {
  const first = await logIn();
  const second = await logIn();
  node.clock.pass(10);
  await run(first, [['PING']]);
  for (let i = 2; i <= LOGINS_MAX; i++) await logIn();
  expect(await run(first, [['PING']])).toEqual(['PONG']);
  expect((await ask('run', { commands: [['PING']] }, second)).status).toBe(401);
  expect(node.server.sessions.size).toBe(LOGINS_MAX);
});

test('other sites cannot use the browser of who is logged in', async () => {
  const cookie = await logIn();
  const body = { commands: [['PING']] };
  for (const headers of [
    { host: 'evil.example:8379' },
    { host: '' },
    { origin: 'http://evil.example' },
    { origin: 'null' },
    { origin: 'http://127.0.0.1:9999' },
    { 'content-type': 'text/plain' },
  ]) {
    expect((await ask('run', body, { ...cookie, ...headers })).status).toBe(403);
  }
  for (const host of ['localhost:1', '[::1]:8379', '10.1.2.3', 'DB1:8379'])
    expect((await ask('run', body, { ...cookie, host, origin: `https://${host}` })).status).toBe(200);
  expect((await ask('who', undefined, { host: 'console.example' })).status).toBe(403);
  node = ManualNode.leader('--http-names', 'console.example');
  page = consoleOf(node);
  expect((await ask('who', undefined, { host: 'console.example' })).status).toBe(200);
});

test('samples say what happened, and minutes are kept in a file', async () => {
  const kept: Sample[] = [SAMPLE_FIELDS.map((field) => (field === 'time' ? node.clock.wallMs() / 1000 - 3600 : 7))];
  page = consoleOf(node, { read: () => kept.slice(), add: (sample) => void kept.push(sample) });
  const client = node.connect();
  for (let second = 0; second < 60; second += 2) {
    client.send('SET a 1', 'GET a', 'GET a', 'GET a');
    node.commitAll();
    node.clock.pass(2000);
  }
  const cookie = await logIn();
  const columns = async (query: string): Promise<Record<string, number[]>> => {
    const { json } = await ask(`samples?${query}`, undefined, cookie);
    return Object.fromEntries(
      (json['fields'] as string[]).map((name, i) => [name, (json['columns'] as number[][])[i]!]),
    );
  };
  const live = await columns('since=0');
  expect(live['time']).toHaveLength(30);
  expect([live['reads']!.at(-1), live['writes']!.at(-1), live['keys']!.at(-1)]).toEqual([1.5, 0.5, 1]);
  expect((await columns(`since=${live['time']!.at(-2)}`))['time']).toHaveLength(1);
  expect(kept).toHaveLength(2);
  expect((await columns('hours=24'))['reads']).toEqual([7, 1.5]);
  expect((await columns('hours=0.5'))['reads']).toEqual([1.5]);
});

test('a history file that fails ends the history file, and nothing else', async () => {
  page = consoleOf(node, {
    read: () => [],
    add: () => {
      throw new Error('disk full');
    },
  });
  node.clock.pass(120_000);
  const cookie = await logIn();
  expect((await ask('who', undefined, cookie)).json['historyIsNotKept']).toBe('disk full');
  expect(((await ask('samples?hours=1', undefined, cookie)).json['columns'] as number[][])[0]).toHaveLength(2);
});

test('the keys that are used most are those of the commands on all nodes meanwhile', async () => {
  const cookie = await logIn();
  connectOnlySecond();
  const answer = ask('hot-keys', {}, cookie);
  // This member has stopped after half of the time, so its counts weigh twice.
  await secondAnswers('hot-keys', () => ({
    commands: 3,
    ms: 1500,
    keys: [
      ['0 b', 2, 1],
      ['1 c', 1, 0],
    ],
  }));
  const client = node.connect();
  client.send('SET a 1', 'GET a', 'MGET a b', 'PING');
  node.commitAll();
  node.clock.pass(3000);
  expect((await answer).json).toMatchObject({
    keys: [
      { db: 0, key: 'b', count: 5, writes: 2 },
      { db: 0, key: 'a', count: 3, writes: 1 },
      { db: 1, key: 'c', count: 2, writes: 0 },
    ],
    missing: ['n3'],
  });
});

test('hot keys include those that scripts use, and only those of the databases of the user', async () => {
  admin('ACL SETUSER ada on >secret ~* +@all db=1');
  const answer = ask('hot-keys', {}, await logIn('ada', 'secret'));
  await until(() => node.server.watching.usage.isObserved);
  node.connect().send('SET hidden 1', 'SELECT 1', "EVAL return(redis.call('SET','a',1)) 0");
  node.commitAll();
  node.clock.pass(8000);
  expect((await answer).json).toMatchObject({
    keys: [{ db: 1, key: 'a', count: 1, writes: 1 }],
    missing: ['n2', 'n3'],
  });
  expect(node.server.watching.usage.isObserved).toBe(false);
  expect(sentTexts()).toContainEqual(expect.stringContaining('"hot-keys","[1]"'));
});

test('a member samples its hot keys once for a repeated question, in the databases that are asked for', () => {
  const question = Buffer.from('["ask",9,"hot-keys","[1]",1,9]');
  node.server.fromEngine(2, question);
  node.connect().send('GET hidden', 'SELECT 1', 'GET a');
  node.clock.pass(1000);
  node.server.fromEngine(2, question);
  node.clock.pass(4000);
  const answers = sentTexts().filter((text) => text.startsWith('["answer",9,'));
  expect(answers).toEqual([expect.stringContaining(JSON.stringify('"keys":[["1 a",1,0]]').slice(1, -1))]);
});

test('the clients are those of all nodes, for users who may list them, and a silent member is named', async () => {
  admin('ACL SETUSER app on >pw +@all -client|list');
  expect((await ask('clients', undefined, await logIn('app', 'pw'))).status).toBe(403);
  const answer = ask('clients', undefined, await logIn());
  await secondAnswers('list-clients', () => [{ id: 5, text: 'id=5 name=far' }]);
  node.clock.pass(5000);
  expect((await answer).json).toEqual({
    nodes: [
      { node: 'n1', lines: expect.arrayContaining([expect.stringContaining(' user=app ')]) as unknown },
      { node: 'n2', lines: ['id=5 name=far'] },
    ],
    missing: ['n3'],
  });
});

const sentTexts = (): string[] =>
  node.outbox.flatMap((message) => (message.type === 'to-engine' ? Buffer.from(message.payload).toString() : []));

function connectOnlySecond(): void {
  node.server.questions.peersMet(
    [2, 3].map((id) => ({ id, name: `n${id}`, machineVersion: id === 2 ? MACHINE_VERSION : 0 })),
  );
}

/** Waits for the node's question of this topic, and answers it as n2. */
async function secondAnswers(topic: string, answer: (question: string) => unknown): Promise<void> {
  const asked = (): [string, number, string, string] | undefined =>
    sentTexts()
      .map((text) => JSON.parse(text) as [string, number, string, string])
      .findLast(([kind, , name]) => kind === 'ask' && name === topic);
  await until(() => asked() !== undefined);
  const [, id, , question] = asked()!;
  node.server.fromEngine(2, Buffer.from(JSON.stringify(['answer', id, JSON.stringify(answer(question))])));
}

test("the samples of the other nodes come with this one's, where they are asked for", async () => {
  const cookie = await logIn();
  expect((await ask('samples?since=0', undefined, cookie)).json).not.toHaveProperty('others');
  connectOnlySecond();
  const answer = ask('samples?since=0&others=', undefined, cookie);
  await secondAnswers('samples', (query) => ({ query }));
  expect((await answer).json).toMatchObject({ others: { n2: { query: 'since=0&others=' } }, missing: ['n3'] });
});

test("the slow log is that of all nodes, without the console's own commands, for those who may read it", async () => {
  admin('ACL SETUSER app on >pw +@all -slowlog', 'CONFIG SET slowlog-log-slower-than 0', 'SLOWLOG RESET', 'SET a 1');
  expect((await ask('login', { user: 'app', password: 'wrong' })).status).toBe(403);
  const cookie = await logIn();
  // More than a page shows, so that they would push the client's commands out of it.
  await run(
    cookie,
    Array.from({ length: SLOW_COMMANDS_MAX }, () => ['PING']),
  );
  connectOnlySecond();
  const answer = ask('slow', undefined, cookie);
  await secondAnswers('slow', () => ({ commands: [{ us: 7 }] }));
  const commands = [{ words: ['SET', 'a', '1'] }, { words: ['SLOWLOG', 'RESET'] }];
  expect((await answer).json).toMatchObject({ commands, others: { n2: { commands: [{ us: 7 }] } } });
  node.server.fromEngine(2, Buffer.from('["ask",9,"slow",""]'));
  const { payload } = node.outbox.findLast((message) => message.type === 'to-engine')!;
  expect(JSON.parse((JSON.parse(Buffer.from(payload).toString()) as string[])[2]!)).toMatchObject({ commands });
  expect((await ask('slow', undefined, await logIn('app', 'pw'))).status).toBe(403);
});

/** Gives the console replays that end when the test says so. Returns the functions that end them. */
function heldReplays(): Array<(answer: ReplayAnswer) => void> {
  const ends: Array<(answer: ReplayAnswer) => void> = [];
  node = ManualNode.leader();
  page = consoleOf(node, NO_FILE, () => ({
    answer: new Promise((resolve) => ends.push(resolve)),
    progress: () => undefined,
    stop: () => ends.at(-1)!({ kind: 'error', text: 'stopped' }),
  }));
  return ends;
}

test("a key's history is replayed for one user at a time, and shows what that user may see", async () => {
  const question = { db: 0, key: 'app:1', fromMs: 0 };
  expect((await ask('key-history', question, await logIn())).json['error']).toContain('no object store');
  const ends = heldReplays();
  admin('ACL SETUSER app on >pw ~app:* +@read');
  const [root, app] = [await logIn(), await logIn('app', 'pw')];
  expect((await ask('key-history', { ...question, key: 'secret' }, app)).status).toBe(403);
  expect((await ask('past-value', { ...question, key: 'secret', index: 5 }, app)).status).toBe(403);
  expect((await ask('bring-back', { ...question, index: 5 }, app)).status).toBe(403);
  expect((await ask('key-history', { ...question, db: 16 }, root)).status).toBe(400);
  expect((await ask('key-history', { key: 'app:1' }, root)).status).toBe(400);
  expect(ends).toEqual([]);

  const change = { time: 't', index: 5, cause: 'RENAME', command: 'RENAME secret app:1', after: '1', sender: 'ada' };
  const changes = { kind: 'changes', changes: [change], more: 0, endsMs: undefined } as const;
  const first = ask('key-history', question, app);
  expect((await ask('key-history', question, root)).status).toBe(429);
  await ask('replay-stop', {}, root);
  ends[0]!(changes);
  expect((await first).json['changes']).toEqual([{ ...change, command: '', sender: '' }]);

  const second = ask('key-history', question, root);
  await ask('replay-stop', {}, root);
  expect((await second).json).toEqual({ error: 'stopped' });

  const third = ask('key-history', question, app);
  admin('ACL SETUSER app resetkeys');
  ends[2]!(changes);
  expect((await third).status).toBe(403);
});

test('a past value replaces a present one only if the page asks for that', async () => {
  const ends = heldReplays();
  const cookie = await logIn();
  const [, dumped] = (await run(
    cookie,
    [
      ['SET', 'k', 'old'],
      ['DUMP', 'k'],
      ['SET', 'k', 'new'],
    ],
    { write: true },
  )) as [string, { base64: string }];
  const bringBack = async (more: object): Promise<unknown[]> => {
    const asked = ask('bring-back', { db: 0, key: 'k', index: 5, ...more }, cookie);
    ends.at(-1)!({ kind: 'value', payload: Buffer.from(dumped.base64, 'base64'), deadlineMs: 0, expiredFields: 0 });
    return [(await asked).status, await run(cookie, [['MGET', 'k', 'other']])];
  };
  expect(await bringBack({})).toEqual([409, [['new', null]]]);
  expect(await bringBack({ as: 'other' })).toEqual([200, [['new', 'old']]]);
  expect(await bringBack({ replace: true })).toEqual([200, [['old', 'old']]]);
});

test('a standby tells every user that it is one, and runs no write even if the page allows it', async () => {
  expect((await ask('who', undefined, await logIn())).json).toMatchObject({ role: 'primary', shard: '' });
  const { regions, a, b } = await pair();
  a.ask('SET k 1');
  a.ask('ACL SETUSER ada on >secret ~* +get');
  await regions.caughtUp(b, a);
  [node, page] = [b.node, consoleOf(b.node)];
  expect((await ask('who')).json).toEqual({ needsPassword: false });
  const ada = await logIn('ada', 'secret');
  expect((await ask('who', undefined, ada)).json).toMatchObject({ role: 'follower', primary: 'a:6379' });
  const cookie = await logIn();
  const refusal = 'writes, and this cluster is read-only: its primary is at a:6379.';
  for (const command of ['SET k 2', 'FLUSHALL', 'ACL DELUSER ada', 'EVAL return 0'])
    expect(await run(cookie, [command.split(' ')], { write: true }), command).toContain(refusal);
  expect((await write(cookie, [['SET', 'k', '2']]))['error']).toContain(refusal);
  expect((await ask('bring-back', { db: 0, key: 'k', index: 1 }, cookie)).json['error']).toContain(refusal);
  expect(await run(cookie, [['GET', 'k']], { write: true })).toEqual(['1']);
});

test('a request with an id runs once for its login, also if the repetition arrives while it runs', async () => {
  const cookie = await logIn();
  const increment = (id: string, login = cookie): Promise<unknown> =>
    run({ ...login, 'idempotency-key': id }, [['INCR', 'n']], { write: true });
  expect(await Promise.all([increment('a'), increment('a')])).toEqual([[1], [1]]);
  expect([await increment('b'), await increment('a'), await increment('a', await logIn())]).toEqual([[2], [1], [3]]);
  expect(await increment('x'.repeat(REQUEST_ID_CHARS_MAX + 1))).toContain("A request's id may have");
  for (let i = 0; i < ANSWERS_KEPT_MAX; i++) await run({ ...cookie, 'idempotency-key': `ping ${i}` }, [['PING']]);
  expect(await increment('a')).toMatch(/^UNCERTAIN the request arrived twice and ran once/);
  expect(await run(cookie, [['GET', 'n']])).toEqual(['3']);
});

test('a long answer is not kept, and its request still runs once', async () => {
  const cookie = await logIn();
  const long = 'x'.repeat(KEPT_ANSWER_BYTES_MAX);
  await run(cookie, [['RPUSH', 'list', long, long]], { write: true });
  const pop = (): Promise<unknown> => run({ ...cookie, 'idempotency-key': 'a' }, [['LPOP', 'list']], { write: true });
  expect(await pop()).toEqual([long]);
  expect(await pop()).toMatch(/^UNCERTAIN /);
  expect(await run(cookie, [['LLEN', 'list']])).toEqual([1]);
});

test('a page does not act under a login that has replaced its own', async () => {
  const [first, second] = [await logIn(), await logIn()];
  const named = { 'holdfast-login': String((await ask('who', undefined, first)).json['login']) };
  expect(await run({ ...first, ...named }, [['PING']])).toEqual(['PONG']);
  expect((await ask('run', { commands: [['PING']] }, { ...second, ...named })).status).toBe(401);
  expect((await ask('who', undefined, { ...second, ...named })).json).toEqual({ needsPassword: false });
});

test.each([
  ['+@all ~*', [], true],
  ['+@read ~*', ['set', 'config|set'], false],
  ['+@all %R~*', ['set'], true],
  ['+get ~* (+set ~own:*)', ['config|set'], true],
])('the page learns which commands a user with %s cannot run', async (rules, denied, mayWriteAny) => {
  admin(`ACL SETUSER ada on >secret ${rules}`);
  const { json } = await ask('who', undefined, await logIn('ada', 'secret'));
  expect(['get', 'set', 'config|set'].filter((name) => (json['denied'] as string[]).includes(name))).toEqual(denied);
  expect(json['mayWriteAny']).toBe(mayWriteAny);
});

test('the command line learns whether a database exists, and a read runs unless it may block', async () => {
  const cookie = await logIn();
  const select = async (db: unknown): Promise<unknown> => (await ask('select', { db }, cookie)).json;
  expect(await select(3)).toEqual({ replies: ['OK'] });
  expect(await select(99)).toEqual({ replies: [{ error: 'ERR DB index is out of range' }] });
  expect(await select(-1)).toEqual({ error: 'A database must be a whole number.' });
  expect(await run(cookie, [['XREAD', 'STREAMS', 'block', 0]])).toEqual([null]);
  expect(await run(cookie, [['XREAD', 'BLOCK', 0, 'STREAMS', 's', 0]])).toContain('needs a connection of its own');
});

test('the list of snapshots needs the right to HOLDFAST SNAPSHOTS', async () => {
  admin('ACL SETUSER ada on >secret ~* +@read');
  expect((await ask('snapshots', undefined, await logIn('ada', 'secret'))).status).toBe(403);
  expect((await ask('snapshots', undefined, await logIn())).json).toEqual({ snapshots: [] });
});

test('listings of snapshots run one at a time, and each caller gets one that began after its call', async () => {
  const begun: PromiseWithResolvers<SnapshotList>[] = [];
  const list = inTurns(() => begun[begun.push(Promise.withResolvers()) - 1]!.promise);
  const first = list();
  await until(() => begun.length === 1);
  const later = [list(), list()];
  await until(() => begun.length === 2);
  expect(begun).toHaveLength(1);
  begun[0]!.resolve({ fault: 'first' });
  await until(() => begun.length === 2);
  begun[1]!.resolve({ snapshots: [] });
  expect(await Promise.all([first, ...later])).toEqual([{ fault: 'first' }, { snapshots: [] }, { snapshots: [] }]);
});
