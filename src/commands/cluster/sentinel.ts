// SENTINEL, for clients that ask for the master's address. Every node answers for its cluster, whose leader is the
// master. The other members appear both as replicas and as Sentinels, at their client ports.
//
// What must hold: a client that asks while there is no leader gets the last one at once, and the next by
// +switch-master, as from a Sentinel. ioredis gives up for good if that message comes while it waits for an address. A
// node that cannot serve and knows no other leader answers nil, so that the client asks the next Sentinel. It
// refuses MASTER, since node-redis tries the next Sentinel only after an error. MASTERS has the flag s_down instead,
// since redis-py tries the next one only without an error.
import type { Reply } from '../../resp/reply.ts';
import { replyOutcomeLater } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, type CommandSpec, type Handler } from '../spec.ts';
import type { Shard, ShardNode } from './topology.ts';

const HELP = [
  'CKQUORUM <master-name>',
  '    Whether a majority of the nodes can be reached.',
  'FAILOVER <master-name>',
  '    Hand the leadership to another node.',
  'GET-MASTER-ADDR-BY-NAME <master-name>',
  '    The address of the leader.',
  'MASTER <master-name>',
  '    What is known of the leader.',
  'MASTERS',
  '    The same, in a list of one.',
  'MYID',
  "    This node's id.",
  'REPLICAS <master-name>',
  '    What is known of the other nodes.',
  'SENTINELS <master-name>',
  '    Who else answers as a Sentinel: the other nodes.',
];

const NO_SUCH_MASTER = 'ERR No such master with that name';
const SILENT_MS = 30_000;

type Field = readonly [string, string | number];

/** Replies numbers as text too. */
function replyState(reply: Reply, fields: readonly Field[]): void {
  reply.map(fields.length);
  for (const [name, value] of fields) {
    reply.bulkText(name);
    reply.bulkText(String(value));
  }
}

/** Returns the fields that masters, replicas and Sentinels share. */
function stateOf({ host, port, id, health, silentMs }: ShardNode, name: string, flags: string): Field[] {
  const isLost = health !== 'online';
  const silent = Math.max(0, Math.round(silentMs));
  return [
    ['name', name],
    ['ip', host],
    ['port', port],
    ['runid', id],
    ['flags', isLost ? `s_down,${flags},disconnected` : flags],
    ['link-pending-commands', 0],
    ['link-refcount', 1],
    ['last-ping-sent', 0],
    ['last-ok-ping-reply', silent],
    ['last-ping-reply', silent],
    ...(isLost ? [['s-down-time', silent] as const] : []),
    ['down-after-milliseconds', SILENT_MS],
  ];
}

/** Returns the priority in Redis's terms, where 0 means never promoted. It says nothing about leader-priority. */
export const replicaPriority = (votes: boolean): number => (votes ? 100 : 0);

const quorumOf = ({ replicas }: Shard): number => Math.floor((1 + replicas.length) / 2) + 1;

function replyMaster(reply: Reply, shard: Shard, name: string): void {
  const { master, replicas, epoch, isLed } = shard;
  replyState(reply, [
    ...stateOf({ ...master, health: 'online' }, name, isLed ? 'master' : 's_down,o_down,master'),
    ['info-refresh', 0],
    ['role-reported', 'master'],
    ['role-reported-time', 0],
    ['config-epoch', epoch],
    ['num-slaves', replicas.length],
    ['num-other-sentinels', replicas.length],
    ['quorum', quorumOf(shard)],
    ['failover-timeout', 180_000],
    ['parallel-syncs', 1],
  ]);
}

function replyMasterOrRefuse(reply: Reply, shard: Shard, name: string): void {
  if (shard.isDeadEnd === true) reply.error(Errors.clusterDown);
  else replyMaster(reply, shard, name);
}

function replyReplicas(reply: Reply, { master, replicas }: Shard): void {
  reply.array(replicas.length);
  for (const replica of replicas) {
    replyState(reply, [
      ...stateOf(replica, `${replica.host}:${replica.port}`, 'slave'),
      ['info-refresh', 0],
      ['role-reported', 'slave'],
      ['role-reported-time', 0],
      ['master-link-down-time', replica.health === 'fail' ? Math.max(0, Math.round(replica.silentMs)) : 0],
      ['master-link-status', replica.health === 'online' ? 'ok' : 'err'],
      ['master-host', master.host],
      ['master-port', master.port],
      ['slave-priority', replicaPriority(replica.isVoter && replica.health !== 'loading')],
      ['slave-repl-offset', Math.max(0, replica.matchIndex)],
      ['replica-announced', 1],
    ]);
  }
}

function replySentinels(reply: Reply, { master, replicas, epoch }: Shard): void {
  const others = [master, ...replicas].filter(({ isSelf }) => !isSelf);
  reply.array(others.length);
  for (const node of others) {
    replyState(reply, [
      ...stateOf(node, node.id, 'sentinel'),
      ['last-hello-message', Math.max(0, Math.round(node.silentMs))],
      ['voted-leader', '?'],
      ['voted-leader-epoch', epoch],
    ]);
  }
}

function replyQuorum(reply: Reply, shard: Shard): void {
  const usable = [shard.master, ...shard.replicas].filter(({ isSelf, health }) => isSelf || health === 'online').length;
  if (shard.isLed && usable >= quorumOf(shard))
    reply.simple(`OK ${usable} usable Sentinels. Quorum and failover authorization can be reached`);
  else
    reply.error(
      `NOQUORUM ${usable} usable Sentinels. Not enough available Sentinels to reach the specified quorum for this master`,
    );
}

function replyLater({ server, session }: CommandContext, write: (reply: Reply, shard: Shard) => void): void {
  session.defer((finish) => {
    server.topology.describe(session, 'last', (shard) => {
      write(session.deferredReply, shard);
      finish();
    });
  });
}

/** Replies an error unless argument 2 is the master's name. */
const ofMaster =
  (write: (reply: Reply, shard: Shard, name: string) => void): Handler =>
  (context) => {
    const name = context.server.topology.masterName;
    if (context.args.latin1(2) !== name) return context.reply.error(NO_SUCH_MASTER);
    replyLater(context, (reply, shard) => write(reply, shard, name));
  };

function masters(context: CommandContext): void {
  replyLater(context, (reply, shard) => {
    reply.array(1);
    replyMaster(reply, shard, context.server.topology.masterName);
  });
}

function masterAddress(context: CommandContext): void {
  if (context.args.latin1(2) !== context.server.topology.masterName) return context.reply.nullArray();
  replyLater(context, (reply, { isDeadEnd, master: { host, port } }) => {
    if (isDeadEnd === true) return reply.nullArray();
    reply.array(2);
    reply.bulkText(host);
    reply.bulkInteger(port);
  });
}

function failover({ args, reply, server, session }: CommandContext): void {
  if (args.latin1(2) !== server.topology.masterName) return reply.error(NO_SUCH_MASTER);
  replyOutcomeLater(session, (done) => server.group.transfer(undefined, done));
}

const command = family({
  group: 'sentinel',
  flags: ['admin'],
  insideExec: 'refuse',
  since: '2.8.4',
  complexity: 'O(N) where N is the number of nodes',
});

export const sentinelCommands: readonly CommandSpec[] = [
  command('sentinel', {
    arity: -2,
    summary: 'Where the leader is, as Redis Sentinel says it',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      command('ckquorum', {
        usage: 'master-name',
        arity: 3,
        summary: 'Whether a majority of the nodes can be reached',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofMaster(replyQuorum),
      }),
      command('failover', {
        usage: 'master-name',
        arity: 3,
        summary: 'Hands the leadership to another node',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: failover,
      }),
      command('get-master-addr-by-name', {
        usage: 'master-name',
        arity: 3,
        summary: 'The address of the leader',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: masterAddress,
      }),
      command('help', {
        arity: 2,
        since: '6.2.0',
        summary: 'The subcommands of SENTINEL',
        complexity: 'O(1)',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'sentinel', HELP),
      }),
      command('master', {
        usage: 'master-name',
        arity: 3,
        summary: 'What is known of the leader',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofMaster(replyMasterOrRefuse),
      }),
      command('masters', {
        arity: 2,
        summary: 'What is known of the leader, in a list of one',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: masters,
      }),
      command('myid', {
        arity: 2,
        since: '6.2.0',
        summary: "This node's id",
        complexity: 'O(1)',
        outsideLog: { concerns: 'node', catchesUp: false },
        handler: ({ reply, server }) => reply.bulkText(server.topology.ownId),
      }),
      command('replicas', {
        usage: 'master-name',
        arity: 3,
        since: '5.0.0',
        summary: 'What is known of the other nodes',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofMaster(replyReplicas),
      }),
      command('sentinels', {
        usage: 'master-name',
        arity: 3,
        summary: 'Who else answers as a Sentinel',
        outsideLog: { concerns: 'node', catchesUp: false },
        handler: ofMaster(replySentinels),
      }),
      command('slaves', {
        usage: 'master-name',
        arity: 3,
        summary: 'What is known of the other nodes',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofMaster(replyReplicas),
      }),
    ],
  }),
];
