// Change of field deadlines, begun at the first field that needs one. Fields are given by argument position; one past
// its deadline counts as missing.
import type { Handle } from '../../store/keyspace/database.ts';
import type { CommandContext } from '../context.ts';
import { Audience, type Effects, EVERYONE, type Arg } from '../effects/effects.ts';
import { fieldsAt } from '../effects/events.ts';
import type { Hashes } from './hashes.ts';
import { fieldArgs } from './propagation.ts';
import { findField, hashesOf } from './values.ts';

export class FieldChange {
  /** Any change may move the key's record. */
  key: Handle;
  readonly #context: CommandContext;
  readonly #hashes: Hashes;
  #isBegun = false;
  /** Event for subscribers. As in Redis, there is one for all fields. */
  #event: 'hexpire' | 'hpersist' | 'hdel' = 'hexpire';
  /** Argument positions of the changed fields, and their new deadline. A command makes one kind of change. */
  readonly #places: number[] = [];
  #deadlineMs = 0;

  constructor(context: CommandContext, key: Handle) {
    this.#context = context;
    this.#hashes = hashesOf(context.keyspace);
    this.key = key;
  }

  /** Returns 0 for no deadline, undefined for no such field. */
  deadline(i: number): number | undefined {
    return findField(this.#context, this.key, i) === undefined ? undefined : this.#hashes.foundDeadline();
  }

  /** Sets the deadline of an existing field. Deletes the field and returns false if that time has passed. */
  setDeadline(i: number, deadlineMs: number): boolean {
    if (deadlineMs <= this.#context.overMs) {
      this.remove(i);
      this.#context.keyspace.expiredFields++;
      return false;
    }
    this.#begin(i);
    this.key = this.#hashes.unpack(this.#context.db, this.key);
    this.#deadlineMs = deadlineMs;
    this.#set(i, deadlineMs);
    return true;
  }

  /** Removes the deadline of a field that has one. */
  persist(i: number): void {
    this.#begin(i);
    this.#event = 'hpersist';
    this.#set(i, 0);
  }

  /** Requires an existing field. */
  remove(i: number): void {
    const { args } = this.#context;
    this.#begin(i);
    this.#event = 'hdel';
    this.#hashes.remove(this.key, args.bytes, args.start(i), args.end(i));
  }

  /** Ends the change, and states it as the command's effect. */
  end(): void {
    const { args, effects } = this.#context;
    if (this.#isBegun && effects !== undefined) {
      const [key, fields] = [args.view(1), fieldArgs(args, this.#places)];
      if (this.#event === 'hexpire') effects.add(this.#context, ['HPEXPIREAT', key, this.#deadlineMs, ...fields]);
      else if (this.#event === 'hpersist') this.#statePersisted(effects, key, fields);
      else effects.add(this.#context, ['HDEL', key, ...fields.slice(2)]);
    }
    this.endUnstated(this.#places);
  }

  /** Redis gets HSET: as a replica that is behind, it ignores HPERSIST of a field whose old deadline has passed. */
  #statePersisted(effects: Effects, key: Uint8Array, fields: readonly Arg[]): void {
    const context = this.#context;
    effects.add(context, ['HPERSIST', key, ...fields], EVERYONE & ~Audience.redis);
    if ((effects.audience & Audience.redis) === 0) return;
    const pairs = this.#places.flatMap((i) => {
      const { bytes, start, end } = findField(context, this.key, i)!;
      return [context.args.view(i), bytes.subarray(start, end)];
    });
    effects.add(context, ['HSET', key, ...pairs], Audience.redis);
  }

  /** Ends the change of a command whose declaration states its effect. The event names these fields, if any. */
  endUnstated(named: readonly number[]): void {
    if (!this.#isBegun) return;
    const { args, db, effects } = this.#context;
    if (named.length > 0) effects?.notify(this.#context, this.key, 'h', this.#event, fieldsAt(args, named));
    if (this.#hashes.count(this.key) === 0) effects?.notify(this.#context, this.key, 'g', 'del');
    this.#hashes.end(db, this.key);
  }

  #set(i: number, deadlineMs: number): void {
    const { args } = this.#context;
    this.#hashes.setDeadline(this.key, args.bytes, args.start(i), args.end(i), deadlineMs);
  }

  #begin(i: number): void {
    this.#places.push(i);
    if (!this.#isBegun) this.key = this.#hashes.begin(this.#context.db, this.key);
    this.#isBegun = true;
    this.#context.dirty++;
  }
}
