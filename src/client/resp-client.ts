// Connection to a node for the command-line tools: pipelined, without retries. Its errors are OperationalErrors that
// name the address.
import net from 'node:net';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import { OperationalError, errorText } from '../base/errors.ts';
import { isReply } from '../base/refusals/frozen-replies.ts';
import { sendingBytesOf } from '../platform/direct-write.ts';
import { credentialsOf, distrustOf, serverNameOf, type TlsCredentials } from '../platform/tls-dial.ts';
import { ReplyParser, type RespValue } from '../resp/reply-parser.ts';
import type { Arg } from '../server/links/connection.ts';

export type { Arg };

export interface RespAddress {
  readonly host: string;
  readonly port: number;
  /** Unix socket, instead of host and port. */
  readonly path?: string;
  /** Resolver for the host; undefined: that of every socket. */
  readonly lookup?: net.LookupFunction;
  /** Certificate to show, and authorities to trust; undefined: no TLS. */
  readonly tls?: (() => TlsCredentials) | undefined;
  /** Host in the user's URL. It stays when `host` becomes an address that a cluster announces. */
  readonly givenHost?: string;
  /** Undefined: the default user. */
  readonly user?: string | undefined;
  /** Empty: no login. A function is called at each login, since a token in a file is replaced before it expires. */
  readonly password: string | (() => string);
  /**
   * Environment variable with the password. It may be meant for other servers, so a server without passwords is no
   * error.
   */
  readonly passwordFrom?: string;
}

export const passwordOf = ({ password }: Pick<RespAddress, 'password'>): string =>
  typeof password === 'string' ? password : password();

export const CONNECT_MS_MAX = 10_000;
/** Interval of probes that detect a dead machine while an answer takes long. */
const KEEP_ALIVE_MS = 10_000;
/** Bytes gathered before a write, and limits of unanswered commands above which `room` waits. */
const WRITE_BYTES = 64 * 1024;
const PENDING_BYTES_MAX = 4 * 1024 * 1024;
const PENDING_COMMANDS_MAX = 10_000;

interface Waiting {
  readonly bytes: number;
  resolve(reply: RespValue): void;
  reject(error: OperationalError): void;
}

/** Reads "host:port", "[::1]:port" or "port". */
export function parseAddress(text: string, password: string): RespAddress {
  const match = /^(?:(.+):)?(\d{1,5})$/.exec(text);
  const port = Number(match?.[2]);
  if (match === null || port < 1 || port > 65_535)
    throw new OperationalError('CONFIG', `command line: '${text}' is not an address; write host:port`);
  return { host: (match[1] ?? '127.0.0.1').replace(/^\[(.*)\]$/, '$1'), port, password };
}

/** Error reply to a command that had to succeed, the login included. */
export class CommandRefused extends OperationalError {
  /** Text of the reply. The message around it is for people only. */
  readonly reply: string;

  constructor(message: string, reply: string) {
    super('PEER', message);
    this.reply = reply;
  }
}

export class RespClient {
  readonly address: string;
  readonly host: string;
  /** The server has accepted the login. */
  isLoggedIn = false;
  readonly #socket: net.Socket;
  readonly #parser = new ReplyParser();
  readonly #waiting: Waiting[] = [];
  #pendingBytes = 0;
  #unwritten: Uint8Array[] = [];
  #unwrittenBytes = 0;
  /** Bytes that the kernel had not taken at the last write or timeout. */
  #sendingBytes = 0;
  #closed: OperationalError | undefined;
  #wakeRoom: (() => void) | undefined;
  /** Longest silence while a reply is due, if the connection may lie idle. */
  #replyMsMax: number | undefined;

  constructor(socket: net.Socket, { address, host }: Pick<RespClient, 'address' | 'host'>) {
    this.#socket = socket;
    this.address = address;
    this.host = host;
    socket.setNoDelay(true);
    socket.on('data', (chunk: Buffer) => this.#data(chunk));
    socket.on('error', (error) => this.#end(errorText(error)));
    socket.on('timeout', () => this.#timedOut());
    socket.on('close', () => this.#end('the connection ended'));
  }

  static async connect(to: RespAddress, timeoutMs = CONNECT_MS_MAX): Promise<RespClient> {
    const { host, port, path, lookup, tls, givenHost } = to;
    const address = path ?? `${host}:${port}`;
    const socket = await new Promise<net.Socket>((resolve, reject) => {
      const identity = path === undefined ? tls?.() : undefined;
      const where = { ...(path === undefined ? { host, port, lookup } : { path }), timeout: timeoutMs };
      const dialled =
        identity === undefined
          ? net.connect(where)
          : connectTls({ ...where, ...serverNameOf(host, givenHost), ...credentialsOf(identity) });
      const fail = (reason: string, advice = '; is the node running there?'): void => {
        dialled.destroy();
        reject(new OperationalError('PEER', `no connection to ${address}: ${reason}${advice}`));
      };
      dialled.once('error', (error) => fail(errorText(error)));
      dialled.once('timeout', () => fail('no answer'));
      dialled.once(identity === undefined ? 'connect' : 'secureConnect', () => {
        const distrust = identity === undefined ? undefined : distrustOf(dialled as TLSSocket, identity);
        if (distrust !== undefined) {
          fail(distrust, '');
          return;
        }
        dialled.removeAllListeners();
        dialled.setTimeout(0);
        resolve(dialled);
      });
    });
    socket.setKeepAlive(true, KEEP_ALIVE_MS);
    return new RespClient(socket, { address, host }).logIn(to, timeoutMs);
  }

  /** Logs in if the address has a login. A failure closes the connection. */
  async logIn(to: RespAddress, timeoutMs: number): Promise<this> {
    const { user, passwordFrom } = to;
    const password = passwordOf(to);
    if (password === '' && user === undefined) return this;
    // A stopped process accepts connections but never answers.
    const timer = setTimeout(() => this.#end('no answer to AUTH'), timeoutMs);
    try {
      await this.ask('AUTH', ...(user === undefined ? [] : [user]), password);
      this.isLoggedIn = true;
    } catch (thrown) {
      const refused = thrown instanceof CommandRefused ? thrown : undefined;
      if (passwordFrom !== undefined && isReply(refused?.reply, ['no-password'])) return this;
      this.close();
      if (passwordFrom === undefined) throw thrown;
      const message = `${errorText(thrown)} (the password came from ${passwordFrom})`;
      throw refused === undefined
        ? new OperationalError('PEER', message, { cause: thrown })
        : new CommandRefused(message, refused.reply);
    } finally {
      clearTimeout(timer);
    }
    return this;
  }

  /** Connects for a few questions. Neither that nor an answer may take longer than `msMax`. */
  static async during<Result>(
    address: RespAddress,
    msMax: number,
    ask: (client: RespClient) => Promise<Result>,
  ): Promise<Result> {
    const client = await RespClient.connect(address, msMax);
    client.limitSilence(msMax);
    try {
      return await ask(client);
    } finally {
      client.close();
    }
  }

  get localHost(): string {
    return this.#socket.localAddress ?? '';
  }

  get closed(): boolean {
    return this.#closed !== undefined;
  }

  /** Rejects if the reply is an error. */
  async ask(...args: readonly Arg[]): Promise<RespValue> {
    return okay(await this.sendNow(args), args, this.address);
  }

  async askText(...args: readonly Arg[]): Promise<string> {
    return textOf(await this.ask(...args));
  }

  /** Sends a command at once. The reply may be an error. */
  sendNow(args: readonly Arg[]): Promise<RespValue> {
    const reply = this.send(args);
    this.flush();
    return reply;
  }

  /** Queues a command until `flush`, or until enough has gathered. The reply may be an error. */
  send(args: readonly Arg[]): Promise<RespValue> {
    return this.sendParts(encode(args));
  }

  /** Queues a command in RESP, in any number of parts. */
  sendParts(parts: readonly Uint8Array[]): Promise<RespValue> {
    const bytes = parts.reduce((sum, part) => sum + part.length, 0);
    const reply = new Promise<RespValue>((resolve, reject) => {
      if (this.#closed !== undefined) reject(this.#closed);
      else this.#waiting.push({ bytes, resolve, reject });
    });
    if (this.#closed === undefined) {
      if (this.#waiting.length === 1) this.#noteIdleness();
      this.#pendingBytes += bytes;
      for (const part of parts) this.#unwritten.push(part);
      this.#unwrittenBytes += bytes;
      if (this.#unwrittenBytes >= WRITE_BYTES) this.flush();
    }
    return reply;
  }

  flush(): void {
    if (this.#unwritten.length === 0 || this.#closed !== undefined) return;
    this.#socket.write(Buffer.concat(this.#unwritten));
    this.#sendingBytes = sendingBytesOf(this.#socket);
    this.#unwritten = [];
    this.#unwrittenBytes = 0;
  }

  /** So much is unanswered that `room` waits. */
  get full(): boolean {
    return this.#pendingBytes >= PENDING_BYTES_MAX || this.#waiting.length >= PENDING_COMMANDS_MAX;
  }

  async room(): Promise<void> {
    this.flush();
    while (this.full && this.#closed === undefined) await new Promise<void>((resolve) => (this.#wakeRoom = resolve));
    if (this.#closed !== undefined) throw this.#closed;
  }

  /** Ends the connection after this long without a byte either way; 0: never. */
  limitSilence(ms: number): void {
    this.#socket.setTimeout(ms);
  }

  /**
   * Lets the connection lie idle for any time, without keeping the process alive. It ends only after this long without
   * a byte while a reply is due.
   */
  allowIdleness(replyMsMax: number): void {
    this.#replyMsMax = replyMsMax;
    this.#noteIdleness();
  }

  /** Ends the connection unless a large write has advanced, which Node.js does not notice under TLS. */
  #timedOut(): void {
    const before = this.#sendingBytes;
    this.#sendingBytes = sendingBytesOf(this.#socket);
    if (this.#sendingBytes === 0 || this.#sendingBytes === before) this.#end('no answer');
    else this.#socket.setTimeout(this.#socket.timeout ?? 0);
  }

  #noteIdleness(): void {
    if (this.#replyMsMax === undefined) return;
    if (this.#waiting.length === 0) this.#socket.unref().setTimeout(0);
    else this.#socket.ref().setTimeout(this.#replyMsMax);
  }

  close(): void {
    this.#socket.destroy();
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Gives the socket away for data that are no replies. Nothing may be unanswered. */
  handOver(): net.Socket {
    this.flush();
    this.#closed = new OperationalError('PEER', `the connection to ${this.address} was handed over`);
    this.#socket.removeAllListeners();
    return this.#socket.pause();
  }

  #data(chunk: Buffer): void {
    this.#parser.feed(chunk);
    for (let reply = this.#parser.next(); reply !== undefined; reply = this.#parser.next()) {
      const waiting = this.#waiting.shift();
      if (waiting === undefined) continue;
      this.#pendingBytes -= waiting.bytes;
      waiting.resolve(reply);
    }
    if (this.#parser.error !== undefined) this.#end(this.#parser.error);
    if (this.#waiting.length === 0) this.#noteIdleness();
    if (!this.full) this.#wakeRoom?.();
  }

  #end(reason: string): void {
    if (this.#closed !== undefined) return;
    this.#closed = new OperationalError('PEER', `the connection to ${this.address} is lost: ${reason}`);
    this.#socket.destroy();
    for (const waiting of this.#waiting.splice(0)) waiting.reject(this.#closed);
    this.#wakeRoom?.();
  }
}

function encode(args: readonly Arg[]): Uint8Array[] {
  const parts: Uint8Array[] = [];
  let head = `*${args.length}\r\n`;
  for (const arg of args) {
    const bytes = arg instanceof Uint8Array ? arg : Buffer.from(String(arg), 'utf8');
    parts.push(Buffer.from(`${head}$${bytes.length}\r\n`, 'latin1'), bytes);
    head = '\r\n';
  }
  parts.push(Buffer.from('\r\n', 'latin1'));
  return parts;
}

export function errorOf(reply: RespValue): string | undefined {
  if (reply.kind === 'error') return reply.text;
  return reply.kind === 'blobError' ? Buffer.from(reply.bytes).toString('utf8') : undefined;
}

function okay(reply: RespValue, args: readonly Arg[], address: string): RespValue {
  const error = errorOf(reply);
  if (error === undefined) return reply;
  const command =
    args[0] === 'AUTH'
      ? 'AUTH'
      : args
          .slice(0, 2)
          .filter((arg) => typeof arg === 'string')
          .join(' ');
  throw new CommandRefused(`${address} answered ${command} with: ${error}`, error);
}

export function textOf(reply: RespValue): string {
  switch (reply.kind) {
    case 'simple':
    case 'error':
    case 'bigNumber':
      return reply.text;
    case 'bulk':
    case 'blobError':
    case 'verbatim':
      return Buffer.from(reply.bytes).toString('utf8');
    case 'integer':
      return String(reply.value);
    default:
      return '';
  }
}
