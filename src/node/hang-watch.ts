// Starts the thread that watches for hung disk calls (hang-watch-thread.ts), and keeps it supplied with all that it needs
// once the other threads hang. Runs on the consensus thread.
import { isIP } from 'node:net';
import type { Worker } from 'node:worker_threads';
import type { ClusterSecrets } from '../base/cluster-secrets.ts';
import type { MemberAddress } from '../base/configuration.ts';
import type { Inquiry, NodeAddress } from '../base/inquiry.ts';
import type { SyncCounts } from '../base/interfaces/log-store.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { blameNone, type SharedMarks } from '../log/disk/apply-marks.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import type { LoggerOptions } from '../platform/logger.ts';
import { addressesOf } from '../platform/names/lookups.ts';
import { newPulse, PULSE_MS, startPulse } from '../platform/pulse.ts';
import type { TlsIdentity } from '../platform/tls-acceptor.ts';
import type { ConsensusFacts } from './consensus-setup.ts';
import { ownThreadId } from './thread-activity.ts';
import { startThread } from './workers.ts';

const BRIEFING_MS = 5000;

export interface HangWatchSettings {
  /** 0: no limit. */
  readonly hangSecondsMax: number;
  readonly enginePulse: Int32Array;
  readonly secrets: ClusterSecrets;
  readonly logger: Omit<LoggerOptions, 'thread'>;
}

export interface HangWatchData extends HangWatchSettings {
  readonly clusterId: string;
  readonly consensusThreadId: number;
  readonly consensusPulse: Int32Array;
  /** Number of the log's sync that is under way on another thread; 0: none. */
  readonly pendingSync: Int32Array;
}

/** Message to the watching thread. Hosts are IP addresses, since look-ups pass through the threads that may hang. */
export interface Briefing {
  readonly inquiry: Inquiry;
  readonly others: readonly NodeAddress[];
  readonly tls: { readonly isOptional: boolean; readonly identity: TlsIdentity } | undefined;
}

export interface HangWatchParts {
  readonly facts: ConsensusFacts;
  readonly members: () => readonly MemberAddress[];
  readonly syncs: SyncCounts | undefined;
  readonly marks: SharedMarks;
  readonly tls: PeerTls | undefined;
  readonly logger: Logger;
}

/** Starts no thread while the node is its cluster's only member, which never ends itself. */
export function watchHangs(settings: HangWatchSettings, parts: HangWatchParts): void {
  if (settings.hangSecondsMax === 0) return;
  const { facts, members, tls } = parts;
  let thread: Worker | undefined;
  const brief = async (): Promise<void> => {
    const self = members().find(({ id }) => id === facts.nodeId);
    const others = members().filter(({ id }) => id !== facts.nodeId);
    if (self === undefined || others.length === 0) return;
    thread ??= startWatching(settings, parts);
    thread.postMessage({
      inquiry: { from: self, incarnation: facts.incarnation, wish: 'look' },
      others: (await Promise.all(others.map(byIpAddress))).flat(),
      tls: tls && { isOptional: tls.isOptional, identity: tls.identity() },
    } satisfies Briefing);
  };
  const tryToBrief = (): void => void brief().catch((error: unknown) => logUnwatched(parts.logger, error));
  tryToBrief();
  setInterval(tryToBrief, BRIEFING_MS).unref();
}

const logUnwatched = (logger: Logger, error: unknown): void =>
  logger.warn({ error }, 'the watch for hung disk calls has failed: this node may not exit if its disk hangs');

/** Leaves out a member whose name does not resolve. The dials of that member log the reason. */
async function byIpAddress(member: NodeAddress): Promise<NodeAddress[]> {
  const hosts = isIP(member.host) === 0 ? await addressesOf(member.host).catch(() => []) : [member.host];
  return hosts.map((host) => ({ ...member, host }));
}

function startWatching(settings: HangWatchSettings, { facts, syncs, marks, logger }: HangWatchParts): Worker {
  const data: HangWatchData = {
    hangSecondsMax: settings.hangSecondsMax,
    enginePulse: settings.enginePulse,
    secrets: settings.secrets,
    logger: settings.logger,
    clusterId: facts.clusterId,
    consensusThreadId: ownThreadId(),
    consensusPulse: newPulse(),
    pendingSync: new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT)),
  };
  const thread = startThread('hang-watch-thread', data, { resourceLimits: { maxYoungGenerationSizeMb: 1 } });
  // That write may hang too, so the watching thread must not make it.
  startPulse(data.consensusPulse, () => blameNone(marks));
  setInterval(() => (data.pendingSync[0] = syncs?.isPending === true ? syncs.ended + 1 : 0), PULSE_MS).unref();
  thread.on('error', (error) => logUnwatched(logger, error));
  thread.unref();
  return thread;
}
