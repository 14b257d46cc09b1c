// The leader gives the clients of followers their turns at a watched key, and no member can make another wait for long.
import { describe, expect, test } from 'vitest';
import { decodePubSubMessage } from '../../../src/server/pubsub/messages.ts';
import {
  decodeTurn,
  encodeTurn,
  isTurnMessage,
  TURN_KEY_BYTES_MAX,
  type TurnKind,
} from '../../../src/server/sessions/turn-messages.ts';
import {
  BARRED_MS,
  LONE_TURNS_MAX,
  LOSSES_MAX,
  TURN_MS,
  WAIT_TICKS_MAX,
} from '../../../src/server/sessions/watch-turns.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';

const OK = '+OK\r\n';
const K = { db: 0, key: Buffer.from('k') };

function tell(node: ManualNode, from: number, kind: TurnKind, key = K): void {
  node.deliver({ type: 'from-engine', from, payload: encodeTurn(kind, key) });
}

/** Returns the messages about turns since the last look, each as its kind and its receiver. */
function sent({ outbox }: ManualNode): string[] {
  const turns = outbox.flatMap((message) =>
    message.type === 'to-engine' && isTurnMessage(message.payload) ? message : [],
  );
  for (const message of turns) outbox.splice(outbox.indexOf(message), 1);
  return turns.map(({ payload, to }) => `${decodeTurn(payload)!.kind} ${to}`);
}

/** Commits all writes, and answers all reads, of a leader or a follower. */
function settle(node: ManualNode): void {
  for (const proposal of node.proposals) node.commitOne(proposal);
  for (const forward of node.forwards) node.commitForward(forward);
  while (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
}

function change(node: ManualNode, key = 'k'): void {
  node.connect().send(`INCR ${key}`);
  if (node.engine.isLeader) node.commitAll();
  settle(node);
}

function watcher(node: ManualNode, key = 'k'): ManualSocket {
  const client = node.connect();
  client.send(`WATCH ${key}`);
  settle(node);
  return client;
}

describe('the leader', () => {
  test("serves its own clients and the followers' in the order of their arrival", () => {
    const node = ManualNode.leader();
    tell(node, 2, 'want');
    const own = watcher(node);
    tell(node, 3, 'want');
    tell(node, 2, 'want');
    const turns = [];
    for (let i = 0; i < 4; i++) {
      turns.push([...sent(node), own.take()].join(''));
      change(node);
    }
    expect(turns).toEqual(['grant 2', OK, 'grant 3', 'grant 2']);
    expect(node.machine.watches.table.size).toBe(0);
  });

  test('ends one turn for a record that changes the key twice', () => {
    const node = ManualNode.leader();
    for (const from of [2, 3, 2]) tell(node, from, 'want');
    node.connect().send('MULTI', 'INCR k', 'INCR k', 'EXEC');
    node.commitAll();
    expect(sent(node)).toEqual(['grant 2', 'grant 3']);
  });

  test('goes on when the holder passes, and not when another follower does', () => {
    const node = ManualNode.leader();
    tell(node, 2, 'want');
    const own = watcher(node);
    tell(node, 3, 'pass');
    expect(own.take()).toBe('');
    tell(node, 2, 'pass');
    expect([own.take(), node.machine.watches.table.size]).toEqual([OK, 1]);
  });

  test('lets all go on if a follower does not use its turn, and gives it none for a while', () => {
    const node = ManualNode.leader();
    for (const from of [2, 3]) tell(node, from, 'want');
    const own = watcher(node);
    node.clock.pass(2 * TURN_MS);
    expect([own.take(), sent(node), node.machine.watches.table.size]).toEqual([OK, ['grant 2', 'end 2', 'end 3'], 1]);
    tell(node, 2, 'want');
    expect([watcher(node).take(), sent(node)]).toEqual([OK, ['end 2']]);
    node.clock.pass(BARRED_MS);
    tell(node, 2, 'want');
    expect(sent(node)).toEqual(['grant 2']);
  });

  test("does not protect a follower's turn from a write, or from a transaction that was watching already", () => {
    const node = ManualNode.leader();
    const early = watcher(node);
    tell(node, 2, 'want');
    early.send('MULTI', 'INCR k', 'EXEC');
    node.commitAll();
    expect(early.take()).toMatch(/\*1\r\n:1\r\n$/);
  });

  test('ends the turns of a follower whose client has no rival any more', () => {
    const node = ManualNode.leader();
    for (let i = 0; i <= LONE_TURNS_MAX; i++) {
      tell(node, 2, 'want');
      change(node);
    }
    expect(sent(node)).toEqual([...Array<string>(LONE_TURNS_MAX).fill('grant 2'), 'end 2']);
  });

  test('turns followers away once it follows', () => {
    const node = ManualNode.follower();
    tell(node, 3, 'want');
    expect(sent(node)).toEqual(['end 3']);
  });

  test('ignores a malformed message, and turns away a database that it lacks', () => {
    const node = ManualNode.leader();
    const want = encodeTurn('want', K);
    const malformed = [want.subarray(0, 3), Uint8Array.of(want[0]!, 200, 0, 0, 1)];
    for (const payload of malformed) node.deliver({ type: 'from-engine', from: 2, payload });
    tell(node, 2, 'want', { ...K, db: 999 });
    expect(sent(node)).toEqual(['end 2']);
    expect(decodePubSubMessage(want)).toBeUndefined();
  });
});

describe('a follower', () => {
  function lose(node: ManualNode, times: number, key = 'k'): void {
    for (let i = 0; i < times; i++) {
      const loser = watcher(node, key);
      change(node, key);
      loser.send('MULTI', `INCR ${key}`, 'EXEC');
      expect(loser.take()).toMatch(/\*-1\r\n$/);
    }
  }

  /** Returns a follower of node 2 whose clients keep losing at the key. Two have sent WATCH since. */
  function contended(key = 'k') {
    const node = ManualNode.follower();
    lose(node, LOSSES_MAX, key);
    const [first, second] = [watcher(node, key), watcher(node, key)];
    const replies = (): string[] => (settle(node), [first.take(), second.take()]);
    return { node, first, second, replies };
  }

  test('asks once for each client, and lets one go for each turn that the leader grants', () => {
    const { node, second, replies } = contended();
    second.send('GET k');
    expect([sent(node), replies()]).toEqual([
      ['want 2', 'want 2'],
      ['', ''],
    ]);
    tell(node, 2, 'grant');
    expect(replies()).toEqual([OK, '']);
    change(node);
    expect(replies()).toEqual(['', '']);
    tell(node, 2, 'grant');
    expect(replies()).toEqual(['', `${OK}$2\r\n${LOSSES_MAX + 1}\r\n`]);
  });

  test("counts the time in its own queue towards a client's wait for the leader", () => {
    const node = ManualNode.follower();
    lose(node, LOSSES_MAX - 1);
    const loser = watcher(node);
    const last = Array.from({ length: WAIT_TICKS_MAX + 1 }, () => watcher(node)).at(-1)!;
    for (let i = 1; i < WAIT_TICKS_MAX; i++) {
      change(node);
      node.clock.pass(TURN_MS);
    }
    loser.send('MULTI', 'INCR k', 'EXEC');
    expect([last.take(), sent(node)]).toEqual(['', ['want 2', 'want 2']]);
    node.clock.pass(TURN_MS);
    settle(node);
    expect(last.take()).toBe(OK);
  });

  test('does not ask while its clients win now and then', () => {
    const node = ManualNode.follower();
    lose(node, LOSSES_MAX - 1);
    watcher(node).send('MULTI', 'INCR k', 'EXEC');
    settle(node);
    lose(node, LOSSES_MAX - 1);
    expect([watcher(node).take(), sent(node)]).toEqual([OK, []]);
  });

  test('answers nil to a holder whose key has changed', () => {
    const { node, first, replies } = contended();
    tell(node, 2, 'grant');
    replies();
    change(node);
    first.send('MULTI', 'INCR k', 'EXEC');
    expect(first.take()).toMatch(/\*-1\r\n$/);
  });

  test('passes a turn that its holder gives up, or that no client waits for', () => {
    const { node, first, replies } = contended();
    tell(node, 2, 'grant');
    replies();
    sent(node);
    first.send('UNWATCH');
    expect([sent(node), replies()]).toEqual([['pass 2'], [OK, OK]]);
    tell(node, 2, 'grant');
    expect(sent(node)).toEqual(['pass 2']);
  });

  test.each<[string, (node: ManualNode) => void]>([
    ['the leader ends the queue', (node) => tell(node, 2, 'end')],
    ['the leader is silent', (node) => node.clock.pass(WAIT_TICKS_MAX * TURN_MS)],
    ['another node leads', (node) => (node.state('follower', 3, 3), node.clock.pass(TURN_MS))],
  ])('lets all go on if %s', (_, happen) => {
    const { node, replies } = contended();
    happen(node);
    expect(replies()).toEqual([OK, OK]);
  });

  test("waits through other nodes' turns, and obeys only its leader", () => {
    const { node, replies } = contended();
    node.clock.pass((WAIT_TICKS_MAX - 1) * TURN_MS);
    tell(node, 3, 'grant');
    tell(node, 3, 'end');
    expect(replies()).toEqual(['', '']);
  });

  test('hands out the turns itself if the key is long', () => {
    const key = 'k'.repeat(TURN_KEY_BYTES_MAX + 1);
    const { node, replies } = contended(key);
    expect(replies()).toEqual([OK, '']);
    change(node, key);
    expect([replies(), sent(node)]).toEqual([['', OK], []]);
  });
});
