// A job must not go to a worker whose node has died or restarted.
import { expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { ManualNode, resp } from '../manual-node.ts';

const WORKERS_NODE = 2;
const WORKERS_BOOT = 3;

/** Returns a batch with the BLPOP of a worker on node 2. */
function blockingPop() {
  const builder = new RecordBuilder(0, 1000);
  builder.begin(RecordKind.command, 2, 0, { node: WORKERS_NODE, boot: WORKERS_BOOT }, 5, 1);
  const command = resp(['BLPOP', 'jobs', '0']);
  builder.put(command, 0, command.length);
  builder.end();
  return { id: 1, term: 1, count: 1, records: builder.bytes.slice(0, builder.length) };
}

function withWorker(): ManualNode {
  const node = ManualNode.leader();
  node.deliver({ type: 'forwarded', from: WORKERS_NODE, ...blockingPop() });
  node.commitAll();
  expect(node.machine.waiters.size).toBe(1);
  return node;
}

function disconnect(node: ManualNode): void {
  const others = [2, 3].map((id) => ({ id, name: `n${id}`, machineVersion: id === 2 ? 0 : MACHINE_VERSION }));
  node.deliver({ type: 'versions', others });
}

/** Lets the node ask for the boot of node 2, and answers. */
function tellBoot(node: ManualNode, boot: number): void {
  node.clock.pass(200);
  const asked = node.outbox.findLast((message) => message.type === 'to-engine' && message.to === WORKERS_NODE);
  if (asked?.type !== 'to-engine') throw new Error('the node has not asked');
  const [, id] = JSON.parse(Buffer.from(asked.payload).toString()) as unknown[];
  const payload = Buffer.from(JSON.stringify(['answer', id, String(boot)]));
  node.deliver({ type: 'from-engine', from: WORKERS_NODE, payload });
}

/** Pushes a job, runs `meanwhile`, and returns whether the job is still in its list afterwards. */
function keepsJob(node: ManualNode, meanwhile = (): void => undefined): boolean {
  const producer = node.connect();
  producer.send('RPUSH jobs job');
  meanwhile();
  while (node.commitAll().length > 0);
  expect(producer.take()).toBe(':1\r\n');
  producer.send('LLEN jobs');
  return producer.take() === ':1\r\n';
}

/** The producer's write waits for a leader, and this node becomes it. */
function keepsJobOverElection(node: ManualNode): boolean {
  return keepsJob(node, () => {
    node.state('leader', 1, 3);
    node.noop();
  });
}

test('a leader ends the waits of a member as soon as it loses the connection', () => {
  const node = withWorker();
  disconnect(node);
  expect(keepsJob(node)).toBe(true);
});

test('a job that has arrived but is not proposed yet stays too', () => {
  const node = withWorker();
  node.connect().send('SET in flight');
  expect(keepsJob(node, () => disconnect(node))).toBe(true);
});

test('a leader ends the waits of a member that says it has restarted', () => {
  const node = withWorker();
  tellBoot(node, WORKERS_BOOT + 1);
  expect(keepsJob(node)).toBe(true);
});

test.each([
  ['is gone', disconnect],
  [
    'has restarted, and is still loading',
    (node: ManualNode) => {
      disconnect(node);
      node.othersRun(MACHINE_VERSION);
    },
  ],
  [
    'has restarted, and has said so',
    (node: ManualNode) => {
      disconnect(node);
      node.othersRun(MACHINE_VERSION);
      node.clock.pass(1000);
      tellBoot(node, WORKERS_BOOT + 1);
    },
  ],
])('a new leader first ends the waits of a member that %s', (_what, happen) => {
  const node = withWorker();
  tellBoot(node, WORKERS_BOOT);
  node.state('follower', 0, 2);
  happen(node);
  expect(keepsJobOverElection(node)).toBe(true);
});

test('a new leader keeps the waits of a member that has stayed', () => {
  const node = withWorker();
  tellBoot(node, WORKERS_BOOT);
  node.state('follower', 0, 2);
  expect(keepsJobOverElection(node)).toBe(false);
});

test('a new leader also ends waits that it has not applied yet', () => {
  const node = withWorker();
  node.clock.pass(200);
  expect(keepsJob(node)).toBe(false);
  node.state('follower', 0, 2);
  disconnect(node);
  const elect = (): void => {
    node.state('leader', 1, 3);
    const earlier = { type: 'forward', leader: 1, ...blockingPop() } as const;
    node.outbox.push(earlier);
    node.commitForward(earlier);
    expect(node.machine.waiters.size).toBe(1);
    node.noop();
  };
  expect(keepsJob(node, elect)).toBe(true);
});

test('a cluster without blocking commands logs nothing for them', () => {
  const node = ManualNode.leader();
  disconnect(node);
  node.state('follower', 0, 2);
  node.state('leader', 1, 3);
  expect(node.proposals).toEqual([]);
});
