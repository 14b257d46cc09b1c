// An independent, simple model of the few commands that the workload uses. It keeps every version of every key, so it
// can tell what a read sees at any position.
//
// Position p is the state after the p-th record of the log. An entry without records counts as one record, because it
// advances log time.

import { SCRIPTS } from '../commands.ts';

interface Version {
  readonly position: number;
  readonly value: string | null;
  /** Log time, ms; −1 for none. */
  readonly deadlineMs: number;
}

export type Plain = string | number | null | Plain[];

/** Returns the model's key for a hash field. Lists are stored as their elements joined by commas, streams as their last id. */
const fieldKey = (hash: string, field: string): string => `${hash}.${field}`;
const isString = (key: string): boolean => !key.startsWith('q') && !key.includes('.');

/** Returns whether `unchanging` knows the write. */
export const mayChangeNothing = (args: readonly string[]): boolean =>
  ['DEL', 'PEXPIRE'].includes(args[0]!) || args[5] === 'NX' || args[1] === SCRIPTS.peek || args[1] === SCRIPTS.claim;

export class Model {
  readonly #keys = new Map<string, Version[]>();
  /** Log time at each position. */
  readonly #timeMs: number[] = [0];

  get position(): number {
    return this.#timeMs.length - 1;
  }

  /** The keys that hold strings. */
  get strings(): readonly string[] {
    return [...this.#keys.keys()].filter(isString);
  }

  /** Starts the next position, at this log time. Later changes belong to it. */
  advance(timeMs: number): void {
    this.#timeMs.push(Math.max(timeMs, this.#timeMs[this.position]!));
  }

  timeMs(position: number): number {
    return this.#timeMs[position]!;
  }

  /** The key as a read at `position` sees it, by log time `timeMs`. */
  value(key: string, position: number, timeMs: number): string | null {
    return this.#live(key, position, timeMs)?.value ?? null;
  }

  /** Returns the key's value as a record at the newest position sees it. */
  valueNow(key: string): string | null {
    return this.#liveNow(key)?.value ?? null;
  }

  /** Returns whether the key was written after `from` and up to `to`, or was there at `from` and is gone at `to`. */
  hasChanged(key: string, from: number, to: number): boolean {
    if (to <= from) return false;
    const versions = this.#keys.get(key) ?? [];
    for (let i = versions.length - 1; i >= 0 && versions[i]!.position > from; i--)
      if (versions[i]!.position <= to && versions[i]!.value !== null) return true;
    return this.value(key, from, this.timeMs(from)) !== null && this.value(key, to, this.timeMs(to)) === null;
  }

  #liveNow(key: string): Version | undefined {
    return this.#live(key, this.position, this.#timeMs[this.position]!);
  }

  #live(key: string, position: number, nowMs: number): Version | undefined {
    const version = this.#at(key, position);
    if (version === undefined || version.value === null) return undefined;
    return version.deadlineMs >= 0 && nowMs > version.deadlineMs ? undefined : version;
  }

  #at(key: string, position: number): Version | undefined {
    const versions = this.#keys.get(key);
    if (versions === undefined) return undefined;
    let low = 0;
    let high = versions.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (versions[middle]!.position <= position) low = middle + 1;
      else high = middle;
    }
    return versions[low - 1];
  }

  #put(key: string, value: string | null, deadlineMs: number): void {
    const versions = this.#keys.get(key);
    const version = { position: this.position, value, deadlineMs };
    if (versions === undefined) this.#keys.set(key, [version]);
    else versions.push(version);
  }

  /** Applies an expiry record, from the active cycle or from a read. */
  expire(key: string, deadlineMs: number, seenAtMs: number): void {
    if (key.startsWith('h') && !key.includes('.')) {
      for (const [field, versions] of this.#keys)
        if (field.startsWith(`${key}.`)) this.expire(field, versions.at(-1)!.deadlineMs, seenAtMs);
      return;
    }
    const version = this.#at(key, this.position);
    if (version === undefined || version.value === null || version.deadlineMs < 0 || version.deadlineMs !== deadlineMs)
      return;
    if (Math.max(this.#timeMs[this.position]!, seenAtMs) > deadlineMs) this.#put(key, null, -1);
  }

  /** Applies the leader's eviction record. */
  evict(key: string): void {
    if (key.startsWith('h')) {
      for (const [field, versions] of this.#keys)
        if (field.startsWith(`${key}.`) && versions.at(-1)!.value !== null) this.#put(field, null, -1);
    } else if (this.#keys.has(key)) {
      this.#put(key, null, -1);
    }
  }

  #add(key: string, amount: number): number {
    const live = this.#liveNow(key);
    const sum = Number(live?.value ?? '0') + amount;
    this.#put(key, String(sum), live?.deadlineMs ?? -1);
    return sum;
  }

  /** Takes the first element of a list; null: there is none. */
  pop(key: string): string | null {
    const value = this.valueNow(key);
    if (value === null) return null;
    const comma = value.indexOf(',');
    this.#put(key, comma < 0 ? null : value.slice(comma + 1), -1);
    return comma < 0 ? value : value.slice(0, comma);
  }

  /** Puts an element back at the head of a list. */
  putBack(key: string, element: string): void {
    const value = this.valueNow(key);
    this.#put(key, value === null ? element : `${element},${value}`, -1);
  }

  #script([, script, , first = '', second = '', third = '']: readonly string[]): Plain | undefined {
    if (script === SCRIPTS.add) return this.#add(first, Number(second));
    if (script === SCRIPTS.claim && this.valueNow(first) === null) this.#put(first, second, -1);
    if (script === SCRIPTS.claim || script === SCRIPTS.peek) return this.valueNow(first);
    if (script === SCRIPTS.regret) this.#add(first, Number(second));
    if (script !== SCRIPTS.move) return undefined;
    this.#add(first, -Number(third));
    return this.#add(second, Number(third));
  }

  /** Runs a write at the newest position. Returns its expected reply, or undefined if that cannot be known. */
  run(args: readonly string[]): Plain | undefined {
    const [name = '', key = '', argument = ''] = args;
    const nowMs = this.#timeMs[this.position]!;
    const live = this.#liveNow(key);
    switch (name.toUpperCase()) {
      case 'SET':
        if (args[5] === 'NX' && live !== undefined) return null;
        this.#put(key, argument, args[3] === 'PX' ? nowMs + Number(args[4]) : -1);
        return 'OK';
      case 'MSET':
        for (let i = 1; i + 1 < args.length; i += 2) this.#put(args[i]!, args[i + 1]!, -1);
        return 'OK';
      case 'INCRBY':
        return this.#add(key, Number(argument));
      case 'EVAL':
        return this.#script(args);
      // Only the large values get these two, and nobody reads those.
      case 'SETRANGE':
      case 'SETEX':
        return undefined;
      case 'ACL':
      case 'DEBUG':
        return 'OK';
      case 'RPUSH': {
        const value = live === undefined ? argument : `${live.value},${argument}`;
        this.#put(key, value, -1);
        return value.split(',').length;
      }
      case 'XADD':
        this.#put(key, argument, -1);
        return argument;
      case 'PUBLISH':
      case 'SPUBLISH':
        return 1;
      case 'BLPOP':
        return [key, this.pop(key)];
      case 'HSET': {
        const field = fieldKey(key, argument);
        const isNew = this.#liveNow(field) === undefined;
        this.#put(field, args[3]!, -1);
        return isNew ? 1 : 0;
      }
      case 'HPEXPIRE':
        return args.slice(5).map((name) => {
          const field = fieldKey(key, name);
          const version = this.#liveNow(field);
          if (version === undefined) return -2;
          this.#put(field, version.value, nowMs + Number(argument));
          return 1;
        });
      case 'APPEND': {
        const value = (live?.value ?? '') + argument;
        this.#put(key, value, live?.deadlineMs ?? -1);
        return value.length;
      }
      case 'PEXPIRE':
        if (live === undefined) return 0;
        this.#put(key, live.value, nowMs + Number(argument));
        return 1;
      case 'DEL': {
        let count = 0;
        for (const each of args.slice(1)) {
          if (this.#liveNow(each) === undefined) continue;
          this.#put(each, null, -1);
          count++;
        }
        return count;
      }
      case 'GET':
        return live?.value ?? null;
      default:
        throw new Error(`the model does not know ${name}`);
    }
  }

  /** Returns the reply of a write that changes nothing at `position`; undefined if it would. */
  unchanging(args: readonly string[], position: number, timeMs: number): Plain | undefined {
    const [name, script] = args;
    const value = this.value(args[name === 'EVAL' ? 3 : 1]!, position, timeMs);
    if (name === 'DEL' || name === 'PEXPIRE') return value === null ? 0 : undefined;
    if (name === 'SET') return args[5] === 'NX' && value !== null ? null : undefined;
    return script === SCRIPTS.peek || (script === SCRIPTS.claim && value !== null) ? value : undefined;
  }

  /** Returns the expected reply of a read at `position`. */
  read(args: readonly string[], position: number, timeMs = this.timeMs(position)): Plain {
    switch (args[0]) {
      case 'GET':
        return this.value(args[1]!, position, timeMs);
      case 'HGET':
        return this.value(fieldKey(args[1]!, args[2]!), position, timeMs);
      case 'LRANGE':
        return this.value(args[1]!, position, timeMs)?.split(',') ?? [];
      case 'MGET':
        return args.slice(1).map((key) => this.value(key, position, timeMs));
      case 'STRLEN':
        return this.value(args[1]!, position, timeMs)?.length ?? 0;
      case 'EXISTS':
        return args.slice(1).filter((key) => this.value(key, position, timeMs) !== null).length;
      default:
        throw new Error(`the model does not know ${args[0]}`);
    }
  }
}
