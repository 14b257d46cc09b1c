// Lets a follower that nobody uses apply in bulk, at the engine's next poll of the link, instead of waking for each
// entry. Entries are on its disk and acknowledged all the same.
//
// What must hold: a node applies late only while no client waits or listens there, and catches up before it reads a
// client's input or answers over HTTP.
import type { ServerHost } from './host.ts';

type Host = Pick<ServerHost, 'engine' | 'sessions'>;

export class LateApply {
  readonly #server: Host;
  #isLate = false;
  #wasUsed = true;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Call it before a client's input is read, and when this node's role changes. */
  used(): void {
    this.#wasUsed = true;
    if (this.#isLate) this.#set(false);
  }

  cron(): void {
    const isLate = !this.#wasUsed && this.#isIdleFollower;
    this.#wasUsed = false;
    if (isLate !== this.#isLate) this.#set(isLate);
  }

  get #isIdleFollower(): boolean {
    const { engine, sessions } = this.#server;
    if (engine.role !== 'follower' || engine.isBehind || engine.unappliedBytes() > 0) return false;
    // Only its input can make a quiet session wait or listen.
    if (this.#isLate) return true;
    for (const session of sessions.values()) if (session.modes !== 0 || !session.isQuiet) return false;
    return true;
  }

  #set(isLate: boolean): void {
    this.#isLate = isLate;
    this.#server.engine.wakesForEntries(!isLate);
  }
}
