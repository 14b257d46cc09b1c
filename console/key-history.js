// The history of one key, from the archive. The value before a change can be shown, or brought back.
import { ask, query, run } from './api.js';
import { DOCUMENT } from './document.js';
import { card, confirmed, h, put, table, toast } from './dom.js';
import { moment, shown, some } from './format.js';
import { button, choice, field, optionalTtlIn, ttlField } from './forms.js';
import { cell } from './rows.js';
import { jsonSwitch } from './text.js';
import { entryText, KINDS } from './values.js';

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

/** @typedef {import('./app.js').App} App */
/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {import('./key.js').Place} Place */
/** @typedef {{ time: string, index: number, cause: string, command: string, after: string, sender: string }} Change */
/**
 * As in src/server/console/key-history.ts.
 * @typedef {{ type: string, summary: string, elements: Bytes[][], isWhole: boolean }} Past
 */
/** @typedef {{ back: () => Promise<unknown>, made: (at: Place, maker: Element) => Promise<void> }} Events */

/** Returns the commands by whose rights the node lets a user see a key's past, and restore it. @param {Bytes} key */
export const historyRights = (key) => ({
  see: { commands: [['DUMP', key]] },
  restore: { commands: [['RESTORE', key, 0, '']] },
});

export class HistoryView {
  node;
  #app;
  #at;
  #mayRestore;
  #events;
  #status = h('div', { id: 'replay', role: 'status' });
  #past = h('div.content.past', { id: 'past', tabIndex: -1, hidden: true });
  #list = h('div', { id: 'changes' });
  #name = field('Under another name', { id: 'back-as' });
  #ttl = ttlField('New TTL, seconds; 0: none', { id: 'back-ttl', min: '0' });

  /** @param {App} app @param {Place} at @param {boolean} mayRestore @param {Events} events */
  constructor(app, at, mayRestore, events) {
    this.#app = app;
    this.#at = at;
    this.#mayRestore = mayRestore;
    this.#events = events;
    const labels = RANGES.map(([label]) => label);
    this.node = card(
      `History of ${shown(at.key)}`,
      [button(app, 'button.small', {}, 'Present value', events.back)],
      choice(app, 'Range', labels, 0, (i) => this.load(RANGES[i][1])),
      this.#status,
      this.#past,
      this.#list,
    );
  }

  /** Lists the changes of the last `ms`. @param {number} [ms] */
  async load(ms = HOUR_MS) {
    const question = { ...this.#at, fromMs: Math.max(0, Date.now() - ms) };
    /** @type {{ changes: Change[], more: number, endsMs?: number }} */
    const { changes, more, endsMs } = await this.#replay(query('key-history', question, REPLAY_MS_MAX));
    const rows = changes.map((change, i) => [
      h('span', { title: `${change.time}, entry ${change.index}` }, moment(Date.parse(change.time))),
      cell(commandText(change)),
      cell(change.after),
      change.sender,
      // The archive has states only between entries.
      changes[i + 1]?.index !== change.index &&
        h(
          'div.actions.stacked',
          button(this.#app, 'button.small', {}, 'Value before', () => this.#showBefore(change)),
          this.#mayRestore && button(this.#app, 'button.small', {}, 'Bring back', () => this.#bringBack(change)),
        ),
    ]);
    const isOffered = this.#mayRestore && rows.length > 0;
    put(
      this.#list,
      endsMs === undefined ? null : h('p.dim', `The archive ends at ${moment(endsMs)}: later changes are missing.`),
      isOffered && h('p.dim', '"Bring back" restores the value from before that change.'),
      isOffered && h('div.actions.edit', this.#name, this.#ttl),
      table(['Time', 'Change', 'Afterwards', 'By', ''], rows, 'The archive has no change of this key in that time.'),
      more === 0 ? null : h('p.dim', `holdfast log query also shows the ${some(more, 'changes')} before these.`),
    );
  }

  /** @param {Change} change */
  async #showBefore({ index, time }) {
    /** @type {Past} */
    const past = await this.#replay(query('past-value', { ...this.#at, index: index - 1 }, REPLAY_MS_MAX));
    put(
      this.#past,
      h('h2', `Before ${moment(Date.parse(time))}`),
      h('p.dim', past.type === 'none' ? 'The key did not exist.' : past.summary),
      pastValue(this.#app, past),
      !past.isWhole && h('p.dim', `This is only the beginning. holdfast key show --at ${index - 1} shows more.`),
    );
    this.#past.hidden = false;
    this.#past.focus();
  }

  /** @param {Change} change */
  async #bringBack({ index, time }) {
    const { db, key } = this.#at;
    const ttl = optionalTtlIn(this.#ttl);
    const as = this.#name['value'] === '' ? key : this.#name['value'];
    const replace = (await run(['EXISTS', as], { db })) === 1;
    const text = `${shown(as)} gets the value from before ${moment(Date.parse(time))}.`;
    const isSure = replace
      ? await confirmed('Replace the present value?', text, 'Replace')
      : await confirmed('Bring this key back?', text, 'Bring back');
    if (!isSure) return;
    const question = { db, key, as, index: index - 1, replace, ttl };
    const { expiredFields } = await this.#replay(ask('bring-back', question, REPLAY_MS_MAX));
    toast(`Brought back${expiredFields > 0 ? `, without ${some(expiredFields, 'fields')} that expired` : ''}.`);
    await this.#events.made({ db, key: as }, this.node);
  }

  /** Shows the progress of a replay of the archive until its answer is there. @param {Promise<any>} answer */
  async #replay(answer) {
    const [bar, text] = [h('progress'), h('span.dim', 'Starting…')];
    const stop = button(this.#app, 'button.small', {}, 'Stop', () => ask('replay-stop', {}));
    const view = h('div', bar, h('div.actions', text, stop));
    this.#status.append(view);
    view.scrollIntoView({ block: 'nearest' });
    const check = async () => {
      const { phase, done, total } = await ask('replay');
      text.textContent = PHASES[phase] ?? text.textContent;
      if (phase === 'waiting' || !(total > 0)) bar.removeAttribute('value');
      else bar['value'] = done / total;
    };
    const timer = setInterval(() => void this.#app.attempt(check), PROGRESS_EVERY_MS);
    try {
      return await answer;
    } finally {
      clearInterval(timer);
      view.remove();
    }
  }
}

/** @param {App} app @param {Past} past @returns {import('./dom.js').Child[]} */
function pastValue(app, { elements, isWhole, type }) {
  const kind = KINDS[type];
  if (kind !== undefined) {
    const rows = elements.map((parts, i) => columnsOf(type, parts, i).map(cell));
    return [table(kind.heads, rows)];
  }
  if (type !== 'string' && type !== DOCUMENT) return [];
  const pre = h('pre', shown(elements[0]?.[0]));
  return [isWhole && jsonSwitch(app, pre), pre];
}

/**
 * Arranges the parts of a past element as the columns of its type.
 * @param {string} type @param {Bytes[]} parts @param {number} index
 */
function columnsOf(type, parts, index) {
  if (type === 'list') return [String(index), ...parts];
  if (type === 'stream') return [parts[0], entryText(parts.slice(1))];
  return type === 'zset' ? parts.toReversed() : parts;
}

/** Names the client's command too, if it was another. @param {Change} change */
function commandText({ cause, command }) {
  if (command === '') return cause;
  return command.toUpperCase().split(' ', 1)[0] === cause ? command : `${command} (${cause})`;
}
