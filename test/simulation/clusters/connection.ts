// A simulated connection to one node, for clients and for other shards.
import type { Prng } from '../../../src/base/prng.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { plain, ReplyParser } from '../../../src/resp/reply-parser.ts';
import type { Arg } from '../../../src/server/links/connection.ts';
import type { Plain } from '../checkers/model.ts';
import type { Life } from '../node.ts';
import type { Scheduler } from '../scheduler.ts';
import type { Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { SimSocket, type SocketPeer } from '../workload.ts';

/** Time after which a connection without replies is given up, and the interval of checks for a dead node. */
const PATIENCE_MS = 1500;
const POLL_MS = 100;
/** Longest delay on a worker's connection. It is well below the second after which a node confirms a reply. */
const SLOW_MS = 300;
const SLOW_SHARE = 0.2;
const RESET_SHARE = 0.2;

/** Gets all replies, or undefined if the connection ended first. */
type Done = (replies: readonly Plain[] | undefined) => void;

export class Connection implements SocketPeer {
  readonly scheduler: Scheduler;
  protected readonly prng: Prng;
  protected readonly life: Life;
  protected readonly socket: SimSocket;
  readonly #parser = new ReplyParser();
  #asked: { readonly count: number; readonly replies: Plain[]; readonly done: Done } | undefined;
  isOpen = true;

  protected constructor(life: Life, prng: Prng, isShard: boolean) {
    this.scheduler = life.node.sim.scheduler;
    this.prng = prng;
    this.life = life;
    this.socket = new SimSocket(life.node.sim.workload.nextSocketId(), this, life);
    const { server } = life;
    life.engineThread.post(0, () => {
      server.connected(this.socket);
      if (isShard) server.accounts.logInLink([...server.sessions.values()].at(-1)!, true);
    });
  }

  /** Connects to the leader or to any node, as a client or as another shard. Returns undefined if all are down. */
  static to(
    { nodes }: Pick<Simulator, 'nodes'>,
    prng: Prng,
    leaderShare: number,
    isShard = false,
  ): Connection | undefined {
    const lives = nodes.flatMap(({ life }) => (life?.serves === true ? [life] : []));
    const leader = prng.chance(leaderShare) ? lives.find(({ engine }) => engine.isLeader) : undefined;
    return lives.length === 0 ? undefined : new this(leader ?? prng.pick(lives), prng, isShard);
  }

  delayMs(): number {
    return 0.05 + this.prng.unit() * (this.prng.chance(0.05) ? 20 : 0.5);
  }

  ask(commands: ReadonlyArray<readonly Arg[]>, done: Done): void {
    const asked = (this.#asked = { count: commands.length, replies: [], done });
    const bytes = new Uint8Array(Buffer.concat(commands.map(commandFrame)));
    const { engineThread, server } = this.life;
    engineThread.post(this.delayMs(), () => {
      if (!this.socket.closing) server.data(this.socket, bytes);
    });
    const untilMs = this.scheduler.nowMs + PATIENCE_MS;
    const check = (): void => {
      if (this.#asked !== asked) return;
      if (this.isOpen && engineThread.alive && this.scheduler.nowMs < untilMs) this.scheduler.after(POLL_MS, check);
      else this.giveUp();
    };
    this.scheduler.after(POLL_MS, check);
  }

  received(_socket: SimSocket, bytes: Uint8Array): void {
    if (!this.isOpen) return;
    this.#parser.feed(bytes);
    for (let value = this.#parser.next(); value !== undefined; value = this.#parser.next()) {
      const asked = this.#asked;
      if (asked === undefined) throw new Violation('protocol', `a second reply: ${JSON.stringify(plain(value))}`);
      if (asked.replies.push(plain(value) as Plain) < asked.count) continue;
      this.#asked = undefined;
      asked.done(asked.replies);
    }
  }

  lost(): void {
    const asked = this.#asked;
    this.#asked = undefined;
    this.isOpen = false;
    asked?.done(undefined);
  }

  close(): void {
    this.socket.destroy();
    this.lost();
  }

  /** Stops waiting for replies. */
  protected giveUp(): void {
    this.close();
  }
}

/**
 * Connection of a worker, which is often slow, and often reset. A reply that it does not get always ends in a reset or
 * with its node, as `reliable-pops` requires.
 */
export class WorkerConnection extends Connection {
  override delayMs(): number {
    return this.prng.chance(SLOW_SHARE) ? this.prng.unit() * SLOW_MS : super.delayMs();
  }

  override ask(commands: ReadonlyArray<readonly Arg[]>, done: Done): void {
    super.ask(commands, done);
    if (this.prng.chance(RESET_SHARE)) this.scheduler.after(this.prng.unit() * SLOW_MS, () => this.giveUp());
  }

  protected override giveUp(): void {
    if (!this.isOpen) return;
    const { engine, engineThread, server } = this.life;
    // Replies that a node has written before its end still arrive.
    if (!engineThread.alive) return void this.scheduler.after(SLOW_MS, () => this.close());
    this.scheduler.after(POLL_MS, () => this.giveUp());
    engineThread.post(0, () => {
      // A node that closes the connection in order has confirmed its replies.
      if (this.socket.closing || engine.gracefulStop.hasBegun) return;
      [this.socket.closing, this.isOpen] = [true, false];
      this.scheduler.after(0, () => this.lost());
      server.closed(this.socket, new Error('ECONNRESET'));
    });
  }
}
