// Follows a live redis-server, Valkey or Holdfast node as a replica, and writes its RDB file and then its stream of
// commands to a cluster. Ends once everything up to `endAt` is applied.
import { randomBytes } from 'node:crypto';
import { errorText, OperationalError } from '../../base/errors.ts';
import { KiB } from '../../base/limits.ts';
import { valueTypes } from '../../commands/all.ts';
import type { RespAddress } from '../../node/resp-client.ts';
import { commandFrame } from '../../resp/frame.ts';
import { Keyspace } from '../../store/keyspace/keyspace.ts';
import { RdbReader } from '../../store/rdb/reader.ts';
import type { RdbReport } from '../../store/rdb/report.ts';
import type { ExactlyOnce } from './exactly-once.ts';
import type { ImportPosition } from './import-position.ts';
import { KeyCommands } from './key-commands.ts';
import { SourceLink } from './source-link.ts';
import { StreamUnits, type StreamUnit } from './stream-units.ts';

/** Size from which a transaction gets no more commands. A transaction of the source is never split. */
const STEP_BYTES = 256 * KiB;
const STEP_COMMANDS = 1024;
const LOOK_MS = 100;
const AGAIN_MS = 1000;

export interface LiveImportOptions {
  readonly source: RespAddress;
  readonly databases: number;
  /** Deletes the cluster's data before a full sync. */
  readonly flushes: boolean;
  /** Throws if the file has data that must not be left out. */
  readonly check: (report: RdbReport) => void;
  readonly receives: (bytes: number, total: number) => void;
  readonly writes: (keys: number, total: number) => void;
  /** Called after the first sync. */
  readonly follows: (report: RdbReport | undefined) => void;
  readonly waits: (reason: string) => void;
  /** Takes names in lower case. */
  readonly leavesOut: (name: string) => boolean;
}

export class LiveImport {
  readonly #options: LiveImportOptions;
  readonly #target: ExactlyOnce;
  readonly #run = randomBytes(8).toString('hex');
  /** Offset in the stream up to which everything is applied; -1 until the first sync is over. */
  offset = -1;
  endAt = Infinity;
  /** Stops reading the stream, so that an `endAt` that is being determined can't be behind `offset`. */
  isHeld = false;
  /** Everything up to `endAt` is applied, and nothing more will be. */
  isOver = false;

  constructor(target: ExactlyOnce, options: LiveImportOptions) {
    this.#target = target;
    this.#options = options;
  }

  async run(): Promise<void> {
    for (let isFirst = true; ; isFirst = false) {
      let link: SourceLink | undefined;
      try {
        link = await this.#open();
        if (link.isFull) await this.#load(link);
        else if (isFirst) this.#options.follows(undefined);
        await this.#follow(link);
        return;
      } catch (thrown) {
        if (
          !(thrown instanceof OperationalError) ||
          thrown.code !== 'PEER' ||
          (link === undefined ? isFirst : !link.isLost)
        )
          throw thrown;
        this.#options.waits(errorText(thrown));
        await new Promise((resolve) => setTimeout(resolve, AGAIN_MS));
      } finally {
        link?.close();
      }
    }
  }

  async #open(): Promise<SourceLink> {
    const { position } = this.#target;
    // Continuing would lead to the same refused command.
    const isRefused = position?.phase === 'following' && position.step > 0;
    const goesOn = position?.phase === 'following' && !(isRefused && this.#options.flushes);
    const link = await SourceLink.open(this.#options.source, goesOn ? position : undefined);
    if (!link.isFull || position === undefined || this.#options.flushes) return link;
    link.close();
    const why = {
      following:
        `${link.address} no longer has the changes made since the import stopped (repl-backlog-size and ` +
        'repl-backlog-ttl set how much it keeps)',
      loading: 'an earlier import stopped during its full sync',
      broken: 'a command of an earlier import had a different result here than at its source',
    }[position.phase];
    throw new OperationalError(
      'CONFIG',
      `a full sync is needed: ${why}. --flush deletes all data in the cluster and starts one`,
    );
  }

  // --- First sync

  async #load(link: SourceLink): Promise<void> {
    const { databases, flushes, check, receives, writes, follows } = this.#options;
    this.offset = -1;
    const keyspace = new Keyspace({ databases, types: valueTypes, hashKey: new Uint8Array(randomBytes(16)) });
    // Expired keys are loaded too, since the stream may extend their deadlines.
    const reader = new RdbReader(keyspace, { leavesOut: true });
    await link.file((chunk, done, total) => {
      reader.feed(chunk);
      receives(done, total);
    });
    const report = reader.end();
    check(report);
    const start = { history: link.place.history, offset: link.place.offset, db: 0, run: this.#run } as const;
    let step = 0;
    const loading = (): ImportPosition => ({ ...start, phase: 'loading', step: ++step });
    await this.#target.apply(
      flushes ? [commandFrame(['FLUSHALL']), commandFrame(['FUNCTION', 'FLUSH'])] : [],
      loading(),
    );
    let keys = 0;
    const batch = new Batch();
    const commands = new KeyCommands(keyspace, (words) => this.#target.ask(words));
    for (const source of report.functionLibraries)
      if (source !== '') batch.add(0, commandFrame(['FUNCTION', 'LOAD', 'REPLACE', source]));
    for (let number = 0; number < databases; number++) {
      const db = keyspace.database(number);
      for (let place = 0; place < db.size; place++) {
        for (const words of await commands.of(db.at(place))) {
          batch.add(number, commandFrame(words));
          if (batch.isFull) await this.#target.apply(batch.take(), loading());
        }
        writes(++keys, report.keys);
      }
    }
    await this.#target.apply(batch.take(), { ...start, phase: 'following', step: 0 });
    follows(report);
  }

  // --- Stream

  async #follow(link: SourceLink): Promise<void> {
    const from = this.#target.position!;
    const units = new StreamUnits(from.offset, from.db, link.address);
    const batch = new Batch();
    this.offset = from.offset;
    link.acknowledge(from.offset);
    while (this.offset < this.endAt) {
      let last: StreamUnit | undefined;
      let isAsked = false;
      while (!batch.isFull && !this.isHeld && (last?.endOffset ?? this.offset) < this.endAt) {
        const unit = units.next();
        if (unit !== undefined) {
          for (const { name, db, bytes } of unit.commands) {
            if (this.#options.leavesOut(name)) continue;
            if (!(db < this.#options.databases))
              throw new OperationalError(
                'CONFIG',
                `${link.address} uses database ${db}, and the cluster has ${this.#options.databases} (directive databases)`,
              );
            batch.add(db, bytes);
          }
          isAsked ||= unit.isQuestion;
          last = unit;
        } else if (link.hasMore) units.feed(await link.chunk());
        else break;
      }
      if (last === undefined) {
        await (this.isHeld ? new Promise((resolve) => setTimeout(resolve, LOOK_MS)) : link.more(LOOK_MS));
        continue;
      }
      const { endOffset: offset, dbAfter: db } = last;
      await this.#target.apply(batch.take(), {
        phase: 'following',
        history: link.place.history,
        offset,
        db,
        step: 0,
        run: this.#run,
      });
      this.offset = offset;
      link.acknowledge(offset, isAsked);
    }
    this.isOver = true;
  }
}

/** Commands of one transaction, with a SELECT before each change of database. */
class Batch {
  #commands: Uint8Array[] = [];
  #bytes = 0;
  #db = 0;

  get isFull(): boolean {
    return this.#bytes >= STEP_BYTES || this.#commands.length >= STEP_COMMANDS;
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
