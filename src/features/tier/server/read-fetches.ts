// Lets a read wait for its cold values, so that the node serves other clients meanwhile. The values of the commands that
// wait behind it in the connection's input are fetched too, or a pipeline would read them one after the other.
//
// What must hold: a command's values are fetched once. Whatever is missing after that is read at once.
import { ColdKeys } from '../../../commands/cold-keys.ts';
import type { CommandSpec } from '../../../commands/spec.ts';
import type { Args } from '../../../resp/args.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { CommandCheck } from '../../../server/service.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';

/** Commands of a connection's input whose values are fetched ahead. */
const COMMANDS_AHEAD_MIN = 4;
const COMMANDS_AHEAD_MAX = 256;

export class ReadFetches implements CommandCheck {
  readonly gateName = 'tier';
  readonly #server: ServerHost;
  readonly #keys: ColdKeys;
  /** Sessions whose command has had its values fetched: false while it waits for that, or for room. */
  readonly #fetched = new Map<SessionView, boolean>();
  /** Number of commands that each session had run at its last fetch. */
  readonly #commandsAtFetch = new WeakMap<SessionView, number>();
  #isFlushScheduled = false;

  constructor(server: ServerHost) {
    this.#server = server;
    this.#keys = new ColdKeys(server.options.table);
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    const isFetched = this.#fetched.size === 0 ? undefined : this.#fetched.get(session);
    if (isFetched === true) this.#fetched.delete(session);
    if (isFetched !== undefined) return !isFetched;
    const { machine } = this.#server.engine;
    const keys = this.#keys;
    if (!machine.bootstrapped || !keys.begin(machine.keyspace)) return false;
    const { db, transaction } = session;
    // Apply fetches for writes. A script may run as a read first.
    if (!transaction.active) {
      if (spec.class === 'read' || spec.group === 'scripting') keys.add(db, spec, args);
    } else if (spec.name === 'exec' && !transaction.hasWrite) keys.addAll(db, transaction.queuedBytes);
    if (keys.isEmpty) return false;
    if (!machine.keyspace.cold!.awaitsRoom(() => this.#resume(session, false))) {
      keys.addAll(db, session.decoder.unread?.(), this.#nextWindow(session));
      if (!keys.fetch(() => this.#resume(session, true))) return false;
    }
    this.#fetched.set(session, false);
    return true;
  }

  /**
   * Returns how many commands to fetch ahead: a few more than the session's last fetch has served. With a fixed number,
   * many pipelines displace each other's values before their turn, and the node does little but read them again.
   */
  #nextWindow(session: SessionView): number {
    const { commands } = session.traffic;
    const served = commands - (this.#commandsAtFetch.get(session) ?? commands);
    this.#commandsAtFetch.set(session, commands);
    return Math.min(COMMANDS_AHEAD_MAX, COMMANDS_AHEAD_MIN + served);
  }

  #resume(session: SessionView, isFetched: boolean): void {
    const server = this.#server;
    if (isFetched) this.#fetched.set(session, true);
    else this.#fetched.delete(session);
    server.resumeSoon(session);
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    server.options.clock.endOfTurn(() => {
      this.#isFlushScheduled = false;
      server.flush();
    });
  }

  /** Forgets the sessions that have closed before their command ran. */
  dropClosed(): void {
    for (const [session, isFetched] of this.#fetched) if (isFetched && session.closing) this.#fetched.delete(session);
  }
}
