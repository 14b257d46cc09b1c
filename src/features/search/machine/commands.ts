// Declares the FT commands, and those by which shards serve each other's searches.
import type { CommandContext } from '../../../commands/context.ts';
import { always } from '../../../commands/declaration.ts';
import { DEFINITIONS_SINCE } from '../../../commands/definitions.ts';
import { delEvent, noEvents } from '../../../commands/effects/events.ts';
import { asDeletion, changesNoKey } from '../../../commands/effects/propagation.ts';
import { replyLatin1 } from '../../../commands/common/reply-forms.ts';
import { type CommandSpec, family, type Handler } from '../../../commands/spec.ts';
import { SEARCH_API, type SearchApi } from './api.ts';
import { definitionsOf, indexesIn } from './catalog.ts';
import { SearchError } from './words.ts';
import { alter, create, deleteAlias, drop, purge, putAlias } from './writes.ts';

export const SEARCH_HELP = [
  'SEARCHPART <definition> <index> <query> [<option> ...]',
  "    This shard's part of another shard's search (for nodes).",
  'SEARCHPURGE <index> <definition>',
  "    Delete an index's documents for another shard's FT.DROPINDEX DD (for nodes).",
];

const replyingErrors =
  (handle: Handler): Handler =>
  (context) => {
    try {
      handle(context);
    } catch (thrown) {
      if (!(thrown instanceof SearchError)) throw thrown;
      context.reply.error(thrown.message);
    }
  };

const writing = (change: Handler): Handler =>
  replyingErrors((context) => {
    change(context);
    context.reply.ok();
  });

/** Apply may never read an index: its contents are not machine state. */
const asking = (name: keyof SearchApi): Handler =>
  replyingErrors((context) => {
    if (context.mode === 'apply') throw new SearchError('ERR an index cannot be read in a transaction that writes');
    context.server.apis.get(SEARCH_API)[name](context);
  });

function list(context: CommandContext): void {
  const indexes = indexesIn(definitionsOf(context));
  context.reply.set(indexes.length);
  for (const { name } of indexes) replyLatin1(context.reply, name);
}

const shared = { group: 'search', categories: ['search'], since: '8.0.0', machineVersion: DEFINITIONS_SINCE } as const;
const write = family({
  ...shared,
  flags: ['write', 'noscript'],
  sharedWhen: always,
  propagates: changesNoKey,
  events: noEvents,
});
const read = family({ ...shared, flags: ['readonly', 'noscript'], waitsWhen: always });
const own = family({ group: 'holdfast', since: '0.1.0', machineVersion: DEFINITIONS_SINCE, insideExec: 'refuse' });

const DELETING = { reach: 'flush', propagates: asDeletion, events: delEvent } as const;
const DROPPING = {
  usage: 'index [DD]',
  arity: -2,
  categories: ['search', 'dangerous'],
  summary: 'Deletes an index, and with DD its documents',
  complexity: 'O(1), and with DD O(N) where N is the number of keys',
  handler: writing(drop),
} as const;

export const dropWithDocuments = write('ft.dropindex', { ...DROPPING, ...DELETING, actsAs: { del: always } });

const QUERY_COMPLEXITY = 'O(N) where N is the number of documents that pass the narrowest condition';
const QUERY_OPTIONS = '[VERBATIM] [TIMEOUT milliseconds] [PARAMS count (name value)...] [DIALECT dialect:int]';

export const searchCommands: readonly CommandSpec[] = [
  write('ft.create', {
    usage:
      'index [ON (HASH|JSON)] [PREFIX count prefix...] [STOPWORDS count [stopword...]] SCHEMA (field [AS name] (TEXT|TAG|NUMERIC|GEO|VECTOR) [option...])...',
    arity: -2,
    flags: ['write', 'denyoom', 'noscript'],
    summary: 'Creates an index, which each node then fills',
    handler: writing(create),
  }),
  write('ft.alter', {
    usage: 'index [SKIPINITIALSCAN] SCHEMA ADD (field [AS name] (TEXT|TAG|NUMERIC|GEO|VECTOR) [option...])...',
    arity: -4,
    flags: ['write', 'denyoom', 'noscript'],
    summary: 'Adds fields to an index, which each node then fills anew',
    handler: writing(alter),
  }),
  write('ft.dropindex', {
    ...DROPPING,
    instead: { when: (args) => args.count === 3 && args.is(2, 'DD'), spec: dropWithDocuments },
  }),
  write('ft.aliasadd', {
    usage: 'alias index',
    arity: 3,
    summary: 'Gives an index another name',
    handler: writing((context) => putAlias(context, false)),
  }),
  write('ft.aliasupdate', {
    usage: 'alias index',
    arity: 3,
    summary: 'Gives an index another name, which another index may have had',
    handler: writing((context) => putAlias(context, true)),
  }),
  write('ft.aliasdel', { usage: 'alias', arity: 2, summary: 'Deletes an alias', handler: writing(deleteAlias) }),
  read('ft.search', {
    usage: `index query [NOCONTENT] [WITHSCORES] [WITHSORTKEYS] [RETURN count field...] [SORTBY field [ASC|DESC]] [LIMIT offset:int count] ${QUERY_OPTIONS}`,
    arity: -3,
    summary: 'Returns the documents that match a query',
    complexity: QUERY_COMPLEXITY,
    handler: asking('search'),
  }),
  read('ft.aggregate', {
    usage: `index query [LOAD count field...] ${QUERY_OPTIONS} [step...]`,
    arity: -3,
    summary: 'Groups, computes and sorts the documents that match a query',
    complexity: QUERY_COMPLEXITY,
    handler: asking('aggregate'),
  }),
  read('ft.info', { usage: 'index', arity: 2, summary: 'Describes an index', handler: asking('info') }),
  read('ft._list', {
    arity: 1,
    waitsWhen: undefined,
    summary: 'Returns the names of all indexes',
    complexity: 'O(N) where N is the number of indexes',
    handler: replyingErrors(list),
  }),
];

export const searchSubcommands: readonly CommandSpec[] = [
  own('searchpart', {
    usage: 'definition index query [option...]',
    arity: -5,
    class: 'read',
    flags: ['admin', 'noscript', 'no_multi', 'skip_monitor'],
    waitsWhen: always,
    summary: "Returns this shard's part of another shard's search",
    complexity: QUERY_COMPLEXITY,
    handler: asking('part'),
  }),
  own('searchpurge', {
    ...DELETING,
    usage: 'index definition',
    arity: 4,
    class: 'write',
    flags: ['admin', 'noscript', 'no_multi'],
    summary: "Deletes an index's documents for another shard",
    complexity: 'O(N) where N is the number of keys',
    handler: replyingErrors(purge),
  }),
];
