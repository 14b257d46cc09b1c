// Serves MONITOR: sends every command of this node's clients in the order of execution. Owns the unsent lines.
//
// What must hold: a command gives one line of printable characters, limited in length, without passwords.
import { copyBytes } from '../../base/bytes.ts';
import { escapedBytes } from '../../base/quoted.ts';
import type { CommandContext } from '../../commands/context.ts';
import type { CommandDeclaration } from '../../commands/declaration.ts';
import { Args } from '../../resp/args.ts';
import { ReplyWriter } from '../../resp/reply-writer.ts';
import { secretsOf } from '../config/secrets.ts';
import { SessionMode } from './session-modes.ts';
import type { SessionView } from './session-view.ts';

/** Bytes of a command's arguments that a line shows. */
const SHOWN_BYTES_MAX = 1024 * 1024;

/** Growth of the unsent lines that causes a check of each monitor's room. */
const ASKED_BYTES = 1024 * 1024;

export interface MonitorsHost {
  readonly sessions: ReadonlyMap<number, SessionView>;
  wallMs(): number;
  push(session: SessionView, frame: Uint8Array): void;
  /** Returns whether the connection has room for more; if not, closes it. */
  takes(session: SessionView, bytes: number): boolean;
}

export class Monitors {
  readonly #host: MonitorsHost;
  readonly #sessions = new Set<SessionView>();
  #lines = new ReplyWriter();
  /** Lines of commands that the running script has called. They follow the script's own line. */
  #called = new ReplyWriter();
  #askedBytes = 0;

  constructor(host: MonitorsHost) {
    this.#host = host;
  }

  get size(): number {
    return this.#sessions.size;
  }

  has(session: SessionView): boolean {
    return this.#sessions.has(session);
  }

  add(session: SessionView): void {
    this.#sessions.add(session);
    session.modes |= SessionMode.monitor;
  }

  remove(session: SessionView): void {
    this.#sessions.delete(session);
    session.modes &= ~SessionMode.monitor;
    if (this.size === 0) this.#forget();
  }

  #forget(): void {
    this.#lines = new ReplyWriter();
    this.#called = new ReplyWriter();
    this.#askedBytes = 0;
  }

  ran({ args, sessionId, command, comeKey, db, isInScript }: CommandContext): void {
    const session = this.#host.sessions.get(sessionId);
    // A command that waited was shown when its wait began.
    if (session === undefined || command === undefined || comeKey !== 0) return;
    if (!isInScript) return this.feed(session, command, args, db.number);
    this.#called.simple(this.#line(`${db.number} lua`, command, args));
    this.#ask();
  }

  feed(session: SessionView, command: CommandDeclaration, args: Args, db: number): void {
    const called = this.#called.take();
    if (!command.flags.includes('admin')) {
      const { isUnix, remoteAddr } = session.socket;
      const origin = isUnix ? `unix:${remoteAddr.slice(0, -2)}` : remoteAddr;
      this.#lines.simple(this.#line(`${db} ${origin}`, command, args));
      for (const lines of called) this.#lines.raw(lines, 0, lines.length);
    }
    for (const lines of called) this.#called.recycle(lines);
    this.#ask();
  }

  /** Drops slow readers. The unsent lines are stored once for all monitors. */
  #ask(): void {
    const bytes = this.#lines.pendingBytes + this.#called.pendingBytes;
    if (bytes < this.#askedBytes + ASKED_BYTES) return;
    this.#askedBytes = bytes;
    for (const session of this.#sessions) if (!this.#host.takes(session, bytes)) this.remove(session);
  }

  /** Shows a session command after earlier ones whose replies are not known yet. */
  feedInTurn(session: SessionView, command: CommandDeclaration, args: Args): void {
    const { db, order } = session;
    if (order.idle) return this.feed(session, command, args, db);
    const copy = copyOf(args);
    const run = (): boolean => {
      this.feed(session, command, copy, db);
      return true;
    };
    order.wait({ after: order.sent, run, giveUp: run });
  }

  /** Position for `takeBack`. */
  get position(): number {
    return this.size === 0 ? 0 : this.#lines.position();
  }

  /** Removes the lines since `position`: their commands run again. */
  takeBack(position: number): void {
    if (this.size === 0) return;
    this.#lines.truncate(position);
    this.#called = new ReplyWriter();
  }

  /** Must run before replies are sent. */
  send(): void {
    if (this.#lines.pendingBytes === 0) return;
    const buffers = this.#lines.take();
    const frame = Buffer.concat(buffers);
    for (const buffer of buffers) this.#lines.recycle(buffer);
    this.#askedBytes = 0;
    for (const session of this.#sessions) this.#host.push(session, frame);
  }

  #line(origin: string, command: CommandDeclaration, args: Args): string {
    const ms = this.#host.wallMs();
    const secrets = secretsOf(command, args);
    let line = `${Math.floor(ms / 1000)}.${String(Math.floor((ms % 1000) * 1000)).padStart(6, '0')} [${origin}]`;
    let left = SHOWN_BYTES_MAX;
    for (let i = 0; i < args.count; i++) {
      if (left <= 0) return `${line} ... (${args.count - i} more arguments)`;
      const bytes = args.length(i);
      line += secrets.has(i) ? ' "(redacted)"' : ` "${quoted(args, i, left)}"`;
      if (bytes > left) line += `... (${bytes - left} more bytes)`;
      left -= bytes + 1;
    }
    return line;
  }
}

function quoted(args: Args, i: number, bytesMax: number): string {
  return escapedBytes(
    Buffer.from(args.bytes.buffer, args.bytes.byteOffset + args.start(i), Math.min(args.length(i), bytesMax)).toString(
      'latin1',
    ),
  );
}

function copyOf(args: Args): Args {
  const copy = new Args();
  const first = args.start(0);
  copy.reset(copyBytes(args.bytes, first, args.end(args.count - 1)));
  for (let i = 0; i < args.count; i++) copy.push(args.start(i) - first, args.end(i) - first);
  return copy;
}
