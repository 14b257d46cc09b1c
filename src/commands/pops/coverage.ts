// Decides which pops a value of `reliable-pops` covers. A pattern covers every pop of its keys. `auto` goes by command and
// key, so that it finds the queue libraries, and not the lists that hold a semaphore's tokens or a stock of coupons.
//
// What must hold: these rules decide outcomes at apply, so a change of them needs an old behaviour (src/old).
//
// Hot path: each pop and each script asks, and nothing here allocates for that.
import { compareBytes } from '../../base/bytes.ts';
import { POPS_AUTO, POPS_NONE } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import { globMatch } from '../common/glob.ts';
import type { CommandDeclaration } from '../declaration.ts';

type Globs = readonly Uint8Array[];

const globsOf = (patterns: readonly string[]): Globs => patterns.map((pattern) => Buffer.from(pattern, 'latin1'));

/** Kombu, the transport of Celery, puts these two bytes between a queue's name and a priority. */
const PRIORITY_LIST = '*\x06\x16*';
/** Sidekiq's queues, also in a namespace. */
const OF_BRPOP = globsOf(['queue:*', '*:queue:*']);
/** Keys that show a BRPOP to be Celery's. It also names each queue without a priority, whatever that is called. */
const CELERY_SIGNS = globsOf([PRIORITY_LIST, 'celery']);
/** End of the last key of Celery's BRPOP, if the separator is the colon that Celery's manual suggests. */
const LAST_PRIORITY = Buffer.from(':9');
const OF_RPOP = globsOf(['celery*', PRIORITY_LIST]);
/** RQ's queues, also with a key prefix that ends in `rq`. */
const OF_ANY_POP = globsOf(['rq:queue:*', '*[:/._]rq:queue:*', '*{rq}:queue:*']);
/** End of the name of the list to which a worker of RQ with only one queue moves a job, until it has registered the job. */
const INTERMEDIATE = Buffer.from(':intermediate');
/** Sidekiq's sets of due jobs. In a namespace the name says too little, so the member must be one of its jobs. */
const OF_SCRIPT = globsOf(['schedule', 'retry']);
const OF_SCRIPT_IN_NAMESPACE = globsOf(['*:schedule', '*:retry']);
const SIDEKIQ_JOB = globsOf(['{*"jid":*']);

function matches(globs: Globs, bytes: Uint8Array, start: number, end: number): boolean {
  for (const glob of globs) if (globMatch(glob, 0, glob.length, bytes, start, end)) return true;
  return false;
}

const matchesAt = (globs: Globs, args: Args, i: number): boolean =>
  matches(globs, args.bytes, args.start(i), args.end(i));

/** Returns whether the argument at `longer` is the one at `base` plus the suffix. */
function isWithSuffix(args: Args, longer: number, base: number, suffix: Uint8Array): boolean {
  const { bytes } = args;
  const suffixAt = args.end(longer) - suffix.length;
  return (
    suffixAt > args.start(longer) &&
    compareBytes(bytes, suffixAt, args.end(longer), suffix, 0, suffix.length) === 0 &&
    compareBytes(bytes, args.start(base), args.end(base), bytes, args.start(longer), suffixAt) === 0
  );
}

function isCeleryBrpop(args: Args): boolean {
  const last = args.count - 2;
  for (let i = 1; i <= last; i++)
    if (matchesAt(CELERY_SIGNS, args, i) || isWithSuffix(args, last, i, LAST_PRIORITY)) return true;
  return false;
}

/** Returns the list to which a covered move from this key has gone. */
export const destinationOf = (key: Uint8Array): Uint8Array => Buffer.concat([key, INTERMEDIATE]);

export class Coverage {
  readonly setting: string;
  readonly old: Old;
  readonly #isAuto: boolean;
  readonly #patterns: Globs;

  constructor(setting: string, old: Old) {
    this.setting = setting;
    this.old = old;
    const given = setting === '' ? [] : setting.split(' ');
    this.#isAuto = !old.popsLackAuto && (setting === '' || given.includes(POPS_AUTO));
    if (old.popsLackAuto) this.#patterns = globsOf(given);
    else this.#patterns = globsOf(setting === POPS_NONE ? [] : given.filter((one) => one !== POPS_AUTO));
  }

  hasPatternFor(bytes: Uint8Array, start: number, end: number): boolean {
    return matches(this.#patterns, bytes, start, end);
  }

  /** Returns whether this command is covered when it takes from this key, by a pop or by a move. */
  ofPop(command: CommandDeclaration | undefined, args: Args, bytes: Uint8Array, start: number, end: number): boolean {
    if (command?.onlyMoves === true) return this.#ofMove(args);
    if (this.hasPatternFor(bytes, start, end)) return true;
    if (!this.#isAuto) return false;
    if (args.is(0, 'BRPOP') && (matches(OF_BRPOP, bytes, start, end) || isCeleryBrpop(args))) return true;
    return (args.is(0, 'RPOP') && matches(OF_RPOP, bytes, start, end)) || matches(OF_ANY_POP, bytes, start, end);
  }

  /**
   * Returns whether this move between two lists is covered. Only those of RQ can be, which gives a job up as failed if it
   * stays in the destination. Other libraries requeue such a job themselves.
   */
  #ofMove(args: Args): boolean {
    return (
      !this.old.popsLackAuto &&
      isWithSuffix(args, 2, 1, INTERMEDIATE) &&
      (matchesAt(this.#patterns, args, 1) || (this.#isAuto && matchesAt(OF_ANY_POP, args, 1)))
    );
  }

  /** Returns whether a script may be covered when it takes a member from the key at this argument. */
  mayBeOfScript(args: Args, i: number): boolean {
    return this.#ofAnyMember(args, i) || (this.#isAuto && matchesAt(OF_SCRIPT_IN_NAMESPACE, args, i));
  }

  /** Returns whether a script is covered whose only write is this ZREM of one member. */
  ofScript(zrem: Args): boolean {
    return this.#ofAnyMember(zrem, 1) || (this.mayBeOfScript(zrem, 1) && matchesAt(SIDEKIQ_JOB, zrem, 2));
  }

  #ofAnyMember(args: Args, i: number): boolean {
    return matchesAt(this.#patterns, args, i) || (this.#isAuto && matchesAt(OF_SCRIPT, args, i));
  }
}
