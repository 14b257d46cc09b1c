// The faults of the ledger. The single redis-server is its side's leader and its majority, so each fault does to it
// what it does to the nodes that it hits.
import { pause } from '../e2e/lib/until.ts';
import type { Ledger } from './entries.ts';
import type { FaultName } from './options.ts';
import { type Server, type Side, waitReady } from './sides.ts';

const STOP_MS_MAX = 180_000;
const LEADER_DOWN_MS = 5000;
const NO_MAJORITY_MS = 30_000;

export interface Scene {
  readonly side: Side;
  readonly ledger: Ledger;
  /** Called each time that all servers serve again. */
  readonly onWhole: () => void;
}

async function kill({ ledger }: Scene, servers: readonly Server[]): Promise<void> {
  await Promise.all(servers.map((server) => server.kill9()));
  for (const { name } of servers) ledger.note(name, 'killed');
}

async function restart({ side, ledger, onWhole }: Scene, servers: readonly Server[]): Promise<void> {
  for (const server of servers) server.start();
  await waitReady(side.servers);
  for (const { name } of servers) ledger.note(name, 'restarted');
  onWhole();
}

async function leaderFirst(side: Side): Promise<Server[]> {
  const leader = await side.leader();
  return [leader, ...side.servers.filter((server) => server !== leader)];
}

export const FAULTS: Readonly<Record<Exclude<FaultName, 'none'>, (scene: Scene) => Promise<void>>> = {
  async 'rolling-restart'(scene) {
    for (const server of await leaderFirst(scene.side)) {
      await server.stop(STOP_MS_MAX);
      scene.ledger.note(server.name, 'stopped');
      await restart(scene, [server]);
    }
  },

  async 'killed-leader'(scene) {
    const leader = await scene.side.leader();
    await kill(scene, [leader]);
    await pause(LEADER_DOWN_MS);
    if (scene.side.servers.length > 1) await scene.side.leader();
    await restart(scene, [leader]);
  },

  // The leader survives, so that it has writes in its log which it cannot commit.
  async 'no-majority'(scene) {
    const servers = await leaderFirst(scene.side);
    const majority = servers.slice(Math.floor(servers.length / 2));
    await kill(scene, majority);
    await pause(NO_MAJORITY_MS);
    await restart(scene, majority);
  },
};
