// Notes above a page that say what the node is part of: a standby, or one shard of several.
import { h } from './dom.js';
import { span } from './format.js';
import { inService } from './shard-facts.js';

/** @typedef {import('./app.js').App} App */

/** Pages that show or change only the node's own shard. */
const OF_ONE_SHARD = new Set(['keys', 'commands', 'activity', 'clients', 'members', 'snapshots']);

/** @type {Record<string, [title: string, relation: string]>} */
const ROLES = {
  follower: ['Standby', 'replicates from the primary at'],
  yielded: ['Standby', 'has handed its writes over to'],
  fenced: ['Replaced', 'was replaced by the primary at'],
};

/** Returns the word for a cluster that takes no writes; undefined for a primary. @param {import('./app.js').Who} who */
export const roleTitle = ({ role }) => ROLES[role]?.[0];

/** @param {App} app */
export function standbyNote({ who, info }) {
  const [title, relation] = ROLES[who.role] ?? [];
  if (title === undefined) return null;
  const seconds = info['follow_lag_seconds'];
  const lag = seconds === undefined ? '' : `, ${span(Number(seconds))} behind`;
  return [h('b', `${title}, read-only`), h('span', `This cluster ${relation} ${who.primary}${lag}. Write there.`)];
}

/** @param {App} app @param {string} page */
export function shardNote(app, page) {
  if (app.who.shard === '' || !OF_ONE_SHARD.has(page)) return null;
  const others = inService(app.shards).filter(({ name }) => name !== app.who.shard);
  return [
    h('span', 'This page covers only shard ', h('b', app.who.shard), others.length === 0 ? '.' : '. Open it on'),
    ...others.map((report) => h('a.button', { href: app.consoleOfShard(report, `#${page}`) }, report.name)),
  ];
}
