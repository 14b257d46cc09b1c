// A stand-in for a managed service: redis-servers behind front ends that behave as the services' manuals describe. Tests
// reach the servers directly, as the service's administrators and its other clients.
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import tls from 'node:tls';
import { onTestFinished } from 'vitest';
import { Args } from '../../../src/resp/args.ts';
import { RequestDecoder } from '../../../src/resp/decoder.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { ThrowawayCa } from '../../lib/throwaway-ca.ts';
import { SCAN_RIGHTS, type Source, startSource } from './managed-source.ts';
import { HoldfastProcess } from './node-process.ts';
import { type HasPort, type RedisCluster, startRedisCluster } from './redis-cluster.ts';
import { until } from './until.ts';

export interface Switches {
  /** The commands of replication and administration are unknown. */
  readonly refusesCommands?: boolean;
  /** The password is a token in a file. `expireToken` ends it for new logins, and leaves open connections alone. */
  readonly expiresLogins?: boolean;
  /** TLS, with a certificate only for the service's name. A handshake without that name fails. */
  readonly routesByName?: boolean;
  /** Number of masters of a cluster, which announce addresses; undefined: one server. */
  readonly masters?: number | undefined;
}

export const ALL_SWITCHES: Switches = { refusesCommands: true, expiresLogins: true, routesByName: true };
/** Rights that docs/migration.md names for the target of an export as a client, and for an import by replication. */
export const EXPORT_RIGHTS = '~* +@write +info +time +dbsize +pttl +dump +pexpiretime +function|list +cluster|nodes';
export const LIVE_RIGHTS = '+psync +replconf +info +dbsize +command|info +client|pause +client|unpause';

const NAME = 'localhost';
const REFUSED = /^(?:CONFIG|REPLICAOF|SLAVEOF|PSYNC|SYNC|REPLCONF|DEBUG|SAVE|BGSAVE|ACL|CLIENT)$/i;
const BYTES_MAX = 2 ** 30;

export class StandIn {
  readonly servers: readonly Source[];
  readonly #switches: Switches;
  readonly #ca = new ThrowawayCa();
  readonly #tokenFile = path.join(this.#ca.dir, 'token');
  readonly #ports: number[] = [];
  readonly #sockets = new Set<net.Socket>();
  #token = 0;
  #trap: { readonly name: string; readonly action: () => Promise<unknown> } | undefined;
  /** Calls of AUTH that have passed the front ends. */
  logins = 0;
  /** Replaces a text in all replies, in latin1. It must lie within one chunk. */
  swap: readonly [string, string] | undefined;

  private constructor(servers: readonly Source[], switches: Switches) {
    this.servers = servers;
    this.#switches = switches;
    onTestFinished(() => this.#ca.dispose());
  }

  static async start(switches: Switches = {}): Promise<StandIn> {
    const cluster: RedisCluster | undefined =
      switches.masters === undefined ? undefined : await startRedisCluster(switches.masters);
    const standIn = new StandIn(cluster?.masters ?? [await startSource()], switches);
    for (const server of standIn.servers) await standIn.#listen(server);
    await standIn.onAll('CONFIG', 'SET', 'notify-keyspace-events', 'EA');
    await standIn.grant(SCAN_RIGHTS);
    if (cluster !== undefined) await standIn.#announce();
    return standIn;
  }

  async #announce(): Promise<void> {
    for (const [place, { client }] of this.servers.entries())
      await client.ask(
        'CONFIG',
        'SET',
        'cluster-announce-ip',
        '127.0.0.1',
        'cluster-announce-port',
        this.#ports[place]!,
      );
    for (const { client } of this.servers)
      await until('the front ends to be announced', async () => {
        const nodes = (await client.ask('CLUSTER', 'NODES')) as string;
        return this.#ports.every((port) => nodes.includes(`:${port}@`));
      });
  }

  async onAll(...args: (string | number)[]): Promise<void> {
    await Promise.all(this.servers.map(({ client }) => client.ask(...args)));
  }

  /** Gives the user exactly these rights, and a new token. */
  async grant(rights: string): Promise<void> {
    await this.onAll('ACL', 'SETUSER', 'mover', 'reset', 'on', ...rights.split(' '));
    await this.expireToken();
    this.renewToken();
  }

  async expireToken(): Promise<void> {
    await this.onAll('ACL', 'SETUSER', 'mover', 'resetpass', `>token-${++this.#token}`);
  }

  /** Writes the token that is valid now to the file. */
  renewToken(): void {
    fs.writeFileSync(this.#tokenFile, `token-${this.#token}\n`);
  }

  /** Waits until the command has logged in again at every master of a cluster, to ask for its slots. */
  async untilSlotsAreAsked(): Promise<void> {
    if (this.#switches.masters === undefined) return;
    for (const { client } of this.servers)
      await until('a question for the slots', async () =>
        /cmd=cluster\|nodes user=mover/.test((await client.ask('CLIENT', 'LIST')) as string),
      );
  }

  cutConnections(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  /** Runs the action before a server gets the next command of this name. */
  before(name: string, action: () => Promise<unknown>): void {
    this.#trap = { name, action };
  }

  get url(): string {
    const { expiresLogins = false, routesByName = false } = this.#switches;
    const login = expiresLogins ? 'mover' : `mover:token-${this.#token}`;
    return `${routesByName ? 'rediss' : 'redis'}://${login}@${routesByName ? NAME : '127.0.0.1'}:${this.#ports[0]}`;
  }

  startImport(to: HasPort, ...more: string[]): HoldfastProcess {
    return this.#run('import', 'source', ['--to', `127.0.0.1:${to.port}`, ...more]);
  }

  startExport(from: HasPort, ...more: string[]): HoldfastProcess {
    return this.#run('export', 'target', ['--from', `127.0.0.1:${from.port}`, ...more]);
  }

  /** The service's CA is trusted as a public one is, so that the command checks names. */
  #run(command: string, side: string, more: readonly string[]): HoldfastProcess {
    const file = this.#switches.expiresLogins === true ? [`--${side}-password-file`, this.#tokenFile] : [];
    const env = { ...process.env, NODE_EXTRA_CA_CERTS: this.#ca.cert };
    const run = new HoldfastProcess([command, this.url, ...file, ...more], { env });
    onTestFinished(() => run.kill('SIGKILL'));
    return run;
  }

  async #listen(server: HasPort): Promise<void> {
    const relay = (socket: net.Socket): void => this.#relay(socket, server);
    const front = this.#switches.routesByName === true ? this.#tlsServer(relay) : net.createServer(relay);
    await new Promise<void>((resolve) => front.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void front.close());
    this.#ports.push((front.address() as net.AddressInfo).port);
  }

  /** Has no certificate for a client that sends no name. */
  #tlsServer(relay: (socket: net.Socket) => void): net.Server {
    const { cert, key } = this.#ca.sign(`front-${this.#ports.length}`, { names: `DNS:${NAME}` });
    const server = tls.createServer(relay);
    server.addContext(NAME, { cert: fs.readFileSync(cert), key: fs.readFileSync(key) });
    return server;
  }

  #relay(socket: net.Socket, { port }: HasPort): void {
    const upstream = net.connect({ port, host: '127.0.0.1', noDelay: true });
    const limits = { bulkBytesMax: BYTES_MAX, multibulkMax: BYTES_MAX, inlineMax: BYTES_MAX };
    const [decoder, args] = [new RequestDecoder({ ...limits, queryBufferBytesMax: BYTES_MAX }), new Args()];
    let passed: Promise<unknown> = Promise.resolve();
    this.#sockets.add(socket.setNoDelay(true));
    socket.on('data', (chunk: Buffer) => {
      decoder.feed(chunk);
      while (decoder.next(args) === 'command') {
        const [name, frame] = [args.latin1(0), this.#frameOf(args)];
        const sprung = this.#trap?.name === name ? this.#trap : undefined;
        if (sprung !== undefined) this.#trap = undefined;
        if (name === 'AUTH') this.logins++;
        passed = passed.then(() => sprung?.action()).then(() => upstream.write(frame));
      }
    });
    upstream.on('data', (chunk) =>
      socket.write(
        this.swap === undefined
          ? chunk
          : Buffer.from(
              chunk.toString('latin1').replaceAll(this.swap[0], () => this.swap![1]),
              'latin1',
            ),
      ),
    );
    upstream.on('error', () => socket.destroy()).on('close', () => socket.end());
    socket.on('error', () => upstream.destroy()).on('close', () => upstream.destroy());
  }

  /** A refused command gets a NUL behind its name. The server then knows no such command, and prints the name up to there. */
  #frameOf(args: Args): Uint8Array {
    const name = args.latin1(0);
    const isRefused = this.#switches.refusesCommands === true && REFUSED.test(name);
    return commandFrame([
      isRefused ? `${name}\0` : name,
      ...Array.from({ length: args.count - 1 }, (_, i) => args.copy(i + 1)),
    ]);
  }
}
