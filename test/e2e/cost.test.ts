// Every command with arguments of every kind, beside a redis-server: a fault is what takes twenty times its processor
// time and over 100 ms, what throws, and what ends the node. Each case has a seed of its own; a block of them shares
// the data and who listens. Commands that the redis-server lacks have bounds of their own (lib/own-bounds.ts).
// Tier: all
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { Oracle, oracleMissing } from '../commands/oracle.ts';
import { needs } from '../lib/needs.ts';
import { freshSeed } from '../lib/seeds.ts';
import { Cluster, startCluster } from './lib/cluster.ts';
import { anyCall, callable, described, filling, grammarOf, type Call, type Grammar } from './lib/cost-calls.ts';
import { MeasuredServer, wireOf } from './lib/measured-server.ts';
import { OWN_BOUNDS, ownMsMax, type Worst } from './lib/own-bounds.ts';
import { RespClient } from './lib/resp.ts';

const { COST_SECONDS } = process.env;
const SECONDS = Number(COST_SECONDS ?? 8);
const SEED = Number(process.env['COST_SEED'] ?? freshSeed());
/** So many seeds share data and listeners; so many calls are made at once. */
const BLOCK = 64;
const GROUP = 16;
/**
 * Mostly the middle one, where a square shows and most calls are still cheap. The default sample has no
 * dearer ones.
 */
const SIZES = [1024, 65_536, 65_536, 65_536, ...(COST_SECONDS === undefined ? [] : [1_048_576])];
const REPEAT = COST_SECONDS === undefined ? '' : 'COST_SECONDS=1 ';
const TIMES_MAX = 20;
/**
 * The default sample only looks for what grows faster than its arguments: a busy machine makes cheap
 * calls cost more.
 */
const FREE_MS = COST_SECONDS === undefined ? 1000 : 100;
/** Beyond it no answer is waited for. */
const LIMIT_MS = 3000;
const FILL_LIMIT_MS = 30_000;
/** What costs redis-server more is dear by nature. */
const THEIR_LIMIT_MS = LIMIT_MS / TIMES_MAX;

const LISTENERS: Readonly<Record<string, readonly (readonly (string | number)[])[]>> = {
  nobody: [],
  tracking: [
    ['HELLO', 3],
    ['CLIENT', 'TRACKING', 'ON'],
    ['MGET', 's0', 's1', 's2', 'many1', 'many2'],
    ['HGETALL', 'h0'],
  ],
  'tracking all': [
    ['HELLO', 3],
    ['CLIENT', 'TRACKING', 'ON', 'BCAST'],
  ],
  notifications: [
    ['CONFIG', 'SET', 'notify-keyspace-events', 'KEA'],
    ['PSUBSCRIBE', '*'],
  ],
  monitor: [['MONITOR']],
  replica: [],
};

/** Our node and a redis-server, both new, and the listeners to the node's effects. */
class Pair {
  readonly #cluster: Cluster;
  readonly ours: MeasuredServer;
  theirs: MeasuredServer;
  #oracle: Oracle;
  #replica: Oracle | undefined;

  private constructor(cluster: Cluster, oracle: Oracle) {
    this.#cluster = cluster;
    this.#oracle = oracle;
    this.ours = new MeasuredServer(cluster.node(0).running.pid, cluster.node(0).port);
    this.theirs = new MeasuredServer(oracle.pid, oracle.port);
  }

  static async start(): Promise<Pair> {
    const cluster = await Cluster.make({ nodes: 1 });
    await cluster.initAndStart();
    return new Pair(cluster, await Oracle.start());
  }

  /** A redis-server that is busy for long is replaced by an empty one, which the next data go to. */
  async renewTheirs(): Promise<void> {
    await this.#oracle.stop();
    this.#oracle = await Oracle.start();
    this.theirs = new MeasuredServer(this.#oracle.pid, this.#oracle.port);
  }

  /** Of our node. */
  get lastOutput(): string {
    return this.#cluster.node(0).output.slice(-1500);
  }

  async grammar(): Promise<Grammar> {
    const client = await RespClient.connect(this.theirs.port);
    const docs = await client.ask('COMMAND', 'DOCS');
    client.close();
    return grammarOf(docs);
  }

  async prepare(bytes: number, listener: string): Promise<void> {
    const fill = wireOf([['CONFIG', 'SET', 'notify-keyspace-events', ''], ...filling(bytes)]);
    for (const server of [this.ours, this.theirs]) {
      server.forgetListeners();
      const { fault } = await server.cost([fill], FILL_LIMIT_MS);
      if (fault !== undefined) throw new Error(`filling with ${bytes} bytes each: ${fault}\n${this.lastOutput}`);
      if (LISTENERS[listener]!.length > 0) await server.listen(wireOf(LISTENERS[listener]!));
    }
    await this.#replica?.stop();
    this.#replica =
      listener === 'replica'
        ? await Oracle.start('--dir', this.#cluster.dir, '--replicaof', `127.0.0.1 ${this.ours.port}`)
        : undefined;
  }

  async stop(): Promise<void> {
    this.ours.forgetListeners();
    this.theirs.forgetListeners();
    await Promise.all([this.#replica?.stop(), this.#oracle.stop(), this.#cluster.dispose()]);
  }
}

interface Outcome {
  readonly fault: string | undefined;
  /** Our node has to be started again. */
  readonly isBroken: boolean;
}
const FINE: Outcome = { fault: undefined, isBroken: false };

/** ZSCAN in a script returns the whole set, in an order that is the same on every node (docs/compatibility.md). */
const isDearByDesign = ({ form, name }: Call): boolean => form === 'script' && name.toLowerCase() === 'zscan';

/** True of a fault after which a node is gone, or busy for long. */
const breaks = (fault: string | undefined): boolean => fault !== undefined && fault !== 'internal error';

/** Sends a call to both some times, and judges it by all of them. */
async function compare(pair: Pair, { name, commands }: Call, times: number): Promise<Outcome> {
  const wire = [wireOf(commands)];
  const ownMs = ownMsMax(name);
  let ours = 0;
  let theirs = 0;
  for (let i = 0; i < times; i++) {
    const their = await pair.theirs.cost(wire, THEIR_LIMIT_MS);
    if (their.fault !== undefined) {
      await pair.renewTheirs();
      return FINE;
    }
    const our = await pair.ours.cost(wire, Math.max(LIMIT_MS, ownMs));
    if (our.fault !== undefined)
      return { fault: `${our.fault}, redis-server ${their.cpuMs} ms`, isBroken: breaks(our.fault) };
    if (our.cpuMs <= FREE_MS) return FINE;
    ours += our.cpuMs;
    theirs += their.cpuMs;
  }
  if (ours <= TIMES_MAX * theirs || ours <= times * ownMs) return FINE;
  return { fault: `${Math.round(ours / times)} ms, redis-server ${Math.round(theirs / times)} ms`, isBroken: false };
}

/**
 * Looks for faults from COST_SEED on, and keeps those that come again on new data: what a busy machine or an earlier
 * call did is not a call's.
 */
class Hunt {
  readonly faults: string[] = [];
  calls = 0;
  readonly #known = new Set<string>();
  readonly #grammar: Grammar;
  readonly #names: readonly string[];
  #pair: Pair;

  private constructor(pair: Pair, grammar: Grammar) {
    this.#pair = pair;
    this.#grammar = grammar;
    this.#names = callable(grammar);
  }

  static async start(): Promise<Hunt> {
    const pair = await Pair.start();
    return new Hunt(pair, await pair.grammar());
  }

  stop(): Promise<void> {
    return this.#pair.stop();
  }

  /** Makes the calls of some seeds, all of one block, and returns the seed behind them. */
  async group(first: number, isFirst: boolean, endMs: number): Promise<number> {
    const block = new Prng(Math.floor(first / BLOCK));
    const bytes = block.pick(SIZES);
    const listener = block.pick(Object.keys(LISTENERS));
    if (isFirst || first % BLOCK === 0) await this.#pair.prepare(bytes, listener);
    const count = Math.min(GROUP, BLOCK - (first % BLOCK));
    const calls = Array.from({ length: count }, (_, i) =>
      anyCall(this.#names, this.#grammar, bytes, new Prng(first + i, 1)),
    );
    this.calls += count;
    // Where all of them together cost little, each does, and redis-server need not be asked.
    const { cpuMs, fault } = await this.#pair.ours.cost(
      calls.map(({ commands }) => wireOf(commands)),
      LIMIT_MS,
    );
    if (breaks(fault)) await this.#renew(bytes, listener);
    if (fault === undefined && cpuMs <= FREE_MS) return first + count;
    for (const [i, call] of calls.entries()) {
      if (performance.now() > endMs) break;
      await this.#judge(call, first + i, bytes, listener);
    }
    return first + count;
  }

  async #judge(call: Call, seed: number, bytes: number, listener: string): Promise<void> {
    const kind = `${call.name} ${call.how}`;
    if (this.#known.has(kind) || isDearByDesign(call)) return;
    let outcome = await compare(this.#pair, call, 1);
    if (outcome.fault !== undefined) {
      const { isBroken } = outcome;
      if (isBroken) await this.#renew(bytes, listener);
      else await this.#pair.prepare(bytes, listener);
      outcome = await compare(this.#pair, call, isBroken ? 1 : 3);
    }
    if (outcome.isBroken) {
      console.log(this.#pair.lastOutput);
      await this.#renew(bytes, listener);
    }
    if (outcome.fault === undefined) return;
    this.#known.add(kind);
    const fault = `${REPEAT}COST_SEED=${seed} npx vitest run --project e2e test/e2e/cost.test.ts (${bytes} bytes, ${call.how}, ${listener} listening): ${outcome.fault}: ${described(call)}`;
    console.log(fault);
    this.faults.push(fault);
  }

  async #renew(bytes: number, listener: string): Promise<void> {
    await this.#pair.stop();
    this.#pair = await Pair.start();
    await this.#pair.prepare(bytes, listener);
  }
}

test.skipIf(oracleMissing !== undefined)(
  'no call takes twenty times as long as with redis-server',
  async (context) => {
    needs(context, 'procfs');
    console.log(`COST_SEED=${SEED}`);
    const hunt = await Hunt.start();
    const endMs = performance.now() + SECONDS * 1000;
    try {
      for (let seed = SEED; performance.now() < endMs;) seed = await hunt.group(seed, seed === SEED, endMs);
    } finally {
      await hunt.stop();
    }
    console.log(`${hunt.calls} calls`);
    expect(hunt.faults).toEqual([]);
  },
  SECONDS * 1000 + 300_000,
);

/** Returns what is wrong with a command's dearest call, or undefined. */
async function errorOf(server: MeasuredServer, { msMax, fill = [], calls, error }: Worst): Promise<string | undefined> {
  const filled = await server.cost([wireOf([['FLUSHALL'], ...fill])], FILL_LIMIT_MS);
  if ((filled.fault ?? filled.error) !== undefined) return `its data: ${filled.fault ?? filled.error}`;
  const cost = await server.cost([wireOf(calls)], msMax);
  if (COST_SECONDS !== undefined)
    console.log(`${String(calls.at(-2)?.[0] ?? calls[0]![0])}: ${cost.cpuMs} of ${msMax} ms`);
  if (cost.fault !== undefined) return cost.fault;
  // A call that is refused for a typo would measure nothing.
  const isAsMeant = error === undefined ? cost.error === undefined : cost.error?.includes(error) === true;
  if (!isAsMeant) return `answered ${cost.error ?? 'no error'}`;
  return cost.cpuMs > msMax ? `${cost.cpuMs} ms, more than ${msMax}` : undefined;
}

test(
  'the dearest call of each command that redis-server lacks keeps its bound',
  async (context) => {
    needs(context, 'procfs');
    const node = (await startCluster({ nodes: 1 })).node(0);
    const server = new MeasuredServer(node.running.pid, node.port);
    const faults: string[] = [];
    for (const [name, bound] of Object.entries(OWN_BOUNDS)) {
      if (typeof bound === 'string') continue;
      const worst = bound();
      if (worst.isSlow === true && COST_SECONDS === undefined) continue;
      // A first call also pays for the compiler, and for garbage of earlier ones.
      const fault = (await errorOf(server, worst)) && (await errorOf(server, worst));
      if (fault !== undefined) faults.push(`${name}: ${fault}`);
      expect(node.alive, `${faults.join('\n')}\n${node.output.slice(-1500)}`).toBe(true);
    }
    expect(faults).toEqual([]);
  },
  COST_SECONDS === undefined ? 300_000 : 1_200_000,
);
