// Makes one member, often the leader, apply one SET to another key: once, as bad memory would, or at every replay too,
// as a bug would. The cluster must heal without an operator.
//
// Rules, beside those of the other checkers, which hold for all other members:
// - Only the replies of the odd member may be wrong, and only on connections that it had before it dropped out.
// - A member drops out, and has closed those connections, before it applies the entry behind the verdict.
// - The log confirms no wrong digest (checkers/history.ts), and so no snapshot of the wrong state.
// - A member that was right never gives its data up.
import { ENTRY_HEADER_BYTES } from '../../src/base/entry.ts';
import { Prng } from '../../src/base/prng.ts';
import { digestText } from '../../src/engine/machine/machine.ts';
import type { DivergenceStore } from '../../src/server/agreement/divergence-note.ts';
import type { SnapshotHead } from '../../src/snapshots/archive/stored-snapshot.ts';
import { LogTracker } from '../../src/snapshots/snapshotter/log-tracker.ts';
import type { Life, SimNode } from './node.ts';
import type { RunOptions, Simulator } from './simulator.ts';
import { Violation } from './trace.ts';

/** Beginning of a command that sets a register, up to the first letter of its key. */
const SET_OF_REGISTER = Buffer.from('$3\r\nSET\r\n$2\r\nr');
const POLL_MS = 50;
/** Longest time for which the data are saved for a bug report. */
const SAVE_MS = 500;

/**
 * Returns the options without the features that need every member to be right. A poison record may be passed only by
 * the odd member's snapshot, a damaged snapshot by a copy of its data, and a consumer reads changes from any member.
 * Fewer than three members with data have no majority against one, so only five nodes get a witness.
 */
export function withOddMember(options: RunOptions): RunOptions {
  if (options.oddMember !== true) return options;
  const without = { fatalRecords: false, snapshotDamage: false, consumer: false };
  const prng = new Prng(options.seed, 1062);
  const withWitness = { nodes: 5, membership: false, logOnly: { ids: [1 + prng.below(5)], sharesStore: true } };
  const layout = options.nodes === undefined && prng.chance(0.15) ? withWitness : { logOnly: false as const };
  return { snapshots: true, ...layout, ...without, ...options };
}

export class OddMember {
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly enabled: boolean;
  readonly #repeats: boolean;
  /** The odd member, and the entry that it applies differently; 0 until it has met a SET. */
  #odd: { readonly node: SimNode; index: number } | undefined;
  /** Lives whose machines have applied that entry, until another machine takes over. */
  readonly #wrong = new WeakSet<Life>();
  /** Connections whose replies may be wrong, as History names them. */
  readonly #suspects = new Set<string>();
  /** Content of each directory's divergence.json, by its incarnation. */
  readonly #notes = new Map<string, DivergenceStore['note']>();
  readonly counts = {
    'odd leaders': 0,
    'odd followers': 0,
    'members outvoted': 0,
    'healed by a snapshot': 0,
    'healed by a copy': 0,
    'waits for a majority': 0,
    'wrong snapshots refused': 0,
  };

  constructor(sim: Simulator, enabled: boolean) {
    this.#sim = sim;
    this.#prng = new Prng(sim.seed, 1061);
    this.enabled = enabled;
    this.#repeats = this.#prng.chance(0.5);
  }

  start(chaosMs: number): void {
    if (!this.enabled) return;
    const { nodes, scheduler } = this.#sim;
    const prng = this.#prng;
    scheduler.after(500 + prng.unit() * 0.6 * chaosMs, () => {
      const leader = nodes.find(({ life, hasData }) => hasData && life?.engine.isLeader === true);
      const node = (prng.chance(0.4) ? leader : undefined) ?? prng.pick(nodes.filter(({ hasData }) => hasData));
      this.#odd = { node, index: 0 };
    });
    // A run is too short for the checkpoint of each minute.
    const gapMs = prng.pick([300, 1000, 3000]);
    const ask = (): void => {
      if (!this.#sim.workload.stopped || !this.isHealed) this.#askForCheckpoint(this.#sim.checker.lastIndex);
      scheduler.after(2 * gapMs * prng.unit(), ask);
    };
    ask();
  }

  #askForCheckpoint(checkpointBehind: number): void {
    const report = JSON.stringify({ name: 'odd', state: 'starting', fault: '', checkpointBehind });
    for (const life of this.#lives) life.engineThread.post(0, () => life.server.snapshots.report(report));
  }

  get #lives(): Life[] {
    return this.#sim.nodes.flatMap(({ life }) => (life?.serves === true ? life : []));
  }

  /** True if no member is out, and all have the digest that the log gives. */
  get isHealed(): boolean {
    const { history } = this.#sim;
    const isRight = (life: Life): boolean =>
      !this.isWrong(life) || digestText(life.machine.digest()) === history.digest;
    return this.#lives.every((life) => !life.engine.isOut && isRight(life));
  }

  isWrong(life: Life): boolean {
    return this.#wrong.has(life);
  }

  mayBeWrong(origin: string): boolean {
    return this.#suspects.has(origin);
  }

  storeOf({ node, engineThread }: Life): DivergenceStore {
    const { incarnation } = node;
    return {
      note: this.#notes.get(incarnation),
      write: (note) => {
        if (note.staysOut) throw new Violation('odd member', `node ${node.id} counts one fault as two`);
        if (note.outvotedMs > (this.#notes.get(incarnation)?.outvotedMs ?? 0)) this.counts['members outvoted']++;
        this.#notes.set(incarnation, note);
      },
      saveData: (_machine, done) => {
        engineThread.post(this.#prng.unit() * SAVE_MS, done);
        return () => undefined;
      },
    };
  }

  /** Watches a new life's connections and machines. */
  started(life: Life): void {
    if (!this.enabled) return;
    const { engine, machine, server } = life;
    const connected = server.connected.bind(server);
    server.connected = (socket) => {
      connected(socket);
      if (this.isWrong(life) && !engine.isOut) this.#suspect(life);
    };
    const adopt = machine.adopt.bind(machine);
    machine.adopt = (other) => {
      adopt(other);
      this.#wrong.delete(life);
    };
    const setOut = engine.setOut.bind(engine);
    engine.setOut = (isOut) => {
      setOut(isOut);
      if (machine.divergence?.kind === 'undecided') this.counts['waits for a majority']++;
    };
  }

  #suspect(life: Life): void {
    for (const { id, closing } of life.server.sessions.values()) if (!closing) this.#suspects.add(originOf(life, id));
  }

  /** Returns the entry as this life applies it. */
  entryFor(life: Life, entry: Uint8Array, index: number): Uint8Array {
    if (life.machine.divergence !== undefined) this.#checkIsOut(life);
    const odd = this.#odd;
    if (odd?.node !== life.node) return entry;
    if (odd.index === 0 ? this.#sim.workload.stopped : odd.index !== index || !this.#repeats) return entry;
    const at = Buffer.from(entry).indexOf(SET_OF_REGISTER, ENTRY_HEADER_BYTES);
    if (at < 0) return entry;
    if (odd.index === 0) this.counts[life.engine.isLeader ? 'odd leaders' : 'odd followers']++;
    odd.index = index;
    this.#sim.note(`node ${life.node.id} applies entry ${index} differently`);
    this.#wrong.add(life);
    if (!life.engine.isOut) this.#suspect(life);
    const other = Uint8Array.from(entry);
    other[at + SET_OF_REGISTER.length - 1] = 'R'.charCodeAt(0);
    return other;
  }

  #checkIsOut(life: Life): void {
    const open = Array.from(life.server.sessions.values()).filter(({ closing }) => !closing);
    if (!life.engine.isOut || open.some(({ id }) => this.mayBeWrong(originOf(life, id))))
      throw new Violation('odd member', `node ${life.node.id} applies on, and has not dropped out`);
  }

  /** Called when a member gives its data up. */
  replaces(life: Life): void {
    if (!this.isWrong(life)) throw new Violation('odd member', `node ${life.node.id} gives up data that are right`);
  }

  /** Calls `done` with whether the log confirms a snapshot, as the snapshotter reads it there. */
  confirms({ index, digest }: SnapshotHead, done: (isConfirmed: boolean) => void): void {
    const { live } = this.#sim.snapshots;
    const tracker = new LogTracker();
    tracker.place = { index, term: 0, timeMs: 0 };
    const poll = (): void => {
      while (tracker.checkpoint === undefined && tracker.place.index < live.lastIndex)
        tracker.take(live.entryAt(tracker.place.index + 1), 'the archive');
      const { checkpoint } = tracker;
      if (checkpoint !== undefined) return done(checkpoint.previous === index && checkpoint.digest === digest);
      this.#askForCheckpoint(index);
      this.#sim.scheduler.after(POLL_MS, poll);
    };
    poll();
  }
}

const originOf = ({ node, boot }: Life, session: number): string => `${node.id}:${boot}:${session}`;
