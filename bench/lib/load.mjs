// A closed-loop load generator for what redis-benchmark cannot do: dependent commands, exact percentiles, and the
// longest wait around a given moment. Each connection sends `pipeline` operations and waits for all replies before it
// sends more. The generator uses much of a core for every peer, which narrows the differences between them.
import { Connection, encode, integerAt } from './resp.mjs';

/** Milliseconds on the monotonic clock. */
export function nowMs() {
  const [seconds, nanoseconds] = process.hrtime();
  return seconds * 1000 + nanoseconds / 1e6;
}

/** A seeded xorshift32 generator, so that every peer gets the same commands. */
export class Random {
  #state;

  constructor(seed) {
    this.#state = seed >>> 0 || 1;
  }

  below(bound) {
    let x = this.#state;
    x ^= x << 13;
    x ^= x >>> 17;
    x ^= x << 5;
    this.#state = x >>> 0;
    return this.#state % bound;
  }
}

/** Formats a number as redis-benchmark formats __rand_int__. */
export const twelveDigits = (number) => String(number).padStart(12, '0');

/**
 * Runs a closed loop until `requests` operations are done or `stop.asked` is true.
 * `first(random)` returns an operation's command as RESP. The optional `second(n)` returns the command that follows
 * from its integer reply. `onDone(startMs, endMs)` is called for each round trip of `pipeline` operations.
 * `replyEnd` finds the end of a reply in another protocol than RESP.
 */
export async function closedLoop({
  port,
  clients,
  pipeline = 1,
  requests = Infinity,
  stop = { asked: false },
  first,
  second,
  onDone,
  replyEnd,
  seed = 1,
}) {
  const connections = await Promise.all(Array.from({ length: clients }, () => Connection.open(port)));
  let left = requests;
  let done = 0;
  const startMs = nowMs();
  try {
    await Promise.all(
      connections.map(
        (connection, number) =>
          new Promise((resolve, reject) => {
            connection.onFailure = reject;
            if (replyEnd !== undefined) connection.replyEnd = replyEnd;
            const random = new Random(seed * 7919 + number + 1);
            run(connection, random, resolve, reject);
          }),
      ),
    );
  } finally {
    for (const connection of connections) connection.close();
  }
  const elapsedMs = nowMs() - startMs;
  return { done, elapsedMs, rps: (done * 1000) / elapsedMs };

  function run(connection, random, resolve, reject) {
    let waiting = 0;
    let size = 0;
    let sentMs = 0;
    let following = '';
    let isSecond = false;
    const begin = () => {
      size = Math.min(pipeline, left);
      if (size <= 0 || stop.asked) {
        resolve();
        return;
      }
      left -= size;
      waiting = size;
      isSecond = false;
      following = '';
      let batch = '';
      for (let i = 0; i < size; i++) batch += first(random);
      sentMs = nowMs();
      connection.send(batch);
    };
    connection.onReply = (bytes, at) => {
      if (second !== undefined && !isSecond) {
        // Any reply but an integer (':') means that the key or member is missing, and the bench would measure misses.
        if (bytes[at] !== 0x3a) {
          reject(
            new Error(`port ${port}: a dependent operation got no number: ${bytes.toString('latin1', at, at + 40)}`),
          );
          return;
        }
        following += second(integerAt(bytes, at));
      }
      if (--waiting > 0) return;
      if (second !== undefined && !isSecond) {
        isSecond = true;
        waiting = size;
        connection.send(following);
        return;
      }
      done += size;
      onDone?.(sentMs, nowMs());
      begin();
    };
    begin();
  }
}

const SATURATION_WARM_UP_REQUESTS = 20_000;
const SATURATION_MS = 5000;

/** Measures commands per second without pipelining, after a warm-up. */
export async function saturationOf({ port, clients, first }) {
  await closedLoop({ port, clients, requests: SATURATION_WARM_UP_REQUESTS, first });
  const stop = { asked: false };
  const timer = setTimeout(() => (stop.asked = true), SATURATION_MS);
  const { rps } = await closedLoop({ port, clients, stop, first });
  clearTimeout(timer);
  return rps;
}

/** Sends `count` commands, `command(i)` as RESP, in pipelines; resolves to the seconds it took. */
export async function load({ port, count, command, clients = 4, pipeline = 64 }) {
  let next = 0;
  const { elapsedMs } = await closedLoop({ port, clients, pipeline, requests: count, first: () => command(next++) });
  return elapsedMs / 1000;
}

/**
 * Returns a percentile of values that are sorted in ascending order.
 * @returns {number}
 */
export function percentile(sorted, share) {
  return sorted[Math.min(sorted.length - 1, Math.ceil(sorted.length * share) - 1)] ?? 0;
}

/** Returns a command generator for closedLoop: half GETs, half SETs. */
export const readsAndWrites = (keys, value) => (random) => {
  const key = `key:${twelveDigits(random.below(keys))}`;
  return random.below(2) === 0 ? encode(['GET', key]) : encode(['SET', key, value]);
};

/** Returns the longest round trip that overlaps the window, at its full length. */
export const longestWait = (trips, fromMs, toMs) =>
  trips.reduce(
    (longest, { startMs, endMs }) =>
      endMs >= fromMs && startMs <= toMs ? Math.max(longest, endMs - startMs) : longest,
    0,
  );
