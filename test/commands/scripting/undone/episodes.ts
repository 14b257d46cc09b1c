// Generates episodes: short lists of actions, each for machines that begin empty. An episode follows from its seed
// alone, and never from a machine's state, so any part of it can be left out.
import { KiB, MiB } from '../../../../src/base/limits.ts';
import { Prng } from '../../../../src/base/prng.ts';
import { SCRIPT_STEPS_DEFAULT } from '../../../../src/base/record-budgets.ts';
import { CallableCommands } from '../../../../src/commands/scripting/callable.ts';
import { BIG_BYTES } from '../../../../src/store/memory/allocator.ts';
import { KEY_PREFIXES, valueOf } from '../../../server/effects/values.ts';
import type { Arg, Situation } from '../../../snapshots/any-command.ts';
import { FAMILIES, type Family, LIMITS, misused, widened } from '../../../snapshots/histories/odd-calls.ts';
import { CALLABLE, isForAnyType, MAKES, SPECS } from '../../../snapshots/histories/random-log.ts';
import { table } from '../../../snapshots/log-model.ts';
import { argsOf } from '../../growth/gauged-machines.ts';
import { growingCases } from '../../growth/growing-calls.ts';
import { type Action, type Call, type Ending, ENDINGS, isEval, LOAD_FUNCTION } from './actions.ts';
import type { Part, Request, Script } from './actions.ts';
import { RARE_CASES, STRETCHES } from './stretches.ts';

export const START_MS = 1_700_000_000_000;
export const DATABASES = 3;

const callable = new CallableCommands(table);
/** Full names of the writes that scripts may call. */
export const SCRIPT_WRITES = CALLABLE.filter((name) => callable.find(SPECS.get(name)!)!.mayWrite);
/** Writes that may make a script's earlier ones final. */
export const FINAL_WRITES = SCRIPT_WRITES.filter((name) =>
  /^(?:flush|swapdb|ft\.(?:create|alter|drop|alias))/.test(name),
);
const UNDONE_WRITES = SCRIPT_WRITES.filter((name) => !FINAL_WRITES.includes(name));
/** Reads whose replies the order of keys, the record's clock or its random numbers decide. */
const EXEMPT_READS = /^(?:keys|scan|time|.*rand.*)$/;
const READS = CALLABLE.filter((name) => !SCRIPT_WRITES.includes(name) && !EXEMPT_READS.test(name));

const FAILING = Object.keys(ENDINGS).filter((name) => !/^returns|steps$|room$/.test(name)) as Ending[];

type Draw = () => Call;

class Author {
  readonly random: Prng;
  readonly actions: Action[] = [];
  #timeMs = START_MS;

  constructor(seed: number) {
    this.random = new Prng(seed);
    this.keep(LOAD_FUNCTION);
  }

  get situation(): Situation {
    return { random: this.random, timeMs: this.#timeMs, appliedIndex: 1 };
  }

  set(name: string, value: number): void {
    this.actions.push({ kind: 'setting', name, value });
  }

  chooseLimits(names: ReadonlyArray<keyof typeof LIMITS>): number[] {
    return names.flatMap((name) => {
      const value = this.random.pick<number>(LIMITS[name]);
      this.set(name, value);
      return /entries$|size$/.test(name) ? [value] : [];
    });
  }

  checkpoint(): void {
    this.actions.push({ kind: 'checkpoint' });
  }

  /** Adds a call whose writes stay. */
  keep(call: Call): void {
    this.#send('alone', [this.#part(call)], 0);
  }

  /** Adds a script whose writes stay. */
  keepAll(calls: readonly Call[]): void {
    this.#send('alone', [{ ...this.#script(calls, 'returns'), by: 'pcall' }], 0);
  }

  /** Adds a script that makes all these calls, and fails. */
  undoScript(calls: readonly Call[]): void {
    this.#send('alone', [{ ...this.#script(calls, this.random.pick(FAILING)), by: 'pcall' }], 0);
  }

  /** Adds such a script, or a transaction that fails. */
  undo(calls: readonly Call[]): void {
    if (this.random.chance(0.8)) return this.undoScript(calls);
    this.#send('atomic exec', [...calls.map((call) => this.#part(call)), ['INCRBY', 'price', '4.99']], 0);
  }

  /** Adds a script that fails some writes after one which may make the earlier ones final. */
  failAfter(final: Call, draw: Draw): void {
    const { random } = this;
    const some = (): Call[] => Array.from({ length: random.below(4) }, draw);
    const before = [...some(), final];
    const script = this.#script([...before, ...some()], random.pick(FAILING.filter((name) => !/spends/.test(name))));
    const kind = random.pick(['alone', 'alone', 'exec', 'atomic exec'] as const);
    this.#send(kind, [{ ...script, by: 'pcall', finalCalls: before.length }], 0);
  }

  /** Adds a script or transaction that makes these calls, and is then held or refused for lack of room. */
  outgrow(calls: readonly Call[]): void {
    const { actions, random } = this;
    const kind = random.pick(['alone', 'alone', 'exec', 'atomic exec'] as const);
    const before = kind === 'alone' ? [] : calls.slice(0, random.below(calls.length));
    const script: Script = { ...this.#script(calls.slice(before.length), 'outgrows its room'), by: 'pcall' };
    actions.push({ kind: 'grant', roomBytes: random.between(100 * KiB, 600 * KiB) });
    this.#send(kind, [...before.map((call) => this.#part(call)), script], 0);
    actions.push({ ...(actions.pop() as Request), isRetry: random.chance(0.5) });
    actions.push({ kind: 'grant', roomBytes: undefined });
  }

  /** Adds a request of any kind. Most of them fail, so that large values last. */
  act(draw: Draw): void {
    const { random } = this;
    const db = random.chance(0.05) ? 1 : 0;
    // A block that one call has kept would hide that the next one forgets it, so many scripts have a single call.
    const calls = (): Call[] => Array.from({ length: random.pick([1, 1, 1, 2, 3, 5, 9]) }, draw);
    const ending = (): Ending =>
      random.chance(0.8) ? random.pick(FAILING) : random.pick(['returns', 'returns', 'returns an error']);
    const way = random.below(20);
    if (way < 12) return this.#send('alone', [this.#script(calls(), ending())], db);
    if (way < 14) return this.#send('alone', [this.#part(draw())], db);
    const parts = Array.from({ length: random.between(1, 4) }, () =>
      random.chance(0.5) ? this.#script(calls(), way < 16 ? ending() : 'returns') : this.#part(draw()),
    );
    if (way < 16) return this.#send('exec', withoutLaterDraws(parts), db);
    if (way < 19) {
      const last = this.#script(calls(), random.chance(0.3) ? 'returns an error' : ending());
      return this.#send('atomic exec', [...parts, last], db);
    }
    this.set('script-steps-max', random.pick([1000, 3000]));
    const cut = this.#script(calls(), 'spends its steps');
    if (random.chance(0.5)) this.#send('alone', [cut], db);
    else this.#send(random.pick(['exec', 'atomic exec']), withoutLaterDraws([...parts, cut]), db);
    this.set('script-steps-max', SCRIPT_STEPS_DEFAULT);
  }

  #script(calls: readonly Call[], ending: Ending): Script {
    return { calls, ending, by: this.random.chance(0.2) ? 'call' : 'pcall', isFunction: this.random.chance(0.2) };
  }

  /** Returns the call itself if it is a plain write, and otherwise a script that makes it. */
  #part(call: Call): Part {
    const isPlain = !isEval(call) && table.lookup(argsOf(call))?.class === 'write';
    return isPlain ? call : { calls: [call], ending: 'returns', by: 'pcall', isFunction: false };
  }

  #send(kind: Request['kind'], parts: readonly Part[], db: number): void {
    const { random } = this;
    const afterMs = random.chance(0.02) ? random.below(4000) : random.below(40);
    this.#timeMs += afterMs;
    const hasId = parts.every((part) => 'calls' in part) && random.chance(0.1);
    this.actions.push({ kind, parts, db, hasId, afterMs });
  }
}

/** Leaves SPOP only to the first part: a failed script has used up some of the record's random numbers. */
const withoutLaterDraws = (parts: readonly Part[]): Part[] =>
  parts.filter((part, i) => i === 0 || !('calls' in part ? part.calls : [part]).some(([name]) => name === 'SPOP'));

const ofGroups = (names: readonly string[], { groups }: Family): string[] =>
  names.filter((name) => groups.includes(SPECS.get(name)!.group));

/** Writes the values of one family, when they are large and when they are at the limit of a form. */
function largeValues(author: Author, family: Family): void {
  const { random } = author;
  const { prefix, limits, grow, churn } = family;
  const own = ofGroups(UNDONE_WRITES, family);
  const [generic, reads] = [UNDONE_WRITES.filter(isForAnyType), ofGroups(READS, family)];
  const aimed = (names: readonly string[]): Call => {
    const name = random.pick(names);
    const { forLog, usage } = SPECS.get(name)!;
    const args = widened(random, MAKES[name]!(author.situation), isForAnyType(name) ? prefix : undefined);
    return forLog === undefined && !name.includes('|') && random.chance(0.05) ? misused(random, args, usage) : args;
  };
  const stretches = STRETCHES[prefix] ?? [];
  for (const isLarge of [true, false, true]) {
    const counts = author.chooseLimits(limits);
    const limit = isLarge ? undefined : random.pick(counts.length > 0 ? counts : [100]);
    const at = () => ({ ...author.situation, key: `${prefix}0`, limit });
    author.keep(['RENAME', `${prefix}0`, `${prefix}1`]);
    author.keep(random.pick(grow)(at()));
    if (churn.length > 0 && random.chance(0.5)) author.keep(random.pick(churn)(at()));
    const draw: Draw = () => {
      const source = random.below(100);
      if (source < 3) return random.pick([...grow, ...churn])(at());
      if (source < 45 && stretches.length > 0) return random.pick(stretches)(at());
      return aimed(source < 82 ? own : source < 94 ? generic : reads);
    };
    for (let i = 0; i < 40; i++) {
      if (stretches.length > 0 && i % 8 === 0) author.keep(random.pick(stretches)(at()));
      author.act(draw);
    }
    author.checkpoint();
  }
}

/** Makes each of these writes, among small values of all types. With `lacksRoom` they are undone for that. */
function everyWrite(author: Author, writes: readonly string[], lacksRoom = false): void {
  const { random } = author;
  author.chooseLimits(Object.keys(LIMITS) as Array<keyof typeof LIMITS>);
  const make = (name: string): Call => MAKES[name]!(author.situation);
  const filling = (key: string): Call[] => [
    ...valueOf(key, random.pick([4, 14, 50]), author.situation.timeMs),
    ...(key.startsWith('hll') ? [['PFADD', key, key]] : []),
    ...(/^s\d/.test(key) && random.chance(0.6) ? [['SET', key, random.pick([1, 12, 'abc'])]] : []),
    ...(random.chance(0.3) ? [['PEXPIRE', key, random.pick([500, 1e6])]] : []),
  ];
  const keys = [...KEY_PREFIXES, 'hll'].flatMap((prefix) => Array.from({ length: 8 }, (_, i) => prefix + i));
  const fill = (share: number): void => author.keepAll(keys.filter(() => random.chance(share)).flatMap(filling));
  const draw: Draw = () =>
    make(random.chance(0.03) ? 'select' : random.pick(random.chance(0.9) ? UNDONE_WRITES : READS));
  fill(0.6);
  for (const [i, name] of random.shuffle([...writes]).entries()) {
    // Some commands seldom find what they need.
    const many = (): Call[] => Array.from({ length: 12 }, () => make(name));
    if (lacksRoom) author.outgrow([...many(), draw(), draw()]);
    else if (UNDONE_WRITES.includes(name)) author.undoScript(many());
    else author.failAfter(make(name), draw);
    if (name.startsWith('flush')) fill(0.4);
    else if (i % 30 === 29) fill(0.1);
    author.act(draw);
    if (i % 60 === 59) author.checkpoint();
  }
}

/** Makes a third of the calls that change a value's form, or add most to it. */
function growth(author: Author): void {
  const { random } = author;
  for (const { name, setup, call } of [...growingCases(random, 8000)]) {
    if (!SCRIPT_WRITES.includes(name) || !random.chance(1 / 3)) continue;
    for (const each of setup) author.keep(each);
    author.undo([call]);
    const keys = [...setup, call].flat().filter((arg) => typeof arg === 'string' && arg.startsWith('grow:'));
    author.undo([call, ['DEL', ...new Set(keys)]]);
    author.keepAll([call, ['DEL', ...new Set(keys)]]);
  }
}

/** Writes strings around the length from which they have a buffer of their own. */
function bigStrings(author: Author): void {
  const { random } = author;
  const offset = (): number => random.pick([random.below(BIG_BYTES), BIG_BYTES + random.below(20_000)]);
  const writes: Arg[][] = [
    ['SETRANGE', 's0', offset(), 'changed'.repeat(random.pick([1, 1000]))],
    ['SETBIT', 's0', 8 * offset(), 1],
    ['APPEND', 's0', 'tail'],
    ['SET', 's0', 'short'],
    ['RENAME', 's0', 's1'],
    ['DEL', 's0'],
  ];
  author.set('proto-max-bulk-len', 2 * BIG_BYTES);
  author.keep(['SETRANGE', 's0', BIG_BYTES - 2, 'x']);
  author.undo([writes[2]!, writes[0]!]);
  author.keep(['APPEND', 's0', 'beyond']);
  for (const call of writes) author.undo([call]);
  author.undo(random.shuffle(writes));
}

/** Undoes single stretches under the lowest and highest limits, and other cases that chance seldom brings. */
function singleStretches(author: Author): void {
  const positive = (all: readonly number[]): number[] => all.filter((limit) => limit > 0);
  for (const { prefix, limits } of FAMILIES.filter((family) => ['l', 'x'].includes(family.prefix)))
    for (const end of [Math.min, Math.max]) {
      const at = { ...author.situation, key: `${prefix}0`, limit: 50 };
      for (const name of limits) author.set(name, end(...positive(LIMITS[name]))); // at most 5: limits
      author.keepAll(valueOf(at.key, at.limit, at.timeMs));
      for (const make of STRETCHES[prefix]!) for (let i = 0; i < 4; i++) author.undoScript([make(at)]);
    }
  for (const [setup, calls] of RARE_CASES) {
    for (const call of setup) author.keep(call);
    author.undoScript(calls);
  }
}

const KINDS: ReadonlyArray<(author: Author) => void> = [
  ...FAMILIES.map((family) => (author: Author) => largeValues(author, family)),
  (author) => everyWrite(author, UNDONE_WRITES),
  (author) => everyWrite(author, [...FINAL_WRITES, ...FINAL_WRITES, ...FINAL_WRITES]),
  growth,
  bigStrings,
  singleStretches,
  (author) => everyWrite(author, author.random.shuffle([...UNDONE_WRITES]).slice(0, 60), true),
];

/** Seeds of the run in CI. The kinds of episodes take turns. */
export const FIXED_SEEDS: readonly number[] = Array.from({ length: KINDS.length }, (_, seed) => seed);

function authored(seed: number, write: (author: Author) => void): Action[] {
  const author = new Author(seed);
  // A misused offset must not make a string of 512 MiB.
  author.set('proto-max-bulk-len', MiB);
  author.set('reply-forms', author.random.below(2));
  write(author);
  return author.actions;
}

export const episodeOf = (seed: number): Action[] => authored(seed, KINDS[seed % KINDS.length]!);

/** Returns an episode with every write that can be undone. */
export const episodeOfEveryWrite = (seed: number): Action[] =>
  authored(seed, (author) => everyWrite(author, UNDONE_WRITES));
