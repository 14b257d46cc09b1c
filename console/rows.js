// The table of a collection's elements. Rows are read in pages, and changed only if they still have the value shown.
import { errorOf, Refused, run, runAll } from './api.js';
import { h, put, table } from './dom.js';
import { clipped, shown, span } from './format.js';

/** @typedef {import('./format.js').Bytes} Bytes */

const CELL_CHARS = 2000;

/**
 * @param {import('./app.js').App} app @param {HTMLElement} place @param {import('./key.js').Place} at @param
 * {import('./values.js').Kind} kind @param {number} each rows a stretch @param {import('./key.js').Write | undefined}
 * write
 */
export async function showRows(app, place, { key, db }, kind, each, write) {
  /** @type {string | number | null} */
  let from = 0;
  /** @type {Bytes[][]} */
  let rows = [];
  /** Remaining TTL in ms by row name, for the rows that have one. @type {Map<string, number>} */
  const ttls = new Map();
  const inputs = kind.fields.map((name) => h('input', { placeholder: name, 'aria-label': name }));
  const seconds =
    kind.expire === undefined
      ? undefined
      : h('input', {
          type: 'number',
          min: '1',
          placeholder: 'TTL, seconds (optional)',
          'aria-label': 'TTL, seconds (optional)',
        });
  const remove = write === undefined ? undefined : kind.remove;

  /** Refreshes one row. Returns true if its value is the one that was shown. @param {Bytes} name */
  const isShown = async (name) => {
    if (kind.one === undefined) return true;
    const now = await run(kind.one(key, name), { db });
    const before = rows.find((row) => shown(row[0]) === shown(name))?.[1] ?? null;
    if (shown(now) === shown(before) && (now === null) === (before === null)) return true;
    rows = [...(now === null ? [] : [[name, now]]), ...rows.filter((row) => shown(row[0]) !== shown(name))];
    draw();
    return false;
  };
  /**
   * Changes one row, if it still has the value shown.
   * @param {Bytes} name @param {import('./api.js').Command[]}
   * commands @param {string} said
   */
  const change = (name, commands, said) =>
    app.attempt(async () => {
      if (!(await isShown(name)))
        throw new Refused(
          `${clipped(shown(name), CELL_CHARS)} was changed by another client. Nothing was written: the table ` +
            'now shows the current value.',
        );
      const reply = rows.find((row) => shown(row[0]) === shown(name))?.[1] ?? null;
      await write?.(commands, said, kind.one && { read: kind.one(key, name), reply });
    });
  const add = () => {
    const values = inputs.map((input) => input['value']);
    const ends = kind.expire !== undefined && seconds?.['value'] ? [kind.expire(key, values[0], seconds['value'])] : [];
    return change(values[0], [kind.add(key, values), ...ends], 'Written.');
  };
  const draw = () =>
    put(
      place,
      write === undefined
        ? null
        : h('div.actions.edit', inputs, seconds, h('button.main', { id: 'add', onclick: add }, 'Add')),
      table(
        [...kind.heads, ...(ttls.size === 0 ? [] : ['TTL']), ...(remove === undefined ? [] : [''])],
        rows.map((row) => [
          ...row.map((cell) => h('span.mono.cell', clipped(shown(cell), CELL_CHARS))),
          ...(ttls.size === 0 ? [] : [h('span.nowrap', ttlText(ttls.get(shown(row[0]))))]),
          ...(remove === undefined
            ? []
            : [
                h(
                  'button.small.danger',
                  {
                    'aria-label': `Remove ${shown(row[0])}`,
                    onclick: () => change(row[0] ?? '', [remove(key, row)], 'Removed.'),
                  },
                  'Remove',
                ),
              ]),
        ]),
      ),
      from === null ? null : h('button', { onclick: () => void app.attempt(next) }, `More ${kind.unit}`),
    );
  const next = async () => {
    if (from === null) return;
    const stretch = kind.rows(await run(kind.read(key, from, each), { db }), from, each);
    const names = stretch.rows.map(([name = '']) => name);
    const [left] = kind.ttls === undefined || names.length === 0 ? [] : await runAll([kind.ttls(key, names)], { db });
    if (left !== undefined && errorOf(left) === undefined)
      names.forEach((name, i) => left[i] >= 0 && ttls.set(shown(name), left[i]));
    from = stretch.next;
    rows = [...rows, ...stretch.rows];
    draw();
  };
  await next();
}

/** @param {number | undefined} ms */
const ttlText = (ms) => (ms === undefined ? 'none' : span(ms / 1000));
