// Whatever becomes of the majority, a client has its answer in time: every way in which a command can wait, with a
// consensus that says nothing any more. Times are those of ManualNode: 1000 ms for uncertain-after-ms, 2000 ms for four
// election timeouts.
import { expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../src/base/entry.ts';
import { Errors } from '../../src/commands/errors.ts';
import { Proposals } from '../../src/engine/proposals.ts';
import { ManualNode, type ManualSocket } from '../server/manual-node.ts';

const PATIENCE_MS = 5000;
const LEADER_WAIT_MS = 2000;
/** Waits are looked at so often. */
const CRON_MS = 100;

interface Wait {
  readonly name: string;
  /** A node that is about to hear nothing more, and the client whose command waits. */
  readonly begin: () => { node: ManualNode; client: ManualSocket };
  readonly withinMs: number;
  readonly reply: string;
}

/** A leader that has a proposal on its way. */
function busyLeader(): ManualNode {
  const node = ManualNode.leader();
  node.connect().send('SET first 1');
  return node;
}

function asks(node: ManualNode, ...commands: string[]): { node: ManualNode; client: ManualSocket } {
  const client = node.connect();
  client.send(...commands);
  return { node, client };
}

function without(node: ManualNode): ManualNode {
  node.state('follower', 0, 3);
  return node;
}

/** Its lease is over, and nobody confirms a read. */
function withoutLease(node: ManualNode): ManualNode {
  node.cell.leaseUntilMs = 0;
  return node;
}

function withExpired(node: ManualNode): ManualNode {
  node.connect().send('SET gone 1 PX 10');
  node.commitAll();
  node.clock.pass(100);
  return node;
}

const WAITS: readonly Wait[] = [
  {
    name: 'a write in a proposal',
    begin: () => asks(ManualNode.leader(), 'SET a 1'),
    withinMs: PATIENCE_MS,
    reply: Errors.uncertain,
  },
  {
    name: 'a write in the batch behind a proposal',
    begin: () => asks(busyLeader(), 'SET a 1'),
    withinMs: PATIENCE_MS,
    reply: Errors.clusterDown,
  },
  {
    name: 'an EXEC in a proposal',
    begin: () => asks(ManualNode.leader(), 'MULTI', 'SET a 1', 'EXEC'),
    withinMs: PATIENCE_MS,
    reply: Errors.uncertain,
  },
  {
    name: 'a write that was forwarded',
    begin: () => asks(ManualNode.follower(), 'SET a 1'),
    withinMs: PATIENCE_MS,
    reply: Errors.uncertain,
  },
  {
    name: 'a write in the batch without a leader',
    begin: () => asks(without(ManualNode.follower()), 'SET a 1'),
    withinMs: LEADER_WAIT_MS,
    reply: Errors.clusterDown,
  },
  {
    name: 'a read on a leader without a lease',
    begin: () => asks(withoutLease(ManualNode.leader()), 'GET a'),
    withinMs: LEADER_WAIT_MS,
    reply: Errors.clusterDown,
  },
  {
    name: 'a read on a follower',
    begin: () => asks(ManualNode.follower(), 'GET a'),
    withinMs: LEADER_WAIT_MS,
    reply: Errors.behind,
  },
  {
    name: 'a read that met an expired key',
    begin: () => asks(withExpired(ManualNode.leader()), 'GET gone'),
    withinMs: PATIENCE_MS,
    reply: Errors.clusterDown,
  },
  {
    name: 'a read behind a write',
    begin: () => asks(ManualNode.leader(), 'SET a 1', 'GET a'),
    withinMs: PATIENCE_MS,
    reply: Errors.uncertain,
  },
  {
    name: 'a replicated setting',
    begin: () => asks(ManualNode.leader(), 'CONFIG SET hash-max-listpack-entries 7'),
    withinMs: PATIENCE_MS,
    reply: Errors.uncertain,
  },
];

test.each(WAITS)('$name is answered within $withinMs ms', ({ begin, withinMs, reply }) => {
  const { node, client } = begin();
  // What was there before the command began to wait.
  const before = client.take();
  expect(before).not.toContain(reply);
  node.clock.pass(withinMs / 2);
  expect(client.take()).toBe('');
  node.clock.pass(withinMs / 2 + CRON_MS);
  expect(client.take()).toContain(reply);
  client.send('PING');
  expect(client.take()).toBe('+PONG\r\n');
});

test('a leader that gets nothing into its log refuses what comes after as soon as one without a leader does', () => {
  const node = busyLeader();
  node.clock.pass(PATIENCE_MS + CRON_MS);
  const { client } = asks(node, 'SET late 1');
  node.clock.pass(LEADER_WAIT_MS + CRON_MS);
  expect(client.take()).toBe(`-${Errors.clusterDown}\r\n`);
  // It is committed after all.
  node.commitAll();
  expect(asks(node, 'GET first').client.take()).toBe('$1\r\n1\r\n');
  const after = asks(node, 'SET after 1').client;
  node.commitAll();
  expect(after.take()).toBe('+OK\r\n');
});

test('an entry that was given up does not keep sockets from being read, and is still known if it is committed', () => {
  const proposals = new Proposals();
  proposals.add(1, makeEntry(EntryKind.commands, 1, 3, 0, new Uint8Array(1000)), 0, 0, 100);
  expect([proposals.late(99).length, proposals.bytes > 1000, proposals.records]).toEqual([0, true, 3]);
  expect([proposals.late(100).length, proposals.bytes, proposals.records, proposals.areStuck]).toEqual([1, 0, 0, true]);
  expect([proposals.late(Infinity).length, proposals.bytes, proposals.records]).toEqual([0, 0, 0]);
  expect(proposals.take(1).id).toBe(1);
  expect([proposals.bytes, proposals.records, proposals.areStuck]).toEqual([0, 0, false]);
});
