// Lets a follower that nobody uses apply in bulk, at the engine's next poll of the link, instead of waking for each
// entry. Entries are on its disk and acknowledged all the same. Its leader also waits longer for an entry that could
// carry a commit (src/log/consensus/commit-notifier.ts).
//
// What must hold:
// - A node applies late only while no client waits or listens there, and catches up before it reads a client's input
//   or answers over HTTP.
// - A connection that reads without asking the leader keeps the leader from waiting longer.
import type { ServerHost } from './host.ts';

type Host = Pick<ServerHost, 'engine' | 'sessions'>;

/** Most requests between two ticks that leave a node unused: probes, and the reports of snapshotters. */
const RARE_REQUESTS_MAX = 3;

export class LateApply {
  readonly #server: Host;
  #isLate = false;
  /** State that consensus was last told. */
  #isUnused = false;
  /** Number of requests since the last tick. */
  #requests = 0;

  constructor(server: Host) {
    this.#server = server;
  }

  /** Call it before a client's input is read, and when this node's role changes. */
  used(): void {
    this.#requests++;
    this.#set(false, false);
  }

  cron(): void {
    const { engine, sessions } = this.#server;
    const isRarelyAsked = this.#requests <= RARE_REQUESTS_MAX;
    this.#requests = 0;
    if (!isRarelyAsked || engine.role !== 'follower' || engine.isBehind || engine.unappliedBytes() > 0)
      return this.#set(false, false);
    // Only its input can make a quiet session wait or listen.
    if (this.#isLate) return;
    let readsLocally = false;
    for (const session of sessions.values()) {
      if (session.modes !== 0 || !session.isQuiet) return;
      readsLocally ||= session.readConsistency.kind !== 'linearizable';
    }
    this.#set(true, !readsLocally);
  }

  #set(isLate: boolean, isUnused: boolean): void {
    const { engine } = this.#server;
    if (isUnused !== this.#isUnused) engine.requests.setUnused((this.#isUnused = isUnused));
    if (isLate === this.#isLate) return;
    this.#isLate = isLate;
    engine.wakesForEntries(!isLate);
  }
}
