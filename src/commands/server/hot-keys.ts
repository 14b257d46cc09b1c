// HOTKEYS, as in Redis 8.8, for the commands of this node's clients. src/server/info/hot-keys.ts does the counting.
import type { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import { INVALID_SLOT, slotAt, SLOTS } from '../cluster/slots.ts';
import { replyFields, replyLatin1, type ReplyField } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family } from '../spec.ts';
import type { HotKeysOptions, HotKeysReport, WeightedKey } from './watching.ts';

const HELP = [
  'START METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>] [SLOTS <count> <slot> ...]',
  "    Find the <k> keys (10) on which this node's clients spend most time (CPU) or bytes (NET).",
  '    SAMPLE looks at one command in <ratio>. SLOTS needs cluster mode.',
  'STOP',
  '    End the search and keep its results.',
  'GET',
  '    The results so far.',
  'RESET',
  '    Forget the results of a search that has ended.',
];

const NUMBERS = [
  { keyword: 'COUNT', field: 'count', max: 64, fault: 'ERR COUNT must be between 1 and 64' },
  { keyword: 'DURATION', field: 'seconds', max: 1_000_000, fault: 'ERR DURATION must be between 1 and 1000000' },
  { keyword: 'SAMPLE', field: 'sampleRatio', max: 2 ** 31 - 1, fault: 'ERR SAMPLE ratio must be positive' },
] as const;

/** Parses METRICS and its list, which has as many names as argument 3 says. Unknown names are skipped, as in Redis. */
function parseMetrics(args: Args): Pick<HotKeysOptions, 'byCpu' | 'byNet'> | string {
  if (args.count < 4 || !args.is(2, 'METRICS')) return 'ERR METRICS parameter is required';
  const count = args.integer(3);
  if (count !== 1 && count !== 2) return 'ERR METRICS count must be > 0 and <= 2';
  if (4 + count > args.count) return 'ERR METRICS count does not match number of metric types provided';
  const [cpu, net] = ['CPU', 'NET'].map((keyword) => [4, 5].slice(0, count).filter((i) => args.is(i, keyword)).length);
  if (cpu === 2 || net === 2) return `ERR METRICS ${cpu === 2 ? 'CPU' : 'NET'} defined more than once!`;
  if (cpu === 0 && net === 0) return 'ERR METRICS no valid metrics passed. Supported: CPU|NET';
  return { byCpu: cpu === 1, byNet: net === 1 };
}

/** Parses the count at argument `at` and the slots behind it. */
function parseSlots(args: Args, at: number): ReadonlySet<number> | string {
  const count = args.integer(at);
  if (!(count >= 1 && count <= SLOTS)) return `ERR SLOTS count must be between 1 and ${SLOTS}`;
  if (at + count >= args.count) return 'ERR not enough slot numbers provided';
  const slots = new Set<number>();
  for (let i = at + 1; i <= at + count; i++) {
    const slot = slotAt(args, i);
    if (slot === undefined) return INVALID_SLOT;
    if (slots.has(slot)) return 'ERR duplicate slot number';
    slots.add(slot);
  }
  return slots;
}

function parseOptions(args: Args, isCluster: boolean): HotKeysOptions | string {
  const metrics = parseMetrics(args);
  if (typeof metrics === 'string') return metrics;
  const numbers = { count: 10, seconds: 0, sampleRatio: 1 };
  let slots: ReadonlySet<number> | undefined;
  for (let i = 4 + args.integer(3); i < args.count; i += 2) {
    if (i + 1 === args.count) return Errors.syntax;
    const option = NUMBERS.find(({ keyword }) => args.is(i, keyword));
    if (option !== undefined) {
      const value = args.integer(i + 1);
      if (!(value >= 1 && value <= option.max)) return option.fault;
      numbers[option.field] = value;
      continue;
    }
    if (!args.is(i, 'SLOTS')) return Errors.syntax;
    if (!isCluster) return 'ERR SLOTS parameter cannot be used in non-cluster mode';
    if (slots !== undefined) return 'ERR SLOTS parameter already specified';
    const parsed = parseSlots(args, i + 1);
    if (typeof parsed === 'string') return parsed;
    slots = parsed;
    i += slots.size;
  }
  return { ...metrics, ...numbers, slots };
}

function start({ args, reply, server }: CommandContext): void {
  const { hotKeys } = server.watching;
  if (hotKeys.isActive) return reply.error('ERR hotkey tracking session already in progress');
  const options = parseOptions(args, server.topology.clusterEnabled);
  if (typeof options === 'string') return reply.error(options);
  hotKeys.start(options);
  reply.ok();
}

function stop({ reply, server: { watching } }: CommandContext): void {
  if (!watching.hotKeys.isActive) return reply.null();
  watching.hotKeys.stop();
  reply.ok();
}

function reset({ reply, server: { watching } }: CommandContext): void {
  if (watching.hotKeys.isActive) return reply.error('ERR hotkey tracking session in progress, stop tracking first');
  watching.hotKeys.reset();
  reply.ok();
}

/** Returns runs of consecutive slots as first and last, or as one slot. */
function slotRanges(slots: ReadonlySet<number> | undefined): number[][] {
  if (slots === undefined) return [[0, SLOTS - 1]];
  const ranges: number[][] = [];
  for (const slot of [...slots].sort((a, b) => a - b)) {
    const last = ranges.at(-1);
    if (last?.at(-1) === slot - 1) last[1] = slot;
    else ranges.push([slot]);
  }
  return ranges;
}

function totalsOf({
  options,
  all,
  selected,
  sampled,
  keysBytes,
  startedMs,
  durationMs,
  cpu,
}: HotKeysReport): ReplyField[] {
  const hasSlots = options.slots !== undefined;
  const isSampled = hasSlots && options.sampleRatio > 1;
  const totals: ReadonlyArray<readonly [name: string, value: number, isShown: boolean]> = [
    ['sampled-commands-selected-slots-us', sampled.us, isSampled],
    ['all-commands-selected-slots-us', selected.us, hasSlots],
    ['all-commands-all-slots-us', all.us, true],
    ['net-bytes-sampled-commands-selected-slots', sampled.bytes, isSampled],
    ['net-bytes-all-commands-selected-slots', selected.bytes, hasSlots],
    ['net-bytes-all-commands-all-slots', all.bytes, true],
    ['collection-start-time-unix-ms', startedMs, true],
    ['collection-duration-ms', durationMs, true],
    ['total-cpu-time-user-ms', cpu.userMs, options.byCpu],
    ['total-cpu-time-sys-ms', cpu.systemMs, options.byCpu],
    ['total-net-bytes', keysBytes, options.byNet],
  ];
  return totals.filter(([, , isShown]) => isShown).map(([name, value]) => [name, Math.floor(value)]);
}

function replyKeys(reply: Reply, name: string, keys: readonly WeightedKey[]): void {
  reply.bulkText(name);
  reply.array(2 * keys.length);
  for (const { key, weight } of keys) {
    replyLatin1(reply, key);
    reply.integer(Math.ceil(weight));
  }
}

function get({ reply, server: { watching } }: CommandContext): void {
  const report = watching.hotKeys.report();
  if (report === undefined) return reply.null();
  const { byCpu, byNet, sampleRatio, slots } = report.options;
  const totals = totalsOf(report);
  const head: ReplyField[] = [
    ['tracking-active', Number(watching.hotKeys.isActive)],
    ['sample-ratio', sampleRatio],
  ];
  reply.array(1);
  replyFields(reply, head, 1 + totals.length + Number(byCpu) + Number(byNet));
  reply.bulkText('selected-slots');
  const ranges = slotRanges(slots);
  reply.array(ranges.length);
  for (const range of ranges) {
    reply.array(range.length);
    for (const slot of range) reply.integer(slot);
  }
  for (const [name, value] of totals) {
    reply.bulkText(name);
    reply.integer(Number(value));
  }
  if (byCpu) replyKeys(reply, 'by-cpu-time-us', report.keysByCpu);
  if (byNet) replyKeys(reply, 'by-net-bytes', report.keysByNet);
}

const command = family({ group: 'server', flags: ['admin', 'noscript'], since: '8.6.0' });

export const hotKeysCommand = command('hotkeys', {
  arity: -2,
  flags: [],
  summary: "Finds the keys that this node's clients use most",
  complexity: 'Depends on subcommand.',
  outsideLog: { concerns: 'connection', catchesUp: false },
  handler: replyUnknownSubcommand,
  subcommands: [
    command('get', {
      arity: 2,
      summary: 'Returns the hot keys found so far',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: get,
    }),
    command('help', {
      arity: 2,
      flags: ['loading', 'stale'],
      since: '8.6.1',
      summary: 'Returns help about the subcommands',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: ({ reply }) => replyHelp(reply, 'hotkeys', HELP),
    }),
    command('reset', {
      arity: 2,
      summary: 'Forgets the hot keys',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: reset,
    }),
    command('start', {
      usage:
        '(METRICS count [CPU] [NET]) [COUNT k:int] [DURATION seconds:int] [SAMPLE ratio:int] [SLOTS count slot:int...]',
      arity: -2,
      summary: 'Starts to look for hot keys',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: start,
    }),
    command('stop', {
      arity: 2,
      summary: 'Stops looking for hot keys',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: stop,
    }),
  ],
});
