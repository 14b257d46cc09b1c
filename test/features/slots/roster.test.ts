// Orders that depend on the roster, step by step. test/simulation/shards/second-day.ts has restores and faults.
import { expect, test } from 'vitest';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { digestText } from '../../../src/engine/machine/machine.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { ABSENT_MS } from '../../../src/features/shards/server/slots/roster-keeper.ts';
import { keeperOf } from '../../lib/features.ts';
import { ManualShards, reloaded, replies } from './manual-shards.ts';

const three = (): ManualShards => new ManualShards({ a: '0-8191', b: '8192-16383', c: '' });
const stateOf = (shards: ManualShards, name: string) => ownershipOf(shards.node(name).machine);

test('orders to several shards are all taken at once, and survive a snapshot', () => {
  const shards = three();
  for (const order of ['b 0-9', 'c 10-19', 'b 20', 'c 10-19'])
    expect(shards.ask('a', `HOLDFAST MOVESLOTS ${order}`)).toBe('OK');
  expect(shards.ask('a', 'HOLDFAST MOVESLOTS b 15')).toMatch(/^-BUSY .* to shard c/);
  const { machine } = shards.node('a');
  expect(digestText(reloaded(machine).digest())).toBe(digestText(machine.digest()));
  shards.runToEnd();
  expect(['a', 'b', 'c'].map((name) => stateOf(shards, name).open.text)).toEqual([
    '21-8191',
    '0-9 20 8192-16383',
    '10-19',
  ]);
});

test('a fence closes all slots, ends the waits of clients, keeps the keys, and names one successor', () => {
  const shards = three();
  shards.ask('a', 'SET b kept');
  const waiting = shards.node('a').connect();
  waiting.send('BLPOP {b}list 0');
  shards.pass(1);
  expect(shards.ask('a', 'HOLDFAST HANDOVER FENCE a c next')).toMatch(/^-NOPERM/);
  expect(shards.ask('a', 'HOLDFAST HANDOVER FENCE a other next', true)).toMatch(/^-TRYAGAIN/);
  const fence = (successor: string): unknown => shards.ask('a', `HOLDFAST HANDOVER FENCE a c ${successor}`, true);
  expect([fence('next'), fence('next'), fence('rival')]).toEqual(['OK', 'OK', expect.stringMatching(/^-ERR/)]);
  expect(shards.ask('a', 'FLUSHALL')).toMatch(/^-TRYAGAIN/);
  for (const change of ['ACL SETUSER trial on', 'FUNCTION FLUSH', 'CONFIG SET hz 5 MAXMEMORY 1'])
    expect(shards.ask('a', change), change).toMatch(/^-ERR this cluster does not serve as its shard/);
  expect(shards.ask('a', 'CONFIG SET hz 5')).toBe('OK');
  const moved = expect.stringMatching(/^-MOVED/) as unknown;
  expect([...replies(waiting), shards.ask('a', 'GET b'), shards.ask('a', 'DBSIZE')]).toEqual([moved, moved, 1]);
  shards.runUntil(() => stateOf(shards, 'b').roster.holderOf('a') === 'next');
  expect(shards.ask('b', 'HOLDFAST HANDOVER TAKE b@c a@c 1 5 1700000001000', true)).toMatch(/do not agree/);
});

test('only a shard without slots is removed, and it takes none afterwards', () => {
  const shards = three();
  expect(shards.ask('a', 'HOLDFAST REMOVESHARD a')).toMatch(/still has the slots/);
  expect(shards.ask('a', 'HOLDFAST REMOVESHARD c')).toMatch(/send this to shard c/);
  expect(shards.ask('a', 'HOLDFAST REMOVESHARD z FORCE')).toMatch(/no shard z/);
  expect(shards.ask('c', 'HOLDFAST REMOVESHARD c')).toBe('OK');
  shards.ask('a', 'HOLDFAST MOVESLOTS c 0');
  shards.runUntil(() => stateOf(shards, 'a').move === undefined && stateOf(shards, 'a').giving === undefined);
  expect([stateOf(shards, 'a').open.text, stateOf(shards, 'a').fault]).toEqual(['0-8191', 'shard c was removed']);
});

test("a claim of a dead shard's slots can be cancelled, and succeeds once that shard is forgotten", () => {
  const shards = three();
  shards.nodes.delete('b');
  const claim = (): void => expect(shards.ask('a', 'HOLDFAST TAKESLOTS 8192-16383')).toBe('OK');
  claim();
  shards.runUntil(() => keeperOf(shards.node('a').server).waitingReason?.includes('b does not answer') === true);
  expect(shards.ask('a', 'HOLDFAST TAKESLOTS CANCEL')).toBe('OK');
  expect(shards.ask('a', 'HOLDFAST MOVESLOTS c 0')).toBe('OK');
  shards.runToEnd();
  expect(stateOf(shards, 'a').owned.text).toBe('1-8191');
  claim();
  expect(shards.ask('c', 'HOLDFAST REMOVESHARD b FORCE')).toBe('OK');
  shards.runToEnd();
  expect(stateOf(shards, 'a').open.text).toBe('1-16383');
});

test('slots that were closed for a lost receiver open again once it is forgotten', () => {
  const shards = three();
  shards.ask('a', 'SET b kept');
  shards.ask('a', `HOLDFAST MOVESLOTS c ${slotOfName('b')}`);
  shards.runToStep('OPEN');
  shards.nodes.delete('c');
  shards.ask('b', 'HOLDFAST REMOVESHARD c FORCE');
  shards.runToEnd();
  expect(shards.ask('a', 'GET b')).toBe('kept');
});

test('a silent shard is no longer waited for if it can have no slots, until it answers again', () => {
  const shards = three();
  const [b, c] = [shards.node('b'), shards.node('c')];
  const passSilence = (): void => {
    for (let ms = 0; ms < ABSENT_MS + 2000; ms += 500) shards.pass(500);
  };
  shards.nodes.delete('b');
  shards.nodes.delete('c');
  passSilence();
  expect(stateOf(shards, 'a').roster.absent).toEqual([]);
  shards.nodes.set('b', b);
  passSilence();
  expect(stateOf(shards, 'a').roster.absent).toEqual(['c']);
  shards.nodes.set('c', c);
  shards.runUntil(() => stateOf(shards, 'a').roster.absent.length === 0);
});
