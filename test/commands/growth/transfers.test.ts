// The bounds of the steps of a slot move and of a standby's copy cover the values that they bring.
// Tier: ci
import { expect, onTestFinished, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { CEILING } from '../../../src/commands/growth/room.ts';
import { KeyFileWriter } from '../../../src/features/shards/machine/key-file.ts';
import { ManualShards } from '../../features/slots/manual-shards.ts';
import { pair } from '../../features/standby/regions.ts';
import { freshSeed } from '../../lib/seeds.ts';
import type { ManualNode } from '../../server/manual-node.ts';
import { resp } from '../../snapshots/log-model.ts';
import { GaugedMachines } from './gauged-machines.ts';
import { PAYLOADS, sizeFor, VALUES } from './values.ts';

const RECEIVE = ['HOLDFAST', 'RECEIVE', 'to', 'from', 1, 1];

function newMachines(): GaugedMachines {
  const machines = new GaugedMachines();
  onTestFinished(() => machines.abandon());
  return machines;
}

test('the bound of a file of keys covers their memory', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const [source, target] = [newMachines(), newMachines()];
  for (const [name, build] of Object.entries(VALUES)) {
    source.run(['FLUSHALL']);
    for (const call of [...build('a', sizeFor(random, 32 * KiB)), ['COPY', 'a', 'b'], ['DEL', 'a']]) source.run(call);
    for (const call of [
      ['COPY', 'b', 'a'],
      ['EXPIRE', 'a', 1000],
      ['MEMCACHED', 'STORE', 'item', 'v', 'F1'],
    ])
      source.run(call);
    const { keyspace } = source.first;
    const db = keyspace.database(0);
    const file = new KeyFileWriter(keyspace);
    for (let position = 0; position < db.size; position++) file.add(db.at(position));
    const chunks = file.end();
    const [boundBytes] = target.measure([...RECEIVE, 'KEYS', 1, 'deleted', ...chunks]);
    const [carriedBytes] = target.measure([...RECEIVE, 'IDS', 1, 'deleted', ...chunks]);
    expect(boundBytes - carriedBytes, `seed ${seed}: ${name}`).toBeGreaterThanOrEqual(db.keyBytes);
  }
});

test('a slot move and a standby count at least what their steps make', async () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const calls = Object.entries(VALUES).flatMap(([name, build]) => build(`{b}${name}`, sizeFor(random, 32 * KiB)));
  /** Returns the memory that no bound has counted. The limit is so high that no new grant resets the count. */
  const uncounted = ({ machine }: ManualNode): number =>
    machine.keyspace.usedBytes - machine.room.accountOf(CEILING)!.spentBytes;

  const shards = new ManualShards({ from: '0-8191', to: '8192-16383' });
  const { regions, a, b } = await pair();
  shards.ask('to', 'CONFIG SET memory-limit 64gb');
  b.ask('CONFIG SET memory-limit 64gb');
  shards.runUntil(() => shards.node('to').machine.room.isLimited);
  await regions.until('a grant', () => b.node.machine.room.isLimited);
  const receivers = [shards.node('to'), b.node];
  const before = receivers.map(uncounted);
  for (const call of calls) {
    shards.ask('from', call);
    a.ask(call);
  }
  shards.ask('from', `HOLDFAST MOVESLOTS to ${slotOfName('b')}`);
  shards.runToEnd();
  await regions.caughtUp(b, a);
  for (const [i, node] of receivers.entries()) {
    expect(node.machine.keyspace.database(0).size, `seed ${seed}`).toBeGreaterThanOrEqual(Object.keys(VALUES).length);
    expect(uncounted(node), `seed ${seed}`).toBeLessThan(before[i]! + 64 * KiB);
  }
});

test('the bound of staged commands is the sum of theirs', () => {
  const machines = newMachines();
  const calls = [
    ['SETRANGE', 'a', MiB, 'x'],
    ['RESTORE', 'b', 0, PAYLOADS['string']!(MiB)],
    ['HOLDFAST', 'PART', 'c', 'c', 0, 'BF.LOADCHUNK', 1, 'no header'],
  ];
  const staged = Buffer.concat([resp(['SELECT', 1]), ...calls.map(resp), Buffer.from('*damaged')]);
  const sum = calls.reduce((bytes, call) => bytes + machines.measure(call)[0], 0);
  for (const step of [
    ['HOLDFAST', 'STEP', 'STAGED', staged],
    [...RECEIVE, 'LARGE', 0, staged, 0, ''],
  ]) {
    expect(machines.measure(step)[0]).toBeGreaterThanOrEqual(sum);
    expect(machines.measure(step)[0]).toBeLessThan(1.1 * sum);
  }
});

test('steps that are nested without end have a bound', () => {
  let staged = resp(['SET', 'k', 'v']);
  for (let i = 0; i < 3000; i++) staged = resp(['HOLDFAST', 'STEP', 'STAGED', staged]);
  expect(newMachines().measure(['HOLDFAST', 'STEP', 'STAGED', staged])[0]).toBeLessThan(10 * staged.length);
});
