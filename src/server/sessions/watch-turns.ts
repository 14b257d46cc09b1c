// Lets this node's clients take turns at a key for which their transactions compete. A change shows only once it is
// committed, so without turns all who WATCH the key meanwhile read a value that is already doomed, and all but one start
// again. A turn lasts from a WATCH until the key changes; the next WATCH of that key waits for it.
//
// What must hold:
// - Turns only delay a WATCH. They decide no outcome, so other nodes need not know of them.
// - A key has turns only after a transaction that watched nothing else has lost, and only while every turn soon ends
//   with a change of the key.
// - No WATCH waits for more than WAIT_TICKS_MAX ticks: a queue that is so long ends.
import { keyId } from '../../base/key-id.ts';
import { latin1Of } from '../../base/latin1.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Watch } from '../../engine/machine/watch-table.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost, WatchTurnsApi } from '../host.ts';
import type { CommandCheck } from '../service.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'after' | 'checks'>;

/** A queue ends once no turn has begun for one to two such intervals. */
export const TURN_MS = 25;
export const WAIT_TICKS_MAX = 4;

interface Queue {
  holder: SessionView | undefined;
  /** Clients in the order of their arrival, each with the tick of it. */
  readonly waiting: Map<SessionView, number>;
  /** True if a turn has begun since the last tick. */
  hasMoved: boolean;
}

const nameOf = (db: number, key: Uint8Array): string => keyId(db, latin1Of(key));

export class WatchTurns implements CommandCheck, WatchTurnsApi {
  readonly #server: Host;
  readonly #queues = new Map<string, Queue>();
  #isTicking = false;
  #ticks = 0;

  constructor(server: Host) {
    this.#server = server;
  }

  lost({ names }: Watch): void {
    if (names.length !== 1) return;
    const name = nameOf(names[0]!.db, names[0]!.key);
    if (!this.#queues.has(name)) this.#queues.set(name, { holder: undefined, waiting: new Map(), hasMoved: true });
    if (this.#isTicking) return;
    this.#isTicking = true;
    this.#server.checks.add(this);
    this.#server.after(TURN_MS, this.#tick);
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    if (spec.name !== 'watch' || args.count !== 2 || session.isInTransaction) return false;
    const queue = this.#queues.get(nameOf(session.db, args.view(1)));
    if (queue === undefined || queue.holder === session) return false;
    if (queue.holder === undefined) {
      queue.holder = session;
      queue.hasMoved = true;
      return false;
    }
    if (!queue.waiting.has(session)) queue.waiting.set(session, this.#ticks);
    return true;
  }

  ended(session: SessionView, watch: Watch): void {
    const [first] = watch.names;
    if (this.#queues.size === 0 || first === undefined) return;
    const name = nameOf(first.db, first.key);
    const queue = this.#queues.get(name);
    if (queue?.holder !== session) return;
    if (watch.names.length > 1 || watch.state() !== 'changed') return this.#dissolve(name, queue);
    queue.holder = undefined;
    queue.hasMoved = true;
    for (const next of queue.waiting.keys()) {
      queue.waiting.delete(next);
      if (next.closing) continue;
      queue.holder = next;
      return next.progressed();
    }
  }

  #dissolve(name: string, { waiting }: Queue): void {
    this.#queues.delete(name);
    for (const session of waiting.keys()) session.progressed();
  }

  readonly #tick = (): void => {
    this.#ticks++;
    for (const [name, queue] of this.#queues) {
      const [oldest = this.#ticks] = queue.waiting.values();
      if (queue.hasMoved && this.#ticks - oldest < WAIT_TICKS_MAX) queue.hasMoved = false;
      else this.#dissolve(name, queue);
    }
    this.#isTicking = this.#queues.size > 0;
    if (this.#isTicking) this.#server.after(TURN_MS, this.#tick);
    else this.#server.checks.remove(this);
  };
}
