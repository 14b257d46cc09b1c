// All users: machine state that only the log changes. Absent from snapshots and digests until an ACL command changes a
// user.
//
// What must hold:
// - The user default always exists. Until a rule sets it, it may do everything, and its password is each node's own:
//   requirepass.
// - Records name their user by a number. A number is reused only after all others, so that a record on its way never
//   counts for a later user.
import { MiB, USERS_RULES_BYTES_MAX } from '../../base/limits.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../machine-part.ts';
import type { Denied, Where } from './api.ts';
import type { RuleCheck } from './selector.ts';
import { DEFAULT_USER, NO_PASSWORD, NOBODY, User, UserState, applyRules } from './user.ts';

/** Limit from the room for numbers in a record; includes the default user. */
export const USERS_MAX = 2 ** 14 - 1;
export const tooManyUsers = `ERR there may be ${USERS_MAX} users`;

export const tooManyRules = `ERR the rules of all users together may have ${USERS_RULES_BYTES_MAX / MiB} MiB`;

export const lostPassword =
  'ERR this node has lost its requirepass: log in as default first, or give that user one by CONFIG SET requirepass';

export interface UserRecord {
  readonly name: string;
  readonly number: number;
  readonly rules: string;
}

export interface UsersRecord {
  /** Last number given. */
  readonly last: number;
  readonly users: readonly UserRecord[];
}

/** Never influences the state. */
export interface UsersWatcher {
  changed(user: User, before: UserState): void;
  removed(user: User): void;
  /** Called after ACL LOAD, which removes users without calling `removed`. */
  replaced(): void;
  /** Called when a client of this node sent a command that its user may not run. */
  refused(client: number, user: User, refused: Denied, where: Where): void;
}

export interface UserLine {
  readonly name: string;
  readonly rules: readonly string[];
}

export const EVERYTHING: readonly string[] = ['on', 'nopass', '~*', '&*', '+@all'];

function stateOf(rules: readonly string[]): UserState {
  const state = new UserState();
  applyRules(state, rules);
  return state;
}

/** Allows everything. `password` is a hash; without it none is needed. */
const everything = (password?: string): UserState =>
  stateOf(password === undefined ? EVERYTHING : [...EVERYTHING, `#${password}`]);

/** User of other shards' connections, which may do everything. Its number is beyond those of all other users. */
export const LINK_USER = new User('(shard)', USERS_MAX + 1, everything());

/**
 * User of snapshotters that have proved the cluster-secret. Apply cannot look its rules up, so its records have the
 * number of LINK_USER, and only the node that takes a command enforces them.
 */
export const SNAPSHOTTER_USER = new User(
  '(snapshotter)',
  LINK_USER.number,
  stateOf(['on', '+holdfast|publish', '+holdfast|snapshotter']),
);

/** Returns the rules that leave a user one password, given by its hash; '': none is needed. */
export const passwordRules = (hash: string): string[] => (hash === '' ? ['nopass'] : ['resetpass', `#${hash}`]);

export class Users implements MachinePart {
  readonly default = new User(DEFAULT_USER, 0, everything());
  /** A rule has set the default user, which is machine state from then on. */
  isDefaultSet = false;
  /** An ACL command has changed a user. */
  isSet = false;
  readonly #byName = new Map<string, User>([[DEFAULT_USER, this.default]]);
  #byNumber = new Map<number, User>([[0, this.default]]);
  #last = 0;
  watcher: UsersWatcher | undefined;
  /** Number that rises with each change on this node. Apply does not depend on it. */
  changes = 0;
  #ownPassword: string | undefined;

  /**
   * Sets the hash of the default user's password, which counts until a rule sets this user. Each node has its own; it
   * is not machine state.
   */
  set ownPassword(hash: string | undefined) {
    this.#ownPassword = hash;
    if (!this.isDefaultSet) this.default.state = everything(hash);
  }

  /** True while the default user has this node's requirepass, and the node has lost that. Apply must not ask. */
  get lacksOwnPassword(): boolean {
    return !this.isDefaultSet && this.#ownPassword === NO_PASSWORD;
  }

  find(name: string): User | undefined {
    return this.#byName.get(name);
  }

  /** Sorted by name. */
  get all(): User[] {
    return [...this.#byName.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Size of all other users' rules. Checked before the log, so that no record exceeds the limit. */
  rulesBytesBeside(name: string): number {
    let bytes = 0;
    for (const user of this.#byName.values()) if (user.name !== name) bytes += user.rulesBytes;
    return bytes;
  }

  /** Returns '?' if the user is gone. */
  nameOf(number: number): string {
    return number === LINK_USER.number ? LINK_USER.name : (this.#byNumber.get(number)?.name ?? '?');
  }

  /** Returns a record's user, or undefined if it may do everything. */
  restricted(number: number): User | undefined {
    const user = number === 0 ? this.default : (this.#byNumber.get(number) ?? NOBODY);
    return user.isFree || number === LINK_USER.number ? undefined : user;
  }

  /** Applies all rules, or none and returns an error text. */
  set(name: string, rules: readonly string[], check?: RuleCheck): string | undefined {
    const user = this.find(name);
    const isFirst = name === DEFAULT_USER && !this.isDefaultSet;
    const state = isFirst ? everything() : (user?.state.copy() ?? new UserState());
    const wrong = applyRules(state, rules, check);
    if (wrong !== undefined) return wrong.text;
    if (user === undefined && this.#byName.size >= USERS_MAX) return tooManyUsers;
    this.isSet = true;
    this.#put(name, state);
    return undefined;
  }

  /** Gives a user exactly these rules, or deletes it. The default user then may do everything again. */
  take(name: string, rules: readonly string[] | undefined): string | undefined {
    if (rules === undefined) {
      if (name === DEFAULT_USER) this.#unsetDefault();
      else this.delete(name);
      return undefined;
    }
    const state = new UserState();
    const wrong = applyRules(state, rules);
    if (wrong !== undefined) return wrong.text;
    if (this.find(name) === undefined && this.#byName.size >= USERS_MAX) return tooManyUsers;
    this.isSet = true;
    this.#put(name, state);
    return undefined;
  }

  /** Returns the names of the users that rules have set. */
  get setNames(): string[] {
    return this.all.filter((user) => user !== this.default || this.isDefaultSet).map(({ name }) => name);
  }

  #put(name: string, state: UserState): void {
    this.changes++;
    const user = this.find(name);
    if (name === DEFAULT_USER) this.isDefaultSet = true;
    if (user === undefined) {
      this.#add(new User(name, this.#nextNumber(), state));
      return;
    }
    const before = user.state;
    user.state = state;
    this.watcher?.changed(user, before);
  }

  #add(user: User): void {
    this.changes++;
    this.#byName.set(user.name, user);
    this.#byNumber.set(user.number, user);
  }

  #nextNumber(): number {
    do this.#last = (this.#last % USERS_MAX) + 1;
    while (this.#byNumber.has(this.#last));
    return this.#last;
  }

  delete(name: string): boolean {
    const user = this.find(name);
    if (user === undefined || user === this.default) return false;
    this.#remove(user);
    this.watcher?.removed(user);
    return true;
  }

  #remove(user: User): void {
    this.changes++;
    this.#byName.delete(user.name);
    this.#byNumber.delete(user.number);
    // Removes all rights, since commands of its connections may still be on their way.
    user.state = new UserState();
  }

  /**
   * Replaces all users. If the default user is not among the new ones, it may do everything again. `keepsUsers`: a user
   * who stays keeps its number, and so its connections.
   */
  replace(lines: readonly UserLine[], check?: RuleCheck, keepsUsers = false): string | undefined {
    const states = new Map<string, UserState>();
    for (const { name, rules } of lines) {
      const state = new UserState();
      const wrong = applyRules(state, rules, check);
      if (wrong !== undefined) return wrong.text;
      states.set(name, state);
    }
    if (states.size > USERS_MAX) return tooManyUsers;
    for (const user of this.all)
      if (user !== this.default && !(keepsUsers && states.has(user.name))) this.#remove(user);
    this.isSet = true;
    for (const [name, state] of states) this.#put(name, state);
    if (!states.has(DEFAULT_USER)) this.#unsetDefault();
    this.watcher?.replaced();
    return undefined;
  }

  /**
   * Gives users the rules that they have in a primary; '' deletes one. With `areAll` the others are deleted, except the
   * default user. Connections keep their users.
   */
  adopt(users: ReadonlyArray<readonly [name: string, rules: string]>, areAll: boolean): void {
    const named = new Set(users.map(([name]) => name));
    if (areAll) for (const { name } of this.all) if (!named.has(name)) this.delete(name);
    for (const [name, rules] of users) {
      if (rules === '') {
        if (name === DEFAULT_USER) this.#unsetDefault();
        else this.delete(name);
        continue;
      }
      const state = new UserState();
      applyRules(state, splitRules(rules));
      this.isSet = true;
      this.#put(name, state);
    }
  }

  #unsetDefault(): void {
    this.changes++;
    this.isDefaultSet = false;
    this.default.state = everything(this.#ownPassword);
  }

  /** Undefined until a user is set. */
  get record(): UsersRecord | undefined {
    if (!this.isSet) return undefined;
    const users = this.all.filter((user) => user !== this.default || this.isDefaultSet);
    return { last: this.#last, users: users.map(({ name, number, state }) => ({ name, number, rules: state.text() })) };
  }

  /** Saves names and rules in base64. */
  save(): SavedParts {
    const { record } = this;
    return { fields: { users: record && recoded(record, 'latin1', 'base64') } };
  }

  /** Connections keep their users if these still exist. */
  load({ fields }: PartSource): void {
    const record = fields['users'] as UsersRecord | undefined;
    if (record === undefined) return;
    if (!Number.isSafeInteger(record.last) || !Array.isArray(record.users) || !record.users.every(isUser))
      throw sidecarError('its list of users is damaged');
    const { last, users } = recoded(record, 'base64', 'latin1');
    this.isSet = true;
    this.#last = last;
    const kept = new Map(users.map((each) => [each.name, each.number]));
    for (const user of this.all) {
      if (user === this.default || kept.get(user.name) === user.number) continue;
      this.#remove(user);
      this.watcher?.removed(user);
    }
    if (!kept.has(DEFAULT_USER)) this.#unsetDefault();
    for (const { name, number, rules } of users) {
      const state = new UserState();
      applyRules(state, splitRules(rules));
      if (this.find(name) === undefined) this.#add(new User(name, number, state));
      else this.#put(name, state);
    }
  }

  get digestText(): string {
    const { record } = this;
    return record === undefined
      ? ''
      : `users=${record.last};${record.users.map(({ name, number, rules }) => `${name},${number},${rules};`).join('')}`;
  }
}

function recoded({ last, users }: UsersRecord, from: 'latin1' | 'base64', to: 'latin1' | 'base64'): UsersRecord {
  const recode = (text: string): string => Buffer.from(text, from).toString(to);
  return {
    last,
    users: users.map(({ name, number, rules }) => ({ name: recode(name), number, rules: recode(rules) })),
  };
}

const isUser = ({ name, number, rules }: UsersRecord['users'][number]): boolean =>
  typeof name === 'string' && Number.isSafeInteger(number) && typeof rules === 'string';

export const splitRules = (text: string): string[] => text.split(/[ \t\r\n]+/).filter((rule) => rule !== '');
