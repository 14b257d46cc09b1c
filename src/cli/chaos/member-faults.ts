// Removes and adds members while clients work, as an operator does (docs/operations.md).
import { setTimeout as pause } from 'node:timers/promises';
import { errorText } from '../../base/errors.ts';
import { removeWhole } from '../../platform/remove-whole.ts';
import { joinWith } from '../init.ts';
import { RespClient } from '../../client/resp-client.ts';
import { askCluster, type KnownMember } from '../members-command.ts';
import type { ChaosNodes } from './nodes.ts';

/** Longest wait for each step, beside the time in which a node loads its data. */
const DONE_MS_MAX = 60_000;
const ASK_MS = 100;

/** Step that didn't succeed in time: a broken promise. */
export class NotDone extends Error {}

/** Repeats the check until it succeeds. The last error explains a failure. */
export async function until(nodes: ChaosNodes, what: string, isSo: () => Promise<boolean>): Promise<void> {
  const msMax = DONE_MS_MAX + nodes.loadingMs;
  const endMs = performance.now() + msMax;
  let reason = '';
  for (;;) {
    try {
      if (await isSo()) return;
    } catch (thrown) {
      reason = `: ${errorText(thrown)}`;
    }
    if (performance.now() > endMs) throw new NotDone(`timed out waiting for ${what} after ${msMax / 1000} s${reason}`);
    await pause(ASK_MS);
  }
}

/** Returns what the leader knows. */
async function known(
  nodes: ChaosNodes,
): Promise<{ readonly clusterId: string; readonly members: readonly KnownMember[] }> {
  const leader = await nodes.leader();
  if (leader === undefined) throw new Error('there is no leader');
  return askCluster(RespClient.connect({ ...nodes.members[leader]!, password: '' }));
}

/** Repeats the request until the change is done: an answer may be lost, or another change under way. */
async function change(nodes: ChaosNodes, node: number, isMember: boolean): Promise<void> {
  const name = nodes.nameOf(node);
  // Beside a witness, a single member with data may be left for a moment.
  const force = nodes.serving.length < nodes.members.length ? ['FORCE'] : [];
  await until(nodes, `${name} ${isMember ? 'to be added' : 'to be removed'}`, async () => {
    if ((await known(nodes)).members.some((member) => member.name === name) === isMember) return true;
    if (isMember) await nodes.askLeader('HOLDFAST', 'ADDNODE', name, nodes.addresses[node]!);
    else await nodes.askLeader('HOLDFAST', 'REMOVENODE', name, ...force); // at most 1: FORCE
    return false;
  });
}

/** Returns the new directory's incarnation. */
async function join(nodes: ChaosNodes, node: number, rejoinReason?: string): Promise<string> {
  const nodeName = nodes.nameOf(node);
  let found: Awaited<ReturnType<typeof known>> | undefined;
  await until(nodes, `a leader that knows ${nodeName}`, async () => {
    found = await known(nodes);
    return found.members.some(({ name }) => name === nodeName);
  });
  const { clusterId, members } = found!;
  const self = members.find(({ name }) => name === nodeName)!;
  nodes.network.identify(node, self.id);
  return joinWith(nodes.dirOf(node), clusterId, members, { ...self, hasData: nodes.hasData(node) }, rejoinReason)
    .incarnation;
}

async function votes(nodes: ChaosNodes, node: number, incarnation: string): Promise<void> {
  const name = nodes.nameOf(node);
  await until(nodes, `${name} to vote`, async () =>
    (await known(nodes)).members.some(
      (member) =>
        member.name === name && member.role === 'voter' && member.connected && member.incarnation === incarnation,
    ),
  );
}

/** Removes the member, and adds it again after `awayMs`, under the same name with a new directory. */
export async function replaceMember(nodes: ChaosNodes, node: number, awayMs: number): Promise<void> {
  await change(nodes, node, false);
  let isEnded = false;
  void nodes.ended(node).then(() => (isEnded = true));
  await until(nodes, `${nodes.nameOf(node)}, which was removed, to stop`, () => Promise.resolve(isEnded));
  removeWhole(nodes.dirOf(node));
  await pause(awayMs);
  await change(nodes, node, true);
  const incarnation = await join(nodes, node);
  nodes.start(node);
  await votes(nodes, node, incarnation);
}

/** Lets a member that has lost its disk rejoin with an empty directory. */
export async function wipeMember(nodes: ChaosNodes, node: number, awayMs: number): Promise<void> {
  nodes.signal(node, 'SIGKILL');
  await nodes.ended(node);
  removeWhole(nodes.dirOf(node));
  await pause(awayMs);
  const incarnation = await join(nodes, node, 'its disk was lost');
  nodes.start(node);
  await votes(nodes, node, incarnation);
}
