// Schedules work on the data that no client asks for. The leader expires and evicts keys (expiry.ts, eviction.ts) and
// makes checkpoints, through the log. Each node frees and moves memory in its own time: no replicated state depends on
// that.
//
// What must hold:
// - A checkpoint record ends its entry, since a snapshot is taken there and contains whole entries.
// - This work goes on while the leader is congested, which clients can keep up for ever. Each kind limits its own
//   records under way.
import type { Clock } from '../base/interfaces/clock.ts';
import type { Engine } from '../engine/engine.ts';
import { putVerdict, type Verdict } from '../engine/machine/checkpoints.ts';
import { RecordKind } from '../engine/machine/record-codec.ts';
import type { DigestPoll } from './agreement/digest-poll.ts';
import { Defragmenter } from './defragmenter.ts';
import type { Eviction } from './eviction.ts';
import type { Expiry } from './expiry.ts';
import type { MemoryRoom } from './memory-room.ts';

const CHECKPOINT_ENTRIES = 10_000;
const CHECKPOINT_MS = 60_000;
/** Shortest interval between checkpoints for a waiting snapshotter, or for members that differ. */
const WANTED_CHECKPOINT_MS = 100;
/** Longest interval between checkpoints while long strings are not digested yet. */
const DIGEST_CHECKPOINT_MS = 2 * CHECKPOINT_MS;
/** Longest that a snapshotter waits for that; it reports a fault after half a minute. */
const DIGEST_WANTED_MS = 10_000;
/** Elements freed between two looks at the clock. */
const FREE_BATCH_ENTRIES = 256;
/** Time for freeing memory in one turn. */
const FREE_SLICE_MS = 1;
/** Rest between slices if the node had other work. Otherwise freeing continues in the next turn. */
const FREE_REST_MS = 5;
/** Shorter rest while keys and memory still to be freed exceed maxmemory. */
const FREE_REST_PRESSED_MS = 1;

export class Maintenance {
  readonly #engine: Engine;
  readonly #expiry: Expiry;
  readonly #evictions: readonly Eviction[];
  #lastCheckpointMs = 0;
  /** Last time at which no snapshotter waited for a checkpoint. */
  #unwantedMs = 0;
  #checkpointing = false;
  #freeing = false;
  /** Calls plus applied index at the last check for work. */
  #workSeen = 0;
  readonly #clock: Clock;
  /** Returns how many commands clients have called. */
  readonly #calls: () => number;
  readonly #wantsCheckpoint: () => boolean;
  readonly #poll: Pick<DigestPoll, 'verdict'>;
  readonly #defragmenter: Defragmenter;

  /** `wantsCheckpoint`: whether a snapshotter waits for one. */
  constructor(
    engine: Engine,
    expiry: Expiry,
    evictions: readonly Eviction[],
    clock: Clock,
    calls: () => number,
    wantsCheckpoint: () => boolean,
    poll: Pick<DigestPoll, 'verdict'>,
    room: MemoryRoom,
  ) {
    this.#engine = engine;
    this.#expiry = expiry;
    this.#evictions = evictions;
    this.#clock = clock;
    this.#calls = calls;
    this.#wantsCheckpoint = wantsCheckpoint;
    this.#poll = poll;
    this.#defragmenter = new Defragmenter(engine, clock, room, () => this.#hasWorked());
  }

  /** Runs `hz` times a second. */
  cron(nowMs: number): void {
    const { machine } = this.#engine;
    if (!machine.bootstrapped) return;
    machine.keyspace.prepare();
    if (!this.#freeing) this.#free();
    this.#defragmenter.cron(this.#freeing);
    if (!this.#engine.isLeader || this.#engine.isSettling) return;
    const verdict = this.#poll.verdict(nowMs);
    const hasRested = nowMs - this.#lastCheckpointMs >= WANTED_CHECKPOINT_MS;
    if (verdict?.isUrgent === true && hasRested) this.#checkpoint(nowMs, verdict);
    if (this.#engine.isOut) return;
    const { isFull } = this.#engine.logQuota;
    this.#expiry.findExpired();
    for (const eviction of this.#evictions) eviction.evictIfNeeded();
    // A full log gets checkpoints too, since compaction needs a snapshot. The interval limits snapshotters that keep
    // asking.
    const isWanted = hasRested && this.#wantsCheckpoint();
    // A checkpoint now would make every node read long strings to their end at once. A little later that is done in
    // small steps.
    if (!isWanted) this.#unwantedMs = nowMs;
    const mayWait =
      nowMs - this.#lastCheckpointMs < DIGEST_CHECKPOINT_MS && nowMs - this.#unwantedMs < DIGEST_WANTED_MS;
    if (verdict === undefined || !this.#isLastCheckpointKnown || (machine.keyspace.owesDigest && mayWait)) return;
    if (isWanted || this.#isCheckpointDue(nowMs, isFull)) this.#checkpoint(nowMs, verdict);
  }

  /**
   * False around a change of the leader, when a checkpoint could land in the log behind one that this node has not
   * applied: a new leader has not reached its own term, or the record would wait for the successor. Its verdict would
   * skip that checkpoint, and a snapshot that was made there would be written in vain.
   */
  get #isLastCheckpointKnown(): boolean {
    const { machine, term, requests } = this.#engine;
    return machine.appliedTerm === term && !requests.isTransferring;
  }

  /** Frees removed data for one slice, and schedules the next if there is more. */
  #free(): void {
    const { keyspace } = this.#engine.machine;
    const isBusy = this.#hasWorked();
    const startedMs = this.#clock.monotonicMs();
    let more = true;
    while (more && this.#clock.monotonicMs() - startedMs < FREE_SLICE_MS)
      more = keyspace.rehashStep(FREE_BATCH_ENTRIES);
    this.#freeing = more;
    if (!more) return;
    const goOn = (): void => this.#free();
    const restMs = this.#evictions.some(({ isPressed }) => isPressed) ? FREE_REST_PRESSED_MS : FREE_REST_MS;
    if (isBusy) this.#clock.after(restMs, goOn);
    // The end of the turn comes after the input that the sockets have delivered.
    else this.#clock.endOfTurn(goOn);
  }

  /**
   * Returns whether this node had work since the last call. Applying counts too: followers apply the writes of the
   * leader's clients, and all nodes free the same memory at the same time, perhaps on one machine.
   */
  #hasWorked(): boolean {
    const work = this.#calls() + this.#engine.machine.appliedIndex;
    const hasWorked = work !== this.#workSeen;
    this.#workSeen = work;
    return hasWorked;
  }

  /**
   * A full log gets a checkpoint a minute even without new entries: a snapshot is published, and the log cut, only
   * after the checkpoint that follows the snapshot's own.
   */
  #isCheckpointDue(nowMs: number, isFull: boolean): boolean {
    if (isFull) return nowMs - this.#lastCheckpointMs >= CHECKPOINT_MS;
    const { machine } = this.#engine;
    const since = machine.appliedIndex - machine.lastCheckpointIndex;
    // Checkpoints also delete the parts of values that a client has abandoned.
    const isNeeded = since > 1 || machine.keyspace.hidden.partCounts.volatileSize > 0;
    return since >= CHECKPOINT_ENTRIES || (isNeeded && nowMs - this.#lastCheckpointMs >= CHECKPOINT_MS);
  }

  /** Logs a record that makes every node compare digests (src/engine/machine/checkpoints.ts). */
  #checkpoint(nowMs: number, verdict: Verdict): void {
    if (this.#checkpointing) return;
    this.#checkpointing = true;
    this.#lastCheckpointMs = nowMs;
    this.#engine.submitInternal(
      RecordKind.checkpoint,
      0,
      (builder) => putVerdict(builder, verdict),
      () => {
        this.#checkpointing = false;
      },
    );
    // The checkpoint must end its entry, so no rider may follow: snapshots are taken there, and contain whole entries.
    this.#engine.flushNow(false);
  }
}
