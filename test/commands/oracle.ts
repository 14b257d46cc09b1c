// A live redis-server as an oracle. Tests that use it skip themselves, and say so, where it is not installed.
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { replyEnd } from './recorded-reply.ts';

/** "7.0.15", or undefined where there is no redis-server. */
export function installedRedisVersion(): string | undefined {
  const found = spawnSync('redis-server', ['--version'], { encoding: 'utf8' });
  return found.status === 0 ? /v=(\S+)/.exec(found.stdout)?.[1] : undefined;
}

/** The reason to skip tests against the oracle, or undefined. Only version 7.0 gives the replies that we match. */
export const oracleMissing: string | undefined = ((): string | undefined => {
  const version = installedRedisVersion();
  if (version === undefined) return 'redis-server is not installed';
  return version.startsWith('7.0.') ? undefined : `redis-server is ${version}, not 7.0`;
})();

/** Directives of a node whose DEBUG DIGEST is compared with that of Redis 7.0: the digest has the digits of scores. */
export const DIGEST_AS_REDIS_7 = ['--enable-debug-command', 'yes', '--reply-forms', 'redis-7'];

type Arg = string | number | bigint | Uint8Array;

export class Oracle {
  readonly #child: ChildProcess;
  readonly port: number;
  readonly #socket: Socket;
  #received = '';
  #wake: (() => void) | undefined;

  private constructor(child: ChildProcess, port: number, socket: Socket) {
    this.#child = child;
    this.port = port;
    this.#socket = socket;
    socket.on('data', (bytes) => {
      this.#received += bytes.toString('latin1');
      this.#wake?.();
    });
  }

  /** Starts a redis-server on a free port. The caller must `stop` it. */
  static async start(...options: string[]): Promise<Oracle> {
    return Oracle.startOf('redis-server', ...options);
  }

  /** Starts another server program, such as Valkey. */
  static async startOf(program: string, ...options: string[]): Promise<Oracle> {
    for (let tries = 0; tries < 20; tries++) {
      const port = await unusedPort();
      const child = spawn(
        program,
        [
          '--port',
          String(port),
          '--bind',
          '127.0.0.1',
          '--save',
          '',
          '--daemonize',
          'no',
          '--enable-debug-command',
          'yes',
          ...options,
        ],
        { stdio: ['ignore', 'pipe', 'ignore'] },
      );
      if (await isReady(child)) return new Oracle(child, port, await open(port));
      child.kill('SIGKILL');
    }
    throw new Error(`${program} ${options.join(' ')} does not start`);
  }

  get pid(): number {
    return this.#child.pid ?? -1;
  }

  /** Opens another connection to the same server, or to a node's port. */
  async connect(port = this.port): Promise<Oracle> {
    return new Oracle(this.#child, port, await open(port));
  }

  /** Sends the commands at once, and returns each reply as wire text (latin1), plus `more` unsolicited messages. */
  async wire(commands: ReadonlyArray<readonly Arg[]>, more = 0): Promise<string[]> {
    this.#socket.write(Buffer.concat(commands.map(encode)));
    const replies: string[] = [];
    let at = 0;
    while (replies.length < commands.length + more) {
      const end = replyEnd(this.#received, at);
      if (end >= 0) {
        replies.push(this.#received.slice(at, end));
        at = end;
        continue;
      }
      await new Promise<void>((resolve) => (this.#wake = resolve));
    }
    this.#received = this.#received.slice(at);
    return replies;
  }

  async one(...args: Arg[]): Promise<string> {
    const [reply] = await this.wire([args]);
    return reply!;
  }

  /** server.dirty. */
  async changes(): Promise<number> {
    return Number(/rdb_changes_since_last_save:(\d+)/.exec(await this.one('INFO', 'persistence'))?.[1]);
  }

  /** Closes only this connection. */
  close(): void {
    this.#socket.destroy();
  }

  async stop(): Promise<void> {
    this.#socket.destroy();
    if (this.#child.exitCode !== null || this.#child.signalCode !== null) return;
    const gone = new Promise((resolve) => this.#child.once('exit', resolve));
    this.#child.kill('SIGKILL');
    await gone;
  }
}

function encode(args: readonly Arg[]): Buffer {
  const parts: Buffer[] = [Buffer.from(`*${args.length}\r\n`)];
  for (const arg of args) {
    const bytes = arg instanceof Uint8Array ? Buffer.from(arg) : Buffer.from(String(arg), 'latin1');
    parts.push(Buffer.from(`$${bytes.length}\r\n`), bytes, Buffer.from('\r\n'));
  }
  return Buffer.concat(parts);
}

/** Returns a port that the kernel finds free. Another process may still take it first. */
async function unusedPort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** Resolves true at "Ready to accept connections", false if the process ends first (the port is taken). */
function isReady(child: ChildProcess): Promise<boolean> {
  return new Promise((resolve) => {
    let log = '';
    child.stdout?.on('data', (bytes: Buffer) => {
      log += bytes.toString('latin1');
      if (log.includes('Ready to accept connections')) resolve(true);
    });
    child.once('exit', () => resolve(false));
    child.once('error', () => resolve(false));
  });
}

function open(port: number): Promise<Socket> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1', () => resolve(socket));
    socket.once('error', reject);
  });
}
