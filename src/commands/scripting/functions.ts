// Loads libraries and calls their functions. A library's top level runs anew for each call, so that no data survives;
// the functions registered when it was loaded are state of the machine. Owns compiled code.
import { assert } from '../../base/assert.ts';
import { sha1Hex } from '../../base/sha.ts';
import { type Old, oldAt } from '../../old/old.ts';
import { cutError } from '../common/cuts.ts';
import type { CommandContext } from '../context.ts';
import { Budget, BudgetError } from '../lua/budget.ts';
import { compile, type LuaChunk, LuaSyntaxError } from '../lua/compile.ts';
import type { FunctionLibraries, FunctionLibrary, LibraryFunction } from './function-libraries.ts';
import { environmentOf, USES } from './globals.ts';
import { SOURCE_BYTES_MAX, sourceTooLong } from './known-scripts.ts';
import { NAME, type Registration, wrongName } from './registrations.ts';
import type { ScriptRun } from './run.ts';
import { keyCount, messageOf, type Runnable, type ScriptRunner } from './runner.ts';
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
    return compile(code, CHUNK_NAME, !context.old.roughLuaPrices, budget, USES);
  } catch (thrown) {
    if (thrown instanceof BudgetError) throw new LibraryError(cutError(context, `ERR ${thrown.message}`));
    if (thrown instanceof LuaSyntaxError) throw new LibraryError(`ERR Error compiling function: ${thrown.message}`);
    throw thrown;
  }
}

/** Runs a library's top level. */
function register(old: Old, run: ScriptRun, chunk: LuaChunk): ReadonlyMap<string, Registration> {
  const { loadingMetatable, runningMetatable } = environmentOf(old);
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
function registrationOf(name: string, newest: Old, run: ScriptRun, chunk: LuaChunk): Registration {
  // Each run is charged, so leaving out a version would change the outcomes of logs.
  for (let old = newest; ; old = oldAt(old.version - 1)) {
    const registration = register(old, run, chunk).get(name);
    if (registration !== undefined) return registration;
    assert(!old.scriptsSeeRedis7, 'a library registers what it did before');
  }
}

export class Functions {
  readonly #runner: ScriptRunner;
  /** Compiled libraries, and the kind of budget that their code charges. */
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
    const isExact = !context.old.roughLuaPrices;
    // A copy brings all libraries in one record, and its source has paid for each in a record of its own.
    const isPaid = context.isImported && !context.old.importedLibrariesShareBudget;
    const chunk = compileLibrary(context, code, isPaid ? undefined : this.#runner.budgetOf(context));
    const { functionLibrary } = environmentOf(context.old);
    const run = this.#runner.prepare(context, functionLibrary, new Budget(LOADING_STEPS, LOADING_BYTES, isExact));
    let registered: ReadonlyMap<string, Registration>;
    try {
      registered = register(context.old, run, chunk);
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
    const isExact = !context.old.roughLuaPrices;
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
        const { callback } = registrationOf(name, context.old, run, this.#chunkOf(context, library));
        return run.call(callback, keyTable, argumentTable);
      },
    };
    this.#runner.run(context, runnable, keys, isReadOnly);
  }
}
