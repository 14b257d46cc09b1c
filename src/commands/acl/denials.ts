// Redis's error texts for commands that a user may not run, and their entries for ACL LOG.
import { hasRedis8Forms, type ReplicatedSettings } from '../../base/replicated-settings.ts';
import type { Old } from '../../old/old.ts';
import type { Args } from '../../resp/args.ts';
import type { CommandContext } from '../context.ts';
import type { CommandDeclaration, Declarations } from '../declaration.ts';
import type { Denied, Where } from './api.ts';
import type { DenialReason } from './rights.ts';
import type { Scope, User } from './user.ts';

const CHANGED =
  'NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. This command is no longer allowed for the following reason: ';

const TEXTS: Readonly<Record<Where, Readonly<Record<DenialReason, string>>>> = {
  toplevel: {
    database: 'NOPERM No permissions to access database',
    command: 'NOPERM this user has no permissions to run the ',
    key: 'NOPERM this user has no permissions to access one of the keys used as arguments',
    channel: 'NOPERM this user has no permissions to access one of the channels used as arguments',
  },
  multi: {
    database: `${CHANGED}no permission`,
    command: `${CHANGED}no permission to execute the command or subcommand`,
    key: `${CHANGED}no permission to touch the specified keys`,
    channel: `${CHANGED}no permission to access one of the channels used as arguments`,
  },
  lua: {
    database: 'ERR ACL failure in script: No permissions to access database',
    command: "ERR The user executing the script can't run this command or subcommand",
    key: "ERR The user executing the script can't access at least one of the keys mentioned in the command arguments",
    channel: "ERR The user executing the script can't publish to the channel mentioned in the command",
  },
};

/** Returns the error for the user with this name. `command` is a full name. */
export function denialText(user: string, command: string, reason: DenialReason, where: Where, scope: Scope): string {
  if (!scope.hasRedis8Forms || where === 'multi' || reason === 'database') {
    const text = TEXTS[where][reason];
    return where === 'toplevel' && reason === 'command' ? `${text}'${command}' command` : text;
  }
  const head = where === 'lua' ? 'ERR ACL failure in script:' : 'NOPERM';
  return reason === 'command'
    ? `${head} User ${user} has no permissions to run the '${command}' command`
    : `${head} No permissions to access a ${reason}`;
}

export const scopeOf = ({ db, keyspace, old, hasRedis8Forms }: CommandContext): Scope => ({
  old,
  hasRedis8Forms,
  db: db.number,
  databases: keyspace.databases,
});

interface MachineView {
  readonly old: Old;
  readonly settings: ReplicatedSettings;
  readonly bootstrapped: boolean;
  readonly keyspace: { readonly databases: number };
}

/** Returns the scope for a check outside a running command. */
export const scopeIn = (machine: MachineView, db: number): Scope => ({
  old: machine.old,
  hasRedis8Forms: hasRedis8Forms(machine.settings),
  db,
  databases: machine.bootstrapped ? machine.keyspace.databases : 0,
});

export function denialOf(
  user: User,
  table: Declarations,
  spec: CommandDeclaration,
  args: Args,
  where: Where,
  scope: Scope,
): Denied | undefined {
  const denial = user.denial(table, spec, args, scope);
  if (denial === undefined) return undefined;
  const { reason, position } = denial;
  const name = denial.command ?? table.fullName(spec);
  return {
    reason,
    text: denialText(user.name, name, reason, where, scope),
    object: reason === 'command' ? name : args.latin1(position),
  };
}

/**
 * Returns an error text if the user may not run this command. Apply checks again, since the client's node may have had
 * older rules.
 */
export function denialIn(
  context: CommandContext,
  table: Declarations,
  spec: CommandDeclaration,
  where: Where,
): string | undefined {
  const { args, sessionId, user, users } = context;
  const refused = user && denialOf(user, table, spec, args, where, scopeOf(context));
  if (refused !== undefined && sessionId !== 0) users?.watcher?.refused(sessionId, user!, refused, where);
  return refused?.text;
}

/** Returns whether the command may read keys that are not among its arguments. */
export function mayReadAll(context: CommandContext): boolean {
  const { args, command, old, scripting, user } = context;
  return (
    user === undefined ||
    (scripting !== undefined &&
      command !== undefined &&
      user.rights(scripting.table, old).mayReadAll(command, args, scopeOf(context)))
  );
}
