// Makes the commands of a run from its seed alone, so that every build gets the same ones.
import { KiB, MiB } from '../../../../src/base/limits.ts';
import { Prng } from '../../../../src/base/prng.ts';
import { ReplicatedSettings } from '../../../../src/base/replicated-settings.ts';
import { oldAt } from '../../../../src/old/old.ts';
import { type Arg, RARE, READS, type Situation, WRITES } from '../../../snapshots/any-command.ts';
import { FAMILIES, type Family, LIMITS, misused, widened } from '../../../snapshots/histories/odd-calls.ts';
import { table } from '../../../snapshots/log-model.ts';
import { COMMON_CALLS } from './common-calls.ts';

/** Newest machine version whose outcomes are recorded. */
export const RECORDED_VERSION = 15;
const CALLS_PER_ROUND = 60;
/** More than the bytes that a block with two elements takes besides their texts. */
const EDGE_BYTES = 64;

export interface Step {
  /** Settings that change before the command. */
  readonly settings: Readonly<Record<string, number>>;
  readonly command: readonly Arg[];
  readonly timeMs: number;
  /** False if the client is on another node, so that the reply is dropped. */
  readonly hasClient: boolean;
}

/** Runs one call. */
const ONE = 'return {redis.pcall(unpack(ARGV))}';
/** Runs several calls, each behind its number of arguments, with replies in RESP3 if there is a key. */
const SEVERAL = `redis.setresp(2 + #KEYS)
  local replies, at = {}, 1
  while ARGV[at] do
    local last = at + ARGV[at]
    replies[#replies + 1] = {redis.pcall(unpack(ARGV, at + 1, last))}
    at = last + 1
  end
  return replies`;

const DEFAULTS = new ReplicatedSettings();
const MAKES = { ...WRITES, ...READS };
const OWN_FAMILIES = FAMILIES.filter(({ prefix }) => prefix in COMMON_CALLS);
const ALL_COMMON_CALLS = Object.values(COMMON_CALLS).flat();
const SPECS = new Map(
  table.specs.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]).map((spec) => [table.fullName(spec), spec]),
);

function namesOf({ groups }: Family): string[] {
  return Object.keys(MAKES).filter((name) => {
    const spec = SPECS.get(name)!;
    return groups.includes(spec.group) && !table.isLater(spec, oldAt(RECORDED_VERSION)) && !RARE.has(name);
  });
}

class Plan {
  readonly steps: Step[] = [];
  readonly #random: Prng;
  /** A misused offset must not make a string of 512 MiB. */
  #settings: Record<string, number> = { 'proto-max-bulk-len': MiB };
  #timeMs = 1_700_000_000_000;

  constructor(random: Prng) {
    this.#random = random;
  }

  get #at(): Situation {
    return { random: this.#random, timeMs: this.#timeMs, appliedIndex: this.steps.length };
  }

  /** Makes a value of the family, mostly at a limit of its form, and then calls commands on it and on others. */
  addRound(family: Family): void {
    const random = this.#random;
    const counts = [100];
    const hasDefaults = random.chance(0.5);
    for (const name of family.limits) {
      const value = (this.#settings[name] = hasDefaults ? DEFAULTS[name] : random.pick<number>(LIMITS[name]));
      if (/entries$|size$/.test(name) && value > 0) counts.push(value, value);
    }
    this.#settings['reply-forms'] = random.below(2);
    const key = `${family.prefix}0`;
    const target = { ...this.#at, key, limit: random.chance(0.05) ? undefined : random.pick(counts) };
    this.#add(['DEL', key, family.prefix + random.between(1, 2)]);
    if (random.chance(0.7)) this.#add(random.pick(family.grow)(target));
    if (random.chance(0.2)) this.#add(random.pick(family.churn)(target));
    const names = namesOf(family);
    for (let i = 0; i < CALLS_PER_ROUND; i++) {
      // A value that has left its packed form stays so until it is deleted.
      if (i >= CALLS_PER_ROUND / 2 && random.chance(0.04)) this.#add(['DEL', key]);
      // No record deletes expired keys, so each stays until a write finds it.
      if (random.chance(0.03)) this.#add(['PEXPIRE', family.prefix + random.below(3), random.pick([1, 1, 100])]);
      if (random.chance(0.02)) this.#addWithSmallBudget(family, names);
      else this.#addScript(family, names);
    }
  }

  /** Adds long elements of every length near a block's limit, each followed by a short one that may just fit. */
  addBlockEdges(): void {
    const random = this.#random;
    const lengthsBelow = (bytes: number): number[] => Array.from({ length: EDGE_BYTES }, (_, i) => bytes - 1 - i);
    const texts = (bytes: number): string[] => lengthsBelow(bytes).flatMap((length) => ['x'.repeat(length), 'a']);
    const [fill, blockBytes] = random.pick([
      [-1, 4 * KiB],
      [-2, 8 * KiB],
      [128, 8 * KiB],
    ] as const);
    const nodeBytes = random.pick([200, 4 * KiB]);
    this.#add(['DEL', 'l0', 'x0']);
    this.#settings = {
      'list-max-listpack-size': fill,
      'stream-node-max-bytes': nodeBytes,
      'stream-node-max-entries': 100,
    };
    this.#add(['EVAL', ONE, 0, random.pick(['LPUSH', 'RPUSH']), 'l0', ...texts(blockBytes)]);
    this.#add(['EVAL', SEVERAL, 0, ...texts(nodeBytes).flatMap((text) => [5, 'XADD', 'x0', '*', 'f', text])]);
    this.#add(['DEL', 'l0', 'x0']);
  }

  #addWithSmallBudget(family: Family, names: readonly string[]): void {
    this.#settings['script-steps-max'] = this.#random.between(10, 400);
    this.#addScript(family, names);
    this.#settings['script-steps-max'] = DEFAULTS['script-steps-max'];
  }

  #addScript(family: Family, names: readonly string[]): void {
    const random = this.#random;
    if (random.chance(0.8)) return this.#add(['EVAL', ONE, 0, ...this.#call(family, names)]);
    const calls = Array.from({ length: random.between(1, 5) }, () => this.#call(family, names));
    const keys = random.chance(0.3) ? [1, 'resp3'] : [0];
    this.#add(['EVAL', SEVERAL, ...keys, ...calls.flatMap((call) => [call.length, ...call])]);
  }

  #call(family: Family, names: readonly string[]): Arg[] {
    const random = this.#random;
    if (random.chance(0.25)) {
      const name = random.pick(names);
      const args = widened(random, MAKES[name]!(this.#at), undefined);
      return random.chance(0.1) ? misused(random, args, SPECS.get(name)!.usage) : args;
    }
    const args = random.pick(random.chance(0.7) ? COMMON_CALLS[family.prefix]! : ALL_COMMON_CALLS)(this.#at);
    return random.chance(0.03) ? misused(random, args, '') : args;
  }

  #add(command: readonly Arg[]): void {
    const random = this.#random;
    this.steps.push({ settings: this.#settings, command, timeMs: this.#timeMs, hasClient: random.chance(0.9) });
    this.#settings = {};
    this.#timeMs += random.pick([0, 0, 1, 2, 40]);
  }
}

/** Returns the steps of a run with this many rounds for each type. */
export function planOf(seed: number, roundsPerType: number): Step[] {
  const random = new Prng(seed);
  const plan = new Plan(random);
  for (let i = 0; i < roundsPerType; i++) for (const family of random.shuffle([...OWN_FAMILIES])) plan.addRound(family);
  plan.addBlockEdges();
  return plan.steps;
}
