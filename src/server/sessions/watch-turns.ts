// Lets clients take turns at a key for which their transactions compete. A change shows only once it is committed, so
// without turns all who WATCH the key meanwhile read a value that is already doomed, and all but one start again. A turn
// lasts from a WATCH until the key changes; the next WATCH of that key waits for it.
//
// Each node queues its own clients. The leader's are faster by several round trips, and under steady contention win
// nearly every race. So a follower whose clients keep losing asks the leader for a place in its queue for each of them,
// and lets one go for each turn that it is granted (turn-messages.ts). Asking at the first loss would cost mildly
// contended keys a fifth of their rate, since the leader's clients then wait for the followers' slower turns.
//
// What must hold:
// - Turns only delay a WATCH. They decide no outcome, so a lost message costs only time.
// - A key has turns only after a transaction that watched nothing else has lost, and only while every turn soon ends
//   with a change of the key.
// - No WATCH waits for more than WAIT_TICKS_MAX ticks of its own node: a queue that is so long ends.
// - A follower that has let a turn run out gets none for BARRED_MS, so a sick one costs the others little.
import { keyId } from '../../base/key-id.ts';
import { latin1Of } from '../../base/latin1.ts';
import type { CommandSpec } from '../../commands/spec.ts';
import type { Watch } from '../../engine/machine/watch-table.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost, WatchTurnsApi } from '../host.ts';
import type { CommandCheck } from '../service.ts';
import type { SessionView } from './session-view.ts';
import {
  decodeTurn,
  encodeTurn,
  isTurnMessage,
  TURN_KEY_BYTES_MAX,
  type TurnKey,
  type TurnKind,
} from './turn-messages.ts';

type Host = Pick<ServerHost, 'after' | 'checks' | 'engine' | 'monotonicMs' | 'options'>;

/** A queue ends once no turn has begun for one to two such intervals. */
export const TURN_MS = 25;
export const WAIT_TICKS_MAX = 4;
/** Transactions of a follower that lose at a key in a row, before it asks the leader for turns. */
export const LOSSES_MAX = 16;
export const BARRED_MS = 1000;
/** Turns of followers in a row without a rival, after which a queue ends: each costs its client a round trip. */
export const LONE_TURNS_MAX = 4;

/** Value of `Queue.granter` where this node hands out the turns itself. */
const SELF = 0;

/** Place of a follower's client in the leader's queue. */
class RemoteClient {
  readonly node: number;
  /** Shows the leader when the client's turn ends. */
  watch: Watch | undefined;

  constructor(node: number) {
    this.node = node;
  }
}

type Client = SessionView | RemoteClient;

interface Queue extends TurnKey {
  readonly name: string;
  /** Raft id of the leader that hands out the turns, or SELF. Only then can a client be remote. */
  readonly granter: number;
  holder: Client | undefined;
  /** Clients in the order of their arrival, each with the tick of it. */
  readonly waiting: Map<Client, number>;
  /** True if a turn has begun since the last tick. */
  hasMoved: boolean;
  /** Turns that followers have got at once, since a client last had to wait. */
  loneTurns: number;
  /** Transactions of this node that have lost since one has won. */
  losses: number;
}

const nameOf = (db: number, key: Uint8Array): string => keyId(db, latin1Of(key));

export class WatchTurns implements CommandCheck, WatchTurnsApi {
  readonly gateName = 'watch';
  readonly #server: Host;
  readonly #queues = new Map<string, Queue>();
  /** Followers that get no turns, each with the monotonic time at which that ends. */
  readonly #barred = new Map<number, number>();
  #isTicking = false;
  #ticks = 0;

  constructor(server: Host) {
    this.#server = server;
  }

  lost({ names }: Watch): void {
    if (names.length !== 1) return;
    const queue = this.#queueOf(names[0]!, SELF);
    if (++queue.losses < LOSSES_MAX || queue.granter !== SELF) return;
    const leader = this.#leaderFor(queue.key);
    if (leader !== SELF) this.#handOver(queue, leader);
  }

  won({ names }: Watch): void {
    if (this.#queues.size === 0 || names.length !== 1 || this.#server.engine.isLeader) return;
    const queue = this.#queues.get(nameOf(names[0]!.db, names[0]!.key));
    if (queue !== undefined) queue.losses = 0;
  }

  stalls(session: SessionView, spec: CommandSpec, args: Args): boolean {
    if (spec.name !== 'watch' || args.count !== 2 || session.isInTransaction) return false;
    const queue = this.#queues.get(nameOf(session.db, args.view(1)));
    if (queue === undefined || queue.holder === session) return false;
    if (queue.holder === undefined && queue.granter === SELF) {
      queue.holder = session;
      queue.hasMoved = true;
      return false;
    }
    if (queue.waiting.has(session)) return true;
    queue.waiting.set(session, this.#ticks);
    queue.loneTurns = 0;
    if (queue.granter !== SELF) this.#send(queue.granter, 'want', queue);
    return true;
  }

  ended(client: Client, watch: Watch): void {
    const [first] = watch.names;
    if (this.#queues.size === 0 || first === undefined) return;
    const queue = this.#queues.get(nameOf(first.db, first.key));
    if (queue?.holder !== client) return;
    if (watch.names.length > 1 || watch.state() !== 'changed') {
      if (queue.granter !== SELF) this.#send(queue.granter, 'pass', queue);
      this.#dissolve(queue);
    } else if (queue.granter === SELF) this.#advance(queue);
    else queue.holder = undefined;
  }

  /** Returns false if the message is of another kind. */
  receive(from: number, bytes: Uint8Array): boolean {
    if (!isTurnMessage(bytes)) return false;
    const message = decodeTurn(bytes);
    if (message === undefined) return true;
    const queue = this.#queues.get(nameOf(message.db, message.key));
    switch (message.kind) {
      case 'want':
        this.#wanted(from, message);
        break;
      case 'pass':
        if (queue?.holder instanceof RemoteClient && queue.holder.node === from) this.#advance(queue);
        break;
      case 'grant':
        if (queue?.granter !== from || !this.#advance(queue)) this.#send(from, 'pass', message);
        break;
      case 'end':
        if (queue?.granter === from) this.#dissolve(queue);
        break;
    }
    return true;
  }

  #wanted(node: number, wanted: TurnKey): void {
    const { isLeader, machine } = this.#server.engine;
    const isBarred = this.#server.monotonicMs() < (this.#barred.get(node) ?? -Infinity);
    const mayWait = isLeader && !isBarred && machine.bootstrapped && wanted.db < machine.keyspace.databases;
    const queue = mayWait ? this.#queueOf(wanted, SELF) : undefined;
    if (queue?.granter !== SELF) return this.#send(node, 'end', wanted);
    queue.waiting.set(new RemoteClient(node), this.#ticks);
    if (queue.holder !== undefined) queue.loneTurns = 0;
    else if (++queue.loneTurns > LONE_TURNS_MAX) this.#dissolve(queue);
    else this.#advance(queue);
  }

  /** Returns the key's queue, which begins now, with this granter, if there is none. */
  #queueOf({ db, key }: TurnKey, granter: number): Queue {
    const name = nameOf(db, key);
    let queue = this.#queues.get(name);
    if (queue !== undefined) return queue;
    queue = { db, key, name, granter, holder: undefined, waiting: new Map(), hasMoved: true, loneTurns: 0, losses: 0 };
    this.#queues.set(name, queue);
    if (this.#isTicking) return queue;
    this.#isTicking = true;
    this.#server.checks.add(this);
    this.#server.after(TURN_MS, this.#tick);
    return queue;
  }

  /** Lets the leader hand out a queue's turns. This node's clients keep their turn, or the tick of their arrival. */
  #handOver(own: Queue, leader: number): void {
    const { holder } = own;
    this.#dissolve(own);
    const queue = this.#queueOf(own, leader);
    if (!(holder instanceof RemoteClient)) queue.holder = holder;
    for (const [client, tick] of own.waiting) {
      if (client instanceof RemoteClient) continue;
      queue.waiting.set(client, tick);
      this.#send(leader, 'want', queue);
    }
  }

  /** Returns the leader that can be asked for turns, or SELF. */
  #leaderFor(key: Uint8Array): number {
    const { isLeader, leader } = this.#server.engine;
    return !isLeader && key.length <= TURN_KEY_BYTES_MAX ? leader : SELF;
  }

  /** Gives the turn to the next client. Returns false if none waits. */
  #advance(queue: Queue): boolean {
    this.#endTurn(queue);
    queue.hasMoved = true;
    for (const next of queue.waiting.keys()) {
      queue.waiting.delete(next);
      if (!(next instanceof RemoteClient) && next.closing) continue;
      queue.holder = next;
      // A watch that began inside apply could be ended by the very record that has ended the last turn.
      if (next instanceof RemoteClient) this.#server.options.clock.endOfTurn(() => this.#grant(queue, next));
      else next.progressed();
      return true;
    }
    return false;
  }

  #grant(queue: Queue, client: RemoteClient): void {
    const { machine } = this.#server.engine;
    if (queue.holder !== client || !machine.bootstrapped) return;
    const watch: Watch = machine.watches.table.open(() => this.ended(client, watch));
    client.watch = watch;
    this.#send(client.node, 'grant', queue);
    watch.add(queue.db, queue.key);
  }

  #endTurn(queue: Queue): void {
    const { holder } = queue;
    queue.holder = undefined;
    if (holder instanceof RemoteClient) holder.watch?.release();
  }

  #dissolve(queue: Queue): void {
    this.#queues.delete(queue.name);
    const nodes = new Set<number>(queue.holder instanceof RemoteClient ? [queue.holder.node] : []);
    this.#endTurn(queue);
    for (const client of queue.waiting.keys()) {
      if (client instanceof RemoteClient) nodes.add(client.node);
      else client.progressed();
    }
    for (const node of nodes) this.#send(node, 'end', queue);
  }

  #send(node: number, kind: TurnKind, key: TurnKey): void {
    this.#server.engine.requests.toEngine(node, encodeTurn(kind, key));
  }

  readonly #tick = (): void => {
    this.#ticks++;
    const nowMs = this.#server.monotonicMs();
    for (const [node, untilMs] of this.#barred) if (untilMs <= nowMs) this.#barred.delete(node);
    for (const queue of this.#queues.values()) {
      const { granter, hasMoved, holder, key, waiting } = queue;
      const [oldest = this.#ticks] = waiting.values();
      // A follower does not see the turns on other nodes.
      const isAlive = hasMoved || (granter !== SELF && waiting.size > 0);
      if (!hasMoved && holder instanceof RemoteClient) this.#barred.set(holder.node, nowMs + BARRED_MS);
      const isValid = granter === SELF || granter === this.#leaderFor(key);
      if (isAlive && isValid && this.#ticks - oldest < WAIT_TICKS_MAX) queue.hasMoved = false;
      else this.#dissolve(queue);
    }
    this.#isTicking = this.#queues.size > 0;
    if (this.#isTicking) this.#server.after(TURN_MS, this.#tick);
    else this.#server.checks.remove(this);
  };
}
