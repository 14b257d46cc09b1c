// Declares commands. Each file names what its commands share, and then each command:
//
//   const command = family({ group: 'string', categories: ['string'], keys: ONE_KEY });
//   command('append', { usage: 'key value', arity: 3, flags: ['write', 'denyoom', 'fast'], ..., handler });
//
// A field of the command replaces the family's, which replaces the default (see `specOf`).
import type { Args } from '../resp/args.ts';
import type { Users } from './acl/users.ts';
import type { CommandContext } from './context.ts';
import {
  NO_KEYS,
  type CommandClass,
  type CommandDeclaration,
  type CommandFlag,
  type Complete,
  type DataFlags,
  type OutsideLog,
} from './declaration.ts';
import type { ServerApi, SessionApi, SubscriptionQuery } from './api.ts';
import type { NoChangeTest } from './no-change.ts';
import type { Scripting } from './scripting/state.ts';

export { ALL_KEYS, NO_KEYS, ONE_KEY } from './declaration.ts';
export type { CommandClass, CommandFlag, DataFlags, InsideExec, KeyRange } from './declaration.ts';

export type Handler = (context: CommandContext) => void;

/** Form of a command that says how the write inside it runs. That goes into the envelope of the write's record. */
export interface Wrapper {
  /** Number of arguments before the inner command. */
  readonly argCount: number;
  /** Error between MULTI and EXEC, for all inner commands but EXEC. */
  readonly inMultiError: string;
  /** Judges the id, which is the last of those arguments. A wrapper without an id makes its EXEC atomic. */
  readonly idError?: (bytes: Uint8Array, start: number, end: number) => string | undefined;
  /** Returns the error for a command that it does not take, alone or in a transaction. */
  innerError(spec: CommandSpec, fullName: string, args: Args, isQueued: boolean): string | undefined;
}

interface Behaviour {
  readonly handler: Handler;
  /** Command that replaces this one for some arguments, for example one of another class. */
  readonly instead?: { readonly when: (args: Args) => boolean; readonly spec: CommandSpec };
  readonly wraps?: Wrapper;
  /**
   * Returns true only if the handler of this write would change nothing. It may then run outside the log, alone or in a
   * script (src/server/sessions/tries.ts).
   */
  readonly changesNothing?: NoChangeTest;
  /** Returns RunHistory.bits of the script that the command runs; 0 if this run must be logged. */
  readonly historyOf?: (args: Args, scripting: Scripting) => number;
  /**
   * Session command that waits for earlier replies without stalling the connection, so the writes around it share an
   * entry. It may run between two records, and must neither defer its reply nor change the connection.
   */
  readonly inTurn?: boolean;
  /** Returns what the command asks every node about its subscribers. */
  readonly asksNodes?: (args: Args) => SubscriptionQuery;
  /**
   * Returns the arguments (latin1) for the log in place of the client's, which may hold a password; or an error text.
   */
  readonly forLog?: (args: Args, server: ServerApi, users: Users, session: SessionApi) => readonly string[] | string;
}

/** Command with its handler. */
export interface CommandSpec extends CommandDeclaration, Complete<Behaviour> {
  readonly written: CommandSpec | undefined;
  readonly alone: CommandSpec | undefined;
  readonly subcommands: readonly CommandSpec[] | undefined;
}

type Fields = Partial<Omit<CommandSpec, 'name' | 'written'>>;
type WithoutDefault = 'arity' | 'group' | 'since' | 'summary' | 'handler';

/** Fields that show a command to be a write or a read, by itself or by its family. Any other needs `outsideLog`. */
type Placed<Shared> =
  | { readonly outsideLog: OutsideLog }
  | { readonly class: 'write' | 'read' }
  | { readonly class?: never; readonly flags: DataFlags }
  | (Shared extends { readonly class: 'write' | 'read' } ? { readonly class?: never } : never)
  | (Shared extends { readonly flags: DataFlags } ? { readonly class?: never; readonly flags?: never } : never);

/** Returns the function that declares commands with these shared fields. */
export function family<const Shared extends Omit<Fields, 'outsideLog'>>(
  shared: Shared,
): (
  name: string,
  own: Fields & Pick<CommandSpec, Exclude<WithoutDefault, keyof Shared>> & Placed<Shared>,
) => CommandSpec {
  return (name, own) => specOf(name, { ...shared, ...own } as Fields & Pick<CommandSpec, WithoutDefault>, undefined);
}

/** Returns the variant of a write for arguments with which it changes nothing (see `readsWhen`). */
export const readingVariant = (spec: CommandSpec): CommandSpec => specOf(spec.name, { ...spec, class: 'read' }, spec);

function classOf(flags: readonly CommandFlag[]): CommandClass {
  return flags.includes('write') ? 'write' : flags.includes('readonly') ? 'read' : 'session';
}

/** Fills in the defaults. Every spec is made here, so all have one shape and hot paths read them monomorphically. */
function specOf(
  name: string,
  fields: Fields & Pick<CommandSpec, WithoutDefault>,
  written: CommandSpec | undefined,
): CommandSpec {
  const flags = fields.flags ?? [];
  return {
    name,
    class: fields.class ?? classOf(flags),
    flags,
    usage: fields.usage ?? '',
    insideExec: fields.insideExec ?? 'queue',
    keys: fields.keys ?? NO_KEYS,
    categories: fields.categories ?? [],
    complexity: fields.complexity ?? 'O(1)',
    arity: fields.arity,
    group: fields.group,
    since: fields.since,
    summary: fields.summary,
    handler: fields.handler,
    actsAs: fields.actsAs,
    keysFrom: fields.keysFrom,
    keysCountedAt: fields.keysCountedAt,
    countedStep: fields.countedStep,
    keywordSpecs: fields.keywordSpecs,
    keysBehind: fields.keysBehind,
    keyFlags: fields.keyFlags,
    keyFlagsFrom: fields.keyFlagsFrom,
    reach: fields.reach,
    sharedWhen: fields.sharedWhen,
    validate: fields.validate,
    propagates: fields.propagates,
    isPortable: fields.isPortable,
    events: fields.events,
    grows: fields.grows,
    copies: fields.copies,
    repliesAlike: fields.repliesAlike,
    repliesNumber: fields.repliesNumber,
    onlyMoves: fields.onlyMoves,
    popsElements: fields.popsElements,
    ignoresValues: fields.ignoresValues,
    essential: fields.essential,
    asksAccess: fields.asksAccess,
    outsideLog: fields.outsideLog,
    ahead: fields.ahead,
    waitsWhen: fields.waitsWhen,
    writesWhen: fields.writesWhen,
    readsWhen: fields.readsWhen,
    logsIn: fields.logsIn,
    secretsFrom: fields.secretsFrom,
    instead: fields.instead,
    wraps: fields.wraps,
    changesNothing: fields.changesNothing,
    historyOf: fields.historyOf,
    inTurn: fields.inTurn,
    asksNodes: fields.asksNodes,
    forLog: fields.forLog,
    alone: fields.alone,
    subcommands: fields.subcommands,
    written,
  };
}
