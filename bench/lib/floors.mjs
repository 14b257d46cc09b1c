// Holdfast's performance targets, as a share of a peer's result in the same run. Reads are compared with redis-server
// without persistence. Writes are compared with appendfsync always, the closest that a single Redis comes to a durable
// write.
/** Targets for the geometric means of the leaderboard bench. */
export const LEADERBOARD_FLOORS = {
  'reads P1': { of: 'redis', share: 0.8 },
  'reads P16': { of: 'redis', share: 0.8 },
  'writes P1': { of: 'redis-aof-always', share: 0.5 },
  'writes P16': { of: 'redis-aof-always', share: 0.9 },
};

/** Targets by load name. Those for writes apply to one node (three nodes: 0.35 and 0.5). */
export const THROUGHPUT_FLOORS = {
  'SET P1': { of: 'redis-aof-always', share: 0.5 },
  'GET P1': { of: 'redis', share: 0.85 },
  'SET P16': { of: 'redis-aof-always', share: 1 },
  'GET P16': { of: 'redis', share: 0.8 },
};
