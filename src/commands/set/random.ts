// Commands SPOP, SRANDMEMBER and SSCAN. Random samples use the order of members, the same on every node. SSCAN's cursor
// is that of SCAN (commands/keys-scan.ts); a packed set comes whole, as in Redis.
import { copyBytes } from '../../base/bytes.ts';
import { Encoding } from '../../store/keyspace/types.ts';
import { integerClamped } from '../arguments.ts';
import { drawDistinct, SAMPLE_SIZE_MAX, selectInOrder } from '../common/random-sample.ts';
import { searchSteps, Steps, visitMatch } from '../common/visits.ts';
import type { CommandContext } from '../context.ts';
import type { Arg } from '../effects/effects.ts';
import { eventThenDel } from '../effects/events.ts';
import { byHandler } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { invalidCursor, parseCursor, parseScanOptions, replyElements } from '../keys/scan.ts';
import { firstKeyIsAbsent } from '../no-change.ts';
import { family, ONE_KEY, type CommandSpec } from '../spec.ts';
import { isSet, lookupSet, replyEmptyArray, replyMember, replyMemberAt, replyNull, setsOf } from './values.ts';

const positiveRange = 'ERR value is out of range, must be positive';
const countRange = 'ERR value is out of range, value must between -9223372036854775807 and 9223372036854775807';

function memberOf(sets: ReturnType<typeof setsOf>): Uint8Array {
  const { bytes, start, end } = sets.member();
  return copyBytes(bytes, start, end);
}

/** Members that replicas get in one SREM. */
const MEMBERS_PER_SREM = 1000;

/** Propagates what SPOP removed. */
class TakenMembers {
  readonly #context: CommandContext;
  readonly #isPropagated: boolean;
  #args: Arg[] = [];

  /** `isPropagated`: replicas can't derive the members from the command. */
  constructor(context: CommandContext, isPropagated: boolean) {
    this.#context = context;
    this.#isPropagated = isPropagated && context.effects !== undefined;
  }

  add(sets: ReturnType<typeof setsOf>): void {
    if (!this.#isPropagated) return;
    this.#args.push(memberOf(sets));
    if (this.#args.length === MEMBERS_PER_SREM) this.end();
  }

  end(): void {
    if (this.#args.length === 0) return;
    const { args, effects } = this.#context;
    effects?.add(this.#context, ['SREM', args.view(1), ...this.#args]);
    this.#args = [];
  }
}

function handleSpop(context: CommandContext): void {
  const { args, db, keyspace, random, reply } = context;
  if (args.count > 3) return reply.error(Errors.syntax);
  const withCount = args.count === 3;
  const wanted = withCount ? integerClamped(args, 2) : 1;
  if (!(wanted >= 0)) return reply.error(positiveRange);
  const key = context.lookupWrite(1);
  if (key === 0) return withCount ? reply.set(0) : reply.null();
  if (!isSet(context, key)) return;
  if (wanted === 0) return reply.set(0);
  const sets = setsOf(keyspace);
  const size = sets.count(key);
  const count = Math.min(wanted, size);
  if (withCount) reply.set(count);
  context.dirty += count;
  const taken = new TakenMembers(context, count < size || !withCount);
  if (count === size) {
    for (sets.walk(key); sets.next();) {
      replyMember(context, sets);
      taken.add(sets);
    }
    taken.end();
    return db.remove(key);
  }
  sets.begin(db, key);
  for (let left = size; left > size - count; left--) {
    const position = random.below(left);
    replyMemberAt(context, sets, key, position);
    taken.add(sets);
    sets.removeAt(key, position);
  }
  sets.end(db, key);
  taken.end();
}

function handleSrandmember(context: CommandContext): void {
  const { args, keyspace, random, reply } = context;
  const sets = setsOf(keyspace);
  if (args.count === 2) {
    const key = lookupSet(context, replyNull);
    if (key !== 0) replyMemberAt(context, sets, key, random.below(sets.count(key)));
    return;
  }
  if (args.count > 3) return reply.error(Errors.syntax);
  const wanted = integerClamped(args, 2);
  if (Number.isNaN(wanted)) return reply.error(Errors.notInteger);
  if (args.integer64(2) === -(2n ** 63n)) return reply.error(countRange);
  const key = lookupSet(context, replyEmptyArray);
  if (key === 0) return;
  if (wanted < -SAMPLE_SIZE_MAX) return reply.error(Errors.outOfRange);
  const size = sets.count(key);
  reply.array(wanted < 0 ? -wanted : Math.min(wanted, size));
  if (wanted > 0 && wanted * 3 < size)
    return drawDistinct(random, wanted, size, (position) => replyMemberAt(context, sets, key, position));
  if (wanted > 0) {
    sets.walk(key);
    return selectInOrder(
      random,
      Math.min(wanted, size),
      size,
      () => sets.next(),
      () => replyMember(context, sets),
    );
  }
  if (context.isInScript) context.visit(-wanted * (Steps.lookup + searchSteps(context, key)));
  for (let left = -wanted; left > 0; left--) replyMemberAt(context, sets, key, random.below(size));
}

function handleSscan(context: CommandContext): void {
  const { args, keyspace, reply } = context;
  const cursor = parseCursor(context, 2);
  if (Number.isNaN(cursor)) return reply.error(invalidCursor);
  const key = context.lookupRead(1);
  if (key === 0) {
    reply.array(2);
    reply.bulkInteger(0);
    return reply.array(0);
  }
  if (!isSet(context, key)) return;
  const options = parseScanOptions(args, 'SSCAN', context.old);
  if (typeof options === 'string') return reply.error(options);
  const sets = setsOf(keyspace);
  const { pattern } = options;
  replyElements(context, sets, key, sets.encoding(key) !== Encoding.hashtable, cursor, options.count, () => {
    const { bytes, start, end } = sets.member();
    if (pattern !== 0 && !visitMatch(context, pattern, bytes, start, end)) return 0;
    reply.bulk(bytes, start, end);
    return 1;
  });
}

const command = family({ group: 'set', categories: ['set'], keys: ONE_KEY });

export const randomSetCommands: readonly CommandSpec[] = [
  command('spop', {
    usage: 'key [count]',
    arity: -2,
    flags: ['write', 'fast'],
    keyFlags: ['RW', 'access', 'delete'],
    since: '1.0.0',
    summary: 'Takes random members out of a set and returns them',
    complexity: 'O(N) where N is the number of members taken',
    grows: 'never',
    propagates: byHandler,
    events: eventThenDel('s', 'spop'),
    changesNothing: firstKeyIsAbsent,
    handler: handleSpop,
  }),
  command('srandmember', {
    usage: 'key [count]',
    arity: -2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '1.0.0',
    summary: 'Returns random members of a set',
    complexity: 'O(N) where N is the number of members returned',
    handler: handleSrandmember,
  }),
  command('sscan', {
    usage: 'key cursor [MATCH pattern] [COUNT count]',
    arity: -3,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    since: '2.8.0',
    summary: 'Returns members of a set, some at a time',
    complexity: 'O(1) for a call, O(N) for the whole walk',
    handler: handleSscan,
  }),
];
