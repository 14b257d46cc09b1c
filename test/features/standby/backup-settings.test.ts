// A standby has a backup of its own, with its own retention. It takes only the encryption from its primary.
import { expect, test } from 'vitest';
import { NO, YES } from '../../../src/base/replicated-settings.ts';
import type { Stamp } from '../../../src/commands/stamps.ts';
import { countedEdits } from '../../../src/engine/machine/line-edits.ts';
import { putLineEdits, putSettings, type RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { logStep } from '../../../src/server/links/steps.ts';
import { Regions } from './regions.ts';

test('a standby keeps its retention, and may change the settings of its backup', async () => {
  const regions = new Regions();
  const a = regions.add('a', '--snapshot-retention', '3600', '--backup-encryption', 'yes', '--memcached-database', '3');
  const b = regions.add('b', '--snapshot-retention', '0');
  const { settings } = b.node.machine;
  await regions.becomeStandby(b, a);
  expect(settings).toMatchObject({ 'snapshot-retention': 0, 'backup-encryption': YES, 'memcached-database': 3 });

  expect(b.ask(['CONFIG', 'SET', 'snapshot-retention', '7200', 'backup-encryption', 'no'])).toBe('OK');
  b.ask(['CONFIG', 'SET', 'snapshot-retention', '9000', 'memcached-database', '4']);
  expect(a.ask(['CONFIG', 'SET', 'snapshot-retention', '4000', 'memcached-database', '5'])).toBe('OK');
  await regions.caughtUp(b, a);
  expect(settings).toMatchObject({ 'snapshot-retention': 7200, 'backup-encryption': NO, 'memcached-database': 5 });
});

test('a first copy waits until no snapshotter would store it unencrypted', async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a', '--backup-encryption', 'yes'), regions.add('b')];
  const report = (mayStorePlain: boolean): unknown =>
    b.node.server.snapshots.report(JSON.stringify({ name: 's', state: 'following', fault: '', mayStorePlain }));
  a.ask('SET secret 1');
  report(true);
  expect(await regions.ask(b, `HOLDFAST FOLLOW ${a.address}`)).toBe('OK');
  await regions.until('the settings', () => b.node.machine.settings['backup-encryption'] === YES);
  await regions.pass(1000);
  expect(b.node.machine.keyspace.database(0).size).toBe(0);
  report(false);
  await regions.pass(1000);
  expect(b.digest).toBe(a.digest);
});

test.each(['ALL', 'SOME'])("a standby does not take the times of its primary's backup settings: %s", async (scope) => {
  const regions = new Regions();
  const b = regions.add('b');
  const { engine, machine } = b.node;
  b.ask('CONFIG SET snapshot-retention 0');
  const own = machine.stamps.find('setting', 'snapshot-retention');
  const late = { timeMs: own!.timeMs + 1000, isDeleted: false, isTaken: false };
  const stamps = ['snapshot-retention', 'maxmemory'].flatMap((name): Stamp[] => [
    { ...late, kind: 'setting', name },
    { ...late, kind: 'line', name: `setting ${name}`, edit: '1' },
  ]);
  const step = ['HOLDFAST', 'STEP', 'STAMPS', scope, JSON.stringify(stamps)];
  logStep(engine, step, new Uint8Array(0), (error) => expect(error).toBeUndefined());
  await regions.pass(100);
  expect([...machine.stamps]).toEqual(expect.arrayContaining([own, stamps[2], stamps[3]]));
  expect(machine.stamps.find('line', 'setting snapshot-retention')).toBeUndefined();
});

test("a standby gets the edits of its primary's lines, with its copy and after it", async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b')];
  const edit = (id: string, value: number): void => {
    const write = (builder: RecordBuilder): void => {
      putSettings(builder, [['maxmemory', value]]);
      const edits = [{ id, madeMs: a.node.clock.wallMs(), sinceMs: a.node.clock.wallMs(), had: [], assumed: '' }];
      putLineEdits(builder, { isCutOff: false, edits });
    };
    a.node.engine.submitInternal(RecordKind.setting, 0, write, (error) => expect(error).toBeUndefined());
  };
  const ids = (): string[] => countedEdits(b.node.machine.stamps, 'setting maxmemory').map(({ id }) => id);
  edit('first', 1e9);
  await regions.pass(100);
  await regions.becomeStandby(b, a);
  expect(ids()).toEqual(['first']);
  edit('second', 2e9);
  await regions.until('the edit', () => ids().length === 2);
  expect(b.node.machine.settings.maxmemory).toBe(2e9);
});
