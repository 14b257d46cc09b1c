// Runs an episode on machines with different histories, and on a twin whose failed scripts fail before their first
// write. Imports nothing of Vitest, so that keep-calls.test.ts can bundle it.
import { assert } from '../../../../src/base/assert.ts';
import { EntryKind, makeEntry } from '../../../../src/base/entry.ts';
import { Prng } from '../../../../src/base/prng.ts';
import type { CommandContext } from '../../../../src/commands/context.ts';
import { CEILING, OVERDRAFT } from '../../../../src/commands/growth/room.ts';
import { NO_CLIENTS } from '../../../../src/engine/machine/apply-sink.ts';
import { makeBootstrapEntry } from '../../../../src/engine/machine/bootstrap.ts';
import { digestText, type Machine, MACHINE_VERSION } from '../../../../src/engine/machine/machine.ts';
import { NO_WATCH, putSettings, RecordBuilder, RecordKind } from '../../../../src/engine/machine/record-codec.ts';
import { putGrant } from '../../../../src/engine/machine/room-records.ts';
import { DEFINITION } from '../../../../src/features/all.ts';
import { SnapshotWriter, type WriteOptions } from '../../../../src/snapshots/format/machine-snapshot.ts';
import { encodingName } from '../../../../src/store/keyspace/types.ts';
import { defragmented, HistoryCounts, listened, machineOf } from '../../../snapshots/histories/replicas.ts';
import { reloaded, type Replica, tiered } from '../../../snapshots/histories/replicas.ts';
import { MemorySpill } from '../../../snapshots/live/memory-spill.ts';
import { table } from '../../../snapshots/log-model.ts';
import { put, restored, sinkInto } from '../../../snapshots/twins.ts';
import { eagerTier } from '../../../store/tier/memory-disk.ts';
import { parseReply, type ReplyValue } from '../../recorded-reply.ts';
import { type Action, callsOf, commandOf, errorIn, isRequest, isScript, type Request } from './actions.ts';
import { SCRIPT_BYTES_MAX, type Twin, twinOf } from './actions.ts';
import { DATABASES, START_MS } from './episodes.ts';
import { assertEqual, assertNoLeak, assertSameKeys, checkDatabase, checkValue, SpoiltMemory } from './inspection.ts';

const ORIGIN = { node: 1, boot: 1 };
/** Stands for the reply of a record that is held, which has none. */
const HELD = '-HELD and undone\r\n';

/** Things that episodes have reached. */
export class Coverage extends HistoryCounts {
  /** Writes that changed data inside a script, and were undone. */
  readonly undoneWrites = new Set<string>();
  /** Types and encodings of the keys that failed requests have named. */
  readonly undoneForms = new Set<string>();
  /** Kinds of requests and endings of scripts that had writes to undo. */
  readonly undoneWays = new Set<string>();
  undoneRequests = 0;
  keptRequests = 0;
  liveSnapshots = 0;
}

function filesOf(writer: SnapshotWriter, begun: readonly Uint8Array[] = []): { rdb: Buffer; sidecar: Buffer } {
  return { rdb: Buffer.concat([...begun, ...writer.chunks()]), sidecar: Buffer.from(writer.sidecar()) };
}

const writerOf = (machine: Machine, options?: WriteOptions): SnapshotWriter =>
  new SnapshotWriter(machine, 0, { ...options, usedBytes: 0 });

function assertSameFiles(what: string, found: ReturnType<typeof filesOf>, expected: typeof found): void {
  assertEqual(`the RDB file of ${what}`, found.rdb, expected.rdb);
  assertEqual(`the sidecar of ${what}`, found.sidecar, expected.sidecar);
}

/** Machine that is always writing a snapshot. Each must have the bytes that the first machine wrote at its moment. */
class Snapshotting implements Replica {
  readonly history = 'writes a snapshot';
  readonly hasClients = true;
  machine: Machine;
  readonly #first: Machine;
  /** Generator of its own, so that it does the same with fewer machines beside it. */
  readonly #random: Prng;
  readonly #coverage: Coverage;
  #open: { writer: SnapshotWriter; chunks: Uint8Array[]; expected: ReturnType<typeof filesOf> } | undefined;

  constructor(first: Machine, random: Prng, coverage: Coverage) {
    const definition = random.chance(0.3) ? { ...DEFINITION, tier: eagerTier() } : DEFINITION;
    this.machine = machineOf(definition, new SpoiltMemory());
    this.#random = random;
    this.#first = first;
    this.#coverage = coverage;
  }

  betweenEntries(): void {
    const random = this.#random;
    if (random.chance(0.1)) this.finish();
    if (this.#open === undefined) {
      this.machine.keyspace.pins.bytesMin = random.pick([0, 1000, 1000, Infinity]);
      const writer = writerOf(this.machine, { spill: new MemorySpill(), chunkBytes: 500 });
      this.#open = { writer, chunks: [], expected: filesOf(writerOf(this.#first)) };
    } else if (random.chance(0.5)) {
      const chunk = this.#open.writer.next();
      if (chunk === undefined) this.finish();
      else this.#open.chunks.push(chunk);
    }
  }

  finish(): void {
    if (this.#open === undefined) return;
    const { writer, chunks, expected } = this.#open;
    this.#open = undefined;
    const files = filesOf(writer, chunks);
    writer.frozen!.close();
    assertSameFiles(`the snapshot that began at entry ${writer.state.index}`, files, expected);
    // Loading compares the digest with that of the snapshot's moment. A few loads suffice, since the bytes are equal.
    if (this.#coverage.liveSnapshots++ % 8 === 0) restored(files).abandon();
  }
}

/** Returns the state beside the keys, without known scripts, the clock, the room and the replies that ONCE keeps. */
export function partsText(machine: Machine): string {
  const exempt: unknown[] = [machine.scripting, machine.clock, machine.room, machine.ids];
  const parts = machine.parts.all.filter((part) => !exempt.includes(part));
  const libraries = machine.scripting.libraries.records.map(({ source }) => source);
  return [...parts.map(({ digestText: text }) => text), ...libraries].join('\n');
}

/** Returns a reply as text, without the errors of the parts that the twin has replaced. */
export function replyText(request: Request, { failures }: Twin, reply: ReplyValue): string {
  const parts = request.kind === 'alone' || !Array.isArray(reply) ? [reply] : reply;
  const shown = parts.map((part, i) => (failures.has(i) && errorIn(part) !== undefined ? 'failed' : part));
  return JSON.stringify(shown, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value));
}

export interface RunOptions {
  readonly coverage?: Coverage | undefined;
  /** False leaves only the machines that grow or write a snapshot. All machines would find their faults too. */
  readonly hasAllHistories?: boolean;
}

class Machines {
  readonly #coverage: Coverage;
  readonly #random: Prng;
  readonly #first = machineOf(DEFINITION, new SpoiltMemory());
  readonly #twin = machineOf(DEFINITION);
  readonly #snapshotting: Snapshotting;
  readonly #replicas: readonly Replica[];
  #timeMs = START_MS;
  /** Writes of the present request's scripts that have changed data, and the count of changes so far. */
  readonly #written = new Set<string>();
  #dirty = 0;

  constructor(seed: number, { coverage = new Coverage(), hasAllHistories = true }: RunOptions) {
    this.#coverage = coverage;
    const random = (this.#random = new Prng(seed, 1));
    this.#snapshotting = new Snapshotting(this.#first, new Prng(seed, 2), coverage);
    const others = hasAllHistories
      ? [reloaded(coverage), defragmented(coverage), tiered(coverage), listened(coverage, this.#noteCommand)]
      : [];
    this.#replicas = [{ history: 'grew', machine: this.#first, hasClients: true }, this.#snapshotting, ...others];
    const hashKey = Uint8Array.from({ length: 16 }, () => random.below(256));
    const settings = [['script-bytes-max', SCRIPT_BYTES_MAX]] as const;
    const entry = makeBootstrapEntry({ databases: DATABASES, hashKey, settings }, START_MS, MACHINE_VERSION);
    for (const machine of this.#all) machine.apply(entry, 1, 1, START_MS, NO_CLIENTS);
  }

  get #all(): Machine[] {
    return [this.#twin, ...this.#replicas.map(({ machine }) => machine)];
  }

  readonly #noteCommand = ({ command, isInScript, dirty }: CommandContext): void => {
    if (isInScript && dirty > this.#dirty) this.#written.add(table.fullName(command!));
    this.#dirty = isInScript ? dirty : 0;
  };

  /** Runs `work` for each machine but the twin, and names the machine in an error. */
  #forEach(work: (replica: Replica) => void): void {
    for (const replica of this.#replicas) {
      try {
        work(replica);
      } catch (thrown) {
        throw new Error(`on the machine that ${replica.history}`, { cause: thrown });
      }
    }
  }

  act(action: Action): void {
    if (isRequest(action)) this.#timeMs += action.afterMs;
    this.#written.clear();
    this.#forEach((replica) => replica.betweenEntries?.(this.#random));
    const entry = this.#entryOf(action, this.#first);
    let replies: string[] | undefined;
    let digest: string | undefined;
    this.#forEach(({ machine, hasClients }) => {
      const own = this.#apply(machine, entry, hasClients);
      replies ??= own;
      if (hasClients) assertEqual('the replies', own.join(), replies.join());
      const ownDigest = digestText(machine.digest());
      assertEqual('the digest', ownDigest, (digest ??= ownDigest));
    });
    if (isRequest(action)) return this.#followOnTwin(action, replies!);
    this.#apply(this.#twin, this.#entryOf(action, this.#twin), false);
    if (action.kind !== 'checkpoint') return;
    this.#compareAll();
    this.#forEach((replica) => replica.atCheckpoint?.(this.#random, this.#replicas));
  }

  /** `replies`: those of the blocked clients that the request has served, and last its own. */
  #followOnTwin(request: Request, replies: readonly string[]): void {
    const parsed = (all: readonly string[]): ReplyValue => (all.at(-1) === 'waits' ? 'waits' : parseReply(all.at(-1)!));
    const reply = parsed(replies);
    const twin = twinOf(request, reply);
    const expected = this.#apply(this.#twin, this.#entryOf(twin.request, this.#twin), true);
    const names = new Set(callsOf(request).flat());
    // A value that was only written is compared when a later request fails, or at the next checkpoint.
    const isWanted = (name: string): boolean => twin.failures.size > 0 && names.has(name);
    assertSameKeys(this.#first.keyspace, this.#twin.keyspace, isWanted);
    assertEqual('the state beside the keys', partsText(this.#first), partsText(this.#twin));
    assertEqual('the replies to blocked clients', replies.slice(0, -1).join(), expected.slice(0, -1).join());
    assertEqual('the reply', replyText(request, twin, reply), replyText(request, twin, parsed(expected)));
    if (request.kind === 'atomic exec' && Array.isArray(reply))
      assert(!reply.some((part) => errorIn(part) !== undefined), 'an atomic EXEC with an error has no other reply');
    this.#noteOutcome(request, twin, isWanted);
  }

  #noteOutcome(request: Request, { failures }: Twin, isNamed: (name: string) => boolean): void {
    const coverage = this.#coverage;
    if (this.#written.size === 0) return;
    if (failures.size === 0) return void coverage.keptRequests++;
    coverage.undoneRequests++;
    coverage.undoneWays.add(request.kind);
    const stop = /HELD|OOM/.exec(failures.get(0) ?? '');
    if (stop !== null) coverage.undoneWays.add(`${request.kind} ${stop[0]}`);
    const [part] = request.parts;
    if (request.kind !== 'alone' || !isScript(part!) || part.finalCalls !== undefined) return;
    assert(/undone/.test(failures.get(0)!), () => `the error '${failures.get(0)}' says that the writes were undone`);
    coverage.undoneWays.add(part.ending).add(part.isFunction ? 'function' : 'script');
    for (const name of this.#written) coverage.undoneWrites.add(name);
    const { keyspace } = this.#first;
    const db = keyspace.database(request.db);
    for (let position = 0; position < db.size; position++) {
      const key = db.at(position);
      if (isNamed(keyspace.keyText(key)))
        coverage.undoneForms.add(`${keyspace.typeName(key)} ${encodingName(keyspace.encoding(key))}`);
    }
  }

  #compareAll(): void {
    assertSameKeys(this.#first.keyspace, this.#twin.keyspace, () => true);
    const files = filesOf(writerOf(this.#first));
    this.#forEach(({ machine }) => {
      const { keyspace } = machine;
      for (const db of keyspace.allDatabases) for (const key of checkDatabase(keyspace, db)) checkValue(keyspace, key);
      if (machine !== this.#first) assertSameFiles('a snapshot', filesOf(writerOf(machine)), files);
    });
    assertEqual(
      'the digest anew',
      digestText(this.#first.keyspace.digestSlow()),
      digestText(this.#first.keyspace.digest()),
    );
  }

  end(): void {
    this.#snapshotting.finish();
    this.#compareAll();
    this.#forEach(({ machine }) => assertNoLeak(machine.keyspace));
  }

  abandon(): void {
    for (const machine of this.#all) machine.abandon();
  }

  #apply(machine: Machine, entry: Uint8Array, hasClients: boolean): string[] {
    const replies: string[] = [];
    // Blocked clients are served while the request's own reply is still open, so they need another sink.
    const waiting = sinkInto(replies);
    const [beginWaiting, endWaiting] = [waiting.beginWaiting.bind(waiting), waiting.endWaiting.bind(waiting)];
    const sink = hasClients ? { ...sinkInto(replies), beginWaiting, endWaiting } : NO_CLIENTS;
    machine.apply(entry, machine.appliedIndex + 1, 1, this.#timeMs, sink);
    if (machine.room.stop !== 'hold') return replies;
    // The node gives this record up, so its next ones need not wait.
    machine.pause.removeHolder(ORIGIN.node);
    return [HELD];
  }

  /** Returns the entry that `leader` would log for the action. */
  #entryOf(action: Action, leader: Machine): Uint8Array {
    const builder = new RecordBuilder(0, 1024);
    if (isRequest(action)) this.#putRequest(builder, action, leader.appliedIndex);
    else if (action.kind === 'setting') {
      builder.begin(RecordKind.setting, 2, 0, ORIGIN, 0, 1);
      putSettings(builder, [[action.name, action.value]]);
    } else if (action.kind === 'grant') {
      // The twin is never short of room.
      const { roomBytes = 0 } = leader === this.#twin ? {} : action;
      const scopes = roomBytes === 0 ? [] : [CEILING, OVERDRAFT];
      const accounts = scopes.map((scope) => ({ scope, roomBytes, slackBytes: 0, spentBytes: 0 }));
      builder.begin(RecordKind.room, 2, 0, ORIGIN, 0, 1);
      putGrant(builder, { basis: leader.room.grants, answeredIndex: leader.appliedIndex, accounts });
    } else {
      const { index, digest } = leader.checkpoint;
      builder.begin(RecordKind.checkpoint, 2, 0, ORIGIN, 0, 1);
      builder.uint53(index);
      builder.uint32(digest.low);
      builder.uint32(digest.high);
    }
    builder.end();
    return makeEntry(EntryKind.commands, MACHINE_VERSION, 1, this.#timeMs, builder.take());
  }

  #putRequest(builder: RecordBuilder, { kind, parts, db, hasId, isRetry }: Request, index: number): void {
    // The clients take turns, so one that blocks waits through the next requests.
    const session = 1 + (index % 50);
    builder.begin(kind === 'alone' ? RecordKind.command : RecordKind.exec, 2, db, ORIGIN, session, 1);
    if (kind === 'atomic exec') builder.setAtomic();
    if (isRetry === true) builder.setRetry();
    const id = Buffer.from(`${this.#timeMs}-${index}`);
    if (hasId) builder.putId(id, 0, id.length);
    if (kind !== 'alone') {
      builder.uint53(NO_WATCH);
      builder.uint32(0);
      builder.uint32(parts.length);
    }
    for (const part of parts) put(builder, commandOf(part));
  }
}

export interface Fault {
  /** Number of the actions that were begun. */
  readonly actions: number;
  readonly thrown: unknown;
}

/** Returns the first fault, or undefined. */
export function runOnMachines(seed: number, actions: readonly Action[], options: RunOptions): Fault | undefined {
  const machines = new Machines(seed, options);
  let begun = 0;
  try {
    while (begun < actions.length) machines.act(actions[begun++]!);
    machines.end();
    return undefined;
  } catch (thrown) {
    return { actions: begun, thrown };
  } finally {
    machines.abandon();
  }
}
