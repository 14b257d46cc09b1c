// Interface to logins and users. Implemented by src/server/sessions/accounts.ts.
import type { AuditedEvent } from './audited.ts';
import type { DenialReason } from './rights.ts';
import type { User } from './user.ts';

/** toplevel: when it is sent, also after MULTI. multi: at EXEC, after the rules have changed. lua: in a script. */
export type Where = 'toplevel' | 'multi' | 'lua';

export interface Denied {
  readonly text: string;
  readonly reason: DenialReason;
  /** Command, key, channel or database, as latin1. */
  readonly object: string;
}

/** Entry of ACL LOG. */
export interface RefusedEntry {
  readonly count: number;
  readonly reason: DenialReason | 'auth';
  readonly context: Where;
  /** Command, key, channel or database, as latin1. */
  readonly object: string;
  readonly username: string;
  readonly ageSeconds: number;
  /** Client's line of CLIENT LIST. */
  readonly client: string;
  /** Number of the entry on this node. Repetitions keep it, and ACL LOG RESET does not start it again. */
  readonly id: number;
  /** Wall clock at the first and the last refusal. */
  readonly createdMs: number;
  readonly updatedMs: number;
}

/**
 * Begins an argument of ACL LOAD in the log, from machine version 18 on, if the file has no default user. The passwords
 * that the file used to give that user follow, as `#hash`.
 */
export const KEEP_PASSWORDS = 'keep-passwords';

export interface UserFileApi {
  /** Returns the arguments for the log, with hashes for passwords; or an error, and nothing is loaded. */
  load(): { readonly lines: readonly string[] } | { readonly error: string };
  /** Returns an error text, or undefined once the file is written. */
  save(): string | undefined;
}

export interface AccountApi<S> {
  userOf(session: S): User;
  /** Returns an error text if the login is refused. Texts are latin1. */
  logIn(session: S, name: string, password: string, command: string): string | undefined;
  /** Makes the connection one of another shard, or notes that its proof was wrong. */
  logInLink(session: S, isProven: boolean): void;
  /** Begins the login of a snapshotter by the cluster-secret (src/base/snapshotter-login.ts). */
  challenge(session: S): string;
  /** Makes the connection one of a snapshotter. Returns an error text if the proof is wrong. */
  logInSnapshotter(session: S, proof: string): string | undefined;
  /** Returns whether this is a signed token, which names its user. */
  isToken(password: string): boolean;
  /** New connections get the default user without a password. */
  readonly isOpen: boolean;
  /**
   * False while this node loads, or before the cluster has its first users: a refused login may then succeed a moment
   * later.
   */
  readonly knowsUsers: boolean;
  /** Error for a client that needs a user while `knowsUsers` is false. */
  readonly noUsersError: string;
  /** Records an event before it happens. */
  audit(session: S, event: AuditedEvent): void;
  /** Records an ACL command that changes users, with the arguments that the log has. */
  changesUsers(session: S, args: readonly string[]): void;
  /** Set by acl-pubsub-default. */
  readonly firstRules: readonly string[];
  newestRefusals(count: number): readonly RefusedEntry[];
  forgetRefused(): void;
  secret(digits: number): string;
  /** Undefined without an aclfile. */
  readonly file: UserFileApi | undefined;
}
