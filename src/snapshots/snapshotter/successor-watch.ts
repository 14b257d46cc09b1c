// Looks in the object store for a cluster that has replaced this one, although this one still runs. The nodes would
// refuse to serve after their next restart (src/log/founding/own-directory.ts), so the operator must learn of it before.
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { hasArchived } from '../archive/catalog.ts';
import { findSuccessors, isDisowned } from '../archive/cluster-records.ts';

/** Rounds from one look to the next. A look costs three requests for each cluster, so many clusters make it rarer. */
const ROUNDS_MIN = 6;
const ROUNDS_PER_CLUSTER = 2;

export class SuccessorWatch {
  /** Id of the successor at the last look that the store has answered; undefined: there was none. */
  successor: string | undefined;
  readonly #store: ObjectStore;
  readonly #clusterId: string;
  readonly #logger: Logger;
  #roundsLeft = 0;
  #fault = '';

  /** `store` must be opened without keys, since the clusters' records are not encrypted. */
  constructor(store: ObjectStore, clusterId: string, logger: Logger) {
    this.#store = store;
    this.#clusterId = clusterId;
    this.#logger = logger;
  }

  /** Called once in each archive interval. A store that fails is logged, and leaves the last result. */
  async round(): Promise<void> {
    if (--this.#roundsLeft > 0) return;
    this.#roundsLeft = ROUNDS_MIN;
    try {
      await this.#look();
      this.#fault = '';
    } catch (thrown) {
      if (!(thrown instanceof OperationalError)) throw thrown;
      const reason = thrown.message;
      if (reason !== this.#fault)
        this.#logger.warn({ reason }, 'the object store cannot be searched for a successor now; will retry');
      this.#fault = reason;
    }
  }

  async #look(): Promise<void> {
    const ids: string[] = [];
    let clusters = 0;
    let damage: Error | undefined;
    try {
      await findSuccessors(this.#store, this.#clusterId, (id, isSuccessor) => {
        clusters++;
        if (isSuccessor) ids.push(id);
      });
    } catch (thrown) {
      // The damaged record of some other cluster must not hide a successor.
      if (!(thrown instanceof OperationalError) || thrown.code !== 'OBJECT_DAMAGED') throw thrown;
      damage = thrown;
    }
    this.#roundsLeft = Math.max(ROUNDS_MIN, ROUNDS_PER_CLUSTER * clusters);
    const successor = await this.#firstInForce(ids);
    if (successor !== undefined && successor !== this.successor)
      this.#logger.error(
        { cluster: this.#clusterId, successor },
        'the object store shows a successor of this cluster, whose nodes will not serve after a restart: ' +
          'if that was a trial, stop it and run holdfast disown with its id; otherwise stop this cluster',
      );
    this.successor = successor;
    if (damage !== undefined) throw damage;
  }

  async #firstInForce(ids: readonly string[]): Promise<string | undefined> {
    for (const id of ids) if (!(await isDisowned(this.#store, id)) && (await hasArchived(this.#store, id))) return id;
    return undefined;
  }
}
