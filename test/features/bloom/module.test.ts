// Bloom filters beside a live Redis 8 with its module. REDISBLOOM names the module's file; without it these tests are
// skipped. NEWER_COMMANDS makes a longer run, and REDISBLOOM_RECORD=1 writes the files of recorded.ts anew.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { REDIS_8 } from '../../../scripts/newer-servers.mjs';
import { Prng } from '../../../src/base/prng.ts';
import { besideNewer, eachSeed } from '../../commands/beside-redis.ts';
import { Harness } from '../../commands/harness.ts';
import { type Command, expectSameReplies, type Family, WAYS } from '../../commands/newer/compare.ts';
import { OneNode } from '../../commands/one-node.ts';
import type { Oracle } from '../../commands/oracle.ts';
import { parseReply } from '../../commands/recorded-reply.ts';
import { write } from '../../snapshots/files.ts';
import { bloomCommands, comparable } from './random-commands.ts';
import { DUMP_FILE, FILLING, FILTER_KEYS, MIXED_DUMP_FILE, numbered, type Session, writeRecorded } from './recorded.ts';

const MODULE = process.env['REDISBLOOM'];
const COMMANDS = Number(process.env['NEWER_COMMANDS'] ?? 5000);
const RECORDED_COMMANDS = 1500;

const family: Family = { name: 'Bloom filters', server: REDIS_8, commands: bloomCommands, comparable };

const ABOUT_FILLING: readonly Command[] = [
  ['DEBUG', 'DIGEST'],
  ['PEXPIRETIME', 'grown'],
  ...FILTER_KEYS.flatMap((key) => [
    ['BF.SCANDUMP', key, 0],
    ['BF.MEXISTS', key, ...numbered(250)],
  ]),
];

/** Reserves filters at every power of two, where the number of hashes hangs on the last bit, and at random rates. */
function sizing(random: Prng, count: number): Command[] {
  const rates = Array.from({ length: 1074 }, (_, i) => String(2 ** -(i + 1)));
  for (let i = 0; i < count; i++) rates.push(`${random.between(1, 9999)}e-${random.between(4, 12)}`);
  return rates.flatMap((rate) => [
    ['DEL', 'k'],
    ['BF.RESERVE', 'k', rate, random.between(1, 5000)],
    ['BF.DEBUG', 'k'],
  ]);
}

async function sessionOf(redis: Oracle, protocol: 2 | 3, commands: readonly Command[]): Promise<Session> {
  await redis.one('HELLO', protocol);
  return { protocol, commands, replies: await redis.wire(commands) };
}

function compare(oracle: () => Oracle, dumpFile: string): void {
  let node: OneNode;
  beforeEach(async () => {
    node = await OneNode.start();
    await oracle().wire([['HELLO', 2], ['FLUSHALL'], ['CONFIG', 'SET', 'rdbcompression', 'no']]);
  });
  afterEach(() => node.stop());

  describe.each(WAYS)('%s', (way) => {
    const run = (seed: number): Promise<void> =>
      expectSameReplies(node.connect(), oracle(), { family, way, seed, count: COMMANDS });
    eachSeed([2, 3], 1, run, 60_000 + COMMANDS * 10);
  });

  test('sizes are the same at every error rate', { timeout: 60_000 + COMMANDS * 10 }, async () => {
    const commands = sizing(new Prng(Date.now() >>> 0), COMMANDS);
    const [ours, theirs] = await Promise.all([node.connect().wire(commands), oracle().wire(commands)]);
    expect(commands.filter((_, i) => ours[i] !== theirs[i])).toEqual([]);
  });

  test('items fall on the same bits where there are more than 2^32', { timeout: 120_000 }, async () => {
    const holdfast = new Harness();
    holdfast.settings['proto-max-bulk-len'] = 599 * 2 ** 20;
    const commands = [
      ['BF.INSERT', 'k', 'CAPACITY', 450_000_000, 'ITEMS', ...numbered(5000)],
      ...[0, 1, 2 ** 29 - 2 ** 20, 2 ** 29 + 2 ** 26].map((cursor) => ['BF.SCANDUMP', 'k', cursor]),
    ];
    for (const command of commands)
      expect(holdfast.wire(...command) === (await oracle().one(...command)), command.slice(0, 3).join(' ')).toBe(true);
  });

  test('Redis loads the dump of Holdfast', async () => {
    const holdfast = new Harness();
    for (const command of FILLING) holdfast.runList(command);
    await oracle().wire(FILLING);
    const wanted = await oracle().wire(ABOUT_FILLING);
    fs.writeFileSync(dumpFile, write(holdfast.keyspace));
    expect(await oracle().one('DEBUG', 'RELOAD', 'NOSAVE')).toBe('+OK\r\n');
    expect(await oracle().wire(ABOUT_FILLING)).toEqual(wanted);
  });
}

async function record(redis: Oracle, dumpFile: string): Promise<void> {
  const sessions: Session[] = [];
  for (const protocol of [2, 3] as const) {
    await redis.one('FLUSHALL');
    const commands = Array.from({ length: RECORDED_COMMANDS }, bloomCommands(new Prng(protocol)));
    sessions.push(await sessionOf(redis, protocol, commands));
  }
  sessions.push(await sessionOf(redis, 2, sizing(new Prng(1), 300)));
  await redis.wire([['FLUSHALL'], ['CONFIG', 'SET', 'rdbcompression', 'yes'], ...FILLING, ['SAVE']]);
  fs.copyFileSync(dumpFile, DUMP_FILE);
  const payloads: Record<string, string> = {};
  const aboutDump = await sessionOf(redis, 2, ABOUT_FILLING);
  await redis.wire([['CF.ADD', 'cuckoo', 'x'], ['SAVE']]);
  fs.copyFileSync(dumpFile, MIXED_DUMP_FILE);
  for (const key of [...FILTER_KEYS, 'cuckoo']) payloads[key] = parseReply(await redis.one('DUMP', key)) as string;
  writeRecorded({ sessions, aboutDump, payloads });
}

if (MODULE === undefined)
  test.skip('Bloom filters beside Redis 8 (skipped: REDISBLOOM names no module)', () => undefined);
else {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-bloom-'));
  const dumpFile = path.join(dir, 'dump.rdb');
  afterAll(() => fs.rmSync(dir, { recursive: true }));
  besideNewer(REDIS_8, family.name, ['--loadmodule', MODULE, '--dir', dir], (oracle) => {
    compare(oracle, dumpFile);
    if (process.env['REDISBLOOM_RECORD'] === '1') test('record', () => record(oracle(), dumpFile));
  });
}
