// Decides which commands the console runs, by what their declarations say that they do.
import type { User } from '../../commands/acl/user.ts';
import type { CommandDeclaration } from '../../commands/declaration.ts';
import type { CommandTable } from '../../commands/table.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import { argsOf } from './json-replies.ts';
import type { ArgList } from './local-client.ts';

/** Commands that change the connection, which all pages of a login share, or don't have one reply in order. */
const ALONE = new Set([
  'monitor',
  'subscribe',
  'psubscribe',
  'ssubscribe',
  'unsubscribe',
  'punsubscribe',
  'sunsubscribe',
  'sync',
  'psync',
  'replconf',
  'client|reply',
  'select',
]);

/** Administrative commands that only report. All others count as changes, so that a new one needs no entry to be safe. */
const REPORTS = new Set([
  'client|list',
  'cluster|count-failure-reports',
  'cluster|replicas',
  'cluster|slaves',
  'commandlog|get',
  'commandlog|len',
  'config|get',
  'holdfast|alerts',
  'holdfast|members',
  'holdfast|shards',
  'holdfast|snapshots',
  'holdfast|status',
  'hotkeys|get',
  'latency|doctor',
  'latency|graph',
  'latency|histogram',
  'latency|history',
  'latency|latest',
  'module|list',
  'sentinel|ckquorum',
  'sentinel|get-master-addr-by-name',
  'sentinel|help',
  'sentinel|master',
  'sentinel|masters',
  'sentinel|myid',
  'sentinel|replicas',
  'sentinel|sentinels',
  'sentinel|slaves',
  'slowlog|get',
  'slowlog|len',
]);

/** Returns why the user must confirm a command, if so: it deletes keys in bulk, or changes a node or the cluster. */
export function warningOf(table: CommandTable, command: ArgList): string | undefined {
  const args = argsOf(command);
  const spec = table.lookup(args);
  if (spec === undefined) return undefined;
  const name = table.fullName(spec);
  const title = name.toUpperCase().replace('|', ' ');
  if (spec.reach === 'flush') return `${title} may delete many keys at once.`;
  const reports =
    spec.class === 'read' || REPORTS.has(name) || (name === 'acl|log' && !(args.count > 2 && args.is(2, 'RESET')));
  return spec.flags.includes('admin') && !reports ? `${title} may change this node or the cluster.` : undefined;
}

/** Returns why the console refuses a command, if it does. `noWrites` says why it may not write, if it may not. */
export function commandError(table: CommandTable, command: ArgList, noWrites: string | undefined): string | undefined {
  const args = argsOf(command);
  const spec = table.lookup(args);
  if (spec === undefined) return undefined;
  const name = table.fullName(spec);
  const mayBlock = spec.flags.includes('blocking') && spec.waitsWhen?.(args) !== false;
  // Commands that need no login are those that log in or out.
  if (ALONE.has(name) || mayBlock || spec.flags.includes('no_auth'))
    return `${name.toUpperCase()} needs a connection of its own: use redis-cli.`;
  return noWrites !== undefined && writes(table, spec, args)
    ? `${name.toUpperCase()} writes, and ${noWrites}.`
    : undefined;
}

/** Commands that the page may offer to a user. */
export interface Offers {
  /** Full names of the commands that the user can run on no key here. */
  readonly denied: readonly string[];
  /** Some command that is not denied is a write. */
  readonly mayWriteAny: boolean;
}

export function offersTo(user: User, table: CommandTable, old: Old, isReadOnly: boolean): Offers {
  const rights = user.rights(table, old);
  const isAllowed = (spec: CommandDeclaration): boolean => {
    if (isReadOnly && alwaysWrites(spec)) return false;
    const changesKeys = spec.flags.includes('write') && spec.keys.first !== 0;
    return rights
      .selectorsAllowing(table.fullName(spec))
      .some(({ hasAllKeys, keys }) => !changesKeys || hasAllKeys || keys.some((pattern) => pattern.writes));
  };
  const specs = table.specs.flatMap((spec) => [spec, ...(spec.subcommands ?? [])]);
  const { allowed = [], denied = [] } = Object.groupBy(specs, (spec) => (isAllowed(spec) ? 'allowed' : 'denied'));
  return { denied: denied.map((spec) => table.fullName(spec)), mayWriteAny: allowed.some(alwaysWrites) };
}

/** HOLDFAST ONCE is in the category `write`, since it logs its id with any command. */
const alwaysWrites = ({ class: kind, categories, flags }: CommandDeclaration): boolean =>
  kind === 'write' || flags.includes('write') || categories.includes('write');

function writes(table: CommandTable, spec: CommandDeclaration, args: Args): boolean {
  if (alwaysWrites(spec)) return true;
  return Object.entries(spec.actsAs ?? {}).some(
    ([name, does]) => table.lookupName(name)?.class === 'write' && does(args),
  );
}
