// The activity page: slow commands, hot keys, the biggest keys, and commands that shards would refuse.
import { ask, query, run, runAll, errorOf, infoOf } from './api.js';
import { card, h, meter, put, table } from './dom.js';
import { bytes, clipped, count, micros, moment, shown, some } from './format.js';
import { once } from './keys.js';
import { linkOf } from './links.js';
import { refresher } from './refresh.js';

const SLOW_SHOWN = 50;
const BIGGEST_SHOWN = 25;
const KEYS_A_STEP = 500;
const COMMAND_CHARS = 300;

/** @param {import('./app.js').App} app */
export function activity(app) {
  const slow = h('div', { id: 'slow' });
  const hot = h('div', h('p.none', 'Samples the commands on every node, for three seconds or 10,000 commands each.'));
  const big = h('div', h('p.none', 'Scans every key once, a few hundred at a time. You can stop it.'));

  const slowReader = refresher(app, async () => put(slow, await slowTable(app)));

  const crossing = h('div', { id: 'cross-slot' });
  const crossingReader = refresher(app, async () => {
    const [info] = await runAll([['INFO', 'shards']]);
    put(crossing, errorOf(info) === undefined ? crossSlotTable(infoOf(info)) : h('p.none', errorOf(info)));
  });

  const watch = h(
    'button.small',
    {
      id: 'watch',
      onclick: () =>
        app.attempt(async () => {
          watch.disabled = true;
          watch.textContent = 'Counting…';
          try {
            const { commands, ms, keys, missing } = await query('hot-keys', {});
            const most = keys[0]?.count ?? 1;
            put(
              hot,
              h(
                'p.dim',
                `About ${count(commands)} commands in ${(ms / 1000).toFixed(1)} s, until ${moment(Date.now())}.`,
              ),
              missingNote(missing),
              table(
                ['Key', 'Share of commands', 'Writes'],
                keys
                  .slice(0, BIGGEST_SHOWN)
                  .map((/** @type {any} */ { db, key, count: uses, writes }) => [
                    h(
                      'a.mono.cell',
                      { href: linkOf(db, key) },
                      clipped(db === 0 ? shown(key) : `db ${db}: ${shown(key)}`, COMMAND_CHARS),
                    ),
                    meter(uses / most, `${((100 * uses) / commands).toFixed(1)} %`),
                    `${Math.round((100 * writes) / uses)} %`,
                  ]),
                'No key was accessed during the sample.',
              ),
            );
          } finally {
            watch.disabled = false;
            watch.textContent = 'Sample again';
          }
        }),
    },
    'Count',
  );

  let isScanning = false;
  const scan = h(
    'button.small',
    {
      id: 'scan',
      onclick: () =>
        app.attempt(async () => {
          if (isScanning) {
            isScanning = false;
            return;
          }
          isScanning = true;
          scan.textContent = 'Stop';
          try {
            await findBiggest(big, () => isScanning);
          } finally {
            isScanning = false;
            scan.textContent = 'Scan again';
          }
        }),
    },
    'Look',
  );

  const [seesSlow, seesInfo] = [app.may('SLOWLOG GET'), app.may('INFO')];
  const halves = [
    app.may('MONITOR') && card('Hot keys', [watch], hot),
    app.may('DBSIZE', 'SCAN', 'MEMORY USAGE') && card('Biggest keys', [scan], big),
  ];
  const cards = [
    seesSlow && card('Slow commands', [slowReader.node], slow),
    halves.some(Boolean) && h('div.halves', halves),
    seesInfo && card('Commands over several slots', [crossingReader.node], crossing),
  ];
  return {
    node: h(
      'div.page',
      h('h1', 'Hot & slow'),
      cards.some(Boolean) ? cards : h('p.none', 'Your user may see none of this.'),
    ),
    update: once(
      async () => void (await Promise.all([seesInfo && crossingReader.load(), seesSlow && slowReader.load()])),
    ),
    close: () => (isScanning = false),
  };
}

/** Returns the newest slow commands of all nodes, and a note on those that gave none. @param {import('./app.js').App} app */
async function slowTable(app) {
  const { others, missing, ...own } = await ask('slow');
  /** @type {Record<string, { commands: { atSeconds: number, us: number, words: unknown[], address: string, name: string }[] }>} */
  const byNode = { ...others, [app.who.node]: own };
  const newest = Object.entries(byNode)
    .flatMap(([node, { commands }]) => commands.map((command) => ({ node, ...command })))
    .sort((a, b) => b.atSeconds - a.atSeconds)
    .slice(0, SLOW_SHOWN);
  return [
    table(
      ['Took', 'Command', 'When', 'Node', 'Client'],
      newest.map(({ address, atSeconds, name, node, us, words }) => [
        h('b.number', micros(us)),
        h('span.mono.cell', clipped(words.map(shown).join(' '), COMMAND_CHARS)),
        h('span.nowrap', moment(atSeconds * 1000)),
        node,
        h('span.dim', name === '' ? address : `${name} ${address}`),
      ]),
      "No client's command has taken longer than slowlog-log-slower-than.",
    ),
    missingNote(missing),
  ];
}

/** @param {string[]} members */
const missingNote = (members) =>
  members.length > 0 &&
  h('p.warn', `Missing: ${members.join(', ')}. A node must answer, have an http-port, and run this release.`);

/** @param {Record<string, string>} info the section shards of INFO */
function crossSlotTable(info) {
  const rows = Object.entries(info).flatMap(([field, value]) =>
    field.startsWith('crossslot_')
      ? [[h('span.mono', field.slice('crossslot_'.length).toUpperCase()), count(Number(value.slice('calls='.length)))]]
      : [],
  );
  return table(
    ['Command', info['shard_name'] === undefined ? 'Calls that shards would refuse' : 'Calls refused'],
    rows,
    "No command of this node's clients has used keys of several slots, which shards refuse.",
  );
}

/** Scans database 0 for its biggest keys. @param {HTMLElement} place @param {() => boolean} goesOn */
async function findBiggest(place, goesOn) {
  const total = Math.max(1, await run(['DBSIZE']));
  /** @type {{ key: any, size: number, type: string }[]} */
  let biggest = [];
  let scanned = 0;
  let cursor = '0';
  do {
    const [next, names] = await run(['SCAN', cursor, 'COUNT', KEYS_A_STEP]);
    cursor = next;
    const sizes = await runAll(names.map((/** @type {any} */ key) => ['MEMORY', 'USAGE', key]));
    const refused = sizes.map(errorOf).find((error) => error !== undefined);
    if (refused !== undefined) {
      put(place, h('p.none', refused));
      return;
    }
    const least = biggest.length < BIGGEST_SHOWN ? 0 : (biggest.at(-1)?.size ?? 0);
    const found = names.flatMap((/** @type {any} */ key, /** @type {number} */ i) =>
      Number(sizes[i]) > least ? [{ key, size: Number(sizes[i]), type: '' }] : [],
    );
    biggest = [...biggest, ...found].sort((a, b) => b.size - a.size).slice(0, BIGGEST_SHOWN);
    scanned += names.length;
    const types = await runAll(biggest.filter(({ type }) => type === '').map(({ key }) => ['TYPE', key]));
    for (const one of biggest) one.type ||= String(types.shift());
    const most = biggest[0]?.size ?? 1;
    put(
      place,
      h(
        'p.dim',
        cursor === '0'
          ? `Scan complete: ${some(scanned, 'keys')} in database 0, at ${moment(Date.now())}.`
          : `${count(scanned)} of ${count(total)} keys so far.`,
      ),
      h('progress', { max: total, value: Math.min(total, scanned), hidden: cursor === '0' }),
      table(
        ['Key', 'Type', 'Memory'],
        biggest.map(({ key, size, type }) => [
          h('a.mono.cell', { href: linkOf(0, key) }, clipped(shown(key), COMMAND_CHARS)),
          h(`i.type.${type}`, type),
          meter(size / most, bytes(size)),
        ]),
        'There are no keys.',
      ),
    );
  } while (cursor !== '0' && goesOn());
}
