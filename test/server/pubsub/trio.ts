// Three manual nodes whose engines are joined by links that a test can hold up, cut and mend. Each has a log of its
// own, which a test advances with `noop`.
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { BOOT, ManualNode, type ManualSocket } from '../manual-node.ts';

const IDS = [1, 2, 3];
const STEP_MS = 50;

export interface Parcel {
  readonly from: number;
  readonly to: number;
  readonly payload: Uint8Array;
}

export function subscriber(node: ManualNode, ...commands: string[]): ManualSocket {
  const client = node.connect();
  client.send(...(commands.length === 0 ? ['SUBSCRIBE c'] : commands));
  client.take();
  return client;
}

/** Returns the messages on channel c that have come since the last look. */
export const heard = (client: ManualSocket): string[] =>
  Array.from(client.take().matchAll(/message\r\n\$1\r\nc\r\n\$\d+\r\n(\w+)/g), ([, message]) => message!);

export function statOf(node: ManualNode, name: string): number {
  return Number(new RegExp(`${name}:(\\d+)`).exec(node.server.info(undefined, ['stats']))?.[1]);
}

export class Trio {
  readonly nodes: [ManualNode, ManualNode, ManualNode];
  /** Machine version of each node's build. */
  /** Messages that have arrived, and the warnings of all nodes. */
  readonly carried: Parcel[] = [];
  readonly warnings: object[] = [];
  fateOf: (parcel: Parcel) => 'arrives' | 'waits' | 'lost' = () => 'arrives';
  /** Questions between nodes are JSON, and are dropped unless this is set. */
  carriesQuestions = false;
  #waiting: Parcel[] = [];
  readonly #cuts = new Set<number>();
  readonly #directives: readonly string[];

  constructor(...directives: string[]) {
    this.#directives = directives;
    this.nodes = [this.#start(1), this.#start(2), this.#start(3)];
    this.announce();
  }

  #start(nodeId: number, boot = BOOT, directives = this.#directives): ManualNode {
    const ignore = (): void => undefined;
    const warn = (fields: object, text: string): void => void this.warnings.push({ nodeId, text, ...fields });
    ManualNode.serverOptions = { nodeId, logger: { debug: ignore, info: ignore, warn, error: warn } };
    ManualNode.boot = boot;
    const node = ManualNode.leader(...directives);
    ManualNode.serverOptions = {};
    ManualNode.boot = BOOT;
    node.othersDeliver = false;
    return node;
  }

  /** Tells each node which others are connected. */
  announce(): void {
    for (const self of IDS) {
      const others = IDS.filter((id) => id !== self).map((id) => ({
        id,
        name: `n${id}`,
        machineVersion: this.#cuts.has(self + id) ? 0 : MACHINE_VERSION,
      }));
      this.nodes[self - 1]!.deliver({ type: 'versions', others });
    }
  }

  /** Cuts the links of a node to these others. The sum of two ids names their link. */
  cut(id: number, ...others: number[]): void {
    for (const other of others) this.#cuts.add(id + other);
    this.announce();
  }

  mend(): void {
    this.#cuts.clear();
    this.fateOf = () => 'arrives';
    this.announce();
    this.carry();
  }

  /** Replaces a node by a new process, which has the same log. */
  restart(id: number, directives?: readonly string[]): ManualNode {
    const node = this.#start(id, this.nodes[id - 1]!.engine.origin.boot + 1, directives);
    this.nodes[id - 1] = node;
    this.announce();
    return node;
  }

  /** Carries messages until none is left that may arrive. */
  carry(): void {
    for (let hasMoved = true; hasMoved;) {
      hasMoved = false;
      const parcels = [...this.#waiting, ...IDS.flatMap((from) => this.#sentBy(from))];
      this.#waiting = [];
      for (const parcel of parcels) {
        const fate = this.#cuts.has(parcel.from + parcel.to) ? 'lost' : this.fateOf(parcel);
        if (fate === 'waits') this.#waiting.push(parcel);
        if (fate !== 'arrives') continue;
        hasMoved = true;
        this.carried.push(parcel);
        this.nodes[parcel.to - 1]!.deliver({ type: 'from-engine', from: parcel.from, payload: parcel.payload });
      }
    }
  }

  #sentBy(from: number): Parcel[] {
    const { outbox } = this.nodes[from - 1]!;
    const all = outbox.splice(0);
    for (const message of all) if (message.type !== 'to-engine') outbox.push(message);
    return all.flatMap((message) =>
      message.type === 'to-engine' && (this.carriesQuestions || message.payload[0] !== '['.charCodeAt(0))
        ? { from, to: message.to, payload: message.payload }
        : [],
    );
  }

  pass(ms: number): void {
    this.carry();
    for (let leftMs = ms; leftMs > 0; leftMs -= STEP_MS) {
      for (const node of this.nodes) node.clock.pass(Math.min(leftMs, STEP_MS));
      this.carry();
    }
  }

  /** Publishes through a new connection, and returns the replies that come without time passing. */
  publish(id: number, ...messages: string[]): string {
    const client = this.nodes[id - 1]!.connect();
    client.send(...messages.map((message) => `PUBLISH c ${message}`));
    this.carry();
    return client.take();
  }
}
