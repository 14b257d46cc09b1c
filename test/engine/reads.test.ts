// How long a read waits for what it has to see.
import { describe, expect, test } from 'vitest';
import { QUICK_COMMIT_MS, RIDE_MS_MAX } from '../../src/engine/reads.ts';
import { ManualNode, type ManualSocket } from '../server/manual-node.ts';

const FAR = 1_000_000;

/** A read through a follower; the leader says that it has to see entry FAR. */
function readFrom(node: ManualNode): ManualSocket {
  const client = node.connect();
  client.send('GET k');
  const asked = node.outbox.findLast((message) => message.type === 'read-index');
  node.deliver({ type: 'read-state', id: asked!.id, index: FAR, timeMs: 0 });
  return client;
}

/** So long, entries are applied one by one; `committed`: what this node knows to be committed. */
function apply(node: ManualNode, ms: number, committed: number): void {
  for (let passed = 0; passed < ms; passed += 50) {
    node.noop();
    if (committed > 0) node.cell.commit = committed;
    node.clock.pass(50);
  }
}

test('a node that catches up gives up a read after four election timeouts, although it gets on', () => {
  const node = ManualNode.follower();
  node.cell.commit = FAR;
  const client = readFrom(node);
  apply(node, 1900, FAR);
  expect(client.take()).toBe('');
  apply(node, 200, FAR);
  expect(client.take()).toMatch(/^-CLUSTERDOWN /);
});

test('a node that keeps up answers when it is there, however busy it is', () => {
  const node = ManualNode.follower();
  const client = readFrom(node);
  apply(node, 4000, 0);
  expect(client.take()).toBe('');
});

test('the reads of one turn share a round, and a read that arrives later waits for the next', () => {
  const node = ManualNode.follower();
  const rounds = () => node.outbox.filter((message) => message.type === 'read-index');
  const answer = (round: number): void =>
    node.deliver({ type: 'read-state', id: rounds()[round]!.id, index: node.machine.appliedIndex, timeMs: 0 });
  const clients = [node.connect(), node.connect(), node.connect()];
  node.outbox.length = 0;
  node.clock.holdsTurns = true;
  for (const client of clients.slice(0, 2)) client.send('EXISTS k');
  node.clock.holdsTurns = false;
  node.clock.endTurn();
  clients[2]!.send('EXISTS k');
  expect(rounds()).toHaveLength(1);
  answer(0);
  expect(clients.map((client) => client.take())).toEqual([':0\r\n', ':0\r\n', '']);
  answer(1);
  expect(clients[2]!.take()).toBe(':0\r\n');
});

test('a bounded read asks again after a time that only the wall clock has seen', () => {
  const node = ManualNode.follower();
  const client = node.connect();
  client.send('HOLDFAST READ bounded 1000', 'EXISTS k');
  node.answerRead();
  client.send('EXISTS k');
  expect(client.take()).toBe('+OK\r\n:0\r\n:0\r\n');
  node.clock.wallErrorMs = 3000;
  client.send('EXISTS k');
  expect(client.take()).toBe('');
  node.answerRead();
  expect(client.take()).toBe(':0\r\n');
});

describe('on a leader without a lease', () => {
  function setUp() {
    const node = ManualNode.leader();
    node.cell.leaseUntilMs = 0;
    const [reader, writer] = [node.connect(), node.connect()];
    const requests = (): number => node.outbox.filter(({ type }) => type === 'read-index').length;
    const readAndWrite = (): void => {
      node.clock.holdsTurns = true;
      reader.send('EXISTS other');
      writer.send('SET k v');
      node.clock.holdsTurns = false;
      node.clock.endTurn();
    };
    return { node, reader, writer, requests, readAndWrite };
  }

  test('a round rides on the entry that leaves in its turn', () => {
    const { node, reader, requests, readAndWrite } = setUp();
    readAndWrite();
    expect([requests(), reader.take()]).toEqual([0, '']);
    node.commitAll();
    node.clock.pass(2 * RIDE_MS_MAX);
    expect([requests(), reader.take()]).toEqual([0, ':0\r\n']);
  });

  test('a read that rides on an entry comes before its writes', () => {
    const { node, reader, writer, requests } = setUp();
    node.clock.holdsTurns = true;
    reader.send('XREAD BLOCK 0 STREAMS s $');
    writer.send('XADD s 1-1 f v');
    node.clock.holdsTurns = false;
    node.clock.endTurn();
    node.commitAll();
    expect([requests(), reader.take()]).toEqual([0, expect.stringContaining('1-1')]);
  });

  test('a read is judged by the clock that stamps the entries, which goes on when the wall clock jumps back', () => {
    const { node, reader, writer } = setUp();
    writer.send('SET k v PX 10000');
    node.commitAll();
    node.clock.wallErrorMs = -3_600_000;
    node.clock.nowMs += 4000;
    reader.send('PTTL k');
    node.answerRead(node.machine.timeMs);
    expect(reader.take()).toBe(':6000\r\n');
  });

  test('a key does not expire early because the clock of consensus is ahead of the one that stamps the entries', () => {
    const { node, reader, writer } = setUp();
    writer.send('SET k v PX 100');
    node.commitAll();
    reader.send('PTTL k');
    node.answerRead(node.machine.timeMs + 250);
    expect(reader.take()).toBe(':100\r\n');
  });

  test('an entry confirms no read that arrived after it had left', () => {
    const { node, reader, readAndWrite } = setUp();
    readAndWrite();
    const late = node.connect();
    late.send('EXISTS other');
    node.commitAll();
    expect([reader.take(), late.take()]).toEqual([':0\r\n', '']);
    node.answerRead();
    expect(late.take()).toBe(':0\r\n');
  });

  test('an entry of a later leader confirms nothing', () => {
    const { node, reader, readAndWrite } = setUp();
    readAndWrite();
    node.state('follower', 2, 2);
    node.noop();
    expect(reader.take()).toBe('');
    node.clock.pass(RIDE_MS_MAX);
    node.answerRead();
    expect(reader.take()).toBe(':0\r\n');
  });

  test('a read does not wait for a disk that hangs', () => {
    const { node, reader, writer, readAndWrite } = setUp();
    readAndWrite();
    node.clock.pass(RIDE_MS_MAX);
    node.answerRead();
    expect([reader.take(), writer.take()]).toEqual([':0\r\n', '']);
  });

  test('no round rides while commits are slow', () => {
    const { node, requests, readAndWrite } = setUp();
    const entry = { index: 0, term: 1, timeMs: 0, proposal: 1, bytes: new Uint8Array(0), persistedMs: 0 };
    node.engine.reads.beforeEntry({ ...entry, takenMs: 0, committedMs: QUICK_COMMIT_MS + 1 });
    readAndWrite();
    expect(requests()).toBe(1);
  });

  test('a read behind its own write waits for the entry of that write, and for no request', () => {
    const { node, reader, writer, requests } = setUp();
    writer.send('SET k v');
    reader.send('INCR n', 'GET n');
    node.commitAll();
    node.commitAll();
    expect([requests(), reader.take()]).toEqual([0, ':1\r\n$1\r\n1\r\n']);
  });

  test('a read between two writes gets a request, so that the writes share an entry', () => {
    const { node, reader, writer } = setUp();
    writer.send('SET k v');
    reader.send('INCR n', 'GET n', 'INCR n');
    node.answerRead();
    expect([...node.commitAll(), ...node.commitAll()]).toEqual([1, 2]);
    expect(reader.take()).toBe(':1\r\n$1\r\n1\r\n:2\r\n');
  });

  test('a read behind its own write gets a request if the write goes to another leader', () => {
    const { node, reader, writer, requests } = setUp();
    writer.send('SET k v');
    reader.send('INCR n', 'GET n');
    node.state('follower', 2, 2);
    node.clock.pass(50);
    expect(requests()).toBe(1);
  });
});
