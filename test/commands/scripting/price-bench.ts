// Makes every call of priced-calls.ts on values of every shape, and notes its price and its work. Runs as counted code
// (test/lib/counted-code.ts).
import { assert } from '../../../src/base/assert.ts';
import { Prng } from '../../../src/base/prng.ts';
import { CommandContext } from '../../../src/commands/context.ts';
import { Budget } from '../../../src/commands/lua/budget.ts';
import type { LuaValue } from '../../../src/commands/lua/values.ts';
import { environmentOf } from '../../../src/commands/scripting/globals.ts';
import type { ScriptRun } from '../../../src/commands/scripting/run.ts';
import { ScriptRunner } from '../../../src/commands/scripting/runner.ts';
import { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { TODAY } from '../../../src/old/old.ts';
import { Args } from '../../../src/resp/args.ts';
import { NullReply } from '../../../src/resp/null-reply.ts';
import { Keyspace } from '../../../src/store/keyspace/keyspace.ts';
import type { Operations } from '../../lib/counted-code.ts';
import type { Arg } from '../../snapshots/any-command.ts';
import { everyCall, keysIn, type Shape, SHAPES, valuesOf } from './priced-calls.ts';

const NOW_MS = 1_000_000;
/** Database with the values that each call gets copies of. */
const ORIGINALS = 9;

export interface Cost {
  readonly shape: string;
  readonly call: string;
  readonly steps: number;
  readonly operations: number;
}

export class Bench {
  readonly #shape: Shape;
  readonly #context: CommandContext;
  readonly #runner = new ScriptRunner(DEFINITION.table);
  readonly #dump: string;
  #records = 0;

  constructor(shape: Shape) {
    const { settings, parts, scripting, users } = new Machine(
      DEFINITION,
      { handlerThrew: () => undefined, diverged: () => undefined },
      () => 0,
    );
    const { types } = DEFINITION;
    const keyspace = new Keyspace({ databases: 16, types, hashKey: new Uint8Array(16), clockMs: () => 0 });
    this.#context = new CommandContext(keyspace, settings, new Args(), new NullReply(), new Prng(1));
    Object.assign(this.#context, { mode: 'apply', nowMs: NOW_MS, old: TODAY, parts, scripting, users });
    this.#shape = shape;
    this.#fill();
    this.#dump = this.#must(ORIGINALS, ['DUMP', 'z']) as string;
  }

  /** Begins a script in a record of its own. */
  #begin(db: number): ScriptRun {
    const context = this.#context;
    context.db = context.keyspace.database(db);
    context.keyspace.beginRecord(++this.#records, 0);
    const run = this.#runner.prepare(context, environmentOf(TODAY).scriptLibrary, new Budget());
    run.calls.begin(context);
    return run;
  }

  #must(db: number, args: readonly Arg[]): LuaValue {
    const run = this.#begin(db);
    const reply = run.calls.call(run, args.map(String));
    assert(!run.failed, () => `${args.slice(0, 4).join(' ')} has failed`);
    return reply;
  }

  #fill(): void {
    this.#must(0, ['FLUSHALL']);
    for (const args of valuesOf(this.#shape)) this.#must(ORIGINALS, args);
    this.#must(0, ['MSET', ...Array.from({ length: this.#shape.elements }, (_, i) => [`other:${i}`, i]).flat()]);
  }

  /** Gives a call fresh values. Returns a function that makes it and returns its price. */
  prepare(call: readonly string[]): () => number {
    const { keyspace } = this.#context;
    if (keyspace.database(0).size < this.#shape.elements) this.#fill();
    this.#must(0, ['DEL', 'new']);
    for (const [key, prefix] of keysIn(call)) this.#must(ORIGINALS, ['COPY', prefix, key, 'DB', 0, 'REPLACE']);
    // Freeing what earlier calls have removed is not this call's work.
    while (keyspace.rehashStep(10_000));
    const args = call.map((arg) => (arg === '<dump>' ? this.#dump : arg));
    const run = this.#begin(0);
    return () => {
      const before = run.budget.stepsSpent;
      run.calls.call(run, args);
      return run.budget.stepsSpent - before;
    };
  }
}

export interface BenchOptions {
  readonly seed: number;
  readonly samples: number;
}

export function run(operations: Operations, { seed, samples }: BenchOptions): Cost[] {
  const calls = everyCall(seed, samples, NOW_MS);
  return SHAPES.flatMap((shape, i) => {
    const bench = new Bench(shape);
    // A command's first call builds what later ones find ready.
    if (i === 0) for (const args of calls) bench.prepare(args)();
    return calls.map((args) => {
      const call = bench.prepare(args);
      const before = operations();
      const steps = call();
      return { shape: shape.name, call: args.join(' ').slice(0, 60), steps, operations: operations() - before };
    });
  });
}
