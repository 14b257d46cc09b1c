// Decides which users a restored cluster has, from those of the restored moment and those at the end of the history.
// A change in between may be an operator's revocation or an intruder's way back in, and the log does not tell which.
//
// What must hold:
// - No login or right works that did not work at the end.
// - None works that did not work at the moment, except a password that the operator knows.
// - No user has a password that was set after the moment, with the same exception. That holds for a user that is off too.
// - A change that only another shard has logged counts too, since a restored shard takes logins before it meets the others.
// - Shards agree on the result: of two versions of a user, the one that rests on the later change wins.
import { OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { CommandNames } from '../../commands/acl/command-names.ts';
import { applyRules, DEFAULT_USER, UserState } from '../../commands/acl/user.ts';
import { splitRules, Users } from '../../commands/acl/users.ts';
import { SEED_MS, type Stamp } from '../../commands/stamps.ts';
import type { Machine } from '../../engine/machine/machine.ts';
import { commonSelectors } from './common-rights.ts';

/** Passwords that the operator has given the restore, as hashes. */
export interface KnownLogins {
  /** The nodes' requirepass; '': they have none; undefined: no configuration was given. */
  readonly requirepass: string | undefined;
  readonly others: readonly string[];
}

export interface UsersWish {
  /** True if the users are to be exactly those of the restored moment. */
  readonly hasUsersOfMoment: boolean;
  readonly logins: KnownLogins;
  /** Formats a log time for people. */
  readonly timeText: (ms: number) => string;
}

/** User that has changed since the restored moment. */
export interface RestoredUser {
  readonly name: string;
  /** Undefined: the user is deleted, or the default user is left to requirepass. */
  readonly rules: string | undefined;
  /** Undefined: the stamp of the moment stays. */
  readonly stamp: Stamp | undefined;
}

type State = Pick<Machine, 'stamps' | 'users'>;

/** Returns undefined for a user that no rule has set. */
const setState = (users: Users, name: string): UserState | undefined =>
  name === DEFAULT_USER && !users.isDefaultSet ? undefined : users.find(name)?.state;

export interface LaterStates {
  /** States at the end of the restored cluster, and then of each successor. */
  readonly ends: readonly State[];
  /** States at the end of the other shards and of their successors. */
  readonly shards: readonly State[];
}

const changedMsOf = ({ stamps }: State, name: string): number => stamps.find('user', name)?.timeMs ?? 0;

/** Returns the shard with the user's latest change, if the `own` states lack it. Other shards may be far behind. */
function shardAhead(name: string, own: readonly State[], shards: readonly State[]): State | undefined {
  const knownMs = own.reduce((most, state) => Math.max(most, changedMsOf(state, name)), SEED_MS);
  return shards
    .filter((shard) => changedMsOf(shard, name) > knownMs)
    .sort((a, b) => changedMsOf(b, name) - changedMsOf(a, name))[0];
}

/** Returns the users that differ from the moment's, and lists them. */
export function restoredUsers(
  moment: Machine,
  { ends, shards }: LaterStates,
  { hasUsersOfMoment, logins, timeText }: UsersWish,
  logger: Logger,
): RestoredUser[] {
  const narrowing = new Narrowing(moment, logins);
  const names = [moment, ...ends, ...shards].flatMap(({ stamps, users }) => [
    ...users.setNames,
    ...[...stamps].flatMap(({ kind, name }) => (kind === 'user' ? name : [])),
  ]);
  const restored: RestoredUser[] = [];
  for (const name of [...new Set(names)].sort()) {
    const ahead = shardAhead(name, [moment, ...ends], shards);
    const states = ahead === undefined ? ends : [...ends, ahead];
    const [before, own] = [setState(moment.users, name), moment.stamps.find('user', name)];
    const versions = states.map((state, i) =>
      name === DEFAULT_USER ? narrowing.defaultOf(state, states.slice(0, i)) : setState(state.users, name),
    );
    const stamp = states
      .flatMap(({ stamps }) => stamps.find('user', name) ?? [])
      .filter(({ timeMs }) => timeMs > (own?.timeMs ?? 0))
      .sort((a, b) => b.timeMs - a.timeMs)[0];
    const changed = versions.filter((version) => version?.text() !== before?.text());
    if (changed.length === 0 && stamp === undefined) continue;
    const result = hasUsersOfMoment ? before : versions.reduce((so, next) => narrowing.of(name, so, next), before);
    const [was, later, now] = [before, changed.at(-1) ?? versions.at(-1), result].map((one) =>
      narrowing.inForce(name, one),
    );
    logger.warn(
      {
        user: Buffer.from(name, 'latin1').toString(),
        change: changeText(was, later),
        ...(stamp !== undefined && stamp.timeMs > SEED_MS && { time: timeText(stamp.timeMs) }),
        restored: resultText(was, now),
      },
      'a user has changed since the restored moment',
    );
    if (hasUsersOfMoment) continue;
    const hadLogin = (): boolean => versions.some((version) => hasLogin(narrowing.inForce(name, version)!));
    if (name === DEFAULT_USER && now!.isOn && !hasLogin(now!) && hadLogin())
      logger.warn(
        {},
        "the user default gets no password: its old one is revoked, and its new one may be an intruder's. A requirepass that has changed since a node's last start gives it one, so change that and restart a node if none has. Or run holdfast rescue",
      );
    const rules = result?.text();
    // A running shard, which a restored one may join, must keep the version from which this one is narrowed. A
    // shard that had the change must keep its result too, since this one may have missed earlier changes as well.
    const isNarrowed = rules !== versions.at(-1)?.text() && stamp !== undefined;
    const timeMs = isNarrowed
      ? Math.max(stamp.timeMs - (ahead === undefined ? 1 : 2), (own?.timeMs ?? 0) + 1)
      : stamp?.timeMs;
    restored.push({ name, rules, stamp: stamp && { ...stamp, timeMs: timeMs!, isDeleted: rules === undefined } });
  }
  return restored;
}

/** Puts the result of `restoredUsers` into the machine of the moment. */
export function putUsers({ stamps, users }: Machine, restored: readonly RestoredUser[]): void {
  // Deletions go first, since the number of users is limited.
  for (const { name, rules, stamp } of restored.toSorted(
    (a, b) => Number(a.rules !== undefined) - Number(b.rules !== undefined),
  )) {
    const error = users.take(name, rules === undefined ? undefined : splitRules(rules));
    if (error !== undefined) throw new OperationalError('SNAPSHOT', `the user ${name} cannot be restored: ${error}`);
    if (stamp !== undefined) stamps.put(stamp);
    // Otherwise the nodes' files would give the cluster its first users, with the deleted ones.
    users.isSet = true;
  }
}

/** Returns the field by which a new cluster's nodes distrust their own requirepass before they have loaded the users. */
export const defaultGuardOf = ({ users }: Machine): { readonly guardsDefault?: true } =>
  users.isDefaultSet && !users.default.accepts('') ? { guardsDefault: true } : {};

class Narrowing {
  readonly #names: CommandNames;
  readonly #known: ReadonlySet<string | undefined>;
  /** Default user that no rule has set. Its password is unknown without a configuration, and then counts as none. */
  readonly #unsetDefault: UserState;

  constructor({ table }: Machine, { requirepass, others }: KnownLogins) {
    this.#names = CommandNames.of(table);
    this.#known = new Set([requirepass, ...others]);
    this.#unsetDefault = new Users().default.state;
    this.#unsetDefault.needsNoPassword = requirepass === '';
    this.#unsetDefault.passwords = requirepass ? [requirepass] : [];
  }

  /** Returns the state that logins are judged by. */
  inForce(name: string, state: UserState | undefined): UserState | undefined {
    return state ?? (name === DEFAULT_USER ? this.#unsetDefault : undefined);
  }

  /**
   * Returns the default user of a cluster. If it is still as a restore has made it from an earlier cluster's, it gets back
   * the known passwords which that restore has dropped: nobody has revoked them.
   */
  defaultOf(state: State, earlier: readonly State[]): UserState | undefined {
    const changedMs = ({ stamps }: State): number => stamps.find('user', DEFAULT_USER)?.timeMs ?? NaN;
    // A restore keeps the time of a user's last change, or takes up to two milliseconds off it.
    const source = earlier.find((one) => [0, 1, 2].includes(changedMs(one) - changedMs(state)));
    const own = setState(state.users, DEFAULT_USER);
    if (own === undefined || source === undefined) return own;
    const { passwords } = setState(source.users, DEFAULT_USER) ?? this.#unsetDefault;
    const known = passwords.filter((hash) => this.#known.has(hash));
    return Object.assign(own.copy(), { passwords: [...new Set([...own.passwords, ...known])] });
  }

  /** Returns what an earlier and a later version of a user both allow. */
  of(name: string, earlier: UserState | undefined, later: UserState | undefined): UserState | undefined {
    if (earlier?.text() === later?.text()) return earlier;
    const [a, b] = [this.inForce(name, earlier), this.inForce(name, later)];
    if (b === undefined) return undefined;
    const state = b.copy();
    state.needsNoPassword &&= a?.needsNoPassword === true;
    state.passwords = b.passwords.filter((hash) => a?.passwords.includes(hash) === true || this.#known.has(hash));
    if (a === undefined) return storable(Object.assign(state, { isOn: false }));
    state.isOn &&= a.isOn;
    if (b.needsNoPassword) state.passwords = a.passwords;
    // The operator turns such a user on, as a new one. The default user stays on, since the nodes' own processes and a
    // new requirepass need that.
    if (name !== DEFAULT_USER && hasLogin(a) && hasLogin(b) && !hasLogin(state)) state.isOn = false;
    state.selectors = commonSelectors(a.selectors, b.selectors, this.#names);
    return storable(state);
  }
}

/** Takes rights away until the user's rules can be read back. They may be too long, and must not end the restore. */
function storable(state: UserState): UserState {
  const ownRights = Object.assign(state.copy(), { selectors: state.selectors.slice(0, 1) });
  const isStorable = (one: UserState): boolean => applyRules(new UserState(), splitRules(one.text())) === undefined;
  return [state, ownRights].find(isStorable) ?? new UserState();
}

const hasLogin = ({ needsNoPassword, passwords }: UserState): boolean => needsNoPassword || passwords.length > 0;

/** Names the differences between two versions of a user, and shows no password's hash. */
function differences(before: UserState, after: UserState): string[] {
  const count = (from: UserState, other: UserState, verb: string): string | false => {
    const { length } = from.passwords.filter((hash) => !other.passwords.includes(hash));
    return length > 0 && `${length} ${length === 1 ? 'password' : 'passwords'} ${verb}`;
  };
  return [
    before.isOn !== after.isOn && (after.isOn ? 'on' : 'off'),
    before.needsNoPassword !== after.needsNoPassword && (after.needsNoPassword ? 'nopass' : 'nopass removed'),
    count(before, after, 'removed'),
    count(after, before, 'added'),
    before.rightsText() !== after.rightsText() && `rights now ${after.rightsText()}`,
  ].filter((text) => text !== false);
}

function changeText(before: UserState | undefined, after: UserState | undefined): string {
  if (before === undefined) return after === undefined ? 'created and deleted' : 'created';
  return after === undefined ? 'deleted' : differences(before, after).join(', ') || 'set anew, to the same rules';
}

function resultText(before: UserState | undefined, after: UserState | undefined): string {
  if (after === undefined) return 'no';
  if (before === undefined) return `off, with the rights ${after.rightsText()}`;
  return differences(before, after).join(', ') || 'as at the moment';
}
