// Peers refuse the node under test, n1. Each refusal has the sentence of another one, so only its code can decide.
import { expect, test } from 'vitest';
import { type HandshakeRefusal, otherDirectoryRefusal, removedRefusal } from '../../../src/base/refusals/handshake.ts';
import { Follower } from './one-consensus.ts';

const REMOVED = removedRefusal('n1', 9);
const REPLACED = otherDirectoryRefusal('n1', { incarnation: '0b'.repeat(16), index: 9 }, '01'.repeat(16));

test.each<{ refusal: HandshakeRefusal; isStopped: boolean; isSetAside: boolean }>([
  { refusal: { ...REMOVED, text: REPLACED.text }, isStopped: true, isSetAside: false },
  { refusal: { ...REPLACED, text: REMOVED.text }, isStopped: true, isSetAside: true },
  { refusal: { code: 'stopping', text: REMOVED.text }, isStopped: false, isSetAside: false },
  { refusal: { code: 'unknown', text: REPLACED.text }, isStopped: false, isSetAside: false },
])('a node acts on the code $refusal.code, whatever the sentence says', ({ refusal, ...expected }) => {
  let isSetAside = false;
  const node = new Follower(undefined, undefined, { onReplaced: () => (isSetAside = true) });
  for (const peer of [2, 3]) node.refusedBy(peer, refusal);
  node.clock.pass(200);
  const isStopped = node.reported.some(({ message }) => message.type === 'stopped');
  expect({ isStopped, isSetAside }).toEqual(expected);
});
