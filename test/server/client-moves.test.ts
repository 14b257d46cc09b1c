// CLIENT MAINT_NOTIFICATIONS, and the pushes before a stop or a handover, byte by byte.
import { describe, expect, test } from 'vitest';
import { announcedOf } from '../../src/server/announced.ts';
import { defaultValues } from '../../src/server/config/directives.ts';
import { ManualNode, type ManualSocket } from './manual-node.ts';

const WAIT_MS = 5000;
const ON = 'client maint_notifications on moving-endpoint-type';
const GO_REDIS = ['hello 3', 'client setinfo LIB-NAME go-redis(,go1.26.3)', `${ON} internal-ip`];
const NODE_REDIS = ['HELLO 3', 'CLIENT SETINFO LIB-NAME node-redis', `${ON} external-ip`];
const redisPy = (version: string): string[] => [
  'CLIENT SETINFO LIB-NAME redis-py',
  `CLIENT SETINFO LIB-VER ${version}`,
];
const LETTUCE = ['HELLO 3', 'CLIENT SETINFO LIB-NAME Lettuce', `${ON} internal-ip`];
const ALL = ['--shutdown-moves-clients', 'all'];

/** Fields of the other members' answers; undefined: a release that does not know the question. */
type Offers = readonly [object | undefined, object | undefined];

function greeted(node: ManualNode, commands: readonly string[], socket: object = {}): ManualSocket {
  const client = Object.assign(node.connect(), socket);
  client.send(...commands);
  expect(client.take()).not.toMatch(/^-/m);
  return client;
}

const sentToPeers = (node: ManualNode): unknown[][] =>
  node.outbox
    .splice(0)
    .flatMap((message) =>
      message.type === 'to-engine' && message.payload[0] === '['.charCodeAt(0)
        ? [JSON.parse(Buffer.from(message.payload).toString()) as unknown[]]
        : [],
    );

const settled = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

async function answer(node: ManualNode, offers: Offers, areConnected = true): Promise<void> {
  const id = sentToPeers(node).at(-1)?.[1];
  for (const [i, offer] of offers.entries()) {
    const text =
      offer && JSON.stringify({ name: `n${i + 2}`, upMs: 1000 + i, hasPlainPort: true, takesWrites: true, ...offer });
    node.server.fromEngine(i + 2, Buffer.from(JSON.stringify(['answer', id ?? 0, text ?? ''])));
  }
  await settled();
  node.answerStatus(areConnected);
  await settled();
}

function beginStop(node: ManualNode): { isOver: boolean } {
  const stop = { isOver: false };
  node.server.moves.leave(WAIT_MS, () => (stop.isOver = true));
  return stop;
}

async function stopWith(node: ManualNode, offers: Offers = [{}, {}]): Promise<{ isOver: boolean }> {
  const stop = beginStop(node);
  await answer(node, offers);
  return stop;
}

const withoutIds = (pushes: string): string => pushes.replace(/:\d{13}\r/g, ':ID\r');
const moving = (address: string): string => `>4\r\n$6\r\nMOVING\r\n:ID\r\n:30\r\n$${address.length}\r\n${address}\r\n`;
/** Returns the pushes that come ahead of the reply to a PING. */
function pushesBeforeReply(client: ManualSocket): string {
  client.send('PING');
  const output = client.take();
  expect(output).toMatch(/\+PONG\r\n$/);
  return output.slice(0, -'+PONG\r\n'.length);
}

const MOVING_BLIND = '>4\r\n$6\r\nMOVING\r\n:ID\r\n:2\r\n_\r\n';

test.each([
  [['HELLO 3'], 'maybe', '-ERR syntax error'],
  [['HELLO 3'], 'on moving-endpoint-type', '-ERR syntax error'],
  [['HELLO 3'], 'on type none', '-ERR syntax error'],
  [['HELLO 3'], 'on moving-endpoint-type x', '-ERR moving-endpoint-type must be one of internal-ip,'],
  [['PING'], 'on', '-ERR maintenance notifications need RESP3'],
  [['PING'], 'off', '+OK'],
  [['HELLO 3'], 'on', '+OK'],
])('after %s, CLIENT MAINT_NOTIFICATIONS %s answers %s', (before, args, reply) => {
  const client = greeted(ManualNode.leader(), before);
  client.send(`CLIENT MAINT_NOTIFICATIONS ${args}`);
  expect(client.take()).toContain(reply);
});

describe('a stop', () => {
  test('sends go-redis to the member that started last, serves it meanwhile, and goes on once it has left', async () => {
    const node = ManualNode.leader();
    const client = greeted(node, GO_REDIS);
    const stop = await stopWith(node, [{}, { upMs: 5 }]);
    expect(withoutIds(pushesBeforeReply(client))).toBe(moving('127.0.0.1:6381'));
    node.clock.pass(100);
    client.send('SET k v');
    node.commitAll();
    expect([client.take(), stop.isOver]).toEqual(['+OK\r\n', false]);
    node.server.closed(client);
    node.clock.pass(10);
    expect(stop.isOver).toBe(true);
  });

  test('tells a client that asks late, under a new id, and waits no longer than its limit', async () => {
    const node = ManualNode.leader();
    const early = greeted(node, GO_REDIS);
    const stop = await stopWith(node);
    const pushes = [pushesBeforeReply(early)];
    const late = greeted(node, GO_REDIS);
    node.clock.pass(WAIT_MS - 20);
    pushes.push(pushesBeforeReply(late));
    expect(pushes.map(withoutIds)).toEqual([moving('127.0.0.1:6380'), moving('127.0.0.1:6380')]);
    expect([pushes[0] === pushes[1], stop.isOver]).toEqual([false, false]);
    node.clock.pass(20);
    expect(stop.isOver).toBe(true);
  });

  test('asks again if the other members were too busy to answer', async () => {
    const node = ManualNode.leader();
    const client = greeted(node, GO_REDIS);
    beginStop(node);
    node.clock.pass(1000);
    await settled();
    await answer(node, [{}, {}]);
    expect(withoutIds(pushesBeforeReply(client))).toBe(moving('127.0.0.1:6380'));
  });

  test.each([
    ['go-redis', GO_REDIS],
    ['redis-py', ['HELLO 3', `${ON} none`, ...redisPy('8.1.0')]],
  ])('leaves nothing unread on an idle connection of %s, and does not wait for it', async (_who, greeting) => {
    const node = ManualNode.leader();
    const client = greeted(node, greeting);
    const stop = await stopWith(node);
    expect(stop.isOver).toBe(false);
    node.clock.pass(1000);
    expect([stop.isOver, client.take(), client.closing]).toEqual([true, '', false]);
  });

  test('tells an idle client at once if it always reads', async () => {
    const node = ManualNode.leader();
    const client = greeted(node, LETTUCE);
    await stopWith(node);
    expect(withoutIds(client.take())).toBe(moving('127.0.0.1:6380'));
  });

  test.each([
    ['Lettuce', LETTUCE, ['MULTI'], ['INCR n'], 'EXEC', '*1\r\n:1\r\n'],
    ['Lettuce', LETTUCE, ['WATCH n'], ['GET n', 'MULTI', 'INCR n'], 'EXEC', '*1\r\n:1\r\n'],
    ['Lettuce', LETTUCE, ['WATCH n'], ['PING'], 'UNWATCH', '+OK\r\n'],
    ['go-redis', GO_REDIS, ['PING'], ['WATCH n', 'GET n', 'MULTI', 'INCR n'], 'DISCARD', '+OK\r\n'],
  ])('lets %s end its transaction first (%#)', async (_who, greeting, before, inside, last, reply) => {
    const node = ManualNode.leader();
    const client = greeted(node, [...greeting, ...before]);
    const stop = await stopWith(node);
    client.send(...inside);
    node.clock.pass(1500);
    expect([client.take().includes('MOVING'), stop.isOver]).toEqual([false, false]);
    client.send(last);
    node.commitAll();
    expect(withoutIds(client.take())).toBe(moving('127.0.0.1:6380') + reply);
  });

  test('counts a WATCH that still waits for the leader', async () => {
    const node = ManualNode.follower();
    const client = greeted(node, LETTUCE);
    client.send('WATCH n');
    const stop = await stopWith(node);
    expect([client.take(), stop.isOver]).toEqual(['', false]);
  });

  test.each(['error', 'moved'])('with follower-writes %s, sends only readers to a follower', async (mode) => {
    const followers: Offers = [{ takesWrites: false }, { takesWrites: false }];
    const leader = ManualNode.leader('--follower-writes', mode);
    const writer = greeted(leader, LETTUCE);
    expect([(await stopWith(leader, followers)).isOver, writer.take()]).toEqual([true, '']);
    const follower = ManualNode.follower('--follower-writes', mode);
    const reader = greeted(follower, LETTUCE);
    await stopWith(follower, followers);
    expect(withoutIds(reader.take())).toBe(moving('127.0.0.1:6380'));
  });

  test('passes over a member that would refuse the writes that this one forwards', async () => {
    const node = ManualNode.leader();
    const client = greeted(node, LETTUCE);
    await stopWith(node, [{ takesWrites: false }, { takesWrites: true }]);
    expect(withoutIds(client.take())).toBe(moving('127.0.0.1:6381'));
  });

  test.each<[string, string[], string[]]>([
    ['no client has asked', [], ['HELLO 3']],
    ['the client has said OFF', [], [...GO_REDIS, 'client maint_notifications off']],
    ['the client was reset', [], [...GO_REDIS, 'RESET', 'HELLO 3']],
    ['the client is back at RESP2', [], [...GO_REDIS, 'HELLO 2']],
    ['the client subscribes', [], [...GO_REDIS, 'SUBSCRIBE news']],
    ['the client caches', [], [...GO_REDIS, 'CLIENT TRACKING ON']],
    ['redis-py is too old to send a command again', [], redisPy('5.2.1')],
    ['moves are off', ['--shutdown-moves-clients', 'no'], GO_REDIS],
    ['in cluster mode', ['--cluster-enabled', 'yes'], GO_REDIS],
  ])('goes on at once: %s', (_why, directives, greeting) => {
    const node = ManualNode.leader(...directives);
    const client = greeted(node, greeting);
    expect([beginStop(node).isOver, client.take(), client.closing]).toEqual([true, '', false]);
  });

  test.each<[string, { greeting?: string[]; socket?: object; offers?: Offers; directives?: string[] }]>([
    ['no member takes clients', { offers: [{ upMs: -1 }, undefined] }],
    ['no member has a plain port', { offers: [{ hasPlainPort: false }, { hasPlainPort: false }] }],
    ['no certificate names its member', { socket: { isTls: true } }],
    ['the client came by a Unix socket', { socket: { isUnix: true, localAddr: '/s:0' } }],
    ['the address is of IPv6', { socket: { localAddr: '[fd00::1]:6379' } }],
    [
      'addresses are translated',
      { greeting: ['hello 3', `${ON} external-ip`], socket: { localAddr: '10.0.0.1:6379' } },
    ],
    ['node-redis would never reconnect afterwards', { greeting: NODE_REDIS }],
    ['node-redis would forget its SELECT', { greeting: [...NODE_REDIS, 'SELECT 1'], directives: ALL }],
  ])('neither tells nor waits: %s', async (_why, { greeting = GO_REDIS, socket, offers, directives = [] }) => {
    const node = ManualNode.leader(...directives);
    const client = greeted(node, greeting, socket);
    expect([(await stopWith(node, offers)).isOver, pushesBeforeReply(client)]).toEqual([true, '']);
  });

  test('names the announced address, also to a client from outside', async () => {
    const node = ManualNode.leader('--replica-announce-port', '7000');
    const announced = announcedOf({
      ...defaultValues(),
      'replica-announce-ip': 'n3.example',
      'replica-announce-port': 7000,
    });
    const profiles = JSON.stringify({ cluster: 'c', from: 3, profiles: [{ id: 3, sinceMs: 1, announced }] });
    node.server.fromEngine(3, Buffer.from(JSON.stringify(['ask', 1, 'profiles', profiles])));
    const clients = [[], redisPy('8.1.0')].map((library) =>
      greeted(node, ['hello 3', ...library, `${ON} external-ip`], { localAddr: '10.0.0.1:6379' }),
    );
    await stopWith(node);
    for (const client of clients) expect(withoutIds(pushesBeforeReply(client))).toBe(moving('n3.example:7000'));
  });

  test('neither tells nor waits if the others would have no majority', async () => {
    const node = ManualNode.leader();
    const client = greeted(node, GO_REDIS);
    const stop = beginStop(node);
    await answer(node, [{}, {}], false);
    expect([stop.isOver, pushesBeforeReply(client)]).toEqual([true, '']);
  });

  test('gives a TLS client the TLS port of a member whose certificate fits', async () => {
    const node = ManualNode.leader('--tls-port', '7379', '--tls-cert-file', 'c', '--tls-key-file', 'k');
    const secure = greeted(node, ['hello 3', `${ON} internal-fqdn`], { isTls: true, localAddr: '127.0.0.1:7379' });
    const plain = greeted(node, GO_REDIS);
    await stopWith(node, [{}, { tlsHost: '127.0.0.1' }]);
    expect([secure, plain].map(pushesBeforeReply).map(withoutIds)).toEqual([
      moving('127.0.0.1:7381'),
      moving('127.0.0.1:6380'),
    ]);
  });

  test.each([
    ['a client that wants none', ['hello 3', `${ON} none`]],
    ['ioredis, which would keep it for ever', ['hello 3', 'CLIENT SETINFO LIB-NAME ioredis', `${ON} internal-ip`]],
  ])('gives no address to %s', async (_who, greeting) => {
    const node = ManualNode.leader();
    const client = greeted(node, greeting);
    await stopWith(node);
    expect(withoutIds(pushesBeforeReply(client))).toBe(MOVING_BLIND);
  });

  test.each([
    ['it speaks RESP2', []],
    ["the other members' ports differ", ['HELLO 3', `${ON} internal-ip`]],
  ])('disconnects redis-py between two commands if %s', async (_why, greeting) => {
    const node = ManualNode.leader();
    const client = greeted(node, [...greeting, ...redisPy('7.4.0'), 'MULTI', 'INCR n']);
    const stop = await stopWith(node);
    client.send('EXEC');
    node.clock.pass(50);
    expect([client.closing, stop.isOver]).toEqual([false, false]);
    node.commitAll();
    node.clock.pass(10);
    expect([client.take(), client.closing, stop.isOver]).toEqual(['*1\r\n:1\r\n', true, true]);
  });
});

test('a node offers to take clients only between the opening of its ports and its own stop', () => {
  const node = ManualNode.follower();
  const upMs = (): unknown => {
    node.server.fromEngine(2, Buffer.from('["ask",1,"takes-clients",""]'));
    return (JSON.parse(String(sentToPeers(node)[0]?.[2])) as { upMs: number }).upMs;
  };
  expect(upMs()).toBe(-1);
  node.server.moves.opened();
  node.clock.pass(7);
  expect(upMs()).toBe(7);
  beginStop(node);
  expect(upMs()).toBe(-1);
});

test('a handover is announced before and after, to those who have asked and will read it', () => {
  const node = ManualNode.leader();
  const [start, end] = [
    '>4\r\n$12\r\nFAILING_OVER\r\n:ID\r\n:5\r\n$5\r\n["1"]\r\n',
    '>3\r\n$11\r\nFAILED_OVER\r\n:ID\r\n$5\r\n["1"]\r\n',
  ];
  const [reading, other] = [greeted(node, LETTUCE), greeted(node, ['HELLO 3'])];
  const [idle, writing, later] = [greeted(node, GO_REDIS), greeted(node, GO_REDIS), greeted(node, GO_REDIS)];
  const outputs = (): string[] => [reading, other, idle, writing, later].map((client) => withoutIds(client.take()));
  writing.send('SET k v');
  node.connect().send('HOLDFAST TRANSFER n2');
  const request = node.outbox.find((message) => message.type === 'transfer');
  later.send('PING');
  node.commitAll();
  expect(outputs()).toEqual([start, '', '', `${start}+OK\r\n`, `${start}+PONG\r\n`]);
  node.deliver({ type: 'transferred', id: request!.id, error: undefined });
  expect(outputs()).toEqual([end, '', '', '', '']);
  expect([idle, writing, later].map(pushesBeforeReply).map(withoutIds)).toEqual(['', end, end]);
});

test('a leader announces a handover that another member has asked for, and holds its writes until that fails', () => {
  const node = ManualNode.leader();
  const reading = greeted(node, LETTUCE);
  node.deliver({ type: 'hold-for-transfer', ticket: 5 });
  const holding = node.outbox.find((message) => message.type === 'holding');
  expect(holding?.ticket).toBe(5);
  expect(reading.take()).toContain('FAILING_OVER');
  const writing = node.connect();
  writing.send('SET k v');
  node.commitAll();
  expect(writing.take()).toBe('');
  node.deliver({ type: 'transferred', id: holding!.id, error: 'the target did not take over in time' });
  node.commitAll();
  expect(reading.take()).toContain('FAILED_OVER');
  expect(writing.take()).toBe('+OK\r\n');
});
