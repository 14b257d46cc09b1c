// Parts of the benches of search: commands with binary arguments, timing, and the waits of another client.
import { closedLoop, nowMs, percentile } from './load.mjs';
import { Connection, encode, parseReply } from './resp.mjs';

/**
 * @typedef {Array<string | number | Buffer>} Command
 * @typedef {import('./three-nodes.mjs').Member & { name: string, kill: () => Promise<void>, takeSnapshot: () => Promise<unknown>, untilFollowed?: () => Promise<void> }} Server
 * @typedef {{ scale: number, case: string, rounds: number, givenPeers?: string[] }} Options
 */

/** @param {Command} args */
function encodeBytes(args) {
  const parts = args.map((arg) => (Buffer.isBuffer(arg) ? arg : Buffer.from(String(arg))));
  const framed = parts.flatMap((part) => [Buffer.from(`$${part.length}\r\n`), part, Buffer.from('\r\n')]);
  return Buffer.concat([Buffer.from(`*${parts.length}\r\n`), ...framed]);
}

/**
 * Sends `command(i)` on one connection, `depth` at a time. Resolves to the replies, the rate, and the median wait.
 * @param {number} port
 * @param {number} count
 * @param {number} depth
 * @param {(i: number) => Command} command
 * @returns {Promise<{ replies: unknown[][], perSecond: number, medianMs: number }>}
 */
export async function askAll(port, count, depth, command) {
  const connection = await Connection.open(port);
  /** @type {[unknown[][], number[], number[]]} */
  const [replies, sentMs, waits] = [[], [], []];
  const send = () => {
    const bytes = encodeBytes(command(sentMs.length));
    sentMs.push(nowMs());
    connection.send(bytes);
  };
  await new Promise((resolve, reject) => {
    connection.onFailure = reject;
    connection.onReply = (bytes, at) => {
      waits.push(nowMs() - Number(sentMs[replies.length]));
      /** @type {unknown} */
      const reply = parseReply(bytes, at);
      if (replies.push(Array.isArray(reply) ? reply : [reply]) === count) resolve(undefined);
      else if (sentMs.length < count) send();
    };
    while (sentMs.length < Math.min(depth, count)) send();
  }).finally(() => connection.close());
  const perSecond = (1000 * count) / (nowMs() - Number(sentMs[0]));
  return {
    replies,
    perSecond,
    medianMs: percentile(
      waits.sort((a, b) => a - b),
      0.5,
    ),
  };
}

/**
 * Runs `work` beside a client that sends PING. Resolves to its duration, and that client's longest wait.
 * @param {number} port
 * @param {() => Promise<unknown>} work
 */
export async function besideOther(port, work) {
  const stop = { asked: false };
  let waitMs = 0;
  /** @type {(fromMs: number, toMs: number) => number} */
  const onDone = (fromMs, toMs) => (waitMs = Math.max(waitMs, toMs - fromMs));
  const first = () => encode(['PING']);
  const other = closedLoop({ port, clients: 1, stop, first, onDone, second: undefined, replyEnd: undefined });
  const startMs = nowMs();
  await work().finally(() => (stop.asked = true));
  const seconds = (nowMs() - startMs) / 1000;
  await other;
  return { seconds, waitMs };
}

/** @param {Server} server */
export const usedBytes = async ({ control }) => Number((await control.info('memory')).get('used_memory'));
