// A manual node with memcached-port, and clients of both ports.
import { ManualNode, type ManualSocket } from '../../server/manual-node.ts';

export const MEMCACHED_PORT = 11_211;
export const WITH_PORT = ['--memcached-port', String(MEMCACHED_PORT)];

export const bytesOf = (text: string): Buffer => Buffer.from(text, 'latin1');

/** Client that gets its replies at once: the node commits whatever it proposes. */
export class Client {
  readonly socket: ManualSocket;
  readonly #node: ManualNode;

  constructor(node: ManualNode, port?: number) {
    this.#node = node;
    this.socket = node.connect(port);
  }

  /** Sends latin1 text, and returns all that has come. */
  send(text: string): string {
    this.socket.sendBytes(bytesOf(text));
    this.#node.commitAll();
    return this.socket.take();
  }

  /** Sends lines, and returns the reply with " | " for each line end within it. */
  ask(...lines: readonly string[]): string {
    return this.send(`${lines.join('\r\n')}\r\n`)
      .replace(/\r\n$/, '')
      .replaceAll('\r\n', ' | ');
  }
}

export class CacheNode {
  readonly node: ManualNode;
  /** Client of memcached-port. */
  readonly cache: Client;
  /** Client of the Redis port, in the cache's database. It sends inline commands. */
  readonly redis: Client;

  constructor(...directives: readonly string[]) {
    this.node = ManualNode.leader(...WITH_PORT, ...directives);
    this.cache = this.connect();
    this.redis = new Client(this.node);
    this.redis.ask('SELECT 15');
  }

  connect(): Client {
    return new Client(this.node, MEMCACHED_PORT);
  }

  /** Lets time pass, and commits what the node proposes meanwhile. */
  pass(ms: number): void {
    this.node.clock.pass(ms);
    this.node.commitAll();
  }

  casOf(key: string): string | undefined {
    return /^VALUE \S+ \d+ \d+ (\d+)/.exec(this.cache.ask(`gets ${key}`))?.[1];
  }
}
