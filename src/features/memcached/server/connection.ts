// Translates between a memcached client and its session. The session sees an ordinary client: it takes commands from
// here in place of its decoder, and sends its replies here in place of its socket.
//
// What must hold:
// - Each request becomes exactly one command, and each command gets exactly one reply, in order. So the oldest
//   unanswered request says how to translate the next reply, also an error; for `noreply` it writes nothing.
// - No command runs in a database that the cluster lacks.
// - With memcached-user, a client without a login never has the rights of another user, also if that one is missing.
import { must } from '../../../base/assert.ts';
import { NOBODY, type User } from '../../../commands/acl/user.ts';
import type { Args } from '../../../resp/args.ts';
import type { CommandSource, DecodeResult } from '../../../resp/decoder.ts';
import { frameInto } from '../../../resp/frame.ts';
import { type ReplySocket, ReplyWriter } from '../../../resp/reply-writer.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { SessionView } from '../../../server/sessions/session-view.ts';
import { REQUEST_MAGIC } from './binary-packets.ts';
import { BinaryProtocol } from './binary-protocol.ts';
import { countRequest, type Counters } from './counters.ts';
import { Input } from './input.ts';
import { FAILED, OutcomeReader } from './outcome.ts';
import { type Answer, NOOP, type Protocol, QUIT, type RequestHost, type RequestKind } from './request.ts';
import { TextProtocol } from './text-protocol.ts';

type Host = Pick<ServerHost, 'accounts' | 'engine' | 'options' | 'replyPool' | 'wallMs'>;

/** Part of MemcachedPort that its connections use. */
export interface Port extends Pick<RequestHost, 'itemStateOf' | 'stats'> {
  readonly counters: Counters;
  /** Error for requests that need data, while the database is not there. */
  readonly refusal: string | undefined;
  /** Value of memcached-user, as latin1. */
  readonly userName: string;
  nodes(localAddr: string): string;
}

interface Unanswered {
  readonly kind: RequestKind;
  readonly answer: Answer;
  /** Error that replaces the reply. */
  readonly refusal: string | undefined;
  next: Unanswered | undefined;
}

export class MemcachedConnection implements CommandSource, ReplySocket, RequestHost {
  readonly error = 'query buffer limit exceeded';
  readonly errorKind = 'queryBufferLimit';
  readonly commandStart = 0;
  commandEnd = 0;
  /** Set by the session. Items have a limit of their own, and `isLoggedIn` asks the session itself. */
  bulkBytesMax = 0;
  authenticated = false;

  readonly #server: Host;
  readonly #port: Port;
  readonly #session: SessionView;
  readonly #input = new Input();
  readonly #output: ReplyWriter;
  /** The first byte decides it for good. */
  #protocol: Protocol | undefined;
  /** User that the connection got without a login; undefined before its first request. */
  #givenUser: User | undefined;
  /** A login was answered with success. */
  #hasLoggedIn = false;
  #oldest: Unanswered | undefined;
  #newest: Unanswered | undefined;
  /** quit: a request has ended the connection. full: more input waits than client-query-buffer-limit allows. */
  #state: 'open' | 'quit' | 'full' = 'open';

  constructor(server: Host, port: Port, session: SessionView) {
    this.#server = server;
    this.#port = port;
    this.#session = session;
    this.#output = new ReplyWriter(server.replyPool);
  }

  // --- commands (CommandSource)

  get bufferedBytes(): number {
    return this.#input.length;
  }

  get memoryBytes(): number {
    return this.#input.memoryBytes;
  }

  /** A request reserves memory as it arrives: items are small, and longer ones are dropped unread. */
  get wantedBytes(): number {
    return this.#input.length;
  }

  feed(chunk: Uint8Array): void {
    if (this.#state !== 'open') return;
    this.#port.counters.bytes_read += chunk.length;
    if (this.#input.length + chunk.length > this.#server.options.config.values['client-query-buffer-limit'])
      this.#state = 'full';
    else this.#input.feed(chunk);
  }

  detach(): void {
    this.#input.detach();
  }

  giveAway(): boolean {
    return false;
  }

  next(args: Args): DecodeResult {
    const input = this.#input;
    if (this.#state === 'full') return 'error';
    if (this.#state === 'quit' || input.length === 0) return 'incomplete';
    this.#protocol ??= new (input.bytes[input.at] === REQUEST_MAGIC ? BinaryProtocol : TextProtocol)(input, this);
    this.#giveUser();
    const request = this.#protocol.next();
    if (request === undefined) return 'incomplete';
    const { kind, args: command, answer } = request;
    const missing = this.#port.refusal;
    const refusal = kind === 'none' || kind === 'auth' ? undefined : (missing ?? this.#userRefusal);
    if (missing === undefined) this.#session.db = this.#server.options.config.joint('memcached-database');
    if (command === QUIT) this.#state = 'quit';
    this.commandEnd = frameInto(args, refusal === undefined ? command : NOOP);
    const unanswered = { kind, answer, refusal, next: undefined };
    if (this.#newest === undefined) this.#oldest = unanswered;
    else this.#newest.next = unanswered;
    this.#newest = unanswered;
    return 'command';
  }

  /** Looks for memcached-user before each request, since it may be created or disabled at any time. */
  #giveUser(): void {
    if (this.hasChosenUser) return;
    const session = this.#session;
    const { userName } = this.#port;
    if (userName !== '') {
      const user = this.#server.engine.machine.users.find(userName);
      session.account = user?.state.isOn === true ? user : NOBODY;
      session.authenticated = true;
    }
    this.#givenUser = session.account;
  }

  get #userRefusal(): string | undefined {
    if (this.#session.account !== NOBODY) return undefined;
    return this.#server.accounts.knowsUsers
      ? 'NOPERM the user named by memcached-user is disabled or does not exist'
      : this.#server.accounts.noUsersError;
  }

  // --- replies (ReplySocket)

  writeShort(bytes: Uint8Array, end: number): void {
    this.#translate([bytes.subarray(0, end)]);
  }

  write(buffers: readonly Uint8Array[], done: () => void): void {
    this.#translate(buffers);
    done();
  }

  #translate(buffers: readonly Uint8Array[]): void {
    const output = this.#output;
    const outcome = new OutcomeReader(buffers);
    while (outcome.next()) {
      const { kind, answer, refusal, next } = must(this.#oldest, 'a reply belongs to a request');
      this.#oldest = next;
      if (next === undefined) this.#newest = undefined;
      if (refusal !== undefined) outcome.fail(refusal);
      if (kind === 'auth' && outcome.status !== FAILED) this.#hasLoggedIn = true;
      countRequest(this.#port.counters, kind, outcome.status);
      answer(outcome, output);
    }
    this.#port.counters.bytes_written += output.pendingBytes;
    if (output.pendingBytes > 0) output.sendTo(this.#session.socket);
  }

  // --- RequestHost

  get isLoggedIn(): boolean {
    return this.#session.authenticated || this.#server.accounts.isOpen;
  }

  get noUsersError(): string | undefined {
    const { accounts } = this.#server;
    return accounts.knowsUsers ? undefined : accounts.noUsersError;
  }

  get hasChosenUser(): boolean {
    // The requests behind a login may be read before its reply is sent.
    return this.#hasLoggedIn || (this.#givenUser !== undefined && this.#session.account !== this.#givenUser);
  }

  credentials(name: string, password: string): ReturnType<RequestHost['credentials']> {
    const { accounts, engine } = this.#server;
    const user = engine.machine.users.find(name);
    if (user === undefined) return undefined;
    if (accounts.isToken(password)) return 'right';
    if (user.state.passwords.length === 0) return 'none';
    return user.accepts(password) ? 'right' : 'wrong';
  }

  get isWriting(): boolean {
    return this.#session.order.pendingWrites > 0;
  }

  wallMs(): number {
    return this.#server.wallMs();
  }

  itemStateOf(key: string): number | undefined {
    return this.#port.itemStateOf(key);
  }

  stats(group: string): ReturnType<RequestHost['stats']> {
    return this.#port.stats(group);
  }

  nodes(): string {
    return this.#port.nodes(this.#session.socket.localAddr);
  }
}
