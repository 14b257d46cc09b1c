// Applies steps to a cluster in order and exactly once, whatever happens to connections and leaders. Each step is a
// transaction that also writes the import's position, and counts only if nothing else has written that since it was
// read.
//
// What must hold: if the outcome of a step is unknown, the cluster's position decides. A step still on its way can't be
// applied after its replacement, which has changed the watched key.
import { errorText, OperationalError } from '../../base/errors.ts';
import { IMPORT_KEY, IMPORT_MS_MAX } from '../../commands/importing.ts';
import { errorOf, RespClient, textOf, type RespAddress, type Word } from '../../node/resp-client.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { type ImportPosition, positionOf, positionText } from './import-position.ts';

/**
 * Errors that pass by themselves or once an operator has acted. Nothing was applied, or the position tells whether it
 * was.
 */
const PASSING = /^(UNCERTAIN|CLUSTERDOWN|LOADING|MISCONF|TRYAGAIN|NOREPLICAS|MASTERDOWN) /;
const RETRY_MS = 100;
const CONNECT_MS_MAX = 3000;
/** Longest wait for a reply: a suspended node accepts requests and never replies. */
const SILENCE_MS_MAX = 30_000;

/** Approximate length of a command in a message. */
const PRINTED_MAX = 120;

const MULTI = commandFrame(['MULTI']);
const EXEC = commandFrame(['EXEC']);
const IMPORTED = commandFrame(['HOLDFAST', 'IMPORTED']);
const WATCH = commandFrame(['WATCH', IMPORT_KEY]);
const GET = commandFrame(['GET', IMPORT_KEY]);
const DELETE = commandFrame(['DEL', IMPORT_KEY]);

export interface TargetEvents {
  /** Called with the reason for each wait. */
  waits(reason: string): void;
}

export class ExactlyOnce {
  readonly #events: TargetEvents;
  /** Named node, and other members that it knows. */
  #addresses: readonly RespAddress[];
  #client: RespClient | undefined;
  /** Last position read from the cluster; the client watches it. */
  #seen: ImportPosition | undefined;
  /** Position after the last step known to be applied. */
  position: ImportPosition | undefined;

  private constructor(addresses: readonly RespAddress[], events: TargetEvents) {
    this.#addresses = addresses;
    this.#events = events;
  }

  /** `addresses` are members; the first must answer. */
  static async open(addresses: readonly RespAddress[], events: TargetEvents): Promise<ExactlyOnce> {
    const target = new ExactlyOnce(addresses, events);
    const client = await RespClient.connect(addresses[0]!);
    await target.#look(client);
    target.#client = client;
    target.position = target.#seen;
    return target;
  }

  /** Applies RESP commands as one transaction. `to` is the position after them; undefined ends the import. */
  async apply(commands: readonly Uint8Array[], to: ImportPosition | undefined): Promise<void> {
    const next = to && positionText(to);
    for (;;) {
      const client = await this.#connected();
      const seen = this.#seen && positionText(this.#seen);
      if (seen === next) break;
      if (seen !== (this.position && positionText(this.position))) {
        throw new OperationalError(
          'CONFIG',
          `${client.address} is being imported into by another process, or was flushed during the import: its ` +
            `key ${IMPORT_KEY} is ${seen ?? 'gone'}`,
        );
      }
      try {
        client.limitSilence(SILENCE_MS_MAX);
        await this.#step(client, commands, next);
        client.limitSilence(0);
      } catch (thrown) {
        this.#client = undefined;
        client.close();
        if (!(thrown instanceof Passing) && !client.closed) throw thrown;
        this.#events.waits(errorText(thrown));
        await pause();
      }
    }
    this.position = to;
  }

  /** Sends a command that may be repeated, until its reply is no passing error. */
  async ask(words: readonly Word[]): Promise<RespValue> {
    for (; ; await pause()) {
      const client = await this.#connected();
      try {
        client.limitSilence(SILENCE_MS_MAX);
        const asked = client.send(words);
        client.flush();
        const reply = await asked;
        client.limitSilence(0);
        const error = errorOf(reply);
        if (error === undefined || !PASSING.test(error)) return reply;
        this.#events.waits(`${client.address} answered: ${error}`);
      } catch (thrown) {
        if (!client.closed) throw thrown;
        this.#events.waits(errorText(thrown));
      }
    }
  }

  /** Returns each database's number of keys. INFO would be outdated on a node that has just come back. */
  async sizes(databases: number): Promise<number[]> {
    const client = await this.#connected();
    const sizes: RespValue[] = [];
    for (let db = 0; db < databases; db++) {
      await client.ask('SELECT', db);
      sizes.push(await client.ask('DBSIZE'));
    }
    await client.ask('SELECT', 0);
    return sizes.map((size) => Number(textOf(size)));
  }

  close(): void {
    this.#client?.close();
  }

  /** Tries once, and reads the position afterwards. */
  async #step(client: RespClient, commands: readonly Uint8Array[], next: string | undefined): Promise<void> {
    const position =
      next === undefined ? DELETE : commandFrame(['SET', IMPORT_KEY, next, 'PXAT', Date.now() + IMPORT_MS_MAX]);
    // The key is deleted first, since SWAPDB among the commands would move it.
    const all = [IMPORTED, DELETE, ...commands, commandFrame(['SELECT', 0]), position];
    const began = client.sendParts([MULTI]);
    const queued = all.map((command) => client.sendParts([command]));
    const outcome = client.sendParts([EXEC]);
    const look = this.#look(client);
    const replies = await Promise.all([began, ...queued, outcome, look.then(() => undefined)]);
    const refused = replies.slice(1, -2).findIndex((reply) => reply !== undefined && errorOf(reply) !== undefined);
    if (refused >= 0) {
      const thrown = fault(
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
    if (error !== undefined) throw fault(client, EXEC, error, 'nothing of the transaction was applied');
    if (reply.kind !== 'array') return;
    const failed = reply.items.findIndex((item) => errorWithin(item) !== undefined);
    if (failed < 0) return;
    // The rest of the step is applied, so no import may continue from here.
    if (this.#seen !== undefined) await this.#note(client, { ...this.#seen, phase: 'broken' });
    const { message } = fault(
      client,
      all[failed]!,
      errorWithin(reply.items[failed]!)!,
      'the source had applied it, so the data now differ: start again with --flush',
    );
    throw new OperationalError('PEER', message);
  }

  async #note(client: RespClient, position: ImportPosition): Promise<void> {
    await client.ask('SET', IMPORT_KEY, positionText(position), 'PX', IMPORT_MS_MAX);
  }

  /** Watches and reads the position. */
  async #look(client: RespClient): Promise<void> {
    const watched = client.sendParts([WATCH]);
    const value = client.sendParts([GET]);
    client.flush();
    const replies: RespValue[] = await Promise.all([watched, value]);
    for (const reply of replies) {
      const error = errorOf(reply);
      if (error !== undefined) throw fault(client, WATCH, error, 'nothing was applied');
    }
    this.#seen = positionOf(replies[1]);
  }

  async #connected(): Promise<RespClient> {
    if (this.#client !== undefined && !this.#client.closed) return this.#client;
    for (;;) {
      for (const address of this.#addresses) {
        let client: RespClient | undefined;
        try {
          client = await RespClient.connect(address, CONNECT_MS_MAX);
          client.limitSilence(SILENCE_MS_MAX);
          await this.#look(client);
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

function fault(client: RespClient, command: Uint8Array, error: string, outcome: string): OperationalError {
  const text = `${client.address} answered ${printed(command)} with: ${error}`;
  return PASSING.test(error) ? new Passing('PEER', text) : new OperationalError('PEER', `${text}; ${outcome}`);
}

/** Returns the command's name and first arguments. */
function printed(command: Uint8Array): string {
  const args = new Args();
  if (!parseRequestInto(args, command, 0, command.length)) return 'a command';
  let text = '';
  for (let i = 0; i < args.count; i++) {
    if (text.length > PRINTED_MAX) return `${text} …`;
    const word = textOf({ kind: 'bulk', bytes: args.view(i) }).slice(0, 64);
    text += `${i === 0 ? '' : ' '}${/^[\w:.|{}-]+$/.test(word) ? word : JSON.stringify(word)}`;
  }
  return text;
}
