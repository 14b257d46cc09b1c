// A session says which gate holds it, and a forgotten wake only delays it.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test, vi } from 'vitest';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { metricsSource } from '../../../src/server/info/metrics-source.ts';
import { REVIEW_MS } from '../../../src/server/sessions/gates.ts';
import { readFiles } from '../../lib/read-files.ts';
import { ManualNode } from '../manual-node.ts';

function heldAtOwnGate(command: string) {
  const node = ManualNode.leader('--admin-scope', 'node');
  const gate = { isClosed: true };
  node.server.checks.add({ gateName: 'toy', stalls: (_session, { name }) => name === 'get' && gate.isClosed });
  const client = node.connect();
  client.send(command);
  return { node, gate, client };
}

const metricOf = (node: ManualNode, gate: string): string | undefined =>
  new RegExp(`^holdfast_held_clients\\{gate="${gate}"\\} (\\d+)$`, 'm').exec(
    metricsText(metricsSource(node.server)),
  )?.[1];

test('CLIENT LIST and the metric name the gate while it holds a session', () => {
  const { node, gate, client } = heldAtOwnGate('GET k');
  const operator = node.connect();
  const listed = (): string[] => (operator.send('CLIENT LIST'), operator.take().match(/ gate=.*/g) ?? []);
  expect([listed(), metricOf(node, 'toy'), metricOf(node, 'log')]).toEqual([[' gate=toy'], '1', '0']);
  gate.isClosed = false;
  node.server.gates.wake('toy');
  node.server.flush();
  expect([client.take(), listed(), metricOf(node, 'toy')]).toEqual(['$-1\r\n', [], '0']);
});

test('CLIENT INFO never has the field, since go-redis refuses one that it does not know', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('SET k 1', 'CLIENT INFO', 'CLIENT INFO');
  node.commitAll();
  expect(client.take()).toMatch(/^(?![^]*gate=)[^]* cmd=client\|info /);
});

test('a session that closes leaves its gate', () => {
  const { node, client } = heldAtOwnGate('GET k');
  node.server.closed(client);
  expect(metricOf(node, 'toy')).toBe('0');
});

test('a review wakes a session whose wake was forgotten, and leaves one behind a closed gate alone', () => {
  const { node, gate, client } = heldAtOwnGate('GET k');
  node.clock.pass(3 * REVIEW_MS);
  expect([client.take(), node.server.gates.forgottenWakes]).toEqual(['', 0]);
  gate.isClosed = false;
  node.clock.pass(3 * REVIEW_MS);
  expect([client.take(), node.server.gates.forgottenWakes]).toEqual(['$-1\r\n', 1]);
});

test('a review also wakes a session at a gate that replies open, once none is to come', () => {
  const node = ManualNode.leader();
  const stalls = vi.spyOn(node.server.writers, 'isTooFarAhead').mockReturnValue(true);
  node.connect().send('SET k 1');
  stalls.mockRestore();
  node.clock.pass(3 * REVIEW_MS);
  expect([node.server.gates.heldBy('pipeline').size, node.server.gates.forgottenWakes]).toEqual([0, 1]);
});

test('the manual lists exactly the gates that there are', () => {
  const sources = readFiles(fileURLToPath(new URL('../../../src', import.meta.url))).values();
  const ofChecks = [...sources].flatMap((text) => /readonly gateName = '(.+)';/.exec(String(text))?.[1] ?? []);
  const names = [...ManualNode.leader().server.gates.counts.map(([name]) => name), ...ofChecks];
  const page = readFileSync(new URL('../../../docs/monitoring.md', import.meta.url), 'utf8');
  const section = /## Why a client waits\n([^]*?)(\n## |$)/.exec(page)![1]!;
  expect(new Set(Array.from(section.matchAll(/^\| `(.+?)` \|/gm), ([, name]) => name))).toEqual(new Set(names));
});
