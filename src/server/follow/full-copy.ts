// Loads a full copy of the primary, as steps in a follower's log.
import { MiB } from '../../base/limits.ts';
import type { PulledPage } from '../../commands/following/api.ts';
import type { Step } from '../../commands/following/following.ts';
import { nameOf, type OtherCluster, type Position } from '../../commands/following/state.ts';
import { type Job, type JobHost, sleep } from '../links/jobs.ts';
import type { Remote } from './dial.ts';
import { pagesOf } from './remote.ts';

/** Pages that are asked for at once, so that a long round trip does not limit the speed. */
const PAGES_AHEAD = 8;
/** Memory of deleted data above which a copy waits, so that a node never needs room for both. */
const UNFREED_BYTES_MAX = 64 * MiB;
const UNFREED_LOOK_MS = 20;

/** Connection to a node of the primary, and the way of its pages into this cluster's log. */
export interface CopyLink {
  readonly remote: Remote;
  readonly primary: OtherCluster;
  /** Position after the last step; undefined while the copy is not whole. */
  readonly position: Position | undefined;
  step(step: Step, commands?: Uint8Array): Job;
  apply(pages: readonly PulledPage[]): Job;
  reportIfDue(): Job;
}

export function* loadFullCopy(server: JobHost, link: CopyLink): Job {
  const { engine, log } = server;
  const [first] = yield* pagesOf(link.remote, ['COPY']);
  log.warn({ primary: nameOf(link.primary) }, 'loading a full copy of the primary; keys are not served meanwhile');
  yield* link.step({ kind: 'copy' }, first!.commands);
  while (engine.machine.keyspace.pendingFreeBytes > UNFREED_BYTES_MAX) yield* sleep(server, UNFREED_LOOK_MS);
  const asked: Job<PulledPage[]>[] = [];
  while (link.position === undefined) {
    while (asked.length < PAGES_AHEAD) asked.push(pagesOf(link.remote, ['MORE']));
    yield* link.apply(yield* asked.shift()!);
    yield* link.reportIfDue();
  }
}
