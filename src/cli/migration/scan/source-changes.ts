// Tells from two replies to INFO ALL whether the data of a server have changed between them. This needs neither
// notifications nor a pause of the clients.
//
// Two counters must both stand still. `rdb_changes_since_last_save` counts every change but expiry and eviction, and a
// snapshot resets it. The calls of write commands outlast a snapshot, but Holdfast may not know every such command.
// With --ignore-keys, both may rise by exactly the notifications for those keys.
//
// From 9.2 on, Valkey counts the keys and fields that its background cycle expires, but not the keys that a read finds
// expired; and the last fields of a hash count once together. Its statistics of expiry are thus only an upper bound,
// within which a write could hide. The calls then decide, as after a snapshot: no command that may write must have run.
import { DEFINITION } from '../../../features/all.ts';
import { fingerprintOf, sumOf } from './key-holder.ts';

export type Info = ReadonlyMap<string, string>;

const CHANGES = 'rdb_changes_since_last_save';
const CALLS = 'cmdstat_';
/** Commands that a message names. */
const NAMED_MAX = 5;

/** Returns a field that `changeBetween` needs and the reply lacks. The server must have answered INFO before. */
export const missingCounter = (info: Info): string | undefined =>
  ['run_id', CHANGES, `${CALLS}info`].find((name) => !info.has(name));

/** Returns a fingerprint that changes with a restart, and with a failover. */
export const processOf = (info: Info): string => fingerprintOf(info.get('run_id') ?? '');

const callsOf = (info: Info, name: string): number =>
  Number(/^calls=(\d+)/.exec(info.get(CALLS + name) ?? '')?.[1] ?? 0);

/** Returns the most that expiry can have added to the counter of changes. */
function countedExpiriesMax(before: Info, after: Info): number {
  const [major = 0, minor = 0] = (after.get('valkey_version') ?? '').split('.').map(Number);
  if (!(major > 9 || (major === 9 && minor >= 2))) return 0;
  return sumOf(
    ['expired_keys', 'expired_fields'].map((name) => Number(after.get(name) ?? 0) - Number(before.get(name) ?? 0)),
  );
}

const listed = (names: readonly string[]): string =>
  names.slice(0, NAMED_MAX).join(', ').replaceAll('|', ' ').toUpperCase() +
  (names.length > NAMED_MAX ? ' and more' : '');

/** `maybe`: a command that Holdfast lacks, or one such as SORT that writes only with some options. */
function writes(name: string): 'yes' | 'no' | 'maybe' {
  const spec = DEFINITION.table.lookupName(name);
  if (spec === undefined || spec.readsWhen !== undefined) return 'maybe';
  // Before 7.0, the calls of all subcommands are counted together.
  if (spec.subcommands !== undefined && !name.includes('|'))
    return spec.subcommands.some(({ flags }) => flags.includes('write')) ? 'maybe' : 'no';
  return spec.flags.includes('write') ? 'yes' : 'no';
}

/** Commands by the event that they notify, if it is not their own name. */
const COMMANDS_OF_EVENT: Readonly<Record<string, readonly string[]>> = {
  set: ['set', 'setex', 'psetex', 'setnx', 'getset'],
  incrby: ['incr', 'incrby', 'decr', 'decrby'],
  del: ['del', 'unlink'],
  expire: ['expire', 'pexpire', 'expireat', 'pexpireat'],
  hset: ['hset', 'hmset'],
};

/**
 * Returns the write commands whose calls the notifications account for. Totals would not do: SET with a TTL notifies
 * twice, and would hide an XACK, which notifies nothing.
 */
function excusedCommands(ignored: ReadonlyMap<string, number>, riseOf: (name: string) => number): string[] {
  return [...ignored].flatMap(([event, notifications]) => {
    const names = Object.hasOwn(COMMANDS_OF_EVENT, event) ? COMMANDS_OF_EVENT[event]! : [event];
    const calls = sumOf(names.map(riseOf));
    // SET with a TTL notifies `expire` too, which must not excuse an EXPIRE of another key.
    const isExact = calls === notifications && !(event === 'expire' && ignored.has('set'));
    return isExact ? names.filter((name) => writes(name) === 'yes') : [];
  });
}

/**
 * Returns what the server has done that has or may have changed its data, such as "has evicted keys". `ignored` has the
 * number of notifications between the two replies by event, if only ignored keys have had any.
 */
export function changeBetween(
  before: Info,
  after: Info,
  ignored: ReadonlyMap<string, number> = new Map(),
): string | undefined {
  const differs = (name: string): boolean => before.get(name) !== after.get(name);
  if (differs('run_id') || differs('role')) return 'has restarted or failed over';
  if (callsOf(after, 'info') <= callsOf(before, 'info')) return 'has reset its statistics, which may hide a write';
  if (differs('evicted_keys')) return 'has evicted keys';
  const riseOf = (name: string): number => callsOf(after, name) - callsOf(before, name);
  const excused = excusedCommands(ignored, riseOf);
  const surplus = Number(after.get(CHANGES)) - Number(before.get(CHANGES)) - sumOf(excused.map(riseOf));
  const hasCounted = surplus !== 0;
  const called = [...after.keys()]
    .filter((field) => field.startsWith(CALLS))
    .map((field) => field.slice(CALLS.length))
    .filter((name) => riseOf(name) !== 0 && !excused.includes(name));
  const sure = called.filter((name) => writes(name) === 'yes');
  if (sure.length > 0) return `has run ${listed(sure)}`;
  const hasSaved = differs('rdb_last_save_time') || differs('rdb_saves') || differs('rdb_bgsave_in_progress');
  const mayBeExpiry = surplus > 0 && surplus <= countedExpiriesMax(before, after);
  // PFCOUNT counts as a change when it caches its result in the value.
  if (!hasSaved && !mayBeExpiry && !called.includes('pfcount')) return hasCounted ? 'has counted a change' : undefined;
  const unsure = called.filter((name) => writes(name) === 'maybe');
  return unsure.length > 0 && (hasSaved || hasCounted) ? `has run ${listed(unsure)}, which may write` : undefined;
}
