// OBJECT IDLETIME and OBJECT FREQ answer for all members.
import { afterEach, expect, test } from 'vitest';
import { ANSWER_MS_MAX } from '../../../src/server/peer-questions.ts';
import { KEYS_PER_QUESTION } from '../../../src/server/sessions/access-questions.ts';
import { CATCH_UP_MS_MAX } from '../../../src/server/sessions/catch-up.ts';
import { ManualNode, resp } from '../manual-node.ts';

/** The counter begins at 5, and rises by one for each use. */
const LFU = ['--maxmemory-policy', 'allkeys-lfu', '--lfu-log-factor', '0'];
const isAboutAccess = (payload: Uint8Array): boolean =>
  /^\["(ask",\d+,"access"|answer")/.test(Buffer.from(payload).toString());

afterEach(() => void (ManualNode.serverOptions = {}));

function write(node: ManualNode, ...commands: string[]): void {
  node.connect().send(...commands); // at most 4: the cases below
  node.commitAll();
}

/** Returns a node that asks and its members 2 and 3. All have the key k in two databases, and logs of their own. */
function members(...directives: string[]) {
  const nodes = [1, 2, 3].map(() => ManualNode.leader(...directives));
  for (const node of nodes) {
    node.othersLackKeys = false;
    node.clock.pass(100);
    write(node, 'SET k 1', 'SELECT 1', 'SET k 1');
  }
  const [asker, second, third] = nodes as [ManualNode, ManualNode, ManualNode];
  const take = ({ outbox }: ManualNode) =>
    outbox
      .flatMap((sent) => (sent.type === 'to-engine' && isAboutAccess(sent.payload) ? sent : []))
      .filter((sent) => outbox.splice(outbox.indexOf(sent), 1));
  /** Carries questions and answers, except those to `deaf`. Returns the number of questions to member 2. */
  const carry = (deaf = 0): number => {
    let questions = 0;
    for (let hasMoved = true; hasMoved;) {
      const asked = take(asker).filter(({ to }) => to !== deaf);
      questions += asked.filter(({ to }) => to === 2).length;
      for (const { to, payload } of asked) nodes[to - 1]!.deliver({ type: 'from-engine', from: 1, payload });
      const answers = [2, 3].flatMap((from) => take(nodes[from - 1]!).map(({ payload }) => ({ from, payload })));
      for (const answer of answers) asker.deliver({ type: 'from-engine', ...answer });
      hasMoved = asked.length + answers.length > 0;
    }
    return questions;
  };
  return { nodes, asker, second, third, carry, client: asker.connect() };
}

test('IDLETIME is the least of all members, and asking is no use', () => {
  const { nodes, second, third, carry, client } = members();
  const pass = (ms: number): void => nodes.forEach(({ clock }) => (clock.nowMs += ms));
  pass(10_000);
  second.connect().send('GET k');
  pass(4000);
  third.connect().send('GET k');
  pass(3000);
  client.send('OBJECT IDLETIME k', 'OBJECT IDLETIME k', 'SELECT 1', 'OBJECT IDLETIME k', 'OBJECT IDLETIME missing');
  carry();
  expect(client.take()).toBe(':3\r\n:3\r\n+OK\r\n:17\r\n$-1\r\n');
  client.send('GET k', 'OBJECT IDLETIME k');
  carry();
  expect(client.take()).toBe('$1\r\n1\r\n:0\r\n');
});

test('FREQ is the greatest of all members, and each command asks anew', () => {
  const { second, third, carry, client } = members(...LFU);
  second.connect().send('MGET k k k');
  third.connect().send('GET k');
  client.send('OBJECT FREQ k');
  carry();
  third.connect().send('MGET k k k');
  client.send('OBJECT FREQ k');
  carry();
  expect(client.take()).toBe(':8\r\n:9\r\n');
});

test.each([
  ['only reads', 'PING', '+PONG'],
  ['writes', 'INCR n', ':1'],
])('a transaction that %s asks before it runs, for the database of each command', (_, command, reply) => {
  const { asker, second, carry, client } = members(...LFU);
  second.connect().send('GET k', 'SELECT 1', 'MGET k k');
  client.send('MULTI', command, 'OBJECT FREQ k', 'SELECT 1', 'OBJECT FREQ k', 'EXEC');
  expect(carry()).toBe(1);
  asker.commitAll();
  expect(client.take().split('QUEUED\r\n').at(-1)).toBe(`*4\r\n${reply}\r\n:6\r\n+OK\r\n:7\r\n`);
});

test('a key that the transaction itself has replaced does not inherit the counts of the old one', () => {
  const { asker, second, carry, client } = members(...LFU);
  second.connect().send('MGET k k k');
  client.send('MULTI', 'OBJECT FREQ k', 'DEL k', 'SET k 2', 'OBJECT FREQ k', 'EXEC');
  carry();
  asker.commitAll();
  expect(client.take().split('QUEUED\r\n').at(-1)).toBe('*4\r\n:8\r\n:1\r\n+OK\r\n:5\r\n');
});

test('a long transaction asks in parts', () => {
  const { second, carry, client } = members(...LFU);
  second.connect().send('GET k');
  const others = Array.from({ length: 2 * KEYS_PER_QUESTION }, (_, i) => `OBJECT FREQ other:${i}`);
  client.send('MULTI', ...others, 'OBJECT FREQ k', 'EXEC');
  expect(carry()).toBe(3);
  expect(client.take()).toMatch(/\$-1\r\n:6\r\n$/);
});

test("the question waits for the connection's earlier writes", () => {
  const { asker, carry, client } = members(...LFU);
  client.send('SET new 1', 'OBJECT FREQ new');
  expect(carry()).toBe(0);
  asker.commitAll();
  expect([carry(), client.take()]).toEqual([1, '+OK\r\n:5\r\n']);
});

/** Makes the member a follower that has not yet learnt that k was replaced. Returns the function that tells it. */
function lagBehindReplacement(member: ManualNode): () => void {
  member.connect().send('MGET k k k');
  member.state('follower', 2, 2);
  member.noop();
  member.connect().send('DEL k', 'SET k 2');
  return () => {
    member.commitForward(member.forwards[0]!);
    member.answerRead();
  };
}

test('a follower catches up before it answers', () => {
  const { second, carry, client } = members(...LFU);
  const catchUp = lagBehindReplacement(second);
  client.send('OBJECT FREQ k');
  carry();
  expect(client.take()).toBe('');
  catchUp();
  carry();
  expect(client.take()).toBe(':5\r\n');
});

test('a follower that cannot catch up answers as it is', () => {
  const { second, carry, client } = members(...LFU);
  lagBehindReplacement(second);
  client.send('OBJECT FREQ k');
  carry();
  second.clock.pass(CATCH_UP_MS_MAX);
  carry();
  expect(client.take()).toBe(':8\r\n');
});

test('a silent member is left out, and delays only the first command', () => {
  const { asker, second, carry, client } = members(...LFU);
  second.connect().send('GET k');
  client.send('OBJECT FREQ k', 'OBJECT FREQ k');
  carry(3);
  expect(client.take()).toBe('');
  asker.clock.pass(ANSWER_MS_MAX);
  carry(3);
  expect(client.take()).toBe(':6\r\n:6\r\n');
});

test('the idle time of a member that has another policy still is not taken for a frequency', () => {
  const { second, carry, client } = members(...LFU);
  write(second, 'CONFIG SET maxmemory-policy noeviction');
  second.clock.pass(100);
  second.connect().send('GET k');
  second.clock.nowMs += 100_000;
  client.send('OBJECT FREQ k');
  carry();
  expect(client.take()).toBe(':5\r\n');
});

test.each(['EVAL', 'EVAL_RO'])('%s refuses the figures that each node has for itself', (command) => {
  const node = ManualNode.leader();
  write(node, 'SET k 1');
  const client = node.connect();
  for (const call of ['OBJECT IDLETIME k', 'OBJECT FREQ k', 'SLOWLOG LEN', 'SLOWLOG GET', 'COMMANDLOG LEN slow']) {
    client.sendBytes(resp([command, 'return redis.call(unpack(ARGV))', '0', ...call.split(' ')]));
    node.commitAll();
    expect(client.take(), call).toMatch(/^-ERR This Redis command is not allowed from script/);
  }
});
