// Parts that memcached's classic and meta commands share: numbers in a line, error lines, and data blocks.
import { FLAGS_MAX, parseNumber, SECONDS_MAX } from '../machine/options.ts';
import { FAILED } from './outcome.ts';
import { type Answer, inTurn, type Request } from './request.ts';

export const ERROR = 'ERROR';
export const BAD_FORMAT = 'CLIENT_ERROR bad command line format';
export const BAD_CHUNK = 'CLIENT_ERROR bad data chunk';
export const NOT_NUMBER = 'CLIENT_ERROR cannot increment or decrement non-numeric value';
export const TOO_LARGE = 'SERVER_ERROR object too large for cache';
export const UNAUTHENTICATED = 'CLIENT_ERROR unauthenticated';

/** Longest data block that a line may announce. */
const LENGTH_MAX = 2 ** 31 - 3;

/** Command line that a data block follows. */
export interface Announced {
  /** Bytes of the block, without its line end. */
  readonly length: number;
  /** Returns the request; `value` is undefined if the block has no line end. */
  readonly finish: (value: Uint8Array | undefined) => Request;
}

/** Request that is answered at once; its data block of this length is passed over. */
export interface Refused {
  readonly length: number;
  readonly request: Request;
}

export type Parsed = Request | Announced | Refused;

const within = (value: number, min: number, max: number): number | undefined =>
  value >= min && value <= max ? value : undefined;

export const parseLength = (text: string): number | undefined => within(parseNumber(text), 0, LENGTH_MAX);
export const parseFlags = (text: string): number | undefined => within(parseNumber(text), 0, FLAGS_MAX);
export const parseExptime = (text: string): number | undefined => within(parseNumber(text), -SECONDS_MAX, SECONDS_MAX);

/** Returns the line for an error reply of the session. */
export function errorLine(error: string): string {
  if (error.startsWith('OOM ')) return 'SERVER_ERROR out of memory storing object\r\n';
  if (error.startsWith('NOAUTH ')) return `${UNAUTHENTICATED}\r\n`;
  return `${error.startsWith('NOPERM ') ? 'CLIENT_ERROR' : 'SERVER_ERROR'} ${error}\r\n`;
}

/** Returns an answer that writes errors itself, and leaves other outcomes to `answer`. */
export const unlessFailed =
  (answer: Answer): Answer =>
  (outcome, output) => {
    if (outcome.status === FAILED) output.rawText(errorLine(outcome.error));
    else answer(outcome, output);
  };

/** Returns an answer that writes this line, whatever the outcome. */
export const line =
  (text: string): Answer =>
  (_outcome, output) =>
    output.rawText(`${text}\r\n`);

export const says = (text: string): Request => inTurn(line(text));

/** Answer for `noreply`. Not even an error is written: the client would take it for the next reply. */
export const silence: Answer = () => undefined;
