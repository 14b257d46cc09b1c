// memcached's meta commands: mg, ms, md, ma, me and mn. Errors and their order are those of memcached 1.6.18.
//
// A read changes nothing, so `mg` goes through the log where it may have to: for a deadline, a new key, or a new state.
// This node's own copy tells whether a new state is due. If the copy is behind, the read finds a stale item that has no
// winner, and replies X alone: the next `mg` wins.
import { ITEM_BYTES_MAX, ItemState } from '../../../store/keyspace/item.ts';
import { CREATED, Status, WINS } from '../machine/outcomes.ts';
import { MetaFlags } from './meta-flags.ts';
import type { Outcome } from './outcome.ts';
import {
  type Answer,
  KEY_BYTES_MAX,
  type Output,
  type Request,
  type RequestHost,
  storeArgs,
  tooLarge,
} from './request.ts';
import {
  BAD_CHUNK,
  BAD_FORMAT,
  ERROR,
  line,
  NOT_NUMBER,
  type Parsed,
  parseLength,
  says,
  TOO_LARGE,
  unlessFailed,
} from './text-lines.ts';

type Tokens = readonly string[];

/** Most tokens of a line. */
const TOKENS_MAX = 19;
const TOO_MANY_FLAGS = 'CLIENT_ERROR options flags too long';
const BAD_FLAG = 'CLIENT_ERROR invalid or duplicate flag';

const CODES: Readonly<Record<string, string>> = {
  [Status.ok]: 'HD',
  [Status.notFound]: 'NF',
  [Status.notStored]: 'NS',
  [Status.exists]: 'EX',
};

/** Writes HD, or VA with the value if the flag v asks for it. */
function writeItem(flags: MetaFlags, returned: string, { bytes, start, end }: Outcome, output: Output): void {
  if (!flags.has('v')) return output.rawText(`HD${returned}\r\n`);
  output.rawText(`VA ${end - start}${returned}\r\n`);
  output.raw(bytes, start, end);
  output.rawText('\r\n');
}

const got = (flags: MetaFlags): Answer =>
  unlessFailed((outcome, output) => {
    if (outcome.status !== Status.ok) {
      if (!flags.has('q')) output.rawText(`EN${flags.returned('', outcome)}\r\n`);
      return;
    }
    const letterFor = (bit: number, letter: string): string => ((outcome.state & bit) === 0 ? '' : ` ${letter}`);
    const state = letterFor(ItemState.won, 'Z') + letterFor(ItemState.stale, 'X') + letterFor(WINS, 'W');
    writeItem(flags, flags.returned('cfhlst', outcome) + state, outcome, output);
  });

/** Returns the answer of ms or md. */
const changed = (flags: MetaFlags, returned: string): Answer =>
  unlessFailed((outcome, output) => {
    if (outcome.status !== Status.ok || !flags.has('q'))
      output.rawText(`${CODES[outcome.status]}${flags.returned(returned, outcome)}\r\n`);
  });

const counted = (flags: MetaFlags): Answer =>
  unlessFailed((outcome, output) => {
    if (outcome.status === Status.notNumber) output.rawText(`${NOT_NUMBER}\r\n`);
    else if (outcome.status !== Status.ok) output.rawText(`${CODES[outcome.status]}${flags.returned('', outcome)}\r\n`);
    else if (!flags.has('q') || outcome.state === CREATED)
      writeItem(flags, flags.returned('ct', outcome), outcome, output);
  });

const examined = (flags: MetaFlags): Answer =>
  unlessFailed(({ status, seconds, idle, cas, state, length }, output) => {
    if (status !== Status.ok) return output.rawText('EN\r\n');
    const fetched = (state & ItemState.fetched) === 0 ? 'no' : 'yes';
    output.rawText(
      `ME ${flags.shownKey} exp=${seconds} la=${idle} cas=${cas} fetch=${fetched} cls=1 size=${length}\r\n`,
    );
  });

/** Returns the error of a line whose key is missing or too long. */
function keyError(tokens: Tokens): string | undefined {
  if (tokens.length < 2) return ERROR;
  return tokens[1]!.length > KEY_BYTES_MAX ? BAD_FORMAT : undefined;
}

/** Returns the flags of md or ma, or an error. */
function flagsOfChange(tokens: Tokens): MetaFlags | string {
  const error = keyError(tokens) ?? (tokens.length > TOKENS_MAX ? TOO_MANY_FLAGS : undefined);
  if (error !== undefined) return error;
  const flags = new MetaFlags(tokens, 2);
  return flags.error === undefined ? flags : BAD_FLAG;
}

function count(tokens: Tokens): Request {
  const flags = flagsOfChange(tokens);
  if (typeof flags === 'string') return says(flags);
  const kind = ['', 'I', '+'].includes(flags.mode) ? 'incr' : ['D', '-'].includes(flags.mode) ? 'decr' : undefined;
  if (kind === undefined) return says('CLIENT_ERROR invalid mode for ma M token');
  if (flags.lateError !== undefined) return says(flags.lateError);
  const args = ['MEMCACHED', 'COUNT', flags.key, kind === 'incr' ? 'MI' : 'MD', ...flags.options('DJCNTt')];
  return { kind, args, answer: counted(flags) };
}

function examine(tokens: Tokens): Request {
  if (keyError(tokens) !== undefined) return says(BAD_FORMAT);
  const flags = new MetaFlags(tokens.slice(0, tokens[2] === 'b' ? 3 : 2), 2);
  if (flags.error !== undefined) return says(BAD_FORMAT);
  return { kind: 'get', args: ['MEMCACHED', 'READ', flags.key, 'c', 'l', 'u'], answer: examined(flags) };
}

export class MetaCommands {
  readonly #host: RequestHost;
  /** Unanswered commands of this connection that may make an item stale. */
  #invalidating = 0;

  constructor(host: RequestHost) {
    this.#host = host;
  }

  /** Returns undefined if the line is no meta command. */
  parse(tokens: Tokens): Parsed | undefined {
    switch (tokens[0]) {
      case 'mg':
        return this.#get(tokens);
      case 'ms':
        return this.#set(tokens);
      case 'md':
        return this.#delete(tokens);
      case 'ma':
        return count(tokens);
      case 'me':
        return examine(tokens);
      case 'mn':
        return says('MN');
      default:
        return undefined;
    }
  }

  #get(tokens: Tokens): Request {
    const early =
      keyError(tokens) ?? (tokens.length > TOKENS_MAX ? 'CLIENT_ERROR options flags are too long' : undefined);
    if (early !== undefined) return says(early);
    const flags = new MetaFlags(tokens, 2);
    const error = flags.error ?? flags.lateError;
    if (error !== undefined) return says(error);
    const args = ['MEMCACHED', 'READ', flags.key];
    for (const letter of 'vclu') if (flags.has(letter)) args.push(letter);
    if (this.#mayChange(flags)) {
      args[1] = flags.has('N') ? 'VIVIFY' : 'FETCH';
      args.push('W', ...flags.options('NRTt')); // at most 4: each flag comes once
    }
    return { kind: flags.has('T') ? 'touch' : 'get', args, answer: got(flags) };
  }

  #mayChange(flags: MetaFlags): boolean {
    if (flags.has('T') || flags.has('N') || flags.has('R') || this.#invalidating > 0) return true;
    const asksForHit = flags.has('h') && !flags.has('u');
    if (asksForHit && this.#host.isWriting) return true;
    const state = this.#host.itemStateOf(flags.key);
    if (state === undefined) return false;
    const needsWinner = (state & (ItemState.stale | ItemState.won)) === ItemState.stale;
    return needsWinner || (asksForHit && (state & ItemState.fetched) === 0);
  }

  #set(tokens: Tokens): Parsed {
    const early = keyError(tokens) ?? (tokens.length > TOKENS_MAX ? TOO_MANY_FLAGS : undefined);
    if (early !== undefined) return says(early);
    const length = parseLength(tokens[2] ?? '');
    if (length === undefined) return says(BAD_FORMAT);
    const flags = new MetaFlags(tokens, 3);
    const isKnownMode = 'SERAP'.includes(flags.mode);
    const error = flags.error ?? (isKnownMode ? flags.lateError : 'CLIENT_ERROR invalid mode for ms M token');
    if (error !== undefined) return { length, request: says(error) };
    if (length > ITEM_BYTES_MAX) return { length, request: tooLarge(flags.key, true, line(TOO_LARGE)) };
    return { length, finish: (value) => (value === undefined ? says(BAD_CHUNK) : this.#store(flags, value)) };
  }

  #store(flags: MetaFlags, value: Uint8Array): Request {
    const given = flags.mode === '' ? 'S' : flags.mode;
    const mode = flags.cas !== undefined && (given === 'S' || given === 'R') ? 'C' : given;
    const args = storeArgs(flags.key, value, mode, flags.flags, flags.exptime, flags.cas ?? 0n);
    if (flags.has('I')) args.push('I');
    return { kind: mode === 'C' ? 'cas' : 'set', args, answer: this.#noting(flags, changed(flags, 'c')) };
  }

  #delete(tokens: Tokens): Request {
    const flags = flagsOfChange(tokens);
    if (typeof flags === 'string') return says(flags);
    if (flags.lateError !== undefined) return says(flags.lateError);
    const args = ['MEMCACHED', 'REMOVE', flags.key, ...flags.options('CT'), ...(flags.has('I') ? ['I'] : [])];
    return { kind: 'delete', args, answer: this.#noting(flags, changed(flags, '')) };
  }

  /** Counts a command with the flag I until it is answered: this node's copy does not show its effect before. */
  #noting(flags: MetaFlags, answer: Answer): Answer {
    if (!flags.has('I')) return answer;
    this.#invalidating++;
    return (outcome, output) => {
      this.#invalidating--;
      answer(outcome, output);
    };
  }
}
