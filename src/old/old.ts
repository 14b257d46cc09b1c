// What a log of an older machine version does differently from today's. A log replays for ever as it first ran, so a
// changed outcome keeps its old side under a name. A handler asks for that name, as in `context.old.lexRangeByTreeShape`,
// and compares no versions.
//
// What must hold: a behaviour holds from the first version to its last, and a recorded log (test/old) fails without it.
import { lacksSomeCommand } from './arrivals.ts';
import { OF_CLUSTERS } from './behaviours/clusters.ts';
import { OF_MACHINE } from './behaviours/machine.ts';
import { OF_MODULES } from './behaviours/modules.ts';
import { OF_PAYLOADS } from './behaviours/payloads.ts';
import { OF_RIGHTS } from './behaviours/rights.ts';
import { OF_SCRIPTS } from './behaviours/scripts.ts';
import { OF_STREAMS } from './behaviours/streams.ts';
import { OF_TYPES } from './behaviours/types.ts';
import { OF_UPSTREAM } from './behaviours/upstream.ts';

export const BEHAVIOURS = {
  ...OF_MACHINE,
  ...OF_TYPES,
  ...OF_STREAMS,
  ...OF_PAYLOADS,
  ...OF_SCRIPTS,
  ...OF_RIGHTS,
  ...OF_CLUSTERS,
  ...OF_MODULES,
  ...OF_UPSTREAM,
};

export type OldName = keyof typeof BEHAVIOURS;

/** Behaviours of one machine version: each is true if that version has it. */
export interface Old extends Readonly<Record<OldName, boolean>> {
  /** For storing, sending and showing. Only this folder compares it. */
  readonly version: number;
  /** Some command arrived after this version (arrivals.ts). */
  readonly lacksCommands: boolean;
}

const known = new Map<number, Old>();

/** Returns the same frozen object for each call with a version, so it can be the key of a cache. */
export function oldAt(version: number): Old {
  let old = known.get(version);
  if (old === undefined) {
    const flags = Object.fromEntries(Object.entries(BEHAVIOURS).map(([name, { last }]) => [name, version <= last]));
    old = Object.freeze({ version, lacksCommands: lacksSomeCommand({ version }), ...flags } as Old);
    known.set(version, old);
  }
  return old;
}

/** No old behaviour, for work outside a log: checks before a command is logged, and files. Its version is the highest. */
export const TODAY = oldAt(0xffff);
