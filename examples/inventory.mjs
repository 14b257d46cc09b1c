// An inventory: 1,000 buyers want 100 items, and the leader is killed during the sale. Exactly 100 are sold, and a
// buyer who retries is charged once. Run `npm start`, and in another terminal `npm run example inventory`.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { check, leaderKiller, localCluster, onNode } from './lib/demo.mjs';

const STOCK = 'example:inventory:stock';
const CHARGES = 'example:inventory:charges';
const PRICE = 25;

// Takes an item and charges for it, in one step. If this ran twice, the buyer would pay twice.
const PURCHASE = `
  if tonumber(redis.call('GET', KEYS[1])) < 1 then return 'sold out' end
  redis.call('DECR', KEYS[1])
  redis.call('HINCRBY', KEYS[2], ARGV[1], ARGV[2])
  return 'bought'`;

const ports = await localCluster();
// A command fails when its connection breaks, and once() decides what happens next.
const options = { autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0, socketTimeout: 30_000 };
const nodes = ports.map((port) => new Redis(port, '127.0.0.1', options));
for (const node of nodes) node.on('error', () => {}); // once() sees the failure in its command
let turn = 0;
let resent = 0;

const newId = () => `${Date.now()}-${randomUUID()}`;

/**
 * Sends a write to one node after another until it is answered. With the same id it runs once, and has the same reply.
 *
 * @param {string} id
 * @param {(string | number)[]} command
 */
async function once(id, ...command) {
  const start = Date.now();
  for (;;) {
    try {
      return await nodes[turn++ % nodes.length]?.call('HOLDFAST', 'ONCE', id, ...command);
    } catch (error) {
      const isFinal = /^ReplyError: (?!UNCERTAIN|CLUSTERDOWN|LOADING)/.test(String(error));
      if (isFinal || Date.now() - start > 60_000) throw error;
      resent++;
      await sleep(100);
    }
  }
}

/** @type {(orderId: string, buyer: string) => Promise<unknown>} */
const buy = (orderId, buyer) => once(orderId, 'EVAL', PURCHASE, 2, STOCK, CHARGES, buyer, PRICE);

// The demonstration: 20 buyers at a time. Each sends the order a second time, as if the first reply had been lost.
const ITEMS = 100;
const BUYERS = 1000;
await once(newId(), 'DEL', CHARGES);
await once(newId(), 'SET', STOCK, ITEMS);
console.log(`${BUYERS} buyers want ${ITEMS} items, and each sends the order twice`);

const killLeader = await leaderKiller(ports);
const queue = Array.from({ length: BUYERS }, (_, i) => `buyer-${i}`).values();
/** @type {string[]} */
const owners = [];
let sameReplies = 0;
async function till() {
  for (const buyer of queue) {
    const orderId = newId();
    const reply = await buy(orderId, buyer);
    if (reply === 'bought' && owners.push(buyer) === ITEMS / 2) killLeader(`after ${owners.length} sales`);
    if ((await buy(orderId, buyer)) === reply) sameReplies++;
  }
}
await Promise.all(Array.from({ length: 20 }, till));
for (const node of nodes) node.disconnect();

console.log(`${resent} requests failed meanwhile, and were sent again`);
check(owners.length === ITEMS, `${owners.length} buyers got an item, and ${BUYERS - owners.length} got "sold out"`);
check(sameReplies === BUYERS, `${sameReplies} repeated orders got their first reply again`);
for (const port of ports) {
  const [stock, charges] = await onNode(port, (node) => Promise.all([node.get(STOCK), node.hgetall(CHARGES)]));
  const paidOnce = owners.filter((buyer) => charges[buyer] === String(PRICE)).length;
  const others = Object.keys(charges).length - paidOnce;
  check(
    stock === '0' && paidOnce === ITEMS && others === 0,
    `port ${port} has ${stock} in stock, ${paidOnce} buyers charged once, ${others} charged wrongly`,
  );
}
process.exit(); // ioredis leaves the socketTimeout of a broken connection running
