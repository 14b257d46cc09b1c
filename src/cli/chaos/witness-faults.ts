// Brings about the case for which a witness may lead: it alone has the newest entries.
import { setTimeout as pause } from 'node:timers/promises';
import { until } from './member-faults.ts';
import type { ChaosNodes } from './nodes.ts';

/** Time in which the followers with data miss writes. */
const BEHIND_MS = 1000;

/**
 * Cuts the followers with data off while clients write, then kills the leader. One of them must take over before the
 * old leader is started again.
 */
export async function leaveLogAhead(nodes: ChaosNodes, leader: number): Promise<void> {
  for (const behind of nodes.serving.keys()) {
    if (behind !== leader) nodes.network.trouble(leader, behind, { isCut: true });
  }
  await pause(BEHIND_MS);
  await nodes.stop(leader, 'SIGKILL');
  try {
    await until(nodes, 'a member with data to take over', async () => ((await nodes.leader()) ?? leader) !== leader);
  } finally {
    // A connection that heals earlier would still deliver what the leader had sent.
    nodes.network.heal();
    nodes.start(leader);
  }
}
