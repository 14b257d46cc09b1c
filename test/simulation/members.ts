// Simulates an operator who changes the members: asks the leader to add or remove nodes, creates the nodes that were
// added, and restarts removed nodes to check that they stop.
//
// A member that lost its disk needs a majority of the others to rejoin, so runs that lose disks keep at least three
// voters.
import { decodeConfiguration, type Configuration } from '../../src/base/configuration.ts';
import { entryKind } from '../../src/base/entry.ts';
import type { MemberChange } from '../../src/base/interfaces/link.ts';
import type { Prng } from '../../src/base/prng.ts';
import { initialConfiguration } from '../../src/log/raft/membership.ts';
import type { Life, SimNode } from './node.ts';
import type { RunOptions, Simulator } from './simulator.ts';

const VOTERS_MIN = 3;
const VOTERS_MAX = 5;
/** Maximum number of nodes ever created in a run. */
const NODES_MAX = 12;
const PORTS = { peerPort: 16379, clientPort: 6379 };

export class MemberWork {
  readonly #sim: Simulator;
  readonly #prng: Prng;
  readonly enabled: boolean;
  readonly #gapMs: number;
  readonly #hasty: boolean;
  readonly #votersMin: number;
  readonly #first: Configuration;
  /** The newest committed configuration. */
  configuration: Configuration;
  active = true;
  #named = 0;
  readonly #hosts = new Map<number, string>();
  /** Lives with an unanswered request. */
  readonly #asked = new Set<Life>();
  readonly counts = {
    'adds asked': 0,
    'removals asked': 0,
    'changes done': 0,
    configurations: 0,
    'nodes added': 0,
    'nodes stopped': 0,
  };

  constructor(
    sim: Simulator,
    prng: Prng,
    first: readonly number[],
    enabled: boolean,
    hasty: RunOptions['hastyMembers'],
  ) {
    this.#sim = sim;
    this.#prng = prng;
    this.enabled = enabled;
    this.#gapMs = hasty?.gapMs ?? 300 + prng.unit() * 1500;
    this.#hasty = hasty !== undefined;
    this.#votersMin = hasty?.votersMin ?? VOTERS_MIN;
    const members = first.map((id) => ({ id, name: `n${id}`, host: this.#hostNamed(`host${id}`), ...PORTS }));
    for (const { id, host } of members) this.#hosts.set(id, host);
    this.#first = initialConfiguration(members);
    this.configuration = this.#first;
  }

  #hostNamed(name: string): string {
    const domain = this.#sim.part?.domain;
    return domain === undefined ? name : `${name}.${domain}`;
  }

  /** Returns the host of a node that is or was a member. */
  hostOf(id: number): string | undefined {
    return this.#hosts.get(id);
  }

  /** The configuration that the cluster started with. */
  get first(): Configuration {
    return this.#first;
  }

  isMember(id: number): boolean {
    return this.configuration.members.some((member) => member.id === id);
  }

  /** True if no change is in progress and there is no learner. */
  get settled(): boolean {
    const waits = !this.#hasty && [...this.#asked].some((life) => life.node.life === life && !life.stopping);
    const { outgoing, learners, members } = this.configuration;
    const pending = this.#sim.nodes.some(({ id, life }) => {
      const status = life?.consensus.raft.status();
      return (
        status !== undefined && members.some((member) => member.id === id) && status.configurationIndex > status.commit
      );
    });
    return !waits && !pending && outgoing.length === 0 && learners.length === 0;
  }

  /** Returns the delay between a member's addition to the log and the start of its node. */
  delayMs(): number {
    return this.#prng.unit() * 500;
  }

  committed(entry: Uint8Array): void {
    const configuration = decodeConfiguration(entryKind(entry), entry);
    if (configuration === undefined) return;
    this.counts.configurations++;
    this.configuration = configuration;
    for (const { id, host } of configuration.members) {
      this.#hosts.set(id, host);
      if (this.#sim.nodes.some((node) => node.id === id)) continue;
      this.counts['nodes added']++;
      this.#sim.addNode(id, configuration.members);
    }
  }

  start(): void {
    if (!this.enabled) return;
    this.#sim.scheduler.after(this.#gapMs * 2 * this.#prng.unit(), () => {
      if (this.active) this.#ask();
      this.start();
    });
  }

  #ask(): void {
    const prng = this.#prng;
    const lives = this.#sim.nodes.flatMap(({ life }) => (life?.serves === true ? [life] : []));
    const leader = lives.find((life) => life.cell.current.selfIsLeader) ?? lives[0];
    if (leader === undefined) return;
    const { voters, members } = this.configuration;
    const mayAdd = voters.length < VOTERS_MAX && this.#sim.nodes.length < NODES_MAX;
    if (mayAdd && (voters.length <= this.#votersMin || prng.chance(0.5))) {
      const name = `m${++this.#named}`;
      this.counts['adds asked']++;
      this.#change(leader, { kind: 'add', name, host: this.#hostNamed(name), ...PORTS });
    } else if (voters.length > this.#votersMin) {
      const member = prng.chance(0.3) ? members.find(({ id }) => id === leader.node.id) : prng.pick([...members]);
      if (member === undefined || !this.#sim.witnesses.mayRemove(member.id) || this.#sim.fatal.isNeeded(member.id))
        return;
      this.counts['removals asked']++;
      this.#change(leader, { kind: 'remove', name: member.name, isForced: true });
    }
  }

  #change(leader: Life, change: Exclude<MemberChange, { kind: 'resize' }>): void {
    this.#sim.note(`node ${leader.node.id} is asked to ${change.kind} ${change.name}`);
    if (this.#asked.has(leader) && !this.#hasty) return;
    this.#asked.add(leader);
    leader.engineThread.post(0, () => {
      leader.engine.requests.changeMembers(change, (error) => {
        this.#asked.delete(leader);
        this.#sim.note(`${change.kind} ${change.name}: ${error ?? 'done'}`);
        if (error === undefined) this.counts['changes done']++;
      });
    });
  }

  /** Called when a node stops by itself. Returns false if it had no reason to. */
  stopped(node: SimNode): boolean {
    this.counts['nodes stopped']++;
    return this.enabled && !this.isMember(node.id) && node.id <= this.configuration.lastId;
  }
}
