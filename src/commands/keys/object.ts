// OBJECT: reads that leave the access clocks alone.
import type { AccessPolicy } from '../../store/keyspace/access.ts';
import type { Handle } from '../../store/keyspace/database.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { family, NO_KEYS, type CommandSpec } from '../spec.ts';
import { redis8EncodingName } from './encoding-names.ts';

const policyNote =
  'Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust.';
const idleUnderLfu = `ERR An LFU maxmemory policy is selected, idle time not tracked. ${policyNote}`;
const freqUnderLru = `ERR An LFU maxmemory policy is not selected, access frequency not tracked. ${policyNote}`;

/** Reference count that Redis 7.0 shows for shared objects. In 8.8 a value holds its key, and is never shared. */
const SHARED_REFCOUNT = 2_147_483_647;

const OBJECT_HELP = [
  'ENCODING <key>',
  '    How the value of <key> is kept in memory.',
  'FREQ <key>',
  '    How often <key> was accessed lately, on a logarithmic scale; under an LFU policy.',
  'IDLETIME <key>',
  '    Seconds since the last access to <key>; under any other policy.',
  'REFCOUNT <key>',
  '    References to the value of <key>; what Redis would say.',
];

/** Replies null if there is no such key. */
function lookup(context: CommandContext): Handle {
  const key = context.lookupPeek(2);
  if (key === 0) context.reply.null();
  return key;
}

function handleEncoding(context: CommandContext): void {
  const key = lookup(context);
  if (key === 0) return;
  context.reply.bulkText(
    context.hasRedis8Forms ? redis8EncodingName(context, key) : context.keyspace.encodingName(key),
  );
}

function handleRefcount(context: CommandContext): void {
  const { keyspace } = context;
  const key = lookup(context);
  if (key === 0) return;
  const isShared = keyspace.values(keyspace.type(key)).isShared?.(key) ?? false;
  context.reply.integer(isShared && !context.hasRedis8Forms ? SHARED_REFCOUNT : 1);
}

/** Returns what this node's access clock says under its policy: the key's frequency, or its idle seconds. */
export const accessFigure = (keyspace: Keyspace, key: Handle): number =>
  keyspace.policy === 'lfu' ? keyspace.lfuFrequency(key) : Math.floor(keyspace.idleMs(key) / 1000);

/** Returns the figure that shows more use. */
export const bestAccessFigure = (policy: AccessPolicy, figure: number, other = figure): number =>
  policy === 'lfu' ? Math.max(figure, other) : Math.min(figure, other);

/** The other members were asked before the transaction began, so their figures do not hold for a key that it wrote. */
function figureOfAll(context: CommandContext, key: Handle): number {
  const { keyspace } = context;
  const { versions } = keyspace;
  const isWritten =
    context.isLocalRead && keyspace.keyVersion(key) === versions.ofRecord(versions.index, versions.record);
  return bestAccessFigure(
    keyspace.policy,
    accessFigure(keyspace, key),
    isWritten ? undefined : context.accessOfOthers(2),
  );
}

function handleIdletime(context: CommandContext): void {
  const key = lookup(context);
  if (key === 0) return;
  if (context.keyspace.policy === 'lfu') return context.reply.error(idleUnderLfu);
  context.reply.integer(figureOfAll(context, key));
}

function handleFreq(context: CommandContext): void {
  const key = lookup(context);
  if (key === 0) return;
  if (context.keyspace.policy !== 'lfu') return context.reply.error(freqUnderLru);
  context.reply.integer(figureOfAll(context, key));
}

const command = family({
  group: 'generic',
  categories: ['keyspace'],
  keys: { first: 2, last: 2, step: 1 },
  since: '2.2.3',
});

export const objectCommands: readonly CommandSpec[] = [
  command('object', {
    arity: -2,
    class: 'read',
    keys: NO_KEYS,
    categories: [],
    summary: 'Looks into the value of a key',
    complexity: 'By subcommand',
    handler: replyUnknownSubcommand,
    subcommands: [
      command('encoding', {
        usage: 'key',
        arity: 3,
        ignoresValues: true,
        flags: ['readonly'],
        keyFlags: ['RO'],
        summary: 'Returns how the value of a key is kept',
        handler: handleEncoding,
      }),
      command('freq', {
        usage: 'key',
        arity: 3,
        ignoresValues: true,
        flags: ['readonly'],
        keyFlags: ['RO'],
        since: '4.0.0',
        summary: 'Returns the logarithmic access counter of a key',
        asksAccess: true,
        handler: handleFreq,
      }),
      command('idletime', {
        usage: 'key',
        arity: 3,
        ignoresValues: true,
        flags: ['readonly'],
        keyFlags: ['RO'],
        summary: 'Returns the seconds since the last access to a key',
        asksAccess: true,
        handler: handleIdletime,
      }),
      command('refcount', {
        usage: 'key',
        arity: 3,
        ignoresValues: true,
        flags: ['readonly'],
        keyFlags: ['RO'],
        summary: 'Returns the reference count of the value of a key',
        handler: handleRefcount,
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        keys: NO_KEYS,
        since: '6.2.0',
        summary: 'Lists the subcommands',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'object', OBJECT_HELP),
      }),
    ],
  }),
];
