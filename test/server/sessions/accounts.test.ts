// Users on a whole node: what the log has of them, and that a user's rights count wherever its commands run.
import { expect, test, vi } from 'vitest';
import { ManualNode, resp } from '../manual-node.ts';

function run(node: ManualNode, client: ReturnType<ManualNode['connect']>, ...commands: string[]): string {
  for (const command of commands) {
    client.send(command);
    node.commitAll();
  }
  return client.take();
}

test('no password is in the log', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('ACL SETUSER alice on >geheim');
  node.clock.pass(1);
  const logged = Buffer.concat(node.proposals.map(({ entry }) => entry)).toString('latin1');
  expect(logged).toContain('alice');
  expect(logged).not.toContain('geheim');
});

test('rights are looked at again where a write is applied: they may have changed on another node', () => {
  const node = ManualNode.leader();
  const [admin, client] = [node.connect(), node.connect()];
  run(node, admin, 'ACL SETUSER alice on nopass ~* &* +@all');
  expect(run(node, client, 'AUTH alice x')).toBe('+OK\r\n');
  // Both are on their way before either is applied.
  admin.send('ACL SETUSER alice -set');
  client.send('SET a 1');
  node.commitAll();
  expect(client.take()).toBe("-NOPERM User alice has no permissions to run the 'set' command\r\n");
  expect(run(node, client, 'EXISTS a')).toBe(':0\r\n');
});

test('in a transaction the commands that are not allowed any more are refused, and the others run', () => {
  const node = ManualNode.leader();
  const [admin, client] = [node.connect(), node.connect()];
  run(node, admin, 'ACL SETUSER alice on nopass ~* &* +@all');
  run(node, client, 'AUTH alice x', 'MULTI', 'SET a 1', 'INCR b');
  run(node, admin, 'ACL SETUSER alice -set');
  expect(run(node, client, 'EXEC')).toMatch(
    /^\*2\r\n-NOPERM ACLs rules changed [^\r]*command or subcommand\r\n:1\r\n$/,
  );
});

test('a script may do what its user may', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  run(node, client, 'ACL SETUSER alice on nopass ~a +@all -incr', 'AUTH alice x');
  client.sendBytes(
    resp([
      'EVAL',
      "return {redis.pcall('SET', 'a', '1'), redis.pcall('SET', 'b', '1')['err'], redis.pcall('INCR', 'a')['err']}",
      '0',
    ]),
  );
  node.commitAll();
  const reply = client.take();
  expect(reply).toContain('+OK');
  expect(reply).toContain('No permissions to access a key');
  expect(reply).toContain('User alice has no permissions to run');
});

test('connections end with their user, the one that asked once it is answered', () => {
  const node = ManualNode.leader();
  const [own, other, stranger] = [node.connect(), node.connect(), node.connect()];
  run(node, own, 'ACL SETUSER alice on nopass ~* &* +@all', 'AUTH alice x');
  run(node, other, 'AUTH alice x');
  expect(run(node, own, 'ACL DELUSER alice')).toBe(':1\r\n');
  expect([own.closing, other.closing, stranger.closing]).toEqual([true, true, false]);
});

test('requirepass is the password of default until that user is set, and then changes it on all nodes', () => {
  const node = ManualNode.leader('--requirepass', 'one');
  const client = node.connect();
  expect(run(node, client, 'PING', 'AUTH two', 'AUTH one')).toMatch(/^-NOAUTH .*\r\n-WRONGPASS .*\r\n\+OK\r\n$/);
  expect(node.machine.users.record).toBeUndefined();
  run(node, client, 'ACL SETUSER default -flushall');
  expect(run(node, node.connect(), 'AUTH one', 'FLUSHALL')).toMatch(/^\+OK\r\n-NOPERM/);
  expect(run(node, client, 'CONFIG SET requirepass two')).toBe('+OK\r\n');
  expect(run(node, node.connect(), 'AUTH one', 'AUTH two')).toMatch(/^-WRONGPASS .*\r\n\+OK\r\n$/);
});

test('users of the configuration are for a cluster that has none, which nobody uses before', () => {
  const node = ManualNode.leader('--user', 'default', 'off', '--user', 'alice', 'on', '>x', '~*', '&*', '+@all');
  const client = node.connect();
  client.send('GET a');
  expect(client.take()).toMatch(/^-LOADING/);
  node.clock.pass(200);
  node.commitAll();
  expect(run(node, client, 'GET a', 'AUTH alice x', 'GET a', 'ACL SETUSER bob', 'ACL DELUSER bob alice')).toMatch(
    /^-NOAUTH .*\r\n\+OK\r\n\$-1\r\n\+OK\r\n:2\r\n$/,
  );
  node.clock.pass(1000);
  node.commitAll();
  expect(node.machine.users.all.map(({ name }) => name)).toEqual(['default']);
});

test.each([
  ['a long argument', `SET a ${'x'.repeat(20_000)}`],
  ['many arguments', `DEL${' a'.repeat(10)}`],
])('a command with %s gets LOADING until the users are known, and only then a protocol error', (_, command) => {
  const node = ManualNode.leader('--user', 'default', 'off');
  const early = node.connect();
  early.send(command);
  expect(early.take()).toMatch(/^-LOADING [^\n]*\n$/);
  expect(early.closing).toBe(true);
  expect(run(node, node.connect(), 'PING')).toMatch(/^-LOADING/);
  const garbled = node.connect();
  garbled.sendBytes(Buffer.from('*x\r\n'));
  expect(garbled.take()).toMatch(/^-ERR Protocol error/);
  node.clock.pass(200);
  node.commitAll();
  expect(run(node, node.connect(), command)).toMatch(/^-ERR Protocol error: unauthenticated/);
});

test('a follower judges a login by the users as of now', () => {
  const node = ManualNode.follower();
  const client = node.connect();
  client.send('AUTH default x', 'PING');
  expect(client.take()).toBe('');
  node.answerRead();
  expect(client.take()).toBe('+OK\r\n+PONG\r\n');
});

test('a command that a deleted user has sent before is not answered as to the default one', () => {
  const node = ManualNode.leader();
  const [admin, client] = [node.connect(), node.connect()];
  run(node, admin, 'SET secret x', 'ACL SETUSER alice on nopass ~a +@all');
  run(node, client, 'AUTH alice x');
  node.cell.leaseUntilMs = 0;
  client.send('GET secret');
  expect(client.take()).toBe('');
  run(node, admin, 'ACL DELUSER alice');
  node.answerRead();
  expect(client.take()).toMatch(/^-NOPERM/);
});

test('HELLO with AUTH waits for what was asked before, which is judged as that user', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  run(node, client, 'ACL SETUSER alice on nopass ~a +@all');
  client.send('SET secret x', 'GET secret', 'HELLO 2 AUTH alice x', 'GET secret');
  node.commitAll();
  expect(client.take()).toMatch(/^\+OK\r\n\$1\r\nx\r\n\*14\r\n[^]*-NOPERM[^\r]*\r\n$/);
});

test('a client that comes in before a node knows that default has a password does not stay', () => {
  const node = ManualNode.leader();
  const [admin, first] = [node.connect(), node.connect()];
  admin.send('ACL SETUSER default resetpass >x');
  node.clock.pass(5000);
  const late = node.connect();
  late.send('PING');
  expect(late.take()).toBe('+PONG\r\n');
  node.commitAll();
  expect([first.closing, late.closing]).toEqual([false, true]);
});

test('while a node loads it does not say that a password is wrong', () => {
  const node = new ManualNode('--requirepass', 'one');
  const client = node.connect();
  client.send('AUTH alice x', 'AUTH one');
  expect(client.take()).toMatch(/^-LOADING [^\r]*\r\n\+OK\r\n$/);
});

test('while a node loads it refuses nobody for rights that it may not know yet', () => {
  const loading = new ManualNode('--requirepass', 'one');
  const stranger = loading.connect();
  stranger.send('GET a', 'HELLO 3', 'INFO server');
  expect(stranger.take()).toMatch(/^(-LOADING [^\r]*\r\n){3}$/);

  const node = ManualNode.leader();
  const client = node.connect();
  run(node, client, 'ACL SETUSER default -flushall -info');
  const spies = (['loading', 'lacksState'] as const).map((name) =>
    vi.spyOn(node.engine, name, 'get').mockReturnValue(true),
  );
  client.send('FLUSHALL', 'INFO server');
  expect(client.take()).toMatch(/^(-LOADING [^\r]*\r\n){2}$/);
  for (const spy of spies) spy.mockRestore();
  expect(run(node, client, 'FLUSHALL', 'ACL LOG')).toMatch(/^-NOPERM [^\r]*\r\n\*1\r\n/);
});

test('a client that connects before the users of the configuration are logged may send large commands', () => {
  const node = ManualNode.leader('--user', 'default', 'on', 'nopass', '~*', '&*', '+@all');
  expect(node.machine.users.isDefaultSet).toBe(false);
  const early = node.connect();
  node.clock.pass(200);
  node.commitAll();
  expect(node.machine.users.isDefaultSet).toBe(true);
  expect(run(node, early, `SET a ${'x'.repeat(20_000)}`)).toBe('+OK\r\n');
});

test('the rules of all users together have a limit, below which they can always be brought', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const big = `~${'k'.repeat(60_000)}`;
  const setUser = (name: string, ...rules: string[]): string =>
    run(node, client, ['ACL SETUSER', name, ...rules].join(' '));
  let users = 0;
  while (users < 1000 && setUser(`u${users}`, big) === '+OK\r\n') users++;
  expect(users).toBe(Math.floor((16 * 1024 * 1024) / 60_050));
  expect(setUser('one-more', big)).toBe('-ERR the rules of all users together may have 16 MiB\r\n');
  expect(setUser('u0', 'resetkeys')).toBe('+OK\r\n');
  expect(setUser('one-more', big)).toBe('+OK\r\n');
});

test('a command that ACL SETUSER has just allowed is not refused on a node that does not know of it yet', () => {
  const node = ManualNode.leader();
  const [admin, alice, other] = [node.connect(), node.connect(), node.connect()];
  run(node, admin, 'ACL SETUSER alice on nopass ~* &* -@all +get +readonly +multi', 'ACL SETUSER default off');
  for (const client of [alice, other]) expect(run(node, client, 'AUTH alice x')).toBe('+OK\r\n');
  node.state('follower', 2, 2);
  node.noop();
  const stranger = node.connect();
  admin.send('ACL SETUSER alice +set +publish');
  admin.send('ACL SETUSER default on');
  alice.send('SET a 1', 'PUBLISH c x', 'FLUSHALL', 'GET a');
  other.send('MULTI', 'SET b 1');
  stranger.send('PING');
  expect([alice.take(), other.take(), stranger.take()]).toEqual(['', '+OK\r\n', '']);
  for (const forward of [...node.forwards]) node.commitForward(forward);
  const settle = (): void => {
    for (let round = 0; round < 10; round++) {
      if (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
      for (const forward of [...node.forwards]) node.commitForward(forward);
      node.clock.pass(1);
    }
  };
  settle();
  expect([alice.take(), other.take(), stranger.take()]).toEqual([
    "+OK\r\n:0\r\n-NOPERM User alice has no permissions to run the 'flushall' command\r\n$1\r\n1\r\n",
    '+QUEUED\r\n',
    '+PONG\r\n',
  ]);
  admin.take();
  admin.send('ACL LOG');
  settle();
  expect(admin.take().match(/object\r\n\$\d+\r\n\w+/g)).toEqual(['object\r\n$8\r\nflushall']);
});

test('an entry of ACL LOG keeps its id and time of creation while it is repeated, as in Redis 7.2', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const newest = (): number[] =>
    Array.from(run(node, client, 'ACL LOG 1').matchAll(/(?:entry-id|timestamp-[a-z-]+)\r\n:(\d+)/g), ([, n]) =>
      Number(n),
    );
  const createdMs = node.clock.wallMs();
  run(node, client, 'AUTH alice x');
  node.clock.nowMs += 5;
  const updatedMs = node.clock.wallMs();
  run(node, client, 'AUTH alice x');
  expect(newest()).toEqual([0, createdMs, updatedMs]);
  run(node, client, 'ACL LOG RESET', 'AUTH bob x');
  expect(newest()[0]).toBe(1);
});

test('a command that changes the cluster is for operators: neither @connection nor @write brings it', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  run(node, client, 'ACL SETUSER alice on nopass ~* &* +@all -@admin -@dangerous +@connection +@write', 'AUTH alice x');
  const publish = `HOLDFAST PUBLISH 1 1 snapshots/1 ${'ab'.repeat(32)} 0123456789abcdef`;
  for (const command of [
    'HOLDFAST ADDNODE n4 h:16379',
    'HOLDFAST MOVENODE n2 h:16379',
    'HOLDFAST REMOVENODE n2',
    'HOLDFAST REFUSE 1 1',
    'HOLDFAST TRANSFER',
    'HOLDFAST IMPORTED',
    publish,
  ]) {
    expect(run(node, client, command)).toMatch(/^-NOPERM User alice has no permissions to run the 'holdfast\|/);
  }
  expect(run(node, client, 'HOLDFAST INDEX')).toMatch(/^:/);
});

test('a user who may not import may not write the key that stops expiry', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  run(
    node,
    client,
    'ACL SETUSER alice on nopass ~* &* +@all -@admin',
    'ACL SETUSER importer on nopass ~* +@write +@read +@transaction +holdfast|imported',
    'SET a 1',
    'AUTH alice x',
  );
  for (const command of [
    'SET holdfast:import 1',
    'MSET a 1 holdfast:import 1',
    'RENAME a holdfast:import',
    'DEL holdfast:import',
    'EVAL return(redis.call("set","holdfast:import",1)) 0',
  ]) {
    expect(run(node, client, command), command).toMatch(
      /^-(NOPERM|ERR ACL failure in script:) No permissions to access a key/,
    );
  }
  expect(run(node, client, 'GET holdfast:import')).toBe('$-1\r\n');
  expect(run(node, client, 'SET holdfast:imports 1')).toBe('+OK\r\n');
  expect(run(node, client, 'AUTH importer x', 'SET holdfast:import 1')).toBe('+OK\r\n+OK\r\n');
});

test('MIGRATE of the key with the empty name is judged by the key patterns', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  run(node, client, 'ACL SETUSER alice on nopass ~a* +@all', 'AUTH alice x');
  const migrate = (key: string, ...more: string[]): string => {
    client.sendBytes(resp(['MIGRATE', '127.0.0.1', '1', key, '0', '1', ...more]));
    node.commitAll();
    return client.take();
  };
  for (const command of [['', 'COPY'], [''], ['b'], ['', 'KEYS', 'a', 'b']])
    expect(migrate(command[0]!, ...command.slice(1))).toMatch(/^-NOPERM .* access a key/);
  expect(migrate('', 'KEYS', 'a')).toMatch(/^-ERR this node cannot connect to other servers/);
});
