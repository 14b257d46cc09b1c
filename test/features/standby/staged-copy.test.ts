// A standby that needs a new copy: what it serves meanwhile, and what a promotion, a snapshot or a restore finds.
import { expect, test } from 'vitest';
import { KiB, MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { onceOf } from '../../../src/features/once/machine/records.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { WRITES } from '../../snapshots/any-command.ts';
import { contents, load } from '../../snapshots/files.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { pair, type Region, type Regions } from './regions.ts';

const library = (name: string): string => `#!lua name=${name}\nredis.register_function('${name}', function() end)`;
const hiddenBytes = ({ node }: Region): number =>
  node.machine.keyspace.hidden.databases.reduce((sum, db) => sum + db.keyBytes, 0);

/** Returns all that a copy replaces. */
function stateOf(machine: Machine): unknown {
  const { keyspace, scripting, settings, users } = machine;
  const once = onceOf(machine);
  return [
    new DatasetDigest(keyspace).all(),
    scripting.libraries.records.map(({ name }) => name),
    users.all.map(({ name }) => name),
    settings['stream-node-max-entries'],
    once.ids.count,
  ];
}

function beforeEntries({ node: { machine } }: Region, check: (entry: Uint8Array) => void): void {
  const begin = machine.begin.bind(machine);
  machine.begin = (entry, index, term, timeMs) => {
    check(entry);
    begin(entry, index, term, timeMs);
  };
}

interface Outage {
  readonly regions: Regions;
  readonly a: Region;
  readonly b: Region;
  /** State of the standby when it lost its primary. */
  readonly old: unknown;
  /** Writes with an id, from before the outage and from during it. */
  readonly early: string;
  readonly late: string;
  /** Script that was loaded during the outage. */
  readonly sha: string;
}

/** Returns a pair whose standby has missed more than the backlog holds, and can reach its primary again. */
async function afterOutage(maxmemory = 0): Promise<Outage> {
  const { regions, a, b } = await pair('--standby-backlog-bytes', '1mb');
  const once = (id: string): string => `HOLDFAST ONCE ${a.node.machine.timeMs}-${id} INCR n`;
  const early = once('early');
  a.ask(early);
  a.ask(['FUNCTION', 'LOAD', library('old')]);
  a.ask(['SET', 'gone', 'x'.repeat(600 * KiB)]);
  a.ask(`CONFIG SET maxmemory ${maxmemory}`);
  await regions.caughtUp(b, a);
  regions.cut(a);
  const old = stateOf(b.node.machine);
  const late = once('late');
  const writes = ['DEL gone', 'INCR k', late, 'FUNCTION FLUSH', 'ACL SETUSER ann', 'CONFIG SET maxmemory 0'];
  for (const write of [...writes, 'CONFIG SET stream-node-max-entries 7']) a.ask(write);
  a.ask(['FUNCTION', 'LOAD', library('new')]);
  const sha = String(a.ask(['SCRIPT', 'LOAD', 'return 1']));
  for (let i = 0; i < 48; i++) a.ask(['XADD', 'events', '*', 'f', 'x'.repeat(64 * KiB)]);
  regions.unreachable.clear();
  return { regions, a, b, old, early, late, sha };
}

test('a WATCH on a standby that installs a new copy ends in TRYAGAIN', async () => {
  const { regions, a, b } = await afterOutage();
  b.ask('WATCH gone missing');
  await regions.caughtUp(b, a);
  b.ask('MULTI');
  expect(b.ask('EXEC')).toMatch(/^TRYAGAIN this node has loaded newer data/);
});

/** Lets the copy run until a part of the stream has arrived. */
async function intoCopy({ regions, b }: Outage): Promise<void> {
  // A step is committed only in every other tick, so that none is missed.
  regions.check = () => void (b.isStalled = !b.isStalled);
  await regions.until('a part of the copy', () => hiddenBytes(b) > MiB);
  regions.check = () => undefined;
  b.isStalled = false;
}

test('a standby serves its old state until the new copy is whole, and a snapshot holds both', async () => {
  const outage = await afterOutage();
  const { regions, a, b, old } = outage;
  const subscriber = b.node.connect();
  subscriber.send('HELLO 3', 'CLIENT TRACKING ON', 'GET k');
  const reader = b.node.connect();
  reader.send('XREAD COUNT 1 BLOCK 0 STREAMS events 0');
  subscriber.take();
  const replica = b.node.connect();
  replica.send('SYNC');
  await intoCopy(outage);
  expect([replica.closing, b.ask(['SCRIPT', 'EXISTS', outage.sha])]).toEqual([false, [0]]);
  expect(stateOf(b.node.machine)).toEqual(old);
  expect([b.ask('GET k'), b.info('follow_link'), b.info('follow_data')]).toEqual(['1', 'copying', 'whole']);
  expect(subscriber.take() + reader.take()).toBe('');
  const snapshot = snapshotOf(b.node.machine);
  expect(restored(snapshot).digest()).toEqual(b.node.machine.digest());
  expect(contents(load(snapshot.rdb, {}).keyspace)).toEqual(contents(b.node.machine.keyspace));

  const states = new Set<string>();
  regions.check = () => void states.add(JSON.stringify(stateOf(b.node.machine)));
  await regions.caughtUp(b, a);
  expect([...states]).toEqual([old, stateOf(a.node.machine)].map((state) => JSON.stringify(state)));
  expect(b.ask('XINFO STREAM events')).toEqual(a.ask('XINFO STREAM events'));
  expect([hiddenBytes(b), b.info('follow_copies'), b.node.threw]).toEqual([0, '2', []]);
  expect(b.ask(['SCRIPT', 'EXISTS', outage.sha])).toEqual([1]);
  expect(subscriber.take()).toContain('invalidate');
  expect(reader.take()).toContain('events');
  await regions.until('the end of the replica, which lacks the new keys', () => replica.closing);
  b.ask('HOLDFAST PROMOTE FORCE');
  expect([b.ask(outage.late), b.ask('GET n')]).toEqual([2, '2']);
});

test('writes during a staged copy reach it, and never the old state', async () => {
  const seed = Number(process.env['SEED'] ?? 1);
  const random = new Prng(seed);
  const { regions, a, b, old } = await afterOutage();
  const makes = Object.entries(WRITES).filter(([name]) => !/^(holdfast|acl|b[lrz].*(pop|move)|xread|flush)/.test(name));
  // More than the standby asks for at once.
  a.ask(['SETRANGE', 'large', 5 * MiB, 'x']);
  a.node.server.expiry.active = false;
  regions.check = () => {
    b.isStalled = !b.isStalled;
    if (b.info('follow_link') !== 'copying') return;
    expect(stateOf(b.node.machine), `seed ${seed}`).toEqual(old);
    const { timeMs, appliedIndex } = a.node.machine;
    for (let i = 0; i < 20; i++) a.ask(random.pick(makes)[1]({ random, timeMs, appliedIndex }));
  };
  await regions.until('the install', () => b.info('follow_copies') === '2' && b.info('follow_link') === 'up');
  regions.check = () => undefined;
  b.isStalled = false;
  await regions.caughtUp(b, a);
  expect([stateOf(b.node.machine), b.info('follow_copies')], `seed ${seed}`).toEqual([stateOf(a.node.machine), '2']);
});

test('a promotion and a restore during a new copy find the old state, and drop the copy', async () => {
  const outage = await afterOutage();
  const { a, b, early, late, old, regions } = outage;
  await intoCopy(outage);
  const backup = restored(snapshotOf(b.node.machine));
  expect(onceOf(backup).ids.staged?.count).toBe(2);
  beginNewCluster(backup);
  expect([stateOf(backup), backup.keyspace.hidden.isEmpty, onceOf(backup).ids.staged]).toEqual([old, true, undefined]);

  expect(b.ask('HOLDFAST PROMOTE FORCE')).toBe('OK');
  await regions.until('the fence', () => a.role === 'fenced');
  expect([stateOf(b.node.machine), hiddenBytes(b)]).toEqual([old, 0]);
  // The late write is not in the data that survive, so its retry must run.
  expect([b.ask(early), b.ask('GET n'), b.ask(late), b.ask('GET n')]).toEqual([1, '1', 2, '2']);
});

test('a copy that breaks off is dropped, and the next one begins beside the old state', async () => {
  const outage = await afterOutage();
  const { a, b, old, regions } = outage;
  await intoCopy(outage);
  regions.cut(a);
  await regions.until('the problem', () => b.info('follow_link') === 'down');
  expect([stateOf(b.node.machine), hiddenBytes(b)]).toEqual([old, 0]);
  regions.unreachable.clear();
  await intoCopy(outage);
  b.changeLeader();
  await regions.caughtUp(b, a);
  expect([stateOf(b.node.machine), hiddenBytes(b)]).toEqual([stateOf(a.node.machine), 0]);
});

test('a standby without memory for both gives up its old state, and says what its backups can bring back', async () => {
  const outage = await afterOutage(2 * MiB);
  const { a, b, old, regions } = outage;
  const { role } = b.state;
  const time = String(role.kind === 'follower' && Math.floor(role.asOfMs / 1000));
  const stateAt = new Map<number, unknown>();
  beforeEntries(b, () => stateAt.set(b.node.machine.appliedIndex, stateOf(b.node.machine)));
  regions.check = () => void (b.isStalled = !b.isStalled);
  await regions.until('the end of the old state', () => b.info('follow_data') === 'partial');
  b.isStalled = false;
  const index = Number(b.info('follow_restorable_index'));
  expect([stateAt.get(index), b.info('follow_restorable_time')]).toEqual([old, time]);
  expect(b.ask('GET k')).toMatch(/^LOADING /);
  const backup = restored(snapshotOf(b.node.machine));
  expect(() => beginNewCluster(backup)).toThrow(`--at ${index}`);
  expect(b.ask('HOLDFAST PROMOTE FORCE')).toMatch(new RegExp(`--at ${index}, .* ${time},`));
  regions.check = () => undefined;
  await regions.caughtUp(b, a);
  expect(stateOf(b.node.machine)).toEqual(stateOf(a.node.machine));
  expect([b.info('follow_copies'), b.info('follow_restorable_index')]).toEqual(['2', undefined]);
});

test('no record of a copy is much larger than a page, however large a value is', async () => {
  const { regions, a, b } = await afterOutage();
  let largest = 0;
  beforeEntries(b, ({ length }) => (largest = Math.max(largest, length)));
  await regions.caughtUp(b, a);
  expect(b.ask('XLEN events')).toBe(48);
  expect(largest).toBeLessThan(MiB);
});
