// A shard serves only its own slots: at the gate, at apply, in scripts, and in reads after their barrier.
import { describe, expect, test } from 'vitest';
import { SLOT_WAIT_MS_MAX } from '../../../src/base/limits.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { CROSS_SLOT, slotOfName } from '../../../src/commands/cluster/slots.ts';
import { RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { onceOf } from '../../../src/features/once/machine/records.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { ManualShards, replies } from './manual-shards.ts';

// Slots: b 3300, c 7365, a 15495.
const halves = (): ManualShards => new ManualShards({ low: '0-8191', high: '8192-16383' });
const MOVED_A = `-MOVED ${slotOfName('a')} ?`;
const MOVED_B = `-MOVED ${slotOfName('b')} ?`;

/** Adds a record of the node's own to its batch. */
function submit({ clock, engine }: ManualNode, ...args: string[]): void {
  const command = commandFrame(['HOLDFAST', 'HANDOVER', ...args]);
  engine.submitInternal(
    RecordKind.command,
    0,
    (builder) => builder.put(command, 0, command.length),
    () => undefined,
  );
  clock.endTurn();
}

/** Returns a follower with an attempt to give the slot of b away, whose CLOSE the leader has yet to commit. */
function followerBeforeClose(): ManualNode {
  const shards = halves();
  shards.ask('low', 'SET b old');
  shards.ask('low', `HOLDFAST MOVESLOTS high ${slotOfName('b')}`);
  shards.runToStep('TAKE');
  const node = shards.node('low');
  node.state('follower', 2, 2);
  node.noop();
  submit(node, 'CLOSE', String(ownershipOf(node.machine).giving!.attempt));
  return node;
}

test('sets of slots', () => {
  const set = SlotSet.ofText('9,0-3 4,16383');
  expect([set.text, set.size, set.has(4), set.has(5)]).toEqual(['0-4 9 16383', 7, true, false]);
  const other = SlotSet.of([[3, 8]]);
  expect([set.with(other), set.without(other), set.common(other), set.first(6)].map(({ text }) => text)).toEqual([
    '0-9 16383',
    '0-2 9 16383',
    '3-4',
    '0-4 9',
  ]);
  for (const text of ['16384', '2-1', 'a', '1-', '0 '.repeat(50_000)]) expect(SlotSet.parse(text)).toBeUndefined();
});

test('a group without shards has every key, and no slot state', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('MSET a 1 b 2', 'HOLDFAST SLOTS', 'HOLDFAST MOVESLOTS x 1', 'HOLDFAST HANDOVER SHARD x 0');
  node.commitAll();
  expect(replies(client)).toEqual([
    'OK',
    null,
    expect.stringMatching(/^-ERR this cluster is not a shard/),
    "-ERR only a shard's leader logs HANDOVER SHARD",
  ]);
  expect(node.machine.snapshotState().parts.fields['ownership']).toBeUndefined();
});

test.each([
  ['SET a 1', '0-8191', false],
  ['SET a 1', '0-16383', true],
  ['SELECT 1|SET a 1', '0-16383', false],
])('after %s, a group becomes a shard with %s: %s', (commands, slots, becomes) => {
  const node = ManualNode.leader();
  node.connect().send(...commands.split('|')); // at most 2: the commands above
  node.commitAll();
  submit(node, 'SHARD', 'one', slots);
  node.commitAll();
  expect(ownershipOf(node.machine).isSharded).toBe(becomes);
});

describe('the gate', () => {
  test('redirects foreign slots, and refuses several even if all are here', () => {
    const shards = halves();
    const commands = ['SET b 1', 'SET a 1', 'GET a', 'WATCH a', 'MGET b c', 'MSET {b}1 1 {b}2 2'];
    expect(commands.map((command) => shards.ask('low', command))).toEqual([
      'OK',
      MOVED_A,
      MOVED_A,
      MOVED_A,
      `-${CROSS_SLOT}`,
      'OK',
    ]);
  });

  test('judges a transaction as a whole', () => {
    const node = halves().node('low');
    const client = node.connect();
    client.send('MULTI', 'SET b 1', 'SET c 1', 'EXEC', 'MULTI', 'SET a 1', 'EXEC', 'EXISTS b');
    expect(replies(client)).toEqual([
      ...['OK', 'QUEUED', 'QUEUED', `-${CROSS_SLOT}`],
      ...['OK', MOVED_A, expect.stringMatching(/^-EXECABORT/) as unknown, 0],
    ]);
  });

  test('lets commands for a closed slot wait, up to a limit, and serves the other slots', () => {
    const shards = halves();
    shards.ask('low', `HOLDFAST MOVESLOTS high ${slotOfName('b')}`);
    shards.runToStep('OPEN');
    const client = shards.node('low').connect();
    client.send('SET b 1', 'GET b', 'PING');
    expect(shards.ask('low', 'SET c 1')).toBe('OK');
    shards.pass(SLOT_WAIT_MS_MAX - 200);
    expect(replies(client)).toEqual([]);
    shards.pass(400);
    const closed = expect.stringMatching(/^-CLUSTERDOWN this slot is closed/) as unknown;
    expect(replies(client)).toEqual([closed, closed, 'PONG']);
  });
});

describe('past the gate', () => {
  test.each([
    ['SET b new'],
    ['MULTI|SET b new|EXEC'],
    ["EVAL return(redis.call('SET',KEYS[1],'new')) 1 b"],
    ['BLPOP {b}list 0'],
    ['HOLDFAST ONCE 1700000001000-x SET b new'],
  ])('%s behind CLOSE in the log changes nothing', (commands) => {
    const node = followerBeforeClose();
    const client = node.connect();
    client.send(...commands.split('|')); // at most 3: the commands above
    const before = node.machine.keyspace.digest();
    for (const forward of node.forwards) node.commitForward(forward);
    expect(replies(client).at(-1)).toBe(MOVED_B);
    expect([node.machine.keyspace.digest(), node.machine.waiters.size, onceOf(node.machine).ids.count]).toEqual([
      before,
      0,
      0,
    ]);
  });

  test.each([['GET b'], ['MULTI|GET b|EXEC']])('%s is judged after its barrier', (commands) => {
    const node = followerBeforeClose();
    const client = node.connect();
    client.send(...commands.split('|')); // at most 3: the commands above
    node.commitForward(node.forwards[0]!);
    node.answerRead();
    expect(replies(client).at(-1)).toBe(MOVED_B);
  });

  test('a watched key whose slot has left stops the transaction', () => {
    const shards = halves();
    const client = shards.node('low').connect();
    client.send('WATCH b');
    shards.ask('low', `HOLDFAST MOVESLOTS high ${slotOfName('b')}`);
    shards.runToEnd();
    client.send('MULTI', 'SET c 1', 'EXEC');
    shards.pass(1);
    expect(replies(client)).toEqual(['OK', 'OK', 'QUEUED', null]);
  });

  test.each([
    ["redis.call('SET', '{b}x', 1) return 1", ['b'], 1],
    ["return redis.pcall('SET', 'c', 1)", ['b'], /^-ERR Script attempted to access keys that do not hash/],
    ["redis.call('GET', 'b') return redis.pcall('GET', 'c')", [], /^-ERR Script attempted to access keys that/],
    ["return redis.pcall('SET', 'a', 1)", [], /^-ERR Script attempted to access a non local key/],
    ["return redis.pcall('SELECT', 1)", [], /^-ERR SELECT is not allowed in cluster mode/],
  ])('a script stays in one open slot: %s', (script, keys, reply) => {
    expect(halves().ask('low', ['EVAL', script, keys.length, ...keys])).toEqual(
      typeof reply === 'number' ? reply : expect.stringMatching(reply),
    );
  });

  test('patterns of SORT must stay in the slot', () => {
    const shards = halves();
    shards.ask('low', 'RPUSH b 1');
    shards.ask('low', 'SET {b}1 one');
    expect(shards.ask('low', 'SORT b BY nosort GET {b}* GET #')).toEqual(['one', '1']);
    expect(shards.ask('low', 'SORT b GET {*}')).toMatch(/^-ERR GET option of SORT denied in Cluster mode/);
    expect(shards.ask('low', 'SORT b BY {c}* STORE {b}to')).toMatch(/^-ERR BY option of SORT denied in Cluster mode/);
  });
});
