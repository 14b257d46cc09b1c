// The snapshots page: all snapshots, the archive's lag, what can be restored and whether that was verified,
// the expected time of a restart, and the command for a point-in-time restore.
import { ask, errorOf, fieldsOf, run, runAll } from './api.js';
import { card, copyButton, h, put, table, toast } from './dom.js';
import { bytes, count, moment, span } from './format.js';
import { button } from './forms.js';
import { once } from './keys.js';
import { refresher } from './refresh.js';

/** Longer than the node's own limit for two listings: the one under way, and ours. */
const LISTING_MS_MAX = 130_000;

/** @type {Record<string, string>} */
const STATES = {
  off: 'No object store is set: no snapshots are made.',
  none: 'No snapshotter has reported to this node yet.',
  silent: 'The snapshotter has stopped reporting: see the log of its node.',
  starting: 'Starting.',
  following: 'Tailing the log.',
  writing: 'A snapshot is being written.',
  verifying: 'A snapshot was written, and is being verified.',
  stalled: 'A snapshot is due, but the snapshotter makes no progress.',
};

/** @param {import('./app.js').App} app */
export function snapshots(app) {
  const newest = h('div');
  const archive = h('div');
  const restorable = h('div', { id: 'restorable' });
  const verification = h('div', { id: 'verification' });
  const restart = h('div', { id: 'restart' });
  const all = listCard(app);
  let intervalText = 'automatically';
  const loadInterval = once(async () => {
    if (!app.may('CONFIG GET')) return;
    const [reply] = await runAll([['CONFIG', 'GET', 'snapshot-interval']]);
    if (errorOf(reply) === undefined)
      intervalText = `${span(Number(reply[1]))} after the first write, or after snapshot-log-bytes of them`;
  });
  const load = async () => {
    await loadInterval();
    const { published, snapshotter } = fieldsOf(await run(['HOLDFAST', 'SNAPSHOTS']));
    const last = fieldsOf(published);
    const now = fieldsOf(snapshotter);
    const state = String(now['state']);
    all.follow(last['index'] ?? 0);
    put(
      newest,
      published === null
        ? h('p.none', state === 'off' ? 'None.' : `None yet. The first one is made ${intervalText}.`)
        : [
            h('p.big', `${span((Date.now() - last['time-ms']) / 1000)} old`),
            facts([
              ['made', moment(last['time-ms'])],
              ['up to log entry', count(last['index'])],
              ['digest', h('code', last['digest'])],
            ]),
          ],
    );
    put(restart, restartOf(app.info));
    put(restorable, restorableOf(now));
    put(verification, verificationOf(now));
    const [done, total] = [Number(now['bytes-done']), Number(now['bytes-total'])];
    const isBusy = done > 0 && (state === 'writing' || state === 'verifying');
    put(
      archive,
      h('p.big', now['archive-lag-ms'] === undefined ? '–' : `${span(now['archive-lag-ms'] / 1000)} behind`),
      h('p', STATES[state] ?? state),
      isBusy
        ? [
            h('progress', total > 0 ? { max: total, value: done } : {}),
            h('p.dim', total > 0 ? `${bytes(done)} of ${bytes(total)}` : bytes(done)),
          ]
        : null,
      now['fault'] ? h('p.fault', String(now['fault'])) : null,
    );
  };
  const make = button(app, 'button.main', { id: 'snapshot' }, 'Create one now', async () => {
    await run(['BGSAVE'], { write: true });
    toast('A snapshot is being made.');
    await load();
  });
  const { node: restore, fill } = restoreCard(app);
  return {
    node: h(
      'div.page',
      h('h1', 'Snapshots'),
      h(
        'div.halves',
        card('Newest snapshot', [app.may('BGSAVE') && make], newest),
        card('Archive of the log', archive),
      ),
      h('div.halves', card('Can be restored', restorable), card('Last verification', verification)),
      all.node,
      card('Expected restart of this node', restart),
      restore,
    ),
    update: async () => {
      await load();
      await fill();
    },
  };
}

/** As in src/server/console/snapshot-list.ts. @typedef {{ index: number, storedBytes: number, timeMs?: number, digest?: string, fault?: string }} Listed */

/**
 * Returns the card with all snapshots. A listing costs requests to the store, so `follow` repeats it only for a new
 * snapshot. The rest of the page does not wait for it.
 * @param {import('./app.js').App} app
 */
function listCard(app) {
  const list = h('div', { id: 'snapshots' }, h('p.none', 'Reading the object store…'));
  /** @type {number | undefined} */
  let listedIndex;
  const { load, node: refresh } = refresher(app, async () => {
    /** @type {{ snapshots?: Listed[], fault?: string }} */
    const { snapshots = [], fault } = await ask('snapshots', undefined, LISTING_MS_MAX);
    put(
      list,
      fault === undefined
        ? table(['Log entry', 'Data as of', 'Size', 'Digest'], snapshots.map(rowOf), 'The object store has none.')
        : h('p.fault', `The snapshots cannot be listed: ${fault}`),
    );
  });
  return {
    node: card('All snapshots', [refresh], list),
    /** @param {number} newestIndex */
    follow: (newestIndex) => {
      if (newestIndex === listedIndex) return;
      listedIndex = newestIndex;
      void app.attempt(load).then((isListed) => isListed || (listedIndex = undefined));
    },
  };
}

/** @param {Listed} snapshot */
const rowOf = ({ index, storedBytes, timeMs, digest, fault }) => [
  h('span.number', String(index)),
  timeMs === undefined ? h('span.warn', `Not usable: ${fault}`) : moment(timeMs),
  h('span.nowrap', bytes(storedBytes)),
  digest && h('code', digest),
];

/** @param {Record<string, string>} info some sections of INFO */
function restartOf(info) {
  const [all, replay] = [Number(info['restart_expected_seconds']), Number(info['restart_expected_replay_seconds'])];
  if (Number.isNaN(all)) return h('p.none', 'Not known.');
  return [
    h('p.big', all < 1 ? 'Under a second' : `About ${span(all)}`),
    facts([
      ['starting, and loading the snapshot', span(all - replay)],
      ['replaying the log', span(replay)],
    ]),
  ];
}

const NO_BACKUP = 'No snapshotter has reported on a backup. A backup needs an object-store.';

/** @param {Record<string, any>} now the snapshotter's fields of HOLDFAST SNAPSHOTS */
function restorableOf(now) {
  const [fromMs, toMs] = [now['restorable-from-ms'], now['restorable-to-ms']];
  if (!fromMs) return h('p.none', fromMs === undefined ? NO_BACKUP : 'Nothing yet.');
  return [
    h('p.big', span((toMs - fromMs) / 1000)),
    facts([
      ['every moment from', moment(fromMs)],
      ['to', moment(toMs)],
    ]),
  ];
}

/** @param {Record<string, any>} now the snapshotter's fields of HOLDFAST SNAPSHOTS */
function verificationOf(now) {
  const [status, timeMs] = [now['verification'], now['verification-ms']];
  if (status === undefined) return h('p.none', NO_BACKUP);
  if (status === 'none')
    return [
      h('p.big', 'Never'),
      h('p.warn', 'Run holdfast snapshot verify every night, to know that the backup is good.'),
    ];
  const age = timeMs === 0 ? '' : `, ${span((Date.now() - timeMs) / 1000)} ago`;
  return [
    h('p.big', `${status === 'ok' ? 'Good' : 'Failed'}${age}`),
    timeMs !== 0 && facts([['ended', moment(timeMs)]]),
    status !== 'ok' && h('p.fault', String(now['verification-fault'])),
  ];
}

/** @param {[string, any][]} rows */
const facts = (rows) =>
  h(
    'dl',
    rows.flatMap(([name, value]) => [h('dt', name), h('dd', value)]),
  );

/** @param {string} text one word for a shell */
const word = (text) => (/^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`);

/** @param {import('./app.js').App} app */
function restoreCard(app) {
  /** @type {string[]} */
  let store = ['/etc/holdfast.conf'];
  const local = (/** @type {Date} */ date) =>
    new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 19);
  const when = h('input', {
    id: 'moment',
    type: 'datetime-local',
    step: '1',
    value: local(new Date()),
    oninput: () => show(),
  });
  const command = h('pre', { id: 'restore' });
  const note = h('p.warn.note');
  const show = () => {
    const time = new Date(when['value']);
    if (Number.isNaN(time.getTime())) return;
    command.textContent = [
      'holdfast restore',
      `--at ${time.toISOString().replace('.000', '')}`,
      '--dir /var/lib/holdfast-restored',
      `--nodes ${app.status?.members.length ?? 3}`,
      ...store,
    ].join(' \\\n  ');
  };
  const fill = once(async () => {
    if (!app.may('CONFIG GET')) return;
    const replies = await runAll([
      ['CONFIG', 'GET', 'object-store'],
      ['CONFIG', 'GET', 'dir'],
      ['CONFIG', 'GET', 'object-store-key-file'],
    ]);
    if (replies.some((reply) => errorOf(reply) !== undefined)) return;
    const [url, dir, keys] = replies.map((reply) => String(reply[1] ?? ''));
    if (!url)
      note.textContent =
        'No object-store is set: each node keeps its own snapshots, and nothing before the newest can be ' +
        'restored. For more history, set one on every node.';
    store = [
      `--store ${word(url || `${dir}/objects`)}`,
      `--cluster ${word(app.status?.cluster ?? '')}`,
      ...(keys ? [`--key-file ${word(keys)}`] : []),
    ];
    show();
  });
  show();
  return {
    fill,
    node: card(
      'Restore to a point in time',
      h(
        'p',
        'Restores the data of that time as a new cluster; this cluster is not touched. Choose the time, and ' +
          'run the command on a machine that can reach the object store.',
      ),
      h(
        'div.actions',
        when,
        copyButton(() => command.textContent ?? ''),
      ),
      note,
      command,
      h('p.dim', '--dry-run only prints what would be done. holdfast log deletions finds the moment before a flush.'),
    ),
  };
}
