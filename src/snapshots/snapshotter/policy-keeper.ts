// Holds a snapshotter to the cluster's policy for its backup (src/base/backup-policy.ts), which comes with the nodes'
// orders. Every report and every put of the snapshotter passes through here.
//
// What must hold:
// - Nothing is deleted by a retention that no node has just named, or that is shorter than the line of a separate
//   snapshotter.
// - Without keys, nothing is stored while the cluster says `yes`, or while the backup has encrypted objects and the
//   cluster does not say `no`. If no node answers, only a backup with unencrypted objects is continued.
// - With keys, an object is stored unencrypted only if both the cluster and the key file allow it.
// - No entry, and no snapshot at an entry, is stored unencrypted by a policy that an entry up to it may have changed.
// - A node's own folder is no backup, and lies beside the node's log. It needs no keys.
import { type BackupEncryption, type BackupPolicy, keptSeconds, type Objection } from '../../base/backup-policy.ts';
import { entryIndex } from '../../base/entry.ts';
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import type { Publisher, SnapshotterProgress } from '../../base/interfaces/publisher.ts';
import { UNDECIDED } from '../../base/replicated-settings.ts';
import type { RetentionRules } from '../archive/retention-plan.ts';
import type { ChangeSignal, Retries } from './change-signal.ts';

/** Says whether a backup has an encrypted object, only unencrypted ones, or none. */
export type StoredEncryption = 'encrypted' | 'plain' | 'empty';

export interface PolicyKeeperOptions {
  readonly logger: Logger;
  readonly isOwnStore: boolean;
  readonly hasKeys: boolean;
  /** The store without its keys, if the key file allows unencrypted objects. */
  readonly plain?: ObjectStore | undefined;
  /** `snapshot-retention` in the configuration of a separate snapshotter, if that has the line. */
  readonly lineSeconds?: number | undefined;
  readonly storedEncryption: () => Promise<StoredEncryption>;
}

const POLL_MS = 100;
const LACKS_KEYS =
  "the cluster's backup is encrypted, and this snapshotter has no keys: set object-store-key-file; to end the " +
  'encryption, run CONFIG SET backup-encryption no';
/** Policy of nodes of release 0.17.1, which name none. */
const UNNAMED: BackupPolicy = { encryption: 'auto', isSure: true };

/**
 * Returns whether an entry may change the encryption. Every kind of record that can has the setting's name as text. A
 * client's data with that name cost only a short wait.
 */
const namesEncryption = ({ buffer, byteOffset, length }: Uint8Array): boolean =>
  Buffer.from(buffer, byteOffset, length).includes('backup-encryption');

export class PolicyKeeper {
  readonly #options: PolicyKeeperOptions;
  /** Policy in the last orders; undefined: no node answers. */
  #policy: BackupPolicy | undefined;
  /** Last encryption that a node was sure of. It stays while the nodes restart. */
  #encryption: BackupEncryption | undefined;
  /** Last entry for which this encryption is known to hold. It never falls. */
  #coveredIndex = 0;
  /** True if the nodes name no entry, so that waiting is of no use: they apply no more, or are of release 0.17.1. */
  #coversAll = false;
  /** False until a node has been sure. A node that stops while it loads its data is not. */
  #hasSurePolicy = false;
  #stored: StoredEncryption | undefined;
  #hasStoredEncrypted = false;
  #logged: Objection | undefined;

  constructor(options: PolicyKeeperOptions) {
    this.#options = options;
  }

  /** True if this snapshotter must store nothing. */
  get lacksKeys(): boolean {
    const encryption = this.#encryption;
    return this.#isKeyless && (encryption === 'yes' || (encryption !== 'no' && this.#stored === 'encrypted'));
  }

  get #isKeyless(): boolean {
    return !this.#options.hasKeys && !this.#options.isOwnStore;
  }

  /** True if new objects are encrypted. */
  get encrypts(): boolean {
    const { hasKeys, plain } = this.#options;
    return hasKeys && (this.#encryption !== 'no' || plain === undefined);
  }

  /** Takes the encryption from a node's policy. A node that is behind can turn it on, but not off. */
  follow({ encryption, appliedIndex, isSure }: BackupPolicy): void {
    const isBehind = (appliedIndex ?? 0) < this.#coveredIndex;
    if (this.#encryption === undefined || encryption === 'yes' || !isBehind) this.#encryption = encryption;
    this.#coveredIndex = Math.max(this.#coveredIndex, appliedIndex ?? 0);
    this.#coversAll = appliedIndex === undefined;
    this.#hasSurePolicy ||= isSure;
  }

  /** Returns the rules with the cluster's retention; undefined: nothing may be deleted. */
  retentionOf(own: RetentionRules): RetentionRules | undefined {
    if (this.#options.isOwnStore && this.#policy?.retentionSeconds === UNDECIDED) return own;
    const seconds = this.#retentionSeconds;
    if (seconds === undefined || this.#objection !== undefined) return undefined;
    return { ...own, windowMs: 1000 * keptSeconds(seconds) };
  }

  get #retentionSeconds(): number | undefined {
    const { retentionSeconds, longestSeconds } = this.#policy ?? {};
    return retentionSeconds === UNDECIDED ? longestSeconds : retentionSeconds;
  }

  get #objection(): Objection | undefined {
    if (this.lacksKeys) return 'keys';
    const [line, seconds] = [this.#options.lineSeconds, this.#retentionSeconds];
    const isLonger = line !== undefined && seconds !== undefined && keptSeconds(line) > keptSeconds(seconds);
    return isLonger ? 'retention' : undefined;
  }

  /** Waits at the start of a run until it is known whether this snapshotter may store objects. Throws if it may not. */
  async admit(signal: ChangeSignal, retries: Retries): Promise<void> {
    if (!this.#isKeyless) return;
    this.#stored = await retries.run('listing the object store', this.#options.storedEncryption);
    while (this.#isInDoubt) await signal.sleep(POLL_MS);
    this.#demandKeys();
  }

  /** A node that answers but is not sure will soon be, so the stored objects decide only while none answers. */
  get #isInDoubt(): boolean {
    if (this.#encryption !== undefined || this.lacksKeys) return false;
    return this.#stored === 'empty' || this.#policy !== undefined;
  }

  #demandKeys(): void {
    if (this.lacksKeys) throw new OperationalError('ENCRYPTION_KEY', LACKS_KEYS);
  }

  /** Waits until it is known whether the data at this entry may be stored unencrypted. Orders lag behind the log. */
  async awaitPolicyAt(index: number, signal: ChangeSignal): Promise<void> {
    while (this.#isAhead(index)) await signal.wait(POLL_MS);
  }

  /** Does the same for the entries of a segment. Those that cannot change the encryption need no node's answer. */
  async awaitPolicyFor(entries: readonly Uint8Array[], signal: ChangeSignal): Promise<void> {
    const lastIndex = entryIndex(entries.at(-1)!);
    const change = entries.findLast((one) => this.#isAhead(entryIndex(one)) && namesEncryption(one));
    if (change !== undefined) await this.awaitPolicyAt(entryIndex(change), signal);
    // Another snapshotter may have archived a change. Until a node is sure, the stored objects tell.
    else if (this.#hasSurePolicy) await this.awaitPolicyAt(lastIndex - entries.length, signal);
    if (this.#isAhead(lastIndex)) this.#coveredIndex = lastIndex;
  }

  #isAhead(index: number): boolean {
    const storesPlain = !this.encrypts && !this.lacksKeys && !this.#options.isOwnStore;
    return storesPlain && !this.#coversAll && index > this.#coveredIndex;
  }

  /** Returns the store with puts that follow the policy. */
  guard(store: ObjectStore): ObjectStore {
    return {
      location: store.location,
      put: async (key, source, options) => {
        if (this.#isKeyless) await this.#allowPlain();
        const { encrypts } = this;
        const result = await (encrypts ? store : (this.#options.plain ?? store)).put(key, source, options);
        this.#hasStoredEncrypted = encrypts;
        return result;
      },
      get: (key, options) => store.get(key, options),
      head: (key) => store.head(key),
      list: (prefix, options) => store.list(prefix, options),
      delete: (key) => store.delete(key),
      removeLeftovers: (olderThanMs) => store.removeLeftovers(olderThanMs),
      close: () => store.close(),
    };
  }

  /** The archiver of a clean stop comes here without `admit`. */
  async #allowPlain(): Promise<void> {
    this.#stored ??= await this.#options.storedEncryption();
    this.#demandKeys();
    if (this.#encryption === undefined && this.#stored === 'empty')
      throw new OperationalError('OBJECT_STORE_REFUSED', "no node has said whether the cluster's backup is encrypted");
  }

  /** Returns the publisher with reports that carry objections, and whose orders set the policy. */
  listen(publisher: Publisher): Publisher {
    return {
      publish: (snapshot) => publisher.publish(snapshot),
      report: async (progress) => {
        let policy: BackupPolicy | undefined;
        try {
          const orders = await publisher.report(this.#completed(progress));
          policy = orders.policy ?? UNNAMED;
          return orders;
        } finally {
          this.#take(policy);
        }
      },
    };
  }

  #completed(progress: SnapshotterProgress): SnapshotterProgress {
    const isEncrypted = this.#hasStoredEncrypted || this.#stored === 'encrypted';
    return {
      ...progress,
      ...(this.lacksKeys && { fault: LACKS_KEYS }),
      ...(isEncrypted && { isEncrypted }),
      mayStorePlain: this.#isKeyless && !this.lacksKeys,
      objection: this.#objection,
    };
  }

  #take(policy: BackupPolicy | undefined): void {
    const { logger, lineSeconds } = this.#options;
    this.#policy = policy;
    if (policy?.isSure === true) this.follow(policy);
    const objection = this.#objection;
    if (objection === this.#logged) return;
    this.#logged = objection;
    if (objection === 'keys') logger.error({ reason: LACKS_KEYS }, 'this snapshotter stores nothing');
    else if (objection === 'retention')
      logger.warn(
        { given: lineSeconds, inForce: this.#retentionSeconds },
        "this snapshotter deletes nothing, since its snapshot-retention is longer than the cluster's",
      );
  }
}
