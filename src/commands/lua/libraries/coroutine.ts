// Coroutines as generators. As in Lua 5.1, none yields across a host function: a metamethod, iterator, pcall or
// callback.
import { argumentError } from '../arguments.ts';
import { textOf } from '../concat.ts';
import { RUNTIME, YIELD_TEXT } from '../runtime.ts';
import { NATIVE, type LuaState, type Site } from '../state.ts';
import { LuaCoroutine, LuaError, type LuaFunction, type LuaResults, type LuaValue } from '../values.ts';

const COROUTINE_BYTES = 2048;
/** Bytes per place of a waiting function. */
const PLACE_BYTES = 48;
/** Frame on the resumer's stack. */
const ENTRY: Site = { ...NATIVE, weight: 24 };

function create(state: LuaState, args: readonly LuaValue[]): LuaCoroutine {
  state.budget.allocate(COROUTINE_BYTES);
  const body = args[0];
  if (typeof body !== 'function') throw argumentError(state, 0, 'Lua function expected');
  return new LuaCoroutine(body);
}

/** Runs until the coroutine yields or ends. Throws its error. */
function resume(state: LuaState, coroutine: LuaCoroutine, args: readonly LuaValue[]): readonly LuaValue[] {
  if (coroutine.status !== 'suspended') throw new LuaError(`cannot resume ${coroutine.status} coroutine`);
  const { top, topMax, frames, running } = state;
  state.enter(ENTRY);
  const room = topMax - state.top;
  if (coroutine.top > room) {
    state.top = top;
    throw new LuaError('C stack overflow');
  }
  if (running !== undefined) running.status = 'normal';
  coroutine.status = 'running';
  state.running = coroutine;
  state.frames = coroutine.frames;
  state.top = coroutine.top;
  state.topMax = room;
  let isDone = true;
  try {
    coroutine.run ??= RUNTIME.resume(state, coroutine.body, NATIVE, args);
    const next = coroutine.run.next(args);
    isDone = next.done === true;
    if (!isDone && state.top > coroutine.topHeld) {
      state.budget.hold((state.top - coroutine.topHeld) * PLACE_BYTES);
      coroutine.topHeld = state.top;
    }
    return isDone ? state.settle(next.value) : (next.value as readonly LuaValue[]);
  } finally {
    coroutine.top = state.top;
    coroutine.status = isDone ? 'dead' : 'suspended';
    if (running !== undefined) running.status = 'running';
    state.running = running;
    state.frames = frames;
    state.top = top;
    state.topMax = topMax;
  }
}

function coroutineArgument(state: LuaState, args: readonly LuaValue[]): LuaCoroutine {
  if (args[0] instanceof LuaCoroutine) return args[0];
  throw argumentError(state, 0, 'coroutine expected');
}

const resumeProtected: LuaFunction = (state, ...args) => {
  const coroutine = coroutineArgument(state, args);
  try {
    return [true, ...resume(state, coroutine, args.slice(1))];
  } catch (error) {
    if (error instanceof LuaError) return [false, error.value];
    throw error;
  }
};

const wrap: LuaFunction = (state, ...args) => {
  const coroutine = create(state, args);
  return (caller: LuaState, ...given: LuaValue[]): LuaResults => {
    try {
      return resume(caller, coroutine, given);
    } catch (error) {
      const text = error instanceof LuaError ? textOf(error.value) : undefined;
      throw text === undefined ? error : caller.error(text);
    }
  };
};

const yieldFunction: LuaFunction = () => {
  throw new LuaError(YIELD_TEXT);
};
yieldFunction.resumable = function* (_, ...args) {
  return yield args;
};

export const coroutineFunctions: Readonly<Record<string, LuaValue>> = {
  create: (state, ...args) => create(state, args),
  resume: resumeProtected,
  running: (state) => state.running,
  status: (state, ...args) => coroutineArgument(state, args).status,
  wrap,
  yield: yieldFunction,
};
