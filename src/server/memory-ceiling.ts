// Works out this node's memory ceiling, the most data that fit into its memory limit, and finds the lowest ceiling of
// all members with data. Every member holds all data, so that one limits the cluster. A node with a tier holds more than
// its memory, and has the ceilings of tier-ceiling.ts.
//
// What must hold:
// - A ceiling only refuses writes before they enter the log. It never evicts, and apply does not know it.
// - A `maxmemory` at or below the ceiling rules alone: writes that wait for evictions must not be refused.
import { MiB } from '../base/limits.ts';
import {
  CEILING_SHARE_FULL,
  ceilingBytesOf,
  neededBytes,
  scriptBytesOf,
  type SnapshotterBeside,
  snapshotterBeside,
} from '../base/memory-needs.ts';
import { LARGE_UNIT_BYTES } from '../store/keyspace/large-values.ts';
import type { MemoryLimit } from './eviction.ts';
import type { ServerHost } from './host.ts';
import { diskCeilingOf, residentCeilingOf, type TierLimit, tierMemoryOf } from './tier-ceiling.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'log' | 'options' | 'profiles'>;

/** Interval at which the control group is read again, since a container may be resized while it runs. */
const READ_MS = 10_000;
/** Least time between two log lines about a full cluster. */
const WARN_MS = 600_000;
/**
 * Excess at which a standby stops. Writes under way take a primary a little above its ceiling, and a standby with the
 * same ceiling must get past them to the deletions that follow.
 */
const copySlackBytes = (ceilingBytes: number): number => Math.max(4 * MiB, ceilingBytes / 20);

/**
 * A limit that evicts nothing. Every write reads it, and V8 keeps an object literal with a getter as a slow dictionary.
 */
class RefusingLimit implements MemoryLimit {
  readonly maxmemoryPolicy = 'noeviction';
  readonly maxmemorySamples = 0;
  readonly countsVacant = true;
  readonly #bytes: () => number;

  constructor(bytes: () => number) {
    this.#bytes = bytes;
  }

  get maxmemory(): number {
    return this.#bytes();
  }
}

export class MemoryCeiling {
  readonly #server: Host;
  /** 0: none. */
  ownBytes = 0;
  /** Memory that this node can spare for a script (script-ceiling.ts); 0: all of `script-bytes-max`. */
  ownScriptBytes = 0;
  /** Most data that this node can hold, which it tells the other members; 0: no limit. */
  own: { readonly bytes: number; readonly limit?: TierLimit } = { bytes: 0 };
  /** Lowest such figure, and the name of its member; 0 and '': none. */
  lowest: { readonly bytes: number; readonly member: string; readonly limit?: string | undefined } = {
    bytes: 0,
    member: '',
  };
  /** Length that the tier's file could reach at the last `renew`. */
  #tierCapacityBytes = 0;
  /** `#checkBytes` at the last `renew`. */
  #reservedBytes = 0;
  /** `script-bytes-max` at the last `renew` by `cron`. */
  #scriptBytesMax = 0;
  #readMs = -Infinity;
  readonly #warnedMs = { memory: -Infinity, disk: -Infinity };
  #wasAboveCeiling = false;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Limit for the keyspace, by which writes are judged. */
  readonly limit: MemoryLimit = new RefusingLimit(() =>
    this.#isInForce ? Math.max(1, this.lowest.bytes - this.#server.engine.machine.ids.bytes) : 0,
  );

  get #isInForce(): boolean {
    return this.#rules(this.lowest.bytes);
  }

  #rules(ceilingBytes: number): boolean {
    if (ceilingBytes === 0) return false;
    const { maxmemory } = this.#server.options.config;
    return maxmemory === 0 || maxmemory > ceilingBytes;
  }

  /** Returns true if the data are so near this ceiling that it refuses writes, or at least large ones. */
  isFullAt(ceilingBytes: number): boolean {
    return this.#rules(ceilingBytes) && this.#heldBytes >= CEILING_SHARE_FULL * ceilingBytes;
  }

  /** True for a cache that would fill up to the ceiling, and then refuse writes instead of evicting. */
  get #evictsAboveCeiling(): boolean {
    const { maxmemory, maxmemoryPolicy } = this.#server.options.config;
    return this.#isInForce && maxmemory > 0 && maxmemoryPolicy !== 'noeviction';
  }

  get #heldBytes(): number {
    const { keyspace } = this.#server.engine.machine;
    return keyspace.usedBytes - keyspace.pendingFreeBytes + this.#otherBytes;
  }

  /** Part of `#heldBytes` that is in memory. */
  get #residentBytes(): number {
    const { keyspace } = this.#server.engine.machine;
    return Math.min(this.#heldBytes, keyspace.residentBytes + this.#otherBytes);
  }

  get #otherBytes(): number {
    const { derivedBytes, machine } = this.#server.engine;
    return machine.ids.bytes + derivedBytes;
  }

  /**
   * Memory in which a snapshotter checks a snapshot: the largest value, and the ids of commands as bytes and loaded. In
   * steps, since each new ceiling is logged and sent to the other members.
   */
  get #checkBytes(): number {
    const { machine } = this.#server.engine;
    if (!machine.bootstrapped) return this.#reservedBytes;
    return machine.keyspace.largestLoadBytes + 2 * (machine.ids.bytes - (machine.ids.bytes % LARGE_UNIT_BYTES));
  }

  /** Memory that this node can still take beside writes that are under way; Infinity without a ceiling. */
  get ownRoomBytes(): number {
    return this.ownBytes === 0 ? Infinity : this.ownBytes + copySlackBytes(this.ownBytes) - this.#residentBytes;
  }

  get isReached(): boolean {
    return this.lowest.bytes > 0 && this.#heldBytes >= this.lowest.bytes;
  }

  get error(): string {
    const advice = this.#evictsAboveCeiling ? 'lower maxmemory to it so that keys are evicted' : 'delete data';
    return `OOM command not allowed when used memory > ${this.#name}: ${advice}, or ${this.#remedy}`;
  }

  get #name(): string {
    const { bytes, limit, member } = this.lowest;
    const size = `${Math.floor(bytes / MiB)} MiB`;
    if (limit === 'tier-disk') return `the ceiling of the tier's disk on node ${member} (${size})`;
    const why = limit === 'tier-memory' ? ' of data, with all that can go to its tier' : '';
    return `the memory ceiling of node ${member} (${size}${why})`;
  }

  get #remedy(): string {
    return this.lowest.limit === 'tier-disk' ? 'give that tier more disk space' : 'give that node more memory';
  }

  /** Returns why this cluster cannot hold this much of a primary's data; by default, more than it has. */
  copyError(dataBytes = this.#heldBytes): string | undefined {
    const { bytes } = this.lowest;
    if (bytes === 0 || dataBytes <= bytes + copySlackBytes(bytes)) return undefined;
    return `the primary's data exceed ${this.#name}: ${this.#remedy}`;
  }

  /** Works out the own ceiling from the present memory limit. */
  renew(): void {
    const { log, options, profiles } = this.#server;
    const { config, groupMemoryBytes, hasSnapshotter = false } = options;
    const limitBytes = config.values['memory-limit'] || (groupMemoryBytes?.() ?? 0);
    const snapshotter = snapshotterBeside(hasSnapshotter, config.values['snapshot-source']);
    this.#reservedBytes = this.#checkBytes;
    const ceilingBytes = ceilingBytesOf(limitBytes, snapshotter, this.#reservedBytes);
    if (ceilingBytes !== this.ownBytes) {
      log.info({ ceilingBytes, limitBytes, snapshotter: hasSnapshotter }, 'memory ceiling of this node');
      if (limitBytes > 0 && limitBytes < neededBytes(ceilingBytes, snapshotter))
        log.warn(
          { limitBytes, neededBytes: neededBytes(ceilingBytes, snapshotter) },
          'the memory limit is too low, and the kernel may kill this node under load',
        );
    }
    this.ownBytes = ceilingBytes;
    this.ownScriptBytes = this.#scriptBytes(limitBytes, snapshotter);
    this.#readTierDisk();
    this.own = this.#ownCeiling();
    profiles.renewOwn();
    this.findLowest();
  }

  #readTierDisk(): void {
    const { engine, options } = this.#server;
    const { bootstrapped, definition } = engine.machine;
    if (definition.tier === undefined) return;
    definition.tier.diskBytesMax = options.config.values['tier-disk-max'] || Infinity;
    const capacityBytes = definition.tier.capacityBytes(
      bootstrapped ? engine.machine.keyspace.cold!.extents.fileBytes : 0,
    );
    // While a snapshot loads, the file of the next keyspace takes room that this one does not know of.
    this.#tierCapacityBytes = engine.isBehind ? Math.max(capacityBytes, this.#tierCapacityBytes) : capacityBytes;
  }

  /** Also gives the tier the memory that the indexes leave. */
  #ownCeiling(): MemoryCeiling['own'] {
    const { engine, options } = this.#server;
    const { machine } = engine;
    const { tier } = machine.definition;
    if (tier === undefined) return { bytes: this.ownBytes };
    tier.memoryBytes = tierMemoryOf(options.config.values['tier-memory'], this.ownBytes, this.#otherBytes);
    const diskBytes = diskCeilingOf(tier, this.#tierCapacityBytes);
    if (!machine.bootstrapped) return { bytes: diskBytes, limit: 'tier-disk' };
    const residentBytes = residentCeilingOf(tier, machine.keyspace, this.ownBytes, this.#otherBytes);
    const isDiskShort = diskBytes <= residentBytes || machine.keyspace.cold!.extents.isFull;
    return { bytes: Math.min(diskBytes, residentBytes), limit: isDiskShort ? 'tier-disk' : 'tier-memory' };
  }

  #scriptBytes(limitBytes: number, snapshotter: SnapshotterBeside): number {
    const { engine, options } = this.#server;
    if (options.heapBytes === undefined) return 0;
    const { bootstrapped, settings } = engine.machine;
    const bytes = scriptBytesOf(options.heapBytes, limitBytes, bootstrapped ? this.#residentBytes : 0, snapshotter);
    return bytes < (bootstrapped ? settings : options.config.values)['script-bytes-max'] ? bytes : 0;
  }

  /** Looks at the profiles of the present members, whether they are up or not. */
  findLowest(): void {
    const { group, options, profiles } = this.#server;
    const own = { id: options.nodeId, name: group.member(options.nodeId)?.name ?? options.config.values['node-id'] };
    let lowest: MemoryCeiling['lowest'] = { bytes: 0, member: '' };
    // Of equal ceilings, all nodes name the same.
    for (const { id, name } of [own, ...group.others].sort((a, b) => a.id - b.id)) {
      const { ceilingBytes: bytes, ceilingLimit: limit } = profiles.of(id) ?? {};
      if (bytes !== undefined && (lowest.bytes === 0 || bytes < lowest.bytes))
        lowest = { bytes, member: name, ...(limit !== undefined && { limit }) };
    }
    this.lowest = lowest;
  }

  cron(nowMs: number): void {
    const { engine } = this.#server;
    const scriptBytesMax = engine.machine.settings['script-bytes-max'];
    const { bytes, limit } = this.#ownCeiling();
    const hasChanged =
      this.#checkBytes !== this.#reservedBytes ||
      scriptBytesMax !== this.#scriptBytesMax ||
      bytes !== this.own.bytes ||
      limit !== this.own.limit;
    if (nowMs - this.#readMs >= READ_MS || hasChanged) {
      this.#readMs = nowMs;
      this.#scriptBytesMax = scriptBytesMax;
      this.renew();
    }
    if (engine.loading) return;
    this.#checkMaxmemory();
    if (this.isFullAt(this.lowest.bytes)) this.#warnOfCeiling(nowMs);
  }

  #warnOfCeiling(nowMs: number): void {
    const { log } = this.#server;
    const { bytes: ceilingBytes, limit, member } = this.lowest;
    const kind = limit === 'tier-disk' ? 'disk' : 'memory';
    if (nowMs - this.#warnedMs[kind] < WARN_MS) return;
    this.#warnedMs[kind] = nowMs;
    const details = { ceilingBytes, member };
    if (kind === 'disk') log.warn(details, "the data have reached the ceiling of a tier's disk: writes are refused");
    else log.warn(details, 'the data have reached the memory ceiling: writes that need memory are refused');
  }

  #checkMaxmemory(): void {
    const { log, options } = this.#server;
    const isAbove = this.#evictsAboveCeiling;
    if (isAbove && !this.#wasAboveCeiling)
      log.warn(
        { maxmemory: options.config.maxmemory, ceilingBytes: this.lowest.bytes, member: this.lowest.member },
        'maxmemory is above the memory ceiling: writes will be refused before any key is evicted',
      );
    this.#wasAboveCeiling = isAbove;
  }
}
