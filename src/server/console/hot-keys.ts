// Finds the most used keys: counts the next commands of this node's clients, as MONITOR shows them to the user who
// asks. Stops after a while, to spare a busy node.
import type { Clock } from '../../base/interfaces/clock.ts';
import { pushKeyPositions, type CommandTable } from '../../commands/table.ts';
import { Args } from '../../resp/args.ts';
import type { RespValue } from '../../resp/reply-parser.ts';
import { textOrBytes, type JsonReply } from './json-replies.ts';
import type { Login } from './logins.ts';

const COMMANDS_MAX = 10_000;
const WATCH_MS_MAX = 3000;
const SHOWN_MAX = 50;

export interface HotKeys {
  readonly commands: number;
  readonly ms: number;
  readonly keys: ReadonlyArray<{
    readonly db: number;
    readonly key: JsonReply;
    readonly count: number;
    readonly writes: number;
  }>;
}

const ESCAPED: Readonly<Record<string, string>> = { n: '\n', r: '\r', t: '\t', a: '\x07', b: '\b' };
const unescaped = (text: string): string =>
  text.replace(/\\(x([0-9a-f]{2})|.)/g, (_, char: string, hex?: string) =>
    hex === undefined ? (ESCAPED[char] ?? char) : String.fromCharCode(parseInt(hex, 16)),
  );

/** Reads a line of MONITOR. The words are latin1. */
export function commandOf(line: string): { readonly db: number; readonly words: string[] } | undefined {
  const head = /^[\d.]+ \[(\d+) [^"]*/.exec(line);
  if (head === null) return undefined;
  return {
    db: Number(head[1]),
    words: Array.from(line.slice(head[0].length).matchAll(/"((?:[^"\\]|\\.)*)"/g), ([, text = '']) => unescaped(text)),
  };
}

function argsOf(words: readonly string[]): Args {
  const args = new Args();
  args.reset(Buffer.from(words.join(''), 'latin1'));
  let at = 0;
  for (const word of words) args.push(at, (at += word.length));
  return args;
}

class Counts {
  readonly #table: CommandTable;
  readonly #byKey = new Map<string, { readonly db: number; readonly key: string; count: number; writes: number }>();
  commands = 0;

  constructor(table: CommandTable) {
    this.#table = table;
  }

  add(line: string): void {
    this.commands++;
    const { db, words } = commandOf(line) ?? { db: 0, words: [] };
    const args = argsOf(words);
    const spec = this.#table.lookup(args);
    if (spec === undefined || this.#table.argumentsFault(spec, args) !== undefined) return;
    pushKeyPositions(spec, args, (position) => {
      const key = words[position] ?? '';
      const name = `${db} ${key}`;
      let seen = this.#byKey.get(name);
      if (seen === undefined) this.#byKey.set(name, (seen = { db, key, count: 0, writes: 0 }));
      seen.count++;
      if (spec.flags.includes('write')) seen.writes++;
    });
  }

  get hottest(): HotKeys['keys'] {
    const keys = [...this.#byKey.values()].sort((a, b) => b.count - a.count).slice(0, SHOWN_MAX);
    return keys.map((one) => ({ ...one, key: textOrBytes(Buffer.from(one.key, 'latin1')) }));
  }
}

/** Returns the reason if the user may not see them. */
export async function watchHotKeys(login: Login, table: CommandTable, clock: Clock): Promise<HotKeys | string> {
  const counts = new Counts(table);
  let finish = (): void => undefined;
  const client = login.another((reply: RespValue) => {
    if (reply.kind !== 'simple' || counts.commands >= COMMANDS_MAX) return;
    counts.add(reply.text);
    if (counts.commands >= COMMANDS_MAX) finish();
  });
  try {
    const [begun] = await client.ask([['MONITOR']]);
    if (begun?.kind === 'error') return begun.text;
    const startedMs = clock.monotonicMs();
    await new Promise<void>((resolve) => {
      finish = resolve;
      clock.after(WATCH_MS_MAX, resolve);
    });
    return { commands: counts.commands, ms: Math.round(clock.monotonicMs() - startedMs), keys: counts.hottest };
  } finally {
    client.destroy();
  }
}
