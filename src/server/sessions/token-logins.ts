// Logs connections in by signed tokens instead of passwords, until the token expires.
//
// Invariants:
// - A token is checked asynchronously. The command that brings it waits, with all commands behind it.
// - A connection ends with its token. A later token replaces the earlier one; a login by password has no end.
import type { TokenVerifier, TokenVerdict } from '../../base/interfaces/tokens.ts';
import type { Args } from '../../resp/args.ts';
import { secretsOf } from '../config/secrets.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'flush' | 'options' | 'resumeSoon' | 'table'>;

/** Three parts in base64url, the first of which is JSON. No password looks like this. */
const FORM = /^eyJ[\w-]*\.[\w-]+\.[\w-]*$/;

interface Checked {
  readonly token: string;
  verdict: TokenVerdict | undefined;
}

export class TokenLogins {
  readonly #server: Host;
  readonly #tokens: TokenVerifier | undefined;
  /** Last token of each connection, until it is used. */
  readonly #checked = new WeakMap<SessionView, Checked>();
  readonly #endsMs = new Map<SessionView, number>();
  #nextEndMs = Infinity;

  constructor(server: Host) {
    this.#server = server;
    this.#tokens = server.options.tokens;
  }

  isToken(password: string): boolean {
    return this.#tokens?.isOn === true && FORM.test(password);
  }

  /** Returns whether the command must wait for the check of its token. HELLO may have several: the first counts. */
  stalls(session: SessionView, args: Args): boolean {
    if (this.#tokens?.isOn !== true) return false;
    const token = this.#tokenIn(args);
    if (token === undefined) return false;
    const before = this.#checked.get(session);
    if (before?.token === token) return before.verdict === undefined;
    const checked: Checked = { token, verdict: undefined };
    this.#checked.set(session, checked);
    this.#tokens.check(token, (verdict) => {
      checked.verdict = verdict;
      this.#server.resumeSoon(session);
      this.#server.flush();
    });
    return true;
  }

  #tokenIn(args: Args): string | undefined {
    const spec = this.#server.table.lookup(args);
    for (const position of spec === undefined ? [] : secretsOf(spec, args)) {
      const arg = args.latin1(position);
      if (this.isToken(arg)) return arg;
    }
    return undefined;
  }

  /** Returns the verdict on this token and forgets it. */
  take(session: SessionView, token: string): TokenVerdict {
    const checked = this.#checked.get(session);
    this.#checked.delete(session);
    if (checked?.token !== token || checked.verdict === undefined)
      return { fault: 'a command may have only one token' };
    const { verdict } = checked;
    // The token may have expired while its command waited.
    return 'expiresMs' in verdict && verdict.expiresMs <= this.#server.options.clock.wallMs()
      ? { fault: 'it has expired' }
      : verdict;
  }

  /** `endsMs`: Infinity without a token. */
  loggedIn(session: SessionView, endsMs: number): void {
    if (endsMs === Infinity) return this.left(session);
    this.#endsMs.set(session, endsMs);
    this.#nextEndMs = Math.min(this.#nextEndMs, endsMs);
  }

  left(session: SessionView): void {
    this.#endsMs.delete(session);
  }

  *over(): Iterable<SessionView> {
    if (this.#endsMs.size === 0) return;
    const nowMs = this.#server.options.clock.wallMs();
    if (nowMs < this.#nextEndMs) return;
    this.#nextEndMs = Infinity;
    const all = [...this.#endsMs];
    for (const [session, endsMs] of all) {
      if (endsMs > nowMs) {
        this.#nextEndMs = Math.min(this.#nextEndMs, endsMs);
        continue;
      }
      this.#endsMs.delete(session);
      yield session;
    }
  }
}
