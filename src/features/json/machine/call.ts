// State of the running JSON command, and what all handlers share: arguments, lookups, and the two forms of replies.
import { ByteWriter } from '../../../base/byte-writer.ts';
import { integerClamped } from '../../../commands/arguments.ts';
import { cutError } from '../../../commands/common/cuts.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors } from '../../../commands/errors.ts';
import { type Handler, ONE_KEY } from '../../../commands/spec.ts';
import type { Handle } from '../../../store/keyspace/types.ts';
import { type Documents, documentsOf, JSON_TYPE } from './documents.ts';
import { Draft } from './draft.ts';
import { JsonError, JsonErrors } from './errors.ts';
import { Matches } from './matches.ts';
import { Meter, OLDER_PRICES, PRICES, Ticks } from './meter.ts';
import { Kind, kindAt } from './packed.ts';
import { checkPathLength, LEGACY_ROOT, parsePath, type Path } from './path.ts';
import { Printer } from './print.ts';

/** Ticks in a unit of WorkBudget, and in a step of a script. */
export const TICKS_PER_UNIT = 32;
export const TICKS_PER_STEP = 4;
/** Price of an error, whose stack V8 records. */
const ERROR_TICKS = 2048;

export const JSON_FAMILY = {
  group: 'json',
  categories: ['json'],
  keys: ONE_KEY,
  since: '8.0.0',
  complexity: 'O(N) where N is the size of the document',
} as const;

/** Kind of value that a command works on, and its name in errors. */
export interface Wanted {
  readonly kinds: readonly Kind[];
  readonly name: string;
}

export const NUMBER: Wanted = { kinds: [Kind.number], name: 'a number' };
export const STRING: Wanted = { kinds: [Kind.string], name: 'a string' };
export const BOOLEAN: Wanted = { kinds: [Kind.false, Kind.true], name: 'a bool' };
export const ARRAY: Wanted = { kinds: [Kind.array], name: 'an array' };
export const OBJECT: Wanted = { kinds: [Kind.object], name: 'an object' };

export const isWanted = ({ kinds }: Wanted, bytes: Uint8Array, at: number): boolean =>
  kinds.includes(kindAt(bytes, at));

// Commands never overlap, so all share these buffers.
const matches = new Matches();
const draft = new Draft();
const [given, rounded, made, text] = [new ByteWriter(), new ByteWriter(), new ByteWriter(), new ByteWriter()];

export class Call {
  readonly context: CommandContext;
  readonly documents: Documents;
  readonly meter: Meter;
  readonly matches = matches;
  readonly draft = draft;
  /** Buffers for a packed value that the command makes, and for the text of its reply. */
  readonly made = made;
  readonly text = text;
  /** Buffer for the given value after FPHA. */
  readonly rounded = rounded;
  /** Most levels of containers in the last values of `valuesAt`. */
  depth = 0;

  constructor(context: CommandContext) {
    const work = context.work.begin(context);
    this.context = context;
    this.documents = documentsOf(context.keyspace);
    this.meter = new Meter(
      (ticks) => {
        context.steps += Math.ceil(ticks / TICKS_PER_STEP);
        return work.spend(Math.ceil(ticks / TICKS_PER_UNIT));
      },
      context.old.dearJsonBytes ? OLDER_PRICES : PRICES,
    );
  }

  /** Returns the legacy root if the argument is missing. */
  pathAt(i: number): Path {
    const { args } = this.context;
    if (i >= args.count) return LEGACY_ROOT;
    checkPathLength(args.length(i));
    this.meter.spend(2 * args.length(i) * Ticks.value);
    return parsePath(args.latin1(i));
  }

  /** Returns the packed values of the arguments [from, to), one behind the other, until the next call. */
  valuesAt(from: number, to = from + 1): Uint8Array {
    const { args } = this.context;
    const { parser } = this.documents;
    given.clear();
    this.depth = 0;
    for (let i = from; i < to; i++) {
      parser.parse(args.bytes, args.start(i), args.end(i), given, this.meter);
      this.depth = Math.max(this.depth, parser.depth);
    }
    return given.view();
  }

  integerAt(i: number, otherwise = NaN): number {
    const { args } = this.context;
    const value = i < args.count ? integerClamped(args, i) : otherwise;
    if (Number.isNaN(value)) throw new JsonError(JsonErrors.notInteger);
    return value;
  }

  /** Returns the key if it is missing or holds a document. */
  checked(key: Handle): Handle {
    if (key !== 0 && this.context.keyspace.type(key) !== JSON_TYPE) throw new JsonError(Errors.wrongType);
    return key;
  }

  /** Throws unless a legacy path has a match of the wanted kind. Returns the first. */
  firstWanted(bytes: Uint8Array, wanted: Wanted): number {
    if (matches.count === 0) throw new JsonError(JsonErrors.noPath);
    for (let entry = matches.first; entry < matches.end; entry++)
      if (isWanted(wanted, bytes, matches.at(entry))) return entry;
    throw new JsonError(`WRONGTYPE JSON element is not ${wanted.name}`);
  }

  /** Appends a value's text to `text`. */
  print(bytes: Uint8Array, at: number): void {
    new Printer(text, this.meter).value(bytes, at);
  }
}

/** `handle` must not begin its reply before the last step that may throw. */
export const handlerOf =
  (handle: (call: Call) => void, argumentsMax = Infinity): Handler =>
  (context) => {
    const call = new Call(context);
    try {
      if (context.args.count > argumentsMax) throw new JsonError(Errors.syntax);
      handle(call);
    } catch (thrown) {
      if (!(thrown instanceof JsonError)) throw thrown;
      const { message } = thrown;
      context.reply.error(message === JsonErrors.tooMuchWork ? cutError(context, message) : message);
      context.work.spend(ERROR_TICKS / TICKS_PER_UNIT);
      context.steps += ERROR_TICKS / TICKS_PER_STEP;
    } finally {
      call.meter.settle();
      for (const scratch of [matches, draft, given, rounded, made, text]) scratch.clear();
    }
  };
