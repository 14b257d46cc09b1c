// A manual node with `reliable-pops q*`, and its clients.
import { Asker } from '../../features/search/asker.ts';
import { ManualNode } from '../manual-node.ts';

export const RELIABLE = ['--reliable-pops', 'q*'];

export class Worker extends Asker {
  /** The client closes the connection in order. */
  leave(): void {
    this.node.server.ended(this.socket);
    pass(this.node, 400);
    this.#closed();
  }

  reset(): void {
    this.socket.closing = true;
    this.#closed(new Error('ECONNRESET'));
  }

  #closed(error?: Error): void {
    this.node.server.closed(this.socket, error);
    this.node.server.flush();
    this.node.clock.endTurn();
    this.node.commitAll();
  }
}

/** Lets time pass on a leader, which commits what it proposes. Returns the number of entries. */
export function pass(node: ManualNode, ms: number): number {
  let entries = 0;
  for (const untilMs = node.clock.nowMs + ms; node.clock.nowMs < untilMs;) {
    node.clock.pass(50);
    entries += node.commitAll().length;
  }
  return entries;
}

export const JOBS = ['a', 'b', 'c', 'd'];

/** Returns a leader with the list q and the sorted set qz, a worker, and another client. */
export function queues(...directives: string[]) {
  const node = ManualNode.leader(...RELIABLE, ...directives);
  const other = new Worker(node);
  other.ask('RPUSH', 'q', ...JOBS);
  other.ask('ZADD', 'qz', '-inf', 'a', 0.1, 'b', 1e21, 'c', 'inf', 'd');
  const list = (key = 'q') => other.ask('LRANGE', key, 0, -1);
  return { node, other, list, worker: new Worker(node), kept: node.machine.keptPops };
}
