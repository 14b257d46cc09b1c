// The command line page: completes and describes commands, and runs them as the user. Writes must be allowed first.
import { ask, errorOf, fieldsOf, LoggedOut, query, Refused, runAll, Unconfirmed } from './api.js';
import { confirmed, h, put } from './dom.js';
import { clipped } from './format.js';
import { form, submit } from './forms.js';
import { once } from './keys.js';
import { LATE_MS } from './refresh.js';
import { replyText, wordsOf } from './words.js';

/** @typedef {{ name: string, summary: string }} Known */

const PROPOSED_MAX = 8;
const LINES_KEPT = 50;
const REPLY_CHARS = 100_000;
const TRANSACTION = new Set(['multi', 'exec', 'discard', 'watch', 'unwatch']);
/** The command history. It survives switching to another page of the console. @type {string[]} */
const typed = [];
/** The lines and their replies, newest first. They survive too, so a late reply is not lost. */
const output = h(
  'div.output',
  { role: 'log', 'aria-label': 'Replies' },
  h('p.none', 'Replies appear here. Blocking commands, MONITOR and SUBSCRIBE need redis-cli.'),
);

/** The chosen database. It stays with the replies, which may show its SELECT. */
const db = h('input', { type: 'number', min: '0', value: '0', 'aria-label': 'Database', title: 'Database' });
/** True while a SELECT is under way: the database of the next line is not known yet. */
let isSelecting = false;

/** The known commands, fetched only once because the reply is long. @type {Known[]} */
let known = [];

/** @param {import('./app.js').App} app */
export function commands(app) {
  let place = typed.length;
  const proposals = h('div.proposals');
  const input = h('input.mono', {
    id: 'command',
    'aria-label': 'Command',
    placeholder: 'GET user:1',
    autocomplete: 'off',
    autocapitalize: 'none',
    spellcheck: false,
    enterkeyhint: 'send',
  });
  const mayWrite = h('input', { type: 'checkbox', id: 'may-write' });

  const propose = () => {
    const line = String(input['value']).trimStart().toUpperCase();
    const begins = known.filter(({ name }) => name.startsWith(line));
    // Keep the command's description visible while its arguments are typed.
    const whole = known
      .filter(({ name }) => line.startsWith(`${name} `))
      .sort((a, b) => b.name.length - a.name.length)
      .slice(0, 1);
    put(
      proposals,
      line === ''
        ? null
        : (begins.length > 0 ? begins : whole)
            .slice(0, PROPOSED_MAX)
            .map(({ name, summary }) =>
              h('button', { type: 'button', onclick: () => complete(name) }, h('b.mono', name), h('small', summary)),
            ),
    );
  };
  /** @param {string} name */
  const complete = (name) => {
    if (!String(input['value']).toUpperCase().startsWith(`${name} `)) input['value'] = `${name} `;
    input.focus();
    propose();
  };
  /** @param {KeyboardEvent} event */
  const pressed = (event) => {
    const first = proposals.querySelector('b')?.textContent;
    if (event.key === 'Tab' && !event.shiftKey && first && !String(input['value']).toUpperCase().startsWith(first)) {
      event.preventDefault();
      complete(first);
    } else if (event.key === 'ArrowUp' || event.key === 'ArrowDown') {
      event.preventDefault();
      place = Math.max(0, Math.min(typed.length, place + (event.key === 'ArrowUp' ? -1 : 1)));
      input['value'] = typed[place] ?? '';
      propose();
    }
  };
  input.addEventListener('input', propose);
  input.addEventListener('keydown', pressed);

  const send = async () => {
    const line = String(input['value']).trim();
    const words = wordsOf(line);
    if (line === '') return;
    const answer = addEntry(line);
    if (words === undefined)
      return answer('(error) A quote is not closed, or a word follows it without a space.', true);
    typed.push(line);
    typed.splice(0, typed.length - LINES_KEPT);
    place = typed.length;
    input['value'] = '';
    propose();
    try {
      const reply = await replyTo(words, mayWrite['checked']);
      answer(replyText(reply), errorOf(reply) !== undefined);
    } catch (error) {
      if (error instanceof LoggedOut) throw error;
      const { message } = /** @type {Error} */ (error);
      const needsTick = error instanceof Refused && app.who.mayWriteAny && / writes, /.test(message);
      answer(`(error) ${message}${needsTick ? ' Tick "allow writes" to run it.' : ''}`, true);
    }
  };

  return {
    node: h(
      'div.page',
      h('h1', 'Command line'),
      h(
        'section.card',
        form(
          app,
          'form.search',
          () => void app.attempt(send),
          input,
          h('label.check', 'db', db),
          app.who.mayWriteAny && h('label.check', mayWrite, 'allow writes'),
          submit('button.main', { id: 'run' }, 'Run'),
        ),
        proposals,
      ),
      output,
    ),
    update: once(async () => {
      input.focus({ preventScroll: true });
      if (known.length > 0 || !app.may('COMMAND DOCS')) return;
      const [docs] = await runAll([['COMMAND', 'DOCS']]);
      if (errorOf(docs) === undefined) known = knownOf(docs);
      propose();
    }),
  };
}

/** @param {import('./format.js').Bytes[]} words @param {boolean} write */
async function replyTo(words, write) {
  const name = String(words[0]).toLowerCase();
  if (TRANSACTION.has(name))
    throw new Refused('Each line runs by itself here: a transaction needs redis-cli, or a script.');
  if (name === 'select') return select(words);
  if (isSelecting) throw new Refused('Not sent: the SELECT before it has no reply yet.');
  const request = { commands: [words], db: db['valueAsNumber'], write };
  // Any line may change something, as CONFIG SET does without being a write. So each goes by `ask`, with an id.
  const { replies } = await ask('run', { ...request, confirmed: false }).catch(async (error) => {
    if (!(error instanceof Unconfirmed)) throw error;
    if (!(await confirmed('Run this command?', error.message, 'Run'))) throw new Refused('Cancelled: it has not run.');
    return ask('run', { ...request, confirmed: true });
  });
  return replies[0];
}

/** @param {import('./format.js').Bytes[]} words */
async function select([, number, ...rest]) {
  if (!/^\d+$/.test(String(number)) || rest.length > 0) throw new Refused('SELECT takes the number of a database.');
  isSelecting = true;
  const [reply] = (await query('select', { db: Number(number) }).finally(() => (isSelecting = false))).replies;
  if (errorOf(reply) === undefined) db['value'] = number;
  return reply;
}

/** Shows a line at once, and returns a function that puts its reply below it. @param {string} line */
function addEntry(line) {
  const reply = h('pre', '…');
  output.querySelector('.none')?.remove();
  output.prepend(h('div', h('b.mono', line), reply));
  while (output.childElementCount > LINES_KEPT) output.lastElementChild?.remove();
  const timer = setTimeout(() => put(reply, 'No answer yet. The command may still run.'), LATE_MS);
  return (/** @type {string} */ text, /** @type {boolean} */ isBad) => {
    clearTimeout(timer);
    reply.replaceWith(h(isBad ? 'pre.fault' : 'pre', clipped(text, REPLY_CHARS)));
  };
}

/** @param {any} docs @returns {Known[]} */
function knownOf(docs) {
  return Object.entries(fieldsOf(docs))
    .flatMap(([name, list]) => {
      const { summary, subcommands } = fieldsOf(list);
      return subcommands === undefined
        ? [{ name: name.toUpperCase().replace('|', ' '), summary: String(summary) }]
        : knownOf(subcommands);
    })
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}
