// Work that names no key, while slots are closed: expiry, eviction, flushes, lists of keys and scripts.
import { describe, expect, test, vi } from 'vitest';
import { SLOT_WAIT_MS_MAX } from '../../../src/base/limits.ts';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { SlotKeeper } from '../../../src/features/shards/server/slots/slot-keeper.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { expiredKey } from '../../../src/server/expiry.ts';
import { ManualNode, type ManualSocket } from '../../server/manual-node.ts';
import { ManualShards, NO_NETWORK, replies } from './manual-shards.ts';

const SLOT = slotOfName('b');
const GET_B = "return(redis.call('GET','b'))";
const SET_B = "return(redis.call('SET','b','new'))";

/** Returns shards that have closed the slot of b for a move. OPEN is on its way. */
function closed(...writes: readonly string[]): ManualShards {
  const shards = new ManualShards({ from: '0-8191', to: '8192-16383' });
  shards.node('from').server.expiry.active = true;
  for (const write of ['SET b old', 'SET c stays', ...writes]) shards.ask('from', write);
  shards.ask('from', `HOLDFAST MOVESLOTS to ${SLOT}`);
  shards.runToStep('OPEN');
  return shards;
}

/** Makes the receiver refuse the attempt, and keeps the source from another. */
function fail(shards: ManualShards): void {
  shards.ask('from', 'HOLDFAST MOVESLOTS CANCEL');
  shards.ask('to', 'FLUSHALL');
  shards.runToEnd();
}

test('a slot that closed and opened again aborts the WATCH of a missing key, and no WATCH of another slot', () => {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  const clients = ['{b}missing', '{c}missing'].map((key) => send(shards, `WATCH ${key}`));
  shards.ask('from', 'SET b old');
  shards.ask('from', `HOLDFAST MOVESLOTS to ${SLOT}`);
  shards.runToStep('OPEN');
  fail(shards);
  for (const client of clients) client.send('MULTI', 'SET b new', 'EXEC');
  shards.pass(10);
  expect(clients.map((client) => replies(client).at(-1))).toEqual([null, ['OK']]);
});

/** Sends commands, separated by "|", on a new connection to the source. */
function send(shards: ManualShards, commands: string): ManualSocket {
  const client = shards.node('from').connect();
  client.send(...commands.split('|')); // at most 4: the commands of these tests
  shards.pass(1);
  return client;
}

function passSeconds(shards: ManualShards, seconds: number): void {
  for (let i = 0; i < 10 * seconds; i++) shards.pass(100);
}

describe('the source deletes no key of a closed slot', () => {
  const eventsOf = (listener: ManualSocket): string[] =>
    replies(listener).flatMap((message) =>
      String(message).startsWith('pmessage') ? (message as string[]).slice(2).join(' ').split('__:')[1]! : [],
    );
  const listen = (shards: ManualShards): ManualSocket =>
    send(shards, 'CONFIG SET notify-keyspace-events EA|PSUBSCRIBE __keyevent@0__:*');
  const EXPIRING = ['PEXPIRE b 1000', 'PEXPIRE c 1000', 'HSETEX {b}hash PX 1000 FIELDS 1 f v'];

  test('by its TTL, which the receiver may have extended', () => {
    const shards = closed(...EXPIRING);
    const listener = listen(shards);
    const open = shards.sent.shift()!;
    expect([shards.ask('to', open.args, true), shards.ask('to', 'PERSIST b')]).toEqual(['OK', 1]);
    passSeconds(shards, 2);
    const { appliedIndex } = shards.node('from').machine;
    passSeconds(shards, 1);
    // The leader logs no deletions that would change nothing.
    expect(shards.node('from').machine.appliedIndex).toBe(appliedIndex);
    open.done('OK');
    shards.runToEnd();
    expect([eventsOf(listener), shards.ask('to', 'GET b')]).toEqual([['expired c'], 'old']);
  });

  test('by a record that was on its way, and expires it once the slot is open again', () => {
    const shards = closed('PEXPIRE b 1000');
    const listener = listen(shards);
    const { machine, server } = shards.node('from');
    const key = machine.keyspace.database(0).find(Buffer.from('b'), 0, 1);
    passSeconds(shards, 2);
    server.expiry.expire([expiredKey(machine.keyspace, 0, key)], machine.timeMs + 2000, () => undefined);
    const evict = Buffer.from([1, 0, 0, 0, 1, 0, 0, 0, 'b'.charCodeAt(0)]);
    server.engine.submitInternal(
      RecordKind.evict,
      0,
      (builder) => builder.put(evict, 0, evict.length),
      () => undefined,
    );
    passSeconds(shards, 1);
    expect(eventsOf(listener)).toEqual([]);
    fail(shards);
    passSeconds(shards, 1);
    expect(eventsOf(listener)).toEqual(['expired b']);
  });

  test('to make room', () => {
    const shards = closed();
    const listener = listen(shards);
    shards.ask('from', 'CONFIG SET maxmemory-policy allkeys-random maxmemory 1');
    passSeconds(shards, 1);
    expect(eventsOf(listener)).toEqual(['evicted c']);
  });
});

describe.each(['FLUSHALL', 'FLUSHDB', 'MULTI|FLUSHALL|EXEC', 'HOLDFAST ONCE 1700000001000-x FLUSHALL'])(
  '%s',
  (flush) => {
    test('is refused if the closed slots leave with their keys', () => {
      const shards = closed();
      const client = send(shards, flush);
      shards.runToEnd();
      expect(replies(client).at(-1)).toMatch(/^-.*nothing was flushed/);
      expect([shards.ask('from', 'GET c'), shards.ask('to', 'GET b')]).toEqual(['stays', 'old']);
      client.send('FLUSHALL');
      shards.pass(1);
      expect(replies(client)).toEqual(['OK']);
    });

    test('waits, and runs if they stay', () => {
      const shards = closed();
      const client = send(shards, flush);
      expect(shards.ask('from', 'DBSIZE')).toBe(2);
      fail(shards);
      expect([String(replies(client).at(-1)), shards.ask('from', 'DBSIZE')]).toEqual(['OK', 0]);
    });
  },
);

test('a flush that has waited, and is refused for another reason, leaves no trace on later transactions', () => {
  const shards = closed();
  const client = send(shards, 'FLUSHALL');
  expect(shards.ask('from', 'ACL SETUSER default -flushall')).toBe('OK');
  shards.runToEnd();
  expect(replies(client).at(-1)).toMatch(/^-NOPERM/);
  client.send('MULTI', 'GET c', 'EXEC');
  shards.pass(1);
  expect(replies(client).at(-1)).toEqual(['stays']);
});

test.each([
  ['KEYS *', ['c']],
  ['SCAN 0', ['0', ['c']]],
  ['RANDOMKEY', 'c'],
])('%s waits for closed slots', (list, reply) => {
  const shards = closed();
  const client = send(shards, list);
  expect(replies(client)).toEqual([]);
  shards.runToEnd();
  expect(replies(client)).toEqual([reply]);
});

describe('a script without declared keys', () => {
  test.each([
    [`EVAL ${SET_B} 0`, 'OK'],
    [`EVAL_RO ${GET_B} 0`, 'old'],
  ])('waits, and then runs or is redirected: %s', (script, reply) => {
    const outcomes = [fail, (shards: ManualShards) => shards.runToEnd()].map((end) => {
      const shards = closed();
      const client = send(shards, script);
      expect(replies(client)).toEqual([]);
      end(shards);
      return replies(client);
    });
    expect(outcomes).toEqual([[reply], [`-MOVED ${SLOT} to`]]);
  });

  test('is not redirected as part of a transaction, after a publication, or with an id', () => {
    const shards = closed();
    shards.runToEnd();
    const commands = [
      `MULTI|EVAL ${SET_B} 0|EXEC`,
      `EVAL redis.call('PUBLISH','x','y');${SET_B} 0`,
      `HOLDFAST ONCE 1700000001000-x EVAL ${SET_B} 0`,
    ];
    for (const command of commands)
      expect(String(replies(send(shards, command)).at(-1))).toMatch(/^-ERR Script attempted/);
  });
});

test('slots that stay closed refuse flushes and lists, and scripts that use other slots run', () => {
  const shards = closed();
  const client = send(shards, "FLUSHALL|KEYS *|EVAL return(redis.call('GET','c')) 0|EVAL redis.call('FLUSHALL') 0");
  passSeconds(shards, SLOT_WAIT_MS_MAX / 1000 + 1);
  const refused = (pattern: RegExp): unknown => expect.stringMatching(pattern);
  expect(replies(client)).toEqual([refused(/^-CLUSTERDOWN/), refused(/^-CLUSTERDOWN/), 'stays', refused(/^-TRYAGAIN/)]);
});

test.each([
  ['FLUSHALL', /^-TRYAGAIN/],
  ['MULTI|SET c new|FLUSHDB|EXEC', /^-TRYAGAIN/],
  [`EVAL ${SET_B} 0`, /^-MOVED/],
])('%s behind CLOSE in the log changes nothing', (commands, error) => {
  const shards = new ManualShards({ from: '0-8191', to: '8192-16383' });
  shards.ask('from', 'SET b old');
  shards.ask('from', `HOLDFAST MOVESLOTS to ${SLOT}`);
  shards.runToStep('TAKE');
  const node = shards.node('from');
  node.state('follower', 2, 2);
  node.noop();
  const close = commandFrame(['HOLDFAST', 'HANDOVER', 'CLOSE', ownershipOf(node.machine).giving!.attempt]);
  node.engine.submitInternal(
    RecordKind.command,
    0,
    (builder) => builder.put(close, 0, close.length),
    () => undefined,
  );
  node.clock.endTurn();
  const client = node.connect();
  client.send(...commands.split('|')); // at most 4: the commands above
  const before = node.machine.keyspace.digest();
  for (const forward of node.forwards) node.commitForward(forward);
  expect(replies(client).at(-1)).toMatch(error);
  expect(node.machine.keyspace.digest()).toEqual(before);
});

test.each([
  { slots: '0-16383', hasSeeds: false, hasKeys: false, serves: true },
  { slots: '0-16383', hasSeeds: true, hasKeys: true, serves: true },
  { slots: '0-16383', hasSeeds: true, hasKeys: false, serves: false },
  { slots: '0-8191', hasSeeds: false, hasKeys: false, serves: false },
])('a follower that is configured as a shard before its leader: %j', ({ slots, hasSeeds, hasKeys, serves }) => {
  ManualNode.shard = { name: 'a', firstSlots: SlotSet.ofText(slots), hasSeeds, network: NO_NETWORK };
  // The node must log no slots while it leads at first.
  const reconcile = vi.spyOn(SlotKeeper.prototype, 'reconcile').mockReturnValue();
  const node = ManualNode.follower();
  reconcile.mockRestore();
  ManualNode.shard = undefined;
  const set = commandFrame(['SET', 'c', 1]);
  if (hasKeys)
    node.engine.submitInternal(
      RecordKind.command,
      0,
      (builder) => builder.put(set, 0, set.length),
      () => undefined,
    );
  const client = node.connect();
  node.clock.endTurn();
  for (const forward of node.forwards) node.commitForward(forward);
  client.send('SET b 1');
  for (const forward of node.forwards) node.commitForward(forward);
  expect(replies(client)).toEqual(serves ? ['OK'] : []);
});
