// What later releases send their replicas, as an import says it to Holdfast.
import { expect, test } from 'vitest';
import { MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { StreamUnits } from '../../../src/cli/migration/stream-units.ts';
import { Args } from '../../../src/resp/args.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { parseRequestInto } from '../../../src/resp/multibulk.ts';
import { Harness } from '../../commands/harness.ts';
import { COMPACT_HASH, datedValkeyHash, sealed } from '../../lib/payloads.ts';
import { listpack } from '../../snapshots/files.ts';

function text(command: Uint8Array): string {
  const args = new Args();
  expect(parseRequestInto(args, command, 0, command.length)).toBe(true);
  return Array.from({ length: args.count }, (_, i) => args.latin1(i)).join(' ');
}

/** As one unit of the stream. */
function said(...commands: string[]): string[] {
  const units = new StreamUnits(0, 0, 'source');
  for (const command of commands) units.feed(commandFrame(command.split(' ')));
  return units.next()!.commands.map(({ bytes }) => text(bytes));
}

test.each([
  ['set a 2 IFEQ 1', 'SET a 2'],
  ['set a 2 IFNE 1 PXAT 5', 'SET a 2 PXAT 5'],
  ['set a IFEQ PX 5', 'set a IFEQ PX 5'],
  ['set a 2 EX IFEQ', 'set a 2 EX IFEQ'],
  ['set a 2 IFEQ', 'SET a 2'],
  ['msetex 2 b 1 c 2 XX PXAT 5', 'msetex 2 b 1 c 2 XX PXAT 5'],
  ['hsetnx h f v', 'HSET h f v'],
  ['hsetex h FNX KEEPTTL FIELDS 1 g v', 'HSETEX h KEEPTTL FIELDS 1 g v'],
  ['hsetex h FIELDS 1 FNX v', 'hsetex h FIELDS 1 FNX v'],
  ['xadd x MAXLEN ~ 5 LIMIT 9 1-1 IDMP b', 'xadd x MAXLEN ~ 5 LIMIT 9 1-1 IDMP b'],
  ['xadd x LIMIT 9 MAXLEN ~ 5 1-1 a b', 'xadd x LIMIT 9 MAXLEN ~ 5 1-1 a b'],
  ['xadd x MAXLEN = 5 LIMIT 9 1-1 a b', 'xadd x MAXLEN = 5 1-1 a b'],
  ['xadd x MINID 3-1 LIMIT 9 1-1 LIMIT b', 'xadd x MINID 3-1 1-1 LIMIT b'],
  [
    'xadd x NOMKSTREAM IDMP LIMIT ~ ACKED LIMIT 9 MINID = 3 1-1 a b',
    'xadd x NOMKSTREAM IDMP LIMIT ~ ACKED MINID = 3 1-1 a b',
  ],
  ['xadd x IDMPAUTO LIMIT MAXLEN = 5 DELREF LIMIT 9 1-1 a b', 'xadd x IDMPAUTO LIMIT MAXLEN = 5 DELREF 1-1 a b'],
  ['xtrim x MAXLEN = 5 LIMIT 9 KEEPREF', 'xtrim x MAXLEN = 5 KEEPREF'],
  ['xtrim x MAXLEN 5', 'xtrim x MAXLEN 5'],
  ['restore-asking k 0 payload', 'RESTORE k 0 payload'],
])('%s', (command, ...expected) => {
  expect(said(command)).toEqual(expected);
  expect(said('MULTI', 'INCR n', command, 'EXEC')).toEqual(['INCR n', ...expected]);
});

/** As the tests of Redis 8.10 have them; that release leaves out the checksum. */
const payload = (...parts: (string | number | Uint8Array)[]): Buffer =>
  Buffer.concat([
    ...parts.map((part) => (typeof part === 'number' ? Buffer.of(part) : Buffer.from(part as string, 'latin1'))),
    Buffer.of(15, 0),
    Buffer.alloc(8),
  ]);
const packed = (...entries: (string | number)[]): Buffer => {
  const list = listpack(...entries);
  return Buffer.concat([Buffer.of(list.length), list]);
};

test.each([
  ['a compact hash in listpacks', payload(29, 0, packed('f1', 'f2'), packed(0, 'a', 5)), ['f1', 'a', 'f2', '5']],
  ['a compact hash one by one', payload(31, 1, 2, '\x02f1\x02f2', '\x01a', 0xc0, 5), ['f1', 'a', 'f2', '5']],
  ['a plain hash', payload(4, 1, '\x02f1\x01a'), ['f1', 'a']],
])('RESTORE of Redis 8.10: %s', (_, bytes, fields) => {
  const units = new StreamUnits(0, 0, 'source');
  units.feed(commandFrame(['RESTORE', 'h', '2000000000000', bytes, 'REPLACE', 'ABSTTL']));
  const harness = new Harness();
  harness.run('SET', 'h', 'before');
  const args = new Args();
  for (const command of units.next()!.commands) {
    expect(parseRequestInto(args, command.bytes, 0, command.bytes.length)).toBe(true);
    expect(harness.wire(...Array.from({ length: args.count }, (_arg, i) => args.copy(i)))).not.toMatch(/^-/);
  }
  expect(harness.run('HGETALL', 'h')).toEqual(fields);
  expect(harness.run('PEXPIRETIME', 'h')).toBe(2_000_000_000_000);
});

test('a payload that is laid out in another way is left for the cluster to refuse', () => {
  for (const bytes of [payload(29, 0, packed('f1', 'f2'), packed(0, 'a')), payload(31, 1, 2, '\x02f1')]) {
    const units = new StreamUnits(0, 0, 'source');
    units.feed(commandFrame(['RESTORE', 'h', '0', bytes]));
    const older = sealed(bytes.toString('latin1', 0, bytes.length - 10), 14);
    const command = Buffer.from(commandFrame(['RESTORE', 'h', '0', older]));
    expect(units.next()!.commands.map((each) => Buffer.from(each.bytes))).toEqual([command]);
    expect(new Harness().wire('RESTORE', 'h', 0, older)).toMatch(/^-ERR Bad data format/);
  }
});

test.each([
  [82, datedValkeyHash(4e12), ['token', 'abc', 'user', 'ada']],
  [17, '\x04\x01\x02f1\x01a', ['f1', 'a']],
  [16, COMPACT_HASH, ['f1', 'a', 'f2', '5']],
])('RESTORE of version %d is translated for a cluster that refuses that version', (version, value, fields) => {
  const units = new StreamUnits(0, 0, 'source');
  units.feed(commandFrame(['RESTORE', 'h', '0', sealed(value, version)]));
  const harness = new Harness({ dialect: { machineVersion: MACHINE_VERSION_FLOOR, forms: 'redis-7' } });
  const args = new Args();
  for (const { bytes } of units.next()!.commands) {
    parseRequestInto(args, bytes, 0, bytes.length);
    expect(harness.wire(...Array.from({ length: args.count }, (_arg, i) => args.copy(i)))).not.toMatch(/^-/);
  }
  expect(harness.run('HGETALL', 'h')).toEqual(fields);
});
