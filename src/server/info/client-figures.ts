// Counts this node's clients by what they do, for INFO clients. All is found when INFO asks, so commands pay nothing.
import { keyId } from '../../base/key-id.ts';
import type { ServerHost } from '../host.ts';

export interface InfoClients {
  readonly connected: number;
  readonly maxClients: number;
  /** Largest buffers of the open connections. */
  readonly maxInputBuffer: number;
  readonly maxOutputBuffer: number;
  readonly blocked: number;
  readonly subscribed: number;
  readonly watching: number;
  /** Clients that have sent something within ACTIVE_MS. */
  readonly active: number;
  readonly watchedKeys: number;
  readonly blockingKeys: number;
  /** Keys whose deletion ends a wait (XREADGROUP). */
  readonly groupBlockingKeys: number;
}

const ACTIVE_MS = 512;
/** Most keys that one count compares. Further ones count as distinct, so that INFO stays quick. */
const COMPARED_KEYS_MAX = 10_000;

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

function blockingKeysOf({ blocked, engine }: ServerHost): Pick<InfoClients, 'blockingKeys' | 'groupBlockingKeys'> {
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

export function clientsOf(server: ServerHost): InfoClients {
  const sessions = [...server.sessions.values()];
  const clients = sessions.map(({ info }) => info);
  const nowMs = server.monotonicMs();
  const watched = new KeyCount();
  for (const { transaction } of sessions) watched.add(transaction.watchedCount, () => transaction.watchedNames);
  return {
    connected: sessions.length,
    maxClients: server.options.config.values.maxclients,
    maxInputBuffer: clients.reduce((most, client) => Math.max(most, client.queryBufferBytes), 0),
    maxOutputBuffer: clients.reduce(
      (most, client) => Math.max(most, client.outputBufferBytes + client.outputListBytes),
      0,
    ),
    blocked: server.blocked.size + server.pause.size,
    subscribed: clients.filter(({ type }) => type === 'pubsub').length,
    watching: clients.filter(({ watch }) => watch > 0).length,
    active: sessions.filter(({ lastActiveMs, traffic }) => traffic.reads > 0 && nowMs - lastActiveMs < ACTIVE_MS)
      .length,
    watchedKeys: watched.count,
    ...blockingKeysOf(server),
  };
}
