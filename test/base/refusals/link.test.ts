// The previous release decides by the errors below. A failure here means that it no longer understands this one: put
// the sentence back, and leave the test as it is.
import { describe, expect, test } from 'vitest';
import {
  linkCodeOf,
  linkCodeOfFault,
  receiverFault,
  staleSnapshotError,
  stepError,
  takingError,
  TIME_BEHIND,
  UNKNOWN_EFFECT,
} from '../../../src/base/refusals/frozen-link.ts';
import { LINK_CODES, linkError } from '../../../src/base/refusals/link.ts';
import { Errors } from '../../../src/commands/errors.ts';

const LOG_FULL =
  "MISCONF the leader's log has reached log-disk-bytes-max: writes are refused until the log is compacted or the limit is raised; INFO persistence on the leader shows what compaction waits for";
const DISKS_FULL =
  'MISCONF the disks have too little space for this write: it is refused until a snapshot has freed the log, or there is more space; the log of the leader names the members';

describe.each([
  {
    code: 'taking',
    sent: takingError('b', 'a'),
    bytes: 'TRYAGAIN [taking] shard b is taking slots from shard a',
  },
  {
    code: 'stale',
    sent: staleSnapshotError(9),
    bytes: 'ERR [stale] a newer snapshot is published, of index 9',
  },
  {
    code: 'unsupported',
    sent: stepError(Errors.syntax),
    bytes: 'ERR [unsupported] the receiver cannot read this step: ERR syntax error',
  },
  {
    code: 'unsupported',
    sent: stepError(`${UNKNOWN_EFFECT} A, B (HOLDFAST)`),
    bytes: 'ERR [unsupported] the receiver cannot read this step: ERR the kind of an effect is one of A, B (HOLDFAST)',
  },
  { code: 'no-room', sent: Errors.logFull, bytes: LOG_FULL },
  { code: 'no-room', sent: Errors.disksFull, bytes: DISKS_FULL },
  {
    code: 'time-behind',
    sent: TIME_BEHIND,
    bytes: "TRYAGAIN the log's time is being raised",
  },
])('the error $code, number %$', ({ code, sent, bytes }) => {
  test('is sent with the bytes that the previous release looks for', () => {
    expect(sent).toBe(bytes);
  });

  test('is understood, also as the fault of a source', () => {
    expect([linkCodeOf(bytes), linkCodeOfFault(`shard b: ${bytes}`)]).toEqual([code, code]);
  });

  test('gives way to any code in front of its sentence', () => {
    expect(LINK_CODES.map((other) => linkCodeOf(linkError('ERR', other, bytes)))).toEqual(LINK_CODES);
    expect(linkCodeOf(`ERR [of-a-later-release] ${bytes}`)).toBe('unknown');
  });
});

test('a source logs the error of its receiver in the same form as ever', () => {
  expect(receiverFault('b', 'ERR no')).toBe('shard b: ERR no');
});

test('other errors of a step keep their first word, and get no code', () => {
  expect([stepError(Errors.oom), linkCodeOf(Errors.oom)]).toEqual([Errors.oom, 'unknown']);
});
