// The soak's case `memory`: three nodes under a memory limit, with data near the ceiling whose sizes shift, an index
// under updates, and a million log entries of one write each. No node may pass the limit together with its snapshotter.
//
// A single client sends one command at a time to the leader, so each write that is accepted has an entry of its own.
import { randomBytes, randomInt } from 'node:crypto';
import { nowMs } from './lib/load.mjs';
import { until, Workplace } from './lib/lone.mjs';
import { proportionalBytes } from './lib/machine-memory.mjs';
import { childrenOf } from './lib/processes.mjs';
import { Client } from './lib/resp.mjs';
import { fixed, median, printTable, record } from './lib/results.mjs';

/**
 * @typedef {import('./lib/three-nodes.mjs').Member} Member
 * @typedef {{ minutes: number, scale: number }} Options
 */

const MiB = 2 ** 20;
const LIMIT_BYTES = 512 * MiB;
const ENTRIES = 1_000_000;
/** Longest time that the case goes on beyond `--minutes` to reach its entries. */
const OVERTIME_MS_MAX = 2 * 3_600_000;
const SAMPLE_MS = 1000;
/** Least share of the first ceiling that the data must take, in the median of the samples. */
const FULLNESS_MIN = 0.8;

const SHIFT_MS = 20_000;
const DELETED_SHARE = 0.3;
const VALUE_BYTES = [3000, 4500, 700, 12_000, 1500, 40_000];
const FILL_BYTES = MiB / 2;
const KEYS_IN_DEL = 1000;
/**
 * Small entries between two fills whose values pass through the log. Scripts make the other fills, so that long runs of
 * small entries fill the log's cache.
 */
const ENTRIES_BETWEEN_BULK = 250_000;
const FILL_SCRIPT = `local value = string.rep('v', ARGV[3])
for id = ARGV[1], ARGV[2] do redis.call('SET', 'v:' .. id, value) end`;

const DOCUMENTS = 4000;
const DIMENSIONS = 256;
const WRITES_FOR_UPDATE = 25;
const SHIFTS_FOR_NEW_INDEX = 4;
const CREATE_INDEX = `FT.CREATE documents PREFIX 1 d: SCHEMA title TEXT group TAG price NUMERIC
  vector VECTOR HNSW 10 TYPE FLOAT32 DIM ${DIMENSIONS} DISTANCE_METRIC L2 M 8 EF_CONSTRUCTION 20`.split(/\s+/);

const DIRECTIVES = [
  ...['--memory-limit', String(LIMIT_BYTES), '--snapshot-interval', '60', '--snapshot-retention', '120'],
  // A busy machine should not cause elections.
  ...['--election-timeout-ms', '5000'],
];

/** Returns a vector of FLOAT32 between 0.5 and 1 whose bytes are all ASCII, since the client sends text. */
function randomVector() {
  const bytes = randomBytes(4 * DIMENSIONS).map((byte, at) => (at % 4 === 3 ? 0x3f : byte & 0x7f));
  return Buffer.from(bytes).toString('latin1');
}

class Writer {
  #client;
  /** @type {number[]} */
  #ids = [];
  #nextId = 0;
  #steps = 0;
  #bulkAtEntries = 0;
  /** Accepted writes, each of which is one entry. */
  entries = 0;
  refused = 0;
  /** Writes that a change of the leader has cut off. */
  interrupted = 0;
  shifts = 0;
  updates = 0;
  indexes = 0;

  /** @param {Client} client */
  constructor(client) {
    this.#client = client;
  }

  /**
   * Returns false if the write was refused for lack of memory, or cut off.
   * @param {string[]} words
   */
  async #write(words) {
    try {
      await this.#client.call(...words);
      this.entries++;
      return true;
    } catch (error) {
      const { message } = /** @type {Error} */ (error);
      if (/^OOM /.test(message)) this.refused++;
      else if (/^(CLUSTERDOWN|TRYAGAIN|UNCERTAIN) /.test(message)) this.interrupted++;
      else throw error;
      return false;
    }
  }

  async prepare() {
    await this.#client.call('SET', 'lease', 'held');
    for (let id = 0; id < DOCUMENTS; id++) await this.#update(id);
  }

  /** Sends one small write. Every other one is a PEXPIRE, which a full cluster still accepts. */
  async step() {
    const step = this.#steps++;
    if (step % WRITES_FOR_UPDATE === 0) await this.#update(randomInt(DOCUMENTS));
    else if (step % 2 === 0) await this.#write(['SET', `s:${step % 1000}`, String(step)]);
    else await this.#write(['PEXPIRE', 'lease', String(OVERTIME_MS_MAX + step)]);
  }

  /** @param {number} id */
  async #update(id) {
    const title = Array.from({ length: 2 + randomInt(10) }, () => `word${randomInt(5000)}`).join(' ');
    const fields = ['title', title, 'group', `g${randomInt(100)}`, 'price', String(randomInt(10_000))];
    if (await this.#write(['HSET', `d:${id}`, ...fields, 'vector', randomVector()])) this.updates++;
  }

  /** Deletes a random share of the values, and refills with values of the next size. */
  async shift() {
    const ids = this.#ids;
    this.#ids = [];
    /** @type {number[]} */
    const leaving = [];
    for (const id of ids) (Math.random() < DELETED_SHARE ? leaving : this.#ids).push(id);
    await this.#delete(leaving);
    if (this.shifts++ % SHIFTS_FOR_NEW_INDEX === 0) await this.#dropIndex();
    const isBulk = this.entries >= this.#bulkAtEntries;
    if (isBulk) this.#bulkAtEntries += ENTRIES_BETWEEN_BULK;
    await this.fill(isBulk);
  }

  async #dropIndex() {
    if (await this.#hasIndex()) await this.#write(['FT.DROPINDEX', 'documents']);
  }

  async #hasIndex() {
    return String(await this.#client.call('FT._LIST')) !== '';
  }

  /** Adds values until they are refused, then deletes the last of them so that small writes have room. */
  async fill(isBulk = false) {
    if (!(await this.#hasIndex()) && (await this.#write(CREATE_INDEX))) this.indexes++;
    const valueBytes = VALUE_BYTES[this.shifts % VALUE_BYTES.length] ?? 0;
    const count = Math.ceil(FILL_BYTES / valueBytes);
    const value = 'v'.repeat(valueBytes);
    let added = 0;
    for (; ; added += count) {
      const first = this.#nextId;
      const ids = Array.from({ length: count }, () => this.#nextId++);
      const words = isBulk
        ? ['MSET', ...ids.flatMap((id) => [`v:${id}`, value])]
        : ['EVAL', FILL_SCRIPT, '0', ...[first, first + count - 1, valueBytes].map(String)];
      if (!(await this.#write(words))) break;
      for (const id of ids) this.#ids.push(id);
    }
    if (added > 0) await this.#delete(this.#ids.splice(-count));
  }

  /** @param {number[]} ids */
  async #delete(ids) {
    for (let at = 0; at < ids.length; at += KEYS_IN_DEL)
      await this.#write(['DEL', ...ids.slice(at, at + KEYS_IN_DEL).map((id) => `v:${id}`)]);
  }
}

/** Keeps the highest PSS of a node and its snapshotter. */
class Peak {
  /** Highest sum, and the snapshotter's part of it. */
  bytes = 0;
  snapshotterBytes = 0;
  samplesAbove = 0;

  /** @param {Member} member */
  constructor(member) {
    this.member = member;
  }

  sample() {
    const { pid } = this.member;
    const snapshotterBytes = childrenOf(pid).reduce(
      (/** @type {number} */ sum, /** @type {number} */ child) => sum + proportionalBytes(child),
      0,
    );
    const bytes = proportionalBytes(pid) + snapshotterBytes;
    if (bytes > LIMIT_BYTES) this.samplesAbove++;
    if (bytes > this.bytes) [this.bytes, this.snapshotterBytes] = [bytes, snapshotterBytes];
  }
}

/**
 * @param {Member} member
 * @param {string} section
 * @param {string} field
 */
const numberOf = async (member, section, field) => Number((await member.control.info(section)).get(field));

/** @param {Options} options */
export async function soakMemory(options) {
  const place = new Workplace(options, 5e9);
  /** @type {NodeJS.Timeout | undefined} */
  let sampler;
  try {
    const members = place.cluster(['n1', 'n2', 'n3'], DIRECTIVES);
    await Promise.all(members.map((member) => member.start({ snapshotter: true })));
    const leader = await until('a leader', 60_000, async () => {
      for (const member of members)
        if ((await member.control.info('raft')).get('raft_state') === 'leader') return member;
      return undefined;
    });
    const peaks = members.map((member) => new Peak(member));
    sampler = setInterval(() => peaks.forEach((peak) => peak.sample()), SAMPLE_MS);
    const run = await load(options, leader, peaks);
    // A member that has ended would have had no memory to count.
    for (const member of members) await numberOf(member, 'memory', 'used_memory');
    report(options, run, peaks);
  } finally {
    clearInterval(sampler);
    await place.close();
  }
}

/**
 * @param {Options} options
 * @param {Member} leader
 * @param {Peak[]} peaks
 */
async function load({ minutes, scale }, leader, peaks) {
  const entriesMin = Math.ceil(ENTRIES * scale);
  const ceilingBytes = await numberOf(leader, 'memory', 'memory_ceiling');
  const firstIndex = await numberOf(leader, 'raft', 'raft_commit_index');
  const client = await Client.open(leader.port);
  const writer = new Writer(client);
  const snapshotIndexes = new Set([0]);
  /** @type {number[]} */
  const fullness = [];
  try {
    await writer.prepare();
    const startMs = nowMs();
    const endMs = startMs + minutes * 60_000;
    let [shiftMs, reportMs] = [startMs, startMs + 60_000];
    while (nowMs() < endMs + (writer.entries < entriesMin ? OVERTIME_MS_MAX : 0)) {
      // A ceiling that was lowered rises again, so the data are topped up between the shifts.
      if (nowMs() < shiftMs) await writer.fill();
      else {
        await writer.shift();
        shiftMs = nowMs() + SHIFT_MS;
      }
      for (const untilMs = nowMs() + SAMPLE_MS; nowMs() < untilMs;) await writer.step();
      const info = await leader.control.info('memory', 'persistence');
      fullness.push(Number(info.get('used_memory')) / ceilingBytes);
      snapshotIndexes.add(Number(info.get('snapshot_index')));
      if (nowMs() < reportMs) continue;
      reportMs += 60_000;
      process.stderr.write(
        `${Math.round((nowMs() - startMs) / 60_000)} min: ${writer.entries} entries, data at ${fixed(fullness.at(-1))} of the ceiling, peaks ${peaks.map(({ bytes }) => fixed(bytes / MiB, 0)).join(', ')} MiB\n`,
      );
    }
    const logEntries = (await numberOf(leader, 'raft', 'raft_commit_index')) - firstIndex;
    const { refused, interrupted, shifts, updates, indexes } = writer;
    return {
      minutes: (nowMs() - startMs) / 60_000,
      entries: Math.min(writer.entries, logEntries),
      entriesMin,
      snapshots: snapshotIndexes.size - 1,
      ceilingBytes,
      fullnessMedian: median(fullness),
      fullnessMin: fullness.reduce((a, b) => Math.min(a, b)),
      ...{ refused, interrupted, shifts, updates, indexes },
    };
  } finally {
    client.close();
  }
}

/**
 * @param {Options} options
 * @param {Awaited<ReturnType<typeof load>>} run
 * @param {Peak[]} peaks
 */
function report(options, run, peaks) {
  console.log(
    `${fixed(run.minutes, 1)} minutes under a memory-limit of ${LIMIT_BYTES / MiB} MiB: ${run.entries} entries of one write each, ${run.snapshots} snapshots, ${run.shifts} shifts of the values' size, ${run.updates} updates of ${run.indexes} indexes in turn; ${run.refused} writes refused with OOM, ${run.interrupted} cut off`,
  );
  console.log(
    `the data took ${fixed(run.fullnessMedian)} of the ceiling of ${run.ceilingBytes / MiB} MiB in the median, and at least ${fixed(run.fullnessMin)}\n`,
  );
  printTable(
    ['PSS, MiB', '', 'peak', 'node then', 'snapshotter then', 'samples above the limit'],
    peaks.map(({ bytes, snapshotterBytes, samplesAbove }, i) => [
      `n${i + 1}`,
      '',
      ...[bytes, bytes - snapshotterBytes, snapshotterBytes].map((each) => fixed(each / MiB, 0)),
      samplesAbove,
    ]),
  );
  record(options, 'soak-memory', { ...run, limitBytes: LIMIT_BYTES, peakBytes: peaks.map(({ bytes }) => bytes) });
  const faults = [
    peaks.some(({ samplesAbove }) => samplesAbove > 0) && 'a node and its snapshotter passed the memory limit',
    !(run.fullnessMedian >= FULLNESS_MIN) && `the data stayed below ${FULLNESS_MIN} of the ceiling`,
    run.entries < run.entriesMin && `the log got fewer than ${run.entriesMin} entries of one write`,
    run.snapshots === 0 && 'no snapshot was made',
    (run.indexes === 0 || run.updates <= DOCUMENTS) && 'no index was updated',
  ].filter((fault) => fault !== false);
  if (faults.length > 0) throw new Error(faults.join('; '));
}
