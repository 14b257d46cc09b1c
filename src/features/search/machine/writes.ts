// Handlers of the commands that change the definitions of indexes. None of them reads an index's contents, which differ
// between nodes while they are filled.
import { KiB, RECORD_WORK_MAX } from '../../../base/limits.ts';
import { sha1Hex } from '../../../base/sha.ts';
import { cutError } from '../../../commands/common/cuts.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { Errors } from '../../../commands/errors.ts';
import type { Args } from '../../../resp/args.ts';
import {
  aliasEntry,
  checkRights,
  definitionsOf,
  type IndexDefinition,
  indexEntry,
  indexNamed,
  schemaIn,
  typeOf,
  storedArgs,
} from './catalog.ts';
import { Prefixes } from './prefixes.ts';
import { type Schema, UNICODE_TOKENISER } from './schema.ts';
import { SearchError, ArgReader, textArgs } from './arg-reader.ts';

const NAME_BYTES_MAX = 1 * KiB;
export const DEFINITION_BYTES_MAX = 256 * KiB;
/** Prices in units of WorkBudget: bytes of a prefix that are compared for one, and a deleted key with its effects. */
const COMPARED_BYTES_PER_UNIT = 16;
const DELETION_UNITS = 20;
/** Price of a byte of a definition that is parsed. */
const PARSED_BYTE_UNITS = 6;
const TOO_MUCH = 'ERR too much work on indexes for one command or transaction';

function spend(context: CommandContext, units: number, error = TOO_MUCH): void {
  if (!context.work.begin(context).spend(units)) throw new SearchError(cutError(context, error));
}

function nameAt({ args }: CommandContext, i: number): string {
  if (args.length(i) > NAME_BYTES_MAX)
    throw new SearchError(`ERR the name of an index may have ${NAME_BYTES_MAX} bytes`);
  return args.latin1(i);
}

function textsAt(context: CommandContext, from: number): string[] {
  const { args } = context;
  spend(context, args.count + (args.end(args.count - 1) - args.start(0)) / COMPARED_BYTES_PER_UNIT);
  return textArgs(args, from);
}

/** Parses a definition, and checks that the user may read its keys. */
function schemaFor(context: CommandContext, text: string): Schema {
  if (text.length > DEFINITION_BYTES_MAX)
    throw new SearchError(`ERR the definition of an index may have ${DEFINITION_BYTES_MAX / KiB} KiB`);
  spend(context, text.length * PARSED_BYTE_UNITS);
  const schema = schemaIn(text, context.old);
  // Each prefix is compared with each of the user's patterns.
  spend(context, (schema.prefixes.length * (context.user?.rulesBytes ?? 0)) / COMPARED_BYTES_PER_UNIT);
  checkRights(context, schema, 'reads');
  return schema;
}

function indexAt(context: CommandContext, i: number): IndexDefinition & { readonly schema: Schema } {
  const index = indexNamed(definitionsOf(context), nameAt(context, i));
  return { ...index, schema: schemaFor(context, index.text) };
}

function define(context: CommandContext, entry: string, text: string | undefined): void {
  const error = definitionsOf(context).change(context, entry, text);
  if (error !== undefined) throw new SearchError(error);
  context.dirty++;
}

export function create(context: CommandContext): void {
  const { texts } = definitionsOf(context);
  const name = nameAt(context, 1);
  if (texts.has(indexEntry(name))) throw new SearchError('Index already exists');
  if (texts.has(aliasEntry(name))) throw new SearchError('ERR an alias has this name');
  const tokeniser = context.old.indexSplitsOnlyAtAscii ? [] : UNICODE_TOKENISER;
  const text = JSON.stringify([...tokeniser, ...textsAt(context, 2)]);
  schemaFor(context, text);
  define(context, indexEntry(name), text);
}

export function alter(context: CommandContext): void {
  const { name, text } = indexAt(context, 1);
  const given = textsAt(context, 2);
  const args = new ArgReader(given);
  const skips = args.takes('SKIPINITIALSCAN');
  if (!args.takes('SCHEMA') || !args.takes('ADD') || args.isOver) throw new SearchError(Errors.syntax);
  const added = given.slice(skips ? 3 : 2);
  const altered = JSON.stringify([...storedArgs(text), ...added]);
  // A first argument that is a flag would change the last of the old fields instead.
  if (schemaFor(context, altered).fields[schemaIn(text).fields.length]?.identifier !== added[0])
    throw new SearchError('ERR FT.ALTER can only add fields, and the first may not have the name of a flag');
  define(context, indexEntry(name), altered);
}

/** Deletes all keys that the index is for, or none. */
function deleteDocuments(context: CommandContext, schema: Schema): void {
  const { db, keyspace } = context;
  checkRights(context, schema, 'writes');
  const error = 'ERR too many keys for DD: drop the index without it, and delete its keys with SCAN and UNLINK';
  // The records of other shards have no budget, and yet must end in time.
  let spent = 0;
  const pay = (units: number): void => {
    if ((spent += units) > RECORD_WORK_MAX) throw new SearchError(cutError(context, error));
    spend(context, units, error);
  };
  pay(db.size / 2);
  const prefixes = new Prefixes([schema], (each) => each.prefixes);
  const isDoomed = new Uint8Array(db.size);
  let doomed = 0;
  const doom = (_schema: Schema, position: number): void => void (doomed += isDoomed[position] = 1);
  for (let position = 0; position < isDoomed.length; position++) {
    const key = db.at(position);
    if (keyspace.type(key) !== typeOf(schema)) continue;
    prefixes.each(keyspace.keySpan(key), doom, position);
    if (keyspace.keyLength(key) > 4 * COMPARED_BYTES_PER_UNIT) pay(keyspace.keyLength(key) / COMPARED_BYTES_PER_UNIT);
  }
  pay(doomed * DELETION_UNITS);
  // The key that moves into a gap comes from behind it, and stays.
  for (let position = isDoomed.length - 1; position >= 0; position--)
    if (isDoomed[position] === 1) db.remove(db.at(position));
  context.dirty += doomed;
  // Some may have been arriving from another shard, which still has them.
  if (doomed > 0) context.slots.flushed();
}

/** redis-py before 6 sends an empty argument in place of the option. */
const hasEmptyOption = (args: Args): boolean => args.count === 3 && args.length(2) === 0;

/** Returns whether FT.DROPINDEX, or the older FT.DROP with its opposite default, deletes the documents. */
export const dropsDocuments = (args: Args): boolean =>
  args.is(0, 'FT.DROP') ? args.count === 2 || hasEmptyOption(args) : args.count === 3 && args.is(2, 'DD');

export function drop(context: CommandContext, option: 'DD' | 'KEEPDOCS'): void {
  const { args } = context;
  const { texts } = definitionsOf(context);
  const { name, schema } = indexAt(context, 1);
  const isBare = args.count === 2 || (hasEmptyOption(args) && !context.old.dropIndexRefusesEmptyOption);
  if (!isBare && (args.count > 3 || !args.is(2, option))) throw new SearchError(Errors.syntax);
  spend(context, texts.size);
  if (dropsDocuments(args)) deleteDocuments(context, schema);
  for (const [entry, text] of texts) if (text === indexEntry(name)) define(context, entry, undefined);
  define(context, indexEntry(name), undefined);
}

/**
 * Deletes the documents for another shard's FT.DROPINDEX DD, and replies the open slots. The definition goes later, as
 * all shards share it.
 */
export function purge(context: CommandContext): void {
  if (!context.isFromLink) throw new SearchError('NOPERM only other shards may send this command');
  const { schema, text } = indexAt(context, 2);
  if (sha1Hex(text) !== context.args.latin1(3)) throw new SearchError('TRYAGAIN this shard has another definition');
  deleteDocuments(context, schema);
  context.reply.bulkText(context.slots.open.text);
}

/** Throws unless the user may use the index that the alias stands for, so that it is not taken from others. */
function checkAlias(context: CommandContext, entry: string): boolean {
  const { texts } = definitionsOf(context);
  const text = texts.get(texts.get(entry) ?? '');
  if (text !== undefined) schemaFor(context, text);
  return texts.has(entry);
}

export function putAlias(context: CommandContext, mayReplace: boolean): void {
  const entry = aliasEntry(nameAt(context, 1));
  const { name } = indexAt(context, 2);
  if (definitionsOf(context).texts.has(indexEntry(nameAt(context, 1))))
    throw new SearchError('ERR an index has this name');
  if (checkAlias(context, entry) && !mayReplace) throw new SearchError('Alias already exists');
  define(context, entry, indexEntry(name));
}

export function deleteAlias(context: CommandContext): void {
  const entry = aliasEntry(nameAt(context, 1));
  if (!checkAlias(context, entry)) throw new SearchError('Alias does not exist');
  define(context, entry, undefined);
}
