// Builds up to 0.13.0 decide by the sentences below. A failure here means that those builds no longer understand this
// one, or this one them: put the sentence back, and leave the test as it is.
import { describe, expect, test } from 'vitest';
import {
  handshakeCodeOfSentence,
  NO_DATA,
  NO_DIRECTORY,
  otherClusterRefusal,
  otherDirectoryRefusal,
  removedRefusal,
} from '../../../src/base/refusals/frozen-handshake.ts';
import {
  decodeHandshakeCode,
  encodeHandshakeCode,
  type HandshakeRefusal,
} from '../../../src/base/refusals/handshake.ts';

const KNOWN = '0123456789abcdef0123456789abcdef';
const OFFERED = 'fedcba9876543210fedcba9876543210';

describe.each<{ refusal: HandshakeRefusal; sentence: string; json: string }>([
  {
    refusal: removedRefusal('n3', 41),
    sentence: 'removed from the cluster: node n3 is no member any more, by entry 41 of the log',
    json: '{"code":"removed"}',
  },
  {
    refusal: otherDirectoryRefusal('n3', { incarnation: KNOWN, index: 41 }, OFFERED),
    sentence:
      'node n3 is known with data directory 0123456789abcdef0123456789abcdef (entry 41), but this one is ' +
      'fedcba9876543210fedcba9876543210: it was wiped, replaced or restored from a copy. A voter that forgot its votes ' +
      'could lose acknowledged writes, so it is not let in. Put the known directory back, or take the node in again as ' +
      'a replaced member: empty the directory and run "holdfast init --rejoin yes" with its configuration, then start ' +
      'it. Under "holdfast start", a directory whose replacement is committed rejoins by itself',
    json: '{"code":"replaced","incarnation":"0123456789abcdef0123456789abcdef","index":41}',
  },
  { refusal: NO_DIRECTORY, sentence: 'it has no data directory yet', json: '{"code":"no-directory"}' },
  { refusal: NO_DATA, sentence: 'this member has the log only', json: '{"code":"no-data"}' },
  {
    refusal: otherClusterRefusal('a and b'),
    sentence: 'cluster ids differ: a and b',
    json: '{"code":"other-cluster"}',
  },
])('the refusal $refusal.code', ({ refusal, sentence, json }) => {
  test('is sent with the same bytes as ever', () => {
    expect([refusal.text, encodeHandshakeCode(refusal)]).toEqual([sentence, json]);
  });

  test('is understood from its code alone, and from its sentence alone', () => {
    expect(decodeHandshakeCode(json)).toEqual(JSON.parse(json));
    expect(handshakeCodeOfSentence(sentence)).toEqual(JSON.parse(json));
  });
});

test('a directory that no entry has replaced is refused without one, in code and sentence', () => {
  const { code, text } = otherDirectoryRefusal('n3', { incarnation: KNOWN, index: 0 }, OFFERED);
  expect([code, handshakeCodeOfSentence(text).code]).toEqual(['other-directory', 'unknown']);
});

test.each([
  '{"code":"of-a-later-release"}',
  '{"code":"replaced","index":41}',
  `{"code":"replaced","incarnation":"${KNOWN}","index":0}`,
  `{"code":"replaced","incarnation":"${KNOWN}","index":"41"}`,
  '{"code":"replaced","incarnation":"short","index":41}',
  'null',
  '{"code":',
])('the code %s decides nothing', (json) => {
  expect(decodeHandshakeCode(json)).toEqual({ code: 'unknown' });
});
