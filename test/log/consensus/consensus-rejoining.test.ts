// A node that has rejoined drops its connections, and the transport reports that in the middle of the current input.
import { expect, test } from 'vitest';
import { encodeMember } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import { delivered } from './situations.ts';

const INCARNATION = '01'.repeat(16);

function rejoining(): Follower {
  const node: Follower = new Follower(undefined, undefined, { rejoining: true, onRejoined: () => node.lose(2) });
  node.connect(2);
  return node;
}

test('a node installs a snapshot that includes its own readmission', () => {
  const node = rejoining();
  node.receiveBytes(2, encodeMember(1, INCARNATION, 80), []);
  node.receive(MessageType.snapshot, 2, { term: 1, index: 90, logTerm: 1, reference: new Uint8Array(1) });
  node.fromEngine({ type: 'restored', base: { index: 90, term: 1, timeMs: 1090 }, configuration: undefined });
  node.connect(2);
  node.append(2, 1, 90, 1, [entry(91, 1, 'a')], 91);
  expect(delivered(node)).toEqual([91]);
});
