// Members of different releases decide by the codes below, so their bytes must stay.
import { expect, test } from 'vitest';
import {
  decodeHandshakeCode,
  encodeHandshakeCode,
  type HandshakeRefusal,
  NO_DATA,
  NO_DIRECTORY,
  otherClusterRefusal,
  otherDirectoryRefusal,
  removedRefusal,
} from '../../../src/base/refusals/handshake.ts';

const KNOWN = '0123456789abcdef0123456789abcdef';
const OFFERED = 'fedcba9876543210fedcba9876543210';

test.each<[json: string, refusal: HandshakeRefusal]>([
  ['{"code":"removed"}', removedRefusal('n3', 41)],
  [
    `{"code":"replaced","incarnation":"${KNOWN}","index":41}`,
    otherDirectoryRefusal('n3', { incarnation: KNOWN, index: 41 }, OFFERED),
  ],
  ['{"code":"other-directory"}', otherDirectoryRefusal('n3', { incarnation: KNOWN, index: 0 }, OFFERED)],
  ['{"code":"no-directory"}', NO_DIRECTORY],
  ['{"code":"no-data"}', NO_DATA],
  ['{"code":"other-cluster"}', otherClusterRefusal('a and b')],
])('the code %s is sent and read', (json, refusal) => {
  expect(encodeHandshakeCode(refusal)).toBe(json);
  expect(decodeHandshakeCode(json)).toEqual(JSON.parse(json));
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
