// The indexes page: lists the search indexes with their state, and opens one for queries.
import { errorOf, fieldsOf, run, runAll } from './api.js';
import { card, h, put, table } from './dom.js';
import { short, shown } from './format.js';
import { linkOf } from './links.js';
import { linkedQuery, queryCard, queryLink } from './query.js';
import { readAt } from './refresh.js';

/** @typedef {import('./app.js').App} App */
/** @typedef {import('./format.js').Bytes} Bytes */
/** @typedef {{ name: Bytes, identifier: Bytes, type: string, options: string }} Field */
/**
 * @typedef {{ keyType: string, prefixes: Bytes[], fields: Field[], documents: number, failures: number,
 * lastFailure: { key: Bytes, reason: Bytes } }} Info
 */
/**
 * An index has `info` if it is ready, and `problem` if it is not. `isSettled`: asking again would change nothing.
 * @typedef {{ name: Bytes, info?: Info, problem?: string, isSettled?: boolean }} Index
 */

/** Longest wait for an index that is being filled. All other commands of the login wait behind it. */
const PROBE_MS = 1000;
/** Time after which an update leaves the remaining indexes to the next one. */
const UPDATE_MS = 1500;

/** @param {App} app */
export function indexes(app) {
  const chosen = linkedQuery(location.hash).index;
  /** @type {Index[]} */
  let all = [];
  /**
   * Indexes to ask about, in turn. Each question is a search on all shards, so a ready index waits for Refresh.
   * @type {Index[]}
   */
  let unsettled = [];
  let isListed = false;
  let isUpdating = false;
  const list = h('div', { id: 'indexes' });
  const opened = h('div.page');
  const time = readAt();
  const failures = app.who.shard === '' ? 'Failures' : `Failures in ${app.who.shard}`;

  const draw = () =>
    put(
      list,
      table(['Index', 'Keys', 'Documents', failures, 'State'], all.map(rowOf), 'No index is defined: see FT.CREATE.'),
    );
  /** @param {Index} index */
  const open = ({ name, info, problem }) =>
    put(
      opened,
      info === undefined
        ? h('p.fault', { role: 'alert' }, problem)
        : [queryCard(app, name, info, linkedQuery(location.hash)), definitionCard(app, info)],
    );
  const readNames = async () => {
    /** @type {Bytes[]} */
    const names = await run(['FT._LIST']);
    isListed = true;
    time.renew();
    all = names.map((name) => ({ name })).sort((a, b) => shown(a.name).localeCompare(shown(b.name)));
    const first = all.filter(({ name }) => shown(name) === chosen);
    if (chosen !== '' && first.length === 0) open({ name: chosen, problem: `There is no index ${chosen}.` });
    unsettled = [...new Set([...first, ...all])];
    draw();
  };
  const readStates = async () => {
    const untilMs = Date.now() + UPDATE_MS;
    for (const index of unsettled) {
      if (Date.now() > untilMs) return;
      Object.assign(index, await stateOf(index.name));
      unsettled = [...unsettled.slice(1), ...(index.isSettled ? [] : [index])];
      if (shown(index.name) === chosen) open(index);
      draw();
    }
  };
  const update = async () => {
    if (isUpdating) return;
    isUpdating = true;
    try {
      if (!isListed) await readNames();
      await readStates();
    } finally {
      isUpdating = false;
    }
  };
  const refresh = () => {
    isListed = false;
    void app.attempt(update);
  };
  return {
    node: h(
      'div.page',
      h('h1', 'Indexes'),
      card(
        'Search indexes',
        [h('div.actions', time.node, h('button.small', { id: 'refresh', onclick: refresh }, 'Refresh'))],
        list,
      ),
      opened,
    ),
    update,
  };
}

/** @param {Bytes} name @returns {Promise<Omit<Index, 'name'>>} */
async function stateOf(name) {
  // FT.INFO waits for a fill, and takes no TIMEOUT. A search does, and one for a rare word costs little.
  let [reply] = await runAll([['FT.SEARCH', name, 'holdfastconsole', 'LIMIT', 0, 0, 'TIMEOUT', PROBE_MS]]);
  if (errorOf(reply) === undefined) [reply] = await runAll([['FT.INFO', name]]);
  const problem = errorOf(reply);
  if (problem === undefined) return { info: infoFrom(reply), isSettled: true };
  const late = 'no answer in time (the node is busy, or another shard is down or still filling the index)';
  // Each refusal adds an entry to ACL LOG.
  return { problem: problem.replace('Timeout limit was reached', late), isSettled: reply.error.startsWith('NOPERM') };
}

/** @param {any} reply of FT.INFO @returns {Info} */
function infoFrom(reply) {
  const info = fieldsOf(reply);
  const definition = fieldsOf(info['index_definition']);
  const errors = fieldsOf(info['Index Errors']);
  return {
    keyType: definition['key_type'],
    prefixes: definition['prefixes'],
    fields: info['attributes'].map((/** @type {any[]} */ [, identifier, , name, , type, ...options]) => ({
      name,
      identifier,
      type,
      options: options.map(shown).join(' '),
    })),
    documents: info['num_docs'],
    failures: errors['indexing failures'],
    lastFailure: { key: errors['last indexing error key'], reason: errors['last indexing error'] },
  };
}

/** @param {Index} index */
const rowOf = ({ name, info, problem }) => [
  h('a.mono', { href: queryLink({ index: shown(name) }) }, short(name)),
  info && h('span.mono', `${info.keyType} ${short(info.prefixes.map((prefix) => `${shown(prefix)}*`).join(' '))}`),
  info?.documents.toLocaleString('en-US'),
  info && h(info.failures === 0 ? 'span' : 'span.warn', info.failures.toLocaleString('en-US')),
  info === undefined ? h('span.warn', problem ?? '…') : h('span.state', h('i.dot.good'), 'ready'),
];

/** @param {App} app @param {Info} info */
const definitionCard = (app, { fields, failures, lastFailure: { key, reason } }) =>
  card(
    'Fields',
    table(
      ['Field', 'Read from', 'Type', 'Options'],
      fields.map((field) => [
        h('span.mono', short(field.name)),
        h('span.mono', short(field.identifier)),
        field.type,
        field.options,
      ]),
    ),
    failures > 0 &&
      h(
        'p.warn',
        { id: 'failure' },
        `Searches miss the keys that could not be indexed. The last${app.who.shard === '' ? '' : ' in this shard'} was `,
        h('a.mono', { href: linkOf(0, key) }, short(key)),
        `: ${short(reason)}`,
      ),
  );
