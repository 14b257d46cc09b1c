// Scripts that EVALSHA finds: machine state that only the log changes. Those from SCRIPT LOAD stay until SCRIPT FLUSH.
// Of those known only from EVAL, the least recently used make room.
//
// What must hold: the outcome of EVALSHA depends on nothing else, so all of this is in the digest and in snapshots,
// also the order.
import { assert } from '../../base/assert.ts';
import { MiB } from '../../base/limits.ts';

/** Limits for scripts known only from EVAL. */
const PASSING_SCRIPTS_MAX = 500;
const PASSING_BYTES_MAX = 32 * MiB;
/** Limit for scripts from SCRIPT LOAD. */
export const LOADED_SCRIPT_BYTES_MAX = 256 * MiB;

/** Limit for a script or library. Every node compiles it, and serves no client meanwhile. */
export const SOURCE_BYTES_MAX = 2 * MiB;
export const sourceTooLong = `ERR a script or library may have ${SOURCE_BYTES_MAX / MiB} MiB: pass data as arguments`;

export interface KnownScript {
  /** SHA-1 in lower-case hex. */
  readonly sha: string;
  /** Bytes as latin1. */
  readonly source: string;
  isLoaded: boolean;
  /** Rises with every use. Only comparisons matter. */
  usedAt: number;
}

export type ScriptRecord = Pick<KnownScript, 'sha' | 'source' | 'isLoaded'>;

export class KnownScripts {
  readonly #bySha = new Map<string, KnownScript>();
  #uses = 0;
  #passing = 0;
  #passingBytes = 0;
  #loadedBytes = 0;
  /** Counter for INFO, and no part of the state. */
  evicted = 0;

  get size(): number {
    return this.#bySha.size;
  }

  get bytes(): number {
    return this.#passingBytes + this.#loadedBytes;
  }

  find(sha: string): KnownScript | undefined {
    return this.#bySha.get(sha);
  }

  use(script: KnownScript): void {
    script.usedAt = ++this.#uses;
  }

  /** Returns whether so many other scripts may have run since its last logged use that the next must be logged. */
  needsUse({ isLoaded, usedAt }: KnownScript): boolean {
    return !isLoaded && this.#uses - usedAt >= PASSING_SCRIPTS_MAX / 2;
  }

  /** Adds a script from EVAL. */
  add(sha: string, source: string): KnownScript {
    assert(!this.#bySha.has(sha), 'a script is known once');
    const script = { sha, source, isLoaded: false, usedAt: ++this.#uses };
    this.#bySha.set(sha, script);
    this.#passing++;
    this.#passingBytes += source.length;
    while (this.#passing > PASSING_SCRIPTS_MAX || this.#passingBytes > PASSING_BYTES_MAX) this.#dropOldest();
    return script;
  }

  #dropOldest(): void {
    let oldest: KnownScript | undefined;
    for (const script of this.#bySha.values()) {
      if (!script.isLoaded && (oldest === undefined || script.usedAt < oldest.usedAt)) oldest = script;
    }
    assert(oldest !== undefined, 'what is counted is there');
    this.#bySha.delete(oldest.sha);
    this.evicted++;
    this.#countPassing(oldest, -1);
  }

  #countPassing({ source }: KnownScript, by: 1 | -1): void {
    this.#passing += by;
    this.#passingBytes += by * source.length;
  }

  /** Adds a script from SCRIPT LOAD. Returns false if there is no room. */
  load(sha: string, source: string): boolean {
    const known = this.#bySha.get(sha);
    if (known?.isLoaded === true) return true;
    if (this.#loadedBytes + source.length > LOADED_SCRIPT_BYTES_MAX) return false;
    this.#loadedBytes += source.length;
    if (known === undefined) this.#bySha.set(sha, { sha, source, isLoaded: true, usedAt: ++this.#uses });
    else {
      this.#countPassing(known, -1);
      known.isLoaded = true;
    }
    return true;
  }

  clear(): void {
    this.#bySha.clear();
    this.#passing = this.#passingBytes = this.#loadedBytes = 0;
  }

  /** Least recently used first. */
  get records(): readonly ScriptRecord[] {
    return [...this.#bySha.values()]
      .sort((a, b) => a.usedAt - b.usedAt)
      .map(({ sha, source, isLoaded }) => ({ sha, source, isLoaded }));
  }

  restore(records: readonly ScriptRecord[]): void {
    this.clear();
    for (const { sha, source, isLoaded } of records) {
      if (isLoaded) this.load(sha, source);
      else this.add(sha, source);
    }
  }

  /** For the digest. */
  get text(): string {
    return this.records.map(({ sha, isLoaded }) => `script=${sha},${isLoaded};`).join('');
  }
}
