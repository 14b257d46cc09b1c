// Unions, intersections and differences of sets. Intersections look up the smallest set's members in the others; all
// other results are built in a draft outside the JavaScript heap.
import type { Handle } from '../../store/keyspace/database.ts';
import { integerClamped } from '../arguments.ts';
import { changeSteps, lookupSteps, searchSteps, Steps } from '../common/visits.ts';
import { WorkingMemory } from '../common/working-memory.ts';
import type { CommandContext } from '../context.ts';
import { storeEvents } from '../effects/events.ts';
import { wholeKeys } from '../effects/propagation.ts';
import { Errors } from '../errors.ts';
import { resultOf } from '../growth/algebra.ts';
import type { Bound } from '../growth/gauge.ts';
import { SET_MEMBER_BYTES } from '../growth/sizes.ts';
import { ALL_KEYS, family, NO_KEYS, type CommandSpec } from '../spec.ts';
import type { SetDraft } from './set-draft.ts';
import { isSet, replyMember, setsOf } from './values.ts';

const noKeys = 'ERR numkeys should be greater than 0';
const tooManyKeys = "ERR Number of keys can't be greater than number of args";
const negativeLimit = "ERR LIMIT can't be negative";

type Operation = 'union' | 'inter' | 'diff';
type Visit = (bytes: Uint8Array, start: number, end: number) => void;

/** Returns the sets at arguments [from, to), 0 for a missing key. Replies WRONGTYPE if one is no set. */
function openSources(context: CommandContext, from: number, to: number): Handle[] | undefined {
  const sources: Handle[] = [];
  for (let i = from; i < to; i++) {
    const key = context.lookupRead(i);
    if (key !== 0 && !isSet(context, key)) return undefined;
    sources.push(key);
  }
  return sources;
}

function has(context: CommandContext, set: Handle, bytes: Uint8Array, start: number, end: number): boolean {
  if (context.isInScript) context.visit(lookupSteps(end - start) + searchSteps(context, set));
  return setsOf(context.keyspace).has(set, bytes, start, end);
}

/** Returns a function that adds members to the draft. */
function addingTo(context: CommandContext, draft: SetDraft): Visit {
  const working = new WorkingMemory(context.workingLimit);
  let takenBytes = 0;
  return (bytes, start, end) => {
    context.visit(changeSteps(end - start));
    if (draft.add(bytes, start, end)) working.need((takenBytes += end - start + SET_MEMBER_BYTES));
  };
}

/** Visits up to `limit` common members. */
function intersect(context: CommandContext, sources: readonly Handle[], limit: number, visit: Visit): void {
  if (sources.includes(0)) return;
  const sets = setsOf(context.keyspace);
  const [smallest, ...others] = [...new Set(sources)].sort((a, b) => sets.count(a) - sets.count(b));
  let left = limit;
  for (sets.walk(smallest!); left > 0 && sets.next();) {
    const { bytes, start, end } = sets.member();
    context.visit(Steps.element);
    if (!others.every((other) => has(context, other, bytes, start, end))) continue;
    visit(bytes, start, end);
    left--;
  }
}

function addAll(context: CommandContext, source: Handle, visit: Visit): void {
  if (source === 0) return;
  const sets = setsOf(context.keyspace);
  for (sets.walk(source); sets.next();) {
    const { bytes, start, end } = sets.member();
    visit(bytes, start, end);
  }
}

/** Looks up the first source's members in the others, or removes theirs from a copy, whichever is less work. */
function subtract(context: CommandContext, sources: readonly Handle[], into: SetDraft): void {
  const [first, ...rest] = sources;
  if (first === undefined || first === 0 || rest.includes(first)) return;
  const sets = setsOf(context.keyspace);
  const add = addingTo(context, into);
  const others = rest.filter((other) => other !== 0);
  const size = sets.count(first);
  const total = others.reduce((sum, other) => sum + sets.count(other), 0);
  if (size * others.length <= size + total) {
    addAll(context, first, (bytes, start, end) => {
      if (!others.some((other) => has(context, other, bytes, start, end))) add(bytes, start, end);
    });
    return;
  }
  addAll(context, first, add);
  for (const other of others)
    addAll(context, other, (bytes, start, end) => {
      context.visit(lookupSteps(end - start));
      into.remove(bytes, start, end);
    });
}

function gather(context: CommandContext, operation: Operation, sources: readonly Handle[]): void {
  const { draft } = setsOf(context.keyspace);
  const add = addingTo(context, draft);
  try {
    if (operation === 'inter') intersect(context, sources, Infinity, add);
    else if (operation === 'diff') subtract(context, sources, draft);
    else for (const source of sources) addAll(context, source, add);
  } finally {
    draft.finish();
  }
}

function handleReply(context: CommandContext, operation: Operation): void {
  const { args, db, reply } = context;
  const sets = setsOf(context.keyspace);
  const sources = openSources(context, 1, args.count);
  if (sources === undefined) return;
  if (operation === 'inter') {
    const arrayAt = reply.beginArray();
    let count = 0;
    intersect(context, sources, Infinity, (bytes, start, end) => {
      reply.bulk(bytes, start, end);
      count++;
    });
    return reply.endSet(arrayAt, count);
  }
  const { draft } = sets;
  draft.begin(db, args.bytes, 0, 0);
  try {
    gather(context, operation, sources);
    reply.set(sets.count(draft.handle));
    for (sets.walk(draft.handle); sets.next();) replyMember(context, sets);
  } finally {
    draft.drop();
  }
}

function handleStore(context: CommandContext, operation: Operation): void {
  const { args, db, reply } = context;
  const sets = setsOf(context.keyspace);
  const sources = openSources(context, 2, args.count);
  if (sources === undefined) return;
  const { draft } = sets;
  draft.begin(db, args.bytes, args.start(1), args.end(1));
  try {
    gather(context, operation, sources);
    const count = sets.count(draft.handle);
    const old = context.lookupWrite(1);
    if (old !== 0) db.remove(old);
    if (old !== 0 || count > 0) context.dirty++;
    if (count > 0) sets.keep(draft, db, args.bytes, args.start(1), args.end(1), context.settings);
    reply.integer(count);
  } finally {
    draft.drop();
  }
}

const storing =
  (operation: Operation): Bound =>
  (gauge) =>
    resultOf(gauge, operation, 2, gauge.args.count).storedBytes(gauge, SET_MEMBER_BYTES);

function handleSintercard(context: CommandContext): void {
  const { args, reply } = context;
  const keys = integerClamped(args, 1);
  if (!(keys > 0)) return reply.error(noKeys);
  if (keys > args.count - 2) return reply.error(tooManyKeys);
  let limit = Infinity;
  for (let i = 2 + keys; i < args.count; i += 2) {
    if (!args.is(i, 'LIMIT') || i + 1 === args.count) return reply.error(Errors.syntax);
    limit = integerClamped(args, i + 1);
    if (!(limit >= 0)) return reply.error(negativeLimit);
    if (limit === 0) limit = Infinity;
  }
  const sources = openSources(context, 2, 2 + keys);
  if (sources === undefined) return;
  let count = 0;
  intersect(context, sources, limit, () => count++);
  reply.integer(count);
}

const ofAll = 'O(N) where N is the number of members of all sets';
const ofSmallest = 'O(N*M) where N is the size of the smallest set and M the number of sets';

const command = family({ group: 'set', categories: ['set'], keys: ALL_KEYS, since: '1.0.0' });

export const setAlgebraCommands: readonly CommandSpec[] = [
  command('sunion', {
    usage: 'key...',
    arity: -2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the members of any of several sets',
    complexity: ofAll,
    handler: (context) => handleReply(context, 'union'),
  }),
  command('sinter', {
    usage: 'key...',
    arity: -2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the members that several sets have in common',
    complexity: ofSmallest,
    handler: (context) => handleReply(context, 'inter'),
  }),
  command('sdiff', {
    usage: 'key...',
    arity: -2,
    flags: ['readonly'],
    keyFlags: ['RO', 'access'],
    summary: 'Returns the members of the first set that no other has',
    complexity: ofAll,
    handler: (context) => handleReply(context, 'diff'),
  }),
  command('sunionstore', {
    usage: 'destination:key key...',
    arity: -3,
    flags: ['write', 'denyoom'],
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    summary: 'Stores the members of any of several sets at a key',
    complexity: ofAll,
    grows: storing('union'),
    propagates: wholeKeys,
    events: storeEvents('s', 'sunionstore'),
    handler: (context) => handleStore(context, 'union'),
  }),
  command('sinterstore', {
    usage: 'destination:key key...',
    arity: -3,
    flags: ['write', 'denyoom'],
    // Redis says RW, though the key is overwritten.
    keyFlags: ['RW', 'update', '/', 'RO', 'access'],
    summary: 'Stores the members that several sets have in common at a key',
    complexity: ofSmallest,
    grows: storing('inter'),
    propagates: wholeKeys,
    events: storeEvents('s', 'sinterstore'),
    handler: (context) => handleStore(context, 'inter'),
  }),
  command('sdiffstore', {
    usage: 'destination:key key...',
    arity: -3,
    flags: ['write', 'denyoom'],
    keyFlags: ['OW', 'update', '/', 'RO', 'access'],
    summary: 'Stores the members of the first set that no other has at a key',
    complexity: ofAll,
    grows: storing('diff'),
    propagates: wholeKeys,
    events: storeEvents('s', 'sdiffstore'),
    handler: (context) => handleStore(context, 'diff'),
  }),
  command('sintercard', {
    usage: 'numkeys key... [LIMIT limit:int]',
    arity: -3,
    flags: ['readonly', 'movablekeys'],
    keys: NO_KEYS,
    keysCountedAt: 1,
    keyFlags: ['RO', 'access'],
    since: '7.0.0',
    summary: 'Returns how many members several sets have in common',
    complexity: ofSmallest,
    handler: handleSintercard,
  }),
];
