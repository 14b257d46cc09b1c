// Random groups of 1 to 5 under loss, duplication, reordering, partitions, slow disks, crashes that lose what was not
// persisted, transfers, changed timeouts, logs that are cut at random, so that followers far behind start from
// snapshots, and members that come, vote and go, any number of them in one change. Removed nodes go on running, and
// must disturb nothing.
// After every step what Raft promises is checked (thesis figure 3.2), and at the end, with the network whole and
// everybody up, progress. A failure prints its seed; seeds that once failed run first.
// Tier: quick
import { describe, expect, test } from 'vitest';
import { assert, must } from '../../../src/base/assert.ts';
import { decodeConfiguration, type ConfigurationAt } from '../../../src/base/configuration.ts';
import { Prng } from '../../../src/base/prng.ts';
import { quorumOf } from '../../../src/log/raft/membership.ts';
import { quorumHas } from '../../../src/log/raft/quorum.ts';
import type { Entry, Message, Ready, SnapshotOffer } from '../../../src/log/raft/types.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MEMBERSHIP_BUGS } from './membership-bugs.ts';
import { addressOf, type NodeConfig, SimNode, startOf, textEntry } from './sim-node.ts';

const RUNS = Number(process.env['RAFT_RUNS'] ?? 400);
const STEPS = 3_000;
const ELECTION_TICKS = [3, 6, 10];
const TICK_MS = 100;
/** Nodes that there ever are in a group. */
const NODES_MAX = 8;
const FAILED_ONCE: readonly number[] = [2431167026, 2334073586];
/** About one seed in a thousand finds the rarest bug. The search begins shortly before a seed that does. */
const BUG_SEED_FIRST = 1190;
const BUG_SEEDS_MAX = 5000;

interface Read {
  readonly node: number;
  /** Highest index that any node knew committed when the read was asked. */
  readonly commitMin: number;
}

class World {
  readonly prng: Prng;
  readonly nodes: SimNode[] = [];
  readonly #network: Message[] = [];
  readonly #cut = new Set<string>();
  readonly #nextTickMs = new Map<number, number>();
  /** Disks that end no write for now. */
  readonly #stalled = new Set<number>();
  /** term → leader: election safety. */
  readonly #leaders = new Map<number, number>();
  /** What was committed, by index: state machine safety and leader completeness. */
  readonly committed: Entry[] = [];
  readonly #reads = new Map<number, Read>();
  #nextRead = 1;
  #proposed = 0;
  #nowMs = 0;
  loss = 0;
  readsServed = 0;
  resets = 0;
  changes = 0;
  published = 0;
  readonly #cuts: boolean;
  /** True if each restart draws the node's election timeout anew. */
  readonly #mixesTimeouts: boolean;
  /** Of a step in a hundred thousand: how often the members change. */
  readonly #changeChance: number;
  readonly #voters: readonly number[];
  readonly #sees: 'handed-over' | 'durable';
  readonly #config: (id: number) => NodeConfig;

  constructor(seed: number) {
    this.prng = new Prng(seed);
    this.#changeChance = this.prng.pick([0, 0.01, 0.03]);
    const voters = Array.from(
      { length: this.#changeChance === 0 ? this.prng.pick([3, 3, 5]) : this.prng.pick([1, 2, 3, 3, 5]) },
      (_, at) => at + 1,
    );
    this.#voters = voters;
    const readConsistency = this.prng.pick(['lease', 'quorum'] as const);
    this.#sees = this.prng.pick(['handed-over', 'durable'] as const);
    const appendBytesMax = this.prng.pick([60, 200, 1 << 20]);
    const electionTicks = this.prng.pick(ELECTION_TICKS);
    this.#mixesTimeouts = this.prng.chance(0.5);
    const inflightMessagesMax = this.prng.pick([1, 3, 256]);
    const holdsCommit = this.prng.chance(0.5);
    this.#cuts = this.prng.chance(0.7);
    this.#config = (id) => ({
      id,
      configurations: startOf(id, voters),
      electionTicks,
      heartbeatTicks: 1,
      tickMs: TICK_MS,
      leaseDriftMs: 1,
      appendBytesMax,
      inflightBytesMax: 1 << 20,
      inflightMessagesMax,
      uncommittedBytesMax: 5_000,
      unsyncedBytesMax: 2_000,
      readConsistency,
      holdsCommit,
      // Often the shortest timeout, which is where leases and promises meet. (Never so for the origin of read numbers:
      // seed 1724298681 showed a stale read where two lives of a node had the same.)
      random: (bound: number) => (bound <= electionTicks && this.prng.chance(0.5) ? 0 : this.prng.below(bound)),
    });
    for (const id of voters) this.#addNode(id);
  }

  #addNode(id: number): void {
    const node = new SimNode(this.#config(id), this.#sees);
    node.configurationAt = (index) => this.#configurationAt(index);
    this.nodes.push(node);
    this.#nextTickMs.set(id, this.#nowMs + this.prng.below(TICK_MS));
  }

  /** The newest configuration that was committed up to there; undefined for that of the beginning. */
  #configurationAt(upTo: number): ConfigurationAt | undefined {
    for (let index = Math.min(upTo, this.committed.length); index > 0; index--) {
      const { kind, bytes } = must(this.committed[index - 1]);
      const configuration = decodeConfiguration(kind, bytes);
      if (configuration !== undefined) return { index, configuration };
    }
    return undefined;
  }

  /** The members of the group as it was last committed. */
  get members(): SimNode[] {
    const { voters, outgoing, learners } = (
      this.#configurationAt(this.committed.length) ?? must(startOf(1, this.#voters)[0])
    ).configuration;
    const ids = new Set([...voters, ...outgoing, ...learners]);
    return this.nodes.filter((node) => ids.has(node.id));
  }

  /** Any of the members, and perhaps a new one, are to vote or to learn. */
  #change(node: SimNode): void {
    if (!node.up || node.raft.role !== 'leader') return;
    const { prng } = this;
    const { members, lastId, voters: before } = node.raft.configuration;
    const added = lastId < NODES_MAX && prng.chance(0.4) ? addressOf(lastId + 1) : undefined;
    const ids = prng.shuffle([...members.map(({ id }) => id), ...(added === undefined ? [] : [added.id])]);
    const kept = ids.filter(() => prng.chance(lastId === NODES_MAX ? 0.95 : 0.8));
    const voters = kept.filter(() => prng.chance(0.8));
    if (voters.length === 0) return;
    // Nobody goes back to learning.
    const learners = kept.filter((id) => !voters.includes(id) && !before.includes(id));
    const result = node.raft.proposeChange(
      { voters, learners, ...(added === undefined || !kept.includes(added.id) ? {} : { added }) },
      this.#nowMs,
    );
    if (!result.ok) return;
    this.changes++;
    if (added !== undefined && kept.includes(added.id) && this.nodes.length < added.id) this.#addNode(added.id);
  }

  step(): void {
    const { prng } = this;
    const leader = this.nodes.find((candidate) => candidate.up && candidate.raft.role === 'leader');
    const node = leader !== undefined && prng.chance(0.4) ? leader : prng.pick(this.nodes);
    if (prng.chance(this.#changeChance)) this.#change(node);
    const dice = prng.below(1000);
    if (dice < 250) this.passTime(prng.chance(0.1) ? prng.between(50, 500) : prng.between(1, 40));
    else if (dice < 650) this.deliverSome(prng.between(1, 8));
    else if (dice < 800) this.persistSome();
    else if (dice < 880) this.propose(node);
    else if (dice < 920) this.read(node);
    else if (dice < 940) this.#snapshots(node);
    else this.#fault(node, prng.below(60));
    this.settle();
  }

  #fault(node: SimNode, dice: number): void {
    const { prng } = this;
    if (dice < 8) {
      this.#crash(node);
      if (prng.chance(0.6)) this.#restart(node);
    } else if (dice < 20) this.#restartOne();
    else if (dice < 25) this.#partition();
    else if (dice < 31) this.#cut.clear();
    else if (dice < 35) node.raft.transferLeadership(prng.pick(this.nodes).id);
    else if (dice < 38) this.loss = prng.pick([0, 0, 0.05, 0.3]);
    else if (dice < 43) this.#stalled.add(node.id);
    else if (dice < 48) this.#stalled.clear();
    else if (node.up) node.raft.campaign();
  }

  /** A snapshot is published, the log is cut, or what a node restores comes to an end. */
  #snapshots(node: SimNode): void {
    if (!node.up) return;
    const { prng } = this;
    if (node.restoring !== undefined) {
      node.endRestore(prng.chance(0.7));
      return;
    }
    const { commit, persistedIndex } = node.raft.status();
    if (commit > this.published && node.raft.role === 'leader')
      this.published = prng.between(this.published + 1, commit);
    const offer = this.#offer();
    if (offer === undefined) return;
    if (offer.index <= commit) {
      node.raft.offerSnapshot(offer);
      const to = Math.min(offer.index, persistedIndex);
      if (this.#cuts && to > baseOf(node) && node.disk.holds(to, must(node.raft.entryTerm(to))))
        node.disk.compact(prng.between(baseOf(node) + 1, to));
    } else if (prng.chance(0.1)) node.raft.restored({ ...offer, timeMs: 0 }, this.#configurationAt(offer.index));
  }

  #offer(): SnapshotOffer | undefined {
    if (this.published === 0) return undefined;
    const { term } = must(this.committed[this.published - 1]);
    return { index: this.published, term, reference: Buffer.from(`s${this.published}`) };
  }

  passTime(ms: number): void {
    const until = this.#nowMs + ms;
    for (;;) {
      const due = this.nodes.filter((node) => node.up && must(this.#nextTickMs.get(node.id)) <= until);
      const next = due.sort((a, b) => must(this.#nextTickMs.get(a.id)) - must(this.#nextTickMs.get(b.id)))[0];
      if (next === undefined) break;
      this.#nowMs = Math.max(this.#nowMs, must(this.#nextTickMs.get(next.id)));
      next.raft.tick(this.#nowMs);
      if (next.raft.holdsCommit && this.prng.chance(0.5)) next.raft.sendCommit(this.prng.pick([0, 0, 1, 2]));
      this.#nextTickMs.set(next.id, this.#nowMs + TICK_MS + this.prng.pick([0, 0, 0, 3, 20]));
      this.settle();
    }
    this.#nowMs = until;
  }

  /** Any message, not the oldest; now and then it stays in the network and comes again. */
  deliverSome(count: number): void {
    for (let left = count; left > 0 && this.#network.length > 0; left--) {
      const at = this.prng.chance(0.8) ? 0 : this.prng.below(this.#network.length);
      const message = must(this.#network[at]);
      if (!this.prng.chance(this.loss / 4)) this.#network.splice(at, 1);
      if (this.#cut.has(`${message.from}->${message.to}`) || this.prng.chance(this.loss)) continue;
      const node = must(this.nodes[message.to - 1]);
      if (node.up) node.raft.step(message, this.#nowMs);
      this.settle();
    }
  }

  persistSome(): void {
    for (const node of this.nodes) {
      if (!node.up || this.#stalled.has(node.id)) continue;
      for (let left = this.prng.between(0, 3); left > 0; left--) this.#persistNext(node);
      this.settle();
    }
  }

  #persistNext(node: SimNode): void {
    for (const message of node.persistNext()?.messages ?? []) {
      if (message.to === node.id) node.raft.step(message, this.#nowMs);
      else this.#network.push(message);
    }
  }

  propose(node: SimNode): void {
    if (!node.up) return;
    const result = node.raft.propose(textEntry(`p${this.#proposed++}`), this.#nowMs);
    if (result.ok)
      assert(
        node.raft.lastIndex === result.index && node.raft.term === result.term,
        'a proposal is at the end of the log',
      );
  }

  read(node: SimNode): void {
    if (!node.up) return;
    const context = this.#nextRead++;
    this.#reads.set(context, { node: node.id, commitMin: this.committed.length });
    node.raft.readIndex(context, this.#nowMs);
  }

  #crash(node: SimNode): void {
    node.crash();
    for (const [context, read] of this.#reads) if (read.node === node.id) this.#reads.delete(context);
  }

  #restart(node: SimNode): void {
    node.restart(this.#mixesTimeouts ? { electionTicks: this.prng.pick(ELECTION_TICKS) } : {});
    this.#nextTickMs.set(node.id, this.#nowMs + this.prng.below(TICK_MS));
  }

  #restartOne(): void {
    const node = this.nodes.find((candidate) => !candidate.up);
    if (node !== undefined) this.#restart(node);
  }

  #partition(): void {
    const side = new Set(this.nodes.filter(() => this.prng.chance(0.4)).map((node) => node.id));
    const oneWay = this.prng.chance(0.3);
    for (const a of this.nodes) {
      for (const b of this.nodes) {
        if (side.has(a.id) !== side.has(b.id) && !(oneWay && side.has(a.id))) this.#cut.add(`${a.id}->${b.id}`);
      }
    }
  }

  settle(): void {
    for (const node of this.nodes) {
      while (node.up && node.raft.hasReady()) {
        const ready = node.take();
        this.#network.push(...ready.messages);
        this.#check(node, ready);
      }
    }
    this.#checkLeases();
    if (this.#network.length > 2_000) this.#network.splice(0, this.#network.length - 1_000);
  }

  #check(node: SimNode, ready: Ready): void {
    assert(
      ready.forgetful === undefined,
      `node ${node.id} takes ${ready.forgetful?.join()} for one that has lost what it acknowledged`,
    );
    if (node.raft.role === 'leader') {
      const known = this.#leaders.get(node.raft.term);
      assert(
        known === undefined || known === node.id,
        `nodes ${known} and ${node.id} both lead term ${node.raft.term}`,
      );
      if (known === undefined) this.#checkCompleteness(node);
      this.#leaders.set(node.raft.term, node.id);
    }
    for (let index = node.raft.commit; index > baseOf(node); index--) {
      const entry = must(node.raft.entries(index, index, 0)[0]);
      const known = this.committed[index - 1];
      if (known === undefined) continue;
      assert(
        same(known, entry),
        `node ${node.id} has committed ${entry.index}/${entry.term}, others ${known.index}/${known.term}`,
      );
      if (index < node.raft.commit - 5) break; // the rest was checked before
    }
    const { reset } = ready;
    if (reset !== undefined) {
      assert(
        this.committed[reset.index - 1]?.term === reset.term,
        `node ${node.id} starts behind ${reset.index}/${reset.term}, which is not committed`,
      );
      this.resets++;
    }
    for (let index = this.committed.length + 1; index <= node.raft.commit; index++) {
      this.committed.push(must(node.raft.entries(index, index, 0)[0]));
      this.#checkDurable(node, index);
    }
    for (const state of ready.readStates) {
      const read = must(this.#reads.get(state.context), `read ${state.context} is answered once`);
      assert(
        state.index >= read.commitMin,
        `read at ${state.index}, but ${read.commitMin} was committed before it was asked`,
      );
      this.#reads.delete(state.context);
      this.readsServed++;
    }
    for (const context of ready.readFailures) assert(this.#reads.delete(context), `read ${context} is failed once`);
  }

  /** Leader completeness: whoever is elected has everything that was ever committed. */
  #checkCompleteness(node: SimNode): void {
    for (const entry of this.committed) {
      if (entry.index < baseOf(node)) continue;
      assert(
        node.raft.entryTerm(entry.index) === entry.term,
        `leader ${node.id} of term ${node.raft.term} lacks ${entry.index}/${entry.term}`,
      );
    }
  }

  /**
   * Committed is on a majority of the disks of voters, by the configuration of who knows first, which is the leader.
   */
  #checkDurable(leader: SimNode, index: number): void {
    const entry = must(this.committed[index - 1]);
    const holders = this.nodes.filter((node) => node.disk.holds(index, entry.term)).map((node) => node.id);
    const quorum = quorumOf(leader.raft.configuration);
    assert(
      quorumHas(quorum, (id) => holders.includes(id)),
      `entry ${index} is committed and on the disks of ${holders.join()} with quorum ${JSON.stringify(quorum)}`,
    );
  }

  /** Nobody but the latest leader holds a lease, and it knows all that is committed. */
  #checkLeases(): void {
    const newest = Math.max(0, ...this.#leaders.keys());
    for (const node of this.nodes) {
      if (!node.up || node.raft.leaseUntilMs() <= this.#nowMs) continue;
      assert(
        node.raft.term === newest,
        `node ${node.id} holds a lease in term ${node.raft.term}, but ${newest} has a leader`,
      );
      assert(node.raft.commit >= this.committed.length, `node ${node.id} holds a lease and lacks commits`);
    }
  }

  /** Log matching: logs that agree on index and term agree on everything before. */
  checkLogs(): void {
    for (const a of this.nodes) {
      for (const b of this.nodes) {
        if (!a.up || !b.up || a.id >= b.id) continue;
        let agree = false;
        for (
          let index = Math.min(a.raft.lastIndex, b.raft.lastIndex);
          index > Math.max(baseOf(a), baseOf(b));
          index--
        ) {
          const equal = a.raft.entryTerm(index) === b.raft.entryTerm(index);
          assert(equal || !agree, `logs of ${a.id} and ${b.id} part at ${index} and meet again`);
          if (!equal) continue;
          agree = true;
          const [mine, others] = [must(a.raft.entries(index, index, 0)[0]), must(b.raft.entries(index, index, 0)[0])];
          assert(same(mine, others), `logs of ${a.id} and ${b.id} differ at ${index}`);
        }
      }
    }
  }

  /** Everything works again: a proposal of now must get through to everyone. */
  heal(): void {
    this.#cut.clear();
    this.#stalled.clear();
    this.loss = 0;
    for (const node of this.nodes) if (!node.up) this.#restart(node);
  }

  progress(): void {
    this.heal();
    const target = this.committed.length;
    for (let round = 0; round < 3_000; round++) {
      this.passTime(20);
      this.deliverSome(200);
      this.persistSome();
      if (round % 10 === 0) for (const node of this.nodes) this.propose(node);
      for (const node of this.nodes) {
        node.endRestore(true);
        const offer = this.#offer();
        if (offer === undefined) continue;
        if (offer.index <= node.raft.commit) node.raft.offerSnapshot(offer);
        // A leader whose log is cut for its followers, back from a crash that knows less to be committed than is
        // published: as a driver does whose log begins behind a snapshot, it finds the newest by itself.
        else if (node.raft.role === 'leader' && baseOf(node) > 0)
          node.raft.restored({ ...offer, timeMs: 0 }, this.#configurationAt(offer.index));
      }
      this.settle();
      const least = Math.min(...this.members.map((node) => node.raft.commit));
      if (least > target + 3 && this.#leaders.size > 0) {
        this.#checkReadsEnd();
        return;
      }
    }
    const states = this.nodes.map((node) => JSON.stringify(node.raft.status()));
    assert(false, `no progress beyond ${target} after healing:\n${states.join('\n')}`);
  }

  /** Every read ends, one way or the other. */
  #checkReadsEnd(): void {
    for (let round = 0; round < 300 && this.#reads.size > 0; round++) {
      this.passTime(20);
      this.deliverSome(200);
      this.persistSome();
    }
    assert(this.#reads.size === 0, `${this.#reads.size} reads were never answered`);
  }
}

/** Where its log begins, as the core knows it: its disk may not show that yet. */
function baseOf(node: SimNode): number {
  let index = node.disk.base.index;
  while (node.raft.entryTerm(index) === undefined) index++;
  return index;
}

function same(a: Entry, b: Entry): boolean {
  return a.term === b.term && Buffer.compare(a.bytes, b.bytes) === 0;
}

function runSeed(seed: number): World {
  const world = new World(seed);
  try {
    for (let step = 0; step < STEPS; step++) {
      world.step();
      if (step % 100 === 0) world.checkLogs();
    }
    world.progress();
    world.checkLogs();
  } catch (error) {
    throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : String(error)}`, { cause: error });
  }
  return world;
}

describe('random groups', () => {
  test.each(FAILED_ONCE)('seed %d', (seed) => {
    runSeed(seed);
  });

  test('hold every promise of figure 3.2 and go on when healed', { timeout: 300_000 + 100 * RUNS }, () => {
    let runs = 0;
    let committed = 0;
    let reads = 0;
    let resets = 0;
    let changes = 0;
    while (runs < RUNS) {
      const world = runSeed(freshSeed());
      runs++;
      committed += world.committed.length;
      reads += world.readsServed;
      resets += world.resets;
      changes += world.changes;
    }
    // A group that commits and reads next to nothing would keep every promise.
    assert(committed > runs * 20, `${committed} entries were committed in ${runs} runs`);
    assert(reads > runs * 5, `${reads} reads were served in ${runs} runs`);
    assert(resets > runs / 4, `${resets} logs began behind a snapshot in ${runs} runs`);
    assert(changes > runs, `members changed ${changes} times in ${runs} runs`);
    console.info(
      `raft random: ${runs} runs, ${committed} entries committed, ${reads} reads served, ${resets} starts from snapshots, ${changes} changes of members`,
    );
  });
});

describe('seeded bugs are found', () => {
  test.each(MEMBERSHIP_BUGS.map(({ name, breaks }) => [name, breaks] as const))('%s', (_name, breaks) => {
    const recover = breaks();
    try {
      const found = (): boolean => {
        for (let seed = BUG_SEED_FIRST; seed < BUG_SEED_FIRST + BUG_SEEDS_MAX; seed++) {
          try {
            runSeed(seed);
          } catch {
            return true;
          }
        }
        return false;
      };
      expect(found()).toBe(true);
    } finally {
      recover();
    }
  });
});
