// FT.SUGADD, FT.SUGDEL, FT.SUGGET and FT.SUGLEN, with the replies of RediSearch.
import { formatDouble } from '../../../base/double.ts';
import { MiB } from '../../../base/limits.ts';
import { exactStrtod } from '../../../base/strtod.ts';
import { integerClamped, printed, spanAt } from '../../../commands/arguments.ts';
import { cutError } from '../../../commands/common/cuts.ts';
import { replyLatin1 } from '../../../commands/common/reply-forms.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { onlyNewEvent } from '../../../commands/effects/events.ts';
import { asSent } from '../../../commands/effects/propagation.ts';
import { Errors, wrongArity } from '../../../commands/errors.ts';
import type { Gauge } from '../../../commands/growth/gauge.ts';
import { SPLIT_BYTES, tableGainBytes } from '../../../commands/growth/sizes.ts';
import { type CommandSpec, family, type Handler, ONE_KEY } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';
import type { ByteSpan, Handle } from '../../../store/keyspace/types.ts';
import { complete } from './complete.ts';
import { type Dictionaries, SUGGESTIONS_TYPE } from './dictionaries.ts';
import { PAYLOAD_BYTES_MAX, textIn } from './dictionary.ts';

/** Redis's limit and default. */
const [PREFIX_BYTES_MAX, COMPLETIONS_DEFAULT] = [200, 5];
/** Most completions in a reply, which are ranked on the heap. */
const COMPLETIONS_MAX = 500_000;
/** TRIM leaves out the completions whose score is this many times below the best. */
const TRIM_FACTOR = 10;
/** Steps of a script in a unit of WorkBudget. */
const STEPS_PER_UNIT = 8;
const TOO_MUCH = 'ERR too much work on suggestions for one transaction or script';
const NO_PAYLOAD: ByteSpan = { bytes: new Uint8Array(0), start: 0, end: 0 };

/** Gets the command's key, which is 0 or a dictionary. */
type OnKey = (context: CommandContext, dictionaries: Dictionaries, key: Handle) => void;

/** Counts work that is done. Once a record has spent its budget, its next command on a dictionary is refused. */
function pay(context: CommandContext, steps: number): void {
  context.visit(steps);
  context.work.spend(Math.ceil(steps / STEPS_PER_UNIT));
}

const onKey =
  (lookup: 'lookupRead' | 'lookupWrite', handle: OnKey): Handler =>
  (context) => {
    const { keyspace, reply } = context;
    const key = context[lookup](1);
    if (key !== 0 && keyspace.type(key) !== SUGGESTIONS_TYPE) reply.error(Errors.wrongType);
    else if (!context.work.begin(context).spend(1)) reply.error(cutError(context, TOO_MUCH));
    else handle(context, keyspace.values(SUGGESTIONS_TYPE) as Dictionaries, key);
  };

const shown = (args: Args, i: number): string => printed(args, i).slice(0, 128);

/** Returns errors as text. */
function additionIn(args: Args): { score: number; increments: boolean; payload: ByteSpan | undefined } | string {
  if (args.count > 7) return wrongArity('ft.sugadd');
  let [increments, payload]: [boolean, ByteSpan | undefined] = [false, undefined];
  for (let i = 4; i < args.count; i++) {
    if (args.is(i, 'INCR')) increments = true;
    else if (!args.is(i, 'PAYLOAD')) return `ERR Unknown argument \`${shown(args, i)}\``;
    else if (++i === args.count) return 'ERR Invalid payload: Expected an argument, but none provided';
    else if (args.length(i) > PAYLOAD_BYTES_MAX)
      return `ERR Payload too large: it may have ${PAYLOAD_BYTES_MAX / MiB} MiB`;
    else if (args.length(i) > 0) payload = spanAt(args, i);
  }
  const score = args.length(3) === 0 ? NaN : Math.fround(exactStrtod(args.bytes, args.start(3), args.end(3)));
  return Number.isNaN(score) ? 'ERR invalid score' : { score, increments, payload };
}

const length: OnKey = ({ reply }, dictionaries, key) => reply.integer(key === 0 ? 0 : dictionaries.count(key));

/** Like Redis, ignores a score of 0, and a text that is empty or too long. */
const add: OnKey = (context, dictionaries, key) => {
  const { args, db, reply } = context;
  const addition = additionIn(args);
  if (typeof addition === 'string') return reply.error(addition);
  const text = textIn(spanAt(args, 2));
  if (text === undefined || addition.score === 0) return length(context, dictionaries, key);
  const before = key === 0 ? undefined : dictionaries.open(key);
  const entry = before?.find(text) ?? 0;
  const old = entry === 0 ? undefined : before!.suggestionOf(entry);
  pay(context, before?.steps ?? 0);
  const weight = addition.score + (addition.increments ? (old?.weight ?? 0) : 0);
  if (Number.isNaN(weight)) return reply.error('ERR resulting score is not a number (NaN)');
  const changed = dictionaries.begin(db, spanAt(args, 1), key);
  const dictionary = dictionaries.open(changed);
  dictionary.put({ text, weight, payload: addition.payload ?? old?.payload ?? NO_PAYLOAD }, entry);
  db.endChange(changed);
  context.dirty++;
  pay(context, dictionary.steps);
  length(context, dictionaries, changed);
};

const remove: OnKey = (context, dictionaries, key) => {
  const { args, db, reply } = context;
  const text = textIn(spanAt(args, 2));
  if (key === 0 || text === undefined) return reply.integer(0);
  const before = dictionaries.open(key);
  const entry = before.find(text);
  pay(context, before.steps);
  if (entry === 0) return reply.integer(0);
  db.beginChange(key);
  const dictionary = dictionaries.open(key);
  dictionary.remove(entry);
  const { steps } = dictionary;
  db.endChange(key);
  if (dictionaries.count(key) === 0) db.remove(key);
  context.dirty++;
  pay(context, steps);
  reply.integer(1);
};

/** OPTIMIZE changes nothing, as in Redis. */
const FLAGS = ['FUZZY', 'WITHSCORES', 'WITHPAYLOADS', 'TRIM', 'OPTIMIZE'] as const;

/** Returns errors as text. */
function questionIn(args: Args): { count: number; flags: ReadonlySet<(typeof FLAGS)[number]> } | string {
  if (args.count > 10) return wrongArity('ft.sugget');
  if (args.length(2) > PREFIX_BYTES_MAX) return `ERR Invalid query length: a prefix may have ${PREFIX_BYTES_MAX} bytes`;
  const question = { count: COMPLETIONS_DEFAULT, flags: new Set<(typeof FLAGS)[number]>() };
  for (let i = 3; i < args.count; i++) {
    const flag = FLAGS.find((each) => args.is(i, each));
    if (flag !== undefined) question.flags.add(flag);
    else if (!args.is(i, 'MAX')) return `ERR Unrecognized argument: ${shown(args, i)}`;
    else question.count = ++i < args.count ? integerClamped(args, i) : NaN;
    if (!(question.count >= 1)) return 'ERR MAX must be a whole number from 1 on';
  }
  return question;
}

const get: OnKey = (context, dictionaries, key) => {
  const { args, reply } = context;
  const question = questionIn(args);
  if (typeof question === 'string') return reply.error(question);
  if (key === 0) return reply.array(0);
  const { count, flags } = question;
  const dictionary = dictionaries.open(key);
  const prefix = args.latin1(2).split('\0', 1)[0]!;
  let best = complete(dictionary, prefix, Math.min(count, COMPLETIONS_MAX + 1), flags.has('FUZZY'));
  pay(context, dictionary.steps);
  if (best.length > COMPLETIONS_MAX)
    return reply.error(`ERR a reply may have ${COMPLETIONS_MAX} suggestions: lower MAX`);
  const scoreMin = (best[0]?.score ?? 0) / TRIM_FACTOR;
  if (flags.has('TRIM') && scoreMin > 0) best = best.filter(({ score }) => score >= scoreMin);
  reply.array(best.length * (1 + Number(flags.has('WITHSCORES')) + Number(flags.has('WITHPAYLOADS'))));
  for (const { entry, score } of best) {
    const { payload, text } = dictionary.suggestionOf(entry);
    replyLatin1(reply, text);
    if (flags.has('WITHSCORES')) reply.doubleText(formatDouble(score, context));
    if (!flags.has('WITHPAYLOADS')) continue;
    if (payload.end === payload.start) reply.null();
    else reply.bulk(payload.bytes, payload.start, payload.end);
  }
};

/** Bounds a suggestion, whose text is kept a second time, folded. */
function addGrowth(gauge: Gauge): number {
  const key = gauge.findOf(SUGGESTIONS_TYPE, 1);
  return 2 * gauge.args.length(2) + SPLIT_BYTES + tableGainBytes(key === 0 ? 0 : gauge.db.countBound(key));
}

const shared = {
  group: 'search',
  categories: ['search'],
  keys: ONE_KEY,
  since: '8.0.0',
} as const;
const write = family({
  ...shared,
  complexity: 'O(log N) where N is the number of suggestions',
  propagates: asSent,
  events: onlyNewEvent,
});
const read = family({ ...shared, flags: ['readonly'], keyFlags: ['RO', 'access'], repliesAlike: true });

export const suggestionCommands: readonly CommandSpec[] = [
  write('ft.sugadd', {
    usage: 'key string score:double [INCR] [PAYLOAD payload]',
    arity: -4,
    flags: ['write', 'denyoom'],
    keyFlags: ['RW', 'update'],
    summary: 'Adds a suggestion to a dictionary, or changes its weight',
    grows: addGrowth,
    handler: onKey('lookupWrite', add),
  }),
  write('ft.sugdel', {
    usage: 'key string',
    arity: 3,
    flags: ['write'],
    keyFlags: ['RW', 'delete'],
    summary: 'Deletes a suggestion, and the dictionary with its last',
    grows: 'never',
    handler: onKey('lookupWrite', remove),
  }),
  read('ft.sugget', {
    usage: 'key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [TRIM] [MAX max:int]',
    arity: -3,
    summary: 'Returns the best suggestions that begin with a prefix',
    complexity: 'O(N) where N is the number of suggestions with the prefix',
    handler: onKey('lookupRead', get),
  }),
  read('ft.suglen', {
    usage: 'key',
    arity: 2,
    summary: 'Returns the number of suggestions in a dictionary',
    handler: onKey('lookupRead', length),
  }),
];
