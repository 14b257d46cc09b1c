// The table of a collection's rows. They are read in pages from a position, and edited or removed in place.
import { errorOf, Refused, run, runAll, Unreachable } from './api.js';
import { h, put, table } from './dom.js';
import { clipped, short, shown, span } from './format.js';
import {
  button,
  choice,
  editableLineEnd,
  field,
  form,
  lookupField,
  mayDrop,
  optionalTtlIn,
  scoreIn,
  submit,
  textEditor,
  ttlField,
} from './forms.js';
import { rowFields, SCORE } from './values.js';
import { Changed } from './writes.js';

/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {import('./values.js').Row & { ttlMs?: number }} Row */
/** @typedef {import('./values.js').From} From */
/**
 * The part of a collection that the user has chosen to see. `wanted` is the name that was typed to get there.
 * @typedef {{ isReversed: boolean, from?: From, wanted?: string }} Position
 */

const CELL_CHARS = 500;

/** Tells names apart that look the same, as a byte and its escape do. @param {Bytes} name */
const idOf = (name) => JSON.stringify(name);

/** Returns a value for a table's cell. A long one is cut, and has a button that expands it. @param {Bytes} value */
export function cell(value) {
  const text = shown(value);
  const node = h('span.mono.cell', clipped(text, CELL_CHARS));
  if (text.length <= CELL_CHARS) return node;
  const onclick = () => {
    const isWhole = toggle.ariaExpanded !== 'true';
    node.textContent = isWhole ? text : clipped(text, CELL_CHARS);
    toggle.textContent = isWhole ? 'Show less' : 'Show all';
    toggle.ariaExpanded = String(isWhole);
  };
  const toggle = h('button.small', { type: 'button', 'aria-expanded': 'false', onclick }, 'Show all');
  return h('div.long', node, toggle);
}

/**
 * @param {import('./key.js').View} view @param {import('./values.js').Kind} kind
 * @param {number} each rows of a page @param {Position} position follows the user's choices
 */
export const rowsView = (view, kind, each, position) => new Rows(view, kind, each, position).open();

class Rows {
  #view;
  #kind;
  #each;
  #position;
  /** The rows that were read, by `idOf` their names. @type {Map<string, Row>} */
  #rows = new Map();
  /** @type {From | null} */
  #next = null;
  /** Counts the reads, so that a slow one does not replace the rows of a later one. */
  #reads = 0;
  /**
   * The row being edited. `row` has the value that a write must find, and `first` the one that the user began with.
   * @type {{ row: Row, first: Row, form: HTMLElement } | undefined}
   */
  #editor;
  /** Each row's Edit, which gets the focus back from the row's editor. @type {Map<string, HTMLElement>} */
  #editButtons = new Map();
  #table = h('div.rows', { tabIndex: -1 });

  /**
   * @param {import('./key.js').View} view @param {import('./values.js').Kind} kind @param {number} each
   * @param {Position} position
   */
  constructor(view, kind, each, position) {
    this.#view = view;
    this.#kind = kind;
    this.#each = each;
    this.#position = position;
  }

  async open() {
    await this.#read(new Map(), this.#position.from, 1);
    return [this.#view.may.has('add') && this.#addForm(), this.#navigation(), this.#table];
  }

  /** @returns {import('./values.js').Source} */
  get #source() {
    const { db, key } = this.#view.at;
    return { key, isReversed: this.#position.isReversed, ask: (command) => run(command, { db }) };
  }

  /**
   * Adds pages to `rows` until there are `count` rows or no more pages, and shows them.
   * @param {Map<string, Row>} rows @param {From | undefined} from @param {number} count
   */
  async #read(rows, from, count) {
    const own = ++this.#reads;
    /** @type {From | null | undefined} */
    let next = from;
    do {
      const stretch = await this.#kind.read(this.#source, next, this.#each);
      for (const row of await this.#withTtls(stretch.rows)) rows.set(idOf(row.name), row);
      next = stretch.next;
    } while (next !== null && rows.size < count && own === this.#reads);
    if (own !== this.#reads) return;
    [this.#rows, this.#next] = [rows, next];
    this.#draw();
  }

  /** @param {Row[]} rows @returns {Promise<Row[]>} */
  async #withTtls(rows) {
    const { db, key } = this.#view.at;
    const names = rows.map(({ name }) => name);
    if (this.#kind.ttls === undefined || rows.length === 0) return rows;
    const [left] = await runAll([this.#kind.ttls(key, names)], { db });
    return errorOf(left) === undefined ? rows.map((row, i) => (left[i] >= 0 ? { ...row, ttlMs: left[i] } : row)) : rows;
  }

  /** Reads the rows that are shown again. */
  #refresh() {
    return this.#read(new Map(), this.#position.from, this.#rows.size);
  }

  /** Shows another part of the collection, unless the user keeps a row's typed text. @param {Position} position */
  async #move({ from, isReversed, wanted }) {
    if (!(await mayDrop(this.#table))) return false;
    this.#editor = undefined;
    Object.assign(this.#position, { from, isReversed, wanted });
    await this.#read(new Map(), from, 1);
    this.#table.querySelector('mark')?.scrollIntoView({ block: 'center' });
    return true;
  }

  #navigation() {
    const { app } = this.#view;
    const { find, finds, orders } = this.#kind;
    const label = `Go to ${finds}`;
    const input = lookupField(label, { id: 'wanted', type: 'search', value: this.#position.wanted ?? '' });
    const go = async () => {
      const { isReversed } = this.#position;
      const wanted = input['value'];
      if (wanted === '') return this.#move({ isReversed });
      const from = await find(this.#source, input);
      if (from === undefined) throw new Refused(`There is no ${finds} ${short(wanted)}.`);
      return this.#move({ isReversed, from, wanted });
    };
    const turn = (/** @type {number} */ chosen) => this.#move({ isReversed: chosen === 0 });
    return h(
      'div.actions.navigation',
      orders && choice(app, 'Order', orders, this.#position.isReversed ? 0 : 1, turn),
      form(app, 'form.actions', go, input, submit('button', { id: 'go' }, 'Go')),
    );
  }

  /**
   * Writes a change, calls `done`, and shows the rows as they are then.
   * @param {import('./changes.js').Change} change @param {Bytes} name @param {() => void} [done]
   */
  async #write(change, name, done) {
    try {
      await this.#view.write(change);
      done?.();
    } catch (error) {
      const editor = this.#editor;
      if (error instanceof Changed && error.now !== null && editor && idOf(editor.row.name) === idOf(name))
        editor.row = { ...editor.row, value: error.now };
      if (error instanceof Changed) await this.#refresh();
      throw error;
    }
    await this.#refresh().catch((error) => {
      throw error instanceof Unreachable ? new Unreachable(`Done, but the table is stale. ${error.message}`) : error;
    });
  }

  #addForm() {
    const { app, at } = this.#view;
    const { changes, ttls, verb } = this.#kind;
    const { inputs, read } = rowFields(this.#kind);
    const seconds = ttls && ttlField('TTL, seconds (optional)');
    const add = () => {
      const values = read();
      const [name = ''] = values;
      const change = changes.add(at.key, values, this.#rows.get(idOf(name))?.value, seconds && optionalTtlIn(seconds));
      return this.#write(change, name, () => node['reset']());
    };
    const node = form(app, 'form.actions.edit', add, inputs, seconds, submit('button.main', { id: 'add' }, verb));
    return node;
  }

  get #hasScores() {
    return this.#kind.heads.includes(SCORE);
  }

  /** @param {Row} row */
  async #edit(row) {
    if (!(await mayDrop(this.#table))) return;
    const { app, at } = this.#view;
    const score = this.#hasScores ? field(`Score of ${short(row.name)}`, { defaultValue: row.value }) : undefined;
    const { node, read } = score
      ? { node: score, read: () => scoreIn(score) }
      : textEditor(`Value of ${short(row.name)}`, String(row.value));
    const close = () => {
      this.#editor = undefined;
      this.#draw();
      this.#editButtons.get(idOf(row.name))?.focus({ preventScroll: true });
    };
    const save = async () => {
      const change = this.#kind.changes.edit?.(at.key, row.name, editor.row.value, read());
      if (change !== undefined) await this.#write(change, row.name, close);
    };
    const cancel = button(app, 'button.small', {}, 'Cancel', async () => close());
    const buttons = h('div.actions', submit('button.small.main', { id: 'save' }, 'Write'), cancel);
    const editor = { row, first: row, form: form(app, 'form.editor', save, node, buttons) };
    editor.form.addEventListener(
      'keydown',
      async ({ key }) => key === 'Escape' && (await mayDrop(editor.form)) && close(),
    );
    this.#editor = editor;
    this.#draw();
    node.focus();
    score?.['select']();
  }

  /** @param {Row} row */
  #actions(row) {
    const { app, at, may } = this.#view;
    const { name, value } = row;
    const remove = async () => {
      // A removal shifts the indexes of a list, so no other row stays open.
      if (!(await mayDrop(this.#table))) return;
      this.#editor = undefined;
      await this.#write(this.#kind.changes.remove(at.key, name, value), name);
    };
    const edit =
      may.has('edit') &&
      editableLineEnd(value) !== undefined &&
      button(app, 'button.small', { 'aria-label': `Edit ${short(name)}` }, 'Edit', () => this.#edit(row));
    if (edit) this.#editButtons.set(idOf(name), edit);
    const label = `Remove ${short(name)}`;
    return h(
      'div.actions',
      edit,
      may.has('remove') && button(app, 'button.small.danger', { 'aria-label': label }, 'Remove', remove),
    );
  }

  #draw() {
    const { app, may } = this.#view;
    const { heads, unit } = this.#kind;
    const { from, isReversed, wanted } = this.#position;
    const editor = this.#editor;
    const editedId = editor && idOf(editor.row.name);
    // The row being edited stays, also if another client has removed it or moved it off the page.
    const kept = editor === undefined || this.#rows.has(idOf(editor.row.name)) ? [] : [editor.row];
    const rows = [...kept, ...this.#rows.values()];
    const hasTtls = rows.some(({ ttlMs }) => ttlMs !== undefined);
    const hasActions = may.has('edit') || may.has('remove');
    this.#editButtons.clear();
    const cellsOf = (/** @type {Row} */ row) => {
      const own = idOf(row.name) === editedId ? editor : undefined;
      const now = own !== undefined && own.row !== own.first && h('p.dim', 'Now: ', cell(own.row.value ?? ''));
      return [
        ...(this.#hasScores ? [h('span.number.dim', row.rank?.toLocaleString('en-US'))] : []),
        row.name === wanted ? h('mark', cell(row.name)) : cell(row.name),
        ...(row.value === undefined ? [] : [own === undefined ? cell(row.value) : h('div', now, own.form)]),
        ...(hasTtls ? [h('span.nowrap', row.ttlMs === undefined ? 'none' : span(row.ttlMs / 1000))] : []),
        ...(hasActions ? [own === undefined && this.#actions(row)] : []),
      ];
    };
    const next = this.#next;
    const more = () => this.#read(new Map(this.#rows), next ?? undefined, this.#rows.size + 1);
    const toStart = () => this.#move({ isReversed });
    put(
      this.#table,
      from !== undefined && button(app, 'button.small', { id: 'to-start' }, 'Back to the start', toStart),
      table(
        [...(this.#hasScores ? ['Rank'] : []), ...heads, ...(hasTtls ? ['TTL'] : []), ...(hasActions ? [''] : [])],
        rows.map(cellsOf),
      ),
      next !== null && button(app, 'button', { id: 'more-rows' }, `More ${unit}`, more),
    );
  }
}
