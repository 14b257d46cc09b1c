// The faults of the ledger. The single redis-server is its side's leader and its majority, so each fault does to it
// what it does to the nodes that it hits.
import { pause } from '../e2e/lib/until.ts';
import type { Ledger } from './entries.ts';
import type { FaultName } from './options.ts';
import { type Server, type Side, waitReady } from './sides.ts';

const STOP_MS_MAX = 180_000;
const LEADER_DOWN_MS = 5000;
const NO_MAJORITY_MS = 30_000;
export const LOSSES = 10;
/** Times until a lost node is replaced. Its kept pops return at its new start, or after ten seconds of silence. */
const REPLACED_AFTER_MS = [1000, 15_000] as const;

/** Faults that strike once. */
export type SingleFault = Exclude<FaultName, 'none' | 'lost-nodes'>;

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

export const FAULTS: Readonly<Record<SingleFault, (scene: Scene) => Promise<void>>> = {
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

/**
 * Loses a node with its directory, and replaces it, `LOSSES` times: the leader and a follower in turn, each with both
 * waits. `untilBusy` resolves when the workers are taking jobs, so that the loss meets pops in flight.
 */
export async function loseNodes(scene: Scene, untilBusy: (loss: number) => Promise<unknown>): Promise<void> {
  const { side, ledger, onWhole } = scene;
  let last: Server | undefined;
  for (let loss = 0; loss < LOSSES; loss++) {
    const [leader, ...followers] = await leaderFirst(side);
    // The workers of the node that was lost last may still wait to reconnect.
    const lost = loss % 2 === 0 ? leader! : followers.find((server) => server !== last)!;
    await untilBusy(loss);
    ledger.note('ledger', 'fault', `lost-nodes ${loss + 1}`);
    await kill(scene, [lost]);
    await pause(REPLACED_AFTER_MS[Math.floor(loss / 2) % 2]!);
    await side.replace(lost);
    await waitReady(side.servers);
    ledger.note(lost.name, 'restarted', 'with an empty directory');
    onWhole();
    last = lost;
  }
}
