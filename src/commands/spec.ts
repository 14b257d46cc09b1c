// Command with its handler. Each is one object in its family's file, checked with `satisfies CommandSpec`.
import type { Args } from '../resp/args.ts';
import type { Users } from './acl/users.ts';
import type { CommandContext } from './context.ts';
import type { CommandDeclaration } from './declaration.ts';
import type { ServerApi, SessionApi } from './api.ts';

export { ALL_KEYS, NO_KEYS, ONE_KEY } from './declaration.ts';
export type { CommandClass, CommandFlag, InsideExec, KeyRange } from './declaration.ts';

export interface CommandSpec extends CommandDeclaration {
  readonly written?: CommandSpec;
  readonly alone?: CommandSpec;
  /** Command that replaces this one for some arguments, for example one of another class. */
  readonly instead?: { readonly when: (args: Args) => boolean; readonly spec: CommandSpec };
  /** Session command that waits for earlier replies without holding up the connection. */
  readonly inTurn?: boolean;
  /** Returns the words (latin1) for the log in place of the client's, which may hold a password; or an error text. */
  readonly forLog?: (args: Args, server: ServerApi, users: Users, session: SessionApi) => readonly string[] | string;
  readonly handler: (context: CommandContext) => void;
  readonly subcommands?: readonly CommandSpec[];
}
