// The search indexes of an import's source, and the commands by which a source changes them. All text is latin1.
import { Args } from '../../../resp/args.ts';
import { parseRequestInto } from '../../../resp/multibulk.ts';

/** Command of a source: its name in lower case, its database, and all of it in RESP. */
interface Command {
  readonly name: string;
  readonly db: number;
  readonly bytes: Uint8Array;
}

const VERBS = ['create', 'alter', 'dropindex', 'aliasupdate', 'aliasdel'] as const;

/** Command that changes an index or an alias: its name behind "FT.", and its arguments. */
export type IndexChange = readonly [verb: (typeof VERBS)[number], name: string, ...args: string[]];

/** Takes a command's name in lower case. Redis replicates FT.CREATE as FT._CREATEIFNX or _FT._CREATEIFNX, and so on. */
export function verbOf(name: string): IndexChange[0] | undefined {
  if (!name.includes('ft.')) return undefined;
  const verb = name.replace(/^_?ft\._?/, '').replace(/ifn?x$/, '');
  return verb === 'drop' ? 'dropindex' : verb === 'aliasadd' ? 'aliasupdate' : VERBS.find((each) => each === verb);
}

export function changeIn({ name, bytes }: Command): IndexChange | undefined {
  const verb = verbOf(name);
  if (verb === undefined) return undefined;
  const args = new Args();
  parseRequestInto(args, bytes, 0, bytes.length);
  const [, subject = '', ...rest] = Array.from({ length: args.count }, (_, i) => args.latin1(i));
  // A source replicates the deletion of an index's documents key by key.
  return verb === 'dropindex' ? [verb, subject] : [verb, subject, ...rest];
}

export const dropsAll = ({ name, db }: Command): boolean => name === 'flushall' || (name === 'flushdb' && db === 0);

export const nameText = (name: string): string => JSON.stringify(Buffer.from(name, 'latin1').toString());

export class SourceIndexes {
  /** Arguments of FT.CREATE behind each name. */
  readonly definitions = new Map<string, readonly string[]>();
  /** Names of indexes by their aliases. */
  readonly aliases = new Map<string, string>();
  /** Sentences on what cannot be carried over. */
  readonly losses: string[] = [];

  /** Applies a command of an append-only file. Returns true if it is about indexes alone. */
  follow(command: Command): boolean {
    const { aliases, definitions } = this;
    if (dropsAll(command)) for (const map of [aliases, definitions]) map.clear();
    const change = changeIn(command);
    if (change === undefined) return false;
    const [verb, name, ...args] = change;
    const index = definitions.has(name) ? name : (aliases.get(name) ?? name);
    if (verb === 'create') definitions.set(name, args);
    else if (verb === 'aliasupdate') aliases.set(name, args[0] ?? '');
    else if (verb === 'aliasdel') aliases.delete(name);
    else if (verb === 'alter') {
      const added = args.slice(args.findIndex((arg) => arg.toUpperCase() === 'ADD') + 1);
      definitions.set(index, [...(definitions.get(index) ?? []), ...added]);
    } else {
      definitions.delete(index);
      for (const [alias, owner] of aliases) if (owner === index) aliases.delete(alias);
    }
    return true;
  }
}
