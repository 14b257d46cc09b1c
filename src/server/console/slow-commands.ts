// Gives the console the newest slow commands of a node, without those that consoles have sent themselves.
import type { CommandLogApi } from '../../commands/server/watching.ts';
import { type JsonReply, textOrBytes } from './json-replies.ts';
import { CLIENT_NAME } from './logins.ts';

export const SLOW_COMMANDS_MAX = 50;

export interface SlowCommand {
  readonly atSeconds: number;
  readonly us: number;
  readonly words: readonly JsonReply[];
  readonly address: string;
  readonly name: string;
}

/** A login that fails leaves its connection without the name. */
const isOwnLogin = (args: readonly string[]): boolean => args[0] === 'HELLO' && args.at(-1) === CLIENT_NAME;

/** Returns them newest first. */
export function slowCommands(log: CommandLogApi): SlowCommand[] {
  return log
    .newest(log.length)
    .filter(({ name, args }) => name !== CLIENT_NAME && !isOwnLogin(args))
    .slice(0, SLOW_COMMANDS_MAX)
    .map(({ addr, amount, atSeconds, name, args }) => ({
      atSeconds,
      us: amount,
      words: args.map((arg) => textOrBytes(Buffer.from(arg, 'latin1'))),
      address: addr,
      name,
    }));
}
