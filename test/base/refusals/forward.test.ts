// Builds up to 0.13.0 decide by the sentences below. A failure here means that those builds no longer understand this
// one, or this one them: put the sentence back, and leave the test as it is.
import { pack, unpack } from 'msgpackr';
import { describe, expect, test } from 'vitest';
import { decodePeerMessage, encodeEngineMessage } from '../../../src/log/consensus/peer-message.ts';

const received = (...last: readonly unknown[]): unknown => decodePeerMessage(2, 1, pack([3, 7, 5, ...last]), []);
const failure = (code: string): unknown => ({ kind: 'engine', message: { type: 'forward-failed', id: 7, code } });

describe.each([
  ['not-leader', 'not the leader of that term'],
  ['log-full', 'the log is full'],
  ['disks-full', 'the disks are nearly full'],
] as const)('the refusal %s of a forwarded batch', (code, sentence) => {
  test('has its sentence where older builds read it, and its code after that', () => {
    const [head] = encodeEngineMessage({ type: 'forward-refused', to: 1, id: 7, term: 5, code });
    expect(unpack(head)).toEqual([3, 7, 5, sentence, code]);
  });

  test('is understood from its sentence if it has no code', () => {
    expect(received(sentence)).toEqual(failure(code));
  });

  test('is decided by its code, whatever the sentence says', () => {
    for (const other of ['in other words', 'the log is full']) expect(received(other, code)).toEqual(failure(code));
    expect(received(sentence, 'of-a-later-release')).toEqual(failure('unknown'));
  });
});

test('a leader cannot claim that a batch has never left the follower, which would send it again at once', () => {
  expect(received('the leader changed or is not connected')).toEqual(failure('unknown'));
  expect(received('', 'leader-gone')).toEqual(failure('unknown'));
});
