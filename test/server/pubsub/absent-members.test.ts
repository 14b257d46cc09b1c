// PUBSUB beside a member that is not connected: it never counts a subscriber less than there may be.
import { expect, onTestFinished, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { ManualNode } from '../manual-node.ts';
import { subscriber, Trio } from './trio.ts';

const UNSURE = '-TRYAGAIN member n3 is not connected, and may still have subscribers\r\n';
const counted = (count: number): string => `*2\r\n$1\r\nc\r\n:${count}\r\n`;

/** Returns three nodes of which the first leads. */
function led(): Trio {
  const trio = new Trio();
  trio.carriesQuestions = true;
  for (const node of trio.nodes.slice(1)) node.state('follower', 1, 1);
  trio.pass(200);
  return trio;
}

/** Sends commands, and commits what the nodes log for them. `entries` gets those entries. */
function ask(trio: Trio, node: ManualNode, commands = ['PUBSUB NUMSUB c'], entries: Uint8Array[] = []): string {
  const client = node.connect();
  client.send(...commands);
  trio.carry();
  for (const each of trio.nodes) {
    each.clock.pass(1);
    entries.push(...each.proposals.map(({ entry }) => entry.slice()));
    each.commitAll();
  }
  trio.carry();
  return client.take();
}

/** Lets so much time pass that the third node, which is frozen meanwhile, may count as empty. */
function freezeThird(trio: Trio): void {
  const [one, two, three] = trio.nodes;
  trio.cut(3, 1, 2);
  for (const node of [one, two]) node.clock.pass(13_000);
  three.clock.nowMs += 13_000;
}

test.each(['NUMSUB c', 'SHARDNUMSUB c', 'CHANNELS', 'SHARDCHANNELS', 'NUMPAT'])(
  'PUBSUB %s is refused on both sides of a new partition',
  (subcommand) => {
    const trio = led();
    const [one, two, three] = trio.nodes;
    const command = [`PUBSUB ${subcommand}`];
    trio.cut(3, 1, 2);
    expect([ask(trio, one, command), ask(trio, two, command)]).toEqual([UNSURE, UNSURE]);
    expect(ask(trio, one, ['MULTI', ...command, 'EXEC'])).toContain(UNSURE);
    expect(ask(trio, three, command)).toMatch(/^-TRYAGAIN members n1, n2 are not connected/);
  },
);

test.each([
  ['the same timeouts', [], 12_500],
  ['a longer election timeout', ['--election-timeout-ms', '4000'], 50_000],
])('a member with %s has closed its subscribers before it counts as empty', (_, directives, waitMs) => {
  const trio = led();
  const [one, two] = trio.nodes;
  const three = trio.restart(3, directives);
  three.state('follower', 1, 1);
  trio.pass(1200);
  const holder = subscriber(three);
  trio.cut(3, 1, 2);
  trio.pass(waitMs - 200);
  expect([holder.closing, ask(trio, one), ask(trio, two)]).toEqual([true, UNSURE, UNSURE]);
  trio.pass(400);
  expect([ask(trio, one), ask(trio, two)]).toEqual([counted(0), counted(0)]);
  expect(ask(trio, three)).toMatch(/^-TRYAGAIN/);
});

test('a member that still reaches the leader never counts as empty', () => {
  const trio = led();
  const [one, two, three] = trio.nodes;
  const holder = subscriber(three);
  trio.cut(3, 2);
  trio.pass(20_000);
  expect([holder.closing, ask(trio, one), ask(trio, two)]).toEqual([false, counted(1), UNSURE]);
});

test.each([
  ['closes its subscribers in time if that confirms no reads', false],
  ['keeps its subscribers if that confirms reads, however far it lags', true],
])('a learner that stays connected to the last leader it knew %s', (_, isConfirmed) => {
  const node = ManualNode.follower();
  node.server.availability.start();
  const holder = subscriber(node);
  for (let passedMs = 0; passedMs < 10_000; passedMs += 50) {
    node.clock.pass(50);
    for (const message of node.outbox.splice(0))
      if (isConfirmed && message.type === 'read-index')
        node.deliver({ type: 'read-state', id: message.id, index: 1000, timeMs: 0 });
  }
  expect(holder.closing).toBe(!isConfirmed);
});

test('a new leader waits anew, since the member may have reached the last one', () => {
  const trio = led();
  const [one, two] = trio.nodes;
  trio.cut(3, 2);
  trio.pass(20_000);
  trio.cut(3, 1);
  one.state('follower', 2, 2);
  two.state('leader', 2, 2);
  trio.pass(12_000);
  expect(ask(trio, one)).toBe(UNSURE);
  trio.pass(1000);
  expect(ask(trio, one)).toBe(counted(0));
});

test('a leader that no majority confirms counts nobody as empty', () => {
  const trio = led();
  const [one] = trio.nodes;
  trio.cut(1, 2, 3);
  trio.pass(13_000);
  one.cell.leaseUntilMs = 0;
  const client = one.connect();
  client.send('PUBSUB NUMSUB c');
  trio.pass(3000);
  expect(client.take()).toMatch(/^-TRYAGAIN members n2, n3/);
});

test('a node that is cut off lets a subscribe wait for a leader, or closes it', () => {
  const trio = led();
  const three = trio.nodes[2];
  trio.cut(3, 1, 2);
  trio.pass(5200);
  const subscribe = (command = 'SUBSCRIBE c') => {
    const client = three.connect();
    client.send(command);
    return client;
  };
  const [early, sentinel] = [subscribe('PSUBSCRIBE *'), subscribe('SUBSCRIBE +switch-master')];
  trio.pass(6200);
  expect([early.take(), early.closing]).toEqual(['', true]);
  expect([sentinel.take(), sentinel.closing]).toEqual([expect.stringContaining('subscribe'), false]);
  const late = subscribe();
  trio.pass(2000);
  expect([late.take(), ask(trio, trio.nodes[0])]).toEqual(['', counted(0)]);
  trio.pass(200);
  trio.mend();
  trio.pass(2000);
  expect([late.take(), late.closing]).toEqual([expect.stringContaining('subscribe'), false]);
});

test.each([
  ['closes its subscribers if it was counted as empty', true, false],
  ['closes its subscribers although the node that counted it has restarted', true, true],
  ['keeps its subscribers if it was not counted as empty', false, false],
])('a frozen member %s', (_, isCounted, restarts) => {
  const trio = led();
  const [one, two, three] = trio.nodes;
  const [holder, bystander] = [subscriber(three), subscriber(one, 'SUBSCRIBE other')];
  const entries: Uint8Array[] = [];
  freezeThird(trio);
  if (isCounted) expect(ask(trio, two, undefined, entries)).toBe(counted(0));
  if (restarts) trio.restart(2).state('follower', 1, 1);
  trio.mend();
  for (const entry of entries) three.commitOther(entry);
  trio.pass(1500);
  expect([holder.closing, bystander.closing]).toEqual([isCounted, false]);
});

test('a member counts as empty only once the log says so, with one record for each absence', () => {
  const trio = led();
  const [one, two] = trio.nodes;
  for (let absence = 0; absence < 2; absence++) {
    freezeThird(trio);
    const clients = [one.connect(), two.connect()];
    for (const client of clients) client.send('PUBSUB NUMSUB c');
    trio.pass(100);
    expect([clients.map((client) => client.take()), one.commitAll()]).toEqual([['', ''], [1]]);
    trio.carry();
    expect(clients.map((client) => client.take())).toEqual([counted(0), counted(0)]);
    const entries: Uint8Array[] = [];
    expect([ask(trio, two, undefined, entries), entries]).toEqual([counted(0), []]);
    trio.mend();
  }
});

test('a restarted member keeps its subscribers while it replays an earlier absence', () => {
  const trio = led();
  const entries: Uint8Array[] = [];
  freezeThird(trio);
  ask(trio, trio.nodes[0], undefined, entries);
  const three = trio.restart(3);
  trio.mend();
  const holder = subscriber(three);
  ManualNode.replayTo = three.machine.appliedIndex + entries.length;
  onTestFinished(() => void (ManualNode.replayTo = 0));
  for (const entry of entries) three.commitOther(entry);
  expect([entries.length, three.engine.loading, holder.closing]).toEqual([1, false, false]);
});

test("a log of the previous release's version gets no record, so a lost member does not count as empty", () => {
  ManualNode.othersVersion = MACHINE_VERSION_FLOOR;
  onTestFinished(() => void (ManualNode.othersVersion = MACHINE_VERSION));
  const node = ManualNode.leader();
  node.othersRun(0);
  node.clock.pass(13_000);
  const client = node.connect();
  client.send('PUBSUB NUMSUB c');
  expect([node.commitAll(), client.take()]).toEqual([[], expect.stringMatching(/^-TRYAGAIN/)]);
});

test('a member that has stopped cleanly counts as empty at once, until it has been back', () => {
  const trio = led();
  const [, two, three] = trio.nodes;
  const holder = subscriber(three);
  three.engine.gracefulStop.begin();
  trio.pass(100);
  trio.cut(3, 1, 2);
  expect([holder.closing, ask(trio, two)]).toEqual([true, counted(0)]);
  trio.restart(3);
  trio.mend();
  trio.cut(3, 1, 2);
  expect(ask(trio, two)).toBe(UNSURE);
});
