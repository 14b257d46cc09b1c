// Ends `holdfast snapshotter`. A kill can damage nothing under way, so a stop waits only for the end of the log to be
// archived, and gives up a snapshot in progress.
import type { Logger } from '../base/interfaces/logger.ts';
import type { RespPublisher } from '../client/resp-publisher.ts';
import type { ArchiveOrder } from '../node/snapshotter/child.ts';
import { UNARCHIVED_EXIT_CODE, warnOfUnarchived, warnOfUnchecked } from '../node/snapshotter/unarchived.ts';
import { exitDespiteHungCalls } from '../platform/exit.ts';
import type { PolicyKeeper } from '../snapshots/snapshotter/policy-keeper.ts';
import type { Snapshotter } from '../snapshots/snapshotter/snapshotter.ts';
import type { TailArchiver, TailState } from '../snapshots/snapshotter/tail-archiver.ts';

const SIGNALS = ['SIGINT', 'SIGTERM'] as const;
/** Time in which nodes that got the same signal as this process show that they need it. */
const NODES_MS = 500;

export interface Stoppable {
  readonly snapshotter: Snapshotter;
  readonly publisher: RespPublisher;
  readonly logger: Logger;
  /** Resolves once the cluster's name was written to the store, or has failed to be. A restore looks for that name. */
  readonly recorded: Promise<void>;
  readonly fail: (thrown: unknown) => never;
}

function runTail(
  { publisher, recorded, fail }: Stoppable,
  tail: TailArchiver,
  onReport: (state: TailState) => void,
): void {
  publisher.isStopping = true;
  recorded.then(() => tail.run(onReport)).catch(fail);
}

/**
 * Ends with the node, and archives what the node orders during its stop. Ctrl-C and systemd signal this process
 * together with the node, so a signal ends it only if no order follows.
 */
export function stopWithNode(stoppable: Stoppable, keeper: PolicyKeeper): void {
  let tail: TailArchiver | undefined;
  const exit = (): never => exitDespiteHungCalls(0);
  process.stdin.on('end', exit).on('error', exit);
  for (const signal of SIGNALS) process.on(signal, () => setTimeout(() => tail ?? exit(), NODES_MS));
  process.on('message', ({ index, policy }: ArchiveOrder) => {
    keeper.follow(policy);
    if (tail === undefined) {
      tail = stoppable.snapshotter.stopForTail();
      // A message fails only if the node has ended.
      runTail(stoppable, tail, (state) => process.send?.(state, (error: Error | null) => error && exit()));
    }
    tail.want(index);
  });
}

/** Ends at a signal, once all that was committed then is archived, and no stopping node relies on this process. */
export function stopAtSignal(stoppable: Stoppable, timeoutMs: number): void {
  let stopping: Promise<void> | undefined;
  for (const why of SIGNALS)
    process.on(why, () => void (stopping ??= stop(stoppable, why, timeoutMs).catch(stoppable.fail)));
}

async function stop(stoppable: Stoppable, why: string, timeoutMs: number): Promise<never> {
  const { snapshotter, logger } = stoppable;
  logger.info({ why }, 'stopping');
  const beganMs = performance.now();
  const tail = snapshotter.stopForTail();
  let writtenIndex = snapshotter.progress()?.commitIndex ?? 0;
  let isKnown = false;
  await new Promise<void>((resolve, reject) => {
    setTimeout(resolve, timeoutMs);
    tail.askCommitIndex().then((index) => {
      [writtenIndex, isKnown] = [index, true];
      tail.want(index);
    }, reject);
    runTail(stoppable, tail, ({ restorableIndex, isAwaited, hasFailed }) => {
      const isComplete = restorableIndex >= writtenIndex && !isAwaited && performance.now() - beganMs >= NODES_MS;
      if (isKnown && (isComplete || hasFailed)) resolve();
    });
  });
  const { restorableIndex, fault: error } = tail.state;
  if (!isKnown && writtenIndex === 0) warnOfUnchecked(logger, 'no member has named the end of the log');
  if (restorableIndex >= writtenIndex) exitDespiteHungCalls(0);
  warnOfUnarchived(logger, restorableIndex, writtenIndex, error);
  exitDespiteHungCalls(UNARCHIVED_EXIT_CODE);
}
