// Newer commands on streams beside the servers that have them: replies, and dumps in both directions.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { REDIS_8, VALKEY_9 } from '../../../scripts/newer-servers.mjs';
import { Prng } from '../../../src/base/prng.ts';
import { payloadOf } from '../../../src/commands/dump/payload.ts';
import { load, write } from '../../snapshots/files.ts';
import { besideNewer, besideRedis, eachSeed, expectSame } from '../beside-redis.ts';
import { Harness } from '../harness.ts';
import type { Oracle } from '../oracle.ts';
import { withUpstreamFaults } from '../upstream-faults.ts';
import { type Command, compareFamily } from './compare.ts';
import {
  anyStreamCommands,
  BLOCK_ENTRIES,
  REDIS_STREAMS,
  STREAM_FAMILIES,
  STREAM_KEYS,
  VALKEY_STREAMS,
  withoutNodes,
  withoutUnused,
} from './stream-families.ts';

for (const family of STREAM_FAMILIES) compareFamily(family);

const ROUNDS = Number(process.env['NEWER_COMMANDS'] ?? 1500) / 150;
const bytesOf = (reply: string): Buffer => Buffer.from(reply.slice(reply.indexOf('\n') + 1, -2), 'latin1');
const full = (key: string): Command => ['XINFO', 'STREAM', key, 'FULL', 'COUNT', 0];
/** Keeps all times. The lag is no state, and Valkey estimates it otherwise. */
const state = (reply: string): string => withoutUnused(withoutNodes(reply)).replace(/\nlag\r\n[^\r]+/g, '');
const ourState = (ours: Harness): string[] => STREAM_KEYS.map((key) => state(ours.wire(...full(key))));
const theirState = async (theirs: Oracle): Promise<string[]> => (await theirs.wire(STREAM_KEYS.map(full))).map(state);

function harnessNow(): Harness {
  const ours = new Harness();
  ours.nowMs = Date.now();
  ours.settings['stream-node-max-entries'] = BLOCK_ENTRIES;
  return ours;
}

/** Deletes the streams that Redis 8.8.0 can't load from its own dump: a trim has left a block without entries in them. */
async function deleteUnloadable(ours: Harness, theirs: Oracle): Promise<void> {
  const reload = "local p = redis.call('DUMP', KEYS[1]) return p and redis.pcall('RESTORE', 'probe', 0, p, 'REPLACE')";
  for (const key of STREAM_KEYS) {
    const [reloaded] = await theirs.wire([
      ['EVAL', reload, 1, key],
      ['DEL', 'probe'],
    ]);
    if (!reloaded!.startsWith('-')) continue;
    ours.run('DEL', key);
    await theirs.one('DEL', key);
  }
}

/** Gives each server the other's streams, by DUMP and RESTORE. */
async function swapPayloads(ours: Harness, theirs: Oracle): Promise<void> {
  for (const key of STREAM_KEYS) {
    const [own, other] = [ours.wire('DUMP', key), await theirs.one('DUMP', key)];
    if (own === '$-1\r\n') continue;
    expect(ours.run('RESTORE', key, 0, bytesOf(other), 'REPLACE')).toBe('OK');
    expect(await theirs.one('RESTORE', key, 0, bytesOf(own), 'REPLACE')).toBe('+OK\r\n');
  }
}

/** Gives each server the other's streams, by RDB files. Holdfast takes them as an import does. */
async function swapFiles(ours: Harness, theirs: Oracle, file: string, random: Prng): Promise<void> {
  await theirs.one('SAVE');
  const { keyspace } = load(fs.readFileSync(file), {}, 50, random);
  fs.writeFileSync(file, write(ours.keyspace));
  expect(await theirs.one('DEBUG', 'RELOAD', 'NOSAVE')).toBe('+OK\r\n');
  const db = keyspace.database(0);
  for (let i = 0; i < db.size; i++)
    expect(ours.run('RESTORE', keyspace.keyText(db.at(i)), 0, payloadOf(keyspace, db.at(i)), 'REPLACE')).toBe('OK');
}

const dumpOptions = [...REDIS_STREAMS.options, '--enable-protected-configs', 'yes', '--sanitize-dump-payload', 'yes'];

besideNewer(REDIS_8, 'dumps of streams', dumpOptions, (oracle) => {
  eachSeed(
    [],
    1,
    async (seed) => {
      const [ours, theirs, random] = [harnessNow(), oracle(), new Prng(seed)];
      const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-streams-'));
      onTestFinished(() => fs.rmSync(dir, { recursive: true }));
      await theirs.wire([['FLUSHALL'], ['CONFIG', 'SET', 'dir', dir]]);
      ours.context.old = withUpstreamFaults(ours.context.old);
      const next = anyStreamCommands(random);
      for (let round = 0; round < ROUNDS; round++) {
        const commands = Array.from({ length: 150 }, next);
        const replies = await theirs.wire(commands);
        ours.nowMs = Date.now();
        commands.forEach((command, i) => {
          const [own, other] = [ours.wire(...command), replies[i]!].map((reply) =>
            REDIS_STREAMS.comparable(reply, command),
          );
          expectSame(own!, other!, seed, commands, i);
        });
        expect(ours.keyspace.digest(), `seed ${seed}`).toEqual(ours.keyspace.digestSlow());
        await deleteUnloadable(ours, theirs);
        // The type of Redis 7.0 would lose the active times on their way there.
        for (const key of STREAM_KEYS) {
          const limit = ['XCFGSET', key, 'IDMP-DURATION', 500];
          expect(ours.wire(...limit)).toBe(await theirs.one(...limit));
        }
        const before = { ours: ourState(ours), theirs: await theirState(theirs) };
        if (round % 2 === 0) await swapPayloads(ours, theirs);
        else await swapFiles(ours, theirs, path.join(dir, 'dump.rdb'), random);
        expect({ theirs: ourState(ours), ours: await theirState(theirs) }, `seed ${seed}`).toEqual(before);
      }
      ours.run('DEL', ...STREAM_KEYS, 'string');
      while (ours.keyspace.rehashStep(1000));
      // Tables of keys keep their smallest size.
      expect(ours.keyspace.usedBytes).toBeLessThan(500);
    },
    60_000 + ROUNDS * 1000,
  );

  test('IDMPAUTO knows the entries that Redis has added, of every length', async () => {
    const lengths = [...Array.from({ length: 300 }, (_, i) => i), 1015, 1016, 1017, 5000];
    const text = (length: number): string =>
      Array.from({ length }, (_, i) => String.fromCharCode((i * 37 + length) % 256)).join('');
    const adds = lengths.map((length): Command => [
      'XADD',
      'auto',
      'IDMPAUTO',
      'p',
      '*',
      '',
      text(length),
      ...(length % 3 === 1 ? ['field', length] : []),
    ]);
    const ours = harnessNow();
    await oracle().wire([
      ['XADD', 'auto', '*', 'f', 'v'],
      ['XCFGSET', 'auto', 'IDMP-MAXSIZE', 1000, 'IDMP-DURATION', 9000],
    ]);
    const ids = await oracle().wire(adds);
    ours.run('RESTORE', 'auto', 0, bytesOf(await oracle().one('DUMP', 'auto')));
    expect(adds.map((add) => ours.wire(...add))).toEqual(ids);
  });
});

/** Returns a harness whose streams use nothing newer than Redis 7.0, and whose consumers have active times. */
function withActiveTimes(): Harness {
  const ours = harnessNow();
  const next = VALKEY_STREAMS.commands(new Prng(1));
  for (let i = 0; i < 400; i++, ours.nowMs++) ours.wire(...next());
  ours.run('XGROUP', 'CREATE', 'x0', 'g1', 0, 'MKSTREAM');
  ours.run('XGROUP', 'CREATECONSUMER', 'x0', 'g1', 'never active');
  expect(ours.wire('DUMP', 'x0')).toContain('holdfast-note');
  return ours;
}

function loadsPlainStreams(oracle: () => Oracle): void {
  test('from a payload and from a file', async () => {
    const [ours, theirs] = [withActiveTimes(), oracle()];
    const pending = ['XPENDING', 'x0', 'g1'];
    expect(await theirs.one('RESTORE', 'x0', 0, bytesOf(ours.wire('DUMP', 'x0')))).toBe('+OK\r\n');
    expect(await theirs.one(...pending)).toBe(ours.wire(...pending));
    const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-streams-'));
    onTestFinished(() => fs.rmSync(dir, { recursive: true }));
    fs.writeFileSync(path.join(dir, 'dump.rdb'), write(ours.keyspace));
    const loading = [['FLUSHALL'], ['CONFIG', 'SET', 'dir', dir], ['DEBUG', 'RELOAD', 'NOSAVE'], ['DBSIZE'], pending];
    expect(await theirs.wire(loading)).toEqual([
      '+OK\r\n',
      '+OK\r\n',
      '+OK\r\n',
      ours.wire('DBSIZE'),
      ours.wire(...pending),
    ]);
  });
}

const MAY_SET_DIR = ['--enable-protected-configs', 'yes'];
besideRedis('streams with active times', MAY_SET_DIR, loadsPlainStreams);
for (const server of [REDIS_8, VALKEY_9])
  besideNewer(server, 'streams with active times', MAY_SET_DIR, loadsPlainStreams);

besideNewer(VALKEY_9, 'active times of its payloads', [], (oracle) => {
  test('are kept', async () => {
    const ours = harnessNow();
    await oracle().wire(Array.from({ length: 400 }, VALKEY_STREAMS.commands(new Prng(1))));
    for (const key of STREAM_KEYS)
      await oracle().wire([
        ['XGROUP', 'CREATE', key, 'g3', 0, 'MKSTREAM'],
        ['XGROUP', 'CREATECONSUMER', key, 'g3', 'never active'],
      ]);
    for (const key of STREAM_KEYS) ours.run('RESTORE', key, 0, bytesOf(await oracle().one('DUMP', key)));
    expect(ourState(ours).join()).toContain('active-time\r\n:-1');
    expect(ourState(ours)).toEqual(await theirState(oracle()));
  });
});
