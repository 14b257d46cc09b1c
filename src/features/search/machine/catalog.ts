// Indexes and aliases among the machine's definitions. These names and texts are stored:
//   "index NAME"   the arguments of its schema, as a JSON array
//   "alias NAME"   "index NAME" of its index
import type { Access } from '../../../commands/acl/rights.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { DEFINITIONS, type Definitions } from '../../../commands/definitions.ts';
import type { Old } from '../../../old/old.ts';
import { ValueType } from '../../../store/keyspace/types.ts';
import { JSON_TYPE } from '../../json/machine/documents.ts';
import { parseSchema, type Schema } from './schema.ts';
import { SearchError, shown } from './arg-reader.ts';

const INDEX = 'index ';

export const indexEntry = (name: string): string => INDEX + name;
export const aliasEntry = (name: string): string => `alias ${name}`;

export interface IndexDefinition {
  readonly name: string;
  readonly text: string;
}

export function indexesIn({ texts }: Definitions): IndexDefinition[] {
  return [...texts].flatMap(([entry, text]) =>
    entry.startsWith(INDEX) ? { name: entry.slice(INDEX.length), text } : [],
  );
}

/** Finds an index by its name or an alias. Libraries look for these words in the errors. */
export function indexNamed({ texts }: Definitions, name: string): IndexDefinition {
  const entry = texts.has(indexEntry(name)) ? indexEntry(name) : texts.get(aliasEntry(name));
  const text = texts.get(entry ?? '');
  if (text === undefined) throw new SearchError('Unknown index name');
  return { name: entry!.slice(INDEX.length), text };
}

export const storedArgs = (text: string): string[] => JSON.parse(text) as string[];
export const schemaIn = (text: string, old?: Old): Schema => parseSchema(storedArgs(text), old);

export const typeOf = ({ isJson }: Schema): ValueType => (isJson ? JSON_TYPE : ValueType.hash);

/** Returns the definitions for a command. */
export function definitionsOf({ db, parts }: CommandContext): Definitions {
  if (db.number !== 0) throw new SearchError('ERR indexes exist only in database 0');
  return parts.get(DEFINITIONS);
}

export type Asker = Pick<CommandContext, 'args' | 'command' | 'old' | 'scripting' | 'sessionId' | 'user' | 'users'>;

/** Throws unless the user may use all keys that the index may have. */
export function checkRights(asker: Asker, { prefixes }: Schema, access: Access): void {
  const { args, command, old, scripting, sessionId, user, users } = asker;
  const scope = { old, hasRedis8Forms: false, db: 0, databases: 1 };
  if (user === undefined || user.rights(scripting!.table, old).mayUsePrefixes(command!, args, scope, prefixes, access))
    return;
  const object = prefixes.map((prefix) => `${prefix}*`).join(' ');
  const text = `NOPERM this user may not ${access === 'reads' ? 'read' : 'delete'} all keys of the index: ${shown(object)}`;
  if (sessionId !== 0) users?.watcher?.refused(sessionId, user, { reason: 'key', object, text }, 'toplevel');
  throw new SearchError(text);
}
