// What an import by SCAN reads from both of its sides, and the walk over all keys of one server.
import { createHash } from 'node:crypto';
import type { Arg } from '../../../client/resp-client.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import type { KeyPage } from '../key-page.ts';

/** Key as DUMP returns it. */
export interface Dumped {
  readonly payload: Uint8Array;
  /** Unix time, or NO_EXPIRY. */
  readonly deadlineMs: number;
  /** Most by which two readings of the same deadline usually differ. 0 if the server states deadlines itself. */
  readonly slackMs: number;
}

/** Master of the source, or lane of the target. */
export interface KeyHolder {
  /** Returns the keys of each database that has any. */
  keyCounts(): Promise<ReadonlyMap<number, number>>;
  /** `process` is a `markOf`, and changes whenever earlier cursors become void. */
  scan(db: number, cursor: string, count: number): Promise<KeyPage & { readonly process: string }>;
}

const FINGERPRINT_DIGITS = 8;

/** Returns a digest that is short enough for a position. */
export const fingerprintOf = (text: string): string =>
  createHash('sha256').update(text).digest('hex').slice(0, FINGERPRINT_DIGITS);

export const NO_PROCESS = '0'.repeat(FINGERPRINT_DIGITS);

export interface WalkPlace {
  /** Process that gave the cursor. */
  readonly process: string;
  readonly db: number;
  readonly cursor: string;
  /** Keys before this place. SCAN may return a key twice, so this is only for progress. */
  readonly keys: number;
  readonly isDone: boolean;
}

export const WALK_START: WalkPlace = { process: NO_PROCESS, db: 0, cursor: '0', keys: 0, isDone: false };

/** Visits every key that exists from the walk's start to its end, in all databases. */
export class KeyWalk<Holder extends KeyHolder> {
  readonly holder: Holder;
  /** Moves only after a page has been visited, so a step that has failed can be repeated. */
  place: WalkPlace;

  constructor(holder: Holder, place = WALK_START) {
    this.holder = holder;
    this.place = place;
  }

  /** Visits the next page of about `count` keys. */
  async visitPage(count: number, visit: (db: number, keys: readonly Uint8Array[]) => Promise<void>): Promise<void> {
    const { db, cursor, keys } = this.place;
    const page = await this.holder.scan(db, cursor, count);
    const { process } = page;
    if (process !== this.place.process && (db !== 0 || cursor !== '0')) {
      this.place = WALK_START;
      return;
    }
    if (page.keys.length > 0) await visit(db, page.keys);
    const after = { process, db, cursor: page.cursor, keys: keys + page.keys.length, isDone: false };
    if (page.cursor !== '0') {
      this.place = after;
      return;
    }
    const [next] = [...(await this.holder.keyCounts()).keys()].filter((other) => other > db).sort((a, b) => a - b);
    this.place = next === undefined ? { ...after, isDone: true } : { ...after, db: next };
  }
}

export const sumOf = (numbers: Iterable<number>): number => [...numbers].reduce((sum, each) => sum + each, 0);

export const integerOf = (reply: RespValue | undefined): number | undefined =>
  reply?.kind === 'integer' ? Number(reply.value) : undefined;

/** Returns the commands whose replies `dumpedOf` reads, two for each key. */
export const dumpCommands = (keys: readonly Uint8Array[]): Arg[][] =>
  keys.flatMap((key) => [
    ['DUMP', key],
    ['PEXPIRETIME', key],
  ]);

/** Reply of PTTL and PEXPIRETIME for a key that does not exist. */
export const NO_KEY = -2;

/** Returns undefined if the key was missing at either command. */
export function dumpedOf(payload: RespValue, deadlineMs: number | undefined, slackMs = 0): Dumped | undefined {
  if (payload.kind !== 'bulk' || deadlineMs === undefined || deadlineMs === NO_KEY) return undefined;
  return { payload: payload.bytes, deadlineMs: Math.min(deadlineMs, Number.MAX_SAFE_INTEGER), slackMs };
}
