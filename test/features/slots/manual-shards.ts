// Shards of one manual node each. A command from one to another waits until the test delivers it.
import { expect } from 'vitest';
import { SlotSet } from '../../../src/base/slot-set.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import type { ShardId } from '../../../src/features/shards/machine/lines.ts';
import { ownershipOf, slotsOf } from '../../../src/features/shards/machine/part.ts';
import type { ShardNetwork } from '../../../src/features/shards/server/slots/shard-options.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { parseReplies, plain } from '../../../src/resp/reply-parser.ts';
import type { Arg } from '../../../src/server/links/connection.ts';
import { SnapshotRestore, SnapshotWriter } from '../../../src/snapshots/format/machine-snapshot.ts';
import { ManualNode, type ManualSocket } from '../../server/manual-node.ts';

export interface Sent {
  readonly to: string;
  readonly args: readonly Arg[];
  readonly done: (reply: string) => void;
}

/** Returns the replies that have come, as plain values. */
export const replies = (socket: ManualSocket): unknown[] =>
  parseReplies(Buffer.from(socket.take(), 'latin1')).map(plain);

/** Returns a machine that has loaded a snapshot of this one. */
export function reloaded(machine: Machine): Machine {
  const writer = new SnapshotWriter(machine, 0);
  const chunks: Uint8Array[] = [];
  for (let chunk = writer.next(); chunk !== undefined; chunk = writer.next()) chunks.push(chunk);
  const report = { handlerThrew: () => undefined, diverged: () => undefined };
  const restore = new SnapshotRestore(DEFINITION, report, () => 0, writer.sidecar());
  for (const chunk of chunks) restore.feed(chunk);
  return restore.end();
}

/** Network of a shard that knows no other. */
export const NO_NETWORK: ShardNetwork = {
  names: () => [],
  clusters: () => [],
  hasAllSeeds: () => true,
  ask: () => undefined,
  askCluster: () => undefined,
};

export class ManualShards {
  readonly nodes = new Map<string, ManualNode>();
  readonly sent: Sent[] = [];
  /** Questions for the roster, which are answered whenever time passes. */
  readonly #polls: Sent[] = [];

  /** `slots`: the first slots of each shard, by its name. `seeded`: the shards that ask before they open these. */
  constructor(slots: Readonly<Record<string, string>>, seeded: readonly string[] = []) {
    for (const [name, text] of Object.entries(slots)) {
      const network = {
        names: () => Object.keys(slots).filter((other) => other !== name),
        ask: (to: string, args: readonly Arg[], done: Sent['done']) => void this.sent.push({ to, args, done }),
        clusters: () =>
          Array.from(this.nodes, ([other, { server }]) => ({ name: other, id: server.options.clusterId })).filter(
            (other) => other.name !== name,
          ),
        askCluster: (to: ShardId, args: readonly Arg[], done: Sent['done']) =>
          void this.#polls.push({ to: to.name, args, done }),
        hasAllSeeds: () => true,
      };
      ManualNode.shard = { name, firstSlots: SlotSet.ofText(text), hasSeeds: seeded.includes(name), network };
      const node = ManualNode.leader('--enable-debug-command', 'yes');
      ManualNode.shard = undefined;
      slotsOf(node.server.engine.machine).redirect = (slot) =>
        `MOVED ${slot} ${ownershipOf(node.machine).givenTo(slot) ?? '?'}`;
      this.nodes.set(name, node);
    }
    this.runUntil(() =>
      [...this.nodes.values()].every(({ machine }) => ownershipOf(machine).roster.lines.length === this.nodes.size),
    );
  }

  node(name: string): ManualNode {
    return this.nodes.get(name)!;
  }

  /** Runs a command on a new connection. Text is split at spaces. */
  ask(name: string, command: string | readonly Arg[], isFromLink = false): unknown {
    const node = this.node(name);
    const socket = node.connect();
    if (isFromLink) node.server.accounts.logInLink([...node.server.sessions.values()].at(-1)!, true);
    socket.sendBytes(commandFrame(typeof command === 'string' ? command.split(' ') : command));
    if (socket.received === '') node.commitAll();
    const [reply] = replies(socket);
    socket.destroy();
    expect(node.threw).toEqual([]);
    return reply;
  }

  /** Lets the same time pass on all nodes, which commit what they have proposed. */
  pass(ms: number): void {
    const untilMs = Math.max(...Array.from(this.nodes.values(), ({ clock }) => clock.nowMs)) + ms; // at most 3: the shards
    for (const node of this.nodes.values()) {
      node.clock.pass(untilMs - node.clock.nowMs);
      node.commitAll();
    }
    if (ms > 0)
      for (const { to, args, done } of this.#polls.splice(0))
        done(this.nodes.has(to) ? String(this.ask(to, args, true)) : '-IOERR no such shard');
  }

  /** Delivers commands until the condition holds, for at most a minute of the nodes' time. */
  runUntil(condition: () => boolean): void {
    for (let rounds = 0; !condition(); rounds++) {
      if (rounds > 3000) throw new Error('the shards do not get there');
      const next = this.sent.shift();
      next?.done(this.nodes.has(next.to) ? String(this.ask(next.to, next.args, true)) : '-IOERR no such shard');
      this.pass(next === undefined ? 20 : 0);
    }
  }

  /** Runs until this step of HANDOVER, or RECEIVE, is on its way. */
  runToStep(step: string): Sent {
    this.runUntil(() => this.sent[0]?.args.slice(1, 3).includes(step) === true);
    return this.sent[0]!;
  }

  /** Runs until no shard has anything left to do. */
  runToEnd(): void {
    this.runUntil(() =>
      [...this.nodes.values()]
        .map(({ machine }) => ownershipOf(machine))
        .every((own) =>
          [own.move, own.giving, own.taking, own.strays, own.unconfirmed].every((part) => part === undefined),
        ),
    );
  }
}
