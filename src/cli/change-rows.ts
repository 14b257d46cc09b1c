// Turns changes of keys into rows for `holdfast log query`, which prints them or writes them to an SQLite file. Owns
// the file's schema, which docs/backup.md describes.
import { isUtf8 } from 'node:buffer';
import fs from 'node:fs';
import { OperationalError } from '../base/errors.ts';
import { KiB } from '../base/limits.ts';
import type { Moment } from '../base/moment.ts';
import { escapedBytes } from '../base/quoted.ts';
import { DEFAULT_USER } from '../commands/acl/user.ts';
import type { Arg } from '../commands/effects/effects.ts';
import { stringsOf } from '../commands/string/values.ts';
import { openSqlite, type SqlDatabase, type SqlValue } from '../platform/sqlite.ts';
import { timeText } from '../platform/terminal.ts';
import type { KeyChange } from '../server/replicas/key-changes.ts';
import type { Keyspace } from '../store/keyspace/keyspace.ts';
import { ValueType } from '../store/keyspace/types.ts';

/** Size above which a row leaves the value out. */
const VALUE_BYTES_MAX = 64 * KiB;
/** Longest part of an argument that is shown. */
const ARG_BYTES_MAX = KiB;
const ARGS_MAX = 128;
const SCHEMA_VERSION = 1;

const COLUMNS = [
  'time',
  'log_index',
  'node',
  'client',
  'db',
  'key',
  'command',
  'cause',
  'type',
  'count',
  'value',
  'user',
  'client_name',
  'address',
] as const;
export type ChangeRow = Readonly<Record<(typeof COLUMNS)[number], SqlValue>>;

const SCHEMA = `
PRAGMA user_version = ${SCHEMA_VERSION};
CREATE TABLE changes (
  time TEXT NOT NULL,
  log_index INTEGER NOT NULL,
  node TEXT,
  client INTEGER,
  db INTEGER,
  key,
  command TEXT,
  cause TEXT NOT NULL,
  type TEXT,
  count INTEGER,
  value,
  user TEXT,
  client_name TEXT,
  address TEXT
);`;

/** Returns text if the bytes are UTF-8, to compare it with what people type. */
const sqlOf = (bytes: Uint8Array): SqlValue => (isUtf8(bytes) ? Buffer.from(bytes).toString() : Uint8Array.from(bytes));
export const keyValue = (key: string): SqlValue => sqlOf(Buffer.from(key, 'latin1'));

export function argText(arg: Arg): string {
  const bytes = arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'latin1');
  const text = escapedBytes(Buffer.from(bytes.subarray(0, ARG_BYTES_MAX)).toString('latin1'));
  const shown = /^[^\s"'\\]+$/.test(text) ? text : `"${text}"`;
  return bytes.length > ARG_BYTES_MAX ? `${shown}... (${bytes.length - ARG_BYTES_MAX} more bytes)` : shown;
}

function commandText(args: readonly Arg[]): string {
  const more = args.length > ARGS_MAX ? ` ... (${args.length - ARGS_MAX} more arguments)` : '';
  return args.slice(0, ARGS_MAX).map(argText).join(' ') + more;
}

/** Origin of a record. */
export interface Sender {
  readonly node: string | null;
  /** Number as in CLIENT ID; 0: the node itself. */
  readonly client: number;
  /** Undefined: the node itself, or a client that has waited since before the snapshot. */
  readonly user?: string | undefined;
  /** Name and address, if an audit log has them. */
  readonly name?: string | undefined;
  readonly address?: string | undefined;
}

export function rowOf(change: KeyChange, keyspace: Keyspace, timeMs: number, index: number, sender: Sender): ChangeRow {
  const { after, cause, db, name, args } = change;
  const isString = after !== 0 && keyspace.type(after) === ValueType.string;
  const span = isString ? stringsOf(keyspace).span(after) : undefined;
  return {
    time: timeText(timeMs),
    log_index: index,
    node: sender.node,
    client: sender.client === 0 ? null : sender.client,
    db: db ?? null,
    key: name === undefined ? null : keyValue(name),
    command: commandText(args),
    cause,
    type: after === 0 ? null : keyspace.typeName(after),
    count: after === 0 || isString ? null : keyspace.values(keyspace.type(after)).count(after),
    value:
      span === undefined || span.end - span.start > VALUE_BYTES_MAX
        ? null
        : sqlOf(span.bytes.subarray(span.start, span.end)),
    user: sender.user ?? null,
    client_name: sender.name === '' ? null : (sender.name ?? null),
    address: sender.address ?? null,
  };
}

/** Describes the key after the change. */
export function afterText({ type, count, value }: ChangeRow): string {
  if (type === null) return 'gone';
  if (type !== 'string') return `${String(type)} of ${String(count)}`;
  return value === null ? 'a long string' : argText(value instanceof Uint8Array ? value : Buffer.from(String(value)));
}

/** Returns "alice (billing at 10.0.0.7:52114)", or as much of it as is known. */
export function senderText({ user, client_name: name, address }: ChangeRow): string {
  const connection = address === null ? '' : `(${name === null ? '' : `${String(name)} `}at ${String(address)})`;
  // A user's name may hold characters that control a terminal.
  return `${String(user ?? '').replace(/\p{C}/gu, '?')} ${connection}`.trim();
}

/** Returns "n2 client 31", or only the node for its own work. */
const whoText = ({ node, client }: ChangeRow): string =>
  client === null ? String(node ?? 'a node') : `${String(node)} client ${String(client)}`;

/** Returns the end of a line, which names the sender unless that is only the default user. */
export function byText(row: ChangeRow): string {
  const sender = senderText(row);
  return sender === '' || sender === DEFAULT_USER ? '' : `  by ${sender}`;
}

/** Returns the command, and its cause if that is another command. */
export function whatText({ command, cause }: ChangeRow): string {
  const what = command === null ? 'elements expired' : String(command);
  return what.toUpperCase().split(' ', 1)[0] === cause ? what : `${what} (${String(cause)})`;
}

/** Returns the beginning of a line: when, who and in which database. */
export const placeText = (row: ChangeRow): string =>
  `${String(row.time)}  ${String(row.log_index)}  ${whoText(row)}  db ${String(row.db ?? '*')}`;

export const rowText = (row: ChangeRow): string =>
  `${placeText(row)}  ${whatText(row)}  -> ${afterText(row)}${byText(row)}`;

/** New file, which gets its name when it is complete. */
export class ChangeFile {
  readonly #file: string;
  readonly #temporary: string;
  readonly #database: SqlDatabase;
  readonly #insert: (row: ChangeRow) => void;

  constructor(file: string) {
    this.#file = file;
    this.#temporary = `${file}.${process.pid}.tmp`;
    fs.rmSync(this.#temporary, { force: true });
    this.#database = openSqlite(this.#temporary);
    // The file is read only once complete, so it needs no journal or syncs.
    this.#database.exec(`PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; ${SCHEMA} BEGIN`);
    const statement = this.#database.prepare(`INSERT INTO changes VALUES (${COLUMNS.map(() => '?').join(', ')})`);
    this.#insert = (row) => void statement.run(...COLUMNS.map((name) => row[name])); // at most 16: as many as the table has
  }

  add(row: ChangeRow): void {
    this.#insert(row);
  }

  finish(): void {
    this.#database.exec('CREATE INDEX changes_by_key ON changes (key, time); COMMIT; PRAGMA synchronous = FULL');
    this.#database.close();
    fs.renameSync(this.#temporary, this.#file);
  }

  abandon(): void {
    this.#database.close();
    fs.rmSync(this.#temporary, { force: true });
  }
}

/** Includes both ends. */
export function* readChanges(
  file: string,
  key: string,
  from: Moment | undefined,
  to: Moment | undefined,
): Generator<ChangeRow> {
  if (!fs.existsSync(file))
    throw new OperationalError('CONFIG', `command line: --in: ${file} does not exist; create it with --out FILE`);
  using database = openSqlite(file, true);
  const bounds = [...boundOf('>=', from), ...boundOf('<=', to)];
  const rows = database.prepare(
    `SELECT * FROM changes WHERE (key = ? OR key IS NULL)${bounds.map(({ sql }) => ` AND ${sql}`).join('')} ORDER BY rowid`,
  );
  const found = rows.iterate(keyValue(key), ...bounds.map(({ value }) => value)); // at most 2: from and to
  // Files of older releases lack the last columns.
  for (const row of found) yield { user: null, client_name: null, address: null, ...(row as object) } as ChangeRow;
}

function boundOf(
  sign: '>=' | '<=',
  target: Moment | undefined,
): Array<{ readonly sql: string; readonly value: SqlValue }> {
  if (target === undefined) return [];
  return [
    target.kind === 'index'
      ? { sql: `log_index ${sign} ?`, value: target.index }
      : { sql: `time ${sign} ?`, value: timeText(target.timeMs) },
  ];
}
