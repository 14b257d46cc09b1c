// Sends the keys of loaded files to one cluster as ordinary writes, and keeps count of what it must then have.
import { OperationalError } from '../../base/errors.ts';
import { errorOf, type RespClient, type Arg } from '../../client/resp-client.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { KeyCommands } from './key-commands.ts';

/** Longest import after which expired keys are still told from lost ones. */
const IMPORT_MS_MAX = 7 * 24 * 3_600_000;

/** Keys that were sent to one database. */
export class SentKeys {
  count = 0;
  /** Keys by the second of their deadline. */
  readonly #bySecond = new Map<number, number>();
  readonly #horizonMs = Date.now() + IMPORT_MS_MAX;

  add(deadlineMs: number): void {
    this.count++;
    if (deadlineMs === NO_EXPIRY || deadlineMs > this.#horizonMs) return;
    const second = Math.floor(deadlineMs / 1000);
    this.#bySecond.set(second, (this.#bySecond.get(second) ?? 0) + 1);
  }

  /** Returns how many may have expired. */
  expiredBy(nowMs: number): number {
    return [...this.#bySecond].reduce((sum, [second, keys]) => (second * 1000 <= nowMs ? sum + keys : sum), 0);
  }
}

export class FileSender {
  readonly client: RespClient;
  /** Sent keys by database. */
  readonly sent = new Map<number, SentKeys>();
  keys = 0;
  bytes = 0;
  #db = 0;
  /** Maker of commands for the file that is being sent. */
  #commands: KeyCommands | undefined;
  #failed: OperationalError | undefined;
  #last: Promise<unknown> = Promise.resolve();

  constructor(client: RespClient) {
    this.client = client;
  }

  /** All keys until `endFile` must be of this keyspace. */
  async sendKey(keyspace: Keyspace, db: number, h: Handle): Promise<void> {
    // A refused SELECT must keep the keys behind it out of the wrong database.
    if (db !== this.#db) await this.client.ask('SELECT', (this.#db = db));
    this.#commands ??= new KeyCommands(keyspace, (args) => this.client.sendNow(args), 1);
    for (const args of await this.#commands.of(h)) await this.#send(args);
    if (!this.sent.has(db)) this.sent.set(db, new SentKeys());
    this.sent.get(db)!.add(keyspace.expiryMs(h));
    this.keys++;
  }

  async endFile(): Promise<void> {
    await this.#drain();
    this.#commands = undefined;
  }

  /** Frees the parts of a value that was refused half-way. */
  async abandon(): Promise<void> {
    await this.#commands?.abandon();
  }

  async sendFunctions(sources: readonly string[], replaces: boolean): Promise<void> {
    for (const source of sources)
      await this.#send(['FUNCTION', 'LOAD', ...(replaces ? ['REPLACE'] : []), Buffer.from(source, 'latin1')]);
    await this.#drain();
  }

  async #drain(): Promise<void> {
    this.client.flush();
    await this.#last;
    if (this.#failed !== undefined) throw this.#failed;
  }

  /** Queues a command, and waits only while too many are unanswered. */
  async #send(args: readonly Arg[]): Promise<void> {
    const { client } = this;
    for (const arg of args) this.bytes += typeof arg === 'number' ? 8 : arg.length;
    const keyAt = args[0] === 'HOLDFAST' ? 2 : 1;
    const [command, name] = [args.slice(0, keyAt).join(' '), args[keyAt]];
    this.#last = client.send(args).then(
      (reply) => {
        const error = errorOf(reply);
        if (error === undefined || this.#failed !== undefined) return;
        const key = name instanceof Uint8Array ? JSON.stringify(Buffer.from(name).toString('latin1').slice(0, 64)) : '';
        this.#failed = new OperationalError(
          'PEER',
          `${client.address} answered ${command} ${key} with: ${error}; ${this.keys} keys had been ` +
            'sent. Fix the cause, then empty the target or retry with --force',
        );
      },
      (thrown: unknown) => {
        this.#failed ??= thrown as OperationalError;
      },
    );
    if (client.full) await client.room();
    if (this.#failed !== undefined) throw this.#failed;
  }
}
