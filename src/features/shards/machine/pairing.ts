// Keeps the slots and the set of shards as they are while a shard is paired: it has a standby, or is one. The links of
// two shards lag unequally, so a failover during a move could find its keys in neither shard of the standby.
//
// What must hold: a shard gets or becomes a standby only while no move involves it, and then only a copy of its primary
// changes its slots. So each pair of namesakes is an ordinary primary with its standby.
import type { RoleRules } from '../../../commands/rules.ts';
import type { Old } from '../../../old/old.ts';
import type { Ownership } from './state.ts';

export const PAIRED_ADVICE =
  'run holdfast promote --detach on the standby, make the change, and attach the standby again with holdfast standby --flush';

export const PAIRED = `ERR slots and shards cannot change while there is a standby: ${PAIRED_ADVICE}. If it is gone, send each shard HOLDFAST LINK FORGET with the id from INFO following`;

export const isPaired = (role: RoleRules, old: Old): boolean => role.isPaired && !old.shardsDoNotPair;

/** Returns why the shard cannot become a standby now. */
export function whyNoStandby({ giving, move, name, roster, standing, taking }: Ownership): string | undefined {
  if (standing !== undefined || roster.isNew || roster.id === undefined)
    return `this cluster does not serve as shard ${name}; holdfast shards says why`;
  return (move ?? giving ?? taking) === undefined ? undefined : `shard ${name} is moving slots`;
}

/** Returns why the shard cannot get a standby now. A standby would keep the keys that are yet to be swept. */
export function whyNoPrimary(ownership: Ownership): string | undefined {
  const { name, strays, unconfirmed } = ownership;
  if (unconfirmed !== undefined) return `shard ${name} has yet to open its slots`;
  return whyNoStandby(ownership) ?? (strays && `shard ${name} is moving slots`);
}
