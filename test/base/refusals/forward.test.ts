// Members of different releases decide by the codes below, so their bytes must stay.
import { pack, unpack } from 'msgpackr';
import { expect, test } from 'vitest';
import { decodePeerMessage, encodeEngineMessage } from '../../../src/log/consensus/peer-message.ts';

const received = (...last: readonly unknown[]): unknown => decodePeerMessage(2, 1, pack([3, 7, 5, ...last]), []);
const failure = (code: string): unknown => ({ kind: 'engine', message: { type: 'forward-failed', id: 7, code } });

test.each(['not-leader', 'log-full', 'disks-full'] as const)(
  'the refusal %s of a forwarded batch is sent and read',
  (code) => {
    const [head] = encodeEngineMessage({ type: 'forward-refused', to: 1, id: 7, term: 5, code });
    expect(unpack(head)).toEqual([3, 7, 5, '', code]);
    expect(received('any text', code)).toEqual(failure(code));
  },
);

test('a leader cannot claim that a batch has never left the follower, which would send it again at once', () => {
  for (const code of ['leader-gone', 'of-a-later-release']) expect(received('', code)).toEqual(failure('unknown'));
});
