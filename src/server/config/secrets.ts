// Finds the directives, and the arguments of a command, that no log or message may show.
import type { CommandDeclaration } from '../../commands/declaration.ts';
import type { Args } from '../../resp/args.ts';
import { directive, directiveNamed } from './directives.ts';
import { fateOf, IGNORED_SECRETS } from './redis-directives.ts';

const NONE: ReadonlySet<number> = new Set();

/** Takes a directive's name as it was given. An unknown name counts too: it may be a secret's, misspelled. */
export function mayBeSecret(given: string): boolean {
  const name = directiveNamed(given);
  if (name !== undefined) return directive(name).sensitive;
  return IGNORED_SECRETS.has(given.toLowerCase()) || fateOf(given, []).kind === 'unknown';
}

export function secretsOf({ secretsFrom }: CommandDeclaration, args: Args): ReadonlySet<number> {
  if (secretsFrom === undefined) return NONE;
  const positions = new Set<number>();
  secretsFrom(args, (position) => positions.add(position), mayBeSecret);
  return positions;
}
