// The clients page: lists the connections of all nodes, and kills one on request.
import { ask, run } from './api.js';
import { card, confirmed, h, put, table, toast } from './dom.js';
import { bytes, some, span } from './format.js';
import { once } from './keys.js';
import { refresher } from './refresh.js';

const SHOWN_MAX = 200;

/** @param {import('./app.js').App} app */
export function clients(app) {
  /** @type {Record<string, string>[]} */
  let all = [];
  /** Members whose clients are not shown. @type {string[]} */
  let missing = [];
  const list = h('div');
  const filter = h('input', {
    type: 'search',
    placeholder: 'Find: address, name, user, node, command…',
    'aria-label': 'Find a client',
    autocapitalize: 'none',
    oninput: () => show(),
  });

  const { load, node: refresh } = refresher(app, async () => {
    const answer = await ask('clients');
    all = answer.nodes.flatMap(clientsOf);
    missing = answer.missing;
    show();
  });
  const show = () => {
    const wanted = filter['value'].trim().toLowerCase();
    const found = all
      .filter((one) =>
        `${one['addr']} ${one['name']} ${one['user']} ${one['node']} ${one['cmd']}`.toLowerCase().includes(wanted),
      )
      .sort((a, b) => Number(a['idle']) - Number(b['idle']));
    put(
      list,
      missing.length === 0
        ? null
        : h('p.warn', `Missing: ${missing.join(', ')}. A node must answer, and run this release.`),
      table(
        ['Client', 'Node', 'User', 'Last command', 'Idle', 'Connected', 'Memory', ''],
        found
          .slice(0, SHOWN_MAX)
          .map((one) => [
            h('div', h('b', one['name'] || `id ${one['id']}`), h('small.mono', one['addr'])),
            one['node'],
            one['user'],
            h('span.mono', `${String(one['cmd']).replace('|', ' ')}${one['db'] === '0' ? '' : ` in db ${one['db']}`}`),
            h('span.nowrap', span(Number(one['idle']))),
            h('span.nowrap', span(Number(one['age']))),
            h('span.nowrap', bytes(Number(one['tot-mem']))),
            app.may('CLIENT KILL') &&
              h(
                'button.small.danger',
                { 'aria-label': `Close the connection of ${one['addr']}`, onclick: () => kill(one) },
                'Kill',
              ),
          ]),
        'No client matches.',
      ),
      found.length <= SHOWN_MAX
        ? null
        : h('p.dim', `${some(found.length - SHOWN_MAX, 'clients')} more: narrow the search to see them.`),
    );
  };
  /** @param {Record<string, string>} one */
  const kill = async (one) => {
    if (
      !(await confirmed(
        'Close this connection?',
        `${one['name'] || 'The client'} at ${one['addr']} may connect again at once.`,
        'Kill',
      ))
    )
      return;
    await app.attempt(async () => {
      const ended = await run(['CLIENT', 'KILL', 'ID', one['id'] ?? ''], { write: true });
      toast(ended === 0 ? 'That connection had already ended.' : 'Ended.');
      await load();
    });
  };
  return {
    node: h('div.page', h('h1', 'Clients'), filter, card('Clients of all nodes', [refresh], list)),
    update: once(load),
  };
}

/** @param {{ node: string, lines: string[] }} list @returns {Record<string, string>[]} */
const clientsOf = ({ node, lines }) =>
  lines.map((line) => ({
    ...Object.fromEntries(Array.from(line.matchAll(/([\w-]+)=(\S*)/g), ([, name, value]) => [name, value])),
    node,
  }));
