// Decides which commands the console runs, by what their declarations say that they do.
import type { CommandDeclaration } from '../../commands/declaration.ts';
import type { CommandTable } from '../../commands/table.ts';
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

/** Returns why the console refuses a command, if it does. `noWrites` says why it may not write, if it may not. */
export function commandError(table: CommandTable, command: ArgList, noWrites: string | undefined): string | undefined {
  const args = argsOf(command);
  const spec = table.lookup(args);
  if (spec === undefined) return undefined;
  const name = table.fullName(spec);
  // Commands that need no login are those that log in or out.
  if (ALONE.has(name) || spec.flags.includes('blocking') || spec.flags.includes('no_auth'))
    return `${name.toUpperCase()} needs a connection of its own: use redis-cli.`;
  return noWrites !== undefined && writes(table, spec, args)
    ? `${name.toUpperCase()} writes, and ${noWrites}.`
    : undefined;
}

/** HOLDFAST ONCE is in the category `write`, since it logs its id with any command. */
function writes(table: CommandTable, spec: CommandDeclaration, args: Args): boolean {
  if (spec.class === 'write' || spec.flags.includes('write') || spec.categories.includes('write')) return true;
  return Object.entries(spec.actsAs ?? {}).some(
    ([name, does]) => table.lookupName(name)?.class === 'write' && does(args),
  );
}
