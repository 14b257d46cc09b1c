// MEMORY. Keys, values and their tables are in an allocator of our own, which counts exactly; buffers, scripts and the
// runtime are outside it.
import { MiB } from '../../base/limits.ts';
import { integerClamped } from '../arguments.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, type CommandSpec } from '../spec.ts';
import { estimateBytes } from './memory-estimate.ts';
import type { MemoryFigures } from './memory-figures.ts';

/** Size below which DOCTOR has nothing to say. */
const SMALL_BYTES = 5 * MiB;
const PEAK_RATIO = 1.5;
const SPARSE_RATIO = 1.4;
const SPARSE_BYTES = 64 * MiB;
const CLIENT_BYTES = 64 * MiB;
const SAMPLES_DEFAULT = 5;

const HELP = [
  'DOCTOR',
  '    What is unusual about the memory of this node.',
  'MALLOC-STATS',
  '    Statistics of an allocator that Redis may have; none here.',
  'PURGE',
  '    Nothing: free memory is given back without being asked.',
  'STATS',
  '    What the memory of this node is used for.',
  'USAGE <key> [SAMPLES <count>]',
  '    Bytes that <key> and its value take. Exact, but in a script estimated from <count> elements (default 5, 0: all).',
];

export function memoryUsage(context: CommandContext): void {
  const { args, reply } = context;
  let samples = SAMPLES_DEFAULT;
  for (let i = 3; i < args.count; i += 2) {
    if (!args.is(i, 'SAMPLES') || i + 1 === args.count) return reply.error(Errors.syntax);
    samples = integerClamped(args, i + 1);
    if (Number.isNaN(samples)) return reply.error(Errors.notInteger);
    if (samples < 0) return reply.error(Errors.syntax);
  }
  const key = context.lookupPeek(2);
  if (key === 0) reply.null();
  else reply.integer(context.isInScript ? estimateBytes(context, key, samples) : context.keyspace.memoryUsage(key));
}

const over = (a: number, b: number): number => (b > 0 ? a / b : 0);

/** Fields that Redis 7.0 lacks. They count structures of Redis that a node does not have, and so are 0. */
const REDIS_8_FIELDS: ReadonlySet<string> = new Set([
  'replica.fullsync.buffer',
  'clients.normal.shared',
  'clients.normal.unshared',
  'script.VMs',
  'overhead.db.hashtable.lut',
  'overhead.db.hashtable.rehashing',
  'db.dict.rehashing.count',
  'allocator.muzzy',
]);

function stats(context: CommandContext): void {
  const { reply, server, keyspace, hasRedis8Forms } = context;
  const { usedBytes, allocatedBytes, peakBytes, residentBytes, reservedBytes, startupBytes, overheadBytes, ...others } =
    server.memoryFigures();
  const dataset = Math.max(0, usedBytes - overheadBytes);
  const net = Math.max(0, usedBytes - startupBytes);
  const sizes = Array.from({ length: keyspace.databases }, (_, number) => keyspace.database(number).size);
  const used = sizes.flatMap((size, number) => (size > 0 ? [number] : []));
  const keys = sizes.reduce((sum, size) => sum + size, 0);
  const integers = (fields: ReadonlyArray<readonly [string, number]>): void => {
    for (const [name, value] of fields) {
      if (!hasRedis8Forms && REDIS_8_FIELDS.has(name)) continue;
      reply.bulkText(name);
      reply.integer(value);
    }
  };
  const ratio = (name: string, value: number): void => {
    reply.bulkText(name);
    reply.double(value, context);
  };
  reply.map(27 + (hasRedis8Forms ? REDIS_8_FIELDS.size : 0) + used.length);
  integers([
    ['peak.allocated', peakBytes],
    ['total.allocated', usedBytes],
    ['startup.allocated', startupBytes],
    ['replication.backlog', 0],
    ['replica.fullsync.buffer', 0],
    ['clients.slaves', 0],
    ['clients.normal', others.clientBytes],
    ['clients.normal.shared', 0],
    ['clients.normal.unshared', 0],
    ['cluster.links', 0],
    ['aof.buffer', others.logBufferBytes],
    ['lua.caches', others.scriptBytes],
    ['functions.caches', others.libraryBytes],
    ['script.VMs', 0],
  ]);
  for (const number of used) {
    reply.bulkText(`db.${number}`);
    reply.map(hasRedis8Forms ? 2 : 3);
    // All databases share one table of keys and deadlines.
    integers([
      ['overhead.hashtable.main', 0],
      ['overhead.hashtable.expires', 0],
    ]);
    if (!hasRedis8Forms) integers([['overhead.hashtable.slot-to-keys', 0]]);
  }
  integers([
    ['overhead.db.hashtable.lut', 0],
    ['overhead.db.hashtable.rehashing', 0],
    ['overhead.total', overheadBytes],
    ['db.dict.rehashing.count', 0],
    ['keys.count', keys],
    ['keys.bytes-per-key', Math.floor(over(net, keys))],
    ['dataset.bytes', dataset],
  ]);
  ratio('dataset.percentage', Math.min(100, over(dataset * 100, net)));
  ratio('peak.percentage', over(usedBytes * 100, peakBytes));
  integers([
    ['allocator.allocated', allocatedBytes],
    ['allocator.active', reservedBytes],
    ['allocator.resident', reservedBytes],
    ['allocator.muzzy', 0],
  ]);
  ratio('allocator-fragmentation.ratio', over(reservedBytes, allocatedBytes));
  integers([['allocator-fragmentation.bytes', reservedBytes - allocatedBytes]]);
  ratio('allocator-rss.ratio', over(reservedBytes, reservedBytes));
  integers([['allocator-rss.bytes', 0]]);
  ratio('rss-overhead.ratio', over(residentBytes, reservedBytes));
  integers([['rss-overhead.bytes', residentBytes - reservedBytes]]);
  ratio('fragmentation', over(residentBytes, allocatedBytes));
  integers([['fragmentation.bytes', residentBytes - allocatedBytes]]);
}

export function diagnosis({ usedBytes, peakBytes, reservedBytes, clientBytes }: MemoryFigures): string {
  if (usedBytes < SMALL_BYTES) return 'There is too little data on this node to say anything about its memory.';
  const found: string[] = [];
  if (peakBytes > usedBytes * PEAK_RATIO)
    found.push(
      'The data took much more memory at their peak than they take now. What the process does not give back is used again when they grow.',
    );
  if (reservedBytes > usedBytes * SPARSE_RATIO && reservedBytes - usedBytes > SPARSE_BYTES)
    found.push(
      'Much of the memory taken for data is free, after many deletions. It is put together and given back by and by.',
    );
  if (clientBytes > CLIENT_BYTES)
    found.push(
      'Clients that do not read their replies, or send large commands, hold much memory: CLIENT LIST says which (tot-mem).',
    );
  return found.length === 0
    ? 'Nothing is unusual about the memory of this node.'
    : found.map((line) => ` * ${line}`).join('\n');
}

const command = family({ group: 'server', since: '4.0.0' });

export const memoryCommands: readonly CommandSpec[] = [
  command('memory', {
    arity: -2,
    class: 'read',
    summary: 'Tells what memory is used for',
    complexity: 'By subcommand',
    handler: replyUnknownSubcommand,
    subcommands: [
      command('doctor', {
        arity: 2,
        summary: 'What is unusual about the memory of this node',
        outsideLog: { concerns: 'node', catchesUp: false },
        handler: ({ reply, server }) => reply.verbatim(diagnosis(server.memoryFigures()), 'txt'),
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        summary: 'Lists the subcommands',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'memory', HELP),
      }),
      command('malloc-stats', {
        arity: 2,
        summary: 'Statistics of an allocator that Redis may have',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => reply.bulkText('Stats not supported for the current allocator'),
      }),
      command('purge', {
        arity: 2,
        summary: 'Nothing: free memory is given back without being asked',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => reply.ok(),
      }),
      command('stats', {
        arity: 2,
        summary: 'What the memory of this node is used for',
        outsideLog: { concerns: 'node', catchesUp: true },
        handler: stats,
      }),
      command('usage', {
        usage: 'key [SAMPLES count]',
        arity: -3,
        ignoresValues: true,
        flags: ['readonly'],
        keys: { first: 2, last: 2, step: 1 },
        keyFlags: ['RO'],
        summary: 'Returns the bytes that a key and its value take',
        handler: memoryUsage,
      }),
    ],
  }),
];
