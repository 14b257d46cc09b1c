// Start of consensus: the node's first state, and the configuration of the Raft core from the driver's options, the
// limits and the log store.
import { configurationsOf, type Configuration, type ConfigurationAt } from '../../base/configuration.ts';
import { OperationalError } from '../../base/errors.ts';
import { isWitness } from '../../base/incarnation.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import {
  APPEND_MESSAGE_BYTES_MAX,
  INFLIGHT_BYTES_MAX,
  INFLIGHT_MESSAGES_MAX,
  UNCOMMITTED_BYTES_MAX,
  UNSYNCED_BYTES_MAX,
} from '../../base/limits.ts';
import type { RaftConfig } from '../raft/types.ts';
import type { CachedLog } from './cached-log.ts';
import type { ConsensusOptions } from './consensus-options.ts';
import { CONFIGURATIONS } from './member-news.ts';
import { NodeState } from './node-state.ts';
import { replayBase } from './poison-records.ts';
import { storedPromiseMs } from './stored-promise.ts';

export function initialState({ incarnation, rejoining, marks, store }: ConsensusOptions): NodeState {
  const data = isWitness(incarnation) ? 'none' : replayBase(marks, store) > 0 ? 'loading' : 'loaded';
  return new NodeState(rejoining ? 'rejoining' : 'member', data);
}

export function raftConfig(
  options: ConsensusOptions,
  state: NodeState,
  log: CachedLog,
  hasData: (id: number) => boolean,
): RaftConfig {
  const { id, store, electionTicks, heartbeatTicks, tickMs, leaseDriftMs, readConsistency, random } = options;
  return {
    id,
    configurations: storedConfigurations(store, options.configuration),
    storage: log,
    electionTicks,
    heartbeatTicks,
    tickMs,
    leaseDriftMs,
    appendBytesMax: APPEND_MESSAGE_BYTES_MAX,
    inflightBytesMax: INFLIGHT_BYTES_MAX,
    inflightMessagesMax: INFLIGHT_MESSAGES_MAX,
    uncommittedBytesMax: UNCOMMITTED_BYTES_MAX,
    unsyncedBytesMax: UNSYNCED_BYTES_MAX,
    readConsistency,
    holdsCommit: true,
    restarted: store.hardState.term > 0 || store.lastIndex > 0,
    storedPromiseMs: storedPromiseMs(store),
    rejoining: state.isRejoining,
    loading: !state.mayDeliver,
    hasData,
    random,
  };
}

/** Returns the stored configurations, or `first`, the node's initial one, if there are none. */
function storedConfigurations(store: LogStore, first: Configuration): readonly ConfigurationAt[] {
  const bytes = store.meta(CONFIGURATIONS);
  if (bytes === undefined) return [{ index: 0, configuration: first }];
  const list = configurationsOf(bytes);
  if (list === undefined)
    throw new OperationalError(
      'DATA_DIR',
      'this release cannot read the membership stored in the log; use the release that wrote it',
    );
  return list;
}
