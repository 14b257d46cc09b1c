// Data of Redis 8.12: imports ignore its BLESS mark and name its new types, as RESTORE does.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { type LoadedFile, loadFile } from '../../../src/cli/migration/load-file.ts';
import { LoadedKeys } from '../../../src/cli/migration/scan/payloads.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { leftOutText } from '../../../src/store/rdb/left-out.ts';
import { Harness } from '../../commands/harness.ts';
import { sealed } from '../../lib/payloads.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { contents, FileBuilder, load } from '../../snapshots/files.ts';

const BLESS = 241;
const TIME = '\x00\x00\x00\x00\x00\x03\x00\x00';
/** Type and value as latin1, and what imports call it. */
const NEW_TYPES = [
  ['compressed bitmaps', `\x21\x81\x00\x00\x00\x01\x00\x00\x00\x00\x03abc`],
  ['sets with TTLs on members', `\x22${TIME}\x03abc`],
  ['sets with TTLs on members', `\x23${TIME}\x02\x01\x01a\x00\x01b`],
] as const;

function read(...parts: Uint8Array[]): Promise<LoadedFile> {
  const file = path.join(tempDir(), 'data');
  fs.writeFileSync(file, Buffer.concat(parts));
  return loadFile(file, 1, () => {});
}

const blessed = (file: FileBuilder): Buffer =>
  file.raw(252).int64(4e12).raw(249, 5, BLESS, 0).string('a').string('1').raw(0).string('b').string('2').end();

test('a blessed key of a dump keeps its value and deadline', async () => {
  const loaded = await read(blessed(new FileBuilder(17)));
  expect(contents(loaded.keyspace)).toEqual(['[0,"a","int",4000000000000,["1"]]', '[0,"b","int",-1,["2"]]']);
  expect(loaded).toMatchObject({ leftOut: [], hasBlessedKeys: true });
  expect(await read(new FileBuilder(17).end())).toMatchObject({ hasBlessedKeys: false });
});

test('BLESS in an append-only file is left out without a need for consent', async () => {
  const lines = ['MULTI', 'SET a 1', 'BLESS SET a NO-EVICT', 'EXEC', 'bless clear a no-evict'];
  const loaded = await read(...lines.map((line) => commandFrame(line.split(' '))));
  expect(loaded).toMatchObject({ keys: 1, leftOut: [], hasBlessedKeys: true });
});

test('the opcode of BLESS stays unknown in other versions, and to the readers that apply the log', async () => {
  for (const file of [new FileBuilder(15), new FileBuilder(81, 'VALKEY081')])
    await expect(read(blessed(file))).rejects.toThrow('an unknown type or opcode (241)');
  expect(() => load(blessed(new FileBuilder(17)), {})).toThrow('an unknown type or opcode (241)');
});

test.each(NEW_TYPES)('%s are named in a dump, in an append-only file and by SCAN', async (kind, value) => {
  const dump = new FileBuilder(17).raw(value[0]!).string('new').raw(value.slice(1), 0).string('a').string('1').end();
  const payload = sealed(value, 17);
  const commands = [commandFrame(['RESTORE', 'new', 0, payload, 'REPLACE']), commandFrame(['SET', 'a', 1])];
  for (const { keys, leftOut } of [await read(dump), await read(...commands)])
    expect([keys, leftOut.map(leftOutText)]).toEqual([1, [`1 ${kind}: "new"`]]);
  const scanned = new LoadedKeys(1).load(0, [[Buffer.from('new'), { payload, deadlineMs: -1, slackMs: 0 }]], 'old');
  expect(scanned.map(leftOutText)).toEqual([`1 ${kind}: "new"`]);
});

test.each(NEW_TYPES)('RESTORE refuses %s by name', (_kind, value) => {
  expect(new Harness().wire('RESTORE', 'k', 0, sealed(value, 17))).toMatch(
    /^-ERR Bad data format: it holds a (compressed bitmap|set with TTLs on members), which Holdfast does not have yet/,
  );
});
