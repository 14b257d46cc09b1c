// Shortens an episode that has found a fault, and reports it.
import { inspect } from 'node:util';
import { type Action, isRequest, isScript, type Part, shown } from './actions.ts';
import type { Fault } from './machines.ts';

type Run = (actions: readonly Action[]) => Fault | undefined | Promise<Fault | undefined>;

/** Most actions that all replays together may run, so that a report comes within a minute or so. */
const REPLAYED_ACTIONS_MAX = 6000;

const without = <T>(all: readonly T[], from: number, count = 1): T[] => all.toSpliced(from, count);

/** Returns the forms of an action that lack one part, or one call. */
function smallerThan(action: Action): Action[] {
  if (!isRequest(action)) return [];
  const { parts } = action;
  const withFewerCalls = (part: Part): Part[] =>
    isScript(part) && part.finalCalls === undefined
      ? part.calls.map((_, i) => ({ ...part, calls: without(part.calls, i) }))
      : [];
  return [
    ...(parts.length > 1 ? parts.map((_, i) => without(parts, i)) : []),
    ...parts.flatMap((part, i) => withFewerCalls(part).map((smaller) => parts.with(i, smaller))),
  ].map((fewer) => ({ ...action, parts: fewer }));
}

/** Runs an episode. If it finds a fault, throws an error with `name` and the fewest actions that still find one. */
export async function expectNoFault(name: string, episode: readonly Action[], run: Run): Promise<void> {
  let fault = await run(episode);
  if (fault === undefined) return;
  let actions = episode.slice(0, fault.actions);
  let left = REPLAYED_ACTIONS_MAX;
  const adopts = async (candidate: readonly Action[]): Promise<boolean> => {
    left -= candidate.length;
    const found = left > 0 ? await run(candidate) : undefined;
    if (found !== undefined) [fault, actions] = [found, candidate.slice(0, found.actions)];
    return found !== undefined;
  };
  for (let count = actions.length >>> 1; count > 0; count >>>= 1)
    for (let from = actions.length - 1 - count; from > -count; from -= count)
      if (from < actions.length) await adopts(without(actions, Math.max(0, from), Math.min(count, from + count)));
  for (let i = actions.length - 1; i >= 0; i--) {
    const candidates = (): Action[] => (i < actions.length ? smallerThan(actions[i]!) : []);
    for (let n = 0; n < candidates().length; n++) if (await adopts(actions.with(i, candidates()[n]!))) n--;
  }
  const script = actions.slice(-30).map(shown).join('\n');
  throw new Error(`${name} fails after ${actions.length} actions:\n${script}\n\n${inspect(fault.thrown)}`);
}
