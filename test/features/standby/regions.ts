// Clusters of one manual node each, joined by a network in memory. Time passes only in `pass` and `until`.
import { expect } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { clusterRoleOf } from '../../../src/features/standby/machine/part.ts';
import type { StandbyState } from '../../../src/features/standby/machine/state.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { parseReplies, plain, type RespValue } from '../../../src/resp/reply-parser.ts';
import type { Connection } from '../../../src/server/links/connection.ts';
import { standbyOf } from '../../lib/features.ts';
import { ManualNode, type ManualSocket } from '../../server/manual-node.ts';
import type { Arg } from '../../snapshots/any-command.ts';

const TICK_MS = 10;
const lost = (): OperationalError => new OperationalError('PEER', 'the connection is lost');
const repliesOf = (socket: ManualSocket): RespValue[] => parseReplies(Buffer.from(socket.take(), 'latin1'));

export class Region {
  readonly address: string;
  readonly node: ManualNode;
  readonly #client: ManualSocket;
  /** While set, nothing that the node proposes is committed. */
  isStalled = false;

  constructor(regions: Regions, name: string, directives: readonly string[]) {
    this.address = `${name}:6379`;
    ManualNode.serverOptions = {
      clusterId: name,
      members: [1, 2, 3].map((id) => ({ id, name: `n${id}`, host: name, peerPort: 16379, clientPort: 6379 })),
      dial: (address) => regions.dial(address),
    };
    ManualNode.hashKey = new Uint8Array(Buffer.alloc(16, name));
    this.node = ManualNode.leader(...directives); // at most 4: two directives
    ManualNode.serverOptions = {};
    this.#client = this.node.connect();
  }

  get state(): StandbyState {
    return clusterRoleOf(this.node.machine).state;
  }

  get role(): string {
    return this.state.role.kind;
  }

  get digest(): string {
    return new DatasetDigest(this.node.machine.keyspace).all();
  }

  commit(): void {
    while (!this.isStalled && this.node.commitAll().length > 0);
  }

  /** Returns the reply, an error as its text; undefined if it has not come yet. */
  ask(command: string | readonly Arg[]): unknown {
    this.#client.sendBytes(commandFrame(typeof command === 'string' ? command.split(' ') : command));
    this.commit();
    return this.reply();
  }

  reply(): unknown {
    const [reply] = repliesOf(this.#client);
    return reply && (reply.kind === 'error' ? reply.text : plain(reply));
  }

  info(name: string): string | undefined {
    return new RegExp(`^${name}:(.*)\r$`, 'm').exec(this.node.server.info(undefined, ['following']))?.[1];
  }

  /** Ends the work of the leader, and has it begin anew. Its proposals may still be committed. */
  changeLeader(): void {
    this.node.engine.role = 'follower';
    standbyOf(this.node.server).reconcile();
    this.node.engine.role = 'leader';
  }
}

class MemoryConnection implements Connection {
  readonly address: string;
  readonly localHost = '10.0.0.1';
  readonly #socket: ManualSocket;
  readonly #regions: Regions;
  readonly #replies: RespValue[] = [];
  readonly #waiting: Array<{ args: string; done(reply: RespValue | OperationalError): void }> = [];

  constructor(regions: Regions, region: Region) {
    this.#regions = regions;
    this.address = region.address;
    this.#socket = region.node.connect();
  }

  ask(args: readonly Arg[], done: (reply: RespValue | OperationalError) => void): void {
    if (this.#regions.breaksAt(args.join(' '), 'request')) this.close();
    if (this.#socket.closing) return done(lost());
    this.#socket.sendBytes(commandFrame(args));
    this.#waiting.push({ args: args.join(' '), done });
  }

  /** Delivers one reply, so that a test can stop a copy between two pages. */
  deliver(): void {
    for (const reply of repliesOf(this.#socket)) this.#replies.push(reply);
    const reply = this.#replies.shift();
    if (reply === undefined || this.#waiting[0] === undefined) return;
    if (this.#regions.breaksAt(this.#waiting[0].args, 'reply')) this.close();
    this.#waiting.shift()?.done(reply);
  }

  get closed(): boolean {
    return this.#socket.closing;
  }

  limitSilence(): void {}

  close(): void {
    if (!this.#socket.closing) this.#socket.destroy();
    for (const waiting of this.#waiting.splice(0)) waiting.done(lost());
    this.#regions.connections.delete(this);
  }
}

export class Regions {
  readonly all: Region[] = [];
  readonly connections = new Set<MemoryConnection>();
  /** Addresses that cannot be dialled. */
  readonly unreachable = new Set<string>();
  /** Returns whether the connection breaks before this request arrives, or before its reply does. */
  breaksAt: (args: string, before: 'request' | 'reply') => boolean = () => false;
  /** Runs after each tick. */
  check: () => void = () => undefined;

  add(name: string, ...directives: string[]): Region {
    const region = new Region(this, name, directives);
    region.node.clock.pass((this.all[0]?.node.clock.nowMs ?? region.node.clock.nowMs) - region.node.clock.nowMs);
    this.all.push(region);
    return region;
  }

  dial(address: string): Connection {
    const region = this.all.find((each) => each.address === address);
    if (region === undefined || this.unreachable.has(address))
      throw new OperationalError('PEER', `no connection to ${address}`);
    const connection = new MemoryConnection(this, region);
    this.connections.add(connection);
    return connection;
  }

  cut({ address }: Region): void {
    this.unreachable.add(address);
    for (const connection of this.connections) if (connection.address === address) connection.close();
  }

  async pass(ms: number): Promise<void> {
    for (let left = ms; left > 0; left -= TICK_MS) {
      for (const region of this.all) region.commit();
      const untilMs = this.all.reduce((most, { node }) => Math.max(most, node.clock.nowMs), 0) + TICK_MS;
      for (const { node } of this.all) node.clock.pass(untilMs - node.clock.nowMs);
      for (const connection of this.connections) connection.deliver();
      await new Promise(setImmediate);
      for (const { node } of this.all) node.clock.endTurn();
      this.check();
    }
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    for (let ms = 0; ms < 20_000 && !holds(); ms += TICK_MS) await this.pass(TICK_MS);
    expect(holds(), `${what}: ${JSON.stringify(this.all.map(({ state }) => state))}`).toBe(true);
  }

  /** Returns the reply of a command that may wait for another cluster. */
  async ask(region: Region, command: string): Promise<unknown> {
    let reply = region.ask(command);
    await this.until(command, () => (reply ??= region.reply()) !== undefined);
    return reply;
  }

  async becomeStandby(standby: Region, primary: Region, options = ''): Promise<void> {
    expect(await this.ask(standby, `HOLDFAST FOLLOW ${primary.address}${options}`)).toBe('OK');
    await this.caughtUp(standby, primary);
  }

  /** Waits until the standby has all that the primary has now. */
  async caughtUp(standby: Region, primary: Region): Promise<void> {
    const nowMs = primary.node.engine.logClock.nowMs();
    await this.until(`${standby.address} to catch up`, () => {
      const { role } = standby.state;
      return (
        role.kind === 'follower' &&
        role.position?.cluster === primary.node.server.options.clusterId &&
        role.asOfMs > nowMs
      );
    });
  }
}

/** Returns a primary with one key, and its standby. */
export async function pair(...directives: string[]): Promise<{ regions: Regions; a: Region; b: Region }> {
  const regions = new Regions();
  const [a, b] = [regions.add('a', ...directives), regions.add('b', ...directives)]; // at most 4: two directives
  a.ask('SET k 1');
  await regions.becomeStandby(b, a);
  return { regions, a, b };
}
