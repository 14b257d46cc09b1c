// Splits a replication stream into units: one command, or all between MULTI and EXEC. Each has its end offset in the
// stream.
//
// What must hold: every byte of the stream is counted, whatever it means; a unit is returned whole or not at all.
import { OperationalError } from '../../base/errors.ts';
import { INLINE_BYTES_MAX, MULTIBULK_COUNT_MAX } from '../../base/limits.ts';
import { Args } from '../../resp/args.ts';
import { RequestDecoder } from '../../resp/decoder.ts';
import { commandsInstead } from './newer-commands.ts';

export interface StreamCommand {
  /** Source's name for the command, in lower case. */
  readonly name: string;
  readonly db: number;
  /** Copy in RESP. */
  readonly bytes: Uint8Array;
}

export interface StreamUnit {
  /** Empty for PING, SELECT and the like. */
  readonly commands: readonly StreamCommand[];
  /** Database after the unit. */
  readonly dbAfter: number;
  readonly endOffset: number;
  /** The source asks for an acknowledgement. */
  readonly isQuestion: boolean;
}

const HASH = 0x23;
const CR = 0x0d;
const LF = 0x0a;
const QUERY_BYTES_MAX = 0x7fff_ffff;

export class StreamUnits {
  readonly #decoder = new RequestDecoder({
    bulkBytesMax: QUERY_BYTES_MAX,
    multibulkMax: MULTIBULK_COUNT_MAX,
    inlineMax: INLINE_BYTES_MAX,
    queryBufferBytesMax: QUERY_BYTES_MAX,
  });
  readonly #args = new Args();
  readonly #source: string;
  /** Offset of the next bytes to feed. */
  #fedOffset: number;
  /** Offset after the last command. */
  #offset: number;
  #db: number;
  /** Current transaction. */
  #open: StreamCommand[] | undefined;

  /** `source` names the sender in messages. */
  constructor(offset: number, db: number, source: string) {
    this.#source = source;
    this.#fedOffset = this.#offset = offset;
    this.#db = db;
  }

  /** Commands of the transaction whose EXEC has not come yet. */
  get unfinished(): readonly StreamCommand[] {
    return this.#open ?? [];
  }

  feed(chunk: Uint8Array): void {
    this.#fedOffset += chunk.length;
    this.#decoder.feed(chunk);
  }

  /** Undefined until more bytes have come. */
  next(): StreamUnit | undefined {
    const args = this.#args;
    const decoder = this.#decoder;
    for (;;) {
      const result = decoder.next(args);
      if (result === 'error' || (result === 'command' && !(decoder.inline ? isRemark(args) : hasLineEnds(args)))) {
        throw new OperationalError(
          'PEER',
          `${this.#source}: the data after byte ${this.#offset} is not a ` +
            `command${result === 'error' ? `: ${decoder.error}` : ''}`,
        );
      }
      if (result === 'incomplete') return undefined;
      this.#offset = this.#fedOffset - decoder.bufferedBytes;
      const unit = this.#take(args);
      if (unit !== undefined) return unit;
    }
  }

  #take(args: Args): StreamUnit | undefined {
    const open = this.#open;
    if (args.is(0, 'MULTI')) {
      if (open !== undefined)
        throw new OperationalError('PEER', `${this.#source}: a transaction before byte ${this.#offset} has no EXEC`);
      this.#open = [];
      return undefined;
    }
    if (args.is(0, 'EXEC') && open !== undefined) {
      this.#open = undefined;
      return this.#unit(open, false);
    }
    const commands = this.#commandsOf(args);
    if (open === undefined) return this.#unit(commands, args.is(0, 'REPLCONF'));
    for (const command of commands) open.push(command);
    return undefined;
  }

  #commandsOf(args: Args): StreamCommand[] {
    if (args.is(0, 'SELECT')) this.#db = args.integer(1);
    if (this.#decoder.inline || args.is(0, 'SELECT') || args.is(0, 'PING') || args.is(0, 'REPLCONF')) return [];
    const { commandStart, commandEnd } = this.#decoder;
    const commands = commandsInstead(args) ?? [Uint8Array.prototype.slice.call(args.bytes, commandStart, commandEnd)];
    const name = args.latin1(0).toLowerCase();
    return commands.map((bytes) => ({ name, db: this.#db, bytes }));
  }

  #unit(commands: readonly StreamCommand[], isQuestion: boolean): StreamUnit {
    return { commands, dbAfter: this.#db, endOffset: this.#offset, isQuestion };
  }
}

/** Finds damage that has overwritten the end of a value. The decoder skips these two bytes unseen, as Redis does. */
function hasLineEnds(args: Args): boolean {
  for (let i = 0; i < args.count; i++)
    if (args.bytes[args.end(i)] !== CR || args.bytes[args.end(i) + 1] !== LF) return false;
  return true;
}

/** Recognizes lines in which an append-only file states the time of its commands. */
const isRemark = (args: Args): boolean => args.bytes[args.start(0)] === HASH;
