// Runs MIGRATE as a client of this node and of the target.
//
// Invariants:
// - A key is deleted here only if it is unchanged since it was sent: WATCH comes before DUMP, so EXEC deletes nothing
//   if it has changed. Then it is sent again.
// - A key that was sent but is gone when it should be sent again was deleted by a client: it is deleted on the target
//   too.
import { errorText } from '../base/errors.ts';
import { latin1Of } from '../base/latin1.ts';
import { streamWayTo, withLongBacklensAgain } from '../commands/dump/ambiguous-payloads.ts';
import type { Migration } from '../commands/keys/migration.ts';
import { lookupCurrent } from '../platform/names/lookups.ts';
import type { RespValue } from '../resp/reply-parser.ts';
import { errorOf, RespClient, type RespAddress, type Arg } from './resp-client.ts';

/** Keys moved together. If one changes, all must be sent again, each alone. */
const KEYS_PER_BATCH = 64;
/** Times that a constantly written key is sent before it stays here. */
const TRIES_MAX = 100;
const TOO_BUSY =
  'ERR a key was modified during every attempt to send it, so it stays here; the target has an older value ' +
  'of it, unless the target is a node of this cluster';
const CONNECT = 'IOERR error or timeout connecting to the client';
const READING = 'IOERR error or timeout reading to target instance';

/** Error that ends the migration; its message is the reply. */
class Ended extends Error {}

/** Returns the reply: OK, NOKEY or an error. */
export async function migrate(migration: Migration, own: RespAddress): Promise<string> {
  let mover: Mover | undefined;
  try {
    const source = await RespClient.connect(own);
    mover = new Mover(migration, source);
    return await mover.run();
  } catch (thrown) {
    if (thrown instanceof Ended) return thrown.message;
    return `ERR MIGRATE failed half-way: ${errorText(thrown)}`;
  } finally {
    mover?.close();
  }
}

class Mover {
  readonly #migration: Migration;
  readonly #source: RespClient;
  #target: RespClient | undefined;
  /** Keys that the target has received, in latin1. */
  readonly #sent = new Set<string>();
  /** First refusal of the target. Other keys are still moved. */
  #refusal: string | undefined;

  constructor(migration: Migration, source: RespClient) {
    this.#migration = migration;
    this.#source = source;
  }

  close(): void {
    this.#source.close();
    this.#target?.close();
  }

  async run(): Promise<string> {
    const { keys, db } = this.#migration;
    await this.#here(['SELECT', db]);
    const found = keys.length === 0 ? undefined : await this.#here(['EXISTS', ...keys]);
    if (found === undefined || (found.kind === 'integer' && found.value === 0n)) return 'NOKEY';
    this.#target = await this.#connect();
    for (let from = 0; from < keys.length; from += KEYS_PER_BATCH)
      await this.#move(keys.slice(from, from + KEYS_PER_BATCH));
    return this.#refusal ?? 'OK';
  }

  async #connect(): Promise<RespClient> {
    const { host, port, timeoutMs, credentials, targetDb } = this.#migration;
    // Keys are deleted here once they are sent, so they must not go to a server that had the name earlier.
    const address = { host, port: Number(port), password: '', lookup: lookupCurrent };
    const target = await RespClient.connect(address, timeoutMs).catch(() => {
      throw new Ended(CONNECT);
    });
    this.#target = target;
    const greetings: Arg[][] = [...(credentials.length === 0 ? [] : [['AUTH', ...credentials]]), ['SELECT', targetDb]];
    for (const reply of await this.#there(greetings.map((args) => target.send(args)))) {
      const error = errorOf(reply);
      if (error !== undefined) throw new Ended(refusalOf(error));
    }
    return target;
  }

  async #move(keys: readonly Uint8Array[]): Promise<void> {
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      const changed = await this.#attempt(keys);
      if (changed.length === 0) return;
      if (keys.length === 1) continue;
      for (const key of changed) await this.#move([key]);
      return;
    }
    throw new Ended(TOO_BUSY);
  }

  /** Sends the keys, and deletes them here if none has changed. Otherwise returns those to send again. */
  async #attempt(keys: readonly Uint8Array[]): Promise<readonly Uint8Array[]> {
    const { copies } = this.#migration;
    if (!copies) await this.#here(['WATCH', ...keys]);
    const target = this.#target!;
    const sending: Promise<RespValue>[] = [];
    const sent: Uint8Array[] = [];
    for (const key of keys) {
      const args = await this.#restoring(key);
      if (args === undefined) continue;
      const reply = target.send(args);
      // Errors are handled where the answer is awaited.
      reply.catch(() => undefined);
      sending.push(reply);
      sent.push(key);
      await this.#inTime(target.room());
    }
    const taken = (await this.#there(sending)).flatMap((reply, i) => {
      const error = errorOf(reply);
      if (error === undefined) return [sent[i]!];
      this.#refusal ??= refusalOf(error);
      return [];
    });
    if (copies) return [];
    if (taken.length === 0) {
      await this.#here(['UNWATCH']);
      return [];
    }
    for (const key of taken) this.#sent.add(latin1Of(key));
    // After TRYAGAIN, as after nil, nothing is deleted and the keys may have changed.
    const [, , deleted] = await this.#ask([['MULTI'], ['DEL', ...taken], ['EXEC']], 'TRYAGAIN ');
    return deleted?.kind === 'array' ? [] : taken;
  }

  /** Returns the command that gives the target this key's present state, if it needs one. */
  async #restoring(key: Uint8Array): Promise<readonly Arg[] | undefined> {
    const wasSent = this.#sent.has(latin1Of(key));
    const [dump, ttl] = await this.#ask([
      ['DUMP', key],
      ['PTTL', key],
    ]);
    const ttlMs = ttl?.kind === 'integer' ? Number(ttl.value) : -2;
    if (dump?.kind !== 'bulk' || ttlMs === -2) return wasSent ? ['DEL', key] : undefined;
    return [
      'RESTORE',
      key,
      ttlMs === -1 ? 0 : Math.max(1, ttlMs),
      await this.#forTarget(dump.bytes),
      ...(this.#migration.replaces || wasSent ? ['REPLACE'] : []),
    ];
  }

  /** DUMP gives some streams in a form that only Redis from 8.8 on takes. A target that can read the other gets that. */
  async #forTarget(payload: Uint8Array): Promise<Uint8Array> {
    const long = withLongBacklensAgain(payload);
    if (long === undefined) return payload;
    const [info] = await this.#there([this.#target!.send(['INFO', 'server'])]);
    return info?.kind === 'bulk' && streamWayTo(latin1Of(info.bytes)) === 'long' ? long : payload;
  }

  async #here(args: readonly Arg[]): Promise<RespValue> {
    return (await this.#ask([args]))[0]!;
  }

  /** Asks this node. An error ends the migration, unless it begins with `tolerated`. */
  async #ask(commands: readonly (readonly Arg[])[], tolerated?: string): Promise<RespValue[]> {
    const replies = commands.map((args) => this.#source.send(args));
    this.#source.flush();
    const answers = await Promise.all(replies);
    for (const answer of answers) {
      const error = errorOf(answer);
      if (error !== undefined && !(tolerated !== undefined && error.startsWith(tolerated))) throw new Ended(error);
    }
    return answers;
  }

  async #there(replies: readonly Promise<RespValue>[]): Promise<RespValue[]> {
    this.#target!.flush();
    const answers: RespValue[] = [];
    for (const reply of replies) answers.push(await this.#inTime(reply));
    return answers;
  }

  /** A large value may take long, as long as bytes keep moving. */
  async #inTime<T>(answer: Promise<T>): Promise<T> {
    const target = this.#target!;
    target.limitSilence(this.#migration.timeoutMs);
    try {
      return await answer;
    } catch {
      throw new Ended(READING);
    } finally {
      target.limitSilence(0);
    }
  }
}

const refusalOf = (error: string): string => `ERR Target instance replied with error: ${error}`;
