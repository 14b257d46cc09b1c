// Rights of a user as this build understands the rules.
import type { Args } from '../../resp/args.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { globMatchText } from '../glob.ts';
import { IMPORT_KEY } from '../importing.ts';
import { type CommandTable, keyFlagsOf, pushKeyPositions } from '../table.ts';
import { CommandNames } from './command-names.ts';
import { type DatabaseScope, forbiddenDatabaseAt } from './databases.ts';
import type { Selector } from './selector.ts';

/** Reasons that Redis prefers to report come last. */
const REASONS = ['database', 'command', 'key', 'channel'] as const;
export type DenialReason = (typeof REASONS)[number];

export interface Denial {
  readonly reason: DenialReason;
  /** Argument position of the key, channel or database. */
  readonly position: number;
}

class CommandRights {
  readonly #names: CommandNames;
  readonly #allowed = new Set<string>();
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
        (names.inCategory(name.slice(1)) ?? []).flatMap((each) => names.under(each)),
        isAllowed,
      );
    if (names.has(name)) return this.#change(names.under(name), isAllowed);
    const [command = '', argument = ''] = name.split('|');
    if (!isAllowed || !names.has(command) || names.isContainer(command) || this.#allowed.has(command)) return false;
    this.#firstArguments.set(command, (this.#firstArguments.get(command) ?? new Set()).add(argument));
    return true;
  }

  #change(commands: readonly string[], isAllowed: boolean): boolean {
    let hasChanged = false;
    for (const name of commands) {
      hasChanged = this.#firstArguments.delete(name) || this.#allowed.has(name) !== isAllowed || hasChanged;
      if (isAllowed) this.#allowed.add(name);
      else this.#allowed.delete(name);
    }
    return hasChanged;
  }

  has(name: string): boolean {
    return this.#allowed.has(name);
  }

  allows(name: string, args: Args): boolean {
    if (this.#allowed.has(name)) return true;
    const firstArguments = this.#firstArguments.get(name);
    return firstArguments !== undefined && args.count > 1 && firstArguments.has(args.latin1(1).toLowerCase());
  }
}

/** Returns the rules that have an effect in this build, for ACL LIST and ACL GETUSER. */
export function tellingRules({ commands }: Selector, table: CommandTable): string[] {
  const rights = new CommandRights(CommandNames.of(table));
  return commands.filter((rule) => rights.take(rule));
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
    const flags = spec.keyFlagsFrom?.(args, ordinal) ?? keyFlagsOf(spec, ordinal);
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
  readonly #table: CommandTable;
  readonly names: CommandNames;
  readonly #selectors: readonly { readonly selector: Selector; readonly commands: CommandRights }[];

  constructor(table: CommandTable, selectors: readonly Selector[], names: CommandNames) {
    this.#table = table;
    this.names = names;
    this.#selectors = selectors.map((selector) => {
      const commands = new CommandRights(names);
      for (const rule of selector.commands) commands.take(rule);
      return { selector, commands };
    });
  }

  /** Returns why the user may not run this command. One selector must allow all of it. */
  denial(spec: CommandDeclaration, args: Args, scope: DatabaseScope): Denial | undefined {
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
        ? (keyDenial(selector, uses ?? []) ?? channelDenial(selector, spec, args))
        : { reason: 'command' as const, position: 0 };
      if (denial === undefined) return undefined;
      found.push(denial);
    }
    const rank = ({ reason, position }: Denial): number => REASONS.indexOf(reason) * 2 ** 32 + position;
    return found.reduce((worst, next) => (rank(next) > rank(worst) ? next : worst));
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

  /** Returns whether the user may run the command and read every key, as SORT's BY and GET do. */
  mayReadAll(spec: CommandDeclaration, args: Args, scope: DatabaseScope): boolean {
    return this.#selectors.some((each) => {
      const { hasAllKeys, keys } = each.selector;
      const readsAll = hasAllKeys || keys.some(({ pattern, reads }) => reads && pattern === '*');
      return readsAll && new Rights(this.#table, [each.selector], this.names).denial(spec, args, scope) === undefined;
    });
  }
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
