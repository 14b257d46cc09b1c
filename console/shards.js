// The shards page, and the summary of all shards on the overview. The frame fetches the reports.
import { card, h, meter, put, table, tiles } from './dom.js';
import { bytes, count } from './format.js';
import {
  inService,
  outsiderText,
  rangesText,
  servedSlots,
  slotCount,
  SLOTS,
  slotsText,
  stateOfShard,
} from './shard-facts.js';

/** @typedef {import('./app.js').App} App */
/** @typedef {import('./shard-facts.js').Report} Report */
/** @typedef {import('./shard-facts.js').Range} Range */

const COLOURS = ['one', 'two', 'three', 'four', 'five', 'six', 'seven'];

/** @param {readonly Report[]} reports @param {string} name */
function colourOf(reports, name) {
  const place = reports.findIndex((report) => report.name === name);
  return `var(--${place < 0 ? 'dim' : COLOURS[place % COLOURS.length]})`;
}

/** Returns a shard's name with its colour in the map. @param {readonly Report[]} reports @param {string} name */
function tagOf(reports, name) {
  const swatch = h('i');
  swatch.style.background = colourOf(reports, name);
  return h('span.shard', swatch, h('b', name));
}

/** Draws all slots from left to right, each in the colour of its shard. @param {readonly Report[]} reports */
function slotMap(reports) {
  /** @param {string} kind @param {readonly Range[]} ranges @param {string} colour @param {string} title */
  const pieces = (kind, ranges, colour, title) =>
    ranges.map(([first, last]) => {
      const piece = h(`i.${kind}`, { title: `${rangesText([[first, last]])}: ${title}` });
      piece.style.left = `${(100 * first) / SLOTS}%`;
      piece.style.width = `${(100 * (last - first + 1)) / SLOTS}%`;
      piece.style.color = colour;
      return piece;
    });
  const shards = inService(reports);
  const hasMoves = shards.some(({ moves = [] }) => moves.length > 0);
  const hasFaults = servedSlots(reports) < SLOTS;
  return h(
    'div.slots',
    h(
      'div.map',
      { role: 'img', 'aria-label': 'The slots of each shard' },
      shards.flatMap(({ name, slots }) => pieces('owned', slots, colourOf(reports, name), name)),
      shards.flatMap(({ name, moves = [] }) =>
        moves.flatMap(({ to, slots }) => pieces('moving', slots, colourOf(reports, to), `from ${name} to ${to}`)),
      ),
      shards.flatMap(({ name, leader, slots, closed = [] }) =>
        pieces('closed', leader === 0 ? slots : closed, 'var(--panel)', `${name}, not served`),
      ),
    ),
    h(
      'div.key',
      shards.map(({ name }) => tagOf(reports, name)),
      hasMoves ? h('small', 'striped: moving to the shard of that colour') : null,
      hasFaults ? h('small', 'pale or empty: not served') : null,
    ),
  );
}

/** @param {readonly Report[]} reports */
function totals(reports) {
  const shards = inService(reports);
  /** @param {(report: Report) => number} of */
  const sum = (of) => shards.reduce((all, report) => all + of(report), 0);
  const moving = sum(({ moves = [] }) => slotCount(moves.flatMap(({ slots }) => slots)));
  return tiles([
    [shards.length === 1 ? 'shard' : 'shards', String(shards.length)],
    ['keys in all shards', count(sum(({ keys }) => keys))],
    ['memory in all shards', bytes(sum(({ usedBytes }) => usedBytes))],
    ['of 16,384 slots served', servedSlots(reports).toLocaleString('en-US')],
    ['slots to move', moving.toLocaleString('en-US')],
  ]);
}

/** Returns the figures of the whole database, or why there are none. @param {App} app */
export function allShards({ shards: reports, shardsError }) {
  if (reports.length === 0) return [h('p.none', shardsError ?? '')];
  if (inService(reports).length < reports.length) return [h('p.none', 'This cluster does not serve as a shard.')];
  return [h('div.tiles', totals(reports)), h('section.card', slotMap(reports))];
}

/** @param {App} app @param {Report} report @param {number} mostBytes */
function rowOf(app, report, mostBytes) {
  const { name, slots, keys, usedBytes, members, leader } = report;
  const { kind, word } = stateOfShard(report);
  return [
    h('div', tagOf(app.shards, name), name === app.who.shard ? h('small', 'this shard') : null),
    h('span.state', h(`i.dot.${kind}`), word),
    h('div', h('span.number', slotCount(slots).toLocaleString('en-US')), h('small', rangesText(slots))),
    h('span.number', count(keys)),
    meter(usedBytes / mostBytes, bytes(usedBytes)),
    h(
      'div.peers',
      members.map((member) => {
        // The members' states are as old as the last answer of a leader.
        const note = member.id === leader ? 'leads' : { fail: 'down', loading: 'joining' }[member.health];
        const title = `${member.host}:${member.plainPort || member.tlsPort}`;
        const link = h('a', { href: app.consoleOfShardMember(member), title }, member.name);
        return h('span', link, leader === 0 || note === undefined ? null : h('em', ` ${note}`));
      }),
    ),
  ];
}

/** Returns the state of a shard's present move. @param {readonly Report[]} reports @param {string[]} names of both shards */
function waitOf(reports, names) {
  const silent = names.find((name) => !reports.some((report) => report.name === name && report.leader !== 0));
  return silent === undefined ? 'under way' : `waits for ${silent}`;
}

/** @param {App} app @param {Report} report */
const outsiderRow = (app, report) => [
  h('b', report.name),
  h('a.mono', { href: app.consoleOfShard(report, '#shards') }, report.clusterId),
  report.standing === undefined && app.shards.some(({ standing }) => standing === 'copy')
    ? 'runs beside this copy'
    : outsiderText(report),
];

/** @param {readonly Report[]} reports */
const moveRows = (reports) =>
  reports.flatMap(({ name, moves = [] }) =>
    moves.map(({ to, slots }, i) => [
      tagOf(reports, name),
      tagOf(reports, to),
      h('div', h('span.number', slotsText(slotCount(slots))), h('small', rangesText(slots))),
      i > 0 ? 'queued' : waitOf(reports, [name, to]),
    ]),
  );

/** @param {App} app */
export function shards(app) {
  const node = h('div.page');
  const update = () => {
    const reports = app.shards;
    const mostBytes = reports.reduce((most, { usedBytes }) => Math.max(most, usedBytes), 1);
    const faults = app.alerts.filter(({ name }) => /^s(hard|lot)/.test(name));
    const moves = moveRows(reports);
    const rows = reports.map((report) => rowOf(app, report, mostBytes));
    const outsiders = reports.flatMap((report) => report.outsiders ?? []).map((report) => outsiderRow(app, report));
    put(
      node,
      h('h1', 'Shards'),
      allShards(app),
      reports.length > 0 && [
        card(
          'Each shard',
          h('div', { id: 'shards' }, table(['Shard', 'State', 'Slots', 'Keys', 'Memory', 'Members'], rows)),
          faults.map(({ kind, text }) => h(kind === 'bad' ? 'p.fault' : 'p.warn', `${text}.`)),
        ),
        card(
          'Moves',
          h('div', { id: 'moves' }, table(['From', 'To', 'Left to move', 'State'], moves, 'No slots are moving.')),
          moves.length === 0
            ? h('p.dim', h('code', 'holdfast shards rebalance'), ' plans moves that even out slots or memory.')
            : h('p.dim', 'Both shards count the keys of a batch while it moves.'),
        ),
      ],
      outsiders.length > 0 && card('Other clusters', table(['Name', 'Cluster', 'State'], outsiders)),
    );
  };
  return { node, update };
}
