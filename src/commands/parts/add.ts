// Adds a part (part.ts) to a value. Where an ordinary command adds elements, the part is that command.
import { must } from '../../base/assert.ts';
import { REPLICATED_SETTING_RANGES } from '../../base/replicated-settings.ts';
import { lacksType } from '../../old/arrivals.ts';
import { FirstError } from '../../resp/null-reply.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import { ValueType } from '../../store/keyspace/types.ts';
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import { spanAt } from '../arguments.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { hashesOf } from '../hash/values.ts';
import { addStreamPart, STREAM_VERBS } from '../stream/parts.ts';
import { stringsOf } from '../string/values.ts';

/** Takes the verb, the value's key and the part's arguments from the context. Returns an error text. */
type Adder = (context: CommandContext) => string | undefined;

const VERB_BYTES_MAX = 64;
const BAD_PART = 'ERR this part does not fit its value';

/** Runs the write in `context.args` without its reply. Returns its first error. */
export function runWrite(context: CommandContext): string | undefined {
  const { args, command, reply } = context;
  const { table } = must(context.scripting, 'the machine has a table of commands');
  const spec = table.lookup(args);
  if (spec?.class !== 'write' || table.isLater(spec, context.old))
    return `ERR unknown command '${args.latin1(0).slice(0, 128)}'`;
  const error = table.argumentsError(spec, args);
  if (error !== undefined) return error;
  const errors = (context.reply = new FirstError());
  context.command = spec;
  try {
    spec.handler(context);
  } finally {
    context.reply = reply;
    context.command = command;
  }
  return errors.take();
}

/** Differs from APPEND in its limit: another cluster's string may be older than the present proto-max-bulk-len. */
function append(context: CommandContext): string | undefined {
  const { args, db, keyspace, settings } = context;
  const h = context.lookupWrite(1);
  if (args.count !== 3 || (h !== 0 && keyspace.type(h) !== ValueType.string)) return BAD_PART;
  const bytesMax = context.isFromCluster
    ? REPLICATED_SETTING_RANGES['proto-max-bulk-len'].max
    : settings['proto-max-bulk-len'];
  if ((h === 0 ? 0 : stringsOf(keyspace).length(h)) + args.length(2) > bytesMax) return Errors.stringTooLong;
  if (h === 0) db.setString(args.bytes, args.start(1), args.end(1), args.bytes, args.start(2), args.end(2), NO_EXPIRY);
  else db.append(h, args.bytes, args.start(2), args.end(2));
  return undefined;
}

/** Syntax: (field deadline)…. */
function setDeadlines(context: CommandContext): string | undefined {
  const { args, db, keyspace } = context;
  const hashes = hashesOf(keyspace);
  const found = context.lookupWrite(1);
  if (found === 0 || keyspace.type(found) !== ValueType.hash || args.count % 2 !== 0) return BAD_PART;
  for (let i = 2; i < args.count; i += 2)
    if (!(args.integer(i + 1) > 0) || hashes.find(found, args.bytes, args.start(i), args.end(i)) === undefined)
      return BAD_PART;
  const h = hashes.unpack(db, hashes.begin(db, found));
  for (let i = 2; i < args.count; i += 2)
    hashes.setDeadline(h, args.bytes, args.start(i), args.end(i), args.integer(i + 1));
  hashes.end(db, h);
  return undefined;
}

const toStream: Adder = (context) => (addStreamPart(context) ? undefined : BAD_PART);

/** Adds to a value of a feature's type. */
function toDeclared(context: CommandContext, { name, type }: ValueTypeDefinition): string | undefined {
  const { args, db, keyspace } = context;
  const values = keyspace.values(type);
  if (lacksType(context.old, name)) return BAD_PART;
  if (values.addPart === undefined) return runWrite(context);
  const h = context.lookupWrite(1);
  if (h !== 0 && keyspace.type(h) !== type) return BAD_PART;
  return values.addPart(db, spanAt(args, 1), h, args.count - 2, (i) => spanAt(args, 2 + i)) ? undefined : BAD_PART;
}

const ADDERS: ReadonlyMap<string, Adder> = new Map([
  ['APPEND', append],
  ['DEADLINES', setDeadlines],
  ...['HSET', 'RPUSH', 'SADD', 'ZADD'].map((verb) => [verb, runWrite] as const),
  ...STREAM_VERBS.map((verb) => [verb, toStream] as const),
]);

export const addPart: Adder = (context) => {
  const { args, keyspace } = context;
  if (args.length(0) > VERB_BYTES_MAX) return BAD_PART;
  const verb = args.latin1(0);
  const declaring = keyspace.types.find(({ partCommand }) => partCommand === verb);
  if (declaring !== undefined) return toDeclared(context, declaring);
  const adder = ADDERS.get(verb);
  return adder === undefined ? BAD_PART : adder(context);
};
