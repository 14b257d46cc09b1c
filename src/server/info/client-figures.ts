// Gathers the figures of this node's clients for INFO. Most come from counters. The others need a census of all
// connections, which Redis also takes only in its cron.
//
// What must hold: INFO costs no more among many connections than among few, since ioredis sends it on every connection.
import { keyId } from '../../base/key-id.ts';
import type { ServerHost } from '../host.ts';
import { memoryOf } from '../sessions/client-info.ts';
import type { ClientCensus } from './client-counts.ts';

export interface InfoClients extends Omit<ClientCensus, 'takenMs' | 'bytes'> {
  readonly connected: number;
  readonly maxClients: number;
  readonly blocked: number;
  readonly subscribed: number;
  readonly watching: number;
  readonly watchedKeys: number;
  /** Budget of all connections; its limit is 0 if there is none. */
  readonly budget: { readonly limitBytes: number; readonly usedBytes: number; readonly waiting: number };
}

/** Time since its last input for which a client counts as active. */
const ACTIVE_MS = 512;
/** Most keys that one count compares. Further ones count as distinct, so that INFO stays quick. */
const COMPARED_KEYS_MAX = 10_000;
/** Most connections and waiters of which each INFO takes a census. Among more, a census serves for CENSUS_MS. */
const FRESH_CENSUS_MAX = 128;
const CENSUS_MS = 100;

/** Counts the distinct keys in several lists. */
class KeyCount {
  readonly #names = new Set<string>();
  #room = COMPARED_KEYS_MAX;
  #uncompared = 0;

  add(length: number, names: () => Iterable<string>): void {
    if (length > this.#room) {
      this.#uncompared += length;
      return;
    }
    this.#room -= length;
    for (const name of names()) this.#names.add(name);
  }

  get count(): number {
    return this.#names.size + this.#uncompared;
  }
}

function blockingKeysOf({ blocked, engine }: ServerHost): Pick<ClientCensus, 'blockingKeys' | 'groupBlockingKeys'> {
  const all = new KeyCount();
  const ofGroups = new KeyCount();
  const { byKey } = blocked.reads;
  all.add(byKey.size, () => byKey.keys());
  for (const { node, boot, db, keys, group } of engine.machine.waiters) {
    if (node !== engine.origin.node || boot !== engine.origin.boot) continue;
    const names = (): string[] => keys.map(([, key]) => keyId(db, key));
    all.add(keys.length, names);
    if (group !== undefined) ofGroups.add(keys.length, names);
  }
  return { blockingKeys: all.count, groupBlockingKeys: ofGroups.count };
}

function takeCensus(server: ServerHost, nowMs: number): ClientCensus {
  const census = { takenMs: nowMs, maxInputBuffer: 0, maxOutputBuffer: 0, bytes: 0, active: 0 };
  const { runningSession } = server.local;
  for (const session of server.sessions.values()) {
    const { decoder, socket } = session;
    // The running command still counts as buffered, as in Redis.
    const runningBytes = session === runningSession ? decoder.commandEnd - decoder.commandStart : 0;
    census.maxInputBuffer = Math.max(census.maxInputBuffer, decoder.bufferedBytes + runningBytes);
    census.maxOutputBuffer = Math.max(census.maxOutputBuffer, session.unsentBytes + socket.bufferedBytes);
    census.bytes += memoryOf(session, server);
    if (session.traffic.reads > 0 && nowMs - session.lastActiveMs < ACTIVE_MS) census.active++;
  }
  return { ...census, ...blockingKeysOf(server) };
}

/** Returns a new census, or among many connections a recent one. */
export function censusOf(server: ServerHost): ClientCensus {
  const { clients } = server.stats;
  const nowMs = server.monotonicMs();
  const areFew = server.sessions.size + server.engine.machine.waiters.size <= FRESH_CENSUS_MAX;
  if (clients.census === undefined || areFew || nowMs - clients.census.takenMs >= CENSUS_MS)
    clients.census = takeCensus(server, nowMs);
  return clients.census;
}

export function clientsOf(server: ServerHost, census: ClientCensus): InfoClients {
  const { budget, waiting } = server.clientMemory;
  return {
    connected: server.sessions.size,
    maxClients: server.options.config.values.maxclients,
    blocked: server.blocked.size + server.pause.size,
    subscribed: server.pubsub.local.clients,
    watching: server.stats.clients.watching,
    watchedKeys: server.stats.clients.watchedKeys,
    budget: {
      limitBytes: budget.limitBytes === Infinity ? 0 : budget.limitBytes,
      usedBytes: budget.usedBytes,
      waiting,
    },
    ...census,
  };
}
