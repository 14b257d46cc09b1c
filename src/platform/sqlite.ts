// Opens SQLite files, which are written only for people to query. Node.js has a module for them since 22.13; on
// Node.js 20 the optional package better-sqlite3 stands in.
import { createRequire } from 'node:module';
import { errorText, OperationalError } from '../base/errors.ts';

export type SqlValue = string | number | null | Uint8Array;

export interface SqlStatement {
  run(...values: readonly SqlValue[]): unknown;
  all(...values: readonly SqlValue[]): unknown[];
  iterate(...values: readonly SqlValue[]): Iterable<unknown>;
}

export interface SqlDatabase {
  exec(sql: string): unknown;
  prepare(sql: string): SqlStatement;
  close(): void;
}

interface NodeSqlite {
  readonly DatabaseSync: new (file: string, options: { readonly readOnly: boolean }) => SqlDatabase;
}

type BetterSqlite = new (
  file: string,
  options: { readonly readonly: boolean; readonly timeout: number },
) => SqlDatabase;

type Open = (file: string, isReadOnly: boolean) => SqlDatabase;

const noSqlite = (why: string): string =>
  `SQLite files need Node.js 22.13 or later, or better-sqlite3 12, which ${why}: ` +
  'run npm install better-sqlite3@12 where Holdfast is installed, with the same --global and --prefix if any ' +
  '(in a checkout, with --no-save --save-prod)';

function builtInSqlite(): Open | undefined {
  // The module warns that it may change, which is useless to users.
  const ownEmitWarning = Object.getOwnPropertyDescriptor(process, 'emitWarning')!;
  process.emitWarning = () => {};
  try {
    const sqlite = process.getBuiltinModule('node:sqlite') as NodeSqlite | undefined;
    return sqlite && ((file, readOnly) => new sqlite.DatabaseSync(file, { readOnly }));
  } finally {
    Object.defineProperty(process, 'emitWarning', ownEmitWarning);
  }
}

/** Loads the better-sqlite3 that the module `from` would import. Returns advice if there is none that works. */
export function packagedSqlite(from: string): Open | string {
  const load = createRequire(from);
  let version: string | undefined;
  try {
    ({ version } = load('better-sqlite3/package.json') as { version: string });
    // Version 13 ends Node.js 20 with a segmentation fault, so no code of another version may run.
    if (!version.startsWith('12.')) return noSqlite(`is not the installed version, ${version}`);
    const Database = load('better-sqlite3') as BetterSqlite;
    // By default it waits 5 s for a reader's lock, and a node's clients would wait with it.
    const open: Open = (file, readonly) => new Database(file, { readonly, timeout: 0 });
    // The compiled part, which may be missing, is loaded only with the first database.
    open(':memory:', false).close();
    return open;
  } catch (thrown) {
    const isAbsent = version === undefined && (thrown as NodeJS.ErrnoException).code === 'MODULE_NOT_FOUND';
    return noSqlite(isAbsent ? 'is not installed' : `does not load (${errorText(thrown).split('\n', 1).join()})`);
  }
}

let found: Open | string | undefined;

const findSqlite = (): Open | string => (found ??= builtInSqlite() ?? packagedSqlite(import.meta.url));

/** Returns why this process cannot open SQLite files, and what to do; undefined if it can. */
export function whyNoSqlite(): string | undefined {
  const open = findSqlite();
  return typeof open === 'string' ? open : undefined;
}

/** Opens the file. Throws OperationalError CONFIG with advice. */
export function openSqlite(file: string, isReadOnly = false): SqlDatabase {
  const open = findSqlite();
  if (typeof open === 'string') throw new OperationalError('CONFIG', open);
  try {
    return open(file, isReadOnly);
  } catch (thrown) {
    throw new OperationalError('CONFIG', `${file} cannot be opened as an SQLite file: ${errorText(thrown)}`, {
      cause: thrown,
    });
  }
}
