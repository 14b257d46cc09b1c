// Answers the engine's questions about memory, members and unfinished work.
import { Errors } from '../commands/errors.ts';
import type { EnginePolicy } from '../engine/engine-options.ts';
import type { ServerHost } from './host.ts';
import type { MemoryJudges } from './memory-gate.ts';
import type { ReliablePops } from './pops/reliable-pops.ts';

type Host = Pick<ServerHost, 'engine' | 'group' | 'pubsub'> & {
  readonly ceiling: { readonly error: string };
  readonly pops: ReliablePops;
};

export function enginePolicyOf(server: Host, { eviction, caches, ceiling }: MemoryJudges): EnginePolicy {
  const { engine } = server;
  return {
    // The forwarding node has judged the write too, but perhaps by old figures, and only the leader evicts.
    isOutOfMemory: () => {
      // A leader that has dropped out must not choose keys to evict by its own data.
      if (engine.isOut) return false;
      if (engine.isLeader) for (const cache of caches) cache.evictIfNeeded();
      return eviction.isFull(0) || ceiling.isFull(0) || eviction.segmentsAreFull;
    },
    areSegmentsFull: () => eviction.segmentsAreFull,
    outOfMemoryError: () =>
      eviction.segmentsAreFull ? Errors.segmentsFull : ceiling.isFull(0) ? server.ceiling.error : Errors.oom,
    isShortOfReplicas: () => !server.group.hasReplicasToWrite,
    hasOpenWork: () => server.pubsub.isAwaiting || server.pops.isBusy,
    takeRider: () => server.pops.takeConfirmations(),
  };
}
