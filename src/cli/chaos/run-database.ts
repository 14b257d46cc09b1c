// Writes a run to an SQLite file for queries. Owns its schema; docs/chaos.md names the tables.
import fs from 'node:fs';
import { openSqlite, type SqlDatabase, type SqlStatement, type SqlValue } from '../../platform/sqlite.ts';
import { type HistoryLine, outcomeOf } from './history-file.ts';

const SCHEMA = `
PRAGMA user_version = 1;
CREATE TABLE run (begun TEXT, release TEXT, seed INTEGER, nodes INTEGER, faults TEXT, workloads TEXT, ended_ms REAL, undecided INTEGER);
CREATE TABLE commands (workload TEXT, client INTEGER, node TEXT, from_ms REAL, to_ms REAL, name TEXT, key TEXT, command TEXT, outcome TEXT, reply TEXT);
CREATE TABLE faults (fault TEXT, nodes TEXT, leader TEXT, from_ms REAL, to_ms REAL, error TEXT);
CREATE TABLE findings (finding INTEGER PRIMARY KEY, workload TEXT, text TEXT);
CREATE TABLE finding_commands (finding INTEGER, client INTEGER, node TEXT, from_ms REAL, to_ms REAL, command TEXT, reply TEXT);
`;

const jsonOf = (value: unknown): string | null => (value === undefined ? null : JSON.stringify(value));

export class RunDatabase {
  readonly #file: string;
  readonly #database: SqlDatabase;
  readonly #statements = new Map<string, SqlStatement>();
  #findings = 0;

  constructor(file: string) {
    this.#file = file;
    fs.rmSync(file, { force: true });
    this.#database = openSqlite(file);
    // The file can be made again from the history.
    this.#database.exec(`PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF; ${SCHEMA} BEGIN`);
  }

  #insert(table: string, ...values: readonly SqlValue[]): void {
    let statement = this.#statements.get(table);
    if (statement === undefined)
      this.#statements.set(
        table,
        (statement = this.#database.prepare(`INSERT INTO ${table} VALUES (${values.map(() => '?').join(', ')})`)),
      );
    statement.run(...values);
  }

  add(line: HistoryLine): void {
    if ('begun' in line)
      this.#insert(
        'run',
        line.begun,
        line.release,
        line.seed,
        line.nodes,
        line.faults.join(','),
        line.workloads.join(','),
        null,
        null,
      );
    else if ('ended' in line)
      this.#database.prepare('UPDATE run SET ended_ms = ?, undecided = ?').run(line.ended, line.undecided);
    else if ('violated' in line) {
      const finding = ++this.#findings;
      this.#insert('findings', finding, line.workload, line.violated);
      for (const { client, node, from, to, command, reply } of line.calls ?? []) {
        this.#insert(
          'finding_commands',
          finding,
          client ?? null,
          node ?? null,
          from ?? null,
          to ?? null,
          jsonOf(command),
          jsonOf(reply),
        );
      }
    } else if ('move' in line || 'switchover' in line) return;
    else if ('error' in line) this.#insert('faults', line.fault, null, null, null, null, line.error);
    else if ('fault' in line)
      this.#insert('faults', line.fault, line.nodes.join(','), line.leader ?? null, line.from, line.to, null);
    else {
      const [name = '', key] = line.command;
      const outcome = outcomeOf(line);
      this.#insert(
        'commands',
        line.workload,
        line.client,
        line.node,
        line.from,
        line.to,
        name,
        key ?? null,
        JSON.stringify(line.command),
        outcome,
        outcome === 'answered' ? jsonOf(line.reply) : line[outcome]!,
      );
    }
  }

  finish(): void {
    this.#database.exec(
      'CREATE INDEX commands_by_key ON commands (key, from_ms); CREATE INDEX commands_by_time ON commands (from_ms); COMMIT',
    );
    this.#database.close();
  }

  abandon(): void {
    this.#database.close();
    fs.rmSync(this.#file, { force: true });
  }
}
