// What people run. Each workload counts whole operations, such as a job from its push to its pop, and checks them.
import { createHash } from 'node:crypto';
import { asFastAsPossible, JOB } from './bullmq.mjs';
import { digits, frame, hole, Request, WAIT_FOR_TWO_DISKS } from './client.mjs';

/** @typedef {import('./load.mjs').Load} Load */
/** @typedef {import('./load.mjs').Server} Server */
/** @typedef {import('./load.mjs').Workload} Workload */

const CLIENTS = 50;
const ITEMS = 10;
const SESSIONS = 10_000;
const MINUS = 45;

const RESERVE = `
local wanted = tonumber(ARGV[1])
local left = tonumber(redis.call('HGET', KEYS[1], 'left'))
if left < wanted then return {0, left} end
redis.call('HINCRBY', KEYS[1], 'left', -wanted)
redis.call('HINCRBY', KEYS[1], 'sold', wanted)
redis.call('SET', KEYS[2], cjson.encode({item = KEYS[1], count = wanted, buyer = ARGV[2]}), 'EX', 900)
return {1, left - wanted}`;

const SLIDING_WINDOW = `
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local span, most = tonumber(ARGV[1]), tonumber(ARGV[2])
redis.call('ZREMRANGEBYSCORE', KEYS[1], 0, now - span)
local used = redis.call('ZCARD', KEYS[1])
if used >= most then return {0, 0} end
redis.call('ZADD', KEYS[1], now, now .. ':' .. ARGV[3])
redis.call('PEXPIRE', KEYS[1], 600000)
return {1, most - used - 1}`;

const below = (/** @type {number} */ end) => Math.floor(Math.random() * end);
const numbers = (/** @type {number} */ length, first = 0) => Array.from({ length }, (_, i) => first + i);
const shaOf = (/** @type {string} */ source) => createHash('sha1').update(source).digest('hex');

/**
 * Returns the sum of the replies to a command for each item.
 * @param {Server} server
 * @param {(item: string) => string[]} wordsOf
 */
async function sumOver(server, wordsOf) {
  let sum = 0;
  for (const item of numbers(ITEMS)) sum += Number(await server.call(...wordsOf(digits(item))));
  return sum;
}

/**
 * Runs clients whose every request is an operation.
 * @param {Load} load
 * @param {import('./client.mjs').Words[]} commands
 * @param {(request: Request) => Request} fill
 */
const repeat = (load, commands, fill) =>
  load.loop(CLIENTS, (client, again) => {
    const request = new Request(commands, load.waits);
    const answered = () => (load.finish(), again());
    return () => client.send(fill(request), answered);
  });

/**
 * @param {string} name
 * @param {number} stock
 * @returns {Omit<Workload, 'title'>}
 */
const inventory = (name, stock) => ({
  name,
  async prepare(server) {
    await server.call('SCRIPT', 'LOAD', RESERVE);
    for (const item of numbers(ITEMS))
      await server.call('HSET', `${name}:${digits(item)}`, 'name', 'A thing', 'left', String(stock), 'sold', '0');
  },
  async start(load) {
    const sold = () => sumOver(load.server, (item) => ['HGET', `${name}:${item}`, 'sold']);
    const before = await sold();
    load.check = async () => load.expect('items sold', (await sold()) - before, stock === 0 ? 0 : load.ops);
    const words = ['EVALSHA', shaOf(RESERVE), 2, `${name}:${hole('i')}`, `hold:${hole('u')}`, 1, `user${hole('u')}`];
    await repeat(load, [words], (request) => request.put('i', below(ITEMS)).put('u', below(50_000)));
  },
});

/** @type {Workload} */
const sidekiq = {
  name: 'sidekiq',
  title: "Sidekiq's commands",
  async start(load) {
    let pushed = 0;
    await load.loop(
      25,
      (client, again) => {
        const pop = new Request([['BRPOP', 'queue:urgent', 'queue:default', 'queue:slow', 2]], load.waits);
        const popped = (/** @type {Buffer} */ reply) => (load.finish(reply[1] === MINUS ? 0 : 1), again());
        return () => client.send(pop, popped);
      },
      { areConsumers: true },
    );
    await load.loop(10, (client, again) => {
      const job = JSON.stringify({ class: 'Mailer', jid: hole('j'), args: [JOB] });
      const commands = [
        ['SADD', 'queues', 'default'],
        ['LPUSH', 'queue:default', job],
      ];
      const push = new Request(commands, load.waits);
      return () => (pushed - load.ops >= 100 ? load.parked.push(again) : client.send(push.put('j', pushed++), again));
    });
    load.check = () => load.until(() => load.ops >= pushed).then(() => load.expect('popped jobs', load.ops, pushed));
  },
};

/** @type {Workload} */
const stream = {
  name: 'stream',
  title: 'stream with a group',
  prepare: (server) => server.call('XGROUP', 'CREATE', 'orders', 'billing', '$', 'MKSTREAM'),
  async start(load) {
    const waits = load.waits ? [WAIT_FOR_TWO_DISKS] : [];
    let added = 0;
    await load.loop(
      10,
      (client, again, number) => {
        const words = `XREADGROUP GROUP billing c${number} COUNT 10 BLOCK 2000 STREAMS orders >`.split(' ');
        const read = new Request([words], load.waits);
        /** @type {import('./client.mjs').OnReplies} */
        const acknowledge = (reply, length) => {
          const ids = reply.toString('latin1', 0, length).match(/\d{13}-\d+/g);
          if (ids === null) return again();
          const commands = [['XACK', 'orders', 'billing', ...ids], ...waits];
          const request = { bytes: commands.map(frame).join(''), replies: commands.length };
          client.send(request, () => (load.finish(ids.length), again()));
        };
        return () => client.send(read, acknowledge);
      },
      { areConsumers: true },
    );
    await load.loop(25, (client, again) => {
      const fields = ['kind', 'paid', 'order', hole('o'), 'body', JSON.stringify(JOB)];
      const add = new Request([['XADD', 'orders', 'MAXLEN', '~', 20_000, '*', ...fields]], load.waits);
      return () => (added - load.ops >= 300 ? load.parked.push(again) : client.send(add.put('o', added++), again));
    });
    load.check = () => load.until(() => load.ops >= added).then(() => load.expect('entries done', load.ops, added));
  },
};

/** @type {Workload} */
const watch = {
  name: 'watch',
  title: 'WATCH, MULTI, EXEC on ten items',
  prepare: (server) => server.call('MSET', ...numbers(ITEMS).flatMap((item) => [`left:${digits(item)}`, '9999999'])),
  async start(load) {
    const left = () => sumOver(load.server, (item) => ['GET', `left:${item}`]);
    const before = await left();
    load.check = async () => load.expect('items taken', before - (await left()), load.ops);
    const key = `left:${hole('i')}`;
    const nilAt = '+OK\r\n+QUEUED\r\n*'.length;
    await load.loop(20, (client, again) => {
      const look = new Request([
        ['WATCH', key],
        ['GET', key],
      ]);
      const take = new Request([['MULTI'], ['SET', key, hole('n')], ['EXEC']]);
      const wait = new Request([], true);
      let item = below(ITEMS);
      const succeeded = () => (load.finish(), (item = below(ITEMS)), again());
      // Only a success waits for the disks.
      const ended = (/** @type {Buffer} */ reply) =>
        reply[nilAt] === MINUS ? again() : load.waits ? client.send(wait, succeeded) : succeeded();
      /** @type {import('./client.mjs').OnReplies} */
      const seen = (reply, length) =>
        client.send(take.put('i', item).put('n', Number(reply.toString('latin1', length - 9, length - 2)) - 1), ended);
      return () => client.send(look.put('i', item), seen);
    });
  },
};

/** @type {Workload} */
const limiter = {
  name: 'limiter',
  title: 'rate limiter by script',
  prepare: (server) => server.call('SCRIPT', 'LOAD', SLIDING_WINDOW),
  start(load) {
    let serial = 0;
    const words = ['EVALSHA', shaOf(SLIDING_WINDOW), 1, `limit:${hole('u')}`, 1000, 20, hole('n')];
    return repeat(load, [words], (request) => request.put('u', below(500)).put('n', serial++));
  },
};

/** @type {Workload} */
const sessions = {
  name: 'sessions',
  title: 'sessions',
  async prepare(server) {
    const pairs = (/** @type {string} */ user) => [
      `session:${user}`,
      's'.repeat(1000),
      `cart:${user}`,
      'c'.repeat(100),
    ];
    for (let from = 0; from < SESSIONS; from += 200)
      await server.call('MSET', ...numbers(200, from).map(digits).flatMap(pairs));
  },
  start(load) {
    const value = hole('v').padEnd(1000, 's');
    let serial = below(5e6);
    return load.loop(CLIENTS, (client, again) => {
      const get = new Request([['GET', `session:${hole('u')}`]]);
      const touch = ['EXPIRE', `cart:${hole('u')}`, 1800];
      const save = new Request([['SET', `session:${hole('u')}`, value, 'EX', 1800], touch], load.waits);
      // A fifth of the sessions are new, and expire unread.
      const visit = new Request([['SET', `visit:${hole('v')}`, value, 'PX', 100], touch], load.waits);
      let user = 0;
      const saved = () => (load.finish(), again());
      const got = () => client.send((serial++ % 5 === 0 ? visit : save).put('u', user).put('v', serial), saved);
      return () => client.send(get.put('u', (user = below(SESSIONS))), got);
    });
  },
};

/**
 * @param {number} members
 * @returns {Workload}
 */
const leaderboard = (members) => ({
  name: 'leaderboard',
  title: 'leaderboard',
  async prepare(server) {
    const pair = (/** @type {number} */ player) => [String((player * 7919) % 1_000_003), `player:${digits(player)}`];
    for (let from = 0; from < members; from += 5000)
      await server.call('ZADD', 'board', ...numbers(5000, from).flatMap(pair));
  },
  start(load) {
    const member = `player:${hole('p')}`;
    const commands = [
      ['ZINCRBY', 'board', 250, member],
      ['ZREVRANK', 'board', member],
      ['ZREVRANGE', 'board', 0, 9, 'WITHSCORES'],
    ];
    return repeat(load, commands, (request) => request.put('p', below(members)));
  },
});

/**
 * The leaderboard comes last, so that its data weigh on no other.
 * @param {number} members
 * @returns {Workload[]}
 */
export const workloadsOf = (members) => [
  { name: 'bullmq-50', title: 'BullMQ, 50 at a time', ...asFastAsPossible(50, 200) },
  { name: 'bullmq-1', title: 'BullMQ, one at a time', ...asFastAsPossible(1, 1) },
  sidekiq,
  stream,
  { ...inventory('inventory', 1e9), title: 'inventory by script' },
  { ...inventory('sold-out', 0), title: 'sold-out inventory, beside a Redis that does not wait', changesNothing: true },
  watch,
  limiter,
  sessions,
  leaderboard(members),
];
