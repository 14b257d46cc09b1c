// Shows a stream's consumer groups and their pending entries.
import { errorOf, fieldsOf, runAll } from './api.js';
import { card, h, table } from './dom.js';
import { count, shown, span } from './format.js';

const GROUPS_MAX = 50;
const CONSUMERS_MAX = 100;

/** @param {import('./key.js').Place} at */
export async function groupsView({ key, db }) {
  const [list] = await runAll([['XINFO', 'GROUPS', key]], { db });
  const refused = errorOf(list);
  if (refused !== undefined) return h('p.none', refused);
  const groups = list.slice(0, GROUPS_MAX).map(fieldsOf);
  const consumers = await runAll(
    groups.map((/** @type {any} */ group) => ['XINFO', 'CONSUMERS', key, group.name]),
    { db },
  );
  return h(
    'div.groups',
    h('h2', 'Consumer groups'),
    groups.length === 0 ? h('p.none', 'No group reads this stream.') : null,
    groups.map((/** @type {any} */ group, /** @type {number} */ i) => {
      const readers = Array.isArray(consumers[i]) ? consumers[i].map(fieldsOf) : [];
      return card(
        shown(group.name),
        [
          h(
            'span.dim',
            `up to ${group['last-delivered-id']} · ${group.lag === null ? 'lag unknown' : `${count(group.lag)} to deliver`} · ${count(group.pending)} pending`,
          ),
        ],
        table(
          ['Consumer', 'Pending', 'Idle'],
          readers
            .slice(0, CONSUMERS_MAX)
            .map((/** @type {any} */ one) => [
              h('span.mono.cell', shown(one.name)),
              count(one.pending),
              span(one.idle / 1000),
            ]),
          'It has no consumers yet.',
        ),
      );
    }),
    list.length > GROUPS_MAX
      ? h('p.dim', `${count(list.length - GROUPS_MAX)} more groups: XINFO GROUPS lists them.`)
      : null,
  );
}
