// Databases in ACL rules, as in Valkey 9.1: parses `db=`, and finds the databases that a command uses.
//
// Valkey checks only the target of MOVE and COPY, and misses a DB after REPLACE. Here all their databases count.
import type { Args } from '../../resp/args.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { keySpecCount } from '../key-positions.ts';

const DATABASE_MAX = 2 ** 31 - 1;
/** Number as C's strtol reads it. */
const NUMBER = /^[ \t\n\v\f\r]*[+-]?\d+$/;

/** Database in which a command runs, and the number of databases. */
export interface DatabaseScope {
  readonly db: number;
  readonly databases: number;
}

/** Parses the list after `db=`. The set is in ascending order. */
export function parseDatabases(list: string): ReadonlySet<number> | 'syntax' | 'databaseRange' {
  if (list.endsWith(',')) return 'syntax';
  const numbers: number[] = [];
  for (const token of list.split(',')) {
    if (!NUMBER.test(token)) return 'syntax';
    const number = Number(token);
    if (number < 0 || number > DATABASE_MAX) return 'databaseRange';
    numbers.push(number);
  }
  return new Set(numbers.sort((a, b) => a - b));
}

function usesOwnDatabase(spec: CommandDeclaration): boolean {
  const { categories, flags, group } = spec;
  if (flags.includes('write') || flags.includes('readonly') || categories.includes('keyspace')) return true;
  return group !== 'pubsub' && keySpecCount(spec) > 0;
}

/**
 * Returns the position of the argument that names a forbidden database, 0 for the command as a whole, or undefined if
 * all are allowed. A database that does not exist is left to the command's own error.
 */
export function forbiddenDatabaseAt(
  allowed: ReadonlySet<number>,
  spec: CommandDeclaration,
  args: Args,
  { db, databases }: DatabaseScope,
): number | undefined {
  const exists = (i: number): boolean => i < args.count && args.integer(i) >= 0 && args.integer(i) < databases;
  const isForbidden = (i: number): boolean => exists(i) && !allowed.has(args.integer(i));
  switch (spec.name) {
    case 'select':
      return isForbidden(1) ? 1 : undefined;
    case 'swapdb':
      return exists(1) && exists(2) ? [1, 2].find(isForbidden) : undefined;
    case 'flushall':
      for (let number = 0; number < databases; number++) if (!allowed.has(number)) return 0;
      return undefined;
    case 'move':
      if (isForbidden(2)) return 2;
      break;
    case 'copy':
      for (let i = 3; i < args.count; i++) {
        if (args.is(i, 'REPLACE')) continue;
        if (!args.is(i, 'DB') || !exists(++i)) break;
        if (isForbidden(i)) return i;
      }
      break;
  }
  return allowed.has(db) || !usesOwnDatabase(spec) ? undefined : 0;
}
