// Replicates from every part of a live source, and hands its RDB file and then its stream of commands to a destination.
// Ends once everything up to each feed's `endAt` is applied.
//
// What must hold: the streams of a source have no order among each other, so no two may touch the same key. The copy
// ends at the first key that lies outside the slots of its part.
import { errorText, OperationalError } from '../../base/errors.ts';
import { KiB } from '../../base/limits.ts';
import type { RespAddress } from '../../client/resp-client.ts';
import { keySlot } from '../../commands/cluster/slots.ts';
import { RdbReader } from '../../store/rdb/reader.ts';
import type { RdbReport } from '../../store/rdb/report.ts';
import type { Destination, PartCopy } from './destination.ts';
import type { AppliedPlace } from './import-position.ts';
import { dumpedIndexes } from './indexes/dumped.ts';
import type { IndexCopier } from './indexes/index-copier.ts';
import { changeIn, dropsAll, SourceIndexes, verbOf } from './indexes/source-indexes.ts';
import { addressText } from './kept-connections.ts';
import { type Layout, SlotsMoved } from './layout.ts';
import { unsupportedRestore } from './newer-payloads.ts';
import { isOfSlots, routed, type RoutedUnit } from './routing.ts';
import { OTHER_IN_VALKEY, unportableKey } from './source-commands.ts';
import { SourceLink } from './source-link.ts';
import { StreamUnits, type StreamUnit } from './stream-units.ts';

/** Size from which a step gets no more commands of a part. A transaction of the source is never cut. */
const STEP_BYTES = 256 * KiB;
const STEP_COMMANDS = 1024;
const POLL_MS = 50;
const HELD_POLL_MS = 2;
const AGAIN_MS = 1000;

export const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

export interface LiveCopyOptions {
  readonly source: Layout;
  /** Source and destination have one part each, so every command passes as it is. */
  readonly isPlain: boolean;
  /** Throws if the file of `server` has data that must not be left out. */
  readonly check: (report: RdbReport, server: string) => void;
  /** Called when a full sync begins that replaces an earlier one. */
  readonly startsOver: () => void;
  readonly receives: (bytes: number, total: number) => void;
  readonly writes: (keys: number, total: number) => void;
  /** Called after a full sync with its number of keys, or when an earlier run is resumed. */
  readonly replicates: (keys: number | undefined) => void;
  /** Called with each reason why a stream can't be read, and with undefined while all can. */
  readonly waits: (reason: string | undefined) => void;
  /** Copies the indexes that the source lists now. */
  readonly copyListedIndexes: () => Promise<void>;
  /** Takes names in lower case. */
  readonly leavesOut: (name: string) => boolean;
  readonly isValkey?: boolean;
  /** Set for an import. `areListed`: the source's file lacks the indexes, so the source is asked for them. */
  readonly indexes?: { readonly copier: IndexCopier; readonly areListed: boolean };
}

/** Stream of one part, for as long as one connection lasts. */
export interface Feed {
  readonly address: RespAddress;
  readonly link: SourceLink;
  readonly units: StreamUnits;
  /** Offset up to which everything is applied. */
  offset: number;
  /** Offset up to which the destination has taken the units. */
  takenOffset: number;
  /** The source waits for an acknowledgement of a unit that was taken. */
  isAsked: boolean;
  /** Offset at which the copy ends. The cut-over sets it. */
  endAt: number;
}

function feedOf(address: RespAddress, link: SourceLink, { offset, db }: AppliedPlace): Feed {
  link.acknowledge(offset);
  const units = new StreamUnits(offset, db, link.address);
  return { address, link, units, offset, takenOffset: offset, isAsked: false, endAt: Infinity };
}

interface ReceivedPart extends PartCopy {
  readonly keys: number;
  readonly indexes: SourceIndexes;
}

/** Error for a command at which every later try would stop too. */
export class Unreplicable extends OperationalError {}

export class LiveCopy {
  readonly #options: LiveCopyOptions;
  readonly #destination: Destination;
  readonly #links = new Set<SourceLink>();
  #stopped: Error | undefined;
  /** Feeds of all parts; empty during a full sync. A new connection replaces the list. */
  feeds: readonly Feed[] = [];
  /** Stops reading the streams, so that an `endAt` that is being determined can't be behind an offset. */
  isHeld = false;
  /** Everything up to the feeds' `endAt` is applied, and nothing more will be. */
  isOver = false;

  constructor(destination: Destination, options: LiveCopyOptions) {
    this.#destination = destination;
    this.#options = options;
  }

  /** Makes `run` throw this error after the present step. */
  stop(error: Error): void {
    this.#stopped = error;
  }

  async run(): Promise<void> {
    try {
      if (await this.#resumeAll()) {
        // The earlier run may have ended between the keys and the indexes.
        await this.#copyIndexes(undefined);
        this.#options.replicates(undefined);
      } else await this.#fullSync(true);
      while (!this.feeds.every(({ offset, endAt }) => offset >= endAt)) {
        await this.#step();
        await this.#recover();
      }
      this.isOver = true;
    } catch (thrown) {
      if (this.feeds.length > 0 && (thrown instanceof SlotsMoved || thrown instanceof Unreplicable))
        await this.#destination.giveUp();
      throw thrown;
    } finally {
      this.#closeLinks();
    }
  }

  #throwIfStopped(): void {
    if (this.#stopped !== undefined) throw this.#stopped;
  }

  // --- Connections

  async #open(address: RespAddress, from: AppliedPlace | undefined): Promise<SourceLink> {
    const link = await SourceLink.open(address, from);
    this.#links.add(link);
    return link;
  }

  #close(link: SourceLink): void {
    link.close();
    this.#links.delete(link);
  }

  #closeLinks(): void {
    for (const link of this.#links) this.#close(link);
  }

  /** Returns false if a full sync is needed, and allowed. */
  async #resumeAll(): Promise<boolean> {
    const feeds: Feed[] = [];
    for (const part of this.#options.source.parts.keys()) {
      const feed = await this.#resume(part);
      if (feed === undefined) return false;
      feeds.push(feed);
    }
    this.feeds = feeds;
    return true;
  }

  /** Continues a part's stream. Returns undefined if a full sync is needed, and allowed. */
  async #resume(part: number): Promise<Feed | undefined> {
    const { address } = this.#options.source.parts[part]!;
    const places = this.#destination.places(part);
    let link: SourceLink | undefined;
    // The source must know every place: a failover may have lost writes that only some of the destination has.
    for (const place of places.toReversed()) {
      const later = link;
      link = await this.#open(address, place);
      if (later !== undefined) this.#close(later);
      if (!link.isFull && (later ?? link).place.history === link.place.history) continue;
      this.#close(link);
      link = undefined;
      break;
    }
    if (link !== undefined) return feedOf(address, link, places[0]!);
    this.#destination.allowFullSync(addressText(address));
    return undefined;
  }

  /** Replaces connections that are lost, or whose master is. The other streams wait in this process meanwhile. */
  async #recover(): Promise<void> {
    const { source, waits } = this.#options;
    for (const [part, feed] of this.feeds.entries()) {
      const { address, link } = feed;
      const master = source.parts[part]!.address;
      const isReplaced = source.kind === 'masters' && addressText(master) !== addressText(address);
      if (feed.offset >= feed.endAt || !(isReplaced || (link.isLost && !link.hasMore))) continue;
      waits(isReplaced ? `${addressText(master)} has replaced ${link.address}` : link.lossText);
      this.#close(link);
      this.feeds = this.feeds.map((each) => ({ ...each, endAt: Infinity }));
      const next = await this.#insist(() => this.#resume(part));
      if (next === undefined) return this.#fullSync(false);
      this.feeds = this.feeds.with(part, next);
      return;
    }
    if (!this.feeds.some(({ link }) => link.isLost)) waits(undefined);
  }

  /** Tries until the source answers. */
  async #insist<Result>(attempt: () => Promise<Result>): Promise<Result> {
    for (;;) {
      await sleep(AGAIN_MS);
      this.#throwIfStopped();
      try {
        return await attempt();
      } catch (thrown) {
        if (!isOfConnection(thrown)) throw thrown;
        this.#options.waits(errorText(thrown));
      }
    }
  }

  // --- Full sync

  /** `isFirst`: a source that refuses the first connection ends the copy. */
  async #fullSync(isFirst: boolean): Promise<void> {
    const { source, replicates, waits, writes } = this.#options;
    this.feeds = [];
    const openAll = async (): Promise<{ address: RespAddress; link: SourceLink }[]> => {
      this.#closeLinks();
      const opened = source.parts.map(async ({ address }) => ({ address, link: await this.#open(address, undefined) }));
      return allOrFirstError(opened);
    };
    for (let opened = await (isFirst ? openAll() : this.#insist(openAll)); ; opened = await this.#insist(openAll)) {
      if (!isFirst) this.#options.startsOver();
      let copies: ReceivedPart[];
      try {
        const received = opened.map(() => ({ bytes: 0, total: 0 }));
        copies = await Promise.all(opened.map(({ link }, part) => this.#receive(part, link, received)));
      } catch (thrown) {
        if (!isOfConnection(thrown) || !opened.some(({ link }) => link.isLost)) throw thrown;
        waits(errorText(thrown));
        continue;
      }
      const total = copies.reduce((sum, { keys }) => sum + keys, 0);
      let keys = 0;
      await this.#destination.load(copies, () => {
        this.#throwIfStopped();
        writes(++keys, total);
      });
      await this.#copyIndexes(copies[0]!.indexes);
      this.feeds = opened.map(({ address, link }, part) => feedOf(address, link, copies[part]!.place));
      return replicates(total);
    }
  }

  async #receive(part: number, link: SourceLink, received: { bytes: number; total: number }[]): Promise<ReceivedPart> {
    const { check, receives, source } = this.#options;
    const keyspace = this.#destination.newKeyspace(part);
    const indexes = new SourceIndexes();
    // Expired keys are loaded too, since the stream may extend their deadlines.
    const reader = new RdbReader(keyspace, { leavesOut: true, moduleData: dumpedIndexes(indexes) });
    await link.file((chunk, bytes, total) => {
      this.#throwIfStopped();
      reader.feed(chunk);
      received[part] = { bytes, total };
      const sum = (field: 'bytes' | 'total'): number => received.reduce((all, each) => all + each[field], 0);
      receives(sum('bytes'), received.some((each) => each.total === 0) ? 0 : sum('total'));
    });
    const report = reader.end();
    check(report, link.address);
    if (source.kind !== 'one')
      for (const db of keyspace.visibleDatabases)
        for (let position = 0; position < db.size; position++) {
          const { bytes, start, end } = keyspace.keySpan(db.at(position));
          this.#demandOwn(part, link, keySlot(bytes, start, end));
        }
    const { keys, functionLibraries } = report;
    return { keyspace, keys, functionLibraries, indexes, place: { ...link.place, db: 0 } };
  }

  #demandOwn(part: number, link: SourceLink, slot: number): void {
    if (!this.#options.source.parts[part]!.slots.has(slot))
      throw new SlotsMoved(`${link.address} has got a key of slot ${slot}, which was not its own`);
  }

  // --- Indexes. Every master of a cluster has them all, so only the first part's count.

  async #copyIndexes(dumped: SourceIndexes | undefined): Promise<void> {
    const { copyListedIndexes, indexes } = this.#options;
    if (dumped === undefined || indexes?.areListed === true) await copyListedIndexes();
    else await indexes?.copier.copy(dumped);
  }

  /** Applies what the destination has taken, and then the changes of indexes that no flush in the unit undoes. */
  async #changeIndexes({ commands }: StreamUnit): Promise<void> {
    await this.#destination.commit();
    for (const change of commands.slice(commands.findLastIndex(dropsAll) + 1).map(changeIn))
      if (change !== undefined) await this.#options.indexes?.copier.follow(change);
  }

  // --- Streams

  /** Applies what has arrived, or waits a little for more. */
  async #step(): Promise<void> {
    this.#throwIfStopped();
    const { feeds } = this;
    for (const [part, feed] of feeds.entries()) await this.#take(part, feed);
    const moved = feeds.filter(({ offset, takenOffset }) => takenOffset > offset);
    if (moved.length === 0) {
      const open = feeds.filter(({ link, offset, endAt }) => !link.isLost && offset < endAt);
      if (this.isHeld || open.length === 0) return sleep(HELD_POLL_MS);
      return Promise.race(open.map(({ link }) => link.more(POLL_MS)));
    }
    await this.#destination.commit();
    for (const feed of moved) {
      feed.offset = feed.takenOffset;
      feed.link.acknowledge(feed.offset, feed.isAsked);
      feed.isAsked = false;
    }
  }

  /** Hands the units that have arrived to the destination, up to the size of a step. */
  async #take(part: number, feed: Feed): Promise<void> {
    const destination = this.#destination;
    const { link, units } = feed;
    for (let bytes = 0, count = 0; bytes < STEP_BYTES && count < STEP_COMMANDS;) {
      if (this.isHeld || feed.takenOffset >= feed.endAt) return;
      const unit = units.next();
      if (unit === undefined) {
        if (!link.hasMore) return;
        units.feed(await link.chunk());
        continue;
      }
      const after = { history: link.place.history, offset: unit.endOffset, db: unit.dbAfter };
      const { flushed, commands } = this.#route(part, link, unit);
      const changesIndexes = part === 0 && unit.commands.some(({ name }) => verbOf(name) !== undefined);
      // Indexes change before the position passes the unit, and again if the unit's own flush has dropped them.
      if (changesIndexes) await this.#changeIndexes(unit);
      if (flushed.length > 0) await destination.commit();
      for (const db of flushed) await destination.flush(part, db, after);
      destination.add(part, commands, after);
      if (changesIndexes && unit.commands.some(dropsAll)) await this.#changeIndexes(unit);
      bytes += unit.endOffset - feed.takenOffset;
      count += commands.length;
      feed.takenOffset = unit.endOffset;
      feed.isAsked ||= unit.isQuestion;
    }
  }

  #route(part: number, link: SourceLink, unit: StreamUnit): RoutedUnit {
    const { isPlain, isValkey, leavesOut } = this.#options;
    const { databases } = this.#destination;
    if (!isPlain && unit.commands.some(isOfSlots)) throw new SlotsMoved(`slots of ${link.address} are moving`);
    const kept = unit.commands.filter(({ name }) => verbOf(name) === undefined && !leavesOut(name));
    for (const command of kept) {
      const restored = unsupportedRestore(command);
      if (restored === undefined) continue;
      throw new Unreplicable(
        'CONFIG',
        `${link.address} has restored ${restored.key} as ${restored.type.one}, which Holdfast does not support. Run ` +
          'this command again with --flush, and with --skip-unsupported to leave such keys out',
      );
    }
    for (const command of isValkey === true ? kept : []) {
      const key = unportableKey(command);
      if (key === undefined) continue;
      throw new Unreplicable(
        'CONFIG',
        `${link.address} has sent a ${command.name.toUpperCase()} for ${key} that ${OTHER_IN_VALKEY}. Run this ` +
          'command again with --flush while no client sends such commands, or import a dump',
      );
    }
    const result = isPlain
      ? { flushed: [], commands: kept.map((command) => ({ ...command, slots: [] })) }
      : routed(kept, databases);
    for (const { db, slots } of result.commands) {
      if (!(db < databases)) throw otherDatabase(link.address, db, databases);
      for (const slot of slots) this.#demandOwn(part, link, slot);
    }
    return result;
  }
}

export const otherDatabase = (server: string, db: number, databases: number): OperationalError =>
  new Unreplicable(
    'CONFIG',
    `${server} uses database ${db}, and ` +
      (databases === 1 ? 'the target has only database 0' : `the cluster has ${databases} (directive databases)`),
  );

const isOfConnection = (thrown: unknown): boolean =>
  thrown instanceof OperationalError && thrown.code === 'PEER' && !(thrown instanceof SlotsMoved);

/** Does what Promise.all does, but leaves nothing under way when it rejects. */
export async function allOrFirstError<Result>(promises: ReadonlyArray<Promise<Result>>): Promise<Result[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
