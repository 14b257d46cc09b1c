// Latency from request to reply: which waits it includes, and that commands cost no reading of the clock.
import { expect, test, vi } from 'vitest';
import { SAMPLE_FIELDS, Sampler } from '../../../src/server/console/samples.ts';
import { metricsSource } from '../../../src/server/info/metrics-source.ts';
import { metricsText } from '../../../src/server/info/metrics.ts';
import { ManualNode } from '../manual-node.ts';

function timed({ server }: ManualNode, kind: 'read' | 'write'): [requests: number, sumMs: number] {
  const { count, sumUs } = server.stats.requests[kind];
  return [count, sumUs / 1000];
}

test('a write counts with its wait for the commit, in the metrics and in the charts', () => {
  const node = ManualNode.leader();
  const sampler = new Sampler(node.server);
  const client = node.connect();
  client.send('GET a', 'SET a 1', 'SET b 2');
  node.clock.pass(300);
  node.commitAll();
  expect([timed(node, 'read'), timed(node, 'write')]).toEqual([
    [1, 0],
    [2, 600],
  ]);
  expect(metricsText(metricsSource(node.server)).split('\n')).toEqual(
    expect.arrayContaining([
      'holdfast_request_duration_seconds_bucket{kind="write",le="0.25"} 0',
      'holdfast_request_duration_seconds_bucket{kind="write",le="0.4"} 2',
      'holdfast_request_duration_seconds_sum{kind="write"} 0.6',
      'holdfast_request_duration_seconds_count{kind="read"} 1',
    ]),
  );
  const sample = sampler.take();
  expect(sample[SAMPLE_FIELDS.indexOf('writeReplyUs')]).toBe(300_000);
  expect(sample[SAMPLE_FIELDS.indexOf('replyP99Us')]).toBeCloseTo(397_750);
  client.send('CONFIG RESETSTAT');
  expect(timed(node, 'write')).toEqual([0, 0]);
});

test("a follower's requests count with their waits for the leader", () => {
  const node = ManualNode.follower();
  const client = node.connect();
  // The write is dispatched only once the read has its index.
  client.send('GET a', 'SET a 1');
  node.clock.pass(40);
  client.send('PING');
  node.answerRead();
  node.clock.pass(300);
  node.commitForward(node.forwards[0]!);
  expect(client.take()).toBe('$-1\r\n+OK\r\n+PONG\r\n');
  expect([timed(node, 'read'), timed(node, 'write')]).toEqual([
    [1, 40],
    [1, 340],
  ]);
});

test('each write of a connection that never waits for its replies counts from its own arrival', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  for (let i = 0; i < 5; i++) {
    client.send(`SET a ${i}`);
    node.clock.pass(10);
  }
  node.commitAll();
  expect(timed(node, 'write')).toEqual([1, 50]);
  // The other four have gathered in the next batch, which leaves after a millisecond.
  node.commitAll();
  expect(timed(node, 'write')).toEqual([5, 50 + 41 + 31 + 21 + 11]);
});

test('a transaction is one request, and a read that fails counts with its wait', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  client.send('MULTI', 'GET a', 'GET b', 'EXEC', 'MULTI', 'SET a 1', 'SET b 1', 'EXEC');
  node.commitAll();
  expect([timed(node, 'read')[0], timed(node, 'write')[0]]).toEqual([1, 1]);
  node.state('follower', 0, 2);
  client.take();
  client.send('GET a');
  node.clock.pass(5000);
  expect(client.take()).toMatch(/^-CLUSTERDOWN/);
  expect(timed(node, 'read')).toEqual([2, expect.toSatisfy((ms: number) => ms >= 2000)]);
});

test('the wait of a blocking command is no latency', () => {
  const node = ManualNode.leader();
  const [worker, producer] = [node.connect(), node.connect()];
  worker.send('SET a 1', 'BLPOP jobs 0');
  node.commitAll();
  node.clock.pass(900);
  producer.send('RPUSH jobs j');
  node.commitAll();
  expect(worker.take()).toContain('jobs');
  expect(timed(node, 'write')).toEqual([2, expect.toSatisfy((ms: number) => ms < 5)]);
});

test('a pipeline reads the clock far less often than once for each command', () => {
  const node = ManualNode.leader();
  const client = node.connect();
  const readings = vi.spyOn(node.clock, 'monotonicMs');
  client.send(...Array.from({ length: 4000 }, () => 'GET a'));
  expect(timed(node, 'read')[0]).toBe(4000);
  expect(readings.mock.calls.length).toBeLessThan(1000);
});
