// The reply of PUBLISH: when it comes, what it counts, and the order of messages that follows from it.
import { describe, expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { ManualNode, resp } from '../manual-node.ts';
import { heard, statOf, subscriber, Trio } from './trio.ts';

describe('the reply', () => {
  test('comes once every node has delivered, and counts the subscribers of all', () => {
    const trio = new Trio();
    const [one, two, three] = trio.nodes;
    const listeners = [subscriber(one), subscriber(two), subscriber(three, 'PSUBSCRIBE *', 'SSUBSCRIBE c')];
    const client = one.connect();
    trio.fateOf = ({ to }) => (to === 3 ? 'waits' : 'arrives');
    client.send('PUBLISH c a', 'SPUBLISH c b', 'PUBLISH d c', 'SPUBLISH d d');
    trio.pass(400);
    expect(client.take()).toBe('');
    trio.mend();
    expect(client.take()).toBe(':3\r\n:1\r\n:1\r\n:0\r\n');
    expect(listeners.map(heard)).toEqual([['a'], ['a'], ['b']]);
  });

  test('waits for a node to apply what the publisher wrote, unless nobody listens there', () => {
    const trio = new Trio();
    const [one, two] = trio.nodes;
    subscriber(two);
    one.noop();
    const [client, other] = [one.connect(), one.connect()];
    other.send('PUBLISH unheard a');
    client.send('PUBLISH c a');
    trio.carry();
    expect([other.take(), client.take()]).toEqual([':0\r\n', '']);
    two.noop();
    trio.carry();
    expect(client.take()).toBe(':1\r\n');
  });

  test('is right although a report is lost or comes twice', () => {
    const trio = new Trio();
    const [one, two] = trio.nodes;
    subscriber(two);
    const client = one.connect();
    for (const later of [[], ['PUBLISH c b']]) {
      trio.fateOf = ({ from }) => (from === 2 ? 'lost' : 'arrives');
      client.send('PUBLISH c a');
      trio.carry();
      trio.fateOf = () => 'arrives';
      client.send(...later);
      trio.pass(later.length === 0 ? 700 : 0);
      expect(client.take()).toBe(':1\r\n'.repeat(1 + later.length));
    }
    trio.fateOf = ({ to }) => (to === 3 ? 'waits' : 'arrives');
    client.send('PUBLISH c c');
    trio.carry();
    one.deliver({ type: 'from-engine', from: 2, payload: trio.carried.at(-1)!.payload });
    trio.mend();
    expect([client.take(), statOf(one, 'pubsub_publish_timeouts')]).toEqual([':1\r\n', 0]);
  });

  test('waits a second for a silent node, then skips it until it has caught up', () => {
    const trio = new Trio();
    const [one, , three] = trio.nodes;
    const listener = subscriber(three);
    const client = one.connect();
    trio.fateOf = ({ to }) => (to === 3 ? 'waits' : 'arrives');
    client.send('PUBLISH c a');
    trio.pass(999);
    expect(client.take()).toBe('');
    trio.pass(1);
    expect([client.take(), trio.publish(1, 'b')]).toEqual([':0\r\n', ':0\r\n']);
    expect(statOf(one, 'pubsub_publish_timeouts')).toBe(1);
    expect(trio.warnings).toMatchObject([{ nodeId: 1, member: 'n3' }]);
    trio.pass(3000);
    trio.mend();
    expect([trio.publish(1, 'c'), heard(listener), listener.closing]).toEqual([':1\r\n', ['a', 'b', 'c'], false]);
  });

  test('is awaited again from a node that keeps up, although it always has a message outstanding', () => {
    const trio = new Trio();
    subscriber(trio.nodes[2]);
    trio.fateOf = ({ to }) => (to === 3 ? 'lost' : 'arrives');
    trio.publish(1, 'a');
    trio.pass(2000);
    trio.fateOf = ({ from }) => (from === 3 ? 'waits' : 'arrives');
    trio.pass(700);
    const replies = Array.from({ length: 4 }, () => {
      trio.fateOf = ({ to }) => (to === 3 ? 'waits' : 'arrives');
      const reply = trio.publish(1, 'b');
      trio.fateOf = ({ from }) => (from === 3 ? 'waits' : 'arrives');
      trio.carry();
      return reply;
    });
    expect([replies[0], replies[3]]).toEqual([':0\r\n', '']);
  });

  test('does not wait for a node that is gone, nor for a witness', () => {
    const trio = new Trio();
    const client = trio.nodes[0].connect();
    client.send('PUBLISH c a');
    trio.cut(1, 3);
    trio.carry();
    expect(client.take()).toBe(':0\r\n');
    const others = [2, 3].map((id) => ({ id, name: `n${id}`, machineVersion: MACHINE_VERSION, hasData: false }));
    trio.nodes[0].deliver({ type: 'versions', others });
    client.send('PUBLISH c b');
    expect(client.take()).toBe(':0\r\n');
  });
});

describe('a pipeline', () => {
  test('needs one message to each node, and one back', () => {
    const trio = new Trio();
    for (const node of trio.nodes) subscriber(node);
    expect(trio.publish(1, ...Array.from({ length: 1000 }, String))).toBe(':3\r\n'.repeat(1000));
    expect(trio.carried).toHaveLength(4);
  });

  test('goes on behind a PUBLISH that waits, and keeps the order of its replies', () => {
    const trio = new Trio();
    const [one, two] = trio.nodes;
    const listener = subscriber(two);
    const client = one.connect();
    client.send(
      'ECHO x',
      'PUBLISH c a',
      'INCR n',
      'PUBLISH c b',
      'GET n',
      'CLIENT REPLY SKIP',
      'PUBLISH c c',
      'INCR n',
    );
    while (one.commitAll().length > 0);
    client.send('QUIT');
    expect([client.take(), client.closing, one.machine.commandsApplied]).toEqual(['$1\r\nx\r\n', false, 2]);
    trio.carry();
    expect([client.take(), heard(listener)]).toEqual([':1\r\n:1\r\n', ['a']]);
    while (two.machine.appliedIndex < one.machine.appliedIndex) two.noop();
    trio.carry();
    expect([client.take(), client.closing]).toEqual([':1\r\n$1\r\n1\r\n:2\r\n+OK\r\n', true]);
  });

  test('is slowed down when its messages pile up', () => {
    const trio = new Trio();
    const [one] = trio.nodes;
    const listener = subscriber(one);
    const client = one.connect();
    client.sendBytes(...Array.from({ length: 8 }, (_, i) => resp(['PUBLISH', 'c', `${i} ${'x'.repeat(MiB / 2)}`])));
    expect(heard(listener)).toEqual(['0', '1']);
    trio.carry();
    expect(client.take()).toBe(':1\r\n'.repeat(8));
  });

  test('holds up a clean stop until it is answered, and runs no further', () => {
    const trio = new Trio();
    const [one, two] = trio.nodes;
    const listener = subscriber(two);
    const client = one.connect();
    one.state('follower', 2, 2);
    client.send('PUBLISH c a');
    one.answerRead();
    one.engine.gracefulStop.begin();
    one.clock.pass(200);
    client.send('PUBLISH c b');
    const hasStopped = (): boolean => one.outbox.some(({ type }) => type === 'shutdown');
    expect(hasStopped()).toBe(false);
    trio.pass(100);
    expect([hasStopped(), client.take(), heard(listener)]).toEqual([true, ':1\r\n', ['a']]);
  });
});

describe('a message whose reply has come', () => {
  test.each([2, 3])('is not overtaken through node %i, on a node that lags behind the log', (through) => {
    const trio = new Trio();
    const [one, , three] = trio.nodes;
    const listener = subscriber(three);
    const client = one.connect();
    one.noop();
    client.send('PUBLISH c first');
    trio.pass(1000);
    expect(client.take()).toBe(':0\r\n');
    const later = trio.nodes[through - 1]!.connect();
    later.send('PUBLISH c second');
    trio.carry();
    three.noop();
    trio.carry();
    expect([heard(listener), later.take()]).toEqual([['first', 'second'], ':1\r\n']);
  });

  test('has reached a node that is skipped only because it lags behind the log', () => {
    const trio = new Trio();
    const [one, , three] = trio.nodes;
    subscriber(three);
    one.noop();
    trio.publish(1, 'a');
    trio.pass(1000);
    const client = one.connect();
    trio.fateOf = ({ to }) => (to === 3 ? 'waits' : 'arrives');
    client.send('PUBLISH c b');
    trio.carry();
    expect(client.take()).toBe('');
    trio.mend();
    expect(client.take()).toBe(':0\r\n');
  });
});

describe('in a script or transaction', () => {
  /** Publishes as Redisson's eviction task does: it stops at the first message that nobody hears. */
  const UNTIL_UNHEARD = `local n = 0 for i = 1, 50 do n = n + 1 if redis.call('publish', 'c', i) == 0 then break end end return n`;

  test('PUBLISH answers 1, however many subscribers there are', () => {
    const node = ManualNode.leader();
    subscriber(node);
    subscriber(node);
    const client = node.connect();
    client.sendBytes(resp(['EVAL', UNTIL_UNHEARD, '0']));
    client.send('MULTI', 'PUBLISH c a', 'SPUBLISH c b', 'EXEC');
    while (node.commitAll().length > 0);
    expect(client.take()).toBe(':50\r\n+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n:1\r\n');
  });
});
