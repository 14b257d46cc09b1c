// CLIENT LIST, KILL and UNBLOCK, and PUBSUB, over three members: who is reached, and what a silent member causes.
import { describe, expect, test } from 'vitest';
import { ANSWER_MS_MAX } from '../../../src/server/peer-questions.ts';
import { ManualNode, type ManualSocket } from '../manual-node.ts';
import { subscriber, Trio } from '../pubsub/trio.ts';

const N3_IS_SILENT = '-TRYAGAIN member n3 does not answer\r\n';

/** Has a client named `worker` on each member, and an operator on the first. */
class Scene {
  readonly trio = new Trio();
  readonly first: ManualNode = this.trio.nodes[0];
  readonly workers: ManualSocket[] = this.trio.nodes.map((node) => subscriber(node, 'CLIENT SETNAME worker'));
  readonly ids: number[] = this.workers.map((worker) => {
    worker.send('CLIENT ID');
    return Number(worker.take().slice(1));
  });
  readonly operator: ManualSocket = this.first.connect();

  constructor(scope: 'node' | 'cluster') {
    this.trio.carriesQuestions = true;
    expect(this.run(`CONFIG SET admin-scope ${scope}`)).toBe('+OK\r\n');
  }

  get closed(): boolean[] {
    return this.workers.map(({ closing }) => closing);
  }

  /** Returns the operator's replies that come without a timeout. */
  run(...commands: string[]): string {
    this.operator.send(...commands);
    for (let i = 0; i < commands.length + 1; i++) {
      this.first.commitAll();
      this.trio.pass(1);
    }
    return this.operator.take();
  }

  listed(command: string): number[] {
    return Array.from(this.run(command).matchAll(/^id=(\d+) /gm), ([, id]) => Number(id));
  }

  hangThird(): void {
    this.trio.fateOf = ({ to }) => (to === 3 ? 'waits' : 'arrives');
  }

  timedOut(): string {
    this.trio.pass(ANSWER_MS_MAX);
    return this.operator.take();
  }
}

describe('an id', () => {
  test('is listed and killed on the member that it names, whatever the scope', () => {
    const scene = new Scene('node');
    const [a, b, c] = scene.ids;
    expect(scene.listed(`CLIENT LIST ID ${c} ${a} ${c! + 1} ${b} ${c}`)).toEqual([c, a, b, c]);
    expect(scene.listed(`CLIENT LIST ID ${c} ${b} NAME worker`)).toEqual([b, c]);
    expect(scene.run(`CLIENT KILL ID ${b} NAME other`, `CLIENT KILL ID ${c}`, 'PING')).toBe(':0\r\n:1\r\n+PONG\r\n');
    expect(scene.closed).toEqual([false, false, true]);
  });

  test('needs no other member', () => {
    const scene = new Scene('cluster');
    scene.hangThird();
    expect(scene.run(`CLIENT KILL ID ${scene.ids[0]} ${scene.ids[1]}`)).toBe(':2\r\n');
  });

  test.each([
    ['XREAD BLOCK 0 STREAMS s $', 'TIMEOUT', '*-1\r\n'],
    ['BLPOP q 0', 'ERROR', '-UNBLOCKED client unblocked via CLIENT UNBLOCK\r\n'],
  ])('unblocks %s on another member', (command, reason, reply) => {
    const scene = new Scene('node');
    const [second, worker] = [scene.trio.nodes[1], scene.workers[1]!];
    expect(scene.run(`CLIENT UNBLOCK ${scene.ids[1]}`)).toBe(':0\r\n');
    worker.send(command);
    second.commitAll();
    const early = scene.run(`CLIENT UNBLOCK ${scene.ids[1]} ${reason}`);
    second.commitAll();
    expect([early + scene.run(), worker.take()]).toEqual([':1\r\n', reply]);
  });
});

test('a member catches up before it lists its clients', () => {
  const node = ManualNode.follower();
  const worker = node.connect();
  worker.send('BLPOP q 0');
  node.commitForward(node.forwards[0]!);
  const question = JSON.stringify({ filter: [], hasRedis8Forms: false });
  node.server.fromEngine(2, Buffer.from(JSON.stringify(['ask', 1, 'list-clients', question])));
  const answers = (): string[] =>
    node.outbox.flatMap((sent) => (sent.type === 'to-engine' ? Buffer.from(sent.payload).toString() : []));
  expect(answers().filter((text) => text.includes('flags='))).toEqual([]);
  node.connect().send('RPUSH q x');
  node.commitForward(node.forwards[0]!);
  node.answerRead();
  node.clock.pass(1);
  expect(
    answers()
      .join()
      .match(/flags=\w+/g),
  ).toEqual(['flags=N', 'flags=N']);
});

describe('a filter', () => {
  test('concerns one node with admin-scope node', () => {
    const scene = new Scene('node');
    expect(scene.listed('CLIENT LIST NAME worker')).toEqual([scene.ids[0]]);
    expect([scene.run('CLIENT KILL NAME worker'), scene.closed]).toEqual([':1\r\n', [true, false, false]]);
  });

  test('concerns all members with admin-scope cluster', () => {
    const scene = new Scene('cluster');
    expect(scene.listed('CLIENT LIST NAME worker')).toEqual(scene.ids);
    expect(scene.listed('CLIENT LIST')).toHaveLength(4);
    expect(scene.run(`CLIENT KILL TYPE normal NOT-ID ${scene.ids[1]}`)).toBe(':2\r\n');
    expect([scene.closed, scene.operator.closing]).toEqual([[true, false, true], false]);
  });

  test.each([
    [['CLIENT KILL SKIPME no'], ':4\r\n'],
    [['MULTI', 'CLIENT KILL SKIPME no', 'EXEC'], '+OK\r\n+QUEUED\r\n*1\r\n:4\r\n'],
  ])('closes the caller after its reply: %j', (commands, replies) => {
    const scene = new Scene('cluster');
    expect([scene.run(...commands, 'PING'), scene.operator.closing]).toEqual([replies, true]);
  });

  test('counts each client once if an answer is lost', () => {
    const scene = new Scene('cluster');
    scene.trio.fateOf = ({ from }) => (from === 2 ? 'lost' : 'arrives');
    expect(scene.run('CLIENT KILL NAME worker')).toBe('');
    const reconnected = [1, 2].map(() => subscriber(scene.trio.nodes[1], 'CLIENT SETNAME worker'));
    scene.trio.fateOf = () => 'arrives';
    expect([scene.timedOut(), ...reconnected.map(({ closing }) => closing)]).toEqual([':3\r\n', false, false]);
  });

  test('closes nobody if it comes from a later release', () => {
    const scene = new Scene('cluster');
    for (const condition of [{ name: 'COLOUR', value: 'red' }, { name: 'DB', value: '1' }, { name: 'toString' }]) {
      const question = JSON.stringify([{ ...condition, isNegated: true }]);
      scene.first.server.fromEngine(2, Buffer.from(JSON.stringify(['ask', 1, 'kill-clients', question])));
    }
    expect(scene.closed).toEqual([false, false, false]);
  });
});

test('the node that gets the command checks the rights and audits, and no other', () => {
  const scene = new Scene('cluster');
  const events = (node: ManualNode): object[] => node.audited.filter((one) => 'filter' in one);
  scene.run('ACL SETUSER app on >pw +@all -client|kill', 'AUTH app pw');
  expect(scene.run(`CLIENT KILL ID ${scene.ids[1]}`)).toMatch(/^-NOPERM/);
  expect([scene.closed, events(scene.first)]).toEqual([[false, false, false], []]);
  scene.run('AUTH default any', 'CLIENT KILL NAME worker SKIPME no', 'CLIENT UNBLOCK 7');
  expect(scene.trio.nodes.map(events)).toMatchObject([
    [
      { event: 'clients', command: 'CLIENT KILL', filter: ['NAME worker'], user: 'default' },
      { event: 'clients', command: 'CLIENT UNBLOCK', filter: ['ID 7'] },
    ],
    [],
    [],
  ]);
});

describe('a member that does not answer', () => {
  test('fails KILL, UNBLOCK and PUBSUB, but not LIST, until it answers again', () => {
    const scene = new Scene('cluster');
    subscriber(scene.trio.nodes[2]);
    scene.hangThird();
    expect([scene.run('PUBSUB NUMSUB c'), scene.timedOut()]).toEqual(['', N3_IS_SILENT]);
    expect(scene.trio.warnings).toContainEqual(expect.objectContaining({ nodeId: 1, member: 'n3' }));
    expect(scene.listed('CLIENT LIST NAME worker')).toEqual(scene.ids.slice(0, 2));
    expect(scene.run('CLIENT KILL NAME worker', `CLIENT UNBLOCK ${scene.ids[2]}`, 'CLIENT KILL 10.0.0.9:1')).toBe(
      N3_IS_SILENT.repeat(3),
    );
    scene.trio.mend();
    expect([scene.run('PUBSUB NUMSUB c'), scene.closed]).toEqual(['*2\r\n$1\r\nc\r\n:1\r\n', [true, true, false]]);
  });

  test('counts as empty for KILL once it is not connected', () => {
    const scene = new Scene('cluster');
    scene.hangThird();
    expect(scene.run('CLIENT KILL NAME worker')).toBe('');
    scene.trio.cut(3, 1, 2);
    expect(scene.run('PUBSUB NUMPAT')).toBe(
      ':2\r\n-TRYAGAIN member n3 is not connected, and may still have subscribers\r\n',
    );
  });

  test.each(['PUBSUB NUMPAT', 'CLIENT KILL NAME worker'])('fails only %s in a transaction', (command) => {
    const scene = new Scene('cluster');
    scene.hangThird();
    const early = scene.run('MULTI', 'INCR n', command, 'INCR n', 'EXEC', 'PING');
    const replies = early + scene.timedOut() + scene.run();
    expect(replies).toBe(`+OK\r\n${'+QUEUED\r\n'.repeat(3)}*3\r\n:1\r\n${N3_IS_SILENT}:2\r\n+PONG\r\n`);
  });
});

describe('a transaction', () => {
  test.each(['GET k', 'SET k v'])('with %s has the replies of all members in their places', (other) => {
    const scene = new Scene('cluster');
    const [, b, c] = scene.ids;
    const replies = scene.run(
      'MULTI',
      `CLIENT LIST ID ${c}`,
      other,
      `CLIENT KILL ID ${b}`,
      `CLIENT UNBLOCK ${c}`,
      'EXEC',
      'PING',
    );
    expect(replies).toMatch(new RegExp(`\\*4\r\n\\$\\d+\r\nid=${c} .*\n\r\n(\\$-1|\\+OK)\r\n:1\r\n:0\r\n\\+PONG\r\n$`));
    expect(scene.closed).toEqual([false, true, false]);
  });

  test('closes nobody if it fails', () => {
    const scene = new Scene('cluster');
    scene.run('WATCH k', 'SET k v');
    expect(scene.run('MULTI', 'CLIENT KILL NAME worker', 'EXEC')).toBe('+OK\r\n+QUEUED\r\n*-1\r\n');
    expect(scene.closed).toEqual([false, false, false]);
  });

  test('asks the members once, although it runs again for an expired key', () => {
    const scene = new Scene('cluster');
    scene.first.server.debug.setActiveExpire(false);
    scene.run('SET k v PX 20');
    scene.trio.pass(50);
    const replies = scene.run('MULTI', `CLIENT KILL ID ${scene.ids[1]}`, 'GET k', 'EXEC', 'PING');
    expect(replies).toBe('+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:1\r\n$-1\r\n+PONG\r\n');
    expect(scene.first.server.stats.expiredReads).toBe(1);
    expect(scene.trio.carried.filter(({ payload }) => Buffer.from(payload).includes('kill-clients'))).toHaveLength(1);
  });

  test('without replies asks the members once too, although it runs again', () => {
    const scene = new Scene('cluster');
    scene.first.server.debug.setActiveExpire(false);
    scene.run('SET k v PX 20');
    scene.trio.pass(50);
    const kill = `CLIENT KILL ID ${scene.ids[1]}`;
    expect(scene.run('CLIENT REPLY OFF', 'MULTI', kill, 'GET k', 'EXEC', 'CLIENT REPLY ON')).toBe('+OK\r\n');
    expect(scene.trio.carried.filter(({ payload }) => Buffer.from(payload).includes('kill-clients'))).toHaveLength(1);
  });

  test('without replies still kills', () => {
    const scene = new Scene('cluster');
    expect(scene.run('CLIENT REPLY OFF', 'MULTI', 'CLIENT KILL NAME worker', 'EXEC', 'CLIENT REPLY ON')).toBe(
      '+OK\r\n',
    );
    expect(scene.closed).toEqual([true, true, true]);
  });
});
