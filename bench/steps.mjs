// Measures the longest step of the engine thread, in processor time, while a large value changes and is read: for a
// snapshot, for a replica's dump, and in parts as for a standby or a move of slots. It drives the machine of dist/ in
// this process, without a log or sockets. Usage: node bench/steps.mjs [--elements N] [--case TYPE]
import fs from 'node:fs';
import os from 'node:os';
import { parseArgs } from 'node:util';
import { fixed, printTable } from './lib/results.mjs';

const { values: options } = parseArgs({
  options: { elements: { type: 'string', default: '5000000' }, case: { type: 'string', default: '' } },
});
const ELEMENTS = Number(options.elements);
/** 256 MiB at the default size. */
const STRING_BYTES = Math.round((ELEMENTS / 5e6) * 2 ** 28);
const FILL_BATCH = 1000;
/** Writes in the entry that is applied between two steps of the reader. */
const ENTRY_WRITES = 10;
const HEADROOM = 40;
const KEY = Buffer.from('k');

/** @type {(file: string) => Promise<unknown>} */
const built = (file) => import(new URL(`../dist/${file}.js`, import.meta.url).href);
const { EntryKind, makeEntry } = /** @type {typeof import('../src/base/entry.ts')} */ (await built('base/entry'));
const { NO_CLIENTS } = /** @type {typeof import('../src/engine/machine/apply-sink.ts')} */ (
  await built('engine/machine/apply-sink')
);
const { makeBootstrapEntry } = /** @type {typeof import('../src/engine/machine/bootstrap.ts')} */ (
  await built('engine/machine/bootstrap')
);
const { Machine, MACHINE_VERSION } = /** @type {typeof import('../src/engine/machine/machine.ts')} */ (
  await built('engine/machine/machine')
);
const { RecordBuilder, RecordKind } = /** @type {typeof import('../src/engine/machine/record-codec.ts')} */ (
  await built('engine/machine/record-codec')
);
const { DEFINITION } = /** @type {typeof import('../src/features/all.ts')} */ (await built('features/all'));
const { DiskSpill } = /** @type {typeof import('../src/platform/spill-file.ts')} */ (
  await built('platform/spill-file')
);
const { LEFT_TO_LOG } = /** @type {typeof import('../src/base/disk-reserve.ts')} */ (await built('base/disk-reserve'));
const { commandFrame } = /** @type {typeof import('../src/resp/frame.ts')} */ (await built('resp/frame'));
const { Dump } = /** @type {typeof import('../src/server/replicas/dump.ts')} */ (await built('server/replicas/dump'));
const { KeyInParts } = /** @type {typeof import('../src/server/replicas/key-in-parts.ts')} */ (
  await built('server/replicas/key-in-parts')
);
const { SnapshotWriter } = /** @type {typeof import('../src/snapshots/format/machine-snapshot.ts')} */ (
  await built('snapshots/format/machine-snapshot')
);

/**
 * @typedef {(string | number)[]} Words
 * @typedef {InstanceType<typeof Machine>} BuiltMachine
 */

const any = (below = ELEMENTS) => Math.floor(Math.random() * below);
const name = (/** @type {number} */ i) => `member:${String(i).padStart(12, '0')}`;

/** @type {Record<string, { add: (i: number) => Words, change: (i: number) => Words }>} */
const VALUES = {
  'sorted set': { add: (i) => ['ZADD', 'k', any(), name(i)], change: () => ['ZINCRBY', 'k', any(1000), name(any())] },
  list: { add: (i) => ['RPUSH', 'k', name(i)], change: (i) => (i % 2 ? ['LPOP', 'k'] : ['RPUSH', 'k', name(i)]) },
  hash: { add: (i) => ['HSET', 'k', name(i), i], change: () => ['HINCRBY', 'k', name(any()), 1] },
  stream: {
    add: (i) => ['XADD', 'k', '*', 'f', name(i)],
    change: (i) => ['XADD', 'k', 'MAXLEN', ELEMENTS, '*', 'f', name(i)],
  },
  string: {
    add: (i) => (i === 0 ? ['SETRANGE', 'k', STRING_BYTES - 1, 'x'] : []),
    change: () => ['SETRANGE', 'k', any(STRING_BYTES - 8), 'changed'],
  },
};

const openSpill = () => new DiskSpill({ dir: os.tmpdir(), isEncrypted: false, leave: LEFT_TO_LOG });

/** @type {Record<string, (machine: BuiltMachine) => Generator<unknown>>} */
const READERS = {
  *snapshot(machine) {
    const writer = new SnapshotWriter(machine, 0, { spill: openSpill(), chunkBytes: 65_536 });
    do yield;
    while (writer.next() !== undefined);
    writer.frozen?.close();
  },
  *dump({ keyspace }) {
    for (const dump = new Dump(keyspace, { aux: [], hasKeys: true, openSpill }); !dump.isEnded; yield)
      if (dump.take() === undefined) dump.writeSome(1);
  },
  *parts({ keyspace }) {
    const key = { name: KEY, handle: keyspace.database(0).find(KEY, 0, KEY.length) };
    const parts = new KeyInParts(keyspace, key, { kind: 'holdfast', id: 1 }, openSpill);
    for (let words = parts.next(); words !== undefined; words = parts.next()) yield commandFrame(words);
  },
};

/**
 * @param {BuiltMachine} machine
 * @param {(i: number) => Words} write
 * @param {number} from
 * @param {number} to
 */
function entryOf(machine, write, from, to) {
  const builder = new RecordBuilder(HEADROOM, 1024);
  for (let i = from; i < to; i++) {
    const words = write(i);
    if (words.length === 0) continue;
    const frame = commandFrame(words);
    builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
    builder.put(frame, 0, frame.length);
    builder.end();
  }
  const records = builder.bytes.slice(HEADROOM, builder.length);
  return makeEntry(EntryKind.commands, MACHINE_VERSION, builder.count, machine.timeMs + 1, records);
}

/** @type {(machine: BuiltMachine, entry: Uint8Array) => void} */
const apply = (machine, entry) => machine.apply(entry, machine.appliedIndex + 1, 1, machine.timeMs + 1, NO_CLIENTS);

const schedule = fs.openSync('/proc/thread-self/schedstat', 'r');
const line = Buffer.alloc(64);
/** The kernel updates it at each tick, so one reading may be 4 ms late. */
const threadMs = () => parseInt(line.toString('latin1', 0, fs.readSync(schedule, line, 0, line.length, 0))) / 1e6;

/** @param {() => unknown} step */
function costMs(step) {
  const beforeMs = threadMs();
  step();
  return threadMs() - beforeMs;
}

/** @type {(string | number | undefined)[][]} */
const rows = [];
for (const [type, { add, change }] of Object.entries(VALUES).filter(([type]) => type.includes(options.case))) {
  const fail = () => process.abort();
  const machine = new Machine(DEFINITION, { handlerThrew: fail, diverged: fail }, () => 0);
  apply(machine, makeBootstrapEntry({ databases: 1, hashKey: new Uint8Array(16), settings: [] }, 1));
  for (let i = 0; i < ELEMENTS; i += FILL_BATCH) apply(machine, entryOf(machine, add, i, i + FILL_BATCH));
  for (const [reader, read] of Object.entries(READERS)) {
    // A node does this in its idle time, before it logs a checkpoint.
    while (machine.keyspace.rehashStep(10_000));
    let [writes, readMs, longestReadMs, longestApplyMs, isDone] = [0, 0, 0, 0, false];
    for (const steps = read(machine); !isDone; writes += ENTRY_WRITES) {
      const stepMs = costMs(() => (isDone = steps.next().done === true));
      readMs += stepMs;
      longestReadMs = Math.max(longestReadMs, stepMs);
      const entry = entryOf(machine, change, writes, writes + ENTRY_WRITES);
      longestApplyMs = Math.max(
        longestApplyMs,
        costMs(() => apply(machine, entry)),
      );
    }
    rows.push([type, reader, writes, fixed(readMs / 1000, 1), fixed(longestReadMs, 0), fixed(longestApplyMs, 0)]);
  }
  machine.abandon();
}
printTable(['value', 'reader', 'writes meanwhile', 'reading, s', 'longest read, ms', 'longest apply, ms'], rows);
