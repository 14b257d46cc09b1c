// What becomes of elements that a blocking pop takes for a client who has left.
import { afterEach, describe, expect, test, vi } from 'vitest';
import { ManualNode, type ManualSocket, sentBy } from '../manual-node.ts';

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;
const array = (...args: string[]): string => `*${args.length}\r\n${args.map(bulk).join('')}`;
const LOST = 'elements that were popped for a closed connection may be lost';

const BOOT = ManualNode.boot;

afterEach(() => {
  Object.assign(ManualNode, { boot: BOOT, previous: undefined });
});

function commitAll(node: ManualNode): void {
  while (node.commitAll().length > 0);
}

function ask(node: ManualNode, ...commands: string[]): string {
  const client = node.connect();
  client.send(...commands);
  commitAll(node);
  return client.take();
}

/** Sends the commands, and closes the connection before they are committed. */
function sendAndLeave(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  client.send(...commands);
  node.server.ended(client);
  return client;
}

/** Returns a follower that has applied a pop of `job` for a closed connection, and has forwarded its return. */
function followerWithJob(): ManualNode {
  const node = ManualNode.follower();
  const worker = node.connect();
  worker.send('BLPOP q 0');
  node.commitForward(node.forwards[0]!);
  node.connect().send('RPUSH q job');
  node.server.ended(worker);
  node.clock.endTurn();
  node.commitForward(node.forwards[0]!);
  node.commitForward(node.forwards[0]!);
  expect([worker.take(), node.forwards.length]).toEqual(['', 1]);
  return node;
}

const listOn = (follower: ManualNode): string => ask(follower, 'HOLDFAST READ eventual', 'LRANGE q 0 -1').slice(5);

describe('elements go back', () => {
  test('if a push is committed before the end of the wait', () => {
    const node = followerWithJob();
    node.commitForward(node.forwards[0]!);
    expect(listOn(node)).toBe(array('job'));
  });

  test('to their places', () => {
    const node = ManualNode.leader();
    ask(node, 'SELECT 3', 'RPUSH q a b c 4', 'ZADD z -inf a 0.1 b 1e300 c inf d');
    const read = (): string => ask(node, 'SELECT 3', 'LRANGE q 0 -1', 'ZRANGE z 0 -1 WITHSCORES', 'DBSIZE');
    const before = read();
    for (const pop of [
      ...['BLPOP none q 0', 'BRPOP q 0', 'BLMPOP 0 1 q LEFT COUNT 3', 'BLMPOP 0 1 q RIGHT COUNT 9'],
      ...['BZPOPMIN z 0', 'BZPOPMAX z 0', 'BZMPOP 0 1 z MIN COUNT 3', 'BZMPOP 0 1 z MAX COUNT 9'],
    ]) {
      const client = sendAndLeave(node, 'SELECT 3', pop);
      commitAll(node);
      expect([client.take(), client.closing, read()], pop).toEqual(['+OK\r\n', true, before]);
    }
    expect(node.threw).toEqual([]);
  });

  test('in their order, if they need several records', () => {
    const node = ManualNode.leader();
    const elements = Array.from({ length: 2500 }, (_, i) => `e${i}`);
    ask(node, `RPUSH q ${elements.join(' ')}`);
    sendAndLeave(node, 'BLMPOP 0 1 q LEFT COUNT 2400');
    commitAll(node);
    expect(ask(node, 'LRANGE q 0 -1')).toBe(array(...elements));
  });

  test('to the next client that waits', () => {
    const node = ManualNode.leader();
    const [gone, next] = [node.connect(), node.connect()];
    for (const client of [gone, next]) client.send('BLPOP q 0');
    commitAll(node);
    node.connect().send('RPUSH q job');
    gone.destroy();
    commitAll(node);
    expect([gone.take(), next.take(), ask(node, 'EXISTS q')]).toEqual(['', array('q', 'job'), ':0\r\n']);
  });

  test('with the TTL of the key that the pop has emptied, but leave a new key as it is', () => {
    const node = ManualNode.leader();
    ask(node, 'RPUSH q a', 'ZADD z 1 a', 'PEXPIREAT q 1800000000000', 'PEXPIREAT z 1800000000000');
    sendAndLeave(node, 'BLPOP q 0');
    sendAndLeave(node, 'BZPOPMIN z 0');
    ask(node, 'ZADD z 7 a');
    expect(ask(node, 'PEXPIRETIME q', 'PEXPIRETIME z', 'ZSCORE z a')).toBe(`:1800000000000\r\n:-1\r\n${bulk('7')}`);
  });

  test('for users who may not push, and past the memory limit of the leader', () => {
    const node = followerWithJob();
    const leader = ManualNode.leader();
    ask(leader, 'SET k v', 'ACL SETUSER default -@write -@scripting +config', 'CONFIG SET maxmemory 1');
    const { count, records } = node.forwards[0]!;
    leader.deliver({ type: 'forwarded', from: 2, id: 1, term: 1, count, records: sentBy(2, records) });
    commitAll(leader);
    expect([leader.engine.policy.isOutOfMemory(), ask(leader, 'LRANGE q 0 -1')]).toEqual([true, array('job')]);
  });

  test('once, after the record was refused', () => {
    const node = followerWithJob();
    const [refused] = node.outbox.splice(node.outbox.indexOf(node.forwards[0]!), 1);
    node.deliver({ type: 'forward-failed', id: refused!.type === 'forward' ? refused.id : 0, code: 'queue-full' });
    node.clock.pass(500);
    for (const forward of node.forwards) node.commitForward(forward);
    expect(listOn(node)).toBe(array('job'));
  });
});

describe('after a restart', () => {
  /**
   * Returns a node that applies what an earlier process has forwarded: a push of a and b, a pop of each, a third pop
   * that waits, and a push of c. Its previous process has answered the first `answered` of these entries.
   */
  function restarted(answered: number, { boot = BOOT, downMs = 0 } = {}): ManualNode {
    const dead = ManualNode.follower();
    const first = dead.machine.appliedIndex + 1;
    const forwards = ['RPUSH q a b', 'BLPOP q 0', 'BLPOP q 0', 'BLPOP q 0', 'RPUSH q c'].map((command) => {
      dead.connect().send(command);
      const forward = dead.forwards[0]!;
      const copy = { ...forward, records: forward.records.slice() };
      dead.commitForward(forward);
      return copy;
    });
    ManualNode.boot = BOOT + 1;
    ManualNode.previous = { boot, unanswered: { index: first + answered, record: 0 }, lastEntryMs: 0 };
    const node = ManualNode.follower();
    const late = vi.spyOn(node.engine.logClock, 'nowMs').mockReturnValue(node.clock.wallMs() + downMs);
    for (const forward of forwards) {
      node.outbox.push(forward);
      node.commitForward(forward);
    }
    late.mockRestore();
    while (node.forwards.length > 0) node.commitForward(node.forwards[0]!);
    return node;
  }

  test.each([
    [1, ['c', 'b', 'a']],
    [2, ['c', 'b']],
    [4, ['c']],
    [5, []],
  ])('elements go back that the previous process has not answered: after %i entries', (answered, back) => {
    expect(listOn(restarted(answered))).toBe(array(...back));
  });

  test('the log counts the elements that are back, once, and only those of the previous process', () => {
    const node = restarted(1);
    const warn = vi.spyOn(node.server.log, 'warn');
    sendAndLeave(node, 'BLPOP q 0');
    while (node.forwards.length > 0) node.commitForward(node.forwards[0]!);
    node.clock.pass(1000);
    expect(warn.mock.calls).toEqual([[{ elements: 3 }, 'elements that were popped before this restart are back']]);
    warn.mockRestore();
  });

  test('elements of any other process stay out', () => {
    expect(listOn(restarted(0, { boot: BOOT + 2 }))).toBe(array());
  });

  test('none does after ten minutes, which the log says', () => {
    const node = restarted(4, { downMs: 600_001 });
    const warn = vi.spyOn(node.server.log, 'warn');
    node.clock.pass(1000);
    expect(warn).toHaveBeenCalledWith(expect.objectContaining({ key: 'q', elements: 1 }), LOST);
    warn.mockRestore();
    expect(listOn(node)).toBe(array());
  });
});

describe('elements do not go back', () => {
  test('a second time if the outcome is unknown, which the log says', () => {
    const node = followerWithJob();
    const warn = vi.spyOn(node.server.log, 'warn');
    node.clock.pass(6000);
    expect(warn).toHaveBeenCalledWith(expect.objectContaining({ key: 'q', elements: 1 }), LOST);
    warn.mockRestore();
    for (const forward of node.forwards) node.commitForward(forward);
    expect(listOn(node)).toBe(array('job'));
  });

  test('into a key of another type, which the log says', () => {
    const node = ManualNode.leader();
    const warn = vi.spyOn(node.server.log, 'warn');
    ask(node, 'RPUSH q a');
    sendAndLeave(node, 'BLPOP q 0');
    ask(node, 'SET q text');
    expect(warn).toHaveBeenCalledWith(
      expect.objectContaining({ reason: expect.stringMatching(/^WRONGTYPE/) as string }),
      LOST,
    );
    warn.mockRestore();
    expect(ask(node, 'GET q')).toBe(bulk('text'));
  });

  test('from moves, plain pops, transactions and scripts', () => {
    const node = ManualNode.leader();
    ask(node, 'RPUSH q a b c d e');
    const script = "EVAL return(redis.call('BLMPOP',0,1,'q','LEFT')) 0";
    for (const commands of [['BLMOVE q mine LEFT LEFT 0'], ['LPOP q'], ['MULTI', 'BLPOP q 0', 'EXEC'], [script]]) {
      const client = sendAndLeave(node, ...commands);
      commitAll(node);
      expect(client.take(), commands.join()).toMatch(/\$1\r\n[a-d]\r\n$/);
    }
    expect(ask(node, 'LRANGE q 0 -1', 'LRANGE mine 0 -1')).toBe(array('e') + array('a'));
  });
});

test('a client that has ended its input behind further commands gets all its replies', () => {
  const node = ManualNode.leader();
  const client = sendAndLeave(node, 'RPUSH q a', 'BLPOP q 0', 'SET k v');
  commitAll(node);
  expect(client.take()).toBe(`:1\r\n${array('q', 'a')}+OK\r\n`);
});
