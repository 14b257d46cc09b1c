// Destination of a live import: one Holdfast cluster, or all shards. Each has a lane with a position of its own, which
// names its place in the stream of every part of the source.
//
// What must hold: a lane gets a unit only if its position is before the unit's end. So a step that only some shards
// have applied is completed, and not repeated, by the next run.
import { randomBytes } from 'node:crypto';
import { OperationalError } from '../../base/errors.ts';
import type { SlotSet } from '../../base/slot-set.ts';
import type { Arg } from '../../client/resp-client.ts';
import { keySlot } from '../../commands/cluster/slots.ts';
import { DEFINITION } from '../../features/all.ts';
import { tableText } from '../../platform/terminal.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Tier } from '../../store/tier/tier.ts';
import type { Destination, PartCopy } from './destination.ts';
import { printed } from './exactly-once.ts';
import type { AppliedPlace, ImportPosition } from './import-position.ts';
import { KeyCommands } from './key-commands.ts';
import { pageOf } from './key-page.ts';
import {
  Batch,
  changeLibraries,
  FLUSH,
  isPlain,
  type Lane,
  type LaneOptions,
  layoutDigest,
  newRun,
  openLanes,
} from './lanes.ts';
import { ownersOf } from './layout.ts';
import { allOrFirstError, Unreplicable } from './live-copy.ts';
import { divide, type RoutedCommand } from './routing.ts';

/** Keys that one step examines when a part of the source was flushed. */
const SCAN_KEYS = 10_000;

export interface ImportTargetOptions extends LaneOptions {
  /** Leaves out unsupported data, so the numbers of keys may differ. */
  readonly skips: boolean;
  /** Called with the name of each command that the shards take from the import, but would refuse from a client. */
  readonly crossesSlots: (name: string) => void;
  /** Disk for the values of a full sync. */
  readonly tier?: Tier | undefined;
}

interface OpenLane extends Lane {
  readonly batch: Batch;
  /** Places after the commands in `batch`. */
  places: AppliedPlace[];
  hasAdvanced: boolean;
}

export async function openImportTarget(options: ImportTargetOptions): Promise<ImportTarget> {
  const { lanes, databases } = await openLanes(options);
  return new ImportTarget(lanes, databases, options);
}

export class ImportTarget implements Destination {
  readonly databases: number;
  readonly #options: ImportTargetOptions;
  readonly #lanes: readonly OpenLane[];
  readonly #owners: Uint16Array;
  readonly #layout: string;
  readonly #run = newRun();
  /** Keyspace of each part of the source, during a full sync. */
  readonly #received: (Keyspace | undefined)[] = [];

  constructor(lanes: readonly Lane[], databases: number, options: ImportTargetOptions) {
    this.databases = databases;
    this.#options = options;
    this.#owners = ownersOf(lanes);
    this.#layout = layoutDigest(options);
    this.#lanes = lanes.map(({ slots, cluster }) => ({
      slots,
      cluster,
      batch: new Batch(),
      places: [...(cluster.position?.places ?? [])],
      hasAdvanced: false,
    }));
  }

  /** Returns why the streams can't be resumed. */
  get #obstacle(): string | undefined {
    const positions = this.#lanes.map(({ cluster }) => cluster.position);
    if (positions.some((each) => each !== undefined && each.layout !== this.#layout))
      return 'slots of the source or the target have moved since the import began';
    if (positions.some((each) => each?.phase === 'broken'))
      return 'a command of an earlier import had a different result here than at its source';
    if (positions.some((each) => each?.phase !== 'following')) return 'an earlier import stopped during its full sync';
    // Continuing would lead to the same refused command.
    return this.#options.flushes && positions.some((each) => each!.step > 0) ? 'a command was refused' : undefined;
  }

  places(part: number): readonly AppliedPlace[] {
    if (this.#obstacle !== undefined) return [];
    const places = this.#lanes.map((lane) => lane.places[part]!);
    const distinct = new Map(places.map((place) => [`${place.history} ${place.offset}`, place]));
    return [...distinct.values()].sort((a, b) => a.offset - b.offset);
  }

  allowFullSync(server: string): void {
    if (this.#options.flushes || this.#lanes.every(({ cluster }) => cluster.position === undefined)) return;
    const why =
      this.#obstacle ??
      `${server} no longer has the changes made since the import stopped (repl-backlog-size and repl-backlog-ttl ` +
        'set how much it keeps), or a failover has lost writes that are here already';
    throw new OperationalError(
      'CONFIG',
      `a full sync is needed: ${why}. --flush deletes all data in the cluster and starts one`,
    );
  }

  /** Throws if an earlier import can't be resumed, whatever the source has kept of its stream. */
  demandStartable(): void {
    if (this.#obstacle !== undefined) this.allowFullSync(this.#options.source.name);
  }

  newKeyspace(part: number): Keyspace {
    // A full sync that has failed may still have a file on the tier.
    this.#received[part]?.abandon();
    return (this.#received[part] = new Keyspace({
      databases: this.databases,
      types: DEFINITION.types,
      tier: this.#options.tier,
      hashKey: new Uint8Array(randomBytes(16)),
    }));
  }

  #position({ places }: OpenLane, phase: ImportPosition['phase'], step = 0): ImportPosition {
    return { phase, places: [...places], step, run: this.#run, layout: this.#layout };
  }

  async #onAll(work: (lane: OpenLane) => Promise<void>): Promise<void> {
    await allOrFirstError(this.#lanes.map(work));
  }

  /** Sends a command that may be repeated, and that any shard passes on. */
  ask(args: readonly Arg[]): Promise<RespValue> {
    return this.#lanes[0]!.cluster.ask(args);
  }

  // --- Full sync

  async load(copies: readonly PartCopy[], wrote: () => void): Promise<void> {
    const flush = this.#options.flushes ? FLUSH : [];
    // Every lane leaves the old import before any has data of the new one.
    await this.#onAll((lane) => {
      lane.places = copies.map(({ place }) => place);
      return lane.cluster.apply(flush, this.#position(lane, 'loading', 1));
    });
    // With a tier, one lane would move the keys that another is in the middle of.
    if (this.#options.tier === undefined) await this.#onAll((lane) => this.#loadLane(lane, copies, wrote));
    else for (const lane of this.#lanes) await this.#loadLane(lane, copies, wrote);
    for (const keyspace of this.#received.splice(0)) keyspace?.abandon();
  }

  async #loadLane(lane: OpenLane, copies: readonly PartCopy[], wrote: () => void): Promise<void> {
    const { batch, cluster, slots } = lane;
    let step = 1;
    // Otherwise the cut-over copies the libraries.
    if (isPlain(this.#options))
      for (const source of copies[0]!.functionLibraries)
        if (source !== '') batch.add(0, commandFrame(['FUNCTION', 'LOAD', 'REPLACE', source]));
    for (const { keyspace } of copies) {
      const commands = new KeyCommands(keyspace, (args) => cluster.ask(args), this.#lanes.length);
      for (let number = 0; number < this.databases; number++) {
        const db = keyspace.database(number);
        for (let position = 0; position < db.size; position++) {
          const { bytes, start, end } = keyspace.keySpan(db.at(position));
          if (!slots.has(keySlot(bytes, start, end))) continue;
          keyspace.relieve();
          for (const args of await commands.of(db.at(position))) {
            batch.add(number, commandFrame(args));
            if (batch.isFull) await cluster.apply(batch.take(), this.#position(lane, 'loading', ++step));
          }
          wrote();
        }
      }
    }
    await cluster.apply(batch.take(), this.#position(lane, 'following'));
  }

  // --- Streams

  async flush(part: number, db: number, after: AppliedPlace): Promise<void> {
    const flushed = this.#options.source.parts[part]!.slots;
    await this.#onAll(async (lane) => {
      if (lane.places[part]!.offset >= after.offset || lane.slots.common(flushed).isEmpty) return;
      if (lane.slots.without(flushed).isEmpty) lane.batch.add(db, commandFrame(['FLUSHDB']));
      else await this.#deleteSlots(lane, db, flushed);
    });
  }

  /** Deletes in steps that leave the position before the flush, so that a later run does all of it again. */
  async #deleteSlots(lane: OpenLane, db: number, slots: SlotSet): Promise<void> {
    const { cluster } = lane;
    const batch = new Batch();
    let cursor = '0';
    do {
      const [reply] = await cluster.read(db, [['SCAN', cursor, 'COUNT', SCAN_KEYS]]);
      const page = pageOf(reply!, this.#options.target.name);
      cursor = page.cursor;
      const keys = page.keys.filter((key) => slots.has(keySlot(key, 0, key.length)));
      if (keys.length === 0) continue;
      batch.add(db, commandFrame(['UNLINK', ...keys]));
      // A step must change the position, by which it is known to be applied.
      await cluster.apply(batch.take(), { ...this.#position(lane, 'following'), run: newRun() });
    } while (cursor !== '0');
  }

  add(part: number, commands: readonly RoutedCommand[], after: AppliedPlace): void {
    const isDue = (lane: OpenLane): boolean => lane.places[part]!.offset < after.offset;
    for (const command of commands) {
      const shares = divide(command, this.#owners);
      if (shares === undefined)
        throw new Unreplicable(
          'CONFIG',
          `a client of ${this.#options.source.name} has sent ${printed(command.bytes)}, whose keys lie on different ` +
            'shards. Shards would refuse it after the cut-over too: give such keys one hash tag, then run this ' +
            'command again with --flush',
        );
      if (this.#options.target.kind === 'shards' && command.slots.some((slot) => slot !== command.slots[0]))
        this.#options.crossesSlots(command.name);
      for (const [place, bytes] of shares) {
        const lane = this.#lanes[place]!;
        if (isDue(lane)) lane.batch.add(command.db, bytes);
      }
    }
    for (const lane of this.#lanes) {
      if (!isDue(lane)) continue;
      lane.places[part] = after;
      lane.hasAdvanced = true;
    }
  }

  async commit(): Promise<void> {
    await this.#onAll(async (lane) => {
      if (!lane.hasAdvanced) return;
      lane.hasAdvanced = false;
      await lane.cluster.apply(lane.batch.take(), this.#position(lane, 'following'));
    });
  }

  async giveUp(): Promise<void> {
    const { cluster } = this.#lanes[0]!;
    if (cluster.position?.phase === 'following') await cluster.apply([], { ...cluster.position, step: 1 });
  }

  // --- Cut-over

  changeLibraries(args: readonly Arg[]): Promise<void> {
    return changeLibraries(this.#lanes, args, this.#options.target);
  }

  async finish(sourceKeys: ReadonlyMap<number, number>): Promise<string> {
    const { skips, source } = this.#options;
    const sizes = await Promise.all(this.#lanes.map(({ cluster }) => cluster.sizes(this.databases)));
    const ownKeys = this.#lanes.reduce((sum, { cluster }) => sum + cluster.ownKeys.length, 0);
    const rows = Array.from({ length: this.databases }, (_, db) => {
      const here = sizes.reduce((sum, each) => sum + each[db]!, db === 0 ? -ownKeys : 0);
      return [db, sourceKeys.get(db) ?? 0, here] as const;
    });
    const table = tableText([
      ['database', 'keys there', 'keys here'],
      ...rows.filter(([, theirs, ours]) => theirs + ours > 0).map((row) => row.map(String)),
    ]);
    if (rows.some(([, theirs, ours]) => (skips ? theirs < ours : theirs !== ours)))
      throw new OperationalError(
        'PEER',
        `the key counts differ; check whether another client wrote here during the import, or whether maxmemory evicted keys\n${table}`,
      );
    await this.#onAll(({ cluster }) => cluster.apply([], undefined));
    return `cut over: all data of ${source.name} are here${skips ? ', except for what was skipped' : ''}\n${table}\n`;
  }

  close(): void {
    for (const { cluster } of this.#lanes) cluster.close();
  }
}
