// ACL categories of commands.
import type { CommandDeclaration } from '../declaration.ts';

/** ACL categories of Redis 7.0, in its order, and those of Redis 8's modules. */
export const ACL_CATEGORIES = [
  'keyspace',
  'read',
  'write',
  'set',
  'sortedset',
  'list',
  'hash',
  'string',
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
] as const;

/** Machine version from which HOLDFAST PUBLISH and IMPORTED are for operators only and not in @write. */
export const ADMIN_WRITES_APART_SINCE = 4;

/** Combines declared categories and those that follow from flags, in Redis's order. */
export function aclCategoriesOf(spec: CommandDeclaration, machineVersion = ADMIN_WRITES_APART_SINCE): string[] {
  const has = new Set(spec.categories);
  const flags = new Set(spec.flags);
  if (flags.has('write') && (spec.group !== 'holdfast' || machineVersion < ADMIN_WRITES_APART_SINCE)) has.add('write');
  if (flags.has('readonly') && !has.has('scripting')) has.add('read');
  if (flags.has('admin')) has.add('admin').add('dangerous');
  if (flags.has('pubsub')) has.add('pubsub');
  if (flags.has('blocking')) has.add('blocking');
  if (flags.has('fast')) has.add('fast');
  if (!has.has('fast')) has.add('slow');
  return ACL_CATEGORIES.filter((category) => has.has(category));
}
