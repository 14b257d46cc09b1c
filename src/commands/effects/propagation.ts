// Ways in which a write propagates, for the field `propagates` of its declaration. `asSent` and `outcome` leave alone
// the keys for which the handler has stated commands itself. Ways that need to know a type stand in that type's folder.
import type { Args } from '../../resp/args.ts';
import { NO_EXPIRY } from '../../store/keyspace/record.ts';
import type { ChangedKey } from './changed-keys.ts';
import { Audience, type Effects, EVERYONE, type Propagation, type Running } from './effects.ts';

/** States the commands for one changed key. */
export type KeyRule = (effects: Effects, key: ChangedKey, running: Running) => void;

export const argList = (args: Args, from = 0, to = args.count): Uint8Array[] =>
  Array.from({ length: to - from }, (_, i) => args.view(from + i));

/** Propagates the command as it was sent. Its outcome depends only on its arguments and its one key. */
export const asSent: Propagation = (effects, { args }) => {
  const { all } = effects.keys;
  if (all.length === 1 && !all[0]!.isStated) effects.writeArgs(all[0], args);
};

/** Propagates what the handler states (Effects.add), since only it knows what it has done. */
export const byHandler: Propagation = () => undefined;

/** Marks a write that changes no key itself. The commands that a script calls propagate by their own declarations. */
export const changesNoKey: Propagation = () => undefined;

/** Propagates each changed key whole. Only for writes whose own work is the whole key. */
export const wholeKeys: Propagation = (effects) => {
  for (const key of effects.keys.all) effects.writeWhole(key);
};

/** Propagates a write that empties or swaps databases, as it was sent. */
export const ofDatabases: Propagation = (effects, { args }) => effects.writeArgs(undefined, args);

/** Propagates the outcome for each changed key: DEL if it is gone, otherwise what the rule states. */
export const outcome =
  (rule: KeyRule): Propagation =>
  (effects, running) => {
    for (const key of effects.keys.all) {
      if (key.isStated) continue;
      if (key.isGone) deletion(effects, key);
      else rule(effects, key, running);
    }
  };

/**
 * Propagates a write of several keys as it was sent, to servers that have them all. `apart` serves the change stream,
 * and servers in the middle of a copy.
 */
export const jointly =
  (apart: Propagation, commandOf?: (args: Args) => readonly (string | Uint8Array)[]): Propagation =>
  (effects, running) => {
    apart(effects, running);
    if (commandOf === undefined) effects.writeArgs(undefined, running.args, EVERYONE & ~Audience.feed);
    else effects.write(undefined, commandOf(running.args), EVERYONE & ~Audience.feed);
  };

/** Begins a command whose first argument is the key. `argCount` counts the name and the key too. */
export function beginFor(effects: Effects, key: ChangedKey, name: string, argCount: number, audience: number): boolean {
  if (!effects.begin(key, argCount, audience)) return false;
  effects.frames.text(name);
  effects.frames.viewedSpan(key.names, key.start, key.end);
  return true;
}

function deletion(effects: Effects, key: ChangedKey): void {
  if (beginFor(effects, key, 'DEL', 2, EVERYONE)) effects.end();
}

/** Propagates a write that can only delete keys, as DEL. */
export const asDeletion: Propagation = outcome(() => undefined);

/** Propagates DEL and UNLINK. */
export const asDeletions: Propagation = (effects, running) =>
  (effects.keys.all.length > 1 ? jointDeletion : asDeletion)(effects, running);
const jointDeletion = jointly(asDeletion);

/** States the key's deadline, as an absolute time. */
export const deadlineOfKey: KeyRule = (effects, key) => {
  const deadlineMs = effects.keyspace.expiryMs(key.handle);
  if (deadlineMs === NO_EXPIRY) {
    if (beginFor(effects, key, 'PERSIST', 2, EVERYONE)) effects.end();
  } else if (beginFor(effects, key, 'PEXPIREAT', 3, EVERYONE)) {
    effects.frames.number(deadlineMs);
    effects.end();
  }
};

export const asDeadline: Propagation = outcome(deadlineOfKey);
