// The logins of a node's own processes, which must not depend on the default user's password.
import { afterEach, expect, test } from 'vitest';
import { snapshotterProof } from '../../../src/base/snapshotter-login.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const OK = '+OK\r\n';
const SECRETS = ['--cluster-secret', 'new', '--cluster-secret-previous', 'old', '--requirepass', 'p'];
const PUBLISH = `HOLDFAST PUBLISH 1 1 manifest ${'ab'.repeat(32)} 0123456789abcdef`;

afterEach(() => {
  ManualNode.serverOptions = {};
  ManualNode.files = undefined;
});

function run(node: ManualNode, client: ManualSocket, command: string): string {
  client.send(command);
  node.commitAll();
  return client.take();
}

function loginBy(node: ManualNode, client: ManualSocket, secret: string): string {
  const [, challenge = ''] = run(node, client, 'HOLDFAST SNAPSHOTTERLOGIN').split('\r\n');
  return `HOLDFAST SNAPSHOTTERLOGIN ${snapshotterProof(secret, challenge)}`;
}

test.each(['new', 'old'])('a snapshotter logs in by the %s secret, and publishes whatever the users are', (secret) => {
  ManualNode.files = new MemoryFiles({ '/users': '' });
  const node = ManualNode.leader(...SECRETS, '--aclfile', '/users');
  const [admin, client] = [node.connect(), node.connect()];
  expect(run(node, client, loginBy(node, client, secret))).toBe(OK);
  for (const command of ['AUTH p', 'ACL SAVE', 'ACL LOAD', 'ACL SETUSER default off -@all'])
    expect(run(node, admin, command)).toBe(OK);
  expect(run(node, client, PUBLISH)).toBe(OK);
  expect(run(node, client, 'HOLDFAST SNAPSHOTTER {}')).toMatch(/^-ERR the report/);
  expect(client.closing).toBe(false);
});

test('a snapshotter may do nothing else', () => {
  const node = ManualNode.leader(...SECRETS);
  const client = node.connect();
  run(node, client, loginBy(node, client, 'new'));
  const commands = ['GET k', 'SET k 1', 'XREAD BLOCK 0 STREAMS s $', 'EVAL_RO x 0', 'EVAL x 0', 'MULTI', 'INFO'];
  const once = `HOLDFAST ONCE ${node.clock.wallMs()}-0123456789abcdef SET k 1`;
  for (const command of [...commands, once, 'CONFIG GET requirepass', 'ACL SETUSER x', 'SYNC', 'HOLDFAST STATUS'])
    expect(run(node, client, command), command).toMatch(/^-NOPERM/);
});

test('a proof counts once, on its own connection, and never for an empty secret', () => {
  const node = ManualNode.leader(...SECRETS);
  const [client, other] = [node.connect(), node.connect()];
  expect(run(node, client, loginBy(node, client, 'another'))).toMatch(/^-WRONGPASS/);
  const login = loginBy(node, client, 'new');
  expect(run(node, other, login)).toMatch(/^-WRONGPASS/);
  expect(run(node, other, PUBLISH)).toMatch(/^-NOAUTH/);
  expect(run(node, client, login)).toBe(OK);
  expect(run(node, client, login)).toMatch(/^-WRONGPASS/);

  const alone = ManualNode.leader('--requirepass', 'p');
  const stranger = alone.connect();
  expect(run(alone, stranger, loginBy(alone, stranger, ''))).toMatch(/^-WRONGPASS/);
});

test("the process's own password opens only the default user, while that is on", () => {
  ManualNode.serverOptions = { processPassword: 'own' };
  const node = ManualNode.leader('--requirepass', 'p');
  const client = node.connect();
  expect(run(node, client, 'AUTH default own')).toBe(OK);
  run(node, client, 'ACL SETUSER alice on >x +@all');
  expect(run(node, node.connect(), 'AUTH alice own')).toMatch(/^-WRONGPASS/);
  run(node, client, 'ACL SETUSER default off');
  expect(run(node, node.connect(), 'AUTH default own')).toMatch(/^-WRONGPASS/);
});
