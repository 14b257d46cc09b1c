// A node that cannot serve says so, and sends its clients to the others.
import { afterEach, describe, expect, test } from 'vitest';
import { whyNotReady } from '../../src/server/info/metrics-source.ts';
import { ManualNode, type ManualSocket } from './manual-node.ts';

const SENTINEL = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';
const SHUTS = ['--close-when-unavailable', 'yes'];

afterEach(() => void (ManualNode.serverOptions = {}));

const asks = (node: ManualNode): boolean => node.outbox.some(({ type }) => type === 'read-index');

/** Lets time pass in which every read index is answered. */
function serve(node: ManualNode, ms: number): void {
  for (let passed = 0; passed < ms; passed += 50) {
    node.clock.pass(50);
    while (asks(node)) node.answerRead();
    node.answerStatus(true);
  }
}

function serving(node: ManualNode): ManualNode {
  node.server.availability.start();
  serve(node, 500);
  return node;
}

/** Returns a leader whose consensus thread has just hung: its lease ends, and it never learns of its successor. */
function frozenLeader(...directives: string[]): ManualNode {
  const node = serving(ManualNode.leader(...directives));
  node.cell.leaseUntilMs = 0;
  return node;
}

function cutOff(...directives: string[]): ManualNode {
  const node = serving(ManualNode.follower(...directives));
  node.state('follower', 0, 2);
  return node;
}

function sent(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  client.send(...commands);
  return client;
}

const answer = (node: ManualNode, command: string): string => sent(node, command).take();

describe('the verdict', () => {
  test('turns false on an idle follower after two seconds without a read index, and nothing is written', () => {
    const node = serving(ManualNode.follower());
    node.clock.pass(1900);
    expect(whyNotReady(node.server)).toBeUndefined();
    node.clock.pass(500);
    expect(whyNotReady(node.server)).toMatch(/no timely answer from its leader/);
    expect(answer(node, 'INFO raft')).toContain('can_serve:0');
    serve(node, 200);
    expect([whyNotReady(node.server), node.forwards]).toEqual([undefined, []]);
  });

  test('stays false while the node gets its read indexes seconds late, and reads say that it is behind', () => {
    const node = serving(ManualNode.follower());
    const reader = sent(node, 'GET k');
    const verdicts = [2400, 1500, 1500].map((lateMs) => {
      node.clock.pass(lateMs);
      for (const message of node.outbox.splice(0))
        if (message.type === 'read-index') node.deliver({ type: 'read-state', id: message.id, index: 99, timeMs: 0 });
      node.clock.pass(100);
      return whyNotReady(node.server);
    });
    expect(verdicts).toEqual(Array(3).fill(expect.stringMatching(/behind: it has applied \d+ of 99 entries/)));
    expect(reader.take()).toMatch(/^-CLUSTERDOWN this node is behind its leader/);
  });

  test('does not return with an answer that has taken more than a second', () => {
    const node = serving(ManualNode.follower());
    node.clock.pass(3800);
    const { id } = node.outbox.splice(0).findLast((message) => message.type === 'read-index')!;
    node.deliver({ type: 'read-state', id, index: 0, timeMs: 0 });
    expect(node.server.availability.canServe).toBe(false);
    node.answerRead();
    expect(node.server.availability.canServe).toBe(true);
  });

  test('does not count a pause of the process', () => {
    const node = serving(ManualNode.follower());
    node.clock.pass(400);
    node.clock.nowMs += 60_000;
    node.clock.pass(400);
    expect(node.server.availability.canServe).toBe(true);
  });

  test('does not count the time of long records, however many follow each other', () => {
    const node = serving(ManualNode.follower());
    const apply = node.machine.proceed.bind(node.machine);
    node.machine.proceed = (...args) => ((node.clock.nowMs += 100), apply(...args));
    for (let records = 0; records < 50; records++) {
      node.noop();
      node.clock.pass(1);
    }
    expect([node.engine.applyTimes.longMs, node.server.availability.canServe]).toEqual([5000, true]);
  });

  test('counts that time once the node is so far behind that it refuses reads', () => {
    const node = serving(ManualNode.follower());
    const apply = node.machine.proceed.bind(node.machine);
    node.machine.proceed = (...args) => ((node.clock.nowMs += 100), apply(...args));
    for (let records = 0; records < 90; records++) {
      node.noop();
      node.cell.commit += 1000;
      node.clock.pass(1);
    }
    expect(node.server.availability.whyUnavailable).toMatch(/behind/);
  });

  test('returns at once when the node is elected', () => {
    const node = cutOff();
    node.clock.pass(2400);
    Object.assign(node.cell, { term: 3, leaderId: 1, selfIsLeader: true });
    node.deliver({ type: 'state', role: 'leader', leader: 1, term: 3 });
    expect(answer(node, 'ROLE')).toContain('master');
  });
});

describe('a node that cannot serve', () => {
  test('does not count as the leader, unless follower-role says master', () => {
    const [node, master] = [frozenLeader(), frozenLeader('--follower-role', 'master')];
    for (const { clock } of [node, master]) clock.pass(2400);
    expect(answer(node, 'ROLE')).toMatch(/slave\r\n\$0\r\n\r\n:0\r\n\$7\r\nconnect\r\n/);
    expect(answer(node, 'INFO replication')).toMatch(/role:slave.*master_port:0.*master_link_status:down/s);
    expect(answer(node, 'HELLO')).toContain('replica');
    expect(answer(master, 'ROLE')).toContain('master');
  });

  test('closes the connections that took it for a replica, once it serves as the leader again', () => {
    const node = frozenLeader();
    node.clock.pass(2400);
    const misled = sent(node, 'ROLE');
    serve(node, 200);
    expect([misled.closing, answer(node, 'ROLE')]).toEqual([true, expect.stringContaining('master')]);
  });

  test('answers as before if it is the only member', () => {
    const node = frozenLeader(...SHUTS);
    node.server.membersChanged([node.server.group.member(1)!]);
    const reader = sent(node, 'GET k');
    node.clock.pass(9000);
    expect([reader.take(), reader.closing]).toEqual([expect.stringMatching(/^-CLUSTERDOWN/), false]);
    expect(answer(node, 'ROLE')).toContain('master');
  });

  test('answers Sentinel and cluster clients without its consensus thread, also those that have waited', () => {
    const node = frozenLeader('--cluster-enabled', 'yes');
    const early = sent(node, SENTINEL);
    node.clock.pass(2500);
    expect([early.take(), answer(node, SENTINEL)]).toEqual(['*-1\r\n', '*-1\r\n']);
    expect(answer(node, 'SENTINEL MASTERS')).toContain('s_down,o_down,master');
    expect(answer(node, 'CLUSTER SLOTS')).toMatch(/^-CLUSTERDOWN/);
    expect(answer(node, 'CLUSTER INFO')).toContain('cluster_state:fail');
  });

  test('makes node-redis ask another Sentinel: it publishes +sdown once, and refuses SENTINEL MASTER', () => {
    const node = frozenLeader();
    const subscriber = sent(node, 'PSUBSCRIBE [-+]sdown');
    subscriber.take();
    const events = (): string[] => subscriber.take().match(/[-+]sdown\r\n\$\d+\r\nmaster .*/g) ?? [];
    node.clock.pass(1900);
    expect(events()).toEqual([]);
    node.clock.pass(4000);
    expect(events()).toEqual([expect.stringMatching(/^\+sdown\s+\S+\s+master mymaster \S+ 6379$/)]);
    expect(answer(node, 'SENTINEL MASTER mymaster')).toMatch(/^-CLUSTERDOWN/);
    serve(node, 500);
    expect(events()).toEqual([expect.stringMatching(/^-sdown/)]);
  });

  test('names another leader if it knows one, and not itself as a replica', () => {
    const node = serving(ManualNode.follower('--cluster-enabled', 'yes'));
    node.clock.pass(2400);
    expect(answer(node, SENTINEL)).toContain('6380');
    expect(answer(node, 'CLUSTER SLOTS').match(/:63\d\d/g)).toEqual([':6380', ':6381']);
  });

  test('closes the connections that it has refused, after three more seconds, and no others', () => {
    const node = cutOff();
    const refused = [sent(node, 'GET k'), sent(node, 'SET k v')];
    const others = [sent(node, 'READONLY', 'GET k'), sent(node, 'INFO'), sent(node, 'NOSUCH'), node.connect()];
    node.clock.pass(4900);
    expect(refused.map((client) => [client.take().slice(0, 12), client.closing])).toEqual(
      Array(2).fill(['-CLUSTERDOWN', false]),
    );
    node.clock.pass(600);
    expect([...refused, ...others].map(({ closing }) => closing)).toEqual([true, true, false, false, false, false]);
  });

  test('closes them no later on a busy machine, whose timers are late', () => {
    const node = cutOff();
    const client = sent(node, 'GET k');
    node.clock.pass(2400);
    for (let ticks = 0; ticks < 8; ticks++) {
      node.clock.nowMs += 300;
      node.clock.pass(100);
    }
    expect(client.closing).toBe(true);
  });

  test('forgets the refusals of an earlier outage', () => {
    const node = cutOff();
    const client = sent(node, 'GET k');
    node.clock.pass(2400);
    node.state('follower', 2, 3);
    serve(node, 500);
    node.state('follower', 0, 3);
    node.clock.pass(9000);
    expect(client.closing).toBe(false);
  });

  test('answers the writes that it has taken before it closes, and takes no more', () => {
    const node = serving(ManualNode.follower('--uncertain-after-ms', '60000'));
    const client = sent(node, 'GET k');
    node.clock.pass(2400);
    client.take();
    client.send('INCR n');
    node.clock.pass(4000);
    client.send('INCR n');
    expect([client.closing, node.forwards.length]).toEqual([false, 1]);
    node.commitForward(node.forwards[0]!);
    expect([client.take(), client.closing, node.forwards]).toEqual([':1\r\n', true, []]);
  });

  test('gives up its writes if it applies nothing, and refuses further ones for certain', () => {
    const node = frozenLeader();
    const [first, second] = [sent(node, 'INCR n'), sent(node, 'INCR n')];
    node.clock.pass(4900);
    expect(first.take()).toBe('');
    node.clock.pass(600);
    const third = sent(node, 'INCR n');
    expect([first, second, third].map((client) => client.take().split(' ')[0])).toEqual([
      '-UNCERTAIN',
      '-CLUSTERDOWN',
      '-CLUSTERDOWN',
    ]);
    expect([first.closing, second.closing, node.proposals.length]).toEqual([true, true, 1]);
  });

  test('gives up its writes if it gets entries, but none of its messages reaches the leader', () => {
    const node = serving(ManualNode.follower());
    const client = sent(node, 'INCR n');
    for (let ms = 0; ms < 5500; ms += 100) {
      node.noop();
      node.clock.pass(100);
    }
    expect([client.take(), client.closing]).toEqual([expect.stringMatching(/^-UNCERTAIN/), true]);
  });

  test('gives a new leader time for the writes that have waited for one', () => {
    const node = cutOff();
    node.clock.pass(9000);
    const client = sent(node, 'INCR n');
    node.state('follower', 2, 3);
    node.clock.pass(300);
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(':1\r\n');
  });

  test('takes no further command after a refusal, once the three seconds are over', () => {
    const node = frozenLeader();
    node.clock.pass(5500);
    const client = sent(node, 'INCR n', 'PING');
    expect([client.take(), client.closing]).toEqual([expect.stringMatching(/^-CLUSTERDOWN.*\r\n$/), true]);
  });

  test('counts the wait of its writes from the start of the trouble, if it notices the loss of its leader late', () => {
    const node = serving(ManualNode.follower('--uncertain-after-ms', '3000'));
    const client = sent(node, 'INCR n');
    node.clock.pass(2800);
    node.state('follower', 0, 2);
    node.clock.pass(100);
    expect(client.take()).toBe('');
    node.clock.pass(500);
    expect(client.take()).toMatch(/^-UNCERTAIN/);
  });

  test('disconnects blocked clients, except readers at a weaker level', () => {
    const node = serving(ManualNode.leader());
    const xread = 'XREAD BLOCK 0 STREAMS s $';
    const clients = [sent(node, 'BLPOP q 0'), sent(node, xread), sent(node, 'READONLY', xread)];
    node.commitAll();
    node.state('follower', 0, 1);
    node.clock.pass(8000);
    expect(clients.map((client) => [client.take(), client.closing])).toEqual([
      ['', true],
      ['', true],
      ['+OK\r\n', false],
    ]);
  });
});

describe('with close-when-unavailable, a node', () => {
  function ports(): boolean[] {
    const changes: boolean[] = [];
    ManualNode.serverOptions = { onPorts: (areOpen) => void changes.push(areOpen) };
    return changes;
  }

  test('ends waiting commands without an error, and then closes its ports and all but the unix socket', () => {
    const changes = ports();
    const node = cutOff(...SHUTS);
    const waiting = [sent(node, 'GET k'), sent(node, 'SET k v')];
    const idle = [node.connect(), sent(node, 'SUBSCRIBE c')];
    const operator = Object.assign(node.connect(), { isUnix: true });
    node.clock.pass(2400);
    expect(waiting.map((client) => [client.take(), client.closing])).toEqual(Array(2).fill(['', true]));
    node.clock.pass(3100);
    expect([changes, ...idle.map(({ closing }) => closing)]).toEqual([[false], true, true]);
    operator.send('GET k');
    node.clock.pass(2100);
    expect(operator.take()).toMatch(/^-CLUSTERDOWN/);
    node.state('follower', 2, 3);
    serve(node, 100);
    expect(changes).toEqual([false, true]);
  });

  test('closes instead of answering UNCERTAIN', () => {
    const node = frozenLeader(...SHUTS);
    const client = sent(node, 'INCR n');
    node.clock.pass(5500);
    expect([client.take(), client.closing]).toEqual(['', true]);
  });

  test('still says that the log is full, since every other member would say the same', () => {
    const node = serving(ManualNode.leader(...SHUTS));
    node.deliver({ type: 'log-room', isFull: true });
    expect(answer(node, 'SET k v')).toMatch(/^-MISCONF/);
  });

  test('keeps its ports closed from its start until it first serves', () => {
    const changes = ports();
    const node = ManualNode.follower(...SHUTS);
    node.server.availability.start();
    node.clock.pass(100);
    expect(changes).toEqual([false]);
    serve(node, 100);
    expect(changes).toEqual([false, true]);
  });

  test('opens its ports while it waits for an operator', () => {
    const changes = ports();
    const node = cutOff(...SHUTS);
    node.clock.pass(5500);
    node.answerStatus(false, { index: 9, record: 0 });
    const client = sent(node, 'GET k');
    node.clock.pass(3000);
    expect([changes, client.take(), client.closing]).toEqual([[false, true], expect.stringMatching(/^-LOAD/), false]);
  });
});
