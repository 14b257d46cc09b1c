// Judges records in a cluster that takes no writes, since it follows another or was replaced by one. The gate has
// judged them too, but perhaps before the role changed.
import type { ReplicatedSettings } from '../../../base/replicated-settings.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors } from '../../../commands/errors.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import { RecordKind, type RecordView } from '../../../engine/machine/record-codec.ts';
import type { Waiters, WaitingSink } from '../../../engine/machine/waiters.ts';
import type { OnceRecords } from '../../once/machine/records.ts';
import type { Following } from './following.ts';
import { IDS_TRAVEL_SINCE, idsHorizonMs } from './ids.ts';

interface State {
  readonly following: Following;
  readonly once: OnceRecords;
  readonly settings: ReplicatedSettings;
  readonly timeMs: number;
  readonly version: number;
  readonly waiters: Waiters;
}

/** Returns whether a client's record must be refused as a whole, if at all: a transaction, or a write with an id. */
export const isWholeWrite = ({ hasId, kind, session }: RecordView): boolean =>
  session !== 0 && (hasId || kind === RecordKind.exec);

export function refuseWhole({ reply }: CommandContext, { kind }: RecordView, error: string): void {
  reply.error(kind === RecordKind.exec ? `EXECABORT Transaction discarded because of: ${error}` : error);
}

/** Lets steps pass, and the nodes' own changes of users, such as a rescue. */
export function followerRefusal(context: CommandContext, following: Following, spec: CommandSpec): string | undefined {
  const passes = context.isOwnRecord && (context.isImported || spec.forLog !== undefined);
  return passes ? undefined : following.refusalOf(spec);
}

/** Ends what belongs to the time before a cluster stopped, or began, to take writes. */
export function afterRoleChange({ following, once, timeMs, version, waiters }: State, sink: WaitingSink): void {
  // A waiting client would take what a step adds.
  if (following.writeRefusal !== undefined) waiters.endAll(sink, Errors.waitDemoted);
  else if (version >= IDS_TRAVEL_SINCE) once.ids.refuseLacked();
  else once.ids.refuseBefore(timeMs + 1);
}

/** Notes that a standby got no ids of HOLDFAST ONCE under its machine version. Runs when it leaves that version. */
export function noteUnsentIds({ following, once, settings, timeMs, version }: State): void {
  const { role } = following.state;
  // The successor of a cluster that has yielded may have taken writes since.
  if (version < IDS_TRAVEL_SINCE && (role.kind === 'follower' || role.kind === 'yielded'))
    once.ids.mayLackBefore(idsHorizonMs({ role, logTimeMs: timeMs, settings }));
}
