// Checks that no acknowledged write is ever missing from a cluster that serves, unless the loss was accepted. A write
// is a number.
//   two clusters   no directory is made for one cluster while a member of another still has its own, unless an
//                  order has named one of them (orders.ts)
//   log matching   an index of a cluster has the same entry on every node
//   lost write     a cluster that acknowledges has all writes of its predecessors,
//                  unless restore-if-empty or an order was set, or all disks were lost and there is no store
//   old backup     a restore has all that was archived of the cluster that served last
//   two writers    a cluster acknowledges nothing once its successor has
//
// A majority of an earlier cluster's directories is that cluster again, which no node can tell from a restart
// (docs/assumptions.md, "Old clusters"). After such a revival, only log matching is checked.
import type { Configuration } from '../../../src/base/configuration.ts';
import type { Founding } from '../../../src/base/inquiry.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';
import { Violation } from '../trace.ts';
import type { SimStore } from './store.ts';

export interface Lineage {
  readonly founding: Founding;
  /** Writes in the backup that it began with. */
  readonly base: ReadonlySet<number>;
  readonly acceptsLoss: boolean;
  /** True if an operator has chosen that backup, by an order or a restore. */
  readonly isByOperator: boolean;
  /** Entry i is at [i − 1]. `write` is 0 for entries of other kinds. */
  readonly log: { readonly term: number; readonly write: number }[];
  /** Newest committed configuration. */
  configuration: Configuration;
  isSuperseded: boolean;
}

export class Ledger {
  readonly clusters = new Map<string, Lineage>();
  readonly #store: SimStore | undefined;
  #serving: Lineage | undefined;
  #acknowledged: number[] = [];
  readonly counts = { acknowledged: 0, foundings: 0, restores: 0, 'accepted losses': 0, revivals: 0 };

  readonly #served: (founding: Founding) => void;

  constructor(store: SimStore | undefined, served: (founding: Founding) => void) {
    this.#store = store;
    this.#served = served;
  }

  get hasRevival(): boolean {
    return this.counts.revivals > 0;
  }

  /** Records the members whose directories of this cluster are mounted, after another cluster has taken its place. */
  mounted(clusterId: string, ids: readonly number[]): void {
    const { voters, outgoing } = this.clusters.get(clusterId)!.configuration;
    const hasMajority = (set: readonly number[]): boolean =>
      2 * set.filter((id) => ids.includes(id)).length > set.length;
    if (hasMajority(voters) || hasMajority(outgoing)) this.counts.revivals = 1;
  }

  /** Records a founder's directory. Without a store, nothing shows a successor whose directories are all lost. */
  finished(clusterId: string): void {
    if (this.#store === undefined && this.clusters.get(clusterId)!.isSuperseded) this.counts.revivals = 1;
  }

  #writesUpTo(id: string, index: number): number[] {
    const { base, log } = this.clusters.get(id)!;
    return [...base, ...log.slice(0, index).map(({ write }) => write)];
  }

  /** Returns true if an operator has left writes out between the cluster that served last and this one. */
  #comesFromOperator(clusterId: string | undefined): boolean {
    const cluster = clusterId === undefined ? undefined : this.clusters.get(clusterId);
    if (cluster === undefined || cluster === this.#serving) return false;
    return cluster.isByOperator || this.#comesFromOperator(cluster.founding.backup?.clusterId);
  }

  /** Called with each directory of a founder. `mayRestore`: restore-if-empty is set. */
  founded(founding: Founding, mayRestore: boolean, isByOperator: boolean): void {
    const { clusterId, founders, backup } = founding;
    const known = this.clusters.get(clusterId);
    // An operator's restore keeps its id when a founding begins again.
    if (known?.log.length === 0) this.clusters.set(clusterId, { ...known, founding });
    if (known !== undefined) return;
    const base = new Set(backup === undefined ? [] : this.#writesUpTo(backup.clusterId, backup.index));
    const stored = this.#serving && this.#store?.clusters.get(this.#serving.founding.clusterId);
    const missing =
      stored?.isRestorable === true && this.#writesUpTo(stored.id, stored.lastIndex).find((one) => !base.has(one));
    if (missing && mayRestore && !isByOperator && !this.hasRevival && !this.#comesFromOperator(backup?.clusterId))
      throw new Violation('old backup', `${clusterId} begins without the archived write ${missing}`);
    this.counts.foundings++;
    if (backup !== undefined) this.counts.restores++;
    const acceptsLoss = this.#store === undefined || mayRestore || isByOperator;
    const configuration = initialConfiguration(founders);
    this.clusters.set(clusterId, {
      founding,
      base,
      acceptsLoss,
      isByOperator,
      log: [],
      configuration,
      isSuperseded: false,
    });
  }

  committed(
    clusterId: string,
    index: number,
    term: number,
    write: number,
    configuration: Configuration | undefined,
  ): void {
    const cluster = this.clusters.get(clusterId)!;
    const known = cluster.log[index - 1];
    if (known === undefined) {
      cluster.log[index - 1] = { term, write };
      cluster.configuration = configuration ?? cluster.configuration;
    } else if (known.term !== term || known.write !== write)
      throw new Violation('log matching', `${clusterId} commits a second entry at ${index}`);
  }

  /** Within one cluster, log matching shows that the write stays. */
  acknowledged(clusterId: string, write: number): void {
    const cluster = this.clusters.get(clusterId)!;
    this.counts.acknowledged++;
    this.#served(cluster.founding);
    if (this.hasRevival) return;
    if (cluster.isSuperseded) throw new Violation('two writers', `${clusterId} takes a write after its successor has`);
    if (cluster !== this.#serving) {
      const lost = this.#acknowledged.find((one) => !cluster.base.has(one));
      if (lost !== undefined && !cluster.acceptsLoss)
        throw new Violation('lost write', `${clusterId} serves without the write ${lost}`);
      if (lost !== undefined) this.counts['accepted losses']++;
      if (this.#serving !== undefined) this.#serving.isSuperseded = true;
      this.#serving = cluster;
      this.#acknowledged = this.#acknowledged.filter((one) => cluster.base.has(one));
    }
    this.#acknowledged.push(write);
  }
}
