// Applies steps to a cluster in order and exactly once, whatever happens to connections and leaders. Each step is a
// transaction that also writes the import's position, and counts only if nothing else has written that since it was
// read.
//
// What must hold: if the outcome of a step is unknown, the cluster's position decides. A step still on its way can't be
// applied after its replacement, which has changed the watched key.
import { errorText, OperationalError } from '../../base/errors.ts';
import { errorOf, RespClient, textOf, type RespAddress, type Arg } from '../../client/resp-client.ts';
import { isPassingError } from '../../commands/errors.ts';
import { IMPORT_KEY } from '../../commands/keys/import-key.ts';
import { IMPORT_MS_MAX } from '../../commands/keys/importing.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { type ImportPosition, positionOf, positionText, shortText } from './import-position.ts';

/**
 * Recognizes errors that pass by themselves or once an operator has acted. Nothing was applied, or the position tells
 * whether it was. MOVED comes from a follower that forwards no writes; if slots have moved, the cut-over's watch ends
 * the import.
 */
const isPassing = (error: string): boolean => isPassingError(error, ['MOVED', 'NOREPLICAS', 'MASTERDOWN']);
const RETRY_MS = 100;
const CONNECT_MS_MAX = 3000;
/** Longest wait for a reply: a suspended node accepts requests and never replies. */
const SILENCE_MS_MAX = 30_000;

/** Approximate length of a command in a message. */
const PRINTED_MAX = 120;

const MULTI = commandFrame(['MULTI']);
const EXEC = commandFrame(['EXEC']);
const IMPORTED = commandFrame(['HOLDFAST', 'IMPORTED']);

export interface TargetEvents {
  /** Called with the reason for each wait. */
  waits(reason: string): void;
}

export class ExactlyOnce {
  readonly #events: TargetEvents;
  /**
   * Key with the position. Any other than IMPORT_KEY lies in a slot of this cluster and has room for many places;
   * IMPORT_KEY is then written too, since it keeps keys from expiring.
   */
  readonly #key: string;
  #isClosed = false;
  /** End of the last operation. They take turns, since `#seen` must have been read on the connection that watches it. */
  #turn: Promise<unknown> = Promise.resolve();
  /** Named node, and other members that it knows. */
  #addresses: readonly RespAddress[];
  #client: RespClient | undefined;
  /** Last position read from the cluster; the client watches it. */
  #seen: ImportPosition | undefined;
  /** Position after the last step known to be applied. */
  position: ImportPosition | undefined;

  private constructor(addresses: readonly RespAddress[], key: string, events: TargetEvents) {
    this.#key = key;
    this.#addresses = addresses;
    this.#events = events;
  }

  /** `addresses` are members; the first must answer. */
  static async open(addresses: readonly RespAddress[], key: string, events: TargetEvents): Promise<ExactlyOnce> {
    const target = new ExactlyOnce(addresses, key, events);
    const client = await RespClient.connect(addresses[0]!);
    try {
      await target.#readPosition(client);
    } catch (thrown) {
      client.close();
      throw thrown;
    }
    target.#client = client;
    target.position = target.#seen;
    return target;
  }

  /** Keys that the import keeps in database 0. */
  get ownKeys(): readonly string[] {
    return [...new Set([IMPORT_KEY, this.#key])];
  }

  /** Applies RESP commands as one transaction. `to` is the position after them; undefined ends the import. */
  apply(commands: readonly Uint8Array[], to: ImportPosition | undefined): Promise<void> {
    return this.#inTurn(() => this.#apply(commands, to));
  }

  #inTurn<Result>(operation: () => Promise<Result>): Promise<Result> {
    const result = this.#turn.then(operation);
    this.#turn = Promise.allSettled([result]);
    return result;
  }

  async #apply(commands: readonly Uint8Array[], to: ImportPosition | undefined): Promise<void> {
    const next = to && positionText(to);
    for (;;) {
      const client = await this.#connected();
      const seen = this.#seen && positionText(this.#seen);
      if (seen === next) break;
      if (seen !== (this.position && positionText(this.position))) throw this.#disturbed(client.address);
      try {
        client.limitSilence(SILENCE_MS_MAX);
        await this.#step(client, commands, to);
        client.limitSilence(0);
      } catch (thrown) {
        const isLost = client.closed;
        this.#leave(client);
        if (this.#isClosed || !(thrown instanceof Passing || isLost)) throw thrown;
        this.#events.waits(errorText(thrown));
        await pause();
      }
    }
    this.position = to;
  }

  /** Sends a command that may be repeated, until its reply is no passing error. */
  async ask(args: readonly Arg[]): Promise<RespValue> {
    return (await this.#inTurn(() => this.#insist([args])))[0]!;
  }

  /** Runs reads in a database, as the import sees it: with the keys that have expired. Rejects if one fails. */
  read(db: number, commands: ReadonlyArray<readonly Arg[]>): Promise<readonly RespValue[]> {
    return this.#inTurn(() => this.#read(db, commands));
  }

  async #read(db: number, commands: ReadonlyArray<readonly Arg[]>): Promise<readonly RespValue[]> {
    const queued = [['HOLDFAST', 'IMPORTED'], ['SELECT', db], ...commands, ['SELECT', 0]];
    // EXEC ends the watch, which the next step needs.
    const all = [['MULTI'], ...queued, ['EXEC'], ['WATCH', this.#key], ['GET', this.#key]];
    const replies = await this.#insist(all);
    const { address } = this.#client!;
    const demandNoError = (asked: ReadonlyArray<readonly Arg[]>, answers: readonly RespValue[]): void => {
      const at = answers.findIndex((answer) => errorOf(answer) !== undefined);
      if (at < 0) return;
      this.#leave(this.#client!);
      const command = printed(commandFrame(asked[at]!));
      throw new OperationalError('PEER', `${address} answered ${command} with: ${errorOf(answers[at]!)}`);
    };
    demandNoError(all, replies);
    this.#seen = positionOf(replies.at(-1));
    const outcome = replies.at(-3)!;
    if (outcome.kind !== 'array') throw this.#disturbed(address);
    demandNoError(queued, outcome.items);
    return outcome.items.slice(2, -1);
  }

  #disturbed(address: string): OperationalError {
    return new OperationalError(
      'CONFIG',
      `${address} is being imported into by another process, or was flushed during the import: its key ` +
        `${this.#key} is ${this.#seen === undefined ? 'gone' : positionText(this.#seen)}`,
    );
  }

  /** Returns each database's number of keys. INFO would be outdated on a node that has just come back. */
  async sizes(databases: number): Promise<number[]> {
    const asked = Array.from({ length: databases }, (_, db) => [['SELECT', db], ['DBSIZE']]).flat();
    const replies = await this.#inTurn(() => this.#insist([...asked, ['SELECT', 0]]));
    const error = replies.map(errorOf).find((each) => each !== undefined);
    if (error !== undefined)
      throw new OperationalError('PEER', `${this.#client!.address} answered DBSIZE with: ${error}`);
    return Array.from({ length: databases }, (_, db) => Number(textOf(replies[2 * db + 1]!)));
  }

  close(): void {
    this.#isClosed = true;
    this.#client?.close();
  }

  /** Sends commands that may be repeated, until no reply is a passing error. */
  async #insist(commands: ReadonlyArray<readonly Arg[]>): Promise<RespValue[]> {
    for (; ; await pause()) {
      const client = await this.#connected();
      try {
        client.limitSilence(SILENCE_MS_MAX);
        const asked = commands.map((args) => client.send(args));
        client.flush();
        const replies = await Promise.all(asked);
        client.limitSilence(0);
        const error = replies.map(errorOf).find((each) => each !== undefined && isPassing(each));
        if (error === undefined) return replies;
        this.#events.waits(`${client.address} answered: ${error}`);
        this.#leave(client);
      } catch (thrown) {
        if (!client.closed || this.#isClosed) throw thrown;
        this.#events.waits(errorText(thrown));
      }
    }
  }

  /** Tries once, and reads the position afterwards. */
  async #step(client: RespClient, commands: readonly Uint8Array[], to: ImportPosition | undefined): Promise<void> {
    const deadline = ['PXAT', Date.now() + IMPORT_MS_MAX];
    const remove = commandFrame(['DEL', ...this.ownKeys]);
    const store =
      to === undefined
        ? [remove]
        : this.ownKeys.map((key) =>
            commandFrame(['SET', key, key === this.#key ? positionText(to) : shortText(to), ...deadline]),
          );
    // The keys are deleted first, since SWAPDB among the commands would move them.
    const all = [IMPORTED, remove, ...commands, commandFrame(['SELECT', 0]), ...store];
    const began = client.sendParts([MULTI]);
    const queued = all.map((command) => client.sendParts([command]));
    const outcome = client.sendParts([EXEC]);
    const check = this.#readPosition(client);
    const replies = await Promise.all([began, ...queued, outcome, check.then(() => undefined)]);
    const refused = replies.slice(1, -2).findIndex((reply) => reply !== undefined && errorOf(reply) !== undefined);
    if (refused >= 0) {
      const thrown = problem(
        client,
        all[refused]!,
        errorOf(replies[refused + 1]!)!,
        'nothing of its transaction was applied. Fix the cause and run the same command to resume, or add ' +
          '--flush to copy all data again',
      );
      // Notes the refusal, so that --flush does not continue at the same command.
      if (!(thrown instanceof Passing) && this.#seen?.phase === 'following')
        await this.#note(client, { ...this.#seen, step: 1 });
      throw thrown;
    }
    const reply = replies.at(-2)!;
    const error = errorOf(reply);
    if (error !== undefined) throw problem(client, EXEC, error, 'nothing of the transaction was applied');
    if (reply.kind !== 'array') return;
    const failed = reply.items.findIndex((item) => errorWithin(item) !== undefined);
    if (failed < 0) return;
    // The rest of the step is applied, so no import may continue from here.
    if (this.#seen !== undefined) await this.#note(client, { ...this.#seen, phase: 'broken' });
    const { message } = problem(
      client,
      all[failed]!,
      errorWithin(reply.items[failed]!)!,
      'the source had applied it, so the data now differ: start again with --flush',
    );
    throw new OperationalError('PEER', message);
  }

  async #note(client: RespClient, position: ImportPosition): Promise<void> {
    await client.ask('SET', this.#key, positionText(position), 'PX', IMPORT_MS_MAX);
  }

  /** Watches and reads the position. */
  async #readPosition(client: RespClient): Promise<void> {
    const watch = commandFrame(['WATCH', this.#key]);
    const watched = client.sendParts([watch]);
    const value = client.send(['GET', this.#key]);
    client.flush();
    const replies: RespValue[] = await Promise.all([watched, value]);
    for (const reply of replies) {
      const error = errorOf(reply);
      if (error !== undefined) throw problem(client, watch, error, 'nothing was applied');
    }
    this.#seen = positionOf(replies[1]);
  }

  /** Closes the connection. The next one goes to another member first. */
  #leave(client: RespClient): void {
    this.#client = undefined;
    client.close();
    this.#addresses = [...this.#addresses.slice(1), this.#addresses[0]!];
  }

  async #connected(): Promise<RespClient> {
    if (this.#client !== undefined && !this.#client.closed) return this.#client;
    for (;;) {
      for (const address of this.#addresses) {
        if (this.#isClosed) throw new OperationalError('PEER', 'the import has ended');
        let client: RespClient | undefined;
        try {
          client = await RespClient.connect(address, CONNECT_MS_MAX);
          client.limitSilence(SILENCE_MS_MAX);
          await this.#readPosition(client);
          client.limitSilence(0);
          this.#client = client;
          return client;
        } catch (thrown) {
          client?.close();
          if (!(thrown instanceof OperationalError)) throw thrown;
          this.#events.waits(thrown.message);
        }
      }
      await pause();
    }
  }
}

/** Finds an error among the elements of a reply too: BF.MADD replies one for each item. */
const errorWithin = (reply: RespValue): string | undefined =>
  reply.kind === 'array' ? reply.items.map(errorOf).find((error) => error !== undefined) : errorOf(reply);

const pause = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, RETRY_MS));

/** Error after which another try makes sense. */
class Passing extends OperationalError {}

function problem(client: RespClient, command: Uint8Array, error: string, outcome: string): OperationalError {
  const text = `${client.address} answered ${printed(command)} with: ${error}`;
  return isPassing(error) ? new Passing('PEER', text) : new OperationalError('PEER', `${text}; ${outcome}`);
}

/** Returns the command's name and first arguments. */
export function printed(command: Uint8Array): string {
  const args = new Args();
  if (!parseRequestInto(args, command, 0, command.length)) return 'a command';
  let text = '';
  for (let i = 0; i < args.count; i++) {
    if (text.length > PRINTED_MAX) return `${text} …`;
    const arg = textOf({ kind: 'bulk', bytes: args.view(i) }).slice(0, 64);
    text += `${i === 0 ? '' : ' '}${/^[\w:.|{}-]+$/.test(arg) ? arg : JSON.stringify(arg)}`;
  }
  return text;
}
