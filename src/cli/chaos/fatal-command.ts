// Writes a command that ends every node that applies it, as a fault in the product could. Restarts the nodes, as a
// service manager does, until they agree to refuse it.
import { setTimeout as pause } from 'node:timers/promises';
import { errorOf, RespClient } from '../../node/resp-client.ts';
import type { Member } from './client.ts';
import { NotDone, until } from './member-faults.ts';
import type { ChaosNodes } from './nodes.ts';

const DECISION_MS_MAX = 90_000;
const POLL_MS = 250;
const ANSWER_MS_MAX = 1000;

/** Reads before which poison record a node has stopped; undefined: it does not answer. */
async function poisonAt(
  member: Member,
): Promise<{ readonly at: string; readonly reason: string; readonly refused: number } | undefined> {
  try {
    const info = await RespClient.during({ ...member, password: '' }, ANSWER_MS_MAX, (client) =>
      client.askText('INFO', 'raft'),
    );
    const field = (name: string): string => new RegExp(`^${name}:(.*)\\r$`, 'm').exec(info)?.[1] ?? '';
    return {
      at: field('raft_held_at'),
      reason: field('raft_held_reason'),
      refused: Number(field('raft_refused_records')),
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
  const keepers = nodes.members.map(async (_, node) => {
    while ((await Promise.race([nodes.ended(node), isOver])) !== 'over') nodes.start(node);
  });
  try {
    let before = 0;
    await until('a leader that takes the command', async () => {
      const leader = nodes.members[(await nodes.leader()) ?? -1];
      const poison = leader && (await poisonAt(leader));
      if (leader === undefined || poison === undefined) return false;
      before = poison.refused;
      // `before` makes each command different, since a refused one is not accepted again.
      return mayBeLogged(leader, ['DEBUG', 'RECORD', kind, '', String(before)]);
    });
    await untilPast(nodes, before);
  } finally {
    end();
    await Promise.all(keepers);
  }
}

/** Sends a command that ends the node before it can answer. Returns false if it is certainly in no log. */
function mayBeLogged(member: Member, words: readonly string[]): Promise<boolean> {
  return RespClient.during({ ...member, password: '' }, ANSWER_MS_MAX, (client) => {
    const reply = client.send(words);
    client.flush();
    return reply.then(
      (answer) => !/^(CLUSTERDOWN|LOADING|TRYAGAIN|READONLY)\b/.test(errorOf(answer) ?? ''),
      () => true,
    );
  });
}

async function untilPast(nodes: ChaosNodes, before: number): Promise<void> {
  for (const untilMs = performance.now() + DECISION_MS_MAX; performance.now() < untilMs; await pause(POLL_MS)) {
    const all = await Promise.all(nodes.serving.map(poisonAt));
    if (all.every((poison) => poison !== undefined && poison.at === '' && poison.refused > before)) return;
    // After some refusals within an hour, the members leave the next to an operator.
    const stuck = all.find((poison) => poison?.reason.includes('within an hour'));
    const [entry = '', record = ''] = stuck?.at.split(' ') ?? [];
    if (entry !== '') await nodes.askLeader('HOLDFAST', 'REFUSE', entry, record).catch(() => undefined);
  }
  throw new NotDone(`the members did not agree to refuse a command within ${DECISION_MS_MAX / 1000} s`);
}
