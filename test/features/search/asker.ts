// Client of a manual node that takes commands as lists of arguments, and gives replies as values.
import { expect } from 'vitest';
import { start } from '../../../src/features/search/server/service.ts';
import { parseReply, replyEnd, type ReplyValue } from '../../commands/recorded-reply.ts';
import { SERVICES } from '../../lib/features.ts';
import { ManualNode, type ManualSocket, resp } from '../../server/manual-node.ts';

export type Arg = string | number;

export class Asker {
  readonly node: ManualNode;
  readonly socket: ManualSocket;

  constructor(node: ManualNode = ManualNode.leader()) {
    this.node = node;
    this.socket = node.connect();
  }

  /** A single argument is split at its spaces. */
  send(...args: readonly Arg[]): void {
    this.socket.sendBytes(resp(args.length === 1 ? String(args[0]).split(' ') : args.map(String)));
  }

  get hasReply(): boolean {
    return replyEnd(this.socket.received) >= 0;
  }

  /** Commits what is proposed until the reply is there. */
  reply(): ReplyValue {
    for (let turns = 0; !this.hasReply; turns++) {
      if (turns === 100_000) throw new Error('no reply');
      this.node.commitAll();
      this.node.clock.oneTurn();
    }
    return parseReply(this.socket.take());
  }

  ask(...args: readonly Arg[]): ReplyValue {
    this.send(...args);
    return this.reply();
  }

  /** Returns the keys that a query finds, in the order of the reply. */
  keys(index: string, query: string, ...options: readonly Arg[]): ReplyValue {
    const reply = this.ask('FT.SEARCH', index, query, 'NOCONTENT', 'LIMIT', 0, 10_000, 'DIALECT', 2, ...options);
    return Array.isArray(reply) ? reply.slice(1) : reply;
  }
}

/** Returns a leader whose slices end after little work, so that a few documents take many of them. */
export function slicingLeader(unitsPerMs: number, exactVectorsMax?: number): ManualNode {
  const before = ManualNode.serverOptions;
  const services = SERVICES.map((each) =>
    each === start ? (server) => start(server, unitsPerMs, exactVectorsMax) : each,
  ) as typeof SERVICES;
  ManualNode.serverOptions = { ...before, services };
  try {
    return ManualNode.leader();
  } finally {
    ManualNode.serverOptions = before;
  }
}

export const vectorOf = (...numbers: number[]): string =>
  Buffer.from(Float32Array.from(numbers).buffer).toString('latin1');

export const utf8 = (text: string): string => Buffer.from(text).toString('latin1');

/** Returns a client that has run these commands without an error. */
export function after(commands: ReadonlyArray<string | readonly Arg[]>, node?: ManualNode): Asker {
  const asker = new Asker(node);
  for (const command of commands)
    expect(asker.ask(...[command].flat()) ?? {}, String(command)).not.toHaveProperty('error');
  return asker;
}
