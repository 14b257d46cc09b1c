// Runs `holdfast import FILE --to host:port`: loads a dump or append-only file of Redis, or a snapshot of Holdfast,
// into a cluster, as ordinary writes to a node's client port. The whole file is read and checked first, which takes as
// much memory as the data.
import { errorText, OperationalError } from '../base/errors.ts';
import { errorOf, RespClient, type Word } from '../client/resp-client.ts';
import { takeFlag } from '../platform/options.ts';
import { bar, ProgressLine, rateText, sizeText, tableText } from '../platform/terminal.ts';
import type { Database, Handle } from '../store/keyspace/database.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { leftOutText } from '../store/rdb/left-out.ts';
import { databasesOf, keysOf } from './live-server.ts';
import { KeyCommands } from './migration/key-commands.ts';
import { type LoadedFile, loadFile } from './migration/load-file.ts';
import { demandOwnSlots } from './migration/shard-target.ts';
import { takeTarget } from './target.ts';

export async function importDump(args: readonly string[]): Promise<void> {
  const words = [...args];
  const target = await takeTarget(words);
  const force = takeFlag(words, 'force');
  const skips = takeFlag(words, 'skip-unsupported');
  const [file, ...rest] = words;
  if (file === undefined || target === undefined || rest.length > 0) {
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast import FILE --to host:port [--askpass] [--tls ...] [--force] [--skip-unsupported]',
    );
  }
  const client = await RespClient.connect(target);
  const line = new ProgressLine();
  try {
    const before = await keysOf(client);
    if (before.size > 0 && !force) {
      const where = [...before].map(([db, keys]) => `${keys} keys in database ${db}`).join(', ');
      throw new OperationalError(
        'CONFIG',
        `${client.address} is not empty (${where}); use --force to overwrite existing keys with those of the dump`,
      );
    }
    const loaded = await load(file, await databasesOf(client), line);
    if (loaded.leftOut.length > 0 && !skips) throw unsupported(file, loaded);
    await demandOwnSlots(client, loaded.keyspace);
    const sender = new Sender(client, loaded, line);
    await sender.run();
    await sender.sendFunctions(loaded.functionLibraries, force);
    line.clear();
    process.stdout.write(`${await resultText(client, loaded, before.size === 0)}\n`);
  } finally {
    line.clear();
    client.close();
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

async function load(file: string, databases: number, line: ProgressLine): Promise<LoadedFile> {
  const startedMs = performance.now();
  try {
    return await loadFile(file, databases, (bytes, total) =>
      line.show(() => bar(bytes, total, `reading ${sizeText(bytes)}`, rateText(bytes, performance.now() - startedMs))),
    );
  } catch (thrown) {
    if (thrown instanceof OperationalError)
      throw new OperationalError(thrown.code, `${thrown.message}; nothing was sent`, { cause: thrown });
    if ((thrown as NodeJS.ErrnoException).code === undefined) throw thrown;
    throw new OperationalError('CONFIG', `${file} cannot be read: ${errorText(thrown)}; nothing was sent`, {
      cause: thrown,
    });
  }
}

class Sender {
  readonly #client: RespClient;
  readonly #keyspace: Keyspace;
  readonly #commands: KeyCommands;
  readonly #total: number;
  readonly #line: ProgressLine;
  readonly #startedMs = performance.now();
  #keys = 0;
  #bytes = 0;
  #failed: OperationalError | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(client: RespClient, { keyspace, keys }: LoadedFile, line: ProgressLine) {
    this.#client = client;
    this.#keyspace = keyspace;
    this.#commands = new KeyCommands(keyspace, (words) => client.sendNow(words));
    this.#total = keys;
    this.#line = line;
  }

  async run(): Promise<void> {
    try {
      for (const db of this.#keyspace.visibleDatabases) if (db.size > 0) await this.#sendDatabase(db);
      this.#client.flush();
      await this.#last;
      if (this.#failed !== undefined) throw this.#failed;
    } catch (thrown) {
      // The first error is the one to report. Parts that stay are deleted after some minutes.
      await this.#commands.abandon().catch(() => undefined);
      throw thrown;
    }
  }

  async sendFunctions(sources: readonly string[], replaces: boolean): Promise<void> {
    for (const source of sources) {
      this.#send(['FUNCTION', 'LOAD', ...(replaces ? ['REPLACE'] : []), Buffer.from(source, 'latin1')]);
      await this.#room();
    }
    this.#client.flush();
    await this.#last;
    if (this.#failed !== undefined) throw this.#failed;
  }

  async #sendDatabase(db: Database): Promise<void> {
    this.#send(['SELECT', db.number]);
    for (let position = 0; position < db.size; position++) {
      await this.#sendKey(db.at(position));
      this.#keys++;
      this.#line.show(() =>
        bar(
          this.#keys,
          this.#total,
          `sent ${this.#keys} of ${this.#total} keys`,
          rateText(this.#bytes, performance.now() - this.#startedMs),
        ),
      );
    }
  }

  async #sendKey(h: Handle): Promise<void> {
    for (const words of await this.#commands.of(h)) {
      this.#send(words);
      await this.#room();
    }
  }

  async #room(): Promise<void> {
    if (this.#client.full) await this.#client.room();
    if (this.#failed !== undefined) throw this.#failed;
  }

  #send(words: readonly Word[]): void {
    for (const word of words) this.#bytes += typeof word === 'number' ? 8 : word.length;
    const keyAt = words[0] === 'HOLDFAST' ? 2 : 1;
    const [command, name] = [words.slice(0, keyAt).join(' '), words[keyAt]];
    this.#last = this.#client.send(words).then(
      (reply) => {
        const error = errorOf(reply);
        if (error === undefined || this.#failed !== undefined) return;
        const key = name instanceof Uint8Array ? JSON.stringify(Buffer.from(name).toString('latin1').slice(0, 64)) : '';
        this.#failed = new OperationalError(
          'PEER',
          `${this.#client.address} answered ${command} ${key} with: ${error}; ${this.#keys} keys had been ` +
            'sent. Fix the cause, then empty the target or retry with --force',
        );
      },
      (thrown: unknown) => {
        this.#failed ??= thrown as OperationalError;
      },
    );
  }
}

async function resultText(
  client: RespClient,
  { functionLibraries, keys, keyspace, leftOut, remarks, what }: LoadedFile,
  wasEmpty: boolean,
): Promise<string> {
  const there = await keysOf(client);
  const rows: string[][] = [['database', 'in the file', 'in the target']];
  const wrong: number[] = [];
  const nowMs = Date.now();
  for (let number = 0; number < keyspace.databases; number++) {
    const db = keyspace.database(number);
    if (db.size === 0) continue;
    const now = there.get(number) ?? 0;
    rows.push([String(number), String(db.size), String(now)]);
    if (now < db.size - expiredBy(keyspace, db, nowMs) || (wasEmpty && now > db.size)) wrong.push(number);
  }
  if (wrong.length > 0) {
    throw new OperationalError(
      'PEER',
      `the dump was sent, but the counts differ in database ${wrong.join(', ')}; check whether another client ` +
        'wrote during the import, or whether maxmemory evicted keys\n' +
        `${tableText(rows)}`,
    );
  }
  const left = [...leftOut.map(leftOutText), ...remarks];
  const functions = functionLibraries.length;
  return `imported ${keys} keys${functions === 0 ? '' : ` and ${functions} function libraries`} of ${what}\n${tableText(rows)}${left.length === 0 ? '' : `\nskipped:\n${left.map((line) => `  ${line}`).join('\n')}`}`;
}

function expiredBy(keyspace: Keyspace, db: Database, nowMs: number): number {
  let count = 0;
  for (let position = 0; position < db.size; position++) {
    const expiryMs = keyspace.expiryMs(db.at(position));
    if (expiryMs !== -1 && expiryMs <= nowMs) count++;
  }
  return count;
}
