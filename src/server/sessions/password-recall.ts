// Finds a lost requirepass among the passwords that clients give. The node has only its slow hash.
//
// What must hold: the hashes are made off the engine's thread and one at a time, so wrong logins delay only other logins
// as default, and leave the thread pool to the disk.
import { slowHashLater } from '../../base/sha.ts';
import { DEFAULT_USER, hashOf, NO_PASSWORD } from '../../commands/acl/user.ts';
import type { Args } from '../../resp/args.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

type Host = Pick<ServerHost, 'accounts' | 'flush' | 'options' | 'resumeSoon'>;

/** Returns the password that AUTH or HELLO gives for the user default. */
function defaultPasswordIn(args: Args): string | undefined {
  if (args.count === 2) return args.latin1(1);
  for (let i = args.count - 3; i >= 0; i--)
    if (args.is(i, 'AUTH') && args.latin1(i + 1) === DEFAULT_USER) return args.latin1(i + 2);
  return undefined;
}

export class PasswordRecall {
  readonly #server: Host;
  /** SHA-256 of the lost password, once a client has given it. */
  hash = NO_PASSWORD;
  /** Hashes of the passwords whose logins wait, the oldest first. The first is being checked. */
  readonly #waiting = new Map<SessionView, string>();
  /** Hash of each connection's last wrong password. */
  readonly #wrong = new WeakMap<SessionView, string>();

  constructor(server: Host) {
    this.#server = server;
  }

  /** Slow hash of the password that is yet to be found. */
  get #sought(): string | undefined {
    return this.hash === NO_PASSWORD ? this.#server.options.config.lineKeeper?.lostPassword : undefined;
  }

  /** Returns whether a login must wait for the check of its password. */
  stalls(session: SessionView, args: Args): boolean {
    if (this.#waiting.has(session)) return true;
    const password = this.#sought === undefined ? undefined : defaultPasswordIn(args);
    if (password === undefined || this.#wrong.get(session) === hashOf(password)) return false;
    this.#waiting.set(session, hashOf(password));
    if (this.#waiting.size === 1) this.#checkNext();
    return true;
  }

  #checkNext(): void {
    for (const [session, hash] of this.#waiting) {
      if (this.#sought !== undefined && !session.closing)
        return slowHashLater(hash, (slow) => this.#checked(session, hash, slow));
      this.#resume(session);
    }
  }

  #checked(session: SessionView, hash: string, slow: string): void {
    if (slow === this.#sought) {
      this.hash = hash;
      this.#server.accounts.configured();
    } else this.#wrong.set(session, hash);
    this.#resume(session);
    this.#checkNext();
    this.#server.flush();
  }

  #resume(session: SessionView): void {
    this.#waiting.delete(session);
    this.#server.resumeSoon(session);
  }
}
