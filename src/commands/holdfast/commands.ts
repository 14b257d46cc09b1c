// HOLDFAST: read levels, indexes and the cluster's state. Other subcommands are in members.ts and snapshots.ts.
import type { ValueTypeDefinition } from '../../store/keyspace/value-type.ts';
import type { ReadConsistency } from '../api.ts';
import { replyFields, replyOutcomeLater } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand, textArgument } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { effectSubcommand } from '../effects/bookkeeping.ts';
import { Errors, wrongArity } from '../errors.ts';
import { importSubcommands } from '../keys/importing.ts';
import { PARTS_HELP, partSubcommands } from '../parts/commands.ts';
import { pauseSubcommand } from '../pause/command.ts';
import { family, type CommandFlag, type CommandSpec } from '../spec.ts';
import { ATOMIC_HELP, atomicSubcommand } from './atomic.ts';
import { healthReplyFields, MEMBERS_HELP, memberSubcommands, placementReplyFields } from './members.ts';
import { snapshotSubcommands } from './snapshots.ts';

const HELP = [
  ...ATOMIC_HELP,
  ...MEMBERS_HELP,
  'IMPORTED',
  '    What follows in this transaction comes from a server that deletes expired',
  '    keys itself (for holdfast import).',
  'INDEX',
  '    The log index of the newest state that this connection has written or seen,',
  '    for HOLDFAST READ causal on another connection or node.',
  ...PARTS_HELP,
  'READ',
  "    This connection's read level.",
  'READ linearizable',
  '    Reads see every write that was acknowledged before them (the default).',
  'READ bounded <milliseconds>',
  '    Reads see a state that was the newest at most so long ago.',
  'READ causal <index>',
  '    Reads see at least the state of that index, and never an older one than before.',
  'READ eventual',
  "    Reads see this node's state, however old.",
  'PUBLISH <index> <term> <manifest> <sha256> <digest>',
  '    Have the log record a snapshot (for the snapshotter).',
  'SNAPSHOTS',
  '    The published snapshot, and what the snapshotter does.',
  'SNAPSHOTTER <json>',
  '    The snapshotter says how far it is (for the snapshotter).',
  'SNAPSHOTTERLOGIN [<proof>]',
  '    Log in by the cluster-secret (for the snapshotter).',
  'STATUS',
  '    The state of the Raft group as this node knows it.',
  'TRANSFER [<node>]',
  '    Hand the leadership to that member, or to the one that is furthest along.',
];

function levelName(level: ReadConsistency): string {
  switch (level.kind) {
    case 'bounded':
      return `bounded ${level.stalenessMs}`;
    case 'causal':
      return `causal ${level.index}`;
    case 'linearizable':
    case 'eventual':
      return level.kind;
  }
}

/** Returns an error text for a fault. */
function parseLevel({ args }: CommandContext): ReadConsistency | string {
  const alone = args.count === 3;
  if (args.is(2, 'LINEARIZABLE')) return alone ? { kind: 'linearizable' } : Errors.syntax;
  if (args.is(2, 'EVENTUAL')) return alone ? { kind: 'eventual' } : Errors.syntax;
  const bounded = args.is(2, 'BOUNDED');
  if (!bounded && !args.is(2, 'CAUSAL')) {
    return `ERR unknown read level '${args.latin1(2).slice(0, 128)}': it is linearizable, bounded <milliseconds>, causal <index> or eventual`;
  }
  if (args.count !== 4) return Errors.syntax;
  const value = args.integer(3);
  if (!(value >= 0)) return Errors.notInteger;
  return bounded ? { kind: 'bounded', stalenessMs: value } : { kind: 'causal', index: value };
}

function read(context: CommandContext): void {
  const { args, reply, session } = context;
  if (args.count === 2) {
    return reply.bulkText(levelName(session.readConsistency));
  }
  if (args.count > 4) return reply.error(wrongArity('holdfast|read'));
  const level = parseLevel(context);
  if (typeof level === 'string') return reply.error(level);
  // This newer read level ends READONLY.
  session.readonly = false;
  session.readConsistency = level;
  reply.ok();
}

function status({ reply, server }: CommandContext): void {
  const raft = server.group.status();
  replyFields(
    reply,
    [
      ['node', raft.nodeName],
      ['state', raft.role],
      ['leader', raft.leaderName],
      ['leader-address', raft.leaderAddr],
      ['cluster', raft.clusterId],
      ['term', raft.term],
      ['commit-index', raft.commitIndex],
      ['applied-index', raft.appliedIndex],
      ['last-index', raft.lastIndex],
    ],
    1,
  );
  reply.bulkText('members');
  reply.array(raft.members.length);
  for (const member of raft.members) {
    replyFields(reply, [
      ['name', member.name],
      ['role', member.role],
      ['host', member.host],
      ['client-port', member.clientPort],
      ['match-index', member.matchIndex],
      ['connected', member.connected],
      ['lag-ms', Math.round(member.lagMs)],
      ['data', member.hasData],
      ...healthReplyFields(member.health),
      ...placementReplyFields(member.placement),
    ]);
  }
}

function transfer({ args, reply, server, session }: CommandContext): void {
  if (args.count > 3) return reply.error(wrongArity('holdfast|transfer'));
  const target = args.count === 3 ? textArgument(args, 2) : undefined;
  const raft = server.group.status();
  if (args.count === 3 && !raft.members.some((member) => member.name === target)) {
    return reply.error(
      `ERR no member is named '${args.latin1(2).slice(0, 128)}'; the members are ${raft.members.map((member) => member.name).join(', ')}`,
    );
  }
  replyOutcomeLater(session, (done) => server.group.transfer(target, done));
}

const flags: readonly CommandFlag[] = ['noscript', 'loading', 'stale', 'fast'];

const command = family({ group: 'holdfast', categories: ['connection'], since: '0.1.0' });

/** Sorts help by subcommand. Indented lines stay with the line above them. */
function sortedHelp(lines: readonly string[]): string[] {
  const nameOf = (entry: string): string => entry.split(/\s/, 1)[0]!;
  return lines
    .join('\n')
    .split(/\n(?! )/)
    .sort((a, b) => Number(nameOf(a) > nameOf(b)) - Number(nameOf(a) < nameOf(b)))
    .flatMap((entry) => entry.split('\n'));
}

/** Returns HOLDFAST with the features' subcommands and their help. */
export const holdfastCommand = (
  more: readonly CommandSpec[],
  moreHelp: readonly string[],
  types: readonly ValueTypeDefinition[],
): CommandSpec =>
  command('holdfast', {
    arity: -2,
    categories: [],
    summary: 'Read levels and the state of the Raft group',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      command('help', {
        arity: 2,
        flags,
        summary: 'Lists the subcommands of HOLDFAST',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'holdfast', sortedHelp([...HELP, ...moreHelp])),
      }),
      command('index', {
        arity: 2,
        flags,
        summary: 'Returns the newest log index that this connection has written or seen',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply, session }) => reply.integer(session.lastIndex),
      }),
      command('read', {
        usage: '[LINEARIZABLE|BOUNDED milliseconds|CAUSAL index:int|EVENTUAL]',
        arity: -2,
        flags,
        summary: 'Sets the read level of this connection, or returns it',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: read,
      }),
      command('status', {
        arity: 2,
        flags: ['admin', 'noscript', 'loading', 'stale'],
        summary: 'Returns the leader, the members and the log indexes as this node knows them',
        complexity: 'O(N) where N is the number of members',
        outsideLog: { concerns: 'node', catchesUp: false },
        handler: status,
      }),
      ...memberSubcommands,
      atomicSubcommand,
      effectSubcommand,
      ...importSubcommands,
      ...partSubcommands(types),
      pauseSubcommand,
      ...more,
      ...snapshotSubcommands,
      command('transfer', {
        usage: '[node]',
        arity: -2,
        insideExec: 'refuse',
        flags: ['admin', 'noscript', 'loading', 'stale', 'no_multi'],
        categories: [],
        summary: 'Transfers leadership to another member',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: transfer,
      }),
    ],
  });
