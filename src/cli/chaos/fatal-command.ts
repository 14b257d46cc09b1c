// Writes a command that ends every node that applies it, as a fault in the product could. Restarts the nodes, as a
// service manager does, until they agree to refuse it.
import { setTimeout as pause } from 'node:timers/promises';
import { greatest } from '../../base/extremes.ts';
import { isReply } from '../../base/refusals/frozen-replies.ts';
import { errorOf, RespClient } from '../../client/resp-client.ts';
import type { Member } from './client.ts';
import { NotDone, until } from './member-faults.ts';
import type { ChaosNodes } from './nodes.ts';

const DECISION_MS_MAX = 90_000;
const POLL_MS = 250;
const ANSWER_MS_MAX = 1000;

interface PoisonStatus {
  /** Place of the poison record before which the node has stopped; empty: none. */
  readonly at: string;
  readonly reason: string;
  readonly appliedIndex: number;
  readonly lastIndex: number;
}

/** Returns undefined if the node does not answer. */
async function poisonAt(member: Member): Promise<PoisonStatus | undefined> {
  try {
    const info = await RespClient.during({ ...member, password: '' }, ANSWER_MS_MAX, (client) =>
      client.askText('INFO', 'raft'),
    );
    const field = (name: string): string => new RegExp(`^${name}:(.*)\\r$`, 'm').exec(info)?.[1] ?? '';
    return {
      at: field('raft_held_at'),
      reason: field('raft_held_reason'),
      appliedIndex: Number(field('raft_applied_index')),
      lastIndex: Number(field('raft_last_index')),
    };
  } catch {
    return undefined;
  }
}

/** Resolves when every node is past the command. */
export async function writeFatalCommand(nodes: ChaosNodes, kind: string): Promise<void> {
  let end = (): void => undefined;
  const isOver = new Promise<'over'>((resolve) => {
    end = () => resolve('over');
  });
  let hasEndedNode = false;
  const keepers = nodes.members.map(async (_, node) => {
    while ((await Promise.race([nodes.ended(node), isOver])) !== 'over') {
      hasEndedNode = true;
      nodes.start(node);
    }
  });
  try {
    await until(nodes, 'a leader that takes the command', async () => {
      const leader = nodes.members[(await nodes.leader()) ?? -1];
      const poison = leader && (await poisonAt(leader));
      if (leader === undefined || poison === undefined) return false;
      // The index makes each command different, since a refused one is not accepted again.
      return mayBeLogged(leader, ['DEBUG', 'RECORD', kind, '', String(poison.lastIndex)]);
    });
    await untilPast(nodes, () => hasEndedNode);
  } finally {
    end();
    await Promise.all(keepers);
  }
}

/** Sends a command that ends the node before it can answer. Returns false if it is certainly in no log. */
function mayBeLogged(member: Member, args: readonly string[]): Promise<boolean> {
  return RespClient.during({ ...member, password: '' }, ANSWER_MS_MAX, (client) =>
    client.sendNow(args).then(
      (answer) => !/^(CLUSTERDOWN|LOADING|MISCONF|TRYAGAIN|READONLY)\b/.test(errorOf(answer) ?? ''),
      () => true,
    ),
  );
}

/**
 * Once the command has ended a node it is in the log, and only a refusal lets nodes apply the log to its end. The number
 * of refusals would not tell: those behind a snapshot are forgotten.
 */
async function untilPast(nodes: ChaosNodes, hasEndedNode: () => boolean): Promise<void> {
  let endIndex: number | undefined;
  // A node starts twice: to meet the record again, and to pass it.
  const msMax = DECISION_MS_MAX + 2 * nodes.loadingMs;
  for (const untilMs = performance.now() + msMax; performance.now() < untilMs; await pause(POLL_MS)) {
    if (!hasEndedNode()) continue;
    const all = await Promise.all(nodes.serving.map(poisonAt));
    if (all.every((poison) => poison !== undefined)) {
      const end = (endIndex ??= greatest(all.map(({ lastIndex }) => lastIndex)));
      if (all.every(({ at, appliedIndex }) => at === '' && appliedIndex >= end)) return;
    }
    // After some refusals within an hour, the members leave the next to an operator.
    const stuck = all.find((poison) => isReply(poison?.reason, ['too-many-refusals']));
    const [entry = '', record = ''] = stuck?.at.split(' ') ?? [];
    if (entry !== '') await nodes.askLeader('HOLDFAST', 'REFUSE', entry, record).catch(() => undefined);
  }
  throw new NotDone(`the members did not agree to refuse a command within ${msMax / 1000} s`);
}
