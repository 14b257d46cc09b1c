// The history of one key, from the archive, with a way to bring back the value before a change.
import { ask, run } from './api.js';
import { card, confirmed, h, put, table, toast } from './dom.js';
import { moment, shown, some } from './format.js';

const HOUR_MS = 3_600_000;
const RANGES = /** @type {const} */ ([
  ['Last hour', HOUR_MS],
  ['Last day', 24 * HOUR_MS],
  ['Whole archive', Infinity],
]);
const REPLAY_MS_MAX = 6 * HOUR_MS;
const PROGRESS_EVERY_MS = 500;
/** @type {Record<string, string>} */
const PHASES = {
  waiting: 'Waiting for the archive to get the latest writes…',
  loading: 'Loading a snapshot…',
  replaying: 'Replaying the log…',
};

/** @typedef {{ time: string, index: number, cause: string, command: string, after: string, sender: string }} Change */

/**
 * @param {import('./app.js').App} app @param {HTMLElement} place @param {import('./key.js').Place} at
 * @param {(at: import('./key.js').Place) => Promise<void>} open shows a key @param {() => void} changed
 */
export async function showHistory(app, place, at, open, changed) {
  const status = h('div', { id: 'replay', role: 'status' });
  const list = h('div', { id: 'changes' });
  const name = h('input', { id: 'back-as', placeholder: 'Under another name', 'aria-label': 'Under another name' });
  const ttl = h('input', { id: 'back-ttl', type: 'number', min: '0', placeholder: 'New TTL, seconds; 0: none' });
  ttl.setAttribute('aria-label', 'New TTL, seconds');

  /** @param {Change} change */
  const bringBack = async ({ index, time }) => {
    const as = name['value'] === '' ? at.key : name['value'];
    const replace = (await run(['EXISTS', as], { db: at.db })) === 1;
    const text = `${shown(as)} gets the value from before ${moment(Date.parse(time))}.`;
    const isSure = replace
      ? await confirmed('Replace the present value?', text, 'Replace')
      : await confirmed('Bring this key back?', text, 'Bring back');
    if (!isSure) return;
    const seconds = ttl['value'] === '' ? undefined : Number(ttl['value']);
    const question = { ...at, as, index: index - 1, replace, ttl: seconds };
    const { expiredFields } = await replay(app, status, 'bring-back', question);
    changed();
    if (status.isConnected) await open({ db: at.db, key: as });
    toast(`Brought back${expiredFields > 0 ? `, without ${some(expiredFields, 'fields')} that expired` : ''}.`);
  };

  /** @param {number} ms */
  const load = async (ms) => {
    /** @type {{ changes: Change[], more: number, endsMs?: number }} */
    const { changes, more, endsMs } = await replay(app, status, 'key-history', {
      ...at,
      fromMs: Math.max(0, Date.now() - ms),
    });
    RANGES.forEach(([, each], i) => ranges.children[i]?.setAttribute('aria-pressed', String(each === ms)));
    const rows = changes.map((change, i) => [
      h('span', { title: `${change.time}, entry ${change.index}` }, moment(Date.parse(change.time))),
      h('span.cell.mono', commandText(change)),
      h('span.cell.mono', change.after),
      change.sender,
      // The archive has states only between entries.
      !app.mayWrite || changes[i + 1]?.index === change.index
        ? null
        : h('button.small.nowrap', { onclick: () => app.attempt(() => bringBack(change)) }, 'Bring back'),
    ]);
    const isOffered = app.mayWrite && rows.length > 0;
    put(
      list,
      endsMs === undefined ? null : h('p.dim', `The archive ends at ${moment(endsMs)}: later changes are missing.`),
      isOffered && h('p.dim', '"Bring back" restores the value from before that change.'),
      isOffered && h('div.actions.edit', name, ttl),
      table(['Time', 'Change', 'Afterwards', 'By', ''], rows, 'The archive has no change of this key in that time.'),
      more === 0 ? null : h('p.dim', `holdfast log query also shows the ${some(more, 'changes')} before these.`),
    );
  };

  const ranges = h(
    'div.choice',
    { role: 'group', 'aria-label': 'Range' },
    RANGES.map(([label, ms]) => h('button', { onclick: () => app.attempt(() => load(ms)) }, label)),
  );
  const back = h('button.small', { onclick: () => app.attempt(() => open(at)) }, 'Present value');
  put(place, card(`History of ${shown(at.key)}`, [back], ranges, status, list));
  await load(HOUR_MS);
}

/** Names the client's command too, if it was another. @param {Change} change */
function commandText({ cause, command }) {
  if (command === '') return cause;
  return command.toUpperCase().split(' ', 1)[0] === cause ? command : `${command} (${cause})`;
}

/**
 * Asks a question that makes the node replay its archive, and shows the progress meanwhile.
 * @param {import('./app.js').App} app @param {HTMLElement} status @param {string} name @param {object} question
 */
async function replay(app, status, name, question) {
  const [bar, text] = [h('progress'), h('span.dim', 'Starting…')];
  const stop = h('button.small', { onclick: () => app.attempt(() => ask('replay-stop', {})) }, 'Stop');
  const view = h('div', bar, h('div.actions', text, stop));
  status.append(view);
  const check = async () => {
    const { phase, done, total } = await ask('replay');
    text.textContent = PHASES[phase] ?? text.textContent;
    if (phase === 'waiting' || !(total > 0)) bar.removeAttribute('value');
    else bar['value'] = done / total;
  };
  const timer = setInterval(() => void app.attempt(check), PROGRESS_EVERY_MS);
  try {
    return await ask(name, question, REPLAY_MS_MAX);
  } finally {
    clearInterval(timer);
    view.remove();
  }
}
