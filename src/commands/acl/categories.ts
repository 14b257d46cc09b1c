// ACL categories of commands.
import { type Old, TODAY } from '../../old/old.ts';
import type { CommandDeclaration } from '../declaration.ts';

/** ACL categories in Redis's order, then those of its modules. absent-names.ts lists those without commands here. */
export const ACL_CATEGORIES = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
  'array',
  'bitmap',
  'hyperloglog',
  'geo',
  'stream',
  'pubsub',
  'admin',
  'fast',
  'slow',
  'blocking',
  'dangerous',
  'connection',
  'transaction',
  'scripting',
  'bloom',
  'cuckoo',
  'cms',
  'topk',
  'tdigest',
  'search',
  'timeseries',
  'json',
] as const;

/** Returns a small number that is the same for all logs with the same categories. */
export const categoriesIndexOf = (old: Old): number =>
  (old.holdfastWritesInWrite ? 1 : 0) + (old.waitIsNotBlocking ? 2 : 0);

/**
 * Returns whether the command joined the category after Redis 7.0. Taking the category away leaves such a command
 * alone, so that no user loses a right by an upgrade.
 */
export const hasJoinedLater = (command: string, category: string): boolean =>
  command === 'wait' && category === 'blocking';

/** Combines declared categories and those that follow from flags, in Redis's order. */
export function aclCategoriesOf(spec: CommandDeclaration, old: Old = TODAY): string[] {
  const has = new Set(spec.categories);
  const flags = new Set(spec.flags);
  if (flags.has('write') && (spec.group !== 'holdfast' || old.holdfastWritesInWrite)) has.add('write');
  if (flags.has('readonly') && !has.has('scripting')) has.add('read');
  if (flags.has('admin')) has.add('admin').add('dangerous');
  if (flags.has('pubsub')) has.add('pubsub');
  if (flags.has('blocking')) has.add('blocking');
  if (!old.waitIsNotBlocking && hasJoinedLater(spec.name, 'blocking')) has.add('blocking');
  if (flags.has('fast')) has.add('fast');
  if (!has.has('fast')) has.add('slow');
  return ACL_CATEGORIES.filter((category) => has.has(category));
}
