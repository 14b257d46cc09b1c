// Opens SQLite files, which are written only for people to query.
import fs from 'node:fs';
import type { DatabaseSync, StatementSync } from 'node:sqlite';
import { errorText, OperationalError } from '../base/errors.ts';
import { createFile, creationMode, OTHERS } from './create.ts';

export type SqlValue = string | number | null | Uint8Array;
export type SqlStatement = StatementSync;
export type SqlDatabase = DatabaseSync;

/** Throws OperationalError CONFIG. The module is loaded only here, since most processes never open such a file. */
export function openSqlite(file: string, readOnly = false): SqlDatabase {
  try {
    if (!readOnly) prepareFile(file);
    return new (process.getBuiltinModule('node:sqlite').DatabaseSync)(file, { readOnly });
  } catch (thrown) {
    throw new OperationalError('CONFIG', `${file} cannot be opened as an SQLite file: ${errorText(thrown)}`, {
      cause: thrown,
    });
  }
}

/**
 * Creates the file before SQLite does, which would let everybody read it. SQLite gives its journals the file's mode. A
 * file that SQLite made for an earlier release is closed to others too.
 */
function prepareFile(file: string): void {
  const fd = createFile(file, 'a', 'group');
  try {
    const { mode, uid } = fs.fstatSync(fd);
    if ((mode & OTHERS) !== 0 && uid === process.getuid?.()) fs.fchmodSync(fd, mode & creationMode('group'));
  } finally {
    fs.closeSync(fd);
  }
}
