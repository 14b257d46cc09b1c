// Client port of a node without data, which is a witness or waits for a cluster: answers INFO, PING, AUTH, STARTTLS and
// QUIT, and refuses every other command.
//
// What must hold:
// - Clients cost little memory: they are few, their commands are short, and one that does not read is disconnected.
// - Once the cluster has users, their passwords count for the user default, the masteruser, and users with all rights.
//   Until then, and where a user has none in the log, the logins in this node's own configuration do.
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import type { ClientEvents, ClientSocket } from '../../base/interfaces/client-listener.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { KiB } from '../../base/limits.ts';
import { OTHER_SECRET, provenKey, STARTTLS, STARTTLS_MISPLACED } from '../../base/link-keys.ts';
import { sha256Hex } from '../../base/sha.ts';
import { Args } from '../../resp/args.ts';
import { RequestDecoder } from '../../resp/decoder.ts';
import type { ConfigValues } from '../../server/config/directives.ts';
import type { LastLogins } from '../../server/sessions/last-logins.ts';

export const INFO_CLIENTS_MAX = 64;
/** Most bytes of a client's unread commands, and of its unsent replies. */
export const INFO_BUFFER_BYTES_MAX = 128 * KiB;
const ARGUMENTS_MAX = 1024;

export interface InfoPortOptions {
  readonly values: Pick<
    ConfigValues,
    'cluster-secret' | 'cluster-secret-previous' | 'masterauth' | 'masteruser' | 'protected-mode' | 'requirepass'
  >;
  /** Absent on a node that belongs to no cluster yet. */
  readonly logins?: Pick<LastLogins, 'find' | 'hasUsers' | 'refreshes'>;
  readonly logger: Logger;
  /** Returns the text of these sections, named in lower case. */
  readonly info: (sections: readonly string[]) => string;
  /** Returns the error for other commands. */
  readonly refusal: () => string;
  /** True on a node that is meant to serve later: a check by PING must not send clients to it yet. */
  readonly refusesPing?: boolean;
}

interface Client {
  readonly decoder: RequestDecoder;
  inputBytes: number;
  isLoggedIn: boolean;
  /** True while a login waits for news of the users. Later commands wait behind it. */
  isWaiting: boolean;
  /** True if the client has ended its input during that wait. */
  hasEnded: boolean;
}

/** Hashes a login, so that the time of a comparison tells nothing about the password. */
const loginHash = (user: string, password: string): string => sha256Hex(JSON.stringify([user, password]));
const latin1 = (text: string): string => Buffer.from(text).toString('latin1');

export class InfoPort implements ClientEvents {
  readonly #options: InfoPortOptions;
  readonly #clients = new Map<ClientSocket, Client>();
  readonly #args = new Args();
  /** Hashes of the logins in the configuration. */
  readonly #logins = new Set<string>();

  constructor(options: InfoPortOptions) {
    this.#options = options;
    const { requirepass, masteruser, masterauth } = options.values;
    if (requirepass !== '') this.#logins.add(loginHash('default', latin1(requirepass)));
    if (masteruser !== '') this.#logins.add(loginHash(latin1(masteruser), latin1(masterauth)));
  }

  get #isOpen(): boolean {
    const { logins } = this.#options;
    return (
      this.#logins.size === 0 && (logins?.hasUsers !== true || typeof logins.find('default')?.passwords === 'string')
    );
  }

  connected(socket: ClientSocket): void {
    const isOpen = this.#isOpen;
    if (isOpen && this.#options.values['protected-mode'] && !socket.isLoopback)
      return end(socket, '-DENIED this node accepts only local clients: set requirepass, or "protected-mode no"');
    if (this.#clients.size >= INFO_CLIENTS_MAX) return end(socket, '-ERR max number of clients reached');
    const decoder = new RequestDecoder({
      bulkBytesMax: INFO_BUFFER_BYTES_MAX,
      multibulkMax: ARGUMENTS_MAX,
      inlineMax: INFO_BUFFER_BYTES_MAX,
      queryBufferBytesMax: INFO_BUFFER_BYTES_MAX,
    });
    this.#clients.set(socket, { decoder, inputBytes: 0, isLoggedIn: isOpen, isWaiting: false, hasEnded: false });
  }

  data(socket: ClientSocket, chunk: Uint8Array): void {
    const client = this.#clients.get(socket);
    if (client === undefined) return;
    client.inputBytes += chunk.length;
    client.decoder.feed(chunk);
    this.#serve(socket, client);
    client.decoder.detach();
  }

  #serve(socket: ClientSocket, client: Client): void {
    for (let sentBytes = 0; !socket.closing && !client.isWaiting;) {
      const result = client.decoder.next(this.#args);
      if (result === 'incomplete') return;
      if (result === 'error') return end(socket, `-ERR ${client.decoder.error}`);
      if (this.#args.is(0, 'QUIT')) return end(socket, '+OK');
      const reply = this.#reply(socket, client);
      if (reply !== undefined) sentBytes += write(socket, reply);
      // Consensus shares this thread, and must not wait for a long pipeline.
      if (Math.max(sentBytes, socket.bufferedBytes) > INFO_BUFFER_BYTES_MAX) socket.destroy();
    }
  }

  /** Returns undefined if the reply comes later, or from the socket. */
  #reply(socket: ClientSocket, client: Client): string | undefined {
    const args = this.#args;
    if (args.is(0, 'AUTH')) return this.#logIn(socket, client);
    if (args.is(0, STARTTLS)) return this.#encrypt(socket, client);
    // ioredis 6 falls back to RESP2 only at this code. At any other error it drops its queued commands and subscriptions.
    if (args.is(0, 'HELLO') && args.count > 1 && args.is(1, '3'))
      return `-NOPROTO a node without data speaks only RESP2${client.isLoggedIn ? `: ${this.#options.refusal()}` : ''}`;
    if (!client.isLoggedIn) return '-NOAUTH Authentication required.';
    if (args.is(0, 'PING') && this.#options.refusesPing !== true) return '+PONG';
    if (!args.is(0, 'INFO')) return `-${this.#options.refusal()}`;
    const text = this.#options.info(Array.from({ length: args.count - 1 }, (_, i) => args.latin1(i + 1).toLowerCase()));
    return `$${Buffer.byteLength(text)}\r\n${text}`;
  }

  /** Encrypts the link of a snapshotter or of init --join, which sends its password in no other way. */
  #encrypt(socket: ClientSocket, client: Client): string | undefined {
    const args = this.#args;
    if (socket.isClear !== true || client.decoder.bufferedBytes > 0) return `-${STARTTLS_MISPLACED}`;
    if (args.count !== 3) return '-ERR a node without data encrypts only by the cluster-secret';
    const key = provenKey(clusterSecretsOf(this.#options.values), args.latin1(1), args.latin1(2));
    if (key === undefined) return `-${OTHER_SECRET}`;
    socket.encrypt?.(key, client.inputBytes);
    return undefined;
  }

  /** Returns undefined if the reply comes later. */
  #logIn(socket: ClientSocket, client: Client): string | undefined {
    const args = this.#args;
    if (args.count < 2 || args.count > 3) return "-ERR wrong number of arguments for 'auth' command";
    const [user, password] = [args.count === 3 ? args.latin1(1) : 'default', args.latin1(args.count - 1)];
    const judge = (): string => {
      if (!this.#accepts(user, password))
        return '-WRONGPASS a node without data takes only the passwords of default, its masteruser, and users with all rights';
      client.isLoggedIn = true;
      return '+OK';
    };
    const resume = (): void => {
      client.isWaiting = false;
      socket.resume();
      write(socket, judge());
      this.#serve(socket, client);
      if (client.hasEnded) this.ended(socket);
    };
    if (this.#options.logins?.refreshes(resume) !== true) return judge();
    client.isWaiting = true;
    socket.pause();
    return undefined;
  }

  #accepts(user: string, password: string): boolean {
    const { logins, values } = this.#options;
    const isOwn = this.#isOpen || this.#logins.has(loginHash(user, password));
    if (this.#isOpen || logins?.hasUsers !== true) return isOwn;
    const login = logins.find(user);
    if (login === undefined || typeof login.passwords === 'string') return login !== undefined && isOwn;
    const mayAsk = login.isFree || user === 'default' || user === latin1(values.masteruser);
    return mayAsk && login.passwords.includes(sha256Hex(password));
  }

  ended(socket: ClientSocket): void {
    const client = this.#clients.get(socket);
    if (client?.isWaiting === true) client.hasEnded = true;
    else socket.end();
  }

  drained(): void {}

  closed(socket: ClientSocket): void {
    this.#clients.delete(socket);
  }

  trouble(text: string): void {
    this.#options.logger.warn({}, text);
  }
}

/** Returns the bytes written. */
function write(socket: ClientSocket, reply: string): number {
  const bytes = Buffer.from(`${reply}\r\n`);
  socket.writeShort(bytes, bytes.length);
  return bytes.length;
}

function end(socket: ClientSocket, reply: string): void {
  write(socket, reply);
  socket.end();
}
