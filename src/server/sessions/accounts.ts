// Decides whose each connection is. The users are machine state; here are the node's own logins, refusals, requirepass
// and user files, and the closing of connections whose user has changed.
//
// Invariants:
// - A login is judged by the users at the time of the request, on every node: if a leader is known, the log confirms
//   them as for a linearizable read. The same holds for a command before it is refused.
// - Where the log cannot confirm the users, a login must also satisfy any newer change that the node knows of.
// - A cluster without users takes those of a node's files, and until then that node serves nobody. Later only changed
//   lines count (src/server/config/changed-lines.ts), so a starting node never brings back a deleted user.
import { assert, must } from '../../base/assert.ts';
import { clusterSecretsOf } from '../../base/cluster-secrets.ts';
import { errorText } from '../../base/errors.ts';
import { randomHex } from '../../base/interfaces/entropy.ts';
import { CHALLENGE_DIGITS, loginSecretsOf, snapshotterProof } from '../../base/snapshotter-login.ts';
import {
  type AccountApi,
  type Denied,
  KEEP_PASSWORDS,
  type RefusedEntry,
  type UserFileApi,
  type Where,
} from '../../commands/acl/api.ts';
import type { AuditedEvent } from '../../commands/acl/audited.ts';
import { denialOf, scopeIn } from '../../commands/acl/denials.ts';
import { allowsChannel } from '../../commands/acl/rights.ts';
import {
  DEFAULT_USER,
  hashOf,
  hashOfRequirepass,
  type Scope,
  type User,
  type UserState,
} from '../../commands/acl/user.ts';
import {
  LINK_USER,
  lostPassword,
  passwordRules,
  SNAPSHOTTER_USER,
  type Users,
  type UsersWatcher,
} from '../../commands/acl/users.ts';
import type { SessionApi } from '../../commands/api.ts';
import { clientLine } from '../../commands/connection/client.ts';
import { Errors } from '../../commands/errors.ts';
import { RecordKind } from '../../engine/machine/record-codec.ts';
import { hasLineEdits } from '../../old/settings.ts';
import { Args } from '../../resp/args.ts';
import { commandFrame } from '../../resp/frame.ts';
import { parseRequestInto } from '../../resp/multibulk.ts';
import { firstRulesOf, readUserFile } from '../config/user-lines.ts';
import type { ServerHost } from '../host.ts';
import { Auditor } from '../info/auditor.ts';
import { PasswordRecall } from './password-recall.ts';
import type { Blocked, SessionView } from './session-view.ts';
import { type AcceptedToken, TokenLogins } from './token-logins.ts';
import { LINEARIZABLE } from './waiting-reads.ts';

type Host = Pick<
  ServerHost,
  | 'accounts'
  | 'blocked'
  | 'engine'
  | 'group'
  | 'flush'
  | 'protocolOf'
  | 'monotonicMs'
  | 'options'
  | 'pubsub'
  | 'resumeSoon'
  | 'services'
  | 'sessions'
  | 'stats'
  | 'table'
>;

const UNKNOWN_USER = '(unknown)';
const REVIVES_REQUIREPASS =
  'ERR the aclfile has no user default, so a requirepass that was replaced would work again: give that user a line, ' +
  'or first set its password by CONFIG SET requirepass';
const SEED_RETRY_MS = 1000;
/** Age up to which a change counts as known at once: clocks differ, and a write takes time. */
const AT_ONCE_MS = 1000;

/** Compares hashes, so that the time taken tells nothing about the secret. */
const isSame = (given: string, secret: string): boolean => hashOf(given) === hashOf(secret);

const defaultLineIn = (lines: readonly string[]): string | undefined =>
  lines.find((line) => line.startsWith(`user ${DEFAULT_USER} `));

interface Login {
  readonly user: User;
  /** Absent for a password, which never expires. */
  readonly token?: AcceptedToken;
}

interface Refusal {
  readonly reason: string;
  readonly username?: string;
}

export class Accounts implements AccountApi<SessionApi>, UsersWatcher {
  readonly #server: Host;
  readonly #refused: RefusedLog;
  readonly #tokens: TokenLogins;
  readonly #recall: PasswordRecall;
  readonly #auditor: Auditor;
  /** Logins that wait for the current users (false) or have them (true). */
  readonly #loggingIn = new WeakMap<SessionView, boolean>();
  /** Users whose rights have changed since their blocked commands were last judged. */
  readonly #withNewRights = new Set<User>();
  /** Challenges that snapshotters have yet to answer. */
  readonly #challenges = new WeakMap<SessionApi, string>();
  /** Line of the default user that the aclfile last had at the start or at an ACL LOAD. ACL SAVE gives no password. */
  #defaultLine: string | undefined;
  #isSeeding = false;
  #hasCompared = false;

  constructor(server: Host) {
    this.#server = server;
    this.#refused = new RefusedLog(() => server.options.config.values['acllog-max-len']);
    this.#tokens = new TokenLogins(server);
    this.#recall = new PasswordRecall(server);
    this.#auditor = new Auditor(server.options.audit);
    this.#defaultLine = defaultLineIn(server.options.config.users);
  }

  get #users(): Users {
    return this.#server.engine.machine.users;
  }

  attached(): void {
    this.#users.watcher = this;
    this.configured();
  }

  /** Reads requirepass again. */
  configured(): void {
    const { lineKeeper, values } = this.#server.options.config;
    const wasOpen = this.#users.default.state.needsNoPassword;
    const lost = lineKeeper?.lostPassword === undefined ? undefined : this.#recall.hash;
    this.#users.ownPassword = values.requirepass === '' ? lost : hashOfRequirepass(values.requirepass);
    // A new member has let clients in without a password while it had no data.
    const isClosing = wasOpen && lost !== undefined;
    if (this.#users.isDefaultSet || !(isClosing || this.awaitsPassword)) return;
    for (const session of this.#server.sessions.values()) {
      if (session.account !== this.#users.default) continue;
      if (isClosing) this.#end(session);
      session.authenticated = false;
    }
  }

  get awaitsPassword(): boolean {
    return this.#server.options.config.lineKeeper?.awaitsPassword === true;
  }

  setDefaultPassword(password: string, done: (error: string | undefined) => void): void {
    this.#logCommand(['ACL', 'SETUSER', DEFAULT_USER, ...passwordRules(hashOfRequirepass(password))], done);
  }

  /** Creates a user with all permissions on all nodes. `hash` is the password's. */
  makeMaster(name: string, hash: string, done: (error: string | undefined) => void): void {
    const { engine } = this.#server;
    if (engine.loading || engine.leader === 0 || this.mustSeed) return done('the node is not ready');
    this.#logCommand(['ACL', 'SETUSER', name, 'reset', 'on', `#${hash}`, '~*', '&*', '+@all'], done);
  }

  // --- logins

  get isOpen(): boolean {
    const { isOn, needsNoPassword } = this.#users.default.state;
    if (!isOn || !needsNoPassword || this.mustSeed || this.awaitsPassword) return false;
    return !this.#isRevoked(DEFAULT_USER, () => false);
  }

  /** Returns whether a change that this node has yet to apply ends a login. `fits` judges a user's new passwords. */
  #isRevoked(name: string, fits: (hashes: readonly string[]) => boolean): boolean {
    return this.#server.services.some((service) => {
      const login = service.newerLogin?.(name);
      return login === 'none' || (typeof login?.passwords === 'object' && !fits(login.passwords));
    });
  }

  get knowsUsers(): boolean {
    const { isOut, lacksState } = this.#server.engine;
    // A node may be out for long, and its operator must learn why a login fails.
    return (isOut || !lacksState) && !this.mustSeed && !this.awaitsPassword;
  }

  /** Error while the users are not known. It names no member, since its client may have no right to know them. */
  get noUsersError(): string {
    return this.#server.group.waitingReason === undefined
      ? Errors.loading
      : `${Errors.clusterDown}; the log of this node says why`;
  }

  userOf(session: SessionApi): User {
    return this.#server.sessions.get(session.id)?.account ?? this.#users.default;
  }

  /** Returns whether a login must wait until this node knows the current users. */
  stalls(session: SessionView, args: Args): boolean {
    const { engine } = this.#server;
    if (args.is(0, 'HELLO') && args.count < 5) return false;
    // Earlier commands must finish under the user who sent them.
    if (!session.order.idle || this.#tokens.stalls(session, args) || this.#recall.stalls(session, args)) return true;
    if (this.#loggingIn.get(session) === true) {
      this.#loggingIn.delete(session);
      return false;
    }
    if (this.#loggingIn.has(session)) return true;
    const resume = (): void => {
      this.#loggingIn.set(session, true);
      this.#server.resumeSoon(session);
    };
    // Without a leader, what the connected members know must suffice: an operator must get in to repair the cluster.
    if (engine.leader === 0 || engine.lacksState) {
      const waits = this.#server.services.some((service) => service.refreshesLogins?.(resume) === true);
      if (waits) this.#loggingIn.set(session, false);
      return waits;
    }
    if (engine.reads.admit(LINEARIZABLE)) return false;
    this.#loggingIn.set(session, false);
    engine.reads.take(LINEARIZABLE, resume);
    return true;
  }

  isToken(password: string): boolean {
    return this.#tokens.isToken(password);
  }

  logIn(session: SessionApi, name: string, password: string, command: string): string | undefined {
    const connection = this.#server.sessions.get(session.id);
    if (connection === undefined) return Errors.wrongPass;
    const by = this.isToken(password) ? 'token' : 'password';
    const found = by === 'token' ? this.#byToken(connection, name, password) : this.#byPassword(name, password);
    if ('reason' in found) {
      const mayChange = this.#server.services.some((one) => one.newerLogin?.(found.username ?? name) !== undefined);
      if (!this.knowsUsers || mayChange) return this.noUsersError;
      // Other protocols may take any request before a login for one, so a name that no user has may be a piece of data.
      const mayBeData =
        this.#server.protocolOf(connection.socket) !== undefined && this.#users.find(name) === undefined;
      const { reason, username = mayBeData ? UNKNOWN_USER : name } = found;
      this.#note(session, {
        reason: 'auth',
        context: session.inMulti || session.inExec ? 'multi' : 'toplevel',
        object: command,
        username,
      });
      this.#auditor.record(session, username, { event: 'login-failed', by, reason });
      // The owner of a token may learn its fault; someone who guesses passwords may not.
      return by === 'token' ? `WRONGPASS the token is refused: ${reason}` : Errors.wrongPass;
    }
    // A change of rules looks only at the user's own connections, so each must be allowed all its subscriptions.
    if (!this.#maySubscribe(found.user, connection)) {
      this.#auditor.record(session, found.user.name, { event: 'login-failed', by, reason: 'forbidden subscription' });
      return `NOPERM User ${found.user.name} has no permissions to access a channel of this connection: unsubscribe first`;
    }
    connection.account = found.user;
    connection.authenticated = true;
    this.#tokens.loggedIn(connection, found.token);
    this.#auditor.record(session, found.user.name, { event: 'login', by });
    return undefined;
  }

  logInLink(session: SessionApi, isProven: boolean): void {
    this.#logInBySecret(session, LINK_USER, 'HOLDFAST SHARDLOGIN', isProven);
  }

  challenge(session: SessionApi): string {
    const challenge = this.secret(CHALLENGE_DIGITS);
    this.#challenges.set(session, challenge);
    return challenge;
  }

  logInSnapshotter(session: SessionApi, proof: string): string | undefined {
    const challenge = this.#challenges.get(session);
    this.#challenges.delete(session);
    const { options, services } = this.#server;
    const keys = services.flatMap((service) => service.snapshotterKeys?.() ?? []);
    const secrets = [...loginSecretsOf(clusterSecretsOf(options.config.values)), ...keys];
    const isProven =
      challenge !== undefined && secrets.some((secret) => isSame(proof, snapshotterProof(secret, challenge)));
    this.#logInBySecret(session, SNAPSHOTTER_USER, 'HOLDFAST SNAPSHOTTERLOGIN', isProven);
    return isProven ? undefined : 'WRONGPASS the snapshotter and this node do not have the same cluster-secret';
  }

  #logInBySecret(session: SessionApi, user: User, command: string, isProven: boolean): void {
    const connection = this.#server.sessions.get(session.id);
    if (connection === undefined) return;
    const { name: username } = user;
    if (!isProven) {
      this.#note(session, { reason: 'auth', context: 'toplevel', object: command, username });
      this.#auditor.record(session, username, { event: 'login-failed', by: 'cluster-secret', reason: 'wrong proof' });
      return;
    }
    connection.account = user;
    connection.authenticated = true;
    this.#tokens.left(connection);
    this.#auditor.record(session, username, { event: 'login', by: 'cluster-secret' });
  }

  /** Notes a wrong proof of a user's password as a failed login. */
  refusedPassword(session: SessionApi, username: string, command: string): void {
    this.#note(session, { reason: 'auth', context: 'toplevel', object: command, username });
    this.#auditor.record(session, username, { event: 'login-failed', by: 'password', reason: 'wrong proof' });
  }

  #byPassword(name: string, password: string): Login | Refusal {
    const user = this.#users.find(name);
    if (user === this.#users.default && this.awaitsPassword) return { reason: 'its password is not known yet' };
    if (user?.accepts(password) === true && !this.#isRevoked(name, (hashes) => hashes.includes(hashOf(password))))
      return { user };
    const { processPassword } = this.#server.options;
    if (user === this.#users.default && user.state.isOn && processPassword && isSame(password, processPassword))
      return { user };
    return {
      reason:
        user === undefined ? 'there is no such user' : user.state.isOn ? 'wrong password' : 'the user is disabled',
    };
  }

  /** Logs in by token. Clients without a user name send `default` or the token's user. */
  #byToken(connection: SessionView, name: string, token: string): Login | Refusal {
    const verdict = this.#tokens.take(connection, token);
    if ('fault' in verdict) return { reason: verdict.fault };
    if (name !== DEFAULT_USER && name !== verdict.user) return { reason: 'it belongs to another user' };
    const user = this.#users.find(verdict.user);
    return user?.state.isOn === true && !this.#isRevoked(user.name, () => true)
      ? { user, token: verdict }
      : { reason: 'its user is disabled or does not exist', username: verdict.user };
  }

  // --- audit log

  audit(session: SessionApi, event: AuditedEvent): void {
    this.#auditor.record(session, this.userOf(session).name, event);
  }

  /** Called before each record of a client. */
  writes(session: SessionView, sequence: number): void {
    const { engine, options } = this.#server;
    const file = options.config.values['audit-log'];
    if (file !== '') this.#auditor.recordWriter(session, session.account.name, file, engine.origin.boot, sequence);
  }

  changesUsers(session: SessionApi, args: readonly string[]): void {
    this.#auditor.recordUsers(session, this.userOf(session).name, args);
  }

  loggedOut(session: SessionView): void {
    this.#tokens.left(session);
  }

  // --- refusals

  /** Returns the circumstances of the connection's next command, which a queued SELECT changes. */
  scopeOf({ db, transaction }: SessionView): Scope {
    return scopeIn(this.#server.engine.machine, transaction.selectedDb ?? db);
  }

  /**
   * Returns whether a refusal must wait until this node has caught up: an answered ACL SETUSER may not be applied here
   * yet.
   */
  refreshesUsers(session: SessionView): boolean {
    const { engine } = this.#server;
    if (session.usersRefresh !== undefined) return !session.usersRefresh.isOver;
    if (engine.leader === 0 || engine.lacksState || engine.reads.admit(LINEARIZABLE)) return false;
    const refresh = { isOver: false };
    session.usersRefresh = refresh;
    engine.reads.take(LINEARIZABLE, () => {
      refresh.isOver = true;
      this.#server.resumeSoon(session);
    });
    return true;
  }

  refused(client: number, user: User, { reason, object }: Denied, context: Where): void {
    const session = this.#server.sessions.get(client);
    if (session !== undefined) this.#note(session, { reason, object, context, username: user.name });
  }

  newestRefusals(count: number): readonly RefusedEntry[] {
    return this.#refused.newest(count, this.#server.monotonicMs());
  }

  #note(session: SessionApi, denial: Omit<Denial, 'client'>): void {
    this.#server.stats.events.denied[denial.reason]++;
    const { hasRedis8Forms } = scopeIn(this.#server.engine.machine, session.db);
    this.#refused.add(
      { ...denial, client: clientLine(session.info, hasRedis8Forms) },
      this.#server.monotonicMs(),
      this.#server.options.clock.wallMs(),
    );
  }

  forgetRefused(): void {
    this.#refused.reset();
  }

  // --- connections whose user has changed

  changed(user: User, before: UserState): void {
    if (user.state.text() !== before.text()) this.#endEarly(user);
    if (user.state.rightsText() !== before.rightsText()) this.#withNewRights.add(user);
    const { selectors } = user.state;
    if (selectors.some(({ hasAllChannels }) => hasAllChannels)) return;
    const allowed = selectors.flatMap(({ channels }) => channels);
    if (
      before.selectors.every(
        ({ hasAllChannels, channels }) => !hasAllChannels && channels.every((each) => allowed.includes(each)),
      )
    )
      return;
    for (const session of this.#server.sessions.values())
      if (session.account === user && !this.#maySubscribe(user, session)) this.#end(session);
  }

  /** Returns whether the user has the right to all that the connection has subscribed to. */
  #maySubscribe({ state: { selectors } }: User, session: SessionView): boolean {
    const { pubsub } = this.#server;
    if (!pubsub.isSubscribed(session) || selectors.some(({ hasAllChannels }) => hasAllChannels)) return true;
    const allowed = selectors.flatMap(({ channels }) => channels);
    return (['channel', 'pattern', 'shard'] as const).every((kind) =>
      pubsub.subscriptions(session, kind).every((name) => allowsChannel(allowed, name, kind === 'pattern')),
    );
  }

  /** Ends blocked commands that new rights forbid. Must not run inside apply, where rules may be half changed. */
  judgeBlocked(): void {
    if (this.#withNewRights.size === 0) return;
    const users = new Set(this.#withNewRights);
    this.#withNewRights.clear();
    this.#server.blocked.endForbidden((blocked) => users.has(blocked.session.account) && this.#refuses(blocked));
  }

  /** Judges a blocked command by its user's present rules, and notes a refusal. */
  #refuses({ session, db, command }: Blocked): boolean {
    const { engine, table } = this.#server;
    const args = new Args();
    assert(parseRequestInto(args, command, 0, command.length), 'a blocked command parses again');
    const spec = must(table.lookup(args), 'a blocked command is in the table');
    const denied = denialOf(session.account, table, spec, args, 'toplevel', scopeIn(engine.machine, db));
    if (denied !== undefined) this.refused(session.id, session.account, denied, 'toplevel');
    return denied !== undefined;
  }

  /**
   * Ends logins made after the change was written and before it was applied here: outdated rules admitted them, above
   * all on a starting node.
   */
  #endEarly(user: User): void {
    const { engine, sessions } = this.#server;
    const knownLateMs = engine.logClock.nowMs() - engine.machine.timeMs - AT_ONCE_MS;
    for (const session of sessions.values())
      if (session.account === user && this.#server.monotonicMs() - session.createdMs < knownLateMs) this.#end(session);
  }

  removed(user: User): void {
    for (const session of this.#server.sessions.values()) if (session.account === user) this.#end(session);
  }

  replaced(): void {
    for (const session of this.#server.sessions.values())
      if (session.account !== this.#users.find(session.account.name) && session.account.number !== LINK_USER.number)
        this.#end(session);
  }

  /** Ends a connection after the reply to the command that caused this. */
  #end(session: SessionView): void {
    if (session.order.idle || this.#server.blocked.has(session.id)) session.close();
    else session.closeAfterReply();
  }

  // --- configuration and files

  get firstRules(): readonly string[] {
    return firstRulesOf(this.#server.options.config.values);
  }

  secret(digits: number): string {
    return randomHex(this.#server.options.entropy, digits);
  }

  get file(): UserFileApi | undefined {
    const { config, logger } = this.#server.options;
    const { aclfile } = config.values;
    if (aclfile === '') return undefined;
    return {
      load: () => {
        try {
          const { lines, mistakes } = readUserFile(
            aclfile,
            config.files.read(aclfile),
            this.firstRules,
            this.#server.table,
          );
          if (mistakes.length === 0) return this.#withDefault(lines);
          return {
            error: `ERR ${mistakes.join(' ')} WARNING: ACL errors detected, no change to the previously active ACL rules was performed`,
          };
        } catch (thrown) {
          return { error: `ERR Error loading ACLs, opening file '${aclfile}': ${errorText(thrown)}` };
        }
      },
      save: () => {
        if (this.#users.lacksOwnPassword) return lostPassword;
        const lines = this.#users.all.map((user) => `${user.line(this.#server.table)}\n`);
        const write = (): void => config.files.replace(aclfile, Buffer.from(lines.join(''), 'latin1'));
        try {
          if (config.lineKeeper === undefined) write();
          else config.lineKeeper.saveUsers(write);
          return undefined;
        } catch (thrown) {
          logger.warn({ file: aclfile, error: errorText(thrown) }, 'the users could not be written to the aclfile');
          return 'ERR There was an error trying to save the ACLs. Please check the server logs for more information';
        }
      },
    };
  }

  /** Returns the arguments of ACL LOAD. If the lines lack the default user, it keeps the passwords that no line gave. */
  #withDefault(lines: readonly string[]): ReturnType<UserFileApi['load']> {
    const { engine, options } = this.#server;
    this.#defaultLine = defaultLineIn(lines) ?? this.#defaultLine;
    if (defaultLineIn(lines) !== undefined || !hasLineEdits(engine.machine.version)) return { lines };
    const { startingPassword, values } = options.config;
    const own = `#${hashOfRequirepass(values.requirepass)}`;
    const dropped = (this.#defaultLine?.match(/(?<= )#[0-9a-f]{64}/g) ?? []).filter((rule) => rule !== own);
    const { isOn, passwords } = this.#users.default.state;
    // Without a password the user would fall back to each node's requirepass, which may be a replaced one.
    const losesGuard = (!isOn || passwords.length > 0) && passwords.every((hash) => dropped.includes(`#${hash}`));
    if (losesGuard && startingPassword + values.requirepass !== '') return { error: REVIVES_REQUIREPASS };
    return { lines: [...lines, [KEEP_PASSWORDS, ...dropped].join(' ')] };
  }

  /** Returns whether this node's files must give the cluster its first users. */
  get mustSeed(): boolean {
    return this.#server.options.config.users.length > 0 && !this.#users.isSet;
  }

  cron(): void {
    for (const session of this.#tokens.over()) {
      this.audit(session, { event: 'token-over' });
      this.#end(session);
    }
    const {
      engine,
      options: { clock, config, logger },
    } = this.#server;
    if (config.users.length === 0 || this.#hasCompared || engine.loading || engine.leader === 0 || this.#isSeeding)
      return;
    if (this.#users.isSet) {
      if (config.lineKeeper?.isLogging === true) return;
      this.#hasCompared = true;
      const inForce = new Set(this.#users.all.map(({ name, state }) => `user ${name} ${state.text()}`));
      if (config.users.some((line) => !inForce.has(line)))
        logger.info(
          {},
          "the cluster's users differ from those in this node's files: ACL SETUSER changes them on all nodes, " +
            'ACL LOAD loads an aclfile',
        );
      return;
    }
    if (!this.mustSeed) return;
    this.#isSeeding = true;
    const done = (error: string | undefined): void => {
      clock.after(SEED_RETRY_MS, () => (this.#isSeeding = false));
      if (error !== undefined)
        logger.warn({ error }, 'the users of the configuration are not in the log yet; will retry');
    };
    this.#logCommand(['ACL', 'LOAD', 'if-none', ...config.users], done);
  }

  /** Logs a command of the node itself, which may do everything. */
  #logCommand(args: readonly string[], done: (error: string | undefined) => void): void {
    const bytes = commandFrame(args);
    this.#server.engine.submitInternal(RecordKind.command, 0, (builder) => builder.put(bytes, 0, bytes.length), done);
  }
}

type Denial = Pick<RefusedEntry, 'reason' | 'context' | 'object' | 'username' | 'client'>;
type Counted = Pick<RefusedEntry, 'count' | 'id' | 'createdMs' | 'updatedMs'>;

/** Limits for counting repetitions, as in Redis: within a minute, among the newest ten. */
const MERGE_WINDOW_MS = 60_000;
const COMPARED = 10;
/** Bytes shown of a key, channel or name: keys may have megabytes. */
const SHOWN_BYTES_MAX = 1024;

/** Copies a shortened text: a slice would keep the whole one in memory. */
const shortened = (text: string): string =>
  text.length <= SHOWN_BYTES_MAX ? text : Buffer.from(text.slice(0, SHOWN_BYTES_MAX), 'latin1').toString('latin1');

/** Keeps ACL LOG: the newest refusals of this node. */
class RefusedLog {
  /** Newest first. */
  #entries: { denial: Denial; counted: Counted; atMs: number }[] = [];
  #nextId = 0;
  readonly #lengthMax: () => number;

  constructor(lengthMax: () => number) {
    this.#lengthMax = lengthMax;
  }

  add(all: Denial, nowMs: number, wallMs: number): void {
    const denial = { ...all, object: shortened(all.object), username: shortened(all.username) };
    const same = this.#entries
      .slice(0, COMPARED)
      .find(
        ({ denial: { reason, context, object, username }, atMs }) =>
          reason === denial.reason &&
          context === denial.context &&
          object === denial.object &&
          username === denial.username &&
          nowMs - atMs <= MERGE_WINDOW_MS,
      );
    const rest = this.#entries.filter((entry) => entry !== same);
    const before = same?.counted ?? { count: 0, id: this.#nextId++, createdMs: wallMs };
    const counted = { ...before, count: before.count + 1, updatedMs: wallMs };
    this.#entries = [{ denial, counted, atMs: nowMs }, ...rest].slice(0, this.#lengthMax());
  }

  newest(count: number, nowMs: number): readonly RefusedEntry[] {
    return this.#entries
      .slice(0, count)
      .map(({ denial, counted, atMs }) => ({ ...denial, ...counted, ageSeconds: (nowMs - atMs) / 1000 }));
  }

  reset(): void {
    this.#entries = [];
  }
}
