// Client ids that come back to another node, or to a later boot of their own.
import { expect, test } from 'vitest';
import { clientIdOf, nextSession, sessionOf } from '../../../src/server/sessions/client-ids.ts';
import { BOOT, ManualNode } from '../manual-node.ts';

const NOBODY = new Map<number, unknown>();
const firstIdOf = (node: number, boot: number): number =>
  clientIdOf({ node, boot }, nextSession({ node, boot }, undefined, NOBODY));

test.each([
  ['a node of another cluster', firstIdOf(9, BOOT)],
  ['an earlier boot', firstIdOf(1, BOOT + 1)],
  ['an earlier boot with the same low bits', firstIdOf(1, BOOT + 2 ** 20)],
  ['a Redis', 1],
])('the first id of %s names no client', (_, id) => {
  const node = ManualNode.leader();
  const [stranger, operator] = [node.connect(), node.connect()];
  stranger.send('XREAD BLOCK 0 STREAMS s $');
  operator.send(
    `CLIENT LIST ID ${id}`,
    `CLIENT UNBLOCK ${id}`,
    `CLIENT TRACKING ON REDIRECT ${id}`,
    `CLIENT KILL ID ${id}`,
  );
  expect(operator.take()).toBe('$0\r\n\r\n:0\r\n-ERR The client ID you want redirect to does not exist\r\n:0\r\n');
  expect([stranger.take(), stranger.closing]).toEqual(['', false]);
});

test('CLIENT ID, HELLO and CLIENT INFO give one id, by which CLIENT KILL spares its own connection', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const id = firstIdOf(1, BOOT);
  client.send('CLIENT ID', 'HELLO', 'CLIENT INFO', `CLIENT KILL ID ${id}`);
  expect(client.take()).toMatch(new RegExp(`^:${id}\r\n.*\r\nid\r\n:${id}\r\n.*\nid=${id} .*:0\r\n$`, 's'));
});

test('the largest id is exact, and holds its session number', () => {
  const id = clientIdOf({ node: 0xffff, boot: 0xffff_ffff }, 0xffff_ffff);
  expect([id, sessionOf(id)]).toEqual([Number.MAX_SAFE_INTEGER, 0xffff_ffff]);
});

test('session numbers wrap around within 32 bits, past 0 and past open connections', () => {
  expect(nextSession({ node: 1, boot: 0 }, 0xffff_ffff, new Map([[1, 'open']]))).toBe(2);
});
