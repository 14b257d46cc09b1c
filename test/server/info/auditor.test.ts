// What the audit log is told, and that no password and no value is in it.
import { afterEach, expect, test } from 'vitest';
import { clientId, ManualNode, resp } from '../manual-node.ts';

const who = { user: 'default', address: '127.0.0.1:50000', client: clientId(1) };
afterEach(() => (ManualNode.tokens = undefined));

test('logins, failures, and changes of users, configuration and members', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const reported = (...commands: string[]): object[] => {
    for (const command of commands) {
      client.send(command);
      node.commitAll();
    }
    return node.audited.splice(0);
  };
  expect(reported('SET key value', 'GET key', 'CONFIG GET *', 'ACL LIST', 'ACL SETUSER x secret')).toEqual([]);
  expect(reported('ACL SETUSER alice on >geheim ~app:* +@all')).toEqual([
    { event: 'users', command: 'ACL SETUSER', names: ['alice'], rules: ['on', '#***', '~app:*', '+@all'], ...who },
  ]);
  expect(reported('AUTH alice falsch', 'AUTH nobody falsch', 'AUTH alice geheim')).toEqual([
    { event: 'login-failed', by: 'password', reason: 'wrong password', ...who, user: 'alice' },
    { event: 'login-failed', by: 'password', reason: 'there is no such user', ...who, user: 'nobody' },
    { event: 'login', by: 'password', ...who, user: 'alice' },
  ]);
  const alice = { ...who, user: 'alice' };
  expect(reported('HELLO 3 AUTH alice geheim')).toEqual([{ event: 'login', by: 'password', ...alice }]);
  expect(
    reported('CONFIG SET requirepass geheim maxclients 100', 'CONFIG SET maxclients no', 'CONFIG SET maxmemory 1gb'),
  ).toEqual([
    { event: 'config', directives: ['requirepass', 'maxclients'], ...alice },
    { event: 'config', directives: ['maxmemory'], ...alice },
  ]);
  expect(reported('HOLDFAST ADDNODE n4 10.0.0.4:16379/6379')).toEqual([
    { event: 'members', change: 'add', member: 'n4', at: '10.0.0.4:16379/6379', ...alice },
  ]);
});

test('a change of users is told before it has an effect: whoever leaves at once is in it, and so is what a transaction holds', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('ACL SETUSER a on', 'MULTI', 'ACL DELUSER a b', 'EXEC');
  client.destroy();
  node.commitAll();
  expect(node.audited).toEqual([
    { event: 'users', command: 'ACL SETUSER', names: ['a'], rules: ['on'], ...who },
    { event: 'users', command: 'ACL DELUSER', names: ['a', 'b'], ...who },
  ]);
});

test('a connection is told at its first write, and again under another name or in another file', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const reported = (...commands: string[]): object[] => {
    for (const command of commands) {
      client.send(command);
      node.commitAll();
    }
    return node.audited.splice(0).filter((one) => (one as { event: string }).event === 'writer');
  };
  const writer = (name: string): object => expect.objectContaining({ event: 'writer', name, ...who }) as object;
  expect(reported('SET a 1', 'CONFIG SET audit-log one', 'GET a')).toEqual([]);
  expect(reported('SET a 1', 'SET a 2')).toEqual([writer('')]);
  expect(reported('CLIENT SETNAME shop', 'MULTI', 'SET a 1', 'EXEC')).toEqual([writer('shop')]);
  expect(reported('SET a 1', 'CONFIG SET audit-log two', 'SET a 1')).toEqual([writer('shop')]);
  expect(reported('CLIENT SETNAME till', `HOLDFAST ONCE ${node.clock.wallMs()}-1 INCR a`)).toEqual([writer('till')]);
});

test('input from clients is recorded as text, of bounded length', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const names = ['Zo\xc3\xab', 'a\r\n{"event":"login"}', '\xff\x00', 'n'.repeat(5000)];
  for (const name of names) client.sendBytes(resp(['AUTH', name, 'pw']));
  expect(node.audited.map((event) => (event as { user: string }).user)).toEqual([
    'Zoë',
    'a\r\n{"event":"login"}',
    '\\xff\\x00',
    `${'n'.repeat(1024)}... (3976 more bytes)`,
  ]);
});

test('the end of a token', () => {
  ManualNode.tokens = {
    isOn: true,
    revision: 0,
    problem: undefined,
    check: (_token, done) => node.clock.endOfTurn(() => done({ user: 'default', expiresMs: 1_700_000_005_000 })),
  };
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('AUTH eyJ.a.b');
  node.clock.pass(10_000);
  expect(node.audited).toEqual([
    { event: 'login', by: 'token', ...who },
    { event: 'token-over', ...who },
  ]);
  expect(client.closing).toBe(true);
});
