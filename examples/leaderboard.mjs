// A leaderboard: best scores, the top ten, and the players around me. Among equal scores the earlier one ranks higher.
// A player sees their own score on any node, although the leader is killed meanwhile.
// Run `npm start`, and in another terminal `npm run example leaderboard`.
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { check, leaderKiller, localCluster, onNode } from './lib/demo.mjs';

const BOARD = 'example:leaderboard';
// A sorted set's score holds 53 bits: 21 for the points, and below them 32 for the seconds, counted down.
const SECONDS = 2 ** 32;
const pointsOf = (/** @type {unknown} */ score) => Math.floor(Number(score) / SECONDS);

// Reads rank and neighbours in one step, so that no other score comes between them.
const AROUND = `
  local rank = redis.call('ZREVRANK', KEYS[1], ARGV[1])
  if not rank then return {} end
  return redis.call('ZREVRANGE', KEYS[1], math.max(rank - 2, 0), rank + 2)`;

/** @typedef {{ player: string, points: number, second: number }} Game */
/** @type {(redis: Redis, game: Game) => Promise<unknown>} GT keeps the best game, so this is safe to repeat. */
const submit = (redis, { player, points, second }) =>
  redis.zadd(BOARD, 'GT', points * SECONDS + (SECONDS - 1 - second), player);
/** @type {(redis: Redis, player: string) => Promise<number>} */
const bestOf = async (redis, player) => pointsOf(await redis.zscore(BOARD, player));
/** @type {(redis: Redis, count: number) => Promise<string[]>} */
const top = (redis, count) => redis.zrevrange(BOARD, 0, count - 1);
/** @type {(redis: Redis, player: string) => Promise<unknown>} */
const around = (redis, player) => redis.eval_ro(AROUND, 1, BOARD, player);

const ports = await localCluster();
const options = { autoResendUnfulfilledCommands: false, maxRetriesPerRequest: 0, socketTimeout: 30_000 };
const nodes = ports.map((port) => new Redis(port, '127.0.0.1', options));
for (const node of nodes) node.on('error', () => {}); // ask() sees the failure in its command

/**
 * Sends a request that is safe to repeat to the node `first`, and after a failure to the next one.
 *
 * @template T
 * @param {number} first
 * @param {(redis: Redis) => Promise<T>} request
 */
async function ask(first, request) {
  const start = Date.now();
  for (let turn = first; ; turn++) {
    try {
      return await request(/** @type {Redis} */ (nodes[turn % nodes.length]));
    } catch (error) {
      const isFinal = /^ReplyError: (?!UNCERTAIN|CLUSTERDOWN|LOADING)/.test(String(error));
      if (isFinal || Date.now() - start > 60_000) throw error;
      await sleep(100);
    }
  }
}

// The demonstration: each player plays two games, and after each reads their best score on the other two nodes.
const PLAYERS = 100;
/** @type {(i: number, second: number) => Game} */
const gameOf = (i, second) => ({ player: `player-${i}`, points: 10 * (((second * second) % 41) + 1), second });
await ask(0, (redis) => redis.del(BOARD));
console.log(`${PLAYERS} players play two games each`);

const killLeader = await leaderKiller(ports);
let played = 0;
let ownScoresSeen = 0;
async function play(/** @type {number} */ i) {
  let best = gameOf(i, i);
  for (const game of [best, gameOf(i, PLAYERS + i)]) {
    await ask(i, (redis) => submit(redis, game));
    if (game.points > best.points) best = game;
    if (++played === PLAYERS / 2) killLeader(`after ${played} games`);
    for (const other of [i + 1, i + 2])
      if ((await ask(other, (redis) => bestOf(redis, game.player))) === best.points) ownScoresSeen++;
  }
  return best;
}
const bests = await Promise.all(Array.from({ length: PLAYERS }, (_, i) => play(i)));
const ranking = bests.sort((a, b) => b.points - a.points || a.second - b.second).map(({ player }) => player);

const topTen = await ask(0, (redis) => top(redis, 10));
for (const [i, player] of topTen.entries()) {
  const { points, second } = bests.find((game) => game.player === player) ?? {};
  console.log(`${String(i + 1).padStart(4)}. ${player.padEnd(10)} ${points} points, at second ${second}`);
}
const me = String(ranking[49]);
const near = String(await ask(1, (redis) => around(redis, me)));
for (const node of nodes) node.disconnect();

check(String(topTen) === String(ranking.slice(0, 10)), 'the top ten are in order of points, and ties in order of time');
check(near === String(ranking.slice(47, 52)), `around ${me}, who ranks 50th: ${near.replaceAll(',', ', ')}`);
check(ownScoresSeen === 4 * PLAYERS, `${ownScoresSeen} of ${4 * PLAYERS} reads saw the player's own score at once`);
for (const port of ports) {
  const all = await onNode(port, (redis) => top(redis, PLAYERS + 1));
  check(String(all) === String(ranking), `port ${port} ranks all ${PLAYERS} players rightly`);
}
process.exit(); // ioredis leaves the socketTimeout of a broken connection running
