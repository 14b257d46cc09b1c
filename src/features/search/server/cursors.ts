// Cursors of FT.AGGREGATE and FT.HYBRID: finished tables that this node keeps, and gives out page by page. So all pages
// show the same moment.
import { MiB } from '../../../base/limits.ts';
import type { Reply } from '../../../resp/reply.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { IndexDefinition } from '../machine/catalog.ts';
import { SearchError } from '../machine/arg-reader.ts';
import { replyRows } from './aggregate/replies.ts';
import type { CursorOptions } from './aggregate/request.ts';
import { rowBytesOf, type Table } from './aggregate/steps.ts';
import type { Held, Indexes } from './indexes.ts';
import type { Pace, Work } from './pace.ts';

const CURSORS_MAX = 4096;
/** Heap of all cursors. It is counted apart from the running searches, so that forgotten cursors can't stop those. */
const CURSORS_BYTES_MAX = 256 * MiB;
/** Share of the longest reply up to which cursors are opened. They are dropped only beyond that whole length. */
const OPENING_SHARE = 1 / 2;

type Host = Pick<ServerHost, 'ceiling' | 'log' | 'monotonicMs' | 'options'>;

interface Cursor {
  /** The rights to this index's keys are the rights to the rows. The cursor ends when the index is dropped or replaced. */
  readonly index: Held;
  readonly table: Table;
  readonly bytes: number;
  readonly idleMs: number;
  /** Rows of a page, and the first row of the next. */
  count: number;
  at: number;
  untilMs: number;
}

/** Cursors of one index. Its functions throw a SearchError. */
export interface IndexCursors {
  /** Measures a table. Returns the function that opens its cursor, and gives the id. */
  prepare(table: Table, options: CursorOptions, pace: Pace): Work<() => number>;
  read(reply: Reply, id: number, count?: number): void;
  delete(id: number): void;
  /** Returns the fields of FT.INFO's cursor_stats. */
  counts(): Readonly<Record<string, number>>;
}

export class Cursors {
  readonly #server: Host;
  readonly #indexes: Indexes;
  readonly #all = new Map<number, Cursor>();
  #bytes = 0;

  constructor(server: Host, indexes: Indexes) {
    this.#server = server;
    this.#indexes = indexes;
  }

  get bytes(): number {
    return this.#bytes;
  }

  tick(nowMs: number): void {
    for (const [id, { index, untilMs }] of this.#all)
      if (nowMs > untilMs || this.#indexes.get(index.name) !== index) this.#delete(id);
    if (this.#bytes > 0) this.#dropBeyond(this.#server.ceiling.ownReplyBytes);
  }

  /** Drops the oldest cursors, since the data come first. */
  #dropBeyond(bytesMax: number): void {
    if (this.#bytes <= bytesMax) return;
    this.#server.log.warn(
      { bytes: this.#bytes, bytesMax },
      'dropping the oldest search cursors, since the data need their memory; read cursors sooner, or raise memory-limit',
    );
    for (const id of this.#all.keys()) if (this.#bytes > bytesMax) this.#delete(id);
  }

  of({ name }: IndexDefinition): IndexCursors {
    const index = this.#indexes.get(name)!;
    return {
      prepare: (table, options, pace) => this.#prepare(index, table, options, pace),
      read: (reply, id, count) => {
        if (!this.#has(index, id)) throw new SearchError(`Cursor not found, id: ${id}`);
        this.#read(reply, id, count);
      },
      delete: (id) => {
        if (!this.#has(index, id)) throw new SearchError('Cursor does not exist');
        this.#delete(id);
      },
      counts: () => ({
        global_idle: this.#all.size,
        global_total: this.#all.size,
        index_capacity: CURSORS_MAX,
        index_total: [...this.#all.keys()].filter((id) => this.#has(index, id)).length,
      }),
    };
  }

  #has(index: Held, id: number): boolean {
    return this.#all.get(id)?.index === index;
  }

  *#prepare(index: Held, table: Table, options: CursorOptions, pace: Pace): Work<() => number> {
    let bytes = table.columns.reduce((sum, name) => sum + (name?.length ?? 0), 0);
    for (const row of table.rows) {
      bytes += rowBytesOf(row);
      if (pace.spend(4 + row.length)) yield;
    }
    return () =>
      this.#open({ ...options, index, table, bytes, at: 0, untilMs: this.#server.monotonicMs() + options.idleMs });
  }

  #open(cursor: Cursor): number {
    const bytesMax = Math.min(CURSORS_BYTES_MAX, OPENING_SHARE * this.#server.ceiling.ownReplyBytes);
    const remedy = bytesMax < CURSORS_BYTES_MAX ? '; for more memory, raise memory-limit' : '';
    if (this.#all.size === CURSORS_MAX || this.#bytes + cursor.bytes > bytesMax)
      throw new SearchError(
        `ERR Too many cursors: a node keeps ${CURSORS_MAX}, with ${Math.floor(bytesMax / MiB)} MiB; read them to their end, or use FT.CURSOR DEL${remedy}`,
      );
    // A random id names no cursor of another node, or of an earlier process.
    const { entropy } = this.#server.options;
    let id = 1 + (entropy.uint32() >>> 12) * 2 ** 32 + entropy.uint32();
    while (this.#all.has(id)) id++;
    this.#all.set(id, cursor);
    this.#bytes += cursor.bytes;
    return id;
  }

  /** A cursor ends with its first page that is not full, as in Redis. */
  #read(reply: Reply, id: number, count: number | undefined): void {
    const cursor = this.#all.get(id)!;
    const { at, table } = cursor;
    const wanted = count ?? cursor.count;
    const rows = table.rows.slice(at, at + wanted);
    reply.array(2);
    replyRows(reply, { ...table, rows, total: at > 0 && rows.length === 0 ? 0 : table.total });
    reply.integer(rows.length < wanted ? 0 : id);
    // The cursor moves last, since a reply that is too long throws.
    if (rows.length < wanted) this.#delete(id);
    else Object.assign(cursor, { at: at + wanted, count: wanted, untilMs: this.#server.monotonicMs() + cursor.idleMs });
  }

  #delete(id: number): void {
    this.#bytes -= this.#all.get(id)!.bytes;
    this.#all.delete(id);
  }
}
