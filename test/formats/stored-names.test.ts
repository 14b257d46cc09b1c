// Names that are stored, digested or sent. Many are plain property names that reach JSON.stringify, so a rename in the
// code would change the bytes unnoticed. The texts here and in fixtures/logs.json never change.
import { readFileSync } from 'node:fs';
import { expect, expectTypeOf, test } from 'vitest';
import { isRecord } from '../../src/base/checks.ts';
import { Crc64 } from '../../src/base/crc64.ts';
import { ENTRY_HEADER_BYTES } from '../../src/base/entry.ts';
import type { MemberView } from '../../src/base/inquiry.ts';
import type { SnapshotterProgress } from '../../src/base/interfaces/publisher.ts';
import type { PoisonRefusal } from '../../src/base/poison-refusals.ts';
import type { BeginLine, CallLine, FaultLine } from '../../src/cli/chaos/history-file.ts';
import { Machine } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import type { OwnershipRecord } from '../../src/features/shards/machine/record.ts';
import type { ShardReport } from '../../src/features/shards/server/report.ts';
import type { Standby, StandbyReport, PageHead } from '../../src/features/standby/machine/state.ts';
import { decodeIncarnationChange, encodeIncarnationChange } from '../../src/log/consensus/incarnations.ts';
import { decodePeerMessage, encodePoisonMessage, encodeSnapshotHead } from '../../src/log/consensus/peer-message.ts';
import { encodeRefusal } from '../../src/log/consensus/poison-refusals.ts';
import { encodeChunkAnswer, encodeChunkRequest } from '../../src/log/peers/chunk-messages.ts';
import type { RunOptions } from '../simulation/simulator.ts';
import { silentReport } from '../snapshots/log-model.ts';
import { restored, sinkInto, snapshotOf } from '../snapshots/twins.ts';

/** Log entry in base64. `head` is that of the sidecar after the entry, and includes the machine's digest. */
interface LoggedEntry {
  readonly term: number;
  readonly timeMs: number;
  readonly entry: string;
  readonly head?: { readonly following?: object };
}

const jsonIn = (file: string): unknown => JSON.parse(readFileSync(new URL(file, import.meta.url), 'utf8'));
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex');
const payloadOf = (entry: Uint8Array): string => Buffer.from(entry.subarray(ENTRY_HEADER_BYTES)).toString();

/** Returns the sidecar's head without the RDB file's length and checksum, which depend on the memory in use. */
function headOf(machine: Machine): string {
  const sidecar = Buffer.from(snapshotOf(machine).sidecar);
  const head = sidecar.toString('utf8', 16, 16 + sidecar.readUInt32LE(12));
  return head.replace(/"rdbBytes":\d+,"rdbChecksum":"\w+"/, '"rdbBytes":0,"rdbChecksum":""');
}

/** Returns a recorded head as it is written: the cluster's role has its names sorted. Readers accept any order. */
function expectedText(head: NonNullable<LoggedEntry['head']>): string {
  if (head.following === undefined) return JSON.stringify(head);
  const sorted = (_name: string, value: unknown): unknown =>
    isRecord(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value;
  return JSON.stringify({ ...head, following: JSON.parse(JSON.stringify(head.following, sorted)) as unknown });
}

/** Returns the machine's snapshot with the cluster's role in the order in which it was recorded. */
function snapshotAsRecorded(machine: Machine, following: object): ReturnType<typeof snapshotOf> {
  const snapshot = snapshotOf(machine);
  const sidecar = Buffer.from(snapshot.sidecar);
  sidecar.write(`"following":${JSON.stringify(following)}`, sidecar.indexOf('"following":'));
  const crc = new Crc64();
  crc.update(sidecar, 0, sidecar.length - 8);
  crc.write(sidecar, sidecar.length - 8);
  return { ...snapshot, sidecar };
}

// The logs are of machine version 8: shards that move slots, standbys in every role, and ids of HOLDFAST ONCE.
test.each((jsonIn('./fixtures/logs.json') as LoggedEntry[][]).map((log, number) => ({ log, number: number + 1 })))(
  'log $number leads to the same sidecars and digests as when it was written',
  ({ log }) => {
    const machine = new Machine(DEFINITION, silentReport, () => 0);
    for (const [i, { term, timeMs, entry, head }] of log.entries()) {
      machine.apply(Buffer.from(entry, 'base64'), i + 1, term, timeMs, sinkInto([]));
      if (head === undefined) continue;
      expect(headOf(machine), `written after entry ${i + 1}`).toBe(expectedText(head));
      const snapshot = head.following === undefined ? snapshotOf(machine) : snapshotAsRecorded(machine, head.following);
      expect(headOf(restored(snapshot)), `read after entry ${i + 1}`).toBe(expectedText(head));
    }
  },
);

test('membership entries keep their fields', () => {
  const text = '{"op":"replace","node":2,"incarnation":"d2","wasLogOnly":true}';
  const change = decodeIncarnationChange(Buffer.concat([Buffer.alloc(ENTRY_HEADER_BYTES), Buffer.from(text)]));
  expect(payloadOf(encodeIncarnationChange(change!))).toBe(text);
  expect(payloadOf(encodeRefusal({ index: 5, record: 1 }, 7))).toBe('{"op":"refuse","index":5,"record":1,"atMs":7}');
});

test.each(['960c0103050104', '960c02030501c3', '960c03030501c2'])('poison record message %s stays as it is', (head) => {
  const decoded = decodePeerMessage(1, 2, Buffer.from(head, 'hex'), []);
  const { message } = decoded as { message: Parameters<typeof encodePoisonMessage>[0] };
  expect(message).toMatchObject({ round: 3, index: 5, record: 1 });
  expect(hex(encodePoisonMessage(message))).toBe(head);
});

test('messages about snapshots stay as they are', () => {
  const reference = new Uint8Array(0);
  expect(hex(encodeSnapshotHead({ index: 5, term: 2, isInStore: true, reference }))).toBe('940d0502c3');
  const request = { manifestKey: 'k', manifestSha256: 's', part: 'manifest', from: 3, bytesMax: 4 } as const;
  expect(hex(encodeChunkRequest(request))).toBe('9608a16ba173000304');
  expect(hex(encodeChunkAnswer({ absent: 'no' }).head)).toBe('94090000a26e6f');
});

test('the options of kept seeds are options of the simulation', () => {
  // A run ignores an option that it does not know, and so would no longer meet the bug that the seed was kept for.
  const known = [
    'alsoFaults',
    'chaosMs',
    'documents',
    'fatalRecords',
    'forces',
    'founding',
    'jobs',
    'logOnly',
    'membership',
    'nodes',
    'oddMember',
    'order',
    'orders',
    'pops',
    'redisFiles',
    'secondDay',
    'shards',
    'sick',
    'snapshots',
    'standby',
    'startIndex',
    'tier',
    'verdict',
    'versionBits',
    'without',
    'workload',
  ] satisfies Array<keyof RunOptions>;
  const kept = jsonIn('../simulation/regressions.json') as Array<{ options: object }>;
  expect(known).toEqual(expect.arrayContaining(kept.flatMap(({ options }) => Object.keys(options))));
});

// The type check fails here if one of these fields is renamed.
test('types that are written as JSON keep their fields', () => {
  expectTypeOf<'copy' | 'replacing' | 'doubt' | 'fault'>().toExtend<keyof OwnershipRecord>();
  expectTypeOf<'moves' | 'closed' | 'waiting' | 'standing' | 'outsiders'>().toExtend<keyof ShardReport>();
  expectTypeOf<'lastWhole' | 'heardMs'>().toExtend<keyof Standby>();
  expectTypeOf<'cluster' | 'addresses' | 'isShard' | 'nowMs' | 'state'>().toExtend<keyof StandbyReport>();
  expectTypeOf<'position' | 'epoch' | 'asOfMs' | 'behindEntries'>().toExtend<keyof PageHead>();
  expectTypeOf<'index' | 'record' | 'atMs' | 'by'>().toExtend<keyof PoisonRefusal>();
  expectTypeOf<'refusal'>().toExtend<keyof MemberView>();
  expectTypeOf<'fault'>().toExtend<keyof SnapshotterProgress>();
  expectTypeOf<'fault'>().toExtend<keyof FaultLine>();
  expectTypeOf<'faults'>().toExtend<keyof BeginLine>();
  expectTypeOf<'refused'>().toExtend<keyof CallLine>();
});
