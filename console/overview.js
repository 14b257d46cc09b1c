// The overview page: members, leader, alerts, and charts of this node or all nodes for up to a week.
import { ask } from './api.js';
import { Chart } from './charts.js';
import { h, put, tiles } from './dom.js';
import { bytes, count, micros } from './format.js';
import { aligned, Samples } from './samples.js';
import { allShards } from './shards.js';

const RANGES = /** @type {const} */ ([
  ['15 min', 0],
  ['6 hours', 6],
  ['Day', 24],
  ['Week', 168],
]);
/** Length of the first range, which has the live samples. */
const LIVE_SECONDS = 15 * 60;
/** Interval at which a long range is read again. It gets a new point once a minute. */
const KEPT_EVERY_MS = 30_000;
const COLOURS = ['one', 'two', 'three', 'four', 'five', 'six', 'seven'];
/** @typedef {Record<string, number[]>} Fields */
/** @typedef {(fields: Fields) => (number | null)[]} Pick */

/** @param {string} name @returns {Pick} */
const field = (name) => (fields) => fields[name] ?? [];
/** Picks a field and treats 0 as missing, which leaves a gap in the line. @param {string} name @returns {Pick} */
const present = (name) => (fields) => (fields[name] ?? []).map((value) => (value === 0 ? null : value));
/** @type {Pick} */
const commands = (fields) => (fields['reads'] ?? []).map((reads, i) => reads + (fields['writes']?.[i] ?? 0));
/** @param {number} value */
const percent = (value) => `${Math.round(value * 100)} %`;

const ownCharts = () => [
  new Chart({
    title: 'Commands per second',
    text: count,
    lines: [
      { label: 'reads', colour: 'one', pick: field('reads'), fill: true },
      { label: 'writes', colour: 'two', pick: field('writes'), fill: true },
    ],
  }),
  new Chart({
    title: 'Latency, from request to reply',
    text: micros,
    log: true,
    lines: [
      { label: 'reads', colour: 'one', pick: present('readReplyUs') },
      { label: 'writes', colour: 'two', pick: present('writeReplyUs') },
      { label: 'p99', colour: 'three', pick: present('replyP99Us') },
    ],
  }),
  new Chart({
    title: 'Time within the node',
    text: micros,
    log: true,
    lines: [
      { label: 'command', colour: 'one', pick: present('meanUs') },
      { label: 'its p99', colour: 'three', pick: present('p99Us') },
      { label: 'log entry', colour: 'two', pick: present('writeUs') },
      { label: 'fsync', colour: 'four', pick: present('fsyncUs') },
    ],
  }),
  new Chart({
    title: 'Load',
    text: percent,
    top: 1,
    lines: [{ label: "of one thread's capacity", colour: 'one', pick: field('busy'), fill: true }],
  }),
  new Chart({
    title: 'Memory',
    text: bytes,
    binary: true,
    lines: [{ label: 'data', colour: 'one', pick: field('memoryBytes'), fill: true }],
  }),
  new Chart({
    title: 'Log on disk',
    text: bytes,
    binary: true,
    lines: [{ label: 'size', colour: 'one', pick: field('logBytes'), fill: true }],
  }),
  new Chart({
    title: 'Network, per second',
    text: bytes,
    binary: true,
    lines: [
      { label: 'in', colour: 'one', pick: field('inputBytes') },
      { label: 'out', colour: 'two', pick: field('outputBytes') },
    ],
  }),
  new Chart({ title: 'Clients', text: count, lines: [{ label: 'connected', colour: 'one', pick: field('clients') }] }),
];

/** Returns charts with one line per node. @param {readonly string[]} nodes */
function chartsOfAll(nodes) {
  /** @param {Pick} pick */
  const lines = (pick) =>
    nodes.map((name, i) => ({ label: name, colour: COLOURS[i % COLOURS.length] ?? 'one', pick, node: name }));
  return [
    new Chart({ title: 'Commands per second', text: count, lines: lines(commands) }),
    new Chart({ title: 'Latency, p99', text: micros, log: true, lines: lines(present('replyP99Us')) }),
    new Chart({ title: 'Load', text: percent, top: 1, lines: lines(field('busy')) }),
    new Chart({ title: 'Memory', text: bytes, binary: true, lines: lines(field('memoryBytes')) }),
    new Chart({ title: 'Log on disk', text: bytes, binary: true, lines: lines(field('logBytes')) }),
    new Chart({ title: 'Clients', text: count, lines: lines(field('clients')) }),
  ];
}

/**
 * Returns a group of buttons of which exactly one is selected.
 * @template Value @param {string} label @param {readonly (readonly [string, Value])[]}
 * values @param {(value: Value) => void} chosen
 */
function choice(label, values, chosen) {
  const node = h(
    'div.choice',
    { role: 'group', 'aria-label': label },
    values.map(([text, value], i) =>
      h(
        'button',
        {
          'aria-pressed': String(i === 0),
          onclick: (/** @type {Event} */ event) => {
            for (const button of node.children)
              button.setAttribute('aria-pressed', String(button === event.currentTarget));
            chosen(value);
          },
        },
        text,
      ),
    ),
  );
  return node;
}

/** @param {import('./app.js').App} app */
export function overview(app) {
  const { shard } = app.who;
  const database = h('div.page');
  const nodes = h('div.nodes');
  const alerts = h('div.alerts');
  const standby = h('p.dim.note');
  const tier = h('p.dim.note');
  const figures = h('div', { id: 'figures' });
  const note = h('p.dim.note');
  const place = h('div.charts');
  let [hours, isOfAll] = [0, false];
  /** @type {Chart[]} */
  let charts = [];
  /** The nodes that have a line in the charts; empty: the charts show only this node. */
  let drawn = '';
  /** The samples of the last minutes. The figures come from them in every range. */
  let live = new Samples();
  /** Time at which the long range was read. */
  let keptMs = -Infinity;
  let asked = 0;

  /** @param {string} names @param {() => Chart[]} make */
  const draw = (names, make) => {
    if (names === drawn && charts.length > 0) return;
    charts.forEach((chart) => chart.close());
    drawn = names;
    charts = make();
    put(
      place,
      charts.map(({ node }) => node),
    );
  };

  /** @param {Record<string, string>} query */
  const askSamples = async (query) => {
    const answer = await ask(`samples?${new URLSearchParams({ ...query, ...(isOfAll && { others: '' }) })}`);
    return { answers: { [app.who.node]: answer, ...answer.others }, missing: answer.missing ?? [] };
  };

  /** Loads the samples. Only the answers to the latest call are shown. */
  const load = async () => {
    const own = ++asked;
    const { answers, missing } = await askSamples({ since: String(live.since) });
    if (own !== asked) return;
    const byNode = live.add(answers);
    // A node that does not answer keeps its line, but its last sample is not current.
    showFigures(
      figures,
      Object.keys(answers).map((name) => [name, byNode[name]]),
      isOfAll ? missing : undefined,
      shard,
    );
    if (hours === 0) return showCharts(byNode);
    if (Date.now() - keptMs > KEPT_EVERY_MS) {
      const range = await askSamples({ hours: String(hours) });
      if (own !== asked) return;
      keptMs = Date.now();
      showCharts(new Samples().add(range.answers));
    }
  };

  /** @param {Record<string, Fields>} byNode */
  const showCharts = (byNode) => {
    const times = byNode[app.who.node]?.['time'] ?? [];
    const seconds = hours === 0 ? LIVE_SECONDS : hours * 3600;
    if (isOfAll) {
      const names = Object.keys(byNode).sort();
      draw(names.join(), () => chartsOfAll(names));
      for (const chart of charts)
        chart.show(times, seconds, ({ pick, node = '' }) =>
          aligned(times, byNode[node]?.['time'] ?? [], pick(byNode[node] ?? {})),
        );
    } else {
      draw('', ownCharts);
      for (const chart of charts) chart.show(times, seconds, ({ pick }) => pick(byNode[app.who.node] ?? {}));
    }
    const isKept = app.who.historyIsNotKept === '';
    note.textContent =
      hours === 0
        ? ''
        : times.length < 2
          ? 'The chart has one point per minute: the first ones appear soon.'
          : isKept
            ? ''
            : `This history is lost when the node restarts: ${app.who.historyIsNotKept}.`;
  };
  const again = () => {
    [live, keptMs] = [new Samples(), -Infinity];
    void app.attempt(load);
  };

  return {
    node: h(
      'div.page',
      alerts,
      shard === '' ? null : [database, h('h1.part', `Shard ${shard}`)],
      nodes,
      standby,
      tier,
      h(
        'div.bar',
        { hidden: !app.may('INFO') },
        choice(
          'Nodes shown',
          [
            ['This node', false],
            [shard === '' ? 'All nodes' : `All nodes of ${shard}`, true],
          ],
          (value) => {
            isOfAll = value;
            again();
          },
        ),
        choice('Time range', RANGES, (value) => {
          hours = value;
          again();
        }),
      ),
      figures,
      note,
      place,
    ),
    /** Runs every two seconds. */
    update: async () => {
      showNodes(nodes, app);
      if (shard !== '') put(database, allShards(app));
      standby.textContent = standbyText(app.info);
      tier.textContent = tierText(app.info);
      put(
        alerts,
        app.alerts.map(({ kind, text, advice }) => h('p', h(`i.dot.${kind}`), `${text}. ${advice}.`)),
      );
      if (app.may('INFO')) await load();
    },
    close: () => charts.forEach((chart) => chart.close()),
  };
}

/** Returns where this node keeps the data; empty without a tier. @param {Record<string, string>} info */
function tierText(info) {
  if (info['tier_memory_bytes'] === undefined) return '';
  /** @param {string} name */
  const size = (name) => bytes(Number(info[`tier_${name}_bytes`]));
  return `Tier: ${size('resident')} in memory, ${size('cold')} cold. Its file takes ${size('file')} of ${size('capacity')}`;
}

/** Returns how this cluster stands towards others; empty if it has none. @param {Record<string, string>} info */
function standbyText(info) {
  const { follow_primary: primary, follow_lag_seconds: seconds, follow_lag_entries: entries } = info;
  if (primary === undefined) {
    const standbys = Number(info['follow_followers'] ?? 0);
    return standbys === 0 ? '' : `Primary with ${standbys} ${standbys === 1 ? 'standby' : 'standbys'}`;
  }
  if (seconds === undefined) return `The primary is at ${primary}`;
  return `Standby of the primary at ${primary}: ${count(Number(seconds))} s and ${count(Number(entries))} entries behind`;
}

/**
 * Shows the newest figures, and says whose they are.
 * @param {HTMLElement} place @param {[name: string, fields: Fields][]} nodes those that have answered
 * @param {string[] | undefined} missing the other members; undefined: only this node was asked @param {string} shard
 */
function showFigures(place, nodes, missing, shard) {
  const where = shard === '' ? '' : ` in ${shard}`;
  const [summed, highest] = missing === undefined ? ['', ''] : [', total', ', highest'];
  /** @param {string} name */
  const newest = (name) => nodes.map(([, fields]) => fields[name]?.at(-1) ?? 0);
  /** @param {string} name */
  const sum = (name) => newest(name).reduce((all, value) => all + value, 0);
  /** @param {string} name */
  const most = (name) => newest(name).reduce((all, value) => Math.max(all, value), 0);
  const names = nodes.map(([name]) => name).sort();
  put(
    place,
    h(
      'div.tiles',
      tiles([
        [`commands / s${summed}`, count(sum('reads') + sum('writes'))],
        [`p99 latency${highest}`, micros(most('replyP99Us'))],
        // Every node has all keys.
        [`keys${where}`, count(most('keys'))],
        [`memory${where}${highest}`, bytes(most('memoryBytes'))],
        [`clients${summed}`, count(sum('clients'))],
        [`load${highest}`, percent(most('busy'))],
      ]),
    ),
    h(
      'small',
      `Now, on ${names.join(', ')}.`,
      missing?.length ? h('span.warn', ` Missing: ${missing.join(', ')}.`) : null,
    ),
  );
}

/** @param {HTMLElement} place @param {import('./app.js').App} app */
function showNodes(place, app) {
  const { status, statusError } = app;
  if (status === undefined) {
    put(place, h('p.none', statusError ?? ''));
    return;
  }
  put(
    place,
    status.members.map((member) => {
      const isHere = member['name'] === status.node;
      const leads = member['name'] === status.leader;
      const { isUp, isSick, hasData, text } = app.stateOf(member);
      return h(
        isHere ? 'a.node.here' : 'a.node',
        // A witness has no console.
        { href: isHere || !hasData ? '#members' : app.consoleOf(member) },
        h(`i.dot.${isUp && !isSick ? 'good' : 'bad'}`),
        h('span', h('b', member['name']), h('small', `${member['host']}:${member['client-port']}`)),
        h(leads ? 'em.leads' : 'em', isHere ? `${text} · this node` : text),
      );
    }),
  );
}
