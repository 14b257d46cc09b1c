// When a node closes a connection instead of answering with an error: at a stop, and for a blocking command whose
// outcome it will not learn.
import { describe, expect, test, vi } from 'vitest';
import { Errors } from '../../../src/commands/errors.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';

const OK = '+OK\r\n';
const BLOCKING = [
  'BLPOP a 0',
  'BLMOVE a b LEFT LEFT 0',
  'BZPOPMIN a 0',
  'XREADGROUP GROUP g c BLOCK 0 STREAMS s >',
  'XREAD BLOCK 0 STREAMS s $',
];

function commitAll(node: ManualNode): void {
  while (node.commitAll().length > 0);
}

function withGroup(): ManualNode {
  const node = ManualNode.leader();
  node.connect().send('XGROUP CREATE s g $ MKSTREAM');
  commitAll(node);
  return node;
}

function sending(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  client.send(...commands);
  return client;
}

function stop(node: ManualNode): void {
  node.engine.gracefulStop.begin();
  node.clock.pass(50);
}

const seenBy = (client: ManualSocket): [received: string, isClosed: boolean] => [client.take(), client.closing];

describe('a stopping node', () => {
  test.each(BLOCKING)('closes a connection that waits in %s, after its earlier replies', (command) => {
    const node = withGroup();
    const early = sending(node, 'SET k 1', command, 'INCR k');
    commitAll(node);
    node.server.blocked.leave();
    const late = sending(node, 'SET k 1', command, 'INCR k');
    commitAll(node);
    expect([seenBy(early), seenBy(late)]).toEqual([
      [OK, true],
      [OK, true],
    ]);
    expect([node.machine.waiters.size, node.server.blocked.size]).toEqual([0, 0]);
    expect(sending(node, 'GET k').take()).toBe('$1\r\n1\r\n');
  });

  test('delivers an element that comes before the end of the wait is logged', () => {
    const node = ManualNode.leader();
    const client = sending(node, 'BLPOP a 0');
    commitAll(node);
    sending(node, 'RPUSH a job');
    node.server.blocked.leave();
    commitAll(node);
    expect(seenBy(client)).toEqual(['*2\r\n$1\r\na\r\n$3\r\njob\r\n', false]);
  });

  test.each([
    [['INCR n', 'PING'], ''],
    [['MULTI', 'INCR n', 'EXEC'], OK],
    [['HOLDFAST ONCE 1700000001000-abcdefghijklmnop INCR n'], ''],
  ])('answers the writes that it took, and closes at %j', (commands, replies) => {
    const node = ManualNode.follower();
    const client = sending(node, 'INCR n');
    stop(node);
    client.send(...commands);
    expect([client.closing, node.forwards.length]).toEqual([false, 1]);
    node.commitForward(node.forwards[0]!);
    expect(seenBy(client)).toEqual([`:1\r\n${replies}`, true]);
  });

  test.each(['INCR n', 'GET n'])('closes for %s that fails without a majority', (command) => {
    const node = ManualNode.follower();
    const client = sending(node, command);
    node.state('follower', 0, 2);
    stop(node);
    node.clock.pass(3000);
    expect(seenBy(client)).toEqual(['', true]);
  });

  test('closes for the writes that are left when its time is over', () => {
    const node = ManualNode.leader();
    const [proposed, batched] = [sending(node, 'INCR n'), sending(node, 'INCR n')];
    node.engine.stop();
    node.server.flush();
    expect([seenBy(proposed), seenBy(batched)]).toEqual([
      ['', true],
      ['', true],
    ]);
  });

  test('reports a lost write if a later one was applied, which a library would otherwise repeat', () => {
    const node = ManualNode.follower();
    const client = sending(node, 'INCR lost');
    client.send('INCR n');
    stop(node);
    node.commitForward(node.forwards[1]!);
    expect(client.take()).toBe(`-${Errors.uncertain}\r\n:1\r\n`);
  });
});

describe('without a majority', () => {
  test('a blocking command that was forwarded closes its connection, and a plain write is UNCERTAIN', () => {
    const node = ManualNode.follower();
    const client = sending(node, 'INCR n', 'BLPOP a 0', 'PING');
    node.state('follower', 0, 2);
    node.clock.pass(1500);
    expect(seenBy(client)).toEqual([`-${Errors.uncertain}\r\n`, true]);
  });

  test('a blocking command that was never sent is refused', () => {
    const node = ManualNode.follower();
    node.state('follower', 0, 2);
    const client = sending(node, 'BLPOP a 0');
    node.clock.pass(2500);
    expect(seenBy(client)).toEqual([`-${Errors.clusterDown}\r\n`, false]);
  });
});

describe('the log says that an element may be lost', () => {
  /** Returns how often a follower warns about a worker that waits, and whose connection `fault` closes. */
  function warningsAt(fault: (node: ManualNode) => void): number {
    const node = ManualNode.follower();
    const worker = sending(node, 'BLPOP a 0');
    node.commitForward(node.forwards[0]!);
    const warn = vi.spyOn(node.server.log, 'warn');
    fault(node);
    node.server.flush();
    const warnings = warn.mock.calls.filter(([, text]) => text?.includes('may be lost'));
    warn.mockRestore();
    expect(seenBy(worker)).toEqual(['', true]);
    for (const [fields] of warnings) expect(fields).toMatchObject({ command: 'blpop' });
    return warnings.length;
  }

  test('if a node stops before the end of the wait is committed', () => {
    const cutOff = (node: ManualNode): void => {
      node.server.blocked.leave();
      node.state('follower', 0, 2);
      stop(node);
      node.clock.pass(3000);
    };
    expect(warningsAt(cutOff)).toBe(1);
  });

  test('if a snapshot no longer has the wait', () => {
    const install = (node: ManualNode): void => {
      const ahead = ManualNode.follower();
      for (let i = 0; i < 5; i++) ahead.noop();
      const { appliedIndex: index, appliedTerm: term } = ahead.machine;
      node.deliver({ type: 'restore', snapshot: { index, term, reference: new Uint8Array(0) } });
      node.restores[0]!.done(ahead.machine);
      node.install(index);
      node.clock.pass(200);
    };
    expect(warningsAt(install)).toBe(1);
  });

  test('but not if the wait has ended in the log', () => {
    const leave = (node: ManualNode): void => {
      node.server.blocked.leave();
      node.clock.endTurn();
      node.commitForward(node.forwards[0]!);
    };
    expect(warningsAt(leave)).toBe(0);
  });
});

describe('a leader that hands over', () => {
  function handingOver(): { node: ManualNode; client: ManualSocket; answer: (error?: string) => void } {
    const node = ManualNode.leader();
    sending(node, 'HOLDFAST TRANSFER');
    const { id } = node.outbox.find((message) => message.type === 'transfer')!;
    const client = sending(node, 'INCR n');
    node.clock.pass(10);
    expect(node.proposals).toEqual([]);
    return { node, client, answer: (error) => node.deliver({ type: 'transferred', id, error }) };
  }

  test('keeps the writes of its clients for the successor', () => {
    const { node, client, answer } = handingOver();
    answer();
    expect(node.proposals).toEqual([]);
    node.state('follower', 2, 2);
    node.commitForward(node.forwards[0]!);
    expect(client.take()).toBe(':1\r\n');
  });

  test('logs them itself if the transfer fails', () => {
    const { node, client, answer } = handingOver();
    answer('the target did not take over in time');
    commitAll(node);
    expect(client.take()).toBe(':1\r\n');
  });
});
