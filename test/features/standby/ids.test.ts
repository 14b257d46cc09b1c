// Ids of HOLDFAST ONCE over a promotion: a retry gets its first reply, and no effect appears twice.
import { describe, expect, test } from 'vitest';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { onceOf } from '../../../src/features/once/machine/records.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { THIS_BUILD } from '../../old/build.ts';
import { LogWriter } from '../../old/log.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { pair, type Region, Regions } from './regions.ts';

const RETENTION_MS = 600_000;
const EXPIRED = /^IDEXPIRED /;

/** Returns a command with a new id, from a client whose clock is ahead of the region's. */
const withId = ({ node }: Region, aheadMs: number, command: string, name = command.replaceAll(' ', '')): string =>
  `HOLDFAST ONCE ${node.engine.logClock.nowMs() + aheadMs}-${name} ${command}`;

async function switchTo(regions: Regions, region: Region): Promise<void> {
  expect(region.ask('HOLDFAST PROMOTE')).toBe('OK');
  await regions.until('the takeover', () => region.role === 'primary');
}

function force(regions: Regions, region: Region, lost: Region, options = ''): void {
  regions.cut(lost);
  expect(region.ask(`HOLDFAST PROMOTE FORCE${options}`)).toBe('OK');
}

function restoredFrom({ node }: { readonly node: { readonly machine: Machine } }): Machine {
  const machine = restored(snapshotOf(node.machine));
  expect(machine.digest()).toEqual(node.machine.digest());
  beginNewCluster(machine);
  return restored(snapshotOf(machine));
}

/** Adds ids with 4 KB of reply each, and returns their commands. */
function addLargeIds(region: Region, count: number): string[] {
  region.ask(['SET', 'text', 'x'.repeat(4000)]);
  const commands = Array.from({ length: count }, (_, i) => withId(region, i * 100, 'GETEX text', `large${i}`));
  for (const command of commands) region.ask(command);
  return commands;
}

describe('after a promotion a retry gets its first reply', () => {
  test.each(['planned', 'forced'])('%s, for ids of the copy and of the stream, whatever the clock', async (kind) => {
    const regions = new Regions();
    const [a, b] = [regions.add('a'), regions.add('b')];
    a.ask('ACL SETUSER ann on nopass ~* +@all');
    a.ask('AUTH ann x');
    const commandsOf = (phase: string): string[] => [
      ...[-30_000, 0, 2000, RETENTION_MS - 1000].map((aheadMs) => withId(a, aheadMs, 'INCR n', phase)),
      // These change no key, and would once the list has an element.
      withId(a, 2000, 'LPOP list', `pop-${phase}`),
      withId(a, 2000, 'LSET list 0 x', `set-${phase}`),
    ];
    const sent = commandsOf('copy');
    const replies = sent.map((command) => a.ask(command));
    await regions.becomeStandby(b, a);
    for (const command of commandsOf('stream')) replies[sent.push(command) - 1] = a.ask(command);
    a.ask('RPUSH list job');
    const unsent = withId(a, 0, 'INCR n', 'unsent');
    await regions.caughtUp(b, a);
    if (kind === 'planned') await switchTo(regions, b);
    else force(regions, b, a);
    b.ask('AUTH ann x');
    expect(sent.map((command) => b.ask(command))).toEqual(replies);
    expect([b.ask('GET n'), b.ask('LRANGE list 0 -1'), b.ask(unsent)]).toEqual(['8', ['job'], 9]);
    expect(b.ask(sent[1]!.replace('INCR n', 'DECR n'))).toMatch(/^IDREUSED /);
  });

  test('after two switchovers, and on a second standby', async () => {
    const { regions, a, b } = await pair();
    const c = regions.add('c');
    await regions.becomeStandby(c, a);
    const sent: string[] = [];
    for (const [primary, next, other] of [
      [a, b, c],
      [b, a, c],
      [a, c, b],
    ] as const) {
      sent.push(withId(primary, 2000, 'INCR n', `${sent.length}`));
      primary.ask(sent.at(-1)!);
      await switchTo(regions, next);
      expect(sent.map((command) => next.ask(command))).toEqual(sent.map((_, i) => i + 1));
      for (const standby of [primary, other]) await regions.caughtUp(standby, next);
    }
    expect([a, b, c].map((region) => [region.ask('GET n'), region.info('follow_copies')])).toEqual([
      ['3', '0'],
      ['3', '0'],
      ['3', undefined],
    ]);
  });

  test('in a cluster that is restored from a standby', async () => {
    const { regions, a, b } = await pair();
    const command = withId(a, 2000, 'INCR n');
    a.ask(command);
    await regions.caughtUp(b, a);
    const machine = restoredFrom(b);
    const c = regions.add('b2');
    onceOf(c.node.machine).takeOver(onceOf(machine));
    expect([c.ask(command), c.ask('EXISTS n'), c.ask(withId(c, 0, 'INCR m'))]).toEqual([1, 0, 1]);
  });
});

test('a standby has an id exactly if it has its write, before each record', async () => {
  const { regions, a, b } = await pair();
  regions.cut(a);
  const value = 'x'.repeat(100_000);
  for (let i = 0; i < 60; i++) a.ask(withId(a, 0, `SET large${i} ${value}`, `${i}`));
  const seen = new Set<number>();
  const { machine } = b.node;
  const begins = (): void => {
    expect(machine.keyspace.database(0).size - 1).toBe(onceOf(machine).ids.count);
    seen.add(onceOf(machine).ids.count);
  };
  machine.marker = { begins };
  regions.unreachable.clear();
  await regions.caughtUp(b, a);
  expect(seen.size).toBeGreaterThan(3);
});

test('a write that a forced failover has lost runs again, and the old primary drops its id with its data', async () => {
  const { regions, a, b } = await pair();
  regions.cut(a);
  const [retried, lost] = [withId(a, 0, 'INCR n'), withId(a, 0, 'INCR m')];
  for (const command of [retried, lost]) a.ask(command);
  force(regions, b, a);
  expect([b.ask('INCR n'), b.ask(retried)]).toEqual([1, 2]);
  regions.unreachable.clear();
  await regions.becomeStandby(a, b, ' FLUSH');
  await switchTo(regions, a);
  expect([a.ask(retried), a.ask(lost), a.ask('MGET n m')]).toEqual([2, 1, ['2', '1']]);
});

test('a standby refuses what its primary has forgotten, although the retention was raised', async () => {
  const { regions, a, b } = await pair();
  const c = regions.add('c');
  const command = withId(a, -60_000, 'INCR n');
  for (const args of [command, 'CONFIG SET once-retention 10', 'SET k 2', 'CONFIG SET once-retention 600']) a.ask(args);
  await regions.becomeStandby(c, a);
  await regions.caughtUp(b, a);
  expect(a.ask(command)).toMatch(EXPIRED);
  force(regions, c, a);
  force(regions, b, a);
  expect([c.ask(command), b.ask(command), b.ask('GET n')]).toEqual([expect.stringMatching(EXPIRED), 1, '1']);
});

describe('a copy', () => {
  test('has the ids in pages, with those that are added meanwhile', async () => {
    const regions = new Regions();
    const [a, b] = [regions.add('a'), regions.add('b')];
    const large = addLargeIds(a, 1500);
    const added: string[] = [];
    const counts = [0];
    regions.check = () => {
      counts.push(onceOf(b.node.machine).ids.count);
      if (b.info('follow_link') === 'up') return;
      added.push(withId(a, 0, 'INCR n', `${added.length}`));
      a.ask(added.at(-1)!);
    };
    await regions.becomeStandby(b, a);
    regions.check = () => undefined;
    await switchTo(regions, b);
    const { count, bytes } = onceOf(a.node.machine).ids;
    expect(onceOf(b.node.machine).ids).toMatchObject({ count, bytes });
    expect(b.ask(large.at(-1)!)).toHaveLength(4000);
    expect(added.map((command) => b.ask(command))).toEqual(added.map((_, i) => i + 1));
    expect(new Set(counts).size).toBeGreaterThan(5);
  });

  test('a standby that is promoted before its ids are whole runs none of them again', async () => {
    const regions = new Regions();
    const [a, b] = [regions.add('a'), regions.add('b')];
    addLargeIds(a, 1500);
    const command = withId(a, RETENTION_MS - 1000, 'INCR n');
    a.ask(command);
    await regions.ask(b, `HOLDFAST FOLLOW ${a.address}`);
    await regions.until('the keys', () => b.node.machine.keyspace.database(0).size === 2);
    force(regions, b, a, ' INCOMPLETE');
    expect([b.ask(command), b.ask('GET n')]).toEqual([expect.stringMatching(EXPIRED), '1']);
  });
});

test('a cluster that is restored from a standby of machine version 6 refuses the ids that it never got', () => {
  const log = new LogWriter(THIS_BUILD, { name: 'standby', pins: [], write: () => undefined }, 6);
  const primary = { id: 'a', addresses: ['a:6379'], isTls: false, learns: true };
  log.command(['HOLDFAST', 'STEP', 'FOLLOW', JSON.stringify(primary)], { session: 0 });
  expect(onceOf(restoredFrom({ node: log })).ids.forgottenBeforeMs).toBeGreaterThan(log.timeMs + RETENTION_MS);
});
