// An episode is a list of steps on six connections. A step is one pipeline, which is answered or blocked before the
// next step begins. Episodes have a text form, which a failure prints and `npm run compare -- --replay` reads:
//
//   c1 SUBSCRIBE news0; c2 MULTI | PUBLISH news0 logged7 | EXEC; c1 UNSUBSCRIBE
//
// An argument that begins with @ is a placeholder: @id3 and @addr3 stand for the client id and the address of c3, and
// the others are listed in PLACEHOLDERS.
import { createHash } from 'node:crypto';

/** Connection n is on node n % 3, and node 0 is the leader. */
export const CONNECTIONS = 6;

export type Command = readonly string[];

export interface Step {
  readonly connection: number;
  readonly commands: readonly Command[];
}

export type Episode = readonly Step[];

const SCRIPTS = {
  reader: "return redis.call('GET', KEYS[1])",
  writer: "return redis.call('INCRBY', KEYS[1], ARGV[1])",
  pusher: "redis.call('RPUSH', KEYS[1], ARGV[1]) return redis.call('LLEN', KEYS[1])",
  publisher: "redis.call('SET', KEYS[1], 1) redis.call('PUBLISH', ARGV[1], ARGV[2]) return 1",
  // Only EVAL_RO sends this script.
  readonly: "return redis.call('EXISTS', KEYS[1])",
};

const library = (version: number): string => `#!lua name=lib
redis.register_function('bump', function(keys) return redis.call('INCRBY', keys[1], ${version}) end)
redis.register_function{function_name='peek', flags={'no-writes'},
  callback=function(keys) return {${version}, redis.call('GET', keys[1])} end}`;

export const PLACEHOLDERS: ReadonlyMap<string, string> = new Map([
  ['@empty', ''],
  ['@library1', library(1)],
  ['@library2', library(2)],
  ...Object.entries(SCRIPTS).flatMap(([name, source]): [string, string][] => [
    [`@${name}`, source],
    [`@${name}-sha`, createHash('sha1').update(source).digest('hex')],
  ]),
]);

export const parseCommands = (text: string): Command[] => text.split('|').map((command) => command.trim().split(' '));

export function parseEpisode(text: string): Episode {
  return text.split(';').map((step) => {
    const [, connection, commands] = /^c(\d) (.+)$/.exec(step.trim()) ?? [];
    if (commands === undefined || Number(connection) >= CONNECTIONS) throw new Error(`'${step}' is no step`);
    return { connection: Number(connection), commands: parseCommands(commands) };
  });
}

export const episodeText = (episode: Episode): string =>
  episode.map((step) => `c${step.connection} ${step.commands.map((each) => each.join(' ')).join(' | ')}`).join('; ');

const CONTAINERS = new Set('ACL CLIENT CONFIG FUNCTION INFO MEMORY OBJECT PUBSUB SCRIPT SLOWLOG'.split(' '));

/** Returns the name of a command, with its subcommand. */
export const nameOf = (command: Command): string =>
  command.slice(0, CONTAINERS.has(command[0] ?? '') ? 2 : 1).join(' ');

export const subscribes = (command: Command): boolean => /^[PS]?SUBSCRIBE$/.test(nameOf(command));

/** True for a blocking command without a timeout. */
export function mayBlock(command: Command): boolean {
  const name = nameOf(command);
  if (name.startsWith('XREAD')) return command.includes('BLOCK') && command[command.indexOf('BLOCK') + 1] === '0';
  if (name === 'BLMPOP') return command[1] === '0';
  return ['BLPOP', 'BRPOP', 'BLMOVE', 'BZPOPMIN'].includes(name) && command.at(-1) === '0';
}
