// Two client libraries behind one interface. Retries and offline queues are off, so that an unknown outcome reaches the
// test as unknown.
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { onTestFinished } from 'vitest';
import type { Outcome } from './load.ts';
import type { TestNode } from './node-process.ts';
import { pause, until } from './until.ts';

const RECONNECT_MS = 20;
export const LIBRARIES = ['ioredis', 'node-redis'] as const;
export type Library = (typeof LIBRARIES)[number];

export type Arg = string | number;

/** A connection of one library. Errors of the server and of the library are both thrown. */
export interface TestClient {
  readonly node: TestNode;
  /** Sends one command through the library's generic command method. */
  call(...args: readonly Arg[]): Promise<unknown>;
  /** Runs a transaction through the library's own API. Resolves to null if a watched key had changed. */
  multi(commands: readonly (readonly Arg[])[]): Promise<readonly unknown[] | null>;
  watch(...keys: readonly string[]): Promise<void>;
  close(): void;
}

class IoredisClient implements TestClient {
  readonly node: TestNode;
  readonly redis: Redis;

  constructor(node: TestNode) {
    this.node = node;
    this.redis = new Redis({
      port: node.port,
      host: '127.0.0.1',
      maxRetriesPerRequest: 0,
      autoResendUnfulfilledCommands: false,
      enableOfflineQueue: false,
      retryStrategy: () => RECONNECT_MS,
    });
    this.redis.on('error', () => undefined);
  }

  call(...command: readonly Arg[]): Promise<unknown> {
    const [name, ...args] = command;
    return this.redis.call(String(name), ...args);
  }

  async multi(commands: readonly (readonly Arg[])[]): Promise<readonly unknown[] | null> {
    const results = await this.redis
      .multi(commands.map(([name, ...args]) => [String(name).toLowerCase(), ...args]))
      .exec();
    return results === null ? null : results.map(([error, value]) => error ?? value);
  }

  async watch(...keys: readonly string[]): Promise<void> {
    await this.redis.watch(...keys);
  }

  close(): void {
    this.redis.disconnect();
  }
}

class NodeRedisClient implements TestClient {
  readonly node: TestNode;
  readonly #client;

  constructor(node: TestNode, resp: 2 | 3) {
    this.node = node;
    this.#client = createClient({
      socket: { host: '127.0.0.1', port: node.port, reconnectStrategy: () => RECONNECT_MS },
      disableOfflineQueue: true,
      RESP: resp,
    });
    this.#client.on('error', () => undefined);
    void this.#client.connect().catch(() => undefined);
  }

  call(...args: readonly Arg[]): Promise<unknown> {
    return this.#client.sendCommand(args.map(String));
  }

  async multi(commands: readonly (readonly Arg[])[]): Promise<readonly unknown[] | null> {
    const multi = this.#client.multi();
    for (const args of commands) multi.addCommand(args.map(String));
    try {
      return await multi.exec();
    } catch (thrown) {
      if (thrown instanceof Error && thrown.constructor.name === 'WatchError' && !/reconnect/i.test(thrown.message))
        return null;
      throw thrown;
    }
  }

  async watch(...keys: readonly string[]): Promise<void> {
    await this.#client.watch([...keys]);
  }

  close(): void {
    this.#client.destroy();
  }
}

/** Connects a client that is closed when the running test ends. */
export async function connectLibrary(library: Library, node: TestNode, resp: 2 | 3 = 3): Promise<TestClient> {
  const client = library === 'ioredis' ? new IoredisClient(node) : new NodeRedisClient(node, resp);
  onTestFinished(() => {
    try {
      client.close();
    } catch {
      // Closed already.
    }
  });
  await until(`${library} to connect to ${node.name}`, async () => (await client.call('PING')) === 'PONG');
  return client;
}

/** Classifies the outcome of a command whose promise was rejected. */
export function outcomeOfError(thrown: unknown): Exclude<Outcome, 'acked'> {
  const error = thrown instanceof Error ? thrown : new Error(String(thrown));
  const text = error.message;
  if (/^UNCERTAIN /.test(text)) return 'unknown';
  if (/^(CLUSTERDOWN|LOADING|MISCONF|READONLY|MOVED|OOM) /.test(text)) return 'refused';
  // Not connected, or the connection that a WATCH was made on is gone: nothing was sent.
  if (/isn't writeable|client is offline|client is closed|reconnected/i.test(text)) return 'refused';
  if (
    /max retries per request|socket closed|ECONNRE|EPIPE|disconnect|due to connection close|connection is closed/i.test(
      text,
    )
  )
    return 'unknown';
  throw error;
}

export type Attempt<T> = { readonly outcome: 'acked'; readonly value: T } | { readonly outcome: 'refused' | 'unknown' };

export async function attempt<T>(run: () => Promise<T>): Promise<Attempt<T>> {
  try {
    return { outcome: 'acked', value: await run() };
  } catch (thrown) {
    const outcome = outcomeOfError(thrown);
    await pause(RECONNECT_MS);
    return { outcome };
  }
}
