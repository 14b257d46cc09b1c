// Loads a full copy of the primary, as steps in a standby's log. A standby that has a whole state keeps and serves it
// while the copy is staged beside it (src/features/standby/machine/staged-copy.ts).
//
// What must hold:
// - The old state is given up only for a whole copy, or when memory would not hold both. Only the leader judges that,
//   and a step tells the other members.
// - Commands that would change the old state wait here, and are logged in the step that installs the copy.
// - No key of a first copy is logged while a snapshotter has yet to hear that the primary's backup is encrypted.
import { OperationalError } from '../../../base/errors.ts';
import type { Job } from '../../../base/job.ts';
import { MiB, RECORD_BYTES_MAX } from '../../../base/limits.ts';
import { YES } from '../../../base/replicated-settings.ts';
import { Args } from '../../../resp/args.ts';
import { commandFrame } from '../../../resp/frame.ts';
import { parseMultibulk } from '../../../resp/multibulk.ts';
import { SEGMENTS_FILL_MAX } from '../../../server/eviction.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Connection } from '../../../server/links/connection.ts';
import { type JobHost, sleep } from '../../../server/links/jobs.ts';
import { submitStep } from '../../../server/links/steps.ts';
import { cutMs } from '../../../server/replicas/whole-keys.ts';
import { ownershipOf } from '../../shards/machine/part.ts';
import type { PulledPage } from '../machine/api.ts';
import type { StandbyStep } from '../machine/cluster-role.ts';
import { nameOf, type OtherCluster, type Position } from '../machine/state.ts';
import { allowSilence, pagesOf } from './remote.ts';

type Host = JobHost & Pick<ServerHost, 'ceiling' | 'snapshots'>;

/** Pages that are asked for at once, so that a long round trip does not limit the speed. */
const PAGES_AHEAD = 8;
/** Memory of deleted data above which a copy waits, so that a node never needs room for both. */
const UNFREED_BYTES_MAX = 64 * MiB;
const UNFREED_POLL_MS = 20;
const SNAPSHOTTERS_POLL_MS = 100;
/** Longest wait for room in the log. The primary gives a copy up after five idle minutes. */
const ROOM_WAIT_MS = 240_000;
const ROOM_POLL_MS = 100;
/** Time after which a wait for room is reported. The link counts as down by then. */
const ROOM_REMARK_MS = 5000;
/** Memory of the machine that a staged copy leaves free, and the share of the data that it adds for snapshots. */
const SPARE_BYTES_MIN = 256 * MiB;
const SPARE_SHARE = 0.25;

const INSTALL = commandFrame(['HOLDFAST', 'STEP', 'INSTALL']);

/** Connection to a node of the primary, and the way of its pages into this cluster's log. */
export interface CopyLink {
  readonly remote: Connection;
  readonly primary: OtherCluster;
  /** Position after the last step; undefined while the data are no state that the primary had. */
  readonly position: Position | undefined;
  step(step: StandbyStep, commands?: Uint8Array): Job;
  apply(pages: readonly PulledPage[]): Job;
  reportIfDue(): Job;
}

/** Returns why this cluster's log cannot take a step of so many bytes now. */
export function shortageText({ engine }: Host, bytes: number): string | undefined {
  const shortage = engine.logQuota.shortage(bytes);
  if (shortage === 'log-full') return "this cluster's log has reached log-disk-bytes-max";
  return shortage && "this cluster's disks are nearly full";
}

export function* loadFullCopy(server: Host, link: CopyLink): Job {
  const { engine, log } = server;
  const primary = nameOf(link.primary);
  const [first] = yield* pagesOf(link.remote, ['COPY']);
  // The old state is not given up for a copy that cannot become whole.
  const error = server.ceiling.copyError(first!.head.dataBytes ?? 0);
  if (error !== undefined) throw new OperationalError('CONFIG', error);
  allowSilence(link.remote, cutMs(first!.head.dataBytes ?? 0));
  const pages = new CopyPages(server, link);
  const { slots } = first!.head;
  // A shard cannot serve its old keys beside other slots.
  const mayStage = link.position !== undefined && (slots ?? '') === ownershipOf(engine.machine).owned.text;
  if (mayStage && hasRoom(server)) {
    log.warn({ primary }, 'loading a full copy of the primary; the old data are served meanwhile');
    if (yield* stage(server, link, first!, pages)) return;
    log.warn({ primary }, 'memory does not hold both the old data and the new copy; keys are not served meanwhile');
  } else {
    log.warn({ primary }, 'loading a full copy of the primary; keys are not served meanwhile');
    yield* link.step({ kind: 'copy', slots }, first!.commands);
    while (engine.machine.settings['backup-encryption'] === YES && server.snapshots.mayStorePlain)
      yield* sleep(server, SNAPSHOTTERS_POLL_MS);
  }
  while (engine.machine.keyspace.pendingFreeBytes > UNFREED_BYTES_MAX) yield* sleep(server, UNFREED_POLL_MS);
  while (link.position === undefined) yield* link.apply([yield* pages.next()]);
}

/** Pages of a copy after its first. */
class CopyPages {
  readonly #server: Host;
  readonly #link: CopyLink;
  readonly #asked: Job<PulledPage[]>[] = [];
  readonly #arrived: PulledPage[] = [];

  constructor(server: Host, link: CopyLink) {
    this.#server = server;
    this.#link = link;
  }

  *next(): Job<PulledPage> {
    if (this.#arrived.length === 0) {
      yield* this.#link.reportIfDue();
      while (this.#asked.length < PAGES_AHEAD) this.#asked.push(pagesOf(this.#link.remote, ['MORE']));
      for (const page of yield* this.#asked.shift()!) this.#arrived.push(page);
    }
    const page = this.#arrived.shift()!;
    yield* this.#awaitRoom(page.commands.length);
    return page;
  }

  /** Waits for a snapshot to free the log. A copy that is larger than the log's room would else begin anew for ever. */
  *#awaitRoom(bytes: number): Job {
    const shortage = yield* this.#shortageAfter(ROOM_REMARK_MS, bytes);
    if (shortage === undefined) return;
    const { engine, log } = this.#server;
    const problem = `the copy waits for a snapshot, since ${shortage}`;
    log.warn({ problem }, 'the full copy waits for room in the log');
    // A logged problem would drop a staged copy. The next page ends the problem.
    if (this.#link.position === undefined) yield* submitStep(engine, ['HOLDFAST', 'STEP', 'PROBLEM', problem]);
    yield* this.#shortageAfter(ROOM_WAIT_MS - ROOM_REMARK_MS, bytes);
  }

  /** Waits up to `ms` for room, and returns the shortage that remains. */
  *#shortageAfter(ms: number, bytes: number): Job<string | undefined> {
    const server = this.#server;
    for (const untilMs = server.monotonicMs() + ms; ; yield* sleep(server, ROOM_POLL_MS)) {
      const shortage = shortageText(server, bytes);
      if (shortage === undefined || server.monotonicMs() >= untilMs) return shortage;
    }
  }
}

/** Returns whether this node can take another page beside the old state. */
function hasRoom({ ceiling, engine, options }: Host): boolean {
  const { keyspace, settings } = engine.machine;
  const { usedBytes, residentBytes, pendingFreeBytes, segmentUsedBytes, segmentBytesMax } = keyspace;
  return (
    !ceiling.isReached &&
    (settings.maxmemory === 0 || usedBytes - pendingFreeBytes < settings.maxmemory) &&
    segmentUsedBytes - pendingFreeBytes < SEGMENTS_FILL_MAX * segmentBytesMax &&
    (options.spareBytes?.() ?? Infinity) + pendingFreeBytes > SPARE_BYTES_MIN + SPARE_SHARE * residentBytes
  );
}

/** Stages pages until the copy is whole or memory is short, and installs them. Returns whether the copy is whole. */
function* stage(server: Host, link: CopyLink, first: PulledPage, pages: CopyPages): Job<boolean> {
  const sorter = new Sorter();
  yield* link.step({ kind: 'stage' });
  for (let { head, commands } = first; ; { head, commands } = yield* pages.next()) {
    const staged = commandFrame(['HOLDFAST', 'STEP', 'STAGED', sorter.stagedOf(commands)]);
    yield* link.step({ kind: 'staged', epoch: head.epoch }, staged);
    if (head.position === undefined && hasRoom(server)) continue;
    yield* link.apply([{ head, commands: Buffer.concat([INSTALL, ...sorter.held]) }]);
    return head.position !== undefined;
  }
}

/** Sorts the commands of a copy into those that can be staged, and those that must wait for the install. */
class Sorter {
  readonly held: Uint8Array[] = [];
  /** Primary's settings, under which its commands have their effects. */
  #settings: Uint8Array = new Uint8Array(0);

  stagedOf(commands: Uint8Array): Uint8Array {
    const args = new Args();
    const runs = [this.#settings];
    let from = 0;
    for (let at = 0, end; at < commands.length; at = end) {
      end = parseMultibulk(args, commands, at, commands.length, 0x7fff_ffff, RECORD_BYTES_MAX);
      if (end < 0) throw new OperationalError('PEER', 'the primary has sent malformed commands');
      if (!mustWait(args)) continue;
      const command = Buffer.from(commands.subarray(at, end));
      this.held.push(command);
      if (args.is(1, 'STEP') && args.is(2, 'SETTINGS')) this.#settings = command;
      else {
        runs.push(commands.subarray(from, at));
        from = end;
      }
    }
    return Buffer.concat([...runs, commands.subarray(from)]);
  }
}

/** Returns whether the command concerns other state than keys and the entries of HOLDFAST ONCE. */
function mustWait(args: Args): boolean {
  if (args.is(0, 'FUNCTION') || args.is(0, 'SCRIPT')) return true;
  if (args.count < 4 || !args.is(0, 'HOLDFAST') || !args.is(1, 'STEP')) return false;
  return !args.is(2, 'IDS') || args.is(3, 'WHOLE');
}
