// Destination of a live import: one Holdfast cluster, or all shards. Each has a lane with a position of its own, which
// names its place in the stream of every part of the source.
//
// What must hold: a lane gets a unit only if its position is before the unit's end. So a step that only some shards
// have applied is completed, and not repeated, by the next run.
import { createHash, randomBytes } from 'node:crypto';
import { OperationalError } from '../../base/errors.ts';
import { KiB } from '../../base/limits.ts';
import type { SlotSet } from '../../base/slot-set.ts';
import { errorOf, RespClient, textOf, type Word } from '../../client/resp-client.ts';
import { keySlot, slotOfName } from '../../commands/cluster/slots.ts';
import { IMPORT_KEY } from '../../commands/keys/import-key.ts';
import { IMPORT_SLOTS_SINCE } from '../../commands/keys/importing.ts';
import { DEFINITION } from '../../features/all.ts';
import { tableText } from '../../platform/terminal.ts';
import { commandFrame } from '../../resp/frame.ts';
import { Keyspace } from '../../store/keyspace/keyspace.ts';
import { databasesOf, infoOf, keysOf } from '../live-server.ts';
import { clientAddresses } from '../members-command.ts';
import type { Destination, PartCopy } from './destination.ts';
import { ExactlyOnce, printed } from './exactly-once.ts';
import type { AppliedPlace, ImportPosition } from './import-position.ts';
import { KeyCommands } from './key-commands.ts';
import { type Layout, ownersOf, type SlotOwner } from './layout.ts';
import { isGoneAlready } from './libraries.ts';
import { allOrFirstError, Unreplicable } from './live-copy.ts';
import { divide, type RoutedCommand } from './routing.ts';

/** Size from which a transaction of the full sync gets no more commands. */
const LOAD_BYTES = 256 * KiB;
const LOAD_COMMANDS = 1024;
/** Keys that one step examines when a part of the source was flushed. */
const SCAN_KEYS = 10_000;
const ANSWER_MS_MAX = 30_000;

export interface ImportTargetOptions {
  readonly source: Layout;
  readonly target: Layout;
  /** Deletes the data before a full sync. */
  readonly flushes: boolean;
  /** Leaves out unsupported data, so the numbers of keys may differ. */
  readonly skips: boolean;
  readonly waits: (reason: string) => void;
  /** Called with the name of each command that the shards take from the import, but would refuse from a client. */
  readonly crossesSlots: (name: string) => void;
}

export interface Lane {
  readonly slots: SlotSet;
  readonly cluster: Pick<ExactlyOnce, 'apply' | 'ask' | 'close' | 'ownKeys' | 'position' | 'read' | 'sizes'>;
}

interface OpenLane extends Lane {
  readonly batch: Batch;
  /** Places after the commands in `batch`. */
  places: AppliedPlace[];
  hasAdvanced: boolean;
}

const newRun = (): string => randomBytes(8).toString('hex');
const isPlain = ({ source, target }: ImportTargetOptions): boolean => source.kind === 'one' && target.kind === 'one';

/** Returns a key for the position that lies in these slots. */
function positionKey(slots: SlotSet): string {
  for (let tag = 0; ; tag++) if (slots.has(slotOfName(String(tag)))) return `${IMPORT_KEY}:{${tag}}`;
}

export async function openImportTarget(options: ImportTargetOptions): Promise<ImportTarget> {
  const opened = await Promise.all(
    options.target.parts.map((part) =>
      RespClient.during(part.address, ANSWER_MS_MAX, (client) => openLane(client, part, options)),
    ),
  );
  return new ImportTarget(opened, opened[0]!.databases, options);
}

async function openLane(
  client: RespClient,
  { address, slots }: SlotOwner,
  options: ImportTargetOptions,
): Promise<Lane & { databases: number }> {
  const info = await infoOf(client, 'cluster', 'raft');
  const version = Number(info.get('machine_version'));
  if (!isPlain(options) && version < IMPORT_SLOTS_SINCE)
    throw new OperationalError(
      'CONFIG',
      `${client.address} runs at machine version ${version}, and an import from a Redis Cluster or into shards needs ` +
        `${IMPORT_SLOTS_SINCE}: upgrade all its members first`,
    );
  const databases = info.get('cluster_enabled') === '1' ? 1 : await databasesOf(client);
  const key = isPlain(options) ? IMPORT_KEY : positionKey(slots);
  const cluster = await ExactlyOnce.open(await clientAddresses(address, client), key, options);
  const there = await keysOf(client);
  if (cluster.position !== undefined || options.flushes || there.size === 0) return { slots, cluster, databases };
  cluster.close();
  const where = [...there].map(([db, keys]) => `${keys} keys in database ${db}`).join(', ');
  throw new OperationalError(
    'CONFIG',
    `${client.address} is not empty (${where}), and there is no import to resume; --flush deletes its data first`,
  );
}

export class ImportTarget implements Destination {
  readonly databases: number;
  readonly #options: ImportTargetOptions;
  readonly #lanes: readonly OpenLane[];
  readonly #owners: Uint16Array;
  readonly #layout: string;
  readonly #run = newRun();

  constructor(lanes: readonly Lane[], databases: number, options: ImportTargetOptions) {
    const { source, target } = options;
    this.databases = databases;
    this.#options = options;
    this.#owners = ownersOf(lanes);
    this.#layout = isPlain(options)
      ? ''
      : createHash('sha256').update(`${source.signature};${target.signature}`).digest('hex').slice(0, 16);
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

  newKeyspace(): Keyspace {
    return new Keyspace({
      databases: this.databases,
      types: DEFINITION.types,
      hashKey: new Uint8Array(randomBytes(16)),
    });
  }

  #position({ places }: OpenLane, phase: ImportPosition['phase'], step = 0): ImportPosition {
    return { phase, places: [...places], step, run: this.#run, layout: this.#layout };
  }

  async #onAll(work: (lane: OpenLane) => Promise<void>): Promise<void> {
    await allOrFirstError(this.#lanes.map(work));
  }

  // --- Full sync

  async load(copies: readonly PartCopy[], wrote: () => void): Promise<void> {
    const flush = this.#options.flushes ? [commandFrame(['FLUSHALL']), commandFrame(['FUNCTION', 'FLUSH'])] : [];
    // Every lane leaves the old import before any has data of the new one.
    await this.#onAll((lane) => {
      lane.places = copies.map(({ place }) => place);
      return lane.cluster.apply(flush, this.#position(lane, 'loading', 1));
    });
    await this.#onAll((lane) => this.#loadLane(lane, copies, wrote));
  }

  async #loadLane(lane: OpenLane, copies: readonly PartCopy[], wrote: () => void): Promise<void> {
    const { batch, cluster, slots } = lane;
    let step = 1;
    // Otherwise the cut-over copies the libraries.
    if (isPlain(this.#options))
      for (const source of copies[0]!.functionLibraries)
        if (source !== '') batch.add(0, commandFrame(['FUNCTION', 'LOAD', 'REPLACE', source]));
    for (const { keyspace } of copies) {
      const commands = new KeyCommands(keyspace, (words) => cluster.ask(words));
      for (let number = 0; number < this.databases; number++) {
        const db = keyspace.database(number);
        for (let position = 0; position < db.size; position++) {
          const { bytes, start, end } = keyspace.keySpan(db.at(position));
          if (!slots.has(keySlot(bytes, start, end))) continue;
          for (const words of await commands.of(db.at(position))) {
            batch.add(number, commandFrame(words));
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
      const reply = await cluster.read(db, ['SCAN', cursor, 'COUNT', SCAN_KEYS]);
      const [next, found] = reply.kind === 'array' ? reply.items : [];
      cursor = textOf(next!);
      const keys = (found?.kind === 'array' ? found.items : [])
        .flatMap((key) => (key.kind === 'bulk' ? [key.bytes] : []))
        .filter((key) => slots.has(keySlot(key, 0, key.length)));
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

  async changeLibraries(words: readonly Word[]): Promise<void> {
    await this.#onAll(async ({ cluster }) => {
      const error = errorOf(await cluster.ask(words));
      if (error !== undefined && !isGoneAlready(error))
        throw new OperationalError(
          'PEER',
          `${this.#options.target.name} answered ${printed(commandFrame(words))} with: ${error}`,
        );
    });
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
    return (
      `cut over: all data of ${source.name} are here${skips ? ', except for what was skipped' : ''}\n${table}\n` +
      `Writes are paused on every ${source.kind === 'masters' ? 'master' : 'node'} of the source for an hour. Point ` +
      'the clients here, then stop the source. To roll back, run CLIENT UNPAUSE on each of its nodes'
    );
  }

  close(): void {
    for (const { cluster } of this.#lanes) cluster.close();
  }
}

/** Commands of one transaction, with a SELECT before each change of database. */
class Batch {
  #commands: Uint8Array[] = [];
  #bytes = 0;
  #db = 0;

  get isFull(): boolean {
    return this.#bytes >= LOAD_BYTES || this.#commands.length >= LOAD_COMMANDS;
  }

  add(db: number, command: Uint8Array): void {
    if (db !== this.#db) this.#commands.push(commandFrame(['SELECT', db]));
    this.#db = db;
    this.#commands.push(command);
    this.#bytes += command.length;
  }

  take(): Uint8Array[] {
    const commands = this.#commands;
    this.#commands = [];
    this.#bytes = 0;
    this.#db = 0;
    return commands;
  }
}
