// CLUSTER and ASKING, for clients in cluster mode. Each shard's leader is its master; a cluster without shards is one
// shard with all slots. Raft decides on leader and members, and the logs on slots, so nothing can be changed here.
//
// What must hold: a client that asks while there is no leader gets the next one, since libraries ask only once, when a
// connection breaks.
import { slotCount, slotRangesText } from '../../base/slot-ranges.ts';
import type { Reply } from '../../resp/reply.ts';
import { replyFields } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand, integerOrReply } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { Errors } from '../errors.ts';
import { family, type CommandFlag, type CommandSpec, type Handler } from '../spec.ts';
import { slotStats } from './slot-stats.ts';
import { keySlot, SLOTS } from './slots.ts';
import type { Shard, ShardNode } from './topology.ts';

const DISABLED = 'ERR This instance has cluster support disabled';

const HELP = [
  'COUNTKEYSINSLOT <slot>',
  '    The number of keys in that slot.',
  'GETKEYSINSLOT <slot> <count>',
  '    Names of keys in that slot.',
  'INFO',
  '    The state of the cluster.',
  'KEYSLOT <key>',
  '    The slot of a key.',
  'LINKS',
  "    This node's connections to the others.",
  'MYID',
  "    This node's id.",
  'MYSHARDID',
  "    The shard's id, the same on all nodes.",
  'NODES',
  '    The nodes, a line each:',
  '    <id> <ip:port> <flags> <master> <pings> <pongs> <epoch> <link> <slot> ...',
  'REPLICAS <node-id>',
  '    The replicas of the master.',
  'SHARDS',
  '    The shards: their slots and their nodes.',
  'SLOT-STATS (SLOTSRANGE <first> <last> | ORDERBY <metric> [LIMIT <count>] [ASC|DESC])',
  "    The keys of slots, and what this node's clients spend on them.",
  'SLOTS',
  '    The slots, and who has them.',
];

const inCluster =
  (handler: Handler): Handler =>
  (context) => {
    if (context.server.topology.clusterEnabled) handler(context);
    else context.reply.error(DISABLED);
  };

/** `write` gets this node's shard first. */
const ofShards = (write: (reply: Reply, shards: readonly Shard[], argument: string) => void): Handler =>
  inCluster(({ args, server, session }) => {
    const argument = args.count > 2 ? args.latin1(2) : '';
    session.defer((finish) => {
      server.topology.describeAll(session, (shards) => {
        write(session.deferredReply, shards, argument);
        finish();
      });
    });
  });

const nodesOf = ({ master, replicas }: Shard): ShardNode[] => [master, ...replicas];

function slots(reply: Reply, all: readonly Shard[]): void {
  if (all[0]!.isDeadEnd === true) return reply.error(Errors.clusterDown);
  const ranges = all.flatMap((shard) => shard.slots.map(([first, last]) => ({ first, last, shard })));
  reply.array(ranges.length);
  for (const { first, last, shard } of ranges.sort((a, b) => a.first - b.first)) {
    const serving = nodesOf(shard).filter((node) => node.isMaster || node.health === 'online');
    reply.array(2 + serving.length);
    reply.integer(first);
    reply.integer(last);
    for (const node of serving) replySlotsNode(reply, node);
  }
}

/** The last element has the names of the node that its endpoint does not give. */
function replySlotsNode(reply: Reply, { host, ip, hostname, port, id }: ShardNode): void {
  reply.array(4);
  if (host === '') reply.null();
  else reply.bulkText(host);
  reply.integer(port);
  reply.bulkText(id);
  const names = Object.entries({ ip, hostname }).filter(([, name]) => name !== '' && name !== host);
  if (names.length === 0) reply.array(0);
  else replyFields(reply, names);
}

function shards(reply: Reply, all: readonly Shard[]): void {
  reply.array(all.length);
  for (const shard of all) {
    reply.map(2);
    reply.bulkText('slots');
    reply.array(2 * shard.slots.length);
    for (const slot of shard.slots.flat()) reply.integer(slot);
    reply.bulkText('nodes');
    const nodes = nodesOf(shard);
    reply.array(nodes.length);
    for (const { id, host, ip, hostname, plainPort, tlsPort, isMaster, matchIndex, health } of nodes) {
      replyFields(reply, [
        ['id', id],
        ...portsOf(plainPort, tlsPort),
        ['ip', ip],
        ['endpoint', host],
        ...(hostname === '' ? [] : [['hostname', hostname] as const]),
        ['role', isMaster ? 'master' : 'replica'],
        ['replication-offset', Math.max(0, matchIndex)],
        ['health', health],
      ]);
    }
  }
}

const portsOf = (plain: number, tls: number): (readonly [string, number])[] => [
  ...(plain === 0 && tls > 0 ? [] : [['port', plain] as const]),
  ...(tls === 0 ? [] : [['tls-port', tls] as const]),
];

/** Returns a line of CLUSTER NODES. */
function nodeLine(shard: Shard, { id, ip, hostname, port, peerPort, isSelf, isMaster, health }: ShardNode): string {
  const { epoch, master } = shard;
  const flags = [
    ...(isSelf ? ['myself'] : []),
    isMaster ? 'master' : 'slave',
    ...(health === 'fail' ? ['fail'] : []),
  ].join(',');
  const link = health === 'fail' ? 'disconnected' : 'connected';
  const owned = isMaster && shard.slots.length > 0 ? ` ${slotRangesText(shard.slots)}` : '';
  const address = `${ip}:${port}@${peerPort}${hostname === '' ? '' : `,${hostname}`}`;
  return `${id} ${address} ${flags} ${isMaster ? '-' : master.id} 0 0 ${epoch} ${link}${owned}`;
}

function nodes(reply: Reply, all: readonly Shard[]): void {
  reply.verbatim(all.flatMap((shard) => nodesOf(shard).map((node) => `${nodeLine(shard, node)}\n`)).join(''), 'txt');
}

/** The state stays ok while another shard is down: libraries would not use the rest otherwise. */
function info(reply: Reply, all: readonly Shard[]): void {
  const own = all[0]!;
  const slotsIn = (some: readonly Shard[]): number => slotCount(some.flatMap((shard) => shard.slots));
  const led = all.filter(({ isLed }) => isLed);
  const assigned = slotsIn(all);
  const ok = Math.max(
    0,
    led.reduce((left, { closedSlots = 0 }) => left - closedSlots, slotsIn(led)),
  );
  const fields: ReadonlyArray<readonly [string, string | number]> = [
    ['cluster_state', own.isLed && !own.closedSlots && assigned === SLOTS ? 'ok' : 'fail'],
    ['cluster_slots_assigned', assigned],
    ['cluster_slots_ok', ok],
    ['cluster_slots_pfail', 0],
    ['cluster_slots_fail', assigned - ok],
    ['cluster_known_nodes', all.flatMap(nodesOf).length],
    ['cluster_size', all.filter((shard) => shard.slots.length > 0).length],
    ['cluster_current_epoch', all.reduce((highest, { epoch }) => Math.max(highest, epoch), 0)],
    ['cluster_my_epoch', own.epoch],
    ['cluster_stats_messages_sent', 0],
    ['cluster_stats_messages_received', 0],
    ['total_cluster_links_buffer_limit_exceeded', 0],
  ];
  reply.verbatim(fields.map(([name, value]) => `${name}:${value}\r\n`).join(''), 'txt');
}

function replicas(reply: Reply, all: readonly Shard[], of: string): void {
  const id = of.toLowerCase();
  const shard = all.find((each) => nodesOf(each).some((node) => node.id === id));
  if (shard === undefined) return reply.error(`ERR Unknown node ${of.slice(0, 128)}`);
  if (shard.master.id !== id) return reply.error('ERR The specified node is not a master');
  reply.array(shard.replicas.length);
  for (const replica of shard.replicas) reply.bulkText(nodeLine(shard, replica));
}

function links(reply: Reply, all: readonly Shard[]): void {
  const connected = all
    .flatMap((shard, i) => (i === 0 ? nodesOf(shard) : [shard.master]))
    .filter(({ isSelf, health }) => !isSelf && health !== 'fail');
  reply.array(connected.length);
  for (const { id } of connected) {
    replyFields(reply, [
      ['direction', 'to'],
      ['node', id],
      ['create-time', 0],
      ['events', 'rw'],
      ['send-buffer-allocated', 0],
      ['send-buffer-used', 0],
    ]);
  }
}

/** Replies an error if it returns undefined. */
function slotOrReply(context: CommandContext, error: string): number | undefined {
  const slot = integerOrReply(context, 2);
  if (slot === undefined) return undefined;
  if (slot >= 0n && slot < BigInt(SLOTS)) return Number(slot);
  context.reply.error(error);
  return undefined;
}

/**
 * Calls `take` with a slot's keys until it returns false. Searches all keys, since nothing else needs an index by slot.
 */
function eachKeyIn(
  slot: number,
  { db, keyspace, nowMs }: CommandContext,
  take: (bytes: Uint8Array, start: number, end: number) => boolean,
): void {
  for (let position = 0; position < db.size; position++) {
    const key = db.at(position);
    const { bytes, start, end } = keyspace.keySpan(key);
    if (keySlot(bytes, start, end) !== slot || db.isExpired(key, nowMs)) continue;
    if (!take(bytes, start, end)) return;
  }
}

function countKeysInSlot(context: CommandContext): void {
  const slot = slotOrReply(context, 'ERR Invalid slot');
  if (slot === undefined) return;
  let count = 0;
  eachKeyIn(slot, context, () => ++count > 0);
  context.reply.integer(count);
}

function getKeysInSlot(context: CommandContext): void {
  const { reply } = context;
  const invalid = 'ERR Invalid slot or number of keys';
  const wanted = integerOrReply(context, 3);
  if (wanted === undefined) return;
  const slot = slotOrReply(context, invalid);
  if (slot === undefined) return;
  if (wanted < 0n) return reply.error(invalid);
  const arrayAt = reply.beginArray();
  let count = 0;
  if (wanted > 0n) {
    eachKeyIn(slot, context, (bytes, start, end) => {
      reply.bulk(bytes, start, end);
      return ++count < wanted;
    });
  }
  reply.endArray(arrayAt, count);
}
const perNode = 'O(N) where N is the total number of Cluster nodes';

/** Subcommands that change a Redis Cluster. */
const CHANGES: ReadonlyArray<readonly [name: string, arity: number, since: string, usage: string]> = [
  ['addslots', -3, '3.0.0', 'slot:int...'],
  ['addslotsrange', -4, '7.0.0', '(start-slot:int end-slot:int)...'],
  ['bumpepoch', 2, '3.0.0', ''],
  ['delslots', -3, '3.0.0', 'slot:int...'],
  ['delslotsrange', -4, '7.0.0', '(start-slot:int end-slot:int)...'],
  ['failover', -2, '3.0.0', '[FORCE|TAKEOVER]'],
  ['flushslots', 2, '3.0.0', ''],
  ['forget', 3, '3.0.0', 'node-id'],
  ['meet', -4, '3.0.0', 'ip port:int [cluster-bus-port:int]'],
  ['replicate', 3, '3.0.0', 'node-id'],
  ['reset', -2, '3.0.0', '[HARD|SOFT]'],
  ['saveconfig', 2, '3.0.0', ''],
  ['set-config-epoch', 3, '3.0.0', 'config-epoch:int'],
  ['setslot', -4, '3.0.0', 'slot:int (IMPORTING node-id|MIGRATING node-id|NODE node-id|STABLE)'],
];

const changeFlags = (name: string): readonly CommandFlag[] =>
  name === 'reset' ? ['admin', 'noscript', 'stale'] : ['admin', 'stale', 'no_async_loading'];

const command = family({ group: 'cluster', insideExec: 'refuse', since: '3.0.0' });

const changes = CHANGES.map(([name, arity, since, usage]) =>
  command(name, {
    usage,
    arity,
    flags: changeFlags(name),
    since,
    summary: 'Refused: members come and go by HOLDFAST ADDNODE and REMOVENODE, the leadership by HOLDFAST TRANSFER',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: inCluster(({ reply, server }) => {
      const slotsAre = server.topology.name === '' ? 'one shard has all slots' : 'holdfast shards moves slots';
      reply.error(
        `ERR CLUSTER ${name.toUpperCase()} is not used by Holdfast: ${slotsAre}; see HOLDFAST ADDNODE, REMOVENODE and TRANSFER`,
      );
    }),
  }),
);

export const clusterCommands: readonly CommandSpec[] = [
  command('cluster', {
    arity: -2,
    summary: 'The nodes as a Redis Cluster',
    complexity: 'Depends on subcommand.',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: replyUnknownSubcommand,
    subcommands: [
      ...changes,
      command('count-failure-reports', {
        usage: 'node-id',
        arity: 3,
        flags: ['admin', 'loading', 'stale'],
        summary: 'Always 0: the leader is found by votes',
        complexity: 'O(N) where N is the number of failure reports',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: inCluster(({ reply }) => reply.integer(0)),
      }),
      command('countkeysinslot', {
        usage: 'slot:int',
        arity: 3,
        class: 'read',
        insideExec: 'queue',
        flags: ['stale'],
        summary: 'The number of keys in a slot',
        complexity: 'O(N) where N is the number of keys in the database',
        handler: inCluster(countKeysInSlot),
      }),
      command('getkeysinslot', {
        usage: 'slot:int count',
        arity: 4,
        class: 'read',
        insideExec: 'queue',
        flags: ['stale'],
        summary: 'Names of keys in a slot',
        complexity: 'O(N) where N is the number of keys in the database',
        handler: inCluster(getKeysInSlot),
      }),
      command('help', {
        arity: 2,
        flags: ['loading', 'stale'],
        since: '5.0.0',
        summary: 'The subcommands of CLUSTER',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: inCluster(({ reply }) => replyHelp(reply, 'cluster', HELP)),
      }),
      command('info', {
        arity: 2,
        flags: ['stale'],
        summary: 'The state of the cluster',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofShards(info),
      }),
      command('keyslot', {
        usage: 'key:string',
        arity: 3,
        insideExec: 'queue',
        flags: ['loading', 'stale'],
        summary: 'The slot of a key',
        complexity: 'O(N) where N is the number of bytes in the key',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: inCluster(({ args, reply }) => reply.integer(keySlot(args.bytes, args.start(2), args.end(2)))),
      }),
      command('links', {
        arity: 2,
        flags: ['stale'],
        since: '7.0.0',
        summary: "This node's connections to the others",
        complexity: perNode,
        outsideLog: { concerns: 'node', catchesUp: false },
        handler: ofShards(links),
      }),
      command('myid', {
        arity: 2,
        insideExec: 'queue',
        flags: ['loading', 'stale'],
        summary: "This node's id",
        outsideLog: { concerns: 'node', catchesUp: false },
        handler: inCluster(({ reply, server }) => reply.bulkText(server.topology.ownId)),
      }),
      command('myshardid', {
        arity: 2,
        insideExec: 'queue',
        flags: ['loading', 'stale'],
        since: '7.2.0',
        summary: "Returns the shard's id",
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: inCluster(({ reply, server }) => reply.bulkText(server.topology.shardId)),
      }),
      command('nodes', {
        arity: 2,
        flags: ['stale'],
        summary: 'The nodes, a line each',
        complexity: perNode,
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofShards(nodes),
      }),
      command('replicas', {
        usage: 'node-id',
        arity: 3,
        flags: ['admin', 'stale'],
        since: '5.0.0',
        summary: 'The replicas of the master',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofShards(replicas),
      }),
      command('shards', {
        arity: 2,
        flags: ['stale'],
        since: '7.0.0',
        summary: 'The shards: their slots and their nodes',
        complexity: perNode,
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofShards(shards),
      }),
      command('slaves', {
        usage: 'node-id',
        arity: 3,
        flags: ['admin', 'stale'],
        summary: 'The replicas of the master',
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofShards(replicas),
      }),
      command('slot-stats', {
        usage: '(SLOTSRANGE start-slot:int end-slot:int|ORDERBY metric [LIMIT limit:int] [ASC|DESC])',
        arity: -4,
        insideExec: 'queue',
        flags: ['loading', 'stale'],
        since: '8.2.0',
        summary: 'Returns statistics of slots',
        complexity: 'O(N) where N is the number of keys in the database',
        outsideLog: { concerns: 'node', catchesUp: false },
        handler: inCluster(slotStats),
      }),
      command('slots', {
        arity: 2,
        flags: ['stale'],
        summary: 'The slots, and who has them',
        complexity: perNode,
        outsideLog: { concerns: 'cluster', catchesUp: false },
        handler: ofShards(slots),
      }),
    ],
  }),
  command('asking', {
    arity: 1,
    insideExec: 'queue',
    flags: ['fast'],
    categories: ['connection'],
    summary: 'Taken for compatibility: no node answers ASK',
    ahead: true,
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: inCluster(({ reply }) => reply.ok()),
  }),
];
