// Members that all wait for a snapshot say so, and name the way out.
import { afterEach, expect, test, vi } from 'vitest';
import { whyNotReady } from '../../src/server/info/metrics-source.ts';
import { ManualNode } from './manual-node.ts';

const INDEX = 5000;
const WAITS = { index: INDEX + 7, hasCrashed: false };

afterEach(() => void (ManualNode.startsBehind = 0));

/** Returns a node that has found no snapshot, and whose question the other two members have answered so. */
function waitingNode(answers: readonly (object | '')[], hasCrashed = false): { node: ManualNode; logged: unknown[] } {
  ManualNode.startsBehind = INDEX;
  const node = new ManualNode();
  const { engine, server } = node;
  const logged: unknown[] = [];
  vi.spyOn(engine.snapshotInstall, 'missingIndex', 'get').mockReturnValue(INDEX);
  const error = vi.spyOn(server.log, 'error').mockImplementation((fields) => void logged.push(fields));
  node.clock.pass(200);
  node.answerStatus(true, hasCrashed ? { index: INDEX, record: 3 } : undefined);
  for (const message of node.outbox.splice(0)) {
    if (message.type !== 'to-engine') continue;
    const id = /^\["ask",(\d+),"snapshot-wait"/.exec(Buffer.from(message.payload).toString())?.[1];
    const answer = answers[message.to - 2];
    if (id !== undefined && answer !== undefined)
      server.fromEngine(message.to, Buffer.from(JSON.stringify(['answer', +id, answer && JSON.stringify(answer)])));
  }
  node.clock.pass(500);
  error.mockRestore();
  return { node, logged };
}

function errorOf(node: ManualNode): string {
  const client = node.connect();
  client.send('GET k');
  return client.take();
}

const alertsOf = ({ server }: ManualNode): string[] =>
  server.services.flatMap((service) => service.ownAlerts?.() ?? []).map(({ name }) => name);

test.each([
  ['is lost', false, /restore-to-moment c /],
  ['must pass an entry that crashes them', true, /restore-from-survivor c n1\. Otherwise add 4999 to that line/],
])('members that all wait for a snapshot that %s name the way out everywhere', (_what, hasCrashed, way) => {
  const { node, logged } = waitingNode([WAITS, WAITS], hasCrashed);
  const reason = whyNotReady(node.server)!;
  expect(reason).toMatch(/^all members wait for a snapshot of entry 5000 or later, and none can write one/);
  expect(reason).toMatch(way);
  expect(errorOf(node)).toBe(`-LOADING ${reason}\r\n`);
  expect(node.server.info(undefined, ['raft'])).toContain(`waiting_reason:${reason}\r\n`);
  expect([logged, alertsOf(node)]).toEqual([[{ reason }], ['all-wait-for-snapshot']]);
});

test.each([
  ['does not wait', [WAITS, { index: 0, hasCrashed: false }]],
  ['runs the previous release', [WAITS, '']],
  ['is silent', [WAITS]],
] as const)('a member does not say so if another one %s', (_what, answers) => {
  const { node, logged } = waitingNode(answers);
  expect(errorOf(node)).not.toContain('all members');
  expect([logged, alertsOf(node)]).toEqual([[], []]);
});
