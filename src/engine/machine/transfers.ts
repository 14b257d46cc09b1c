// Drops the hidden data of a transfer from another cluster once that has ended, by whatever record: a promotion, a
// refusal, a new copy. No handler has to think of it.
import { dropTransfer } from '../../commands/parts/hidden.ts';
import type { OnceRecords } from '../../features/once/machine/records.ts';
import type { Ownership } from '../../features/shards/machine/state.ts';
import type { Following } from '../../features/standby/machine/following.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';

interface State {
  readonly following: Following;
  readonly keyspace: Keyspace;
  readonly once: OnceRecords;
  readonly ownership: Ownership;
}

/** Returns the name of what another cluster is sending to this one; '' for nothing. Hidden data last as long as it. */
export function transferOf({ following, ownership: { taking } }: State): string {
  if (taking !== undefined) return `slots ${taking.from} ${taking.attempt}`;
  const { role } = following.state;
  if (role.kind !== 'follower') return '';
  return role.position === undefined || role.isStaging === true ? `copy ${role.copies}` : `changes ${role.primary.id}`;
}

export function endTransfer({ keyspace, once }: State): void {
  dropTransfer(keyspace);
  once.ids.staged = undefined;
}
