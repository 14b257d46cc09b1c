// A switchover and a move of slots behind one interface, for the tests of what both do with kept pops.
import { expect } from 'vitest';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import { ManualShards } from '../../features/slots/manual-shards.ts';
import { pair } from '../../features/standby/regions.ts';
import { ManualNode, sentBy } from '../manual-node.ts';
import { Worker } from './workers.ts';

/** A key that `reliable-pops` names, and one that it does not. Both are in the slot that moves. */
export const QUEUE = 'q{b}';
export const PLAIN = 'plain{b}';
const PATIENCE_MS = 20_000;

export interface Handover {
  /** Node that has the keys at first. */
  readonly giver: ManualNode;
  /** Error code for the clients of the giver once the keys have left. */
  readonly goneCode: string;
  /** True once the other cluster takes the writes. */
  readonly isDone: boolean;
  begin(): void;
  /** Lets nothing more pass between the clusters, for good. */
  cut(): void;
  /** Lets about 10 ms pass. */
  tick(): Promise<void> | void;
  askTaker(command: string): unknown;
}

export async function switchover(): Promise<Handover> {
  const { regions, a, b } = await pair('--reliable-pops', 'q*');
  return {
    giver: a.node,
    goneCode: 'READONLY',
    get isDone() {
      return b.role === 'primary';
    },
    begin: () => expect(b.ask('HOLDFAST PROMOTE')).toBe('OK'),
    cut: () => regions.cut(a),
    tick: () => regions.pass(10),
    askTaker: (command) => b.ask(command),
  };
}

/** `stepMs`: time that a step with keys takes to reach the other shard. */
export function move(stepMs = 0): Handover & { readonly shards: ManualShards } {
  const shards = new ManualShards({ from: '0-8191', to: '8192-16383' });
  const giver = shards.node('from');
  const slot = slotOfName(QUEUE);
  expect(shards.ask('from', 'CONFIG SET reliable-pops q*')).toBe('OK');
  let [isCut, dueMs] = [false, Infinity];
  return {
    shards,
    giver,
    goneCode: 'MOVED',
    get isDone() {
      return !ownershipOf(giver.machine).owned.has(slot);
    },
    begin: () => expect(shards.ask('from', `HOLDFAST MOVESLOTS to ${slot}`)).toBe('OK'),
    cut: () => void (isCut = true),
    tick: () => {
      const [next] = shards.sent;
      if (next !== undefined) dueMs = Math.min(dueMs, giver.clock.nowMs + (next.args[1] === 'RECEIVE' ? stepMs : 0));
      if (!isCut && giver.clock.nowMs >= dueMs) {
        const { to, args, done } = shards.sent.shift()!;
        dueMs = Infinity;
        done(String(shards.ask(to, args, true)));
      }
      shards.pass(10);
    },
    askTaker: (command) => shards.ask('to', command),
  };
}

/** Lets time pass until the condition holds, and returns that time. The condition may act as a client. */
export async function until(handover: Handover, holds: () => boolean, limitMs = PATIENCE_MS): Promise<number> {
  const { clock } = handover.giver;
  const startMs = clock.nowMs;
  while (!holds()) {
    expect(clock.nowMs - startMs, `time until ${String(holds)}`).toBeLessThan(limitMs);
    await handover.tick();
  }
  return clock.nowMs - startMs;
}

export async function passOn(handover: Handover, ms: number): Promise<void> {
  const untilMs = handover.giver.clock.nowMs + ms;
  await until(handover, () => handover.giver.clock.nowMs >= untilMs, Infinity);
}

/** Begins the handover, and waits until it holds back pops. */
export async function beginHold(handover: Handover): Promise<void> {
  handover.begin();
  await until(handover, () => handover.giver.machine.keptPops.hold !== undefined);
}

/** Returns a client that has sent these pops, and does not read their replies. */
export function stuckWorker(node: ManualNode, ...pops: string[]): Worker {
  const worker = new Worker(node);
  worker.socket.reads = false;
  for (const pop of pops) worker.send(pop);
  node.commitAll();
  return worker;
}

/** Commits a pop whose client is on node 2. That node answers no question. */
export function popOnOtherNode(leader: ManualNode, pop: string): void {
  const follower = ManualNode.follower();
  follower.connect().send(pop);
  const forward = follower.forwards[0]!;
  const sent = { ...forward, records: sentBy(2, forward.records) };
  leader.outbox.push(sent);
  leader.commitForward(sent);
}

/** Returns the warnings and errors that the node logs from now on. */
export function complaintsOf({ server }: ManualNode): unknown[][] {
  const lines: unknown[][] = [];
  const note = (...line: unknown[]): void => void lines.push(line);
  Object.assign(server, { log: { ...server.log, warn: note, error: note } });
  return lines;
}
