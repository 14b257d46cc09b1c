// Finds the most used keys for the console: every member counts the next commands of its clients, those of scripts
// too. Each stops after a while, to spare a busy node. A search by HOTKEYS may run at the same time.
import { isCount, isRecord } from '../../base/checks.ts';
import { denialOf, scopeIn } from '../../commands/acl/denials.ts';
import type { User } from '../../commands/acl/user.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { ServerHost } from '../host.ts';
import { KeyTally, talliedKey } from '../info/key-tally.ts';
import type { CommandUse } from '../info/usage.ts';
import { ANSWER_MS_MAX, missingOf } from '../peer-questions.ts';
import { jsonCodec, type Topic } from '../peer-topics.ts';
import { argsOf, textOrBytes, type JsonReply } from './json-replies.ts';

const COMMANDS_MAX = 10_000;
const WATCH_MS_MAX = 3000;
const SHOWN_MAX = 50;

export type HotKeysHost = Pick<ServerHost, 'engine' | 'options' | 'questions' | 'table' | 'watching'>;

export interface HotKeys {
  readonly commands: number;
  readonly ms: number;
  readonly keys: ReadonlyArray<{
    readonly db: number;
    readonly key: JsonReply;
    readonly count: number;
    readonly writes: number;
  }>;
  /** Names of the members that gave no sample. */
  readonly missing: readonly string[];
}

/** Keys by the name "DATABASE KEY" in latin1, with their uses and writes. */
interface Sample {
  readonly commands: number;
  readonly ms: number;
  readonly keys: ReadonlyArray<readonly [name: string, count: number, writes: number]>;
}

/** Databases to look at; null: all. */
type Databases = readonly number[] | null;

const isDatabases = (value: unknown): value is Databases =>
  value === null || (Array.isArray(value) && value.every(isCount));

const isSample = (value: unknown): value is Sample =>
  isRecord(value) &&
  isCount(value['commands']) &&
  isCount(value['ms']) &&
  Array.isArray(value['keys']) &&
  value['keys'].every((key) => Array.isArray(key) && typeof key[0] === 'string' && isCount(key[1]) && isCount(key[2]));

const TOPIC: Topic<Databases, Sample> = {
  name: 'hot-keys',
  question: jsonCodec(isDatabases),
  answer: jsonCodec(isSample),
  acts: true,
};

/** Counts keys by the name "DATABASE KEY". */
class Counts {
  readonly #uses = new KeyTally();
  readonly #writes = new KeyTally();
  commands = 0;

  add({ args, command, db }: CommandUse): void {
    this.commands++;
    pushKeyPositions(command, args, (position) => {
      const name = `${db} ${talliedKey(args, position)}`;
      this.#uses.add(name, 1);
      if (command.flags.includes('write')) this.#writes.add(name, 1);
    });
  }

  get hottest(): Sample['keys'] {
    return this.#uses
      .heaviest(SHOWN_MAX)
      .map(({ key: name, weight: count }) => [name, count, Math.min(count, this.#writes.weightOf(name))]);
  }
}

/** The names of other clients' keys need the right to MONITOR, which shows them too. */
function refusal(user: User, { engine, table }: HotKeysHost): string | undefined {
  const args = argsOf(['MONITOR']);
  return denialOf(user, table, table.lookup(args)!, args, 'toplevel', scopeIn(engine.machine, 0))?.text;
}

function databasesOf({ state }: User): Databases {
  const sets = state.selectors.map(({ databases }) => databases);
  return sets.includes(undefined) ? null : sets.flatMap((set) => [...(set ?? [])]);
}

function sample(server: HotKeysHost, databases: Databases, done: (sample: Sample) => void): void {
  const { clock } = server.options;
  const wanted = databases && new Set(databases);
  const counts = new Counts();
  const startedMs = clock.monotonicMs();
  const finish = (): void => {
    unobserve();
    timer.cancel();
    done({ commands: counts.commands, ms: Math.round(clock.monotonicMs() - startedMs), keys: counts.hottest });
  };
  const unobserve = server.watching.usage.observe((use) => {
    if (use.hasWaited || use.command.flags.includes('admin') || wanted?.has(use.db) === false) return;
    counts.add(use);
    if (counts.commands === COMMANDS_MAX) finish();
  });
  const timer = clock.after(WATCH_MS_MAX, finish);
}

/** A busy member stops early, so each sample is scaled to the time of the longest that has any command. */
function merged(all: readonly Sample[]): Omit<HotKeys, 'missing'> {
  const busy = all.filter(({ commands }) => commands > 0);
  const samples = busy.length > 0 ? busy : all;
  const ms = samples.reduce((longest, one) => Math.max(longest, one.ms), 0);
  const sums = new Map<string, { count: number; writes: number }>();
  let commands = 0;
  for (const one of samples) {
    const scaled = (count: number): number => Math.round((count * Math.max(1, ms)) / Math.max(1, one.ms));
    commands += scaled(one.commands);
    for (const [name, count, writes] of one.keys) {
      const sum = sums.get(name) ?? { count: 0, writes: 0 };
      sums.set(name, { count: sum.count + scaled(count), writes: sum.writes + scaled(writes) });
    }
  }
  const keys = [...sums]
    .sort(([, a], [, b]) => b.count - a.count)
    .slice(0, SHOWN_MAX)
    .map(([name, sum]) => ({
      db: Number.parseInt(name, 10),
      key: textOrBytes(Buffer.from(name.slice(name.indexOf(' ') + 1), 'latin1')),
      ...sum,
    }));
  return { commands, ms, keys };
}

export function answerHotKeys(server: HotKeysHost): void {
  server.questions.answerLater(TOPIC, (databases, _from, respond) => sample(server, databases, respond));
}

/** Looks only at the user's databases. Returns the reason if the user may not see the keys. */
export async function watchHotKeys(user: User, server: HotKeysHost): Promise<HotKeys | string> {
  const refused = refusal(user, server);
  if (refused !== undefined) return refused;
  const databases = databasesOf(user);
  const [own, others] = await Promise.all([
    new Promise<Sample>((resolve) => sample(server, databases, resolve)),
    server.questions.outcomeOf(TOPIC, databases, { waitMs: WATCH_MS_MAX + ANSWER_MS_MAX }),
  ]);
  return refusal(user, server) ?? { ...merged([own, ...others.answers.values()]), missing: missingOf(others) };
}
