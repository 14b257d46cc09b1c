// The reach of CONFIG SET requirepass under each admin-scope, and what a node shows of a password that it does not know.
import { afterEach, expect, test } from 'vitest';
import type { Alert } from '../../../src/base/alert.ts';
import { entryRecordCount } from '../../../src/base/entry.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { Config } from '../../../src/server/config/config.ts';
import { reloaded } from '../../features/slots/manual-shards.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const OK = '+OK\r\n';
const CLUSTER = ['--requirepass', 'one'];

afterEach(() => {
  ManualNode.serverOptions = {};
});

function run(node: ManualNode, client: ManualSocket, ...commands: string[]): string {
  for (const command of commands) {
    client.send(command);
    node.commitAll();
  }
  return client.take();
}

/** Returns a leader whose password is `one`, and a function that sends commands on a connection which has logged in. */
function start(...directives: string[]): { node: ManualNode; admin: ManualSocket; ask: (...all: string[]) => string } {
  const node = ManualNode.leader(...directives);
  const admin = node.connect();
  expect(run(node, admin, 'AUTH one')).toBe(OK);
  return { node, admin, ask: (...commands) => run(node, admin, ...commands) };
}

const opening = (node: ManualNode): string[] =>
  ['one', 'two', 'three'].filter((password) => run(node, node.connect(), `AUTH ${password}`) === OK);

const logged = (node: ManualNode): string => Buffer.concat(node.proposals.map(({ entry }) => entry)).toString('latin1');

test('with the scope cluster the password changes through the log, which gets only its hash', () => {
  const { node, admin } = start(...CLUSTER);
  admin.send('CONFIG SET requirepass three');
  expect(logged(node)).toMatch(/default[^]*#[0-9a-f]{64}/);
  expect(logged(node)).not.toContain('three');
  expect(admin.take()).toBe('');
  node.commitAll();
  expect(admin.take()).toBe(OK);
  expect(opening(node)).toEqual(['three']);
  expect(reloaded(node.machine).users.default.accepts('three')).toBe(true);
  expect(reloaded(node.machine).settings['admin-scope']).toBe(1);
});

test.each([
  ['with the scope node', ['--admin-scope', 'node'], 'requirepass two'],
  ['in cluster mode', ['--cluster-enabled', 'yes'], 'requirepass two'],
  ['if the same command chooses that', [], 'requirepass two admin-scope node'],
])('the password goes through the log %s', (_, directives, pairs) => {
  const { node, ask } = start('--requirepass', 'one', ...directives);
  expect(ask(`CONFIG SET ${pairs}`)).toBe(OK);
  expect([node.server.config.adminScope, node.machine.users.isDefaultSet]).toEqual(['node', true]);
  expect(reloaded(node.machine).users.default.accepts('one')).toBe(false);
  expect(opening(node)).toEqual(['two']);
});

test.each(['cluster', 'node'])('a loading node with the scope %s refuses a new password', (scope) => {
  const node = new ManualNode(...CLUSTER, '--admin-scope', scope);
  const admin = node.connect();
  admin.send('AUTH one', 'CONFIG SET requirepass two');
  expect(admin.take()).toMatch(/^\+OK\r\n-LOADING/);
  expect(node.server.options.config.values.requirepass).toBe('one');
});

test('a password and replicated settings share one record, and local directives wait for it', () => {
  const { node, admin } = start('--requirepass', 'one', '--admin-scope', 'node');
  admin.send('CONFIG SET timeout 70 requirepass two admin-scope cluster maxmemory-samples 9');
  const { config } = node.server.options;
  expect(node.proposals.map(({ entry }) => entryRecordCount(entry))).toEqual([1]);
  expect(config.values).toMatchObject({ timeout: 0, requirepass: 'one' });
  node.commitAll();
  expect(admin.take()).toBe(OK);
  expect([config.values.timeout, config.maxmemorySamples, node.machine.users.isDefaultSet]).toEqual([70, 9, true]);
  expect(opening(node)).toEqual(['two']);
});

test('nothing changes if a value is wrong, the user has no room for a password, or no leader takes the record', () => {
  const { node, admin, ask } = start(...CLUSTER);
  const { config } = node.server.options;
  const pairs = 'requirepass two timeout 70 maxmemory-samples 9';
  expect(ask(`CONFIG SET ${pairs} hz x`)).toMatch(/^-ERR CONFIG SET failed/);
  ask('ACL SETUSER default nopass');
  expect(ask(`ACL SETUSER default resetkeys ~${'k'.repeat(65_470)}`)).toBe(OK);
  expect(ask(`CONFIG SET ${pairs}`)).toMatch(/^-ERR .*rules/);
  node.state('follower', 0, 2);
  admin.send(`CONFIG SET ${pairs}`);
  node.clock.pass(60_000);
  expect(admin.take()).toMatch(/^-CLUSTERDOWN/);
  expect([config.values.timeout, config.values.requirepass, config.maxmemorySamples]).toEqual([0, 'one', 5]);
  expect(node.machine.users.default.state.passwords).toEqual([]);
});

test('a transaction cannot change the password of all nodes, and says so', () => {
  const { node, ask } = start(...CLUSTER);
  for (const first of ['PING', 'SET k 1'])
    expect(ask('MULTI', first, 'CONFIG SET timeout 70 requirepass two', 'EXEC')).toMatch(/-ERR .*inside a transaction/);
  expect(node.server.options.config.values.timeout).toBe(0);
  expect(opening(node)).toEqual(['one']);
});

test('a node neither shows nor writes an outdated password, and warns while its file has one', () => {
  const warnings: string[] = [];
  const ignore = (): void => undefined;
  const warn = (_: object, text: string): void => void warnings.push(text);
  const files = new MemoryFiles({ '/h.conf': 'admin-scope cluster\nrequirepass one\n' });
  const cluster = { settings: ManualNode.leader(...CLUSTER).machine.settings, version: MACHINE_VERSION };
  const config = new Config(loadConfig(files, '/h.conf', []), files, cluster);
  ManualNode.serverOptions = { config, logger: { debug: ignore, info: ignore, warn, error: warn } };
  const { node, ask } = start(...CLUSTER);
  const newWarnings = (): number => {
    node.clock.pass(1000);
    return warnings.splice(0).filter((text) => text.includes('no longer applies')).length;
  };
  expect(newWarnings()).toBe(0);
  expect(ask('CONFIG SET requirepass two', 'CONFIG GET requirepass')).toMatch(/two\r\n$/);
  expect([newWarnings(), newWarnings()]).toEqual([1, 0]);

  // Another node sets a password with this command.
  ask('ACL SETUSER default resetpass >three');
  expect(ask('CONFIG GET REQUIREPASS')).toBe('*0\r\n');
  expect(ask('CONFIG GET re*')).toMatch(/^(?![^]*requirepass)[^]*reply-forms/);
  expect(newWarnings()).toBe(1);
  expect(ask('CONFIG REWRITE')).toBe(OK);
  expect([files.textOf('/h.conf'), newWarnings()]).toEqual(['admin-scope cluster\nrequirepass one\n', 1]);

  expect(ask('CONFIG SET requirepass three', 'CONFIG REWRITE')).toBe(OK + OK);
  expect([files.textOf('/h.conf'), newWarnings()]).toEqual(['admin-scope cluster\nrequirepass three\n', 0]);
  ask('ACL SETUSER default nopass');
  expect(ask('CONFIG GET requirepass')).toBe('*2\r\n$11\r\nrequirepass\r\n$0\r\n\r\n');
});

/** Returns the alerts about passwords that the first of three nodes gathers, and all that the nodes have sent. */
function compared(...directives: readonly string[]): { texts: string[]; sent: string } {
  const nodes = directives.map((words, place) => {
    ManualNode.serverOptions = { nodeId: place + 1 };
    return ManualNode.leader(...words.split(' ').filter((word) => word !== ''));
  });
  let alerts: readonly Alert[] | undefined;
  let sent = '';
  nodes[0]!.server.alerts.gather((all) => (alerts = all));
  nodes[0]!.answerStatus(true);
  for (const [place, node] of nodes.entries())
    for (const message of node.outbox.splice(0)) {
      if (message.type !== 'to-engine') continue;
      sent += Buffer.from(message.payload).toString();
      nodes[message.to - 1]!.server.fromEngine(place + 1, message.payload);
    }
  const found = alerts!.filter(({ name }) => name === 'passwords-differ');
  for (const { advice } of found) expect(advice).toMatch(/CONFIG SET requirepass on any one member/);
  return { texts: found.map(({ text }) => text), sent };
}

test('members with different passwords are an alert, and send only HMACs', () => {
  const [one, two] = ['--cluster-secret s --requirepass first', '--cluster-secret s --requirepass second'];
  expect(compared(one, one, one).texts).toEqual([]);
  expect(compared('--cluster-secret s', one, one).texts).toEqual([expect.stringMatching(/: n1 against n2, n3$/)]);
  const { texts, sent } = compared(one, two, one);
  expect(texts).toEqual([expect.stringMatching(/: n1, n3 against n2$/)]);
  expect(sent).not.toMatch(/first|second\b/);
  // The same password under another secret has another HMAC.
  expect(compared(one, one, one.replace(' s ', ' t ')).texts).toHaveLength(1);
});

test('the replacement of the cluster-secret does not make equal passwords differ', () => {
  const [before, both] = ['--cluster-secret old', '--cluster-secret new --cluster-secret-previous old'];
  expect(compared(...[before, both, both].map((secrets) => `${secrets} --requirepass p`)).texts).toEqual([]);
});
