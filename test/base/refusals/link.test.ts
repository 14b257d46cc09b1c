// Builds up to 0.13.0 decide by the sentences below. A failure here means that those builds no longer understand this
// one, or this one them: put the sentence back, and leave the test as it is.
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
  UNKNOWN_TOPIC,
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
    older: 'TRYAGAIN shard b is taking slots from shard a',
  },
  {
    code: 'stale',
    sent: staleSnapshotError(9),
    bytes: 'ERR [stale] a newer snapshot is published, of index 9',
    older: 'ERR a newer snapshot is published, of index 9',
  },
  {
    code: 'unsupported',
    sent: stepError(Errors.syntax),
    bytes: 'ERR [unsupported] the receiver cannot read this step: ERR syntax error',
    older: 'ERR syntax error',
  },
  {
    code: 'unsupported',
    sent: stepError(`${UNKNOWN_EFFECT} A, B (HOLDFAST)`),
    bytes: 'ERR [unsupported] the receiver cannot read this step: ERR the kind of an effect is one of A, B (HOLDFAST)',
    older: 'ERR the kind of an effect is one of A, B (HOLDFAST)',
  },
  { code: 'no-room', sent: Errors.logFull, bytes: LOG_FULL, older: LOG_FULL },
  { code: 'no-room', sent: Errors.disksFull, bytes: DISKS_FULL, older: DISKS_FULL },
  {
    code: 'time-behind',
    sent: TIME_BEHIND,
    bytes: "TRYAGAIN the log's time is being raised",
    older: "TRYAGAIN the log's time is being raised",
  },
  { code: 'unknown-topic', sent: UNKNOWN_TOPIC, bytes: 'ERR unknown topic', older: "ERR unknown topic 'cluster'" },
])('the error $code, number %$', ({ code, sent, bytes, older }) => {
  test('is sent with the bytes that older builds look for', () => {
    expect(sent).toBe(bytes);
  });

  test('is understood from this build and from an older one, also as the fault of a source', () => {
    expect([bytes, older].map(linkCodeOf)).toEqual([code, code]);
    expect([bytes, older].map((error) => linkCodeOfFault(`shard b: ${error}`))).toEqual([code, code]);
  });

  test('gives way to any code in front of its sentence', () => {
    expect(LINK_CODES.map((other) => linkCodeOf(linkError('ERR', other, older)))).toEqual(LINK_CODES);
    expect(linkCodeOf(`ERR [of-a-later-release] ${older}`)).toBe('unknown');
  });
});

test('a source logs the error of its receiver in the same form as ever', () => {
  expect(receiverFault('b', 'ERR no')).toBe('shard b: ERR no');
});

test('other errors of a step keep their first word, and get no code', () => {
  expect([stepError(Errors.oom), linkCodeOf(Errors.oom)]).toEqual([Errors.oom, 'unknown']);
});
