// The command line page: completes and describes commands, and runs them as the user. Writes must be allowed first.
import { errorOf, fieldsOf, Refused, runAll } from './api.js';
import { h, put } from './dom.js';
import { clipped } from './format.js';
import { once } from './keys.js';
import { replyText, wordsOf } from './words.js';

/** @typedef {{ name: string, summary: string }} Known */

const PROPOSED_MAX = 8;
const LINES_KEPT = 50;
const REPLY_CHARS = 100_000;
const TRANSACTION = new Set(['multi', 'exec', 'discard', 'watch', 'unwatch']);
/** The command history. It survives switching to another page of the console. @type {string[]} */
const typed = [];

/** The known commands, fetched only once because the reply is long. @type {Known[]} */
let known = [];

/** @param {import('./app.js').App} app */
export function commands(app) {
  let place = typed.length;
  const output = h(
    'div.output',
    { role: 'log', 'aria-label': 'Replies' },
    h('p.none', 'Replies appear here. Blocking commands, MONITOR and SUBSCRIBE need redis-cli.'),
  );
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
  const db = h('input', { type: 'number', min: '0', value: '0', 'aria-label': 'Database', title: 'Database' });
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
    if (words === undefined)
      return answer(line, '(error) A quote is not closed, or a word follows it without a space.', true);
    typed.push(line);
    typed.splice(0, typed.length - LINES_KEPT);
    place = typed.length;
    input['value'] = '';
    propose();
    const name = String(words[0]).toLowerCase();
    if (TRANSACTION.has(name))
      return answer(line, '(error) Each line runs by itself here: a transaction needs redis-cli, or a script.', true);
    if (name === 'select' && /^\d+$/.test(String(words[1]))) {
      db['value'] = words[1];
      return answer(line, 'OK', false);
    }
    try {
      const [reply] = await runAll([words], { db: Number(db['value']), write: mayWrite['checked'] });
      answer(line, replyText(reply), errorOf(reply) !== undefined);
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      answer(
        line,
        `(error) ${error.message}${app.mayWrite && / writes, /.test(error.message) ? ' Tick "allow writes" to run it.' : ''}`,
        true,
      );
    }
  };
  /** @param {string} line @param {string} text @param {boolean} isBad */
  const answer = (line, text, isBad) => {
    output.querySelector('.none')?.remove();
    output.prepend(h('div', h('b.mono', line), h(isBad ? 'pre.fault' : 'pre', clipped(text, REPLY_CHARS))));
    while (output.childElementCount > LINES_KEPT) output.lastElementChild?.remove();
  };

  return {
    node: h(
      'div.page',
      h('h1', 'Command line'),
      h(
        'section.card',
        h(
          'form.search',
          {
            onsubmit: (/** @type {Event} */ event) => {
              event.preventDefault();
              void app.attempt(send);
            },
          },
          input,
          h('label.check', 'db', db),
          app.mayWrite && h('label.check', mayWrite, 'allow writes'),
          h('button.main', { type: 'submit', id: 'run' }, 'Run'),
        ),
        proposals,
      ),
      output,
    ),
    update: once(async () => {
      input.focus({ preventScroll: true });
      if (known.length > 0) return;
      const [docs] = await runAll([['COMMAND', 'DOCS']]);
      if (errorOf(docs) === undefined) known = knownOf(docs);
      propose();
    }),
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
