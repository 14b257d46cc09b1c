// Runs `holdfast import FILE... --to host:port`: loads a dump or append-only file of Redis, or a snapshot of Holdfast,
// into a cluster or into shards, as ordinary writes to client ports. Several files are the shards of one backup.
//
// Every file is read and checked before anything is sent. Only one is in memory at a time, so several are read twice.
import { errorText, OperationalError } from '../base/errors.ts';
import { SLOTS } from '../base/slot-ranges.ts';
import { type RespAddress, RespClient } from '../client/resp-client.ts';
import { keySlot } from '../commands/cluster/slots.ts';
import type { MachineDefinition } from '../engine/machine/definition.ts';
import { takeFlag } from '../platform/options.ts';
import { bar, ProgressLine, rateText, sizeText, tableText } from '../platform/terminal.ts';
import { leftOutText } from '../store/rdb/left-out.ts';
import { databasesOf, keysOf } from './live-server.ts';
import { definitionOf, takeTier } from './memory-guard.ts';
import { FileSender } from './migration/file-sender.ts';
import { FileSurvey, ownersFor } from './migration/file-targets.ts';
import { IndexCopier } from './migration/indexes/index-copier.ts';
import type { SourceIndexes } from './migration/indexes/source-indexes.ts';
import { ownersOf } from './migration/layout.ts';
import { type LoadedFile, loadFile } from './migration/load-file.ts';
import { takeTarget } from './target.ts';

export async function importDump(args: readonly string[]): Promise<void> {
  const files = [...args];
  const target = await takeTarget(files);
  const force = takeFlag(files, 'force');
  const skips = takeFlag(files, 'skip-unsupported');
  const isOnlyCheck = takeFlag(files, 'check');
  const tier = takeTier(files);
  if (files.length === 0 || target === undefined || files.some((arg) => arg.startsWith('--'))) {
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast import FILE... --to host:port [--askpass] [--tls ...] [--check] [--force] [--skip-unsupported] [--tier-dir DIR]',
    );
  }
  const run = new FileImport(files, force, skips, definitionOf(tier));
  try {
    const report = await run.into(target, isOnlyCheck);
    run.line.clear();
    process.stdout.write(`${report}\n`);
  } finally {
    run.close();
  }
}

export function unsupported(file: string, { leftOut }: Pick<LoadedFile, 'leftOut'>): OperationalError {
  return new OperationalError(
    'CONFIG',
    `${file} has data that Holdfast does not support:\n` +
      `${leftOut.map((each) => `  ${leftOutText(each)}`).join('\n')}\nnothing was sent; --skip-unsupported loads ` +
      'the rest',
  );
}

async function load(
  file: string,
  databases: number,
  line: ProgressLine,
  definition: MachineDefinition,
): Promise<LoadedFile> {
  const startedMs = performance.now();
  const reads = (bytes: number, total: number): void =>
    line.show(() => bar(bytes, total, `reading ${sizeText(bytes)}`, rateText(bytes, performance.now() - startedMs)));
  try {
    return await loadFile(file, databases, reads, definition);
  } catch (thrown) {
    if (thrown instanceof OperationalError)
      throw new OperationalError(thrown.code, `${thrown.message}; nothing was sent`, { cause: thrown });
    if ((thrown as NodeJS.ErrnoException).code === undefined) throw thrown;
    throw new OperationalError('CONFIG', `${file} cannot be read: ${errorText(thrown)}; nothing was sent`, {
      cause: thrown,
    });
  }
}

interface Receiver {
  readonly sender: FileSender;
  readonly wasEmpty: boolean;
}

class FileImport {
  readonly line = new ProgressLine();
  readonly #files: readonly string[];
  readonly #force: boolean;
  readonly #skips: boolean;
  readonly #definition: MachineDefinition;
  readonly #clients: RespClient[] = [];
  readonly #survey = new FileSurvey();
  /** Data that were left out, as lines of the report. */
  readonly #left: string[] = [];
  readonly #indexes: SourceIndexes[] = [];
  #totalKeys = 0;

  constructor(files: readonly string[], force: boolean, skips: boolean, definition: MachineDefinition) {
    this.#definition = definition;
    this.#files = files;
    this.#force = force;
    this.#skips = skips;
  }

  /** Returns the report. */
  async into(target: RespAddress, isOnlyCheck: boolean): Promise<string> {
    const files = this.#files;
    const named = await this.#open(target);
    const databases = await databasesOf(named.sender.client);
    let only: LoadedFile | undefined;
    for (const file of files) {
      const loaded = await this.#load(file, databases);
      this.#survey.add(file, loaded);
      this.#indexes.push(loaded.indexes);
      this.#totalKeys += loaded.keys;
      for (const text of [...loaded.leftOut.map(leftOutText), ...loaded.remarks])
        this.#left.push(files.length === 1 ? text : `${file}: ${text}`);
      if (files.length === 1) only = loaded;
      else loaded.keyspace.abandon();
    }
    this.line.clear();
    for (const warning of this.#survey.warnings) process.stdout.write(`warning: ${warning}\n`);
    const parts = await ownersFor(this.#survey, target, named.sender.client);
    const receivers: Receiver[] = [];
    for (const { address } of parts) receivers.push(address === target ? named : await this.#open(address));
    if (isOnlyCheck)
      return `the check found no problem for the import of ${this.#totalKeys} keys. Nothing was sent${this.#skipped}`;
    const senders = receivers.map(({ sender }) => sender);
    const startedMs = performance.now();
    for (const file of files) {
      const loaded = only ?? (await this.#loadAgain(file, databases));
      await this.#send(loaded, senders, ownersOf(parts), startedMs);
      loaded.keyspace.abandon();
    }
    // The first shard passes its libraries on, so the others may have them already.
    for (const [place, sender] of senders.entries())
      await sender.sendFunctions(this.#survey.libraries, this.#force || place > 0);
    const what = only?.what ?? `${files.length} files, which have keys in ${this.#survey.slots.size} of ${SLOTS} slots`;
    return [await this.#report(receivers, what), ...(await this.#copyIndexes(named.sender.client))].join('\n');
  }

  /** Returns lines for the report. */
  async #copyIndexes(client: RespClient): Promise<string[]> {
    const lines: string[] = [];
    const copier = new IndexCopier(
      (args) => client.sendNow(args),
      (line) => lines.push(line),
    );
    if (this.#indexes.some(({ definitions }) => definitions.size > 0)) await client.ask('SELECT', 0);
    for (const indexes of this.#indexes) await copier.copy(indexes);
    return lines;
  }

  async #open(address: RespAddress): Promise<Receiver> {
    const client = await RespClient.connect(address);
    this.#clients.push(client);
    const before = await keysOf(client);
    if (before.size === 0 || this.#force) return { sender: new FileSender(client), wasEmpty: before.size === 0 };
    const where = [...before].map(([db, keys]) => `${keys} keys in database ${db}`).join(', ');
    throw new OperationalError(
      'CONFIG',
      `${client.address} is not empty (${where}); use --force to overwrite existing keys with those of the dump`,
    );
  }

  async #load(file: string, databases: number): Promise<LoadedFile> {
    const loaded = await load(file, databases, this.line, this.#definition);
    if (loaded.leftOut.length > 0 && !this.#skips) throw unsupported(file, loaded);
    return loaded;
  }

  async #loadAgain(file: string, databases: number): Promise<LoadedFile> {
    try {
      return await this.#load(file, databases);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      const text = `${file} has changed since it was checked, and only the files before it were sent`;
      throw new OperationalError(thrown.code, `${text}. Retry with --force`, { cause: thrown });
    }
  }

  /** `owners` has the place of each slot's sender. */
  async #send(
    { keyspace }: LoadedFile,
    senders: readonly FileSender[],
    owners: Uint16Array,
    startedMs: number,
  ): Promise<void> {
    const progress = (): string => {
      const keys = senders.reduce((sum, sender) => sum + sender.keys, 0);
      const bytes = senders.reduce((sum, sender) => sum + sender.bytes, 0);
      const rate = rateText(bytes, performance.now() - startedMs);
      return bar(keys, this.#totalKeys, `sent ${keys} of ${this.#totalKeys} keys`, rate);
    };
    try {
      for (const db of keyspace.visibleDatabases)
        for (let position = 0; position < db.size; position++) {
          keyspace.relieve();
          const h = db.at(position);
          const { bytes, start, end } = keyspace.keySpan(h);
          await senders[owners[keySlot(bytes, start, end)]!]!.sendKey(keyspace, db.number, h);
          this.line.show(progress);
        }
      for (const sender of senders) await sender.endFile();
    } catch (thrown) {
      // The first error is the one to report. Parts that stay are deleted after some minutes.
      await Promise.allSettled(senders.map((sender) => sender.abandon()));
      throw thrown;
    }
  }

  async #report(receivers: readonly Receiver[], what: string): Promise<string> {
    const counts = new Map<number, { sent: number; there: number }>();
    const wrong = new Set<number>();
    for (const { sender, wasEmpty } of receivers) {
      const there = await keysOf(sender.client);
      for (const [db, sent] of sender.sent) {
        const now = there.get(db) ?? 0;
        const others = counts.get(db) ?? { sent: 0, there: 0 };
        counts.set(db, { sent: others.sent + sent.count, there: others.there + now });
        if (now < sent.count - sent.expiredBy(Date.now()) || (wasEmpty && now > sent.count)) wrong.add(db);
      }
    }
    const table = tableText([
      ['database', this.#files.length === 1 ? 'in the file' : 'in the files', 'in the target'],
      ...[...counts].sort(([a], [b]) => a - b).map(([db, { sent, there }]) => [db, sent, there].map(String)),
    ]);
    if (wrong.size > 0) {
      throw new OperationalError(
        'PEER',
        `the dump was sent, but the counts differ in database ${[...wrong].join(', ')}; check whether another client ` +
          `wrote during the import, or whether maxmemory evicted keys\n${table}`,
      );
    }
    const keys = receivers.reduce((sum, { sender }) => sum + sender.keys, 0);
    const functions = this.#survey.libraries.length;
    return `imported ${keys} keys${functions === 0 ? '' : ` and ${functions} function libraries`} of ${what}\n${table}${this.#skipped}`;
  }

  get #skipped(): string {
    return this.#left.length === 0 ? '' : `\nskipped:${this.#left.map((text) => `\n  ${text}`).join('')}`;
  }

  close(): void {
    this.line.clear();
    for (const client of this.#clients) client.close();
  }
}
