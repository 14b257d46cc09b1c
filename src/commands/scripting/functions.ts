// Loads libraries and calls their functions. A library's top level runs anew for each call, so that no data survives;
// the functions registered when it was loaded are state of the machine. Owns compiled code.
import { assert } from '../../base/assert.ts';
import { sha1Hex } from '../../base/sha.ts';
import { cutError } from '../common/cuts.ts';
import type { CommandContext } from '../context.ts';
import { EFFECTS_SINCE } from '../effects/effects.ts';
import { Budget, BudgetError } from '../lua/budget.ts';
import { compile, type LuaChunk, LuaSyntaxError } from '../lua/compile.ts';
import { BASE_REDIS_VERSION, redisVersionInScripts } from '../server/redis-version.ts';
import type { FunctionLibraries, FunctionLibrary, LibraryFunction } from './function-libraries.ts';
import { environmentOf } from './globals.ts';
import { SOURCE_BYTES_MAX, sourceTooLong } from './known-scripts.ts';
import { NAME, type Registration, wrongName } from './registrations.ts';
import type { ScriptRun } from './run.ts';
import { hasExactBudgets, keyCount, messageOf, type Runnable, type ScriptRunner } from './runner.ts';
import { type ScriptFlag, libraryHead } from './shebang.ts';
import { RunHistory } from './tries.ts';

const CHUNK_NAME = '@user_function';
/** Budget for loading a library. */
const LOADING_STEPS = 20_000_000;
const LOADING_BYTES = 64 * 1024 * 1024;

/** Error in a library, with the reply's text. */
export class LibraryError extends Error {}

function compileLibrary(context: CommandContext, code: string, budget?: Budget): LuaChunk {
  try {
    return compile(code, CHUNK_NAME, hasExactBudgets(context), budget);
  } catch (thrown) {
    if (thrown instanceof BudgetError) throw new LibraryError(cutError(context, `ERR ${thrown.message}`));
    if (thrown instanceof LuaSyntaxError) throw new LibraryError(`ERR Error compiling function: ${thrown.message}`);
    throw thrown;
  }
}

/** Runs a library's top level. */
function register(machineVersion: number, run: ScriptRun, chunk: LuaChunk): ReadonlyMap<string, Registration> {
  const { loadingMetatable, runningMetatable } = environmentOf(machineVersion);
  const registrations = (run.registrations = new Map<string, Registration>());
  run.globals.metatable = loadingMetatable;
  run.globals.freeze();
  chunk.run(run);
  run.registrations = undefined;
  run.globals.metatable = runningMetatable;
  return registrations;
}

/**
 * Runs a library's top level and returns one of its functions. A library may choose its functions by
 * redis.REDIS_VERSION, so one that was loaded under an older machine version may need to see that version again.
 */
function registrationOf(name: string, machineVersion: number, run: ScriptRun, chunk: LuaChunk): Registration {
  for (let version = machineVersion; ; version--) {
    const registration = register(version, run, chunk).get(name);
    if (registration !== undefined) return registration;
    assert(redisVersionInScripts(version) !== BASE_REDIS_VERSION, 'a library registers what it did before');
  }
}

export class Functions {
  readonly #runner: ScriptRunner;
  /** Compiled libraries, for exact budgets or for those of older logs. */
  readonly #chunks = new WeakMap<FunctionLibrary, { readonly chunk: LuaChunk; readonly isExact: boolean }>();
  readonly #histories = new WeakMap<LibraryFunction, RunHistory>();

  constructor(runner: ScriptRunner) {
    this.#runner = runner;
  }

  /**
   * Loads a library. Throws a LibraryError if the source is wrong or its name is in `others`. `context`: of the command
   * that brings it.
   */
  read(context: CommandContext, source: string, others?: FunctionLibraries): FunctionLibrary {
    if (source.length > SOURCE_BYTES_MAX) throw new LibraryError(sourceTooLong);
    const head = libraryHead(source);
    if (typeof head === 'string') throw new LibraryError(`ERR ${head}`);
    const { name, engine, code } = head;
    if (!NAME.test(name)) throw new LibraryError(`ERR ${wrongName}`);
    if (engine.toLowerCase() !== 'lua') throw new LibraryError(`ERR Engine '${engine}' not found`);
    if (others?.find(name) !== undefined) throw new LibraryError(`ERR Library '${name}' already exists`);
    const isExact = hasExactBudgets(context);
    // A copy brings all libraries in one record, and its source has paid for each in a record of its own.
    const isPaid = context.isImported && context.machineVersion >= EFFECTS_SINCE;
    const chunk = compileLibrary(context, code, isPaid ? undefined : this.#runner.budgetOf(context));
    const { functionLibrary } = environmentOf(context.machineVersion);
    const run = this.#runner.prepare(context, functionLibrary, new Budget(LOADING_STEPS, LOADING_BYTES, isExact));
    let registered: ReadonlyMap<string, Registration>;
    try {
      registered = register(context.machineVersion, run, chunk);
    } catch (thrown) {
      const message = thrown instanceof BudgetError ? 'ERR FUNCTION LOAD timeout' : messageOf(run, thrown);
      throw new LibraryError(`ERR Error registering functions: ${message}`);
    }
    if (registered.size === 0) throw new LibraryError('ERR No functions registered');
    const functions = Array.from(registered.values(), ({ callback: _, ...registration }) => registration);
    const library = { name, source, sha: sha1Hex(source), functions };
    this.#chunks.set(library, { chunk, isExact });
    return library;
  }

  #chunkOf(context: CommandContext, library: FunctionLibrary): LuaChunk {
    const isExact = hasExactBudgets(context);
    const kept = this.#chunks.get(library);
    if (kept?.isExact === isExact) return kept.chunk;
    const head = libraryHead(library.source);
    const chunk = compileLibrary(context, typeof head === 'string' ? '' : head.code);
    this.#chunks.set(library, { chunk, isExact });
    return chunk;
  }

  /** See CommandSpec.historyOf. */
  historyOf(found: LibraryFunction | undefined): number {
    return (found && this.#histories.get(found)?.bits) ?? 0;
  }

  /** Runs FCALL or FCALL_RO. */
  call(context: CommandContext, isReadOnly: boolean): void {
    const { args, reply, scripting } = context;
    const found = scripting?.libraries.findFunction(args.latin1(1));
    if (found === undefined) return reply.error('ERR Function not found');
    const keys = keyCount(context, 'ERR Bad number of keys provided');
    if (typeof keys === 'string') return reply.error(keys);
    const {
      library,
      function: { name, flags },
    } = found;
    let history = this.#histories.get(found.function);
    if (history === undefined) this.#histories.set(found.function, (history = new RunHistory()));
    const runnable: Runnable = {
      name,
      history,
      flags: flags as readonly ScriptFlag[],
      library: 'functionLibrary',
      start: (run, keyTable, argumentTable) => {
        const { callback } = registrationOf(name, context.machineVersion, run, this.#chunkOf(context, library));
        return run.call(callback, keyTable, argumentTable);
      },
    };
    this.#runner.run(context, runnable, keys, isReadOnly);
  }
}
