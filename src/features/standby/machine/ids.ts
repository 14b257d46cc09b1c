// Keeps the ids of HOLDFAST ONCE on a standby equal to its primary's. An id is a keyed hash, so the standby takes over
// the primary's hash key, and keeps it after a promotion. src/features/standby/server/id-pages.ts is the primary's side.
//
// What must hold: for every write with an id whose effect is in a cluster's data, the cluster has the id, or refuses
// it, or will refuse it before it takes writes (`mayLackBefore`).
import type { ReplicatedSettings } from '../../../base/replicated-settings.ts';
import { Errors } from '../../../commands/errors.ts';
import type { Args } from '../../../resp/args.ts';
import { isHashKey, type OnceIds } from '../../once/machine/ids.ts';
import type { StandbyStep } from './cluster-role.ts';
import type { Role } from './state.ts';

export interface IdsHorizon {
  readonly role: Role;
  readonly logTimeMs: number;
  readonly settings: ReplicatedSettings;
}

/** Returns a time above that of every id which the primary may have accepted, however far ahead a client's clock is. */
export function idsHorizonMs({ role, logTimeMs, settings }: IdsHorizon): number {
  const primaryMs = Math.max(logTimeMs, role.kind === 'follower' ? role.asOfMs : 0);
  return primaryMs + settings['once-retention'] * 1000 + 1;
}

/** Acts on the guard of a step, before its commands run. */
export function beginIdsOfStep(ids: OnceIds, step: StandbyStep, horizonMs: number): void {
  if (step.kind === 'copy') ids.clear();
  else if (step.kind !== 'page') return;
  const head = step.kind === 'page' ? step.head.ids : undefined;
  // The page is from a primary that sends no ids, or is part of a copy, which ends with IDS WHOLE.
  if (head === undefined) return ids.mayLackBefore(horizonMs);
  const hadKey = ids.useKey(Buffer.from(head.hashKey, 'hex'));
  ids.refuseBefore(head.forgottenBeforeMs);
  // The primary has begun to send ids since this cluster's copy: the earlier ones never come.
  if (!hadKey || ids.lacksSome) ids.lacksOnlyBefore(head.allBeforeMs);
}

/** Runs HOLDFAST STEP IDS. Syntax: KEY hex | ADD span entries | WHOLE forgotten-before-ms. */
export function receiveIds(ids: OnceIds, args: Args): string | undefined {
  if (args.count === 6 && args.is(3, 'ADD') && args.integer(4) >= 0)
    return ids.merge(args.integer(4), args.view(5)) ? undefined : 'ERR the ids of HOLDFAST ONCE are damaged';
  if (args.count !== 5) return Errors.syntax;
  if (args.is(3, 'KEY') && isHashKey(args.latin1(4))) ids.useKey(Buffer.from(args.latin1(4), 'hex'));
  else if (args.is(3, 'WHOLE') && args.integer(4) >= 0) ids.lacksOnlyBefore(args.integer(4));
  else return Errors.syntax;
  return undefined;
}
