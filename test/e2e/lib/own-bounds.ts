// Bounds for the commands that redis-server 7.0 lacks. It refuses them at once, so its time says nothing about them.
// Each has its dearest known call, and the processor time that this may take on a slow, busy machine. The sizes are
// such that work which grows with the square of the arguments or of the data exceeds the bound.
// test/tidy/cost-bounds.test.ts demands an entry for every such command.
import type { ArgList } from './cost-calls.ts';

export interface Worst {
  readonly msMax: number;
  /** Commands that make the data, in an empty database. */
  readonly fill?: readonly ArgList[];
  readonly calls: readonly ArgList[];
  /** Part of the error that the calls must meet; undefined: they meet none. */
  readonly error?: string;
  /** Takes seconds, and runs only with COST_SECONDS. */
  readonly isSlow?: boolean;
}

const COUNT = 20_000;
const LONG = 'x'.repeat(1 << 20);
/** Bound of a call whose work grows neither with the data, nor faster than it takes to read its arguments. */
const SHORT_MS = 500;
/** Bound of a call with some work for each of COUNT elements. */
const LINEAR_MS = 2000;
/** Bound of a call that spends the work of a record that has written: half of record-seconds-max. */
const BUDGET_MS = 60_000;
const TOO_MUCH = 'too much work on Bloom filters';
const ITEM = '1'.repeat(1_000_000);
const MEMCACHED_DATABASE = 15;
const FAR_SECONDS = 4_000_000_000;

const many = <T>(make: (i: number) => T, count = COUNT): T[] => Array.from({ length: count }, (_, i) => make(i));
/** Returns one record with all these calls: the write puts it into the log. */
const inTransaction = (calls: readonly ArgList[]): ArgList[] => [['MULTI'], ['SET', 'written', 1], ...calls, ['EXEC']];
const short =
  (args: ArgList, more: Partial<Worst> = {}) =>
  (): Worst => ({ msMax: SHORT_MS, calls: [args], ...more });
const linear = (fill: readonly ArgList[], ...calls: ArgList[]): Worst => ({ msMax: LINEAR_MS, fill, calls });
const LONG_STRING = { fill: [['SET', 's', LONG]] };

/** Calls a command for all fields, from the last to the first, of a hash whose fields have deadlines. */
const onFields =
  (name: string, options: ArgList = [], values: ArgList = []) =>
  (): Worst =>
    linear(
      [['HSETEX', 'h', 'EX', 5000, 'FIELDS', COUNT, ...many((i) => [`f${i}`, i]).flat()]],
      [name, 'h', ...options, 'FIELDS', COUNT, ...many((i) => [`f${COUNT - 1 - i}`, ...values]).flat()],
    );

/** Makes a stream whose entries are all pending in a group. */
const PENDING: readonly ArgList[] = [
  ['EVAL', `for i = 1, ${COUNT} do redis.call('XADD', KEYS[1], i .. '-0', 'f', i) end`, 1, 'x'],
  ['XGROUP', 'CREATE', 'x', 'g', 0],
  ['XREADGROUP', 'GROUP', 'g', 'alice', 'STREAMS', 'x', '>'],
];
const onEntries = (head: ArgList) => (): Worst =>
  linear(PENDING, [...head, 'IDS', COUNT, ...many((i) => `${COUNT - i}-0`)]);

/** Makes a filter with about five hundred sub-filters. */
const LONG_CHAIN: readonly ArgList[] = [
  ['BF.INSERT', 'b', 'ERROR', '1e-9', 'CAPACITY', 1, 'EXPANSION', 1, 'ITEMS', ...many((i) => `item${i}`, 1000)],
];
/** Spends the whole budget of a record on that filter. */
const onChain = (calls: () => ArgList[]) => (): Worst => ({
  msMax: BUDGET_MS,
  fill: LONG_CHAIN,
  calls: calls(),
  error: TOO_MUCH,
  isSlow: true,
});
const oftenOnChain = (call: (i: number) => ArgList): (() => Worst) =>
  onChain(() => inTransaction(many(call, 20 * COUNT)));
/** Returns the items of that filter that are found last, in its oldest sub-filters. */
const oldItems = (): string[] => many((i) => `item${i % 10}`, 10 * COUNT);

const LARGE_DOCUMENT = `{"n":1,"s":"","t":true,"o":{},"list":[${many(() => '[1]', 500_000).join()}]}`;
/** Spends the whole budget of a record on a document with a million values. */
const oftenOnDocument =
  (...args: ArgList) =>
  (): Worst => ({
    msMax: BUDGET_MS,
    fill: [['JSON.SET', 'j', '$', LARGE_DOCUMENT]],
    calls: inTransaction(many(() => args, 1000)),
    error: 'too much work on JSON documents',
    isSlow: true,
  });

const WIDE_INDEX: ArgList = ['FT.CREATE', 'i', 'SCHEMA', ...many((i) => [`f${i}`, 'TEXT'], 1000).flat()];
/** Spends the whole budget of a record on the definition of an index. */
const oftenOnIndex =
  (...calls: ArgList[]) =>
  (): Worst => ({
    msMax: BUDGET_MS,
    fill: [WIDE_INDEX],
    calls: inTransaction(many(() => calls, 2000).flat()),
    error: 'too much work on indexes',
    isSlow: true,
  });
/** Makes an index of COUNT hashes. */
const INDEXED: readonly ArgList[] = [
  ['FT.CREATE', 'i', 'SCHEMA', 't', 'TAG'],
  ['EVAL', `for i = 1, ${COUNT} do redis.call('HSET', 'h' .. i, 't', i) end`, 0],
];

const SUGGESTED: readonly ArgList[] = [['EVAL', `for i = 1, ${COUNT} do redis.call('FT.SUGADD', 'd', i, i) end`, 0]];

/** Calls a command of memcached's clients on an item of the largest size. */
const onItem = (name: string, ...rest: ArgList): (() => Worst) =>
  short(['MEMCACHED', name, 'm', ...rest], { fill: [['MEMCACHED', 'STORE', 'm', ITEM]] });

/** Returns the parts of a hidden list of COUNT elements. */
const partsOfList = (): ArgList[] =>
  many((i) => ['HOLDFAST', 'PART', 'l', 1, i, 'RPUSH', ...many((n) => n, 20)], COUNT / 20);

const OF_MEMBERS = 'changes members or leadership, with a fixed number of short arguments';
const OF_CLUSTERS = 'works only between two clusters, which cut their steps by size';
const OF_SHARDS = 'works only between shards, which cut their steps by size';
const OF_SNAPSHOTS = 'works only for the snapshotter';
const OF_SENTINEL = 'looks only at the members, with a fixed number of arguments';

/**
 * Bounds by full name. A text says why the command is not measured; only commands for administrators may have one.
 */
export const OWN_BOUNDS: Readonly<Record<string, (() => Worst) | string>> = {
  msetex: () => linear([], ['MSETEX', COUNT, ...many((i) => [`k${i}`, i]).flat(), 'NX', 'EX', 5000]),
  increx: short(['INCREX', 's', 'BYFLOAT', '1'.repeat(LONG.length)], { error: 'float' }),
  digest: short(['DIGEST', 's'], LONG_STRING),
  delex: short(['DELEX', 's', 'IFEQ', LONG], LONG_STRING),
  delifeq: short(['DELIFEQ', 's', LONG], LONG_STRING),

  hexpire: onFields('HEXPIRE', [6000]),
  hexpireat: onFields('HEXPIREAT', [FAR_SECONDS]),
  hexpiretime: onFields('HEXPIRETIME'),
  hpersist: onFields('HPERSIST'),
  hpexpire: onFields('HPEXPIRE', [0]),
  hpexpireat: onFields('HPEXPIREAT', [1000 * FAR_SECONDS, 'GT']),
  hpexpiretime: onFields('HPEXPIRETIME'),
  hpttl: onFields('HPTTL'),
  httl: onFields('HTTL'),
  hgetdel: onFields('HGETDEL'),
  hgetex: onFields('HGETEX', ['EX', 4000]),
  hsetex: onFields('HSETEX', ['FXX', 'EX', 4000], ['new']),

  xdelex: onEntries(['XDELEX', 'x', 'DELREF']),
  xackdel: onEntries(['XACKDEL', 'x', 'g', 'ACKED']),
  xnack: onEntries(['XNACK', 'x', 'g', 'FAIL']),
  xcfgset: () => linear(PENDING, ...many((i) => ['XCFGSET', 'x', 'IDMP-MAXSIZE', 1 + i], 1000)),
  xidmprecord: () => linear(PENDING, ...inTransaction(many((i) => ['XIDMPRECORD', 'x', `p${i}`, i, '1-0'], COUNT / 4))),

  'bf.insert': () => ({
    msMax: BUDGET_MS,
    calls: [['BF.INSERT', 'b', 'EXPANSION', 1, 'ITEMS', ...many((i) => i, 400_000)]],
    error: TOO_MUCH,
  }),
  'bf.madd': onChain(() => [['BF.MADD', 'b', ...oldItems()]]),
  'bf.mexists': onChain(() => [['BF.MEXISTS', 'b', ...oldItems()]]),
  'bf.add': oftenOnChain(() => ['BF.ADD', 'b', 'item0']),
  'bf.exists': oftenOnChain(() => ['BF.EXISTS', 'b', 'item0']),
  'bf.card': oftenOnChain(() => ['BF.CARD', 'b']),
  'bf.info': oftenOnChain(() => ['BF.INFO', 'b']),
  'bf.debug': oftenOnChain(() => ['BF.DEBUG', 'b']),
  'bf.scandump': oftenOnChain(() => ['BF.SCANDUMP', 'b', 0]),
  'bf.loadchunk': oftenOnChain(() => ['BF.LOADCHUNK', 'b', 9, '12345678']),
  'bf.reserve': onChain(() =>
    inTransaction(many((i) => (i % 2 === 0 ? ['BF.RESERVE', 'r', '0.01', 10_000_000] : ['DEL', 'r']))),
  ),

  ...Object.fromEntries(
    ['get', 'type', 'strlen', 'arrlen', 'objlen', 'objkeys', 'resp', 'toggle', 'del', 'forget', 'clear', 'arrpop'].map(
      (name) => [`json.${name}`, oftenOnDocument(`JSON.${name}`, 'j', '$..none')],
    ),
  ),
  'json.mget': oftenOnDocument('JSON.MGET', 'j', 'j', '$..[?(@.none)]'),
  'json.arrindex': oftenOnDocument('JSON.ARRINDEX', 'j', '$..*', '[2]'),
  'json.set': oftenOnDocument('JSON.SET', 'j', '$.list[*][0]', 2),
  'json.mset': oftenOnDocument('JSON.MSET', 'j', '$.n', 2, 'j', '$.n', 3),
  'json.merge': oftenOnDocument('JSON.MERGE', 'j', '$.list[*]', '{"a":{}}'),
  'json.numincrby': oftenOnDocument('JSON.NUMINCRBY', 'j', '$..*', 0.1),
  'json.nummultby': oftenOnDocument('JSON.NUMMULTBY', 'j', '$..*', -1),
  'json.strappend': oftenOnDocument('JSON.STRAPPEND', 'j', '$.s', '"x"'),
  'json.arrappend': oftenOnDocument('JSON.ARRAPPEND', 'j', '$.list', 1),
  'json.arrinsert': oftenOnDocument('JSON.ARRINSERT', 'j', '$.list', -1, 1),
  'json.arrtrim': oftenOnDocument('JSON.ARRTRIM', 'j', '$.list', 1, -1),
  'json.debug|depth': oftenOnDocument('JSON.DEBUG', 'DEPTH', 'j'),
  'json.debug|fields': oftenOnDocument('JSON.DEBUG', 'FIELDS', 'j'),
  'json.debug|memory': oftenOnDocument('JSON.DEBUG', 'MEMORY', 'j', '$..none'),
  'json.debug|help': short(['JSON.DEBUG', 'HELP']),

  'ft.sugadd': () => ({
    msMax: BUDGET_MS,
    fill: [['FT.SUGADD', 'd', 'a', 1, 'PAYLOAD', LONG]],
    calls: inTransaction(many(() => ['FT.SUGADD', 'd', 'a', 1, 'INCR'])),
    error: 'too much work on suggestions',
    isSlow: true,
  }),
  'ft.sugdel': () => ({ msMax: LINEAR_MS, fill: SUGGESTED, calls: inTransaction(many((i) => ['FT.SUGDEL', 'd', i])) }),
  'ft.sugget': () => linear(SUGGESTED, ['FT.SUGGET', 'd', 'x', 'FUZZY', 'MAX', COUNT]),
  'ft.suglen': short(['FT.SUGLEN', 'd'], { fill: SUGGESTED }),
  'ft.create': () => linear([], ['FT.CREATE', 'i', 'PREFIX', 500, ...many((i) => i, 500), ...WIDE_INDEX.slice(2)]),
  'ft.alter': oftenOnIndex(['FT.ALTER', 'i', 'SCHEMA', 'ADD', 'new', 'TAG'], ['FT.DROPINDEX', 'i'], WIDE_INDEX),
  'ft.aliasadd': oftenOnIndex(['FT.ALIASADD', 'a', 'i'], ['FT.ALIASDEL', 'a']),
  'ft.aliasupdate': oftenOnIndex(['FT.ALIASUPDATE', 'a', 'i']),
  'ft.aliasdel': oftenOnIndex(['FT.ALIASADD', 'a', 'i'], ['FT.ALIASDEL', 'a']),
  'ft.dropindex': () => linear(INDEXED, ['FT.DROPINDEX', 'i', 'DD']),
  'ft.search': () => linear(INDEXED, ['FT.SEARCH', 'i', `@t:{${many((i) => i, COUNT / 2).join('|')}}`, 'SORTBY', 't']),
  'ft.aggregate': () => linear(INDEXED, ['FT.AGGREGATE', 'i', '*', 'GROUPBY', 1, '@t', 'REDUCE', 'COUNT', 0]),
  'ft.drop': () => linear(INDEXED, ['FT.DROP', 'i']),
  'ft.tagvals': () => linear(INDEXED, ['FT.TAGVALS', 'i', 't']),
  'ft.hybrid': () =>
    linear(
      [
        ...INDEXED,
        'FT.ALTER i SCHEMA ADD v VECTOR FLAT 6 TYPE INT8 DIM 1 DISTANCE_METRIC L2'.split(' '),
        ['FT.INFO', 'i'],
      ],
      ['FT.HYBRID', 'i', 'SEARCH', '*', 'VSIM', '@v', 'x', 'COMBINE', 'RRF', 2, 'WINDOW', COUNT],
    ),
  // The id of a cursor is random. FT.AGGREGATE writes its first page by the same code as the later ones.
  'ft.cursor|read': () => linear(INDEXED, ['FT.AGGREGATE', 'i', '*', 'LOAD', '*', 'WITHCURSOR', 'COUNT', COUNT]),
  'ft.cursor|del': short(['FT.CURSOR', 'DEL', 'i', 1], { fill: [WIDE_INDEX], error: 'Cursor does not exist' }),
  'ft.info': () => linear([WIDE_INDEX], ['FT.INFO', 'i']),
  'ft._list': short(['FT._LIST']),

  'memcached|read': onItem('READ', 'v', 'c'),
  'memcached|fetch': onItem('FETCH', 'v', 'c', 'T5000'),
  'memcached|vivify': onItem('VIVIFY', 'v', 'N5000'),
  'memcached|store': onItem('STORE', ITEM, 'F1'),
  'memcached|count': onItem('COUNT', 'MI', 'D1'),
  'memcached|remove': onItem('REMOVE', 'I'),
  'memcached|flags': onItem('FLAGS', 'F1'),
  'memcached|flush': () =>
    linear(
      [
        ['SELECT', MEMCACHED_DATABASE],
        ['MSET', ...many((i) => [`k${i}`, i]).flat()],
      ],
      ['SELECT', MEMCACHED_DATABASE],
      ['MEMCACHED', 'FLUSH', 5000],
    ),
  'memcached|stats': short(['MEMCACHED', 'STATS']),
  'memcached|resetstat': short(['MEMCACHED', 'RESETSTAT']),
  'memcached|noop': short(['MEMCACHED', 'NOOP']),
  'memcached|help': short(['MEMCACHED', 'HELP']),

  'client|capa': () => linear([], ['CLIENT', 'CAPA', ...many((i) => `c${i}`)]),
  'client|maint_notifications': short(['CLIENT', 'MAINT_NOTIFICATIONS', LONG], { error: 'ERR' }),
  'client|no-touch': short(['CLIENT', 'NO-TOUCH', LONG], { error: 'syntax' }),
  'client|setinfo': short(['CLIENT', 'SETINFO', 'LIB-NAME', `${LONG} `], { error: 'ERR' }),
  waitaof: short(['WAITAOF', 1, 0, 0]),
  'script|show': short(['SCRIPT', 'SHOW', LONG], { error: 'NOSCRIPT' }),
  'cluster|myshardid': short(['CLUSTER', 'MYSHARDID'], { error: 'cluster support disabled' }),
  'cluster|slot-stats': short(['CLUSTER', 'SLOT-STATS', 'SLOTSRANGE', 0, 16_383], {
    error: 'cluster support disabled',
  }),
  'commandlog|get': short(['COMMANDLOG', 'GET', -1, 'LARGE-REQUEST']),
  'commandlog|help': short(['COMMANDLOG', 'HELP']),
  'commandlog|len': short(['COMMANDLOG', 'LEN', 'SLOW']),
  'commandlog|reset': short(['COMMANDLOG', 'RESET', 'SLOW']),
  'hotkeys|start': () =>
    linear(
      [],
      ['HOTKEYS', 'START', 'METRICS', 2, 'CPU', 'NET'],
      ['MGET', ...many((i) => `k${i}`)],
      ['HOTKEYS', 'STOP'],
    ),
  'hotkeys|get': short(['HOTKEYS', 'GET']),
  'hotkeys|stop': short(['HOTKEYS', 'STOP']),
  'hotkeys|reset': short(['HOTKEYS', 'RESET']),
  'hotkeys|help': short(['HOTKEYS', 'HELP']),

  'holdfast|help': short(['HOLDFAST', 'HELP']),
  'holdfast|index': short(['HOLDFAST', 'INDEX']),
  'holdfast|read': short(['HOLDFAST', 'READ', 'BOUNDED', LONG], { error: 'ERR' }),
  'holdfast|status': short(['HOLDFAST', 'STATUS']),
  'holdfast|alerts': short(['HOLDFAST', 'ALERTS']),
  'holdfast|members': short(['HOLDFAST', 'MEMBERS']),
  'holdfast|snapshots': short(['HOLDFAST', 'SNAPSHOTS']),
  'holdfast|following': short(['HOLDFAST', 'FOLLOWING']),
  'holdfast|imported': short(['HOLDFAST', 'IMPORTED']),
  'holdfast|snapshotterlogin': short(['HOLDFAST', 'SNAPSHOTTERLOGIN', LONG], { error: '' }),
  'holdfast|shardlogin': short(['HOLDFAST', 'SHARDLOGIN', LONG, LONG], { error: '' }),
  'holdfast|atomic': short(['HOLDFAST', 'ATOMIC', LONG], { error: 'ERR' }),
  'holdfast|once': () => linear([], ['HOLDFAST', 'ONCE', `${Date.now()}-id`, 'RPUSH', 'l', ...many((i) => i)]),
  'holdfast|part': () => ({ msMax: LINEAR_MS, calls: partsOfList() }),
  'holdfast|install': () => linear(partsOfList(), ['HOLDFAST', 'INSTALL', 'l', 1, COUNT / 20, -1]),
  'holdfast|changes': () =>
    linear(
      [
        ['HOLDFAST', 'CHANGES', 'FROM', '$'],
        ['MSET', ...many((i) => [`k${i}`, i]).flat()],
      ],
      ['HOLDFAST', 'CHANGES', 'FROM', Date.now(), 'COUNT', COUNT, 'MATCH', '*k*1*', 'VALUES'],
    ),

  ...unmeasured(
    OF_MEMBERS,
    'holdfast',
    'addnode divergence finishupgrade movenode pause removenode refuse resize transfer',
  ),
  ...unmeasured(OF_CLUSTERS, 'holdfast', 'cutover effect follow link promote pull step writable'),
  ...unmeasured(
    OF_SHARDS,
    'holdfast',
    'shardask shardmark shardtake shards slots moveslots takeslots replaceshard removeshard handover receive',
  ),
  ...unmeasured(OF_SHARDS, 'holdfast', 'searchpart searchpurge searchrows'),
  ...unmeasured(OF_SNAPSHOTS, 'holdfast', 'publish snapshotter'),
  ...unmeasured(
    OF_SENTINEL,
    'sentinel',
    'ckquorum failover get-master-addr-by-name help master masters myid replicas sentinels slaves',
  ),
};

function unmeasured(reason: string, command: string, subcommands: string): Record<string, string> {
  return Object.fromEntries(subcommands.split(' ').map((name) => [`${command}|${name}`, reason]));
}

/** Returns the bound of a command that has its own, otherwise 0. */
export function ownMsMax(name: string): number {
  const bound = OWN_BOUNDS[name];
  return typeof bound === 'function' ? bound().msMax : 0;
}
