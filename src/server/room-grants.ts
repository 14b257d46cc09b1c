// Logs, as leader, how much memory is free under the ceiling, under `maxmemory` and in each cache. Apply counts the
// growth of writes against that grant (src/commands/growth/room.ts).
//
// What must hold:
// - A grant names what was spent when the leader looked, so writes that are under way, from any node or from an earlier
//   leader, count against it.
// - A held write gets a new grant. That one may refuse it only if no eviction and no freeing of memory would help.
// - A cluster without a limit gets no grant, and an idle one none after its first.
import {
  type Account,
  CEILING,
  DRAINING_BYTES_MAX,
  LARGE_GROWTH_BYTES,
  MAXMEMORY,
  OVERDRAFT,
  RENEWED_SHARE,
  wearOf,
} from '../commands/growth/room.ts';
import { RecordKind } from '../engine/machine/record-codec.ts';
import { putGrant } from '../engine/machine/room-records.ts';
import type { Eviction } from './eviction.ts';
import type { ServerHost } from './host.ts';
import { excessBytesOf } from './memory-ceiling.ts';
import type { MemoryJudges } from './memory-gate.ts';
import type { Service } from './service.ts';

type Host = Pick<ServerHost, 'ceiling' | 'engine'>;

/** Returns whether an account differs so much from the real room that it should be renewed. */
function isOutdated(account: Account | undefined, roomBytes: number): boolean {
  if (account === undefined || roomBytes === Infinity) return (account === undefined) !== (roomBytes === Infinity);
  const slackBytes = Math.max(account.slackBytes, LARGE_GROWTH_BYTES);
  const gainBytes = roomBytes - (account.roomBytes - account.spentBytes);
  return (
    wearOf(account) > RENEWED_SHARE ||
    gainBytes > RENEWED_SHARE * (Math.max(0, roomBytes) + slackBytes) ||
    gainBytes < -slackBytes / 2
  );
}

export class RoomGrants implements Service {
  readonly #server: Host;
  readonly #maxmemory: Eviction;
  /** Judges of `maxmemory` and of the caches. */
  readonly #limits: readonly Eviction[];
  /** State of the last grant. After a failure the next one waits for a tick. */
  #state: 'applied' | 'sent' | 'failed' = 'applied';
  /** Size of the data at which the overdraft's room ends. Followers keep it too, for a change of leader. */
  #overdraftEndBytes = Infinity;
  /** Least size of the data since they have passed that; Infinity while they are below it. */
  #overdrawnBytes = Infinity;

  constructor(server: Host, { eviction, caches }: MemoryJudges) {
    this.#server = server;
    this.#maxmemory = eviction;
    this.#limits = [eviction, ...caches];
  }

  tick(): void {
    if (this.#state === 'failed') this.#state = 'applied';
    this.#placeOverdraft();
    this.applied();
  }

  applied(): void {
    const { engine } = this.#server;
    const { machine } = engine;
    if (this.#state !== 'applied' || !engine.isLeader || engine.loading || machine.old.growthIsNotCounted) return;
    const { room } = machine;
    this.#placeOverdraft();
    const isDue = this.#isDue;
    if (!room.isGrantOwed && !isDue) return;
    const isMakingRoom = this.#makeRoom();
    if (isMakingRoom && !isDue) return;
    const accounts = this.#accounts();
    const grant = { basis: room.grants, answeredIndex: isMakingRoom ? 0 : machine.appliedIndex, accounts };
    this.#state = 'sent';
    engine.submitInternal(
      RecordKind.room,
      0,
      (builder) => putGrant(builder, grant),
      (error) => (this.#state = error === undefined ? 'applied' : 'failed'),
    );
  }

  /**
   * Lets the overdraft end a little above the ceiling's slack. Data that were above that before, as after a lowered
   * limit, get the same room above their lowest size since.
   */
  #placeOverdraft(): void {
    const { ceiling, engine } = this.#server;
    const { bytes } = ceiling.lowest;
    if (bytes === 0 || engine.loading) return void (this.#overdraftEndBytes = Infinity);
    const shareBytes = this.#shareBytes;
    const sinceBytes = Math.min(this.#overdraftEndBytes, ceiling.heldBytes + shareBytes);
    // While `maxmemory` rules alone, only a lack of room frees the indexes' unused memory, so scripts must get that far.
    const { heldBytes, isInForce, room } = ceiling;
    const roomEndBytes = !isInForce && room.areIndexesWasteful ? heldBytes + room.bytes : 0;
    this.#overdraftEndBytes = Math.max(bytes + 3 * shareBytes, roomEndBytes + shareBytes, sinceBytes);
    const isOverdrawn = heldBytes >= this.#overdraftEndBytes;
    this.#overdrawnBytes = isOverdrawn ? Math.min(this.#overdrawnBytes, heldBytes) : Infinity;
  }

  get #shareBytes(): number {
    return Math.floor(excessBytesOf(this.#server.ceiling.lowest.bytes) / 2);
  }

  /**
   * Strings get spare room beyond their bounds, so the slack begins where the data have really stopped. Until then it is
   * just enough for one script to pass the end.
   */
  get #overdraftSlackBytes(): number {
    if (this.#overdrawnBytes === Infinity) return DRAINING_BYTES_MAX;
    return this.#overdrawnBytes - this.#overdraftEndBytes + this.#shareBytes;
  }

  get #isDue(): boolean {
    const { room } = this.#server.engine.machine;
    if (isOutdated(room.accountOf(CEILING), this.#ceilingRoomBytes)) return true;
    for (const limit of this.#limits)
      if (isOutdated(room.accountOf(limit.database ?? MAXMEMORY), limit.roomBytes)) return true;
    return false;
  }

  /** Memory of deleted values that is not freed yet. */
  get #unfreedBytes(): number {
    return this.#server.engine.machine.keyspace.pendingFreeBytes;
  }

  get #ceilingRoomBytes(): number {
    const { ceiling } = this.#server;
    // A `maxmemory` that rules alone decides on small writes, however far the data are above the ceiling.
    const roomBytes = ceiling.isInForce ? ceiling.lowestRoomBytes : Math.max(0, ceiling.lowestRoomBytes);
    return roomBytes - this.#unfreedBytes;
  }

  /** Evicts for the writes that are held. Returns true if they should wait for that, or for memory to be freed. */
  #makeRoom(): boolean {
    const { ceiling, engine } = this.#server;
    let isMakingRoom = false;
    for (const limit of this.#limits) if (!limit.isFull(0) && limit.roomBytes <= 0) isMakingRoom = true;
    const { wantedBytes } = engine.machine.room;
    if (wantedBytes < LARGE_GROWTH_BYTES || wantedBytes <= this.#ceilingRoomBytes) return isMakingRoom;
    const lackingBytes = wantedBytes - ceiling.lowestRoomBytes;
    return lackingBytes <= 0 || (!ceiling.isInForce && this.#maxmemory.evicts(lackingBytes)) || isMakingRoom;
  }

  #accounts(): Account[] {
    const accounts: Account[] = [];
    const add = (scope: number, roomBytes: number, slackBytes: number): void => {
      const spentBytes = this.#server.engine.machine.room.accountOf(scope)?.spentBytes ?? 0;
      if (roomBytes !== Infinity) accounts.push({ scope, roomBytes, slackBytes, spentBytes });
    };
    add(CEILING, this.#ceilingRoomBytes, excessBytesOf(this.#server.ceiling.lowest.bytes) + this.#unfreedBytes);
    add(OVERDRAFT, this.#overdraftEndBytes - this.#server.ceiling.heldBytes, this.#overdraftSlackBytes);
    for (const limit of this.#limits) {
      const { roomBytes } = limit;
      add(limit.database ?? MAXMEMORY, roomBytes, roomBytes > 0 ? LARGE_GROWTH_BYTES : 0);
    }
    return accounts;
  }
}
