// Logs connections in by signed tokens instead of passwords, until the token expires.
//
// Invariants:
// - A token is checked asynchronously. The command that brings it waits, with all commands behind it.
// - A connection ends with its token. A later token replaces the earlier one; a login by password has no end.
// - When the keys or the settings change, each connection's token is checked again, and a refusal ends the connection.
import type { Alert } from '../../base/alert.ts';
import { TOKEN_FORM, type TokenClaims, type TokenVerifier, type TokenVerdict } from '../../base/interfaces/tokens.ts';
import type { Args } from '../../resp/args.ts';
import { secretsOf } from '../config/secrets.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'flush' | 'options' | 'resumeSoon' | 'table'>;

interface Checked {
  readonly token: string;
  /** Revision of the verifier when the last check began. */
  revision: number;
  verdict: TokenVerdict | undefined;
}

export type AcceptedToken = Omit<Checked, 'verdict'> & TokenClaims;

export class TokenLogins {
  readonly #server: Host;
  readonly #tokens: TokenVerifier | undefined;
  /** Last token of each connection, until it is used. */
  readonly #checked = new WeakMap<SessionView, Checked>();
  readonly #accepted = new Map<SessionView, AcceptedToken>();
  /** Lower bounds of the ends and the revisions of all accepted tokens. */
  #nextEndMs = Infinity;
  #revision = Infinity;

  constructor(server: Host) {
    this.#server = server;
    this.#tokens = server.options.tokens;
  }

  isToken(password: string): boolean {
    return this.#tokens?.isOn === true && TOKEN_FORM.test(password);
  }

  /** Returns whether the command must wait for the check of its token. HELLO may have several: the first counts. */
  stalls(session: SessionView, args: Args): boolean {
    if (this.#tokens?.isOn !== true) return false;
    const token = this.#tokenIn(args);
    if (token === undefined) return false;
    const before = this.#checked.get(session);
    if (before?.token === token) return before.verdict === undefined;
    const checked: Checked = { token, revision: this.#tokens.revision, verdict: undefined };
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
  take(session: SessionView, token: string): AcceptedToken | { readonly fault: string } {
    const checked = this.#checked.get(session);
    this.#checked.delete(session);
    if (checked?.token !== token || checked.verdict === undefined)
      return { fault: 'a command may have only one token' };
    const { verdict, revision } = checked;
    if ('fault' in verdict) return verdict;
    // The token may have expired while its command waited.
    return verdict.expiresMs <= this.#server.options.clock.wallMs()
      ? { fault: 'it has expired' }
      : { ...verdict, token, revision };
  }

  /** `accepted`: undefined for a login by password. */
  loggedIn(session: SessionView, accepted: AcceptedToken | undefined): void {
    if (accepted === undefined) return this.left(session);
    this.#accepted.set(session, accepted);
    this.#nextEndMs = Math.min(this.#nextEndMs, accepted.expiresMs);
    this.#revision = Math.min(this.#revision, accepted.revision);
  }

  left(session: SessionView): void {
    this.#accepted.delete(session);
  }

  /** Yields the connections whose tokens have expired or are refused now. */
  *over(): Iterable<SessionView> {
    if (this.#tokens === undefined || this.#accepted.size === 0) return;
    if (this.#revision !== this.#tokens.revision) this.#checkAgain(this.#tokens);
    const nowMs = this.#server.options.clock.wallMs();
    if (nowMs < this.#nextEndMs) return;
    this.#nextEndMs = Infinity;
    const all = [...this.#accepted];
    for (const [session, { expiresMs }] of all) {
      if (expiresMs > nowMs) {
        this.#nextEndMs = Math.min(this.#nextEndMs, expiresMs);
        continue;
      }
      this.#accepted.delete(session);
      yield session;
    }
  }

  #checkAgain(tokens: TokenVerifier): void {
    this.#revision = tokens.revision;
    for (const [session, accepted] of this.#accepted) {
      if (accepted.revision === tokens.revision) continue;
      accepted.revision = tokens.revision;
      tokens.check(accepted.token, (verdict) => {
        const holds = 'user' in verdict && verdict.user === accepted.user;
        if (!holds && this.#accepted.get(session) === accepted) this.loggedIn(session, { ...accepted, expiresMs: 0 });
      });
    }
  }
}

export const unusableTokenKeys = (member: string, problem: string): Alert => ({
  name: 'token-keys-unusable',
  severity: 'warning',
  member,
  text: `The previous token keys of ${member} stay in force, and it would not restart: ${problem}`,
  advice: 'Correct the file. To revoke all keys, write {"keys":[]} into it',
});
