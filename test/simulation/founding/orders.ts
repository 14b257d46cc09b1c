// Plays the operator of a disaster: orders that a cluster is replaced from a moment or from a survivor, and takes the
// order back at any moment, or leaves it set for ever. Checks the orders' own rules:
//   unordered   a cluster is replaced only if every founder has answered under that very order
//   unentitled  it is replaced only if a founder has had its directory, or its id in replaces-cluster
//   order twice an order begins at most one cluster that serves, if there is a store
//   given up    a node sets a directory aside for another cluster only if its own was named by an order
//   wrong past  a moment that the named cluster's archive covers is restored from that archive
//   overlooked  a node that was shown the record of a successor with an archive serves only if its own leader answers
import type { StoredCluster } from '../../../src/base/cluster-record.ts';
import type { Founding } from '../../../src/base/inquiry.ts';
import type { Moment } from '../../../src/base/moment.ts';
import type { Prng } from '../../../src/base/prng.ts';
import type { RecoveryOrder } from '../../../src/base/recovery-order.ts';
import { Violation } from '../trace.ts';
import type { FoundingSimulator } from './founding-simulator.ts';
import type { Pod, Process } from './pod.ts';
import { logTimeOf } from './store.ts';

/** Names an archived entry by its index, or every second one by its time. */
const momentOf = (cluster: StoredCluster, index: number): Moment =>
  index % 2 === 0 ? { kind: 'index', index } : { kind: 'time', timeMs: logTimeOf(cluster, index) };

export class Orders {
  /** Setting of the processes that start from now on. */
  current: RecoveryOrder | undefined;
  /** Setting replaces-cluster of those processes. */
  replaced: readonly string[] = [];
  readonly counts = {
    orders: 0,
    'orders called off': 0,
    'moments restored': 0,
    'survivors continued': 0,
    'successors learned': 0,
    'successors awaited': 0,
  };
  readonly #sim: FoundingSimulator;
  readonly #prng: Prng;
  /** Incarnations with the ids that their orders have named, as "incarnation id". */
  readonly #consents = new Set<string>();
  /** Incarnations with the ids that they were entitled to replace, in the same form. */
  readonly #rights = new Set<string>();
  readonly #named = new Set<string>();
  /** Successor that has served, by the id of the cluster that it has replaced. */
  readonly #successors = new Map<string, string>();

  constructor(sim: FoundingSimulator, prng: Prng) {
    this.#sim = sim;
    this.#prng = prng;
  }

  /** Gives an order about the cluster of a pod. Often most volumes are lost first, and all pods restart together. */
  strike(pod: Pod): void {
    const [{ present }, prng] = [this.#sim, this.#prng];
    if (pod.directory === undefined || !pod.hasData) return;
    this.give(pod);
    if (prng.chance(0.5)) for (const other of present) if (other !== pod && prng.chance(0.8)) other.wipe();
    if (prng.chance(0.7)) for (const each of present) each.kill();
  }

  /** Orders that the pod's cluster goes back to a moment, or on from that pod. */
  give(pod: Pod): RecoveryOrder {
    const [sim, prng] = [this.#sim, this.#prng];
    const { clusterId } = pod.directory!;
    const stored = sim.store?.clusters.get(clusterId);
    const order: Omit<RecoveryOrder, 'text' | 'ignoresCheckpoints'> =
      stored?.isRestorable === true && prng.chance(0.5)
        ? { clusterId, survivor: undefined, moment: momentOf(stored, 1 + prng.below(stored.lastIndex)) }
        : { clusterId, survivor: pod.address.name, moment: undefined };
    this.current = { ...order, ignoresCheckpoints: false, text: JSON.stringify(order) };
    this.replaced = this.counts.orders % 2 === 0 ? [] : [clusterId];
    sim.trace(`--- ${this.current.text}`);
    this.counts.orders++;
    this.#named.add(clusterId);
    return this.current;
  }

  /** Records an order that was given on other machines. */
  givenElsewhere(clusterId: string): void {
    this.#named.add(clusterId);
  }

  takeBack(): void {
    if (this.current === undefined) return;
    if (!this.#successors.has(this.current.clusterId)) this.counts['orders called off']++;
    this.current = undefined;
    if (this.#prng.chance(0.5)) for (const each of this.#sim.present) each.kill();
  }

  /** Returns true for a cluster that an order has named or begun. Directories of both may exist for a while. */
  concerns(clusterId: string): boolean {
    return this.#named.has(clusterId) || this.#sim.ledger.clusters.get(clusterId)?.founding.replaces !== undefined;
  }

  /** Called when a pod begins to answer as empty. */
  waits(incarnation: string, { order, replaced }: Process, formerId: string | undefined): void {
    for (const id of [...replaced, formerId]) this.#rights.add(`${incarnation} ${id}`);
    this.#consents.add(`${incarnation} ${order?.clusterId}`);
    if (formerId === undefined) return;
    if (!this.#named.has(formerId)) throw new Violation('given up', `no order has named ${formerId}`);
    if (formerId !== order?.clusterId) this.counts['successors learned']++;
  }

  /** Called when a node begins to serve without its leader's answer, after the store has shown it a successor. */
  servesBeside(clusterId: string, successor: string): void {
    // An operator may have emptied the store meanwhile.
    const stored = this.#sim.store?.clusters.get(successor);
    if (stored?.hasData === true && stored.isDisowned !== true)
      throw new Violation(
        'overlooked',
        `a node of ${clusterId} serves, although it has read the record of ${successor}`,
      );
  }

  founded({ replaces, founders, backup }: Founding): void {
    if (replaces !== undefined && backup?.clusterId !== replaces)
      throw new Violation('wrong past', `a moment of ${replaces} is restored from ${backup?.clusterId}`);
    const lacking = founders.find(({ incarnation }) => !this.#consents.has(`${incarnation} ${replaces}`));
    if (replaces !== undefined && lacking !== undefined)
      throw new Violation('unordered', `${replaces} is replaced, although ${lacking.name} never had that order`);
    if (replaces !== undefined && !founders.some(({ incarnation }) => this.#rights.has(`${incarnation} ${replaces}`)))
      throw new Violation('unentitled', `${replaces} is replaced by founders that have no directory of it`);
  }

  /** Called with each write that a cluster acknowledges. */
  served({ clusterId, replaces, isFromSurvivor }: Founding): void {
    const earlier = replaces === undefined ? clusterId : this.#successors.get(replaces);
    if (earlier === clusterId) return;
    // A cluster that has gone on after its successor is a revival, and may be replaced again.
    if (earlier !== undefined && this.#sim.store?.clusters.has(earlier) === true && !this.#sim.ledger.hasRevival)
      throw new Violation('order twice', `${clusterId} replaces ${replaces}, as ${earlier} has done`);
    this.#successors.set(replaces!, clusterId);
    this.counts[isFromSurvivor === true ? 'survivors continued' : 'moments restored']++;
  }

  /** True while the order waits for nothing but the nodes: its data are there, and no founding has used it. */
  get isFeasible(): boolean {
    const { current } = this;
    const { present, store, ledger } = this.#sim;
    if (current === undefined) return false;
    const { clusterId, survivor } = current;
    const isUsed =
      [...ledger.clusters.values()].some(({ founding }) => founding.replaces === clusterId) ||
      [...(store?.clusters.values() ?? [])].some(
        ({ record, isDisowned }) =>
          record?.isOrdered === true && record.predecessor === clusterId && isDisowned !== true,
      );
    return (
      !isUsed &&
      (this.replaced.includes(clusterId) || present.some(({ directory }) => directory !== undefined)) &&
      present.every(({ directory, restored, wasRemoved }) =>
        directory === undefined ? restored === undefined && !wasRemoved : directory.clusterId === clusterId,
      ) &&
      (survivor === undefined ||
        present.some(({ address, directory }) => address.name === survivor && directory !== undefined))
    );
  }
}
