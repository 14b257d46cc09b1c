// Entry point of the consensus thread: runs Consensus (consensus-setup.ts) beside the engine's thread. A log that can't
// be opened ends the process.
import type { Histogram } from 'node:perf_hooks';
import { parentPort, workerData } from 'node:worker_threads';
import { must } from '../base/assert.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { LogBase } from '../base/log-base.ts';
import type { Crowding } from '../base/memory-needs.ts';
import { engineBase, fatalIndex } from '../log/consensus/poison-records.ts';
import { openApplyMarks, type SharedMarks } from '../log/disk/apply-marks.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import { collectAbove } from '../platform/collect-garbage.ts';
import { PinoLogger } from '../platform/logger.ts';
import { routeLookups } from '../platform/names/lookups.ts';
import { SharedCellWriter } from '../platform/shared-cell.ts';
import { watchStalls } from '../platform/stall-watch.ts';
import { PortConsensusLink, type LinkEnd } from '../platform/thread-link.ts';
import type { TlsIdentity } from '../platform/tls-acceptor.ts';
import { watchApply } from './apply-watch.ts';
import { openMember, setUpConsensus, type ConsensusFacts, type ConsensusSettings } from './consensus-setup.ts';
import { type HangWatchSettings, watchHangs } from './hang-watch.ts';
import { watchThreadActivity } from './thread-activity.ts';

export interface ConsensusThreadData extends ConsensusSettings, HangWatchSettings {
  /** First identity for TLS between nodes; later ones come as messages. Undefined: no TLS. */
  readonly tls: { readonly isOptional: boolean; readonly identity: TlsIdentity } | undefined;
  readonly stallResolutionMs: number;
  /** Processor time for one record; 0: no limit. */
  readonly recordSecondsMax: number;
  readonly crowding: Crowding;
  readonly cell: SharedArrayBuffer;
  readonly link: LinkEnd;
}

/** Messages to the main thread besides the link. */
export type ConsensusThreadMessage =
  | (ConsensusFacts & {
      readonly type: 'ready';
      /**
       * Point up to which this node's state must come from a snapshot: the log begins behind it, or can't take this
       * node past it.
       */
      readonly base: LogBase;
      readonly fatalIndex: number;
      readonly marks: SharedMarks;
      /** Shared histogram of this thread's stalls: both threads read and reset it. */
      readonly stalls: Histogram;
    })
  /** Sent if the thread can't start. */
  | { readonly type: 'failed'; readonly code: string; readonly message: string };

/** Must stay referenced: if collected as garbage, it would stop recording. */
const stallHistogram = watchStalls((workerData as ConsensusThreadData).stallResolutionMs);

function peerTls({ tls }: ConsensusThreadData): PeerTls | undefined {
  if (tls === undefined) return undefined;
  let { identity } = tls;
  must(parentPort).on('message', (later: TlsIdentity) => (identity = later));
  return { isOptional: tls.isOptional, identity: () => identity };
}

async function main(): Promise<void> {
  const data = workerData as ConsensusThreadData;
  collectAbove(data.crowding);
  const parent = must(parentPort, 'the consensus thread must run as a worker');
  const logger = new PinoLogger({ ...data.logger, thread: 'consensus' });
  const member = openMember(data, logger);
  const { path, identity } = member.dataDir;
  const { marks, forEngine } = openApplyMarks(path, identity.incarnation, member.store.lastIndex);
  if (marks.doubt !== undefined)
    logger.info({ reason: marks.doubt }, 'this node does not know which writes it had answered, as after a reboot');
  const tls = peerTls(data);
  const { consensus, facts, members } = await setUpConsensus(data, member, {
    logger,
    marks,
    engineActivity: watchThreadActivity(process.pid),
    tls,
    link: new PortConsensusLink(data.link),
    cell: new SharedCellWriter(data.cell),
  });
  parent.postMessage({
    type: 'ready',
    ...facts,
    base: engineBase(marks, member.store),
    fatalIndex: fatalIndex(marks),
    marks: forEngine,
    stalls: stallHistogram,
  } satisfies ConsensusThreadMessage);
  watchApply(forEngine, marks, data.recordSecondsMax, logger);
  watchHangs(data, { facts, members, syncs: member.store.syncs, marks: forEngine, tls, logger });
  consensus.start();
}

routeLookups();
main().catch((thrown: unknown) => {
  must(parentPort).postMessage({
    type: 'failed',
    code: thrown instanceof OperationalError ? thrown.code : 'INTERNAL',
    message:
      thrown instanceof OperationalError
        ? thrown.message
        : thrown instanceof Error
          ? (thrown.stack ?? thrown.message)
          : errorText(thrown),
  } satisfies ConsensusThreadMessage);
});
