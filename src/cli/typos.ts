// Refuses a mistyped subcommand or option before the command runs, and suggests the right one. The right words come
// from the help texts, so a new command needs no code for this.
//
// What must hold: only a word that means nothing to any command is refused here. A word that resembles no right one is
// left to the command, which says what it accepts.
import fs from 'node:fs';
import { OperationalError } from '../base/errors.ts';
import { nearestName } from '../base/nearest-name.ts';
import { optionArgOf } from '../base/option-arg.ts';
import { nearestDirective } from '../server/config/config-file.ts';
import { directiveNamed } from '../server/config/directives.ts';
import { fateOf } from '../server/config/redis-directives.ts';
import type { Help } from './command.ts';
import { COMMANDS } from './help.ts';

/** Stands for any directive in a help text. */
const ANY_DIRECTIVE = 'directive';

export const optionsOf = ({ usage, text }: Help): string[] =>
  Array.from(['--help', ...usage, text].join('\n').matchAll(/--([a-z][a-z-]*)/g), ([, name]) => name!);

/** Reads the words in lower case that begin a usage: `list …`, `[list] …` or `[alive | ready] …`. */
const subcommandsOf = ({ usage }: Help): string[] =>
  usage.flatMap((form) => /^\[?([a-z][a-z-]*(?: \| [a-z][a-z-]*)*)(?:[\] ]|$)/.exec(form)?.[1]?.split(' | ') ?? []);

function subcommandTypos(command: string, help: Help, given: string | undefined): string[] {
  const subcommands = subcommandsOf(help);
  if (given === undefined || given.startsWith('-') || subcommands.includes(given)) return [];
  // A configuration file may stand in the place of an optional subcommand.
  if (help.usage.some((form) => form.includes('[FILE]')) && fs.existsSync(given)) return [];
  const meant = nearestName(given, subcommands);
  return meant === undefined ? [] : [`${command} has no subcommand '${given}'; did you mean ${meant}?`];
}

function isDirective(name: string): boolean {
  // The loader reads these two by itself.
  if (['include', 'user'].includes(name.toLowerCase())) return true;
  return directiveNamed(name) !== undefined || fateOf(name, []).kind !== 'unknown';
}

const isOption = (name: string): boolean => [...COMMANDS.values()].some((help) => optionsOf(help).includes(name));

function optionTypos(help: Help, arg: string): string[] {
  const name = optionArgOf(arg)?.name;
  // A name with other characters may have a password in it, as in `--requirepass:x`.
  if (name === undefined || !/^[\w-]+$/.test(name) || isDirective(name) || isOption(name)) return [];
  const options = optionsOf(help);
  const directive = options.includes(ANY_DIRECTIVE) ? nearestDirective(name) : undefined;
  const own = options.filter((option) => option !== ANY_DIRECTIVE);
  const meant = nearestName(name, directive === undefined ? own : [...own, directive]);
  return meant === undefined ? [] : [`unknown option --${name}; did you mean --${meant}?`];
}

/** Throws with a line for each typo. */
export function demandNoTypos(command: string, args: readonly string[]): void {
  const help = COMMANDS.get(command);
  if (help === undefined) return;
  const typos = [...subcommandTypos(command, help, args[0]), ...args.flatMap((arg) => optionTypos(help, arg))];
  if (typos.length > 0) throw new OperationalError('CONFIG', typos.map((typo) => `command line: ${typo}`).join('\n'));
}
