// INFO, the metrics and HOLDFAST SNAPSHOTS show what the snapshotter reports of the backup.
import { expect, test } from 'vitest';
import { metricsSource } from '../../src/server/info/metrics-source.ts';
import { metricsText } from '../../src/server/info/metrics.ts';
import { parseReply } from '../commands/recorded-reply.ts';
import { ManualNode, resp } from './manual-node.ts';

const SPAN = { fromMs: 1_000_400, toMs: 2_000_400 };

function ask(node: ManualNode, ...args: string[]): unknown {
  const client = node.connect();
  client.sendBytes(resp(args));
  return parseReply(client.take());
}

const report = (node: ManualNode, fields: object): unknown =>
  ask(node, 'HOLDFAST', 'SNAPSHOTTER', JSON.stringify({ name: 'a', state: 'following', fault: '', ...fields }));

const linesOf = (text: string, pattern: RegExp): string =>
  Array.from(text.matchAll(pattern), ([, line]) => line).join(', ');
const info = (node: ManualNode): string => linesOf(String(ask(node, 'INFO', 'persistence')), /^backup_(\S*)/gm);
const metrics = ({ server }: ManualNode): string =>
  linesOf(metricsText(metricsSource(server)), /^holdfast_backup_(.*)/gm);

test('a backup is unknown, then not verified, then good, then failed', () => {
  const node = ManualNode.leader('--object-store', '/var/lib/objects');
  report(node, {});
  expect(info(node)).toBe('verification_status:unknown, verification_time:0, restorable_from:0, restorable_to:0');
  expect(metrics(node)).toBe('');
  report(node, { backup: {} });
  expect(info(node)).toMatch(/^verification_status:none, /);
  expect(metrics(node)).toBe('verification_timestamp_seconds 0');
  report(node, { backup: { span: SPAN, verification: { timeMs: 3_000_900, fault: '' } } });
  expect(info(node)).toBe('verification_status:ok, verification_time:3000, restorable_from:1001, restorable_to:2001');
  expect(metrics(node)).toBe(
    'verification_ok 1, verification_timestamp_seconds 3000, restorable_from_timestamp_seconds 1001, ' +
      'restorable_to_timestamp_seconds 2001',
  );
  report(node, { backup: { span: SPAN, verification: { timeMs: 4_000_000, fault: 'bad\r\nbyte' } } });
  expect(info(node)).toMatch(/^verification_status:err, verification_time:4000, /);
  expect(metrics(node)).toMatch(/^verification_ok 0, /);
  expect(String(ask(node, 'HOLDFAST', 'SNAPSHOTS'))).toContain(
    'restorable-from-ms,1000400,restorable-to-ms,2000400,verification,err,verification-ms,4000000,' +
      'verification-fault,bad??byte',
  );
});

test('the state stays while the snapshotter restarts, and that of the own snapshotter comes first', () => {
  const node = ManualNode.leader('--object-store', '/var/lib/objects');
  report(node, { archivedIndex: 9, backup: { verification: { timeMs: 1000, fault: 'damaged' } } });
  report(node, { archivedIndex: 9, state: 'starting' });
  expect(info(node)).toMatch(/^verification_status:err/);
  node.server.snapshots.ownSnapshotter = 'own';
  report(node, { name: 'own', backup: { verification: { timeMs: 2000, fault: '' } } });
  report(node, { archivedIndex: 9, backup: {} });
  expect(info(node)).toMatch(/^verification_status:ok/);
});

test('values of another form in a report are left out', () => {
  const node = ManualNode.leader('--object-store', '/var/lib/objects');
  report(node, { backup: { span: { fromMs: '1\r\n', toMs: 2 }, verification: { timeMs: -1, fault: '' } } });
  expect(info(node)).toBe('verification_status:none, verification_time:0, restorable_from:0, restorable_to:0');
});

test('a successor shows until a report lacks it, and only as an id', () => {
  const node = ManualNode.leader('--object-store', '/var/lib/objects');
  const shown = (backup: object | undefined): string[] => {
    report(node, { backup });
    return [
      linesOf(String(ask(node, 'INFO', 'persistence')), /^successor_cluster_id:(\S*)/gm),
      linesOf(metricsText(metricsSource(node.server)), /^holdfast_successor_found (.*)/gm),
    ];
  };
  expect(shown(undefined)).toEqual(['', '']);
  expect(shown({ successor: 'a1' })).toEqual(['a1', '1']);
  expect(shown({})).toEqual(['', '0']);
  expect(shown({ successor: 'a1\r\nrole:slave' })).toEqual(['', '0']);
});
