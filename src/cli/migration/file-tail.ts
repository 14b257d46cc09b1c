// Tells an append-only file that a crash has cut from one that is damaged. The decoder of requests can't: like Redis's,
// it skips some bytes unread, and waits for a line end that never comes.
//
//   file        (command | annotation)…  [the beginning of one more]  [zeros, which some file systems leave]
//   command     "*" count CR LF, and count times: "$" length CR LF bytes CR LF
//   annotation  "#" text CR LF
//
// What must hold: every other byte is an error that names its offset. So is an unfinished command with further commands
// in it, since a damaged length looks the same.
import fs from 'node:fs';
import { OperationalError } from '../../base/errors.ts';
import { DEFINITION } from '../../features/all.ts';
import { nameOf } from '../../store/rdb/error.ts';
import type { StreamCommand } from './stream-units.ts';

const [NUL, LF, CR, SPACE, HASH, DOLLAR, STAR, ZERO] = [0x00, 0x0a, 0x0d, 0x20, 0x23, 0x24, 0x2a, 0x30];
/** Largest count or length. */
const NUMBER_MAX = 0x7fff_ffff;

/** Number of arguments, and the name of a command. */
const COMMAND_HEAD = /\*\d{1,10}\r\n\$\d{1,2}\r\n[a-z][\w.-]{0,62}\r\n/gi;
/** Head of a command, except at the start of an argument: a damaged length swallows the end of its own value first. */
const SWALLOWED_HEAD = new RegExp(String.raw`(?<=\r\n)(?<!\$\d{1,10}\r\n)${COMMAND_HEAD.source}`, 'gi');
/** Bound on a head, and on the bytes before it that SWALLOWED_HEAD looks at. */
const HEAD_BYTES_MAX = 128;

const EXEC = '\r\n*1\r\n$4\r\nEXEC\r\n';

export const COPY_AS_BINARY = 'Git, an editor or a transfer has changed the file as text: copy it again as binary';
const REPAIR = 'Take a whole copy, or drop all from the damage on with redis-check-aof --fix';

/** States of the syntax, each named by the bytes that it takes. */
const Next = {
  entry: '"*" or "#"',
  annotation: 'text or CR',
  count: 'a digit from 1 to 9',
  dollar: '"$"',
  length: 'a digit',
  digits: 'a digit or CR',
  cr: 'CR',
  lf: 'LF',
  value: 'a value',
  zeros: 'zeros',
} as const;
type Next = (typeof Next)[keyof typeof Next];

function byteText(byte: number): string {
  if (byte === CR || byte === LF) return byte === CR ? 'CR' : 'LF';
  return byte >= SPACE && byte < 0x7f ? `"${String.fromCharCode(byte)}"` : `0x${byte.toString(16).padStart(2, '0')}`;
}

/** Checks the commands of one file: `feed` its chunks, then call `end`. */
export class CommandSyntax {
  readonly #file: string;
  /** Offset of the next chunk. */
  #offset: number;
  /** Offset behind the last whole command or annotation. */
  #wholeOffset: number;
  #next: Next = Next.entry;
  /** Line that the next LF ends. */
  #line: 'annotation' | 'count' | 'length' | 'value' = 'annotation';
  /** Number that is being read, and then the bytes of the value that are still to come. */
  #number = 0;
  #argumentsLeft = 0;

  constructor(file: string, offset: number) {
    this.#file = file;
    this.#offset = this.#wholeOffset = offset;
  }

  /** Returns the chunk without the zeros at the file's end. Throws at damage. */
  async feed(chunk: Uint8Array): Promise<Uint8Array> {
    const start = this.#offset;
    const valid = this.#advance(chunk);
    this.#offset += chunk.length;
    if (valid === chunk.length) return chunk;
    if (this.#next !== Next.zeros && chunk[valid] !== NUL) throw this.#unexpected(chunk[valid]!, start + valid);
    this.#next = Next.zeros;
    const data = chunk.subarray(valid).findIndex((byte) => byte !== NUL);
    if (data < 0) return chunk.subarray(0, valid);
    const offset = start + valid + data;
    const command = await findCommand(this.#file, offset);
    throw this.#damaged(command === undefined ? `zeros end at byte ${offset}` : moreCommands(command));
  }

  /** Throws if the unfinished command at the end holds further commands. */
  async end(): Promise<void> {
    if (this.#wholeOffset === this.#offset) return;
    const command = await find(SWALLOWED_HEAD, this.#file, this.#wholeOffset, this.#offset);
    if (command !== undefined) throw this.#damaged(moreCommands(command));
  }

  /** Returns the number of bytes that fit the syntax. */
  #advance(chunk: Uint8Array): number {
    let at = 0;
    while (at < chunk.length) {
      if (this.#next === Next.value) {
        const bytes = Math.min(this.#number, chunk.length - at);
        at += bytes;
        this.#number -= bytes;
        if (this.#number === 0) this.#next = Next.cr;
        continue;
      }
      const next = this.#after(chunk[at]!);
      if (next === undefined) break;
      at++;
      this.#next = next;
      if (next === Next.entry) this.#wholeOffset = this.#offset + at;
    }
    return at;
  }

  /** Returns the state after a byte outside a value, or undefined if the byte does not fit. */
  #after(byte: number): Next | undefined {
    switch (this.#next) {
      case Next.entry:
        this.#line = byte === HASH ? 'annotation' : 'count';
        this.#number = 0;
        if (byte === HASH) return Next.annotation;
        return byte === STAR ? Next.count : undefined;
      case Next.annotation:
        if (byte === CR) return Next.lf;
        return byte >= SPACE ? Next.annotation : undefined;
      case Next.count:
        return byte === ZERO ? undefined : this.#afterDigit(byte);
      case Next.dollar:
        this.#line = 'length';
        this.#number = 0;
        return byte === DOLLAR ? Next.length : undefined;
      case Next.length:
        return byte === ZERO ? Next.cr : this.#afterDigit(byte);
      case Next.digits:
        return byte === CR ? Next.lf : this.#afterDigit(byte);
      case Next.cr:
        return byte === CR ? Next.lf : undefined;
      case Next.lf:
        return byte === LF ? this.#afterLine() : undefined;
      case Next.value:
      case Next.zeros:
        return undefined;
    }
  }

  #afterDigit(byte: number): Next | undefined {
    const digit = byte - ZERO;
    this.#number = this.#number * 10 + digit;
    return digit >= 0 && digit <= 9 && this.#number <= NUMBER_MAX ? Next.digits : undefined;
  }

  #afterLine(): Next {
    switch (this.#line) {
      case 'annotation':
        return Next.entry;
      case 'count':
        this.#argumentsLeft = this.#number;
        return Next.dollar;
      case 'length':
        this.#line = 'value';
        return Next.value;
      case 'value':
        return --this.#argumentsLeft === 0 ? Next.entry : Next.dollar;
    }
  }

  #unexpected(byte: number, offset: number): OperationalError {
    const isOfLineEnd = byte === LF ? this.#next.endsWith(Next.cr) : byte === CR && this.#next === Next.lf;
    return new OperationalError(
      'CONFIG',
      `${this.#file}: the data after byte ${this.#wholeOffset} is not a command: byte ${offset} is ${byteText(byte)}, ` +
        `where ${this.#next} must be. ${isOfLineEnd && this.#line !== 'value' ? COPY_AS_BINARY : REPAIR}`,
    );
  }

  #damaged(sign: string): OperationalError {
    const text = `${this.#file}: the data after byte ${this.#wholeOffset} is damaged, and ${sign}. ${REPAIR}`;
    return new OperationalError('CONFIG', text);
  }
}

/**
 * Throws if the last transaction, which begins at `from` and has no EXEC, seems to have lost it by damage. All later
 * commands would then be left out with it.
 */
export function checkUnfinished(file: string, from: number, commands: readonly StreamCommand[]): void {
  const stray = commands.find(({ bytes, name }) => {
    const command = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
    const hasNoArguments = command.toString('latin1', 0, 3) === '*1\r';
    return command.includes(EXEC) || (hasNoArguments && DEFINITION.table.lookupName(name) === undefined);
  });
  if (stray === undefined) return;
  throw new OperationalError(
    'CONFIG',
    `${file}: the transaction after byte ${from} is damaged: its EXEC seems to be lost in the command ` +
      `${nameOf({ bytes: Buffer.from(stray.name, 'latin1'), start: 0, end: stray.name.length })}. ${REPAIR}`,
  );
}

const moreCommands = (offset: number): string => `more commands follow from byte ${offset} on`;

/** Returns the offset of the first command that begins at `from` or later, if there is one. */
export const findCommand = (file: string, from: number): Promise<number | undefined> =>
  find(COMMAND_HEAD, file, from, Infinity);

async function find(head: RegExp, file: string, from: number, to: number): Promise<number | undefined> {
  let kept = '';
  let offset = from;
  for await (const chunk of fs.createReadStream(file, { start: from, end: to - 1, encoding: 'latin1' })) {
    const text = kept + (chunk as string);
    head.lastIndex = Math.max(0, kept.length - HEAD_BYTES_MAX);
    const found = head.exec(text);
    if (found !== null) return offset + found.index;
    kept = text.slice(-2 * HEAD_BYTES_MAX);
    offset += text.length - kept.length;
  }
  return undefined;
}
