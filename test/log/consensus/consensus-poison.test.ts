// What Consensus does so that the members know who may have applied a record.
import { expect, test } from 'vitest';
import { encodeConfiguration } from '../../../src/base/configuration.ts';
import { sealEntry } from '../../../src/base/entry.ts';
import { entryOf } from '../../../src/log/consensus/cached-log.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';
import { MessageType, type Entry } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import { Group } from './poison-group.ts';

/** Returns an entry that leaves these members, of those up to `lastId`. */
function members(index: number, ids: readonly number[], lastId: number): Entry {
  const addresses = ids.map((id) => ({ id, name: `n${id}`, host: 'h', peerPort: id, clientPort: id }));
  const bytes = encodeConfiguration({ ...initialConfiguration(addresses), lastId });
  sealEntry(bytes, 1, index, 0);
  return entryOf(bytes);
}

const delivered = (node: Follower): number[] =>
  node.reported.flatMap(({ message }) =>
    message.type === 'committed' ? message.entries.map(({ index }) => index) : [],
  );

test.each([
  ['its own removal, which is the last', [2, 3], [1, 2]],
  ['the removal of another member, and goes on', [1, 2], [1, 2, 3, 4]],
])('a node gives its engine %s', (_what, left, expected) => {
  const node = new Follower();
  node.append(2, 1, 0, 0, [entry(1, 1, 'a'), members(2, left, 3), entry(3, 1, 'b'), members(4, [...left, 4], 4)], 4);
  node.clock.pass(1000);
  expect(delivered(node)).toEqual(expected);
});

test('after a reboot a node asks its leader for one read index, of which its engine hears nothing', () => {
  const member = new Group(3).member(1);
  member.reboots(0);
  const { marks } = member;
  const node = new Follower(undefined, undefined, { marks });
  node.append(2, 1, 0, 0, [entry(1, 1, 'a')], 1);
  node.clock.pass(200);
  const asked = node.sentOf(MessageType.readIndex);
  expect(asked).toMatchObject([{ to: 2 }]);
  node.receive(MessageType.readIndexResponse, 2, { term: 1, context: asked[0]!.context, index: 7 });
  node.clock.pass(200);
  expect([7, 8].map((index) => marks.mayBeKnown({ index, record: 0 }))).toEqual([true, false]);
  expect(node.sentOf(MessageType.readIndex)).toHaveLength(1);
  expect(node.reported.map(({ message }) => message.type)).not.toContain('read-state');
});
