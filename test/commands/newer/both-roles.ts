// Clients of a leader or a follower whose consensus answers at once, for comparisons that need several connections or
// one command at a time. Time stands still unless a test moves it.
import { describe } from 'vitest';
import { ManualNode, type ManualSocket, resp } from '../../server/manual-node.ts';
import { eachSeed } from '../beside-redis.ts';
import { replyEnd } from '../recorded-reply.ts';
import type { Command, Way } from './compare.ts';

export const ROLES = ['leader', 'follower'] as const;
export type Role = (typeof ROLES)[number];

/** Steps for each seed; NEWER_COMMANDS makes a longer run. */
export const STEPS = Number(process.env['NEWER_COMMANDS'] ?? 300);
const ROUNDS_MAX = 100;

export class Client {
  readonly socket: ManualSocket;
  readonly #node: ManualNode;

  constructor(node: ManualNode) {
    this.#node = node;
    this.socket = node.connect();
  }

  /** Returns the reply as wire text. */
  one(...command: Command): string {
    const node = this.#node;
    this.socket.sendBytes(resp(command.map(String)));
    for (let round = 0; replyEnd(this.socket.received, 0) < 0; round++) {
      if (round === ROUNDS_MAX) throw new Error(`no reply to ${command.join(' ')}`);
      node.commitAll();
      for (const forward of node.forwards) node.commitForward(forward);
      if (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
      node.answerStatus(true);
    }
    return this.socket.take();
  }
}

/** Sends a command in the given way. Returns its reply; in MULTI those of the command and of EXEC. */
export async function replyTo(
  client: { one(...command: Command): string | Promise<string> },
  command: Command,
  way: Way,
): Promise<string> {
  if (way === 'alone') return client.one(...command);
  if (way === 'in a script') return client.one('EVAL', 'return redis.pcall(unpack(ARGV))', 0, ...command);
  await client.one('MULTI');
  return (await client.one(...command)) + (await client.one('EXEC'));
}

/** Declares a test with a fresh seed on a leader, and another on a follower. */
export function onBothRoles(
  directives: readonly string[],
  run: (node: ManualNode, seed: number) => Promise<void>,
): void {
  describe.each(ROLES)('on a %s', (role) => {
    eachSeed([], 1, (seed) => run(ManualNode[role](...directives), seed), 60_000 + STEPS * 50);
  });
}
