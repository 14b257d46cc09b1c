// Works out this node's memory ceiling, the most data that fit into its memory limit, and finds the lowest ceiling of
// all members with data. Every member holds all data, so that one limits the cluster. A node with a tier holds more than
// its memory, and has the ceilings of tier-ceiling.ts.
//
// What must hold:
// - A ceiling never evicts. Apply knows it only by the leader's grants (room-grants.ts).
// - A `maxmemory` at or below the ceiling rules alone: writes that wait for evictions must not be refused.
// - A member that is short of room (memory-room.ts) reports a lowered ceiling. That one rules whatever `maxmemory` is,
//   but only while the member is connected: it has no holes after a restart, and cannot report its recovery meanwhile.
import { MiB } from '../base/limits.ts';
import {
  AT_REST,
  budgetBytesOf,
  CEILING_SHARE_FULL,
  ceilingBytesOf,
  memoryLimitOf,
  neededBytes,
  replyBytesOf,
  scriptBytesOf,
  type SnapshotterBeside,
  snapshotterBeside,
} from '../base/memory-needs.ts';
import { LARGE_UNIT_BYTES } from '../store/keyspace/large-values.ts';
import type { MemoryLimit } from './eviction.ts';
import type { ServerHost } from './host.ts';
import { MemoryRoom } from './memory-room.ts';
import { diskCeilingOf, residentCeilingOf, type TierLimit, tierMemoryOf } from './tier-ceiling.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'log' | 'monotonicMs' | 'options' | 'profiles'>;

interface Ceiling {
  readonly bytes: number;
  /** Set while fragmentation or connections lower `bytes`: the ceiling without them. */
  readonly usualBytes?: number;
}

/** Least time before a lowered ceiling rises by a step. The other members store each new value. */
const RISE_MS = 500;
/** Interval at which the control group is read again, since a container may be resized while it runs. */
const READ_MS = 10_000;
/** Least time between two log lines about a full cluster. */
const WARN_MS = 600_000;
/**
 * Returns how far small writes that are under way may take the data above a ceiling. A standby stops only there, since
 * it must get past such writes to the deletions that follow.
 */
export const excessBytesOf = (ceilingBytes: number): number => Math.max(4 * MiB, ceilingBytes / 20);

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
  own: Ceiling & { readonly limit?: TierLimit | 'largest-value' } = { bytes: 0 };
  /** Lowest such figure, and the name of its member; 0 and '': none. */
  lowest: Ceiling & { readonly member: string; readonly limit?: string | undefined } = {
    bytes: 0,
    member: '',
  };
  readonly room: MemoryRoom;
  /** Lowest ceiling of all members without their fragmentation; 0: none. */
  lowestUsualBytes = 0;
  /** Length that the tier's file could reach at the last `renew`. */
  #tierCapacityBytes = 0;
  /** `#checkBytes` at the last `renew`. */
  #reservedBytes = 0;
  /** `script-bytes-max` at the last `renew` by `cron`. */
  #scriptBytesMax = 0;
  /** Memory limit (0: none) and snapshotter at the last `renew`. */
  #limitBytes = 0;
  #snapshotter: SnapshotterBeside = 'none';
  /** True if `ownBytes` would be higher without the memory in which the snapshotter checks the largest value. */
  #isLoweredByValue = false;
  #readMs = -Infinity;
  #loweredMs = -Infinity;
  readonly #warnedMs = { memory: -Infinity, disk: -Infinity, holes: -Infinity };
  #wasAboveCeiling = false;

  constructor(server: Host) {
    this.#server = server;
    this.room = new MemoryRoom(server, () => this.residentBytes);
  }

  /** Limit for the keyspace, by which writes are judged. */
  readonly limit: MemoryLimit = new RefusingLimit(() =>
    this.isInForce ? Math.max(1, this.lowest.bytes - this.#server.engine.machine.ids.bytes) : 0,
  );

  /** False without a ceiling, and while `maxmemory` rules alone. */
  get isInForce(): boolean {
    return this.lowest.usualBytes !== undefined || this.#rules(this.lowest.bytes);
  }

  #rules(ceilingBytes: number): boolean {
    if (ceilingBytes === 0) return false;
    const { maxmemory } = this.#server.options.config;
    return maxmemory === 0 || maxmemory > ceilingBytes;
  }

  /** Returns true if the data are so near this ceiling that it refuses writes, or at least large ones. */
  isFullAt(ceilingBytes: number): boolean {
    return this.#rules(ceilingBytes) && this.heldBytes >= CEILING_SHARE_FULL * ceilingBytes;
  }

  /** True for a cache that would fill up to the ceiling, and then refuse writes instead of evicting. */
  get #evictsAboveCeiling(): boolean {
    const { maxmemory, maxmemoryPolicy } = this.#server.options.config;
    return this.#rules(this.lowestUsualBytes) && maxmemory > 0 && maxmemoryPolicy !== 'noeviction';
  }

  /** Data that count towards the ceiling; 0 while the node has none yet. */
  get heldBytes(): number {
    const { machine } = this.#server.engine;
    if (!machine.bootstrapped) return 0;
    const { keyspace } = machine;
    return keyspace.usedBytes - keyspace.pendingFreeBytes + this.#otherBytes;
  }

  /** Part of `heldBytes` that is in memory. */
  get residentBytes(): number {
    const { machine } = this.#server.engine;
    return machine.bootstrapped ? Math.min(this.heldBytes, machine.keyspace.residentBytes + this.#otherBytes) : 0;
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
    return machine.keyspace.largestLoadBytes + this.#idsCheckBytes;
  }

  get #idsCheckBytes(): number {
    const { machine } = this.#server.engine;
    return machine.bootstrapped ? 2 * (machine.ids.bytes - (machine.ids.bytes % LARGE_UNIT_BYTES)) : 0;
  }

  /** Memory that this node can still take beside writes that are under way; Infinity without a ceiling. */
  get ownRoomBytes(): number {
    if (this.ownBytes === 0) return Infinity;
    // The keyspace's holes are left out, since defragmentation closes them.
    const holeBytes = Math.max(0, this.room.derivedHoleBytes - this.room.marginBytes);
    return this.ownBytes + excessBytesOf(this.ownBytes) - this.residentBytes - holeBytes;
  }

  /** Longest reply that fits beside the data; Infinity without a memory limit. */
  get ownReplyBytes(): number {
    return this.replyBytesBeside(this.residentBytes);
  }

  replyBytesBeside(dataBytes: number): number {
    const { machine } = this.#server.engine;
    const largestBytes = this.#limitBytes > 0 && machine.bootstrapped ? machine.keyspace.largestLoadBytes : 0;
    return replyBytesOf(this.#limitBytes, dataBytes, this.#snapshotter, largestBytes);
  }

  /**
   * Returns the memory for the input and the unsent replies of all connections; undefined without a memory limit.
   * `takenBytes`: memory of the connections' own objects and of the features' buffers.
   */
  budgetBytes(takenBytes: number): number | undefined {
    if (this.#limitBytes === 0) return undefined;
    const { maxclients } = this.#server.options.config.values;
    const otherBytes = takenBytes + (this.#snapshotter === 'node' ? this.#reservedBytes : 0);
    return budgetBytesOf(this.#limitBytes, this.residentBytes, otherBytes, this.#snapshotter, maxclients);
  }

  /** Memory limit without the memory of an idle snapshotter; Infinity: none. */
  get processBytesMax(): number {
    return (this.#limitBytes || Infinity) - (this.#snapshotter === 'none' ? 0 : AT_REST.snapshotterBytes);
  }

  /** Data that still fit below the lowest ceiling; negative above it, Infinity without one. */
  get lowestRoomBytes(): number {
    return this.lowest.bytes === 0 ? Infinity : this.lowest.bytes - this.heldBytes;
  }

  get isReached(): boolean {
    return this.lowest.bytes > 0 && this.heldBytes >= this.lowest.bytes;
  }

  /** True if the data are at the usual ceiling, and indexes that are filled anew would give back half of the margin. */
  get needsVacantBytes(): boolean {
    return this.isFullAt(this.lowestUsualBytes) && this.#server.engine.vacantBytes > this.room.marginBytes / 2;
  }

  get error(): string {
    return `OOM command not allowed when used memory > ${this.#name}: ${this.#advice}, or ${this.#remedy}${this.#vacancy}`;
  }

  /** Names the vacant rows of indexes if they make the difference, since `used_memory` leaves them out. */
  get #vacancy(): string {
    const { vacantBytes } = this.#server.engine;
    if (vacantBytes < MiB || this.heldBytes - vacantBytes >= this.lowest.bytes) return '';
    return `; the ceiling also counts ${Math.floor(vacantBytes / MiB)} MiB of unused rows in search indexes`;
  }

  get #advice(): string {
    if (this.lowest.usualBytes !== undefined)
      return 'try again once it has defragmented, which waits for snapshots, or has fewer connections';
    if (this.needsVacantBytes) return 'try again once the indexes have been filled anew';
    if (this.#evictsAboveCeiling) return 'lower maxmemory to it so that keys are evicted';
    return this.lowest.limit === 'largest-value' ? 'delete or split that value, delete other data' : 'delete data';
  }

  get #name(): string {
    const { bytes, limit, member, usualBytes } = this.lowest;
    const size = `${Math.floor(bytes / MiB)} MiB`;
    if (usualBytes !== undefined)
      return `the memory ceiling of node ${member} (${size}, lowered by fragmentation or connections)`;
    if (limit === 'tier-disk') return `the ceiling of the tier's disk on node ${member} (${size})`;
    if (limit === 'largest-value')
      return `the memory ceiling of node ${member} (${size}, lowered by the largest value, which its snapshotter must be able to load)`;
    const why = limit === 'tier-memory' ? ' of data, with all that can go to its tier' : '';
    return `the memory ceiling of node ${member} (${size}${why})`;
  }

  get #remedy(): string {
    return this.lowest.limit === 'tier-disk' ? 'give that tier more disk space' : 'give that node more memory';
  }

  /** Returns why this cluster cannot hold this much of a primary's data; by default, more than it has. */
  copyError(dataBytes?: number): string | undefined {
    const usualBytes = this.lowestUsualBytes;
    if (usualBytes === 0) return undefined;
    if ((dataBytes ?? this.heldBytes) > usualBytes + excessBytesOf(usualBytes))
      return `the primary's data exceed ${this.#name}: ${this.#remedy}`;
    // A full copy replaces the data together with their holes, so only changes wait for defragmentation.
    if (dataBytes !== undefined || this.lowest.usualBytes === undefined || !this.isReached) return undefined;
    return `the primary's data exceed ${this.#name}: replication goes on once that node has defragmented`;
  }

  /** Reason why a standby does not apply its primary's next changes. */
  get changesError(): string {
    return `the primary's next changes would exceed ${this.#name}: ${this.#remedy}`;
  }

  /** Works out the own ceiling from the present memory limit. */
  renew(): void {
    const { log, options } = this.#server;
    const { config, groupMemoryBytes, hasSnapshotter = false } = options;
    const limitBytes = memoryLimitOf(config.values, groupMemoryBytes?.() ?? 0);
    const snapshotter = snapshotterBeside(hasSnapshotter, config.values['snapshot-source']);
    this.#reservedBytes = this.#checkBytes;
    const ceilingBytes = ceilingBytesOf(limitBytes, snapshotter, this.#reservedBytes, config.values.maxclients);
    if (ceilingBytes !== this.ownBytes) {
      log.info({ ceilingBytes, limitBytes, snapshotter: hasSnapshotter }, 'memory ceiling of this node');
      if (limitBytes > 0 && limitBytes < neededBytes(ceilingBytes, snapshotter))
        log.warn(
          { limitBytes, neededBytes: neededBytes(ceilingBytes, snapshotter) },
          'the memory limit is too low, and the kernel may kill this node under load',
        );
    }
    this.ownBytes = ceilingBytes;
    this.#isLoweredByValue =
      ceilingBytes < ceilingBytesOf(limitBytes, snapshotter, this.#idsCheckBytes, config.values.maxclients);
    this.#limitBytes = limitBytes;
    this.#snapshotter = snapshotter;
    this.room.setCeiling(ceilingBytes, limitBytes);
    this.ownScriptBytes = this.#scriptBytes(limitBytes, snapshotter);
    this.#readTierDisk();
    this.#report(this.#ownCeiling());
  }

  #report(own: MemoryCeiling['own']): void {
    if (own.bytes !== this.own.bytes) this.#loweredMs = this.#server.monotonicMs();
    this.own = own;
    this.#server.profiles.renewOwn();
    this.findLowest();
  }

  /** Lowers the ceiling as soon as writes have made the room short. Until the next `cron` they might take all of it. */
  watchRoom(): void {
    if (this.room.isShort || !this.room.judge()) return;
    this.#report(this.#ownCeiling());
  }

  #ownCeiling(): MemoryCeiling['own'] {
    const usual = this.#usualCeiling();
    const isShort = this.room.judge();
    // A `maxmemory` that rules alone does not count the vacant rows of indexes, so the ceiling must come into force.
    const isOverrun = this.room.bytes < 0 && this.room.areIndexesWasteful && !this.#rules(usual.bytes);
    if (!isShort && !isOverrun) return usual;
    let bytes = this.room.ceilingBytes(this.heldBytes);
    if (isOverrun) bytes = Math.min(bytes, Math.max(MiB, usual.bytes - MiB));
    if (this.own.usualBytes !== undefined && this.#server.monotonicMs() - this.#loweredMs < RISE_MS)
      bytes = Math.min(bytes, this.own.bytes);
    return bytes < usual.bytes ? { bytes, usualBytes: usual.bytes } : usual;
  }

  #readTierDisk(): void {
    const { engine, options } = this.#server;
    const { bootstrapped, definition } = engine.machine;
    if (definition.tier === undefined) return;
    definition.tier.diskBytesMax = options.config.values['tier-disk-max'] || Infinity;
    definition.tier.diskReserve = options.config.values['tier-disk-reserve'];
    const capacityBytes = definition.tier.capacityBytes(
      bootstrapped ? engine.machine.keyspace.cold!.extents.fileBytes : 0,
    );
    // While a snapshot loads, the file of the next keyspace takes room that this one does not know of.
    this.#tierCapacityBytes = engine.isBehind ? Math.max(capacityBytes, this.#tierCapacityBytes) : capacityBytes;
  }

  /** Also gives the tier the memory that the indexes leave. */
  #usualCeiling(): MemoryCeiling['own'] {
    const { engine, options } = this.#server;
    const { machine } = engine;
    const { tier } = machine.definition;
    if (tier === undefined)
      return this.#isLoweredByValue ? { bytes: this.ownBytes, limit: 'largest-value' } : { bytes: this.ownBytes };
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
    const bytes = scriptBytesOf(options.heapBytes, limitBytes, this.residentBytes, snapshotter);
    return bytes < (bootstrapped ? settings : options.config.values)['script-bytes-max'] ? bytes : 0;
  }

  /** Looks at the profiles of the present members, whether they are up or not. */
  findLowest(): void {
    const { group, options, profiles } = this.#server;
    const own = { id: options.nodeId, name: group.member(options.nodeId)?.name ?? options.config.values['node-id'] };
    let lowest: MemoryCeiling['lowest'] = { bytes: 0, member: '' };
    let lowestUsualBytes = Infinity;
    // Of equal ceilings, all nodes name the same.
    for (const { id, name } of [own, ...group.others].sort((a, b) => a.id - b.id)) {
      const { ceilingBytes, ceilingLimit: limit, usualCeilingBytes } = profiles.of(id) ?? {};
      if (ceilingBytes === undefined) continue;
      const usualBytes = usualCeilingBytes ?? ceilingBytes;
      const bytes = profiles.isConnected(id) ? ceilingBytes : usualBytes;
      lowestUsualBytes = Math.min(lowestUsualBytes, usualBytes);
      if (lowest.bytes === 0 || bytes < lowest.bytes)
        lowest = {
          bytes,
          member: name,
          ...(limit !== undefined && { limit }),
          ...(bytes < usualBytes && { usualBytes }),
        };
    }
    this.lowest = lowest;
    this.lowestUsualBytes = lowest.bytes === 0 ? 0 : lowestUsualBytes;
  }

  cron(nowMs: number): void {
    const { engine } = this.#server;
    const scriptBytesMax = engine.machine.settings['script-bytes-max'];
    const { bytes, limit, usualBytes } = this.#ownCeiling();
    const hasChanged =
      this.#checkBytes !== this.#reservedBytes ||
      scriptBytesMax !== this.#scriptBytesMax ||
      (this.#scriptBytes(this.#limitBytes, this.#snapshotter) || Infinity) < (this.ownScriptBytes || Infinity) ||
      bytes !== this.own.bytes ||
      usualBytes !== this.own.usualBytes ||
      limit !== this.own.limit;
    if (nowMs - this.#readMs >= READ_MS || hasChanged) {
      this.#readMs = nowMs;
      this.#scriptBytesMax = scriptBytesMax;
      this.renew();
    }
    if (engine.loading) return;
    this.#checkMaxmemory();
    if (this.lowest.usualBytes === undefined ? this.isFullAt(this.lowest.bytes) : this.isReached)
      this.#warnOfCeiling(nowMs);
  }

  #warnOfCeiling(nowMs: number): void {
    const { log } = this.#server;
    const { bytes: ceilingBytes, limit, member, usualBytes } = this.lowest;
    const kind = usualBytes !== undefined ? 'holes' : limit === 'tier-disk' ? 'disk' : 'memory';
    if (nowMs - this.#warnedMs[kind] < WARN_MS) return;
    this.#warnedMs[kind] = nowMs;
    const details = { ceilingBytes, member };
    if (kind === 'holes')
      log.warn(details, 'fragmentation or connections have lowered the memory ceiling: writes are refused for now');
    else if (kind === 'disk')
      log.warn(details, "the data have reached the ceiling of a tier's disk: writes are refused");
    else log.warn(details, 'the data have reached the memory ceiling: writes that need memory are refused');
  }

  #checkMaxmemory(): void {
    const { log, options } = this.#server;
    const isAbove = this.#evictsAboveCeiling;
    if (isAbove && !this.#wasAboveCeiling)
      log.warn(
        { maxmemory: options.config.maxmemory, ceilingBytes: this.lowestUsualBytes, member: this.lowest.member },
        'maxmemory is above the memory ceiling: writes will be refused before any key is evicted',
      );
    this.#wasAboveCeiling = isAbove;
  }
}
