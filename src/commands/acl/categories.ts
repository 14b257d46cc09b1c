// ACL categories of commands.
import { MACHINE_VERSION, REDIS_8_MACHINE_VERSION } from '../../base/machine-version.ts';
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

/** Machine version from which HOLDFAST PUBLISH and IMPORTED are for operators only and not in @write. */
const ADMIN_WRITES_APART_SINCE = 4;

/** Returns the oldest machine version with the same categories as this one. */
export function categoriesVersionOf(machineVersion: number): number {
  if (machineVersion >= REDIS_8_MACHINE_VERSION) return REDIS_8_MACHINE_VERSION;
  return machineVersion >= ADMIN_WRITES_APART_SINCE ? ADMIN_WRITES_APART_SINCE : 1;
}

/**
 * Returns whether the command joined the category after Redis 7.0. Taking the category away leaves such a command
 * alone, so that no user loses a right by an upgrade.
 */
export const hasJoinedLater = (command: string, category: string): boolean =>
  command === 'wait' && category === 'blocking';

/** Combines declared categories and those that follow from flags, in Redis's order. */
export function aclCategoriesOf(spec: CommandDeclaration, machineVersion = MACHINE_VERSION): string[] {
  const has = new Set(spec.categories);
  const flags = new Set(spec.flags);
  if (flags.has('write') && (spec.group !== 'holdfast' || machineVersion < ADMIN_WRITES_APART_SINCE)) has.add('write');
  if (flags.has('readonly') && !has.has('scripting')) has.add('read');
  if (flags.has('admin')) has.add('admin').add('dangerous');
  if (flags.has('pubsub')) has.add('pubsub');
  if (flags.has('blocking')) has.add('blocking');
  if (machineVersion >= REDIS_8_MACHINE_VERSION && hasJoinedLater(spec.name, 'blocking')) has.add('blocking');
  if (flags.has('fast')) has.add('fast');
  if (!has.has('fast')) has.add('slow');
  return ACL_CATEGORIES.filter((category) => has.has(category));
}
