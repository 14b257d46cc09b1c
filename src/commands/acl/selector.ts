// Allowed commands, keys, channels and databases. A user has one selector, and more in parentheses. As machine state it
// must follow from the rules' texts alone, since two nodes may run builds with different commands. All text is latin1.
import { type Old, TODAY } from '../../old/old.ts';
import { ABSENT_CATEGORIES, ABSENT_COMMANDS, ABSENT_CONTAINERS } from './absent-names.ts';
import type { CommandNames } from './command-names.ts';
import { parseDatabases } from './databases.ts';

export interface KeyPattern {
  readonly pattern: string;
  readonly reads: boolean;
  readonly writes: boolean;
}

export const RuleError = {
  unknown: 'Unknown command or category name in ACL',
  syntax: 'Syntax error',
  keysBehindAll:
    "Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid and does not have any effect. Try 'resetkeys' to start with an empty list of patterns",
  channelsBehindAll:
    "Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid and does not have any effect. Try 'resetchannels' to start with an empty list of channels",
  noSuchPassword: 'The password you are trying to remove from the user does not exist',
  hash: 'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters',
  argumentOfSubcommand: 'Allowing first-arg of a subcommand is not supported',
  databaseRange: 'The provided database ID is out of range',
  tooLong: 'The rules of a user may have 64 KiB',
} as const;
export type RuleError = (typeof RuleError)[keyof typeof RuleError];

export interface RuleCheck {
  /** Given only by checks before the log, to refuse unknown commands. */
  readonly names?: CommandNames;
  /** Behaviours of the record that has the rules; by default today's. */
  readonly old?: Old;
}

const ALL_COMMANDS = '+@all';

export const hasSpaces = (text: string): boolean => /[ \t\n\v\f\r\0]/.test(text);

export class Selector {
  hasAllKeys = false;
  keys: readonly KeyPattern[] = [];
  hasAllChannels = false;
  channels: readonly string[] = [];
  /** Undefined: all databases. */
  databases: ReadonlySet<number> | undefined = undefined;
  /** Rules such as "+get" and "-@dangerous" in order, without overruled ones. `+@all` can only be the first. */
  commands: readonly string[] = [];

  copy(): Selector {
    return Object.assign(new Selector(), this);
  }

  /** Allows everything. */
  get isFree(): boolean {
    return (
      this.hasAllKeys &&
      this.hasAllChannels &&
      this.databases === undefined &&
      this.commands.length === 1 &&
      this.mayFuture
    );
  }

  /** Allows commands of later releases. */
  get mayFuture(): boolean {
    return this.commands[0] === ALL_COMMANDS;
  }

  /** Returns the fault of a rule. */
  set(rule: string, { names, old = TODAY }: RuleCheck = {}): RuleError | undefined {
    const lower = rule.toLowerCase();
    switch (lower) {
      case 'allkeys':
      case '~*':
      case 'resetkeys':
        this.hasAllKeys = lower !== 'resetkeys';
        this.keys = [];
        return undefined;
      case 'allchannels':
      case '&*':
      case 'resetchannels':
        this.hasAllChannels = lower !== 'resetchannels';
        this.channels = [];
        return undefined;
      case 'allcommands':
      case ALL_COMMANDS:
        this.commands = [ALL_COMMANDS];
        return undefined;
      case 'nocommands':
      case '-@all':
        this.commands = [];
        return undefined;
    }
    if (/^[~%]/.test(rule)) return this.#addKeys(rule);
    if (rule.startsWith('&')) return this.#addChannels(rule.slice(1));
    if (/^[+-]/.test(rule)) return this.#changeCommands(lower, names);
    return old.noDatabaseRules ? RuleError.syntax : this.#setDatabases(lower);
  }

  #setDatabases(rule: string): RuleError | undefined {
    if (rule === 'alldbs' || rule === 'resetdbs') {
      this.databases = rule === 'alldbs' ? undefined : new Set();
      return undefined;
    }
    const parsed = rule.startsWith('db=') ? parseDatabases(rule.slice(3)) : 'syntax';
    if (typeof parsed === 'string') return RuleError[parsed];
    this.databases = parsed;
    return undefined;
  }

  #addKeys(rule: string): RuleError | undefined {
    if (this.hasAllKeys) return RuleError.keysBehindAll;
    const [, access = '', pattern = ''] = /^(?:~|%(r|w|rw|wr)~)([^]*)$/i.exec(rule) ?? [undefined, undefined, ' '];
    if (hasSpaces(pattern)) return RuleError.syntax;
    const allows = (letter: string): boolean => access === '' || access.toLowerCase().includes(letter);
    const before = this.keys.find((each) => each.pattern === pattern);
    const added = {
      pattern,
      reads: allows('r') || before?.reads === true,
      writes: allows('w') || before?.writes === true,
    };
    this.keys =
      before === undefined ? [...this.keys, added] : this.keys.map((each) => (each === before ? added : each));
    return undefined;
  }

  #addChannels(pattern: string): RuleError | undefined {
    if (this.hasAllChannels) return RuleError.channelsBehindAll;
    if (hasSpaces(pattern)) return RuleError.syntax;
    if (!this.channels.includes(pattern)) this.channels = [...this.channels, pattern];
    return undefined;
  }

  #changeCommands(rule: string, names: CommandNames | undefined): RuleError | undefined {
    const name = rule.slice(1);
    const error = hasSpaces(name) ? RuleError.unknown : names && nameError(rule, names);
    if (error !== undefined) return error;
    const isOverruled = (earlier: string): boolean => earlier.slice(1) === name || earlier.startsWith(`${name}|`, 1);
    this.commands = [...this.commands.filter((earlier) => !isOverruled(earlier)), rule];
    return undefined;
  }
}

function nameError(rule: string, names: CommandNames): RuleError | undefined {
  const name = rule.slice(1);
  if (name.startsWith('@')) {
    const category = name.slice(1);
    return names.inCategory(category) !== undefined || ABSENT_CATEGORIES.includes(category)
      ? undefined
      : RuleError.unknown;
  }
  const isKnown = (command: string): boolean => names.has(command) || ABSENT_COMMANDS.has(command);
  const bar = name.lastIndexOf('|');
  if (rule.startsWith('-') || bar === -1) return isKnown(name) ? undefined : RuleError.unknown;
  const command = name.slice(0, bar);
  if (!isKnown(command)) return RuleError.unknown;
  if (command.includes('|')) return RuleError.argumentOfSubcommand;
  if (bar === name.length - 1) return RuleError.syntax;
  return (names.isContainer(command) || ABSENT_CONTAINERS.has(command)) && !isKnown(name)
    ? RuleError.unknown
    : undefined;
}

/** Returns rules that make an equal selector. */
export function selectorText(selector: Selector, commands: string = commandsText(selector.commands)): string {
  return [
    ...(selector.hasAllKeys ? ['~*'] : selector.keys.map(exactKeyRule)),
    ...(selector.hasAllChannels ? ['&*'] : ['resetchannels', ...channelRules(selector)]),
    ...(selector.databases === undefined ? [] : [databaseRule(selector) || 'resetdbs']),
    commands,
  ].join(' ');
}

export function commandsText(rules: readonly string[]): string {
  return (rules[0] === ALL_COMMANDS ? rules : ['-@all', ...rules]).join(' ');
}

const keyRule = ({ pattern, reads, writes }: KeyPattern): string =>
  `${reads && writes ? '' : reads ? '%R' : '%W'}~${pattern}`;
/** Writes ~* as %RW~*, the only form that allows other patterns beside it. */
const exactKeyRule = (key: KeyPattern): string => (keyRule(key) === '~*' ? '%RW~*' : keyRule(key));
export const keyRules = ({ hasAllKeys, keys }: Selector): string[] => (hasAllKeys ? ['~*'] : keys.map(keyRule));
/** Returns '' if no database is allowed. */
export const databaseRule = ({ databases }: Selector): string =>
  databases === undefined ? 'alldbs' : databases.size === 0 ? '' : `db=${[...databases].join(',')}`;
export const channelRules = ({ hasAllChannels, channels }: Selector): string[] =>
  hasAllChannels ? ['&*'] : channels.map((pattern) => `&${pattern}`);
