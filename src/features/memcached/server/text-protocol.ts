// memcached's text protocol: cuts the input into lines and data blocks, and serves retrievals (get, gets, gat, gats).
// classic-commands.ts and meta-commands.ts have the other commands. Indexes typed arrays directly.
//
// What must hold:
// - The requests do not depend on how the bytes were split, and no byte is searched twice for a line end.
// - The keys of a retrieval stay in the input and become one request each. So a long line takes no room on the heap,
//   and its replies wait for the client like those of a pipeline.
import { KiB, MiB } from '../../../base/limits.ts';
import { Status } from '../machine/outcomes.ts';
import { BAD_EXPTIME, discovery, loginIn, parseClassic, parseLogin } from './classic-commands.ts';
import type { Input } from './input.ts';
import { MetaCommands } from './meta-commands.ts';
import { FAILED } from './outcome.ts';
import {
  type Answer,
  DISCOVERY_KEY,
  inTurn,
  KEY_BYTES_MAX,
  type Protocol,
  QUIT,
  type Request,
  type RequestHost,
} from './request.ts';
import { type Announced, BAD_FORMAT, ERROR, errorLine, line, parseExptime, says } from './text-lines.ts';

export const LINE_BYTES_MAX = 8 * KiB;
export const RETRIEVAL_BYTES_MAX = 4 * MiB;

const CR = 0x0d;
const LF = 0x0a;
const SPACE = 0x20;
/** Bytes that are searched for the name of a line's command. */
const NAME_WITHIN_BYTES = 128;

const isRetrieval = (name: string): boolean => name === 'get' || name === 'gets' || name === 'gat' || name === 'gats';

/** Retrieval whose keys are not all consumed. */
interface Retrieval {
  /** Option T of gat and gats. */
  readonly touch: string | undefined;
  readonly wantsCas: boolean;
  /** Bytes from the next key to the end of the last one, and those behind it up to the next line. */
  keyBytes: number;
  readonly tailBytes: number;
  /** An error has ended the reply, so nothing more is written. */
  hasFailed: boolean;
}

const retrieved =
  (retrieval: Retrieval, key: string, isLast: boolean): Answer =>
  ({ status, error, flags, cas, bytes, start, end }, output) => {
    if (retrieval.hasFailed) return;
    if (status === FAILED) {
      retrieval.hasFailed = true;
      return output.rawText(errorLine(error));
    }
    if (status === Status.ok) {
      output.rawText('VALUE ');
      output.rawText(key);
      output.rawText(retrieval.wantsCas ? ` ${flags} ${end - start} ${cas}\r\n` : ` ${flags} ${end - start}\r\n`);
      output.raw(bytes, start, end);
      output.rawText('\r\n');
    }
    if (isLast) output.rawText('END\r\n');
  };

function tokenStart(bytes: Uint8Array, from: number, end: number): number {
  let at = from;
  while (at < end && bytes[at] === SPACE) at++;
  return at;
}

function tokenEnd(bytes: Uint8Array, from: number, end: number): number {
  let at = from;
  while (at < end && bytes[at] !== SPACE) at++;
  return at;
}

/** Returns the end of the text in the line bytes[start, feed]. A NUL ends it too, as in memcached. */
function textEnd(bytes: Uint8Array, start: number, feed: number): number {
  const end = feed - start > 1 && bytes[feed - 1] === CR ? feed - 1 : feed;
  let at = start;
  while (at < end && bytes[at] !== 0) at++;
  return at;
}

export class TextProtocol implements Protocol {
  readonly #input: Input;
  readonly #host: RequestHost;
  readonly #meta: MetaCommands;
  /** Bytes at the start of the input that are known to have no line feed. */
  #searched = 0;
  #announced: Announced | undefined;
  #retrieval: Retrieval | undefined;
  /** No `set` has stored a value yet. */
  #mayLogIn = true;

  constructor(input: Input, host: RequestHost) {
    this.#input = input;
    this.#host = host;
    this.#meta = new MetaCommands(host);
  }

  next(): Request | undefined {
    if (this.#retrieval !== undefined) return this.#nextKey(this.#retrieval);
    if (this.#announced !== undefined) return this.#block(this.#announced);
    const { bytes, at, end } = this.#input;
    let feed = at + this.#searched;
    while (feed < end && bytes[feed] !== LF) feed++;
    if (feed - at > LINE_BYTES_MAX && !this.#mayBeLong(feed - at))
      return inTurn(line('CLIENT_ERROR line too long'), QUIT);
    this.#searched = feed === end ? feed - at : 0;
    return feed === end ? undefined : this.#line(textEnd(bytes, at, feed), feed + 1);
  }

  #mayBeLong(length: number): boolean {
    const { bytes, at } = this.#input;
    const start = tokenStart(bytes, at, at + NAME_WITHIN_BYTES);
    const name = bytes.toString('latin1', start, tokenEnd(bytes, start, start + NAME_WITHIN_BYTES));
    return length <= RETRIEVAL_BYTES_MAX && this.#host.isLoggedIn && isRetrieval(name);
  }

  /** Parses the line whose text ends at `end`; the next one begins at `next`. */
  #line(end: number, next: number): Request | undefined {
    const input = this.#input;
    const { bytes } = input;
    const { isLoggedIn } = this.#host;
    const tokens: string[] = [];
    for (let start = tokenStart(bytes, input.at, end); start < end;) {
      const stop = tokenEnd(bytes, start, end);
      tokens.push(bytes.toString('latin1', start, stop));
      start = tokenStart(bytes, stop, end);
      if (tokens.length === 1 && isLoggedIn && isRetrieval(tokens[0]!))
        return this.#retrieve(tokens[0]!, start, end, next);
    }
    input.at = next;
    const parsed = isLoggedIn
      ? (this.#meta.parse(tokens) ?? parseClassic(tokens, this.#host))
      : parseLogin(tokens, this.#host);
    if ('args' in parsed) return parsed;
    if ('finish' in parsed) {
      const mayBeLogin = this.#mayLogIn && isLoggedIn && tokens[0] === 'set' && !this.#host.hasChosenUser;
      return this.#block(mayBeLogin ? this.#orLogin(tokens, parsed) : parsed);
    }
    input.skip(parsed.length + 2);
    return parsed.request;
  }

  #orLogin(tokens: readonly string[], { length, finish }: Announced): Announced {
    return {
      length,
      finish: (value) => {
        const login = value && loginIn(tokens, value, this.#host);
        this.#mayLogIn = login !== undefined;
        return login ?? finish(value);
      },
    };
  }

  #block(announced: Announced): Request | undefined {
    const input = this.#input;
    const isWhole = input.length >= announced.length + 2;
    this.#announced = isWhole ? undefined : announced;
    if (!isWhole) return undefined;
    const value = input.take(announced.length);
    const hasLineEnd = input.bytes[input.at] === CR && input.bytes[input.at + 1] === LF;
    input.skip(2);
    return announced.finish(hasLineEnd ? value : undefined);
  }

  /** Begins a retrieval whose arguments are the input's bytes[start, end). */
  #retrieve(name: string, start: number, end: number, next: number): Request {
    const input = this.#input;
    const { bytes } = input;
    input.at = next;
    if (start === end) return says(ERROR);
    let first = start;
    let touch: string | undefined;
    if (name === 'gat' || name === 'gats') {
      const stop = tokenEnd(bytes, start, end);
      const exptime = stop - start > KEY_BYTES_MAX ? undefined : parseExptime(bytes.toString('latin1', start, stop));
      if (exptime === undefined) return says(BAD_EXPTIME);
      touch = `T${exptime}`;
      first = tokenStart(bytes, stop, end);
      if (first === end) return says('END');
    }
    let last = first;
    for (let at = first; at < end; at = tokenStart(bytes, last, end)) {
      last = tokenEnd(bytes, at, end);
      if (last - at > KEY_BYTES_MAX) return says(BAD_FORMAT);
    }
    if (
      name === 'get' &&
      last - first === DISCOVERY_KEY.length &&
      bytes.toString('latin1', first, last) === DISCOVERY_KEY
    )
      return discovery(`VALUE ${DISCOVERY_KEY}`, this.#host);
    input.at = first;
    const wantsCas = name.endsWith('s');
    return this.#nextKey({ touch, wantsCas, keyBytes: last - first, tailBytes: next - last, hasFailed: false });
  }

  #nextKey(retrieval: Retrieval): Request {
    const input = this.#input;
    const { bytes, at } = input;
    const end = at + retrieval.keyBytes;
    const stop = tokenEnd(bytes, at, end);
    const key = bytes.toString('latin1', at, stop);
    const isLast = stop === end;
    input.at = isLast ? end + retrieval.tailBytes : tokenStart(bytes, stop, end);
    retrieval.keyBytes = end - input.at;
    this.#retrieval = isLast ? undefined : retrieval;
    const { touch } = retrieval;
    const args = touch === undefined ? ['MEMCACHED', 'READ', key, 'v'] : ['MEMCACHED', 'FETCH', key, 'v', touch];
    if (retrieval.wantsCas) args.push('c');
    return { kind: touch === undefined ? 'get' : 'touch', args, answer: retrieved(retrieval, key, isLast) };
  }
}
