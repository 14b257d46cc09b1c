// The source of an export: its pause, its refusal of writes afterwards, and what its standby and its backups get.
import { expect, test } from 'vitest';
import { directoriesFor } from '../../../src/cli/restore.ts';
import { restoreLines } from '../../../src/platform/terminal.ts';
import { infoAlerts } from '../../../src/server/info/alert-rules.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { reloaded } from '../slots/manual-shards.ts';
import { pair, type Region, Regions } from './regions.ts';

const REFUSED = /READONLY .* cut over to new:6379.*HOLDFAST WRITABLE/;

const textOf = (region: Region, command: string): string => JSON.stringify(region.ask(command));

function cutOver(region: Region, id = 'one'): void {
  const orders = [`BEGIN ${id} 1000`, `RENEW ${id} 1000`, `FINISH ${id} new:6379`];
  expect(orders.map((order) => region.ask(`HOLDFAST CUTOVER ${order}`))).toEqual(['OK', 'OK', 'OK']);
}

test('writes wait during a cut-over, and are refused after it until an operator says otherwise', async () => {
  const regions = new Regions();
  const a = regions.add('a');
  const [writer, worker] = [a.node.connect(), a.node.connect()];
  worker.send('BLPOP jobs 0');
  expect(a.ask('HOLDFAST CUTOVER BEGIN one 1000')).toBe('OK');
  writer.send('SET k 1');
  a.commit();
  expect(writer.take()).toBe('');
  cutOver(a);
  expect([writer.take(), worker.take()]).toEqual([
    expect.stringMatching(REFUSED),
    expect.stringMatching(/^-UNBLOCKED/),
  ]);
  await regions.pass(2000);
  expect(a.ask('HOLDFAST CUTOVER FINISH one new:6379')).toBe('OK');
  expect([a.ask('CLIENT UNPAUSE'), a.ask('GET k'), a.info('cut_over_to')]).toEqual(['OK', null, 'new:6379']);
  for (const write of ['SET k 1', 'FLUSHALL', "EVAL redis.call('set','k',1) 0"])
    expect(textOf(a, write)).toMatch(REFUSED);
  expect([a.ask('HOLDFAST WRITABLE'), a.ask('SET k 1'), a.info('cut_over_to')]).toEqual(['OK', 'OK', undefined]);
});

test('an operator can still change users and settings', () => {
  const a = new Regions().add('a');
  a.ask('ACL SETUSER leaked on >x +@read ~*');
  cutOver(a);
  const changes = ['ACL DELUSER leaked', 'CONFIG SET maxmemory 1gb', 'CONFIG SET maxmemory 2gb requirepass y'];
  expect(changes.map((change) => a.ask(change))).toEqual([1, 'OK', 'OK']);
  expect([textOf(a, 'AUTH leaked x'), a.ask('AUTH y')]).toEqual([expect.stringContaining('WRONGPASS'), 'OK']);
  expect(textOf(a, 'SET k 1')).toMatch(REFUSED);
});

test('the refusal is in snapshots, outlasts a restore, and raises an alert', () => {
  const a = new Regions().add('a');
  cutOver(a);
  const restored = reloaded(a.node.machine);
  expect(restored.digest()).toEqual(a.node.machine.digest());
  beginNewCluster(restored);
  expect(restored.role.writeRefusal).toMatch(REFUSED);
  expect(infoAlerts(new Map([['cut_over_to', 'new:6379']])).map(({ name }) => name)).toContain('cut-over');
});

test('holdfast restore says that its cluster will refuse writes', () => {
  const a = new Regions().add('a');
  const summary = (): string => {
    const beginning = {
      machine: reloaded(a.node.machine),
      clusterId: 'a',
      members: undefined,
      later: { protection: {}, users: [] },
    };
    return directoriesFor(beginning, { dir: tempDir(), nodes: 1 }, undefined, restoreLines().line).summary;
  };
  expect(summary()).not.toContain('WRITABLE');
  cutOver(a);
  expect(summary()).toMatch(/cut over to new:6379.*HOLDFAST WRITABLE/);
});

test.each([
  ['its process is killed', (regions: Regions): Promise<void> => regions.pass(1200)],
  ['somebody ends its pause', (_: Regions, a: Region): unknown => a.ask('CLIENT UNPAUSE')],
  ['it is called off', (_: Regions, a: Region): unknown => a.ask('HOLDFAST CUTOVER CANCEL one')],
])('writes resume, and the cut-over cannot finish, if %s', async (_, interrupt) => {
  const regions = new Regions();
  const a = regions.add('a');
  a.ask('HOLDFAST CUTOVER BEGIN one 1000');
  await interrupt(regions, a);
  expect([a.ask('SET k 1'), a.ask('CLIENT PAUSE 1000 WRITE')]).toEqual(['OK', 'OK']);
  for (const order of ['RENEW one 1000', 'FINISH one new:6379'])
    expect(textOf(a, `HOLDFAST CUTOVER ${order}`)).toContain('clients may have written');
});

test.each([
  ['before', ['CLIENT PAUSE 1000 WRITE', 'HOLDFAST CUTOVER BEGIN one 60000']],
  ['during', ['HOLDFAST CUTOVER BEGIN one 60000', 'CLIENT PAUSE 1000 WRITE']],
])('a CLIENT PAUSE from %s a cut-over keeps its own deadline when that is called off', async (_, orders) => {
  const regions = new Regions();
  const a = regions.add('a');
  for (const order of orders) a.ask(order);
  expect(reloaded(a.node.machine).digest()).toEqual(a.node.machine.digest());
  a.ask('HOLDFAST CUTOVER CANCEL one');
  const writer = a.node.connect();
  writer.send('SET k 1');
  a.commit();
  expect(writer.take()).toBe('');
  await regions.pass(1200);
  expect(writer.take()).toBe('+OK\r\n');
});

test('a cut-over can take back its own end, and no earlier one', () => {
  const a = new Regions().add('a');
  cutOver(a);
  cutOver(a, 'two');
  a.ask('HOLDFAST CUTOVER CANCEL two');
  expect(textOf(a, 'SET k 1')).toMatch(REFUSED);
  expect([a.ask('HOLDFAST CUTOVER CANCEL one'), a.ask('SET k 1')]).toEqual(['OK', 'OK']);
});

test('a cut-over waits for popped elements that may still return', () => {
  const a = new Regions().add('a', '--reliable-pops', 'jobs');
  a.ask('RPUSH jobs x');
  const worker = a.node.connect();
  worker.reads = false;
  worker.send('LPOP jobs');
  a.commit();
  expect(textOf(a, 'HOLDFAST CUTOVER BEGIN one 1000')).toContain('KEPT ');
});

test('a standby inherits no pause, is no source, and cannot take over from a source by a switchover', async () => {
  const { regions, a, b } = await pair();
  a.ask('CLIENT PAUSE 60000 WRITE');
  await regions.caughtUp(b, a);
  expect(b.node.machine.pause.present).toBeUndefined();
  expect(textOf(b, 'HOLDFAST CUTOVER BEGIN one 1000')).toContain('is a standby');
  cutOver(a);
  expect(b.ask('HOLDFAST PROMOTE TIMEOUT 2000')).toBe('OK');
  await regions.pass(1500);
  expect([a.role, b.role]).toEqual(['primary', 'follower']);
  expect(b.info('follow_problem')).toMatch(REFUSED);
});

test('a source that has become a standby takes writes after its promotion', async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b')];
  cutOver(a);
  await regions.becomeStandby(a, b);
  expect([a.ask('HOLDFAST PROMOTE DETACH'), a.ask('SET k 1')]).toEqual(['OK', 'OK']);
});
