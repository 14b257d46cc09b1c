// User: its passwords and selectors. Machine state that rules change (ACL SETUSER). All text is latin1.
import { KiB } from '../../base/limits.ts';
import { sha256Hex } from '../../base/sha.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import { globMatchText } from '../common/glob.ts';
import type { CommandDeclaration, Declarations } from '../declaration.ts';
import { CommandNames } from './command-names.ts';
import { type Denial, Rights, type Scope, effectiveRules } from './rights.ts';
import { commandsText, type RuleCheck, RuleError, Selector, selectorText } from './selector.ts';

export const DEFAULT_USER = 'default';
/** Hash that no password has. It guards a node that has lost its requirepass, and must stay on that node. */
export const NO_PASSWORD = '0'.repeat(64);
const HASH = /^[0-9a-f]{64}$/;
/** Limit for a user's rules: every node parses them for each new rule, and checks them for each command. */
export const RULES_BYTES_MAX = 64 * KiB;

export type { Scope };

export const hashOf = (password: string): string => sha256Hex(password);

/** Hashes the UTF-8 bytes of a requirepass. The empty one, which means that none is needed, stays empty. */
export const hashOfRequirepass = (password: string): string =>
  password === '' ? '' : hashOf(Buffer.from(password, 'utf8').toString('latin1'));

export class UserState {
  isOn = false;
  needsNoPassword = false;
  /** Flag about RESTORE payloads, which are always checked here. */
  sanitizing = '';
  /** SHA-256 in hex. */
  passwords: readonly string[] = [];
  /** First the user's own selector, then those in parentheses. */
  selectors: readonly Selector[] = [new Selector()];

  copy(): UserState {
    return Object.assign(new UserState(), this, { selectors: this.selectors.map((selector) => selector.copy()) });
  }

  /** Returns the fault of a rule. */
  set(rule: string, check?: RuleCheck): RuleError | undefined {
    switch (rule.toLowerCase()) {
      case '':
        return undefined;
      case 'on':
      case 'off':
        this.isOn = rule.toLowerCase() === 'on';
        return undefined;
      case 'sanitize-payload':
      case 'skip-sanitize-payload':
        this.sanitizing = rule.toLowerCase();
        return undefined;
      case 'nopass':
      case 'resetpass':
        this.needsNoPassword = rule.toLowerCase() === 'nopass';
        this.passwords = [];
        return undefined;
      case 'clearselectors':
        this.selectors = this.selectors.slice(0, 1);
        return undefined;
      case 'reset':
        Object.assign(this, new UserState(), { sanitizing: 'sanitize-payload' });
        return undefined;
    }
    if (/^[>#<!]/.test(rule)) return this.#changePasswords(rule);
    return rule.startsWith('(') && rule.endsWith(')')
      ? this.#addSelector(rule.slice(1, -1), check)
      : this.selectors[0]!.set(rule, check);
  }

  #changePasswords(rule: string): RuleError | undefined {
    const isPlain = /^[><]/.test(rule);
    const hash = isPlain ? hashOf(rule.slice(1)) : rule.slice(1);
    if (!HASH.test(hash)) return RuleError.hash;
    const isKnown = this.passwords.includes(hash);
    if (/^[<!]/.test(rule)) {
      if (!isKnown) return RuleError.noSuchPassword;
      this.passwords = this.passwords.filter((each) => each !== hash);
      return undefined;
    }
    if (!isKnown) this.passwords = [...this.passwords, hash];
    this.needsNoPassword = false;
    return undefined;
  }

  #addSelector(rules: string, check: RuleCheck | undefined): RuleError | undefined {
    const selector = new Selector();
    for (const rule of rules.split(/[ \t\n\v\f\r]+/)) {
      // A closing parenthesis would end the selector's text.
      const error = rule === '' ? undefined : rule.endsWith(')') ? RuleError.syntax : selector.set(rule, check);
      if (error !== undefined) return error;
    }
    this.selectors = [...this.selectors, selector];
    return undefined;
  }

  /** Allows everything. */
  get isFree(): boolean {
    return this.selectors.some((selector) => selector.isFree);
  }

  /** Returns whether some selector's patterns allow reading the key, whatever its commands are. */
  mayReadKey(key: string): boolean {
    return this.selectors.some(
      ({ hasAllKeys, keys }) => hasAllKeys || keys.some(({ pattern, reads }) => reads && globMatchText(pattern, key)),
    );
  }

  /** Some selector does not allow all databases. */
  get hasDatabaseRules(): boolean {
    return this.selectors.some(({ databases }) => databases !== undefined);
  }

  get flags(): string[] {
    return [this.isOn ? 'on' : 'off', this.needsNoPassword ? 'nopass' : '', this.sanitizing].filter(
      (flag) => flag !== '',
    );
  }

  /** Returns rules that make an equal user. */
  text(commandsOf?: (selector: Selector) => readonly string[]): string {
    return [...this.flags, ...this.passwords.map((hash) => `#${hash}`), this.rightsText(commandsOf)].join(' ');
  }

  /** Returns the rules about commands, keys, channels and databases. */
  rightsText(commandsOf = ({ commands }: Selector): readonly string[] => commands): string {
    const [own, ...others] = this.selectors.map((selector) =>
      selectorText(selector, commandsText(commandsOf(selector))),
    );
    return [own!, ...others.map((each) => `(${each})`)].join(' ');
  }
}

/** Connections keep this object while its state changes. */
export class User {
  readonly name: string;
  /** Number in the log's records. */
  readonly number: number;
  #state: UserState;
  #rights: Rights | undefined;
  #rulesBytes: number | undefined;
  /** Copy of state.isFree, for the check of each command. */
  isFree: boolean;

  constructor(name: string, number: number, state: UserState) {
    this.name = name;
    this.number = number;
    this.#state = state;
    this.isFree = state.isFree;
  }

  get state(): UserState {
    return this.#state;
  }

  set state(state: UserState) {
    this.#state = state;
    this.isFree = state.isFree;
    this.#rights = undefined;
    this.#rulesBytes = undefined;
  }

  get rulesBytes(): number {
    return (this.#rulesBytes ??= this.#state.text().length);
  }

  /** Returns the rights under `old`, the behaviours of the checked record. */
  rights(table: Declarations, old: Old): Rights {
    const names = CommandNames.of(table, old);
    if (this.#rights?.names !== names) this.#rights = new Rights(table, this.#state.selectors, names);
    return this.#rights;
  }

  denial(table: Declarations, spec: CommandDeclaration, args: Args, scope: Scope): Denial | undefined {
    if (this.isFree) return undefined;
    const { old } = scope;
    const rights = this.rights(table, old);
    return rights.denial(spec, args, scope) ?? (old.importKeyIsUnguarded ? undefined : rights.importDenial(spec, args));
  }

  /** Takes the same time whichever digits differ. `password` is latin1. */
  accepts(password: string): boolean {
    const { isOn, needsNoPassword, passwords } = this.#state;
    if (!isOn || needsNoPassword) return isOn;
    const given = hashOf(password);
    let isRight = false;
    for (const hash of passwords) {
      let difference = 0;
      for (let i = 0; i < hash.length; i++) difference |= hash.charCodeAt(i) ^ given.charCodeAt(i);
      isRight ||= difference === 0;
    }
    return isRight;
  }

  /** Returns the line of an aclfile. */
  line(table: Declarations): string {
    return `user ${this.name} ${this.#state.text((selector) => effectiveRules(selector, table))}`;
  }
}

/** Owner of a deleted user's records, without rights. */
export const NOBODY = new User('', -1, new UserState());

/** Joins selectors that are spread over several rules. Returns the rule with an unmatched parenthesis, if any. */
export function joinedRules(rules: readonly string[]): string[] | string {
  const joined: string[] = [];
  let open: string | undefined;
  let first = '';
  for (const rule of rules) {
    if (open === undefined && rule.startsWith('(') && !rule.endsWith(')')) {
      open = first = rule;
    } else if (open === undefined) {
      joined.push(rule);
    } else {
      open += ` ${rule}`;
      if (!rule.endsWith(')')) continue;
      joined.push(open);
      open = undefined;
    }
  }
  return open === undefined ? joined : first;
}

/** Returns ACL SETUSER's error text for the first faulty rule. */
export function applyRules(
  state: UserState,
  rules: readonly string[],
  check?: RuleCheck,
): { readonly text: string; readonly fault: RuleError } | undefined {
  const tooLong = { text: `ERR ${RuleError.tooLong}`, fault: RuleError.tooLong };
  if (rules.reduce((sum, { length }) => sum + length + 1, -1) > RULES_BYTES_MAX) return tooLong;
  const joined = joinedRules(rules);
  if (typeof joined === 'string')
    return { text: `ERR Unmatched parenthesis in acl selector starting at '${joined}'.`, fault: RuleError.syntax };
  for (const rule of joined) {
    const error = state.set(rule, check);
    // The error text must not repeat a password.
    if (error !== undefined)
      return {
        text: `ERR Error in ACL SETUSER modifier '${/^[><]/.test(rule) ? `${rule[0]}***` : rule}': ${error}`,
        fault: error,
      };
  }
  return state.text().length > RULES_BYTES_MAX ? tooLong : undefined;
}
