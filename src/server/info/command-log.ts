// Keeps one log of COMMANDLOG: the newest slow or large commands of this node's clients, each limited in size.
import type { CommandLogApi, CommandLogEntry } from '../../commands/server/watching.ts';
import type { Args } from '../../resp/args.ts';

/** Limits as in Redis. */
const ARGUMENTS_MAX = 32;
const ARGUMENT_BYTES_MAX = 128;

export class CommandLog implements CommandLogApi {
  /** Newest last. */
  #entries: CommandLogEntry[] = [];
  #next = 0;
  readonly #lengthMax: () => number;

  constructor(lengthMax: () => number) {
    this.#lengthMax = lengthMax;
  }

  get length(): number {
    return this.#entries.length;
  }

  newest(count: number): readonly CommandLogEntry[] {
    return this.#entries.slice(Math.max(0, this.#entries.length - count)).reverse();
  }

  add(entry: Omit<CommandLogEntry, 'id'>): void {
    const { name } = entry;
    // Copy the name: a slice would keep the whole one in memory.
    const kept =
      name.length <= ARGUMENT_BYTES_MAX
        ? name
        : Buffer.from(name.slice(0, ARGUMENT_BYTES_MAX), 'latin1').toString('latin1');
    this.#entries.push({ id: this.#next++, ...entry, name: kept });
    this.trim();
  }

  trim(): void {
    const over = this.#entries.length - this.#lengthMax();
    if (over > 0) this.#entries = this.#entries.slice(over);
  }

  reset(): void {
    this.#entries = [];
  }
}

/** Returns the first arguments in latin1, long ones cut. `hidden`: arguments that no log may show. */
export function keptArgs(args: Args, hidden: ReadonlySet<number>): string[] {
  const { count } = args;
  const shown = count > ARGUMENTS_MAX ? ARGUMENTS_MAX - 1 : count;
  const kept: string[] = [];
  for (let i = 0; i < shown; i++) {
    const bytes = args.length(i);
    if (hidden.has(i)) kept.push('(redacted)');
    else if (bytes <= ARGUMENT_BYTES_MAX) kept.push(args.latin1(i));
    else kept.push(`${startOf(args, i)}... (${bytes - ARGUMENT_BYTES_MAX} more bytes)`);
  }
  if (shown < count) kept.push(`... (${count - shown} more arguments)`);
  return kept;
}

function startOf(args: Args, i: number): string {
  const { buffer, byteOffset } = args.view(i);
  return Buffer.from(buffer, byteOffset, ARGUMENT_BYTES_MAX).toString('latin1');
}

/** Returns the size of the command as a RESP array, which is how clients send it. */
export function requestBytesOf(args: Args): number {
  // A header has a type byte, digits and CR LF; each argument ends with CR LF too.
  let bytes = String(args.count).length + 3;
  for (let i = 0; i < args.count; i++) bytes += String(args.length(i)).length + 3 + args.length(i) + 2;
  return bytes;
}
