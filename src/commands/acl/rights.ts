// Rights of a user as this build understands the rules.
//
// A command that does the work of others (`actsAs`) needs the right to its own name, and besides:
// - no rule may have taken one of the others away by name: `-del` also forbids MEMCACHED REMOVE;
// - the user must be allowed those that destroy data (@write and @dangerous): MEMCACHED FLUSH needs FLUSHDB.
// So `+memcached` alone still serves a cache, and gives no way to empty it.
import { must } from '../../base/assert.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import { globMatchText } from '../common/glob.ts';
import type { CommandDeclaration, Declarations } from '../declaration.ts';
import { keyFlagsIn, pushKeyPositions } from '../key-positions.ts';
import { IMPORT_KEY } from '../keys/import-key.ts';
import { namesAbsent } from './absent-names.ts';
import { hasJoinedLater } from './categories.ts';
import { CommandNames } from './command-names.ts';
import { type DatabaseScope, forbiddenDatabaseAt } from './databases.ts';
import type { Selector } from './selector.ts';

/** Circumstances in which a command is checked. */
export interface Scope extends DatabaseScope {
  /** Behaviours of the checked record. */
  readonly old: Old;
  /** Refusals are worded as in Redis 8.8. */
  readonly hasRedis8Forms: boolean;
}

/** Reasons that Redis prefers to report come last. */
const REASONS = ['database', 'command', 'key', 'channel'] as const;
export type DenialReason = (typeof REASONS)[number];

export interface Denial {
  readonly reason: DenialReason;
  /** Argument position of the key, channel or database. */
  readonly position: number;
  /** Full name of the forbidden command, if it is one that the checked command acts as. */
  readonly command?: string;
}

export type Access = 'reads' | 'writes';

export class CommandRights {
  readonly #names: CommandNames;
  readonly #allowed = new Set<string>();
  /** Commands that a rule has taken away by name, and none has given back. */
  readonly withheld = new Set<string>();
  /** First arguments that allow an otherwise forbidden command (SELECT|0). */
  readonly #firstArguments = new Map<string, Set<string>>();

  constructor(names: CommandNames) {
    this.#names = names;
  }

  /** Returns false if the rule changes nothing, as for a command unknown to this build. */
  take(rule: string): boolean {
    const names = this.#names;
    const isAllowed = rule.startsWith('+');
    const name = rule.slice(1);
    if (name === '@all') return this.#change(names.all, isAllowed);
    if (name.startsWith('@'))
      return this.#change(
        (names.inCategory(name.slice(1)) ?? [])
          .filter((each) => isAllowed || !hasJoinedLater(each, name.slice(1)))
          .flatMap((each) => names.under(each)),
        isAllowed,
      );
    if (names.has(name)) {
      if (!isAllowed) for (const each of names.under(name)) this.withheld.add(each);
      return this.#change(names.under(name), isAllowed);
    }
    const [command = '', argument = ''] = name.split('|');
    if (!isAllowed || !names.has(command) || names.isContainer(command) || this.#allowed.has(command)) return false;
    this.#firstArguments.set(command, (this.#firstArguments.get(command) ?? new Set()).add(argument));
    return true;
  }

  #change(commands: readonly string[], isAllowed: boolean): boolean {
    let hasChanged = false;
    for (const name of commands) {
      hasChanged = this.#firstArguments.delete(name) || this.#allowed.has(name) !== isAllowed || hasChanged;
      if (isAllowed) {
        this.#allowed.add(name);
        this.withheld.delete(name);
      } else this.#allowed.delete(name);
    }
    return hasChanged;
  }

  has(name: string): boolean {
    return this.#allowed.has(name);
  }

  /** Returns whether the command is allowed with this first argument, in lower case. */
  allowsFirst(name: string, argument: string): boolean {
    return this.#allowed.has(name) || this.#firstArguments.get(name)?.has(argument) === true;
  }

  allows(name: string, args: Args): boolean {
    if (this.#allowed.has(name)) return true;
    const firstArguments = this.#firstArguments.get(name);
    return firstArguments !== undefined && args.count > 1 && firstArguments.has(args.latin1(1).toLowerCase());
  }
}

/** Returns the rules that have an effect, for ACL SAVE and the old forms of ACL LIST and ACL GETUSER. */
export function effectiveRules({ commands }: Selector, table: Declarations): readonly string[] {
  // In `+@json -@write` the second rule changes nothing yet, but must be there once the first does.
  if (commands.some(namesAbsent)) return commands;
  const names = CommandNames.of(table);
  const rights = new CommandRights(names);
  const changes = commands.map((rule) => rights.take(rule));
  // `+memcached -del` takes away a command that the user never had, and still forbids something.
  const actedAs = new Set(
    names.acting.flatMap(({ name, others }) =>
      rights.has(name) ? others.filter((one) => rights.withheld.has(one)) : [],
    ),
  );
  const withholds = (rule: string): boolean =>
    rule.startsWith('-') && names.under(rule.slice(1)).some((name) => actedAs.has(name));
  return commands.filter((rule, i) => changes[i] === true || withholds(rule));
}

function destroysData(spec: CommandDeclaration): boolean {
  return spec.flags.includes('write') && spec.categories.includes('dangerous');
}

interface KeyUse {
  readonly position: number;
  readonly key: string;
  readonly reads: boolean;
  readonly writes: boolean;
}

const IMPORT_KEY_UPPER = IMPORT_KEY.toUpperCase();
const IMPORTED = 'holdfast|imported';
const WRITING: readonly string[] = ['insert', 'delete', 'update'];

function keyUses(spec: CommandDeclaration, args: Args): KeyUse[] {
  const uses: KeyUse[] = [];
  let ordinal = 0;
  pushKeyPositions(spec, args, (position) => {
    const flags = keyFlagsIn(spec, args, ordinal);
    ordinal++;
    if (flags.includes('not_key')) return;
    uses.push({
      position,
      key: args.latin1(position),
      reads: flags.includes('access'),
      writes: WRITING.some((flag) => flags.includes(flag)),
    });
  });
  return uses;
}

const CHANNELS: Readonly<Record<string, { readonly isOne: boolean; readonly isPattern: boolean }>> = {
  publish: { isOne: true, isPattern: false },
  spublish: { isOne: true, isPattern: false },
  subscribe: { isOne: false, isPattern: false },
  ssubscribe: { isOne: false, isPattern: false },
  psubscribe: { isOne: false, isPattern: true },
};

/** A pattern to subscribe to must equal an allowed one. */
export function allowsChannel(patterns: readonly string[], channel: string, isPattern: boolean): boolean {
  return patterns.some((pattern) => (isPattern ? pattern === channel : globMatchText(pattern, channel)));
}

export class Rights {
  readonly #table: Declarations;
  readonly names: CommandNames;
  readonly #selectors: readonly { readonly selector: Selector; readonly commands: CommandRights }[];

  constructor(table: Declarations, selectors: readonly Selector[], names: CommandNames) {
    this.#table = table;
    this.names = names;
    this.#selectors = selectors.map((selector) => {
      const commands = new CommandRights(names);
      for (const rule of selector.commands) commands.take(rule);
      return { selector, commands };
    });
  }

  /** Returns why the user may not run this command. One selector must allow all of it. */
  denial(spec: CommandDeclaration, args: Args, scope: Scope): Denial | undefined {
    const found: Denial[] = [];
    let uses: readonly KeyUse[] | undefined;
    for (const { selector, commands } of this.#selectors) {
      const position = selector.databases && forbiddenDatabaseAt(selector.databases, spec, args, scope);
      if (position !== undefined) {
        found.push({ reason: 'database', position });
        continue;
      }
      const isAllowed = spec.flags.includes('no_auth') || commands.allows(this.#table.fullName(spec), args);
      if (isAllowed && !selector.hasAllKeys) uses ??= keyUses(spec, args);
      const denial = isAllowed
        ? (this.#actingDenial(selector, commands, spec, args, scope) ??
          keyDenial(selector, uses ?? []) ??
          channelDenial(selector, spec, args))
        : { reason: 'command' as const, position: 0 };
      if (denial === undefined) return undefined;
      found.push(denial);
    }
    const rank = ({ reason, position }: Denial): number => REASONS.indexOf(reason) * 2 ** 32 + position;
    return found.reduce((worst, next) => (rank(next) > rank(worst) ? next : worst));
  }

  /** Judges the commands that `spec` acts as. */
  #actingDenial(
    { databases }: Selector,
    commands: CommandRights,
    { actsAs }: CommandDeclaration,
    args: Args,
    scope: Scope,
  ): Denial | undefined {
    if (actsAs === undefined || scope.old.rulesIgnoreActsAs) return undefined;
    for (const command in actsAs) {
      if ((databases === undefined && commands.has(command)) || !actsAs[command]!(args)) continue;
      const other = must(this.#table.lookupName(command), () => `'${command}' of actsAs is a command`);
      const isNeeded = destroysData(other);
      if (isNeeded ? !commands.has(command) : commands.withheld.has(command))
        return { reason: 'command', position: 0, command };
      if (isNeeded && databases !== undefined && forbiddenDatabaseAt(databases, other, args, scope) !== undefined)
        return { reason: 'database', position: 0 };
    }
    return undefined;
  }

  /** Returns the selectors that allow a subcommand, given by its full name. */
  selectorsAllowing(name: string): Selector[] {
    return this.#selectors.filter(({ commands }) => commands.has(name)).map(({ selector }) => selector);
  }

  /** Denies writes to IMPORT_KEY without the right to import, since nothing expires while that key exists. */
  importDenial(spec: CommandDeclaration, args: Args): Denial | undefined {
    if (!spec.flags.includes('write') || !namesImport(args)) return undefined;
    const use = keyUses(spec, args).find(({ key, writes }) => writes && key === IMPORT_KEY);
    if (use === undefined || this.#selectors.some(({ commands }) => commands.allows(IMPORTED, args))) return undefined;
    return { reason: 'key', position: use.position };
  }

  /** Returns whether one selector allows the command, and to read or write all keys of the database with these prefixes. */
  mayUsePrefixes(
    spec: CommandDeclaration,
    args: Args,
    scope: Scope,
    prefixes: readonly string[],
    access: Access,
  ): boolean {
    return this.#selectors.some(({ selector, commands }) => {
      if (selector.databases?.has(scope.db) === false || !commands.allows(this.#table.fullName(spec), args))
        return false;
      if (this.#actingDenial(selector, commands, spec, args, scope) !== undefined) return false;
      // A pattern that ends in a star and matches the prefix also matches all that follows.
      const open = selector.keys.filter((key) => key[access] && endsInStar(key.pattern));
      const isCovered = (prefix: string): boolean =>
        open.some(({ pattern }) => globMatchText(pattern, prefix) || pattern === '*');
      return selector.hasAllKeys || prefixes.every(isCovered);
    });
  }

  /** Returns whether the user may run the command and read every key, as SORT's BY and GET do. */
  mayReadAll(spec: CommandDeclaration, args: Args, scope: Scope): boolean {
    return this.#selectors.some((each) => {
      const { hasAllKeys, keys } = each.selector;
      const readsAll = hasAllKeys || keys.some(({ pattern, reads }) => reads && pattern === '*');
      return readsAll && new Rights(this.#table, [each.selector], this.names).denial(spec, args, scope) === undefined;
    });
  }
}

/** Returns whether the pattern's last character is a wildcard: not escaped, and not in a class that was left open. */
function endsInStar(pattern: string): boolean {
  let [isStar, isInClass] = [false, false];
  for (let i = 0; i < pattern.length; i++) {
    const c = pattern[i];
    isStar = c === '*' && !isInClass;
    if (c === '\\') i++;
    else if (c === '[' || c === ']') isInClass = c === '[';
  }
  return isStar;
}

function namesImport(args: Args): boolean {
  for (let i = 1; i < args.count; i++) if (args.is(i, IMPORT_KEY_UPPER)) return true;
  return false;
}

function keyDenial({ hasAllKeys, keys }: Selector, uses: readonly KeyUse[]): Denial | undefined {
  if (hasAllKeys) return undefined;
  const denied = uses.find(
    (use) =>
      !keys.some(
        ({ pattern, reads, writes }) =>
          (reads || !use.reads) && (writes || !use.writes) && globMatchText(pattern, use.key),
      ),
  );
  return denied && { reason: 'key', position: denied.position };
}

function channelDenial(
  { hasAllChannels, channels }: Selector,
  { name, group }: CommandDeclaration,
  args: Args,
): Denial | undefined {
  if (hasAllChannels || group !== 'pubsub' || !Object.hasOwn(CHANNELS, name)) return undefined;
  const { isOne, isPattern } = CHANNELS[name]!;
  for (let position = 1; position < (isOne ? 2 : args.count); position++) {
    if (!allowsChannel(channels, args.latin1(position), isPattern)) return { reason: 'channel', position };
  }
  return undefined;
}
