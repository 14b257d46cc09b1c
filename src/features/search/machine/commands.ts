// Declares the FT commands, and those by which shards serve each other's searches.
import { replyUnknownSubcommand } from '../../../commands/connection/commands.ts';
import type { CommandContext } from '../../../commands/context.ts';
import { always } from '../../../commands/declaration.ts';
import { delEvent, noEvents } from '../../../commands/effects/events.ts';
import { asDeletion, changesNoKey } from '../../../commands/effects/propagation.ts';
import { replyLatin1 } from '../../../commands/common/reply-forms.ts';
import { type CommandSpec, family, type Handler } from '../../../commands/spec.ts';
import { SEARCH_API, type SearchApi } from './api.ts';
import { definitionsOf, indexesIn } from './catalog.ts';
import { SearchError } from './arg-reader.ts';
import { addingFields } from './growth.ts';
import { alter, create, deleteAlias, drop, dropsDocuments, purge, putAlias } from './writes.ts';

export const SEARCH_HELP = [
  'SEARCHPART <definition> <index> <query> [<option> ...]',
  "    This shard's part of another shard's search (for nodes).",
  'SEARCHPURGE <index> <definition>',
  "    Delete an index's documents for another shard's FT.DROPINDEX DD (for nodes).",
  'SEARCHROWS <definition> <index> <command> <argument> [<argument> ...]',
  "    This shard's part of another shard's FT.AGGREGATE, FT.HYBRID or FT.TAGVALS (for nodes).",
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

const shared = { group: 'search', categories: ['search'], since: '8.0.0' } as const;
const write = family({
  ...shared,
  flags: ['write', 'noscript'],
  sharedWhen: always,
  propagates: changesNoKey,
  events: noEvents,
});
const read = family({ ...shared, flags: ['readonly', 'noscript'], waitsWhen: always });
const cursor = family({ ...shared, flags: ['readonly', 'noscript'] });
const own = family({ group: 'holdfast', since: '0.1.0', insideExec: 'refuse' });

const DELETING = { reach: 'flush', grows: 'never', propagates: asDeletion, events: delEvent } as const;
const DROPPING = {
  usage: 'index [DD]',
  arity: -2,
  categories: ['search', 'dangerous'],
  summary: 'Deletes an index, and with DD its documents',
  complexity: 'O(1), and with DD O(N) where N is the number of keys',
  grows: 'never',
  handler: writing((context) => drop(context, 'DD')),
} as const;
const OLDER_DROPPING = {
  ...DROPPING,
  usage: 'index [KEEPDOCS]',
  summary: 'Deletes an index, and without KEEPDOCS its documents',
  complexity: 'O(N) where N is the number of keys, and with KEEPDOCS O(1)',
  handler: writing((context) => drop(context, 'KEEPDOCS')),
} as const;

const dropWithDocuments = write('ft.dropindex', { ...DROPPING, ...DELETING, actsAs: { del: always } });
const olderDropWithDocuments = write('ft.drop', {
  ...OLDER_DROPPING,
  ...DELETING,
  actsAs: { del: always, 'ft.dropindex': always },
  instead: {
    when: (args) => !dropsDocuments(args),
    spec: write('ft.drop', { ...OLDER_DROPPING, actsAs: { 'ft.dropindex': always } }),
  },
});

export const deletesDocuments = (spec: CommandSpec): boolean =>
  spec === dropWithDocuments || spec === olderDropWithDocuments;

const QUERY_COMPLEXITY = 'O(N) where N is the number of documents that pass the narrowest condition';
const QUERY_OPTIONS =
  '[VERBATIM] [LANGUAGE language] [SCORER scorer] [TIMEOUT milliseconds] [PARAMS count (name value)...] [DIALECT dialect:int]';

export const searchCommands: readonly CommandSpec[] = [
  write('ft.create', {
    usage:
      'index [ON (HASH|JSON)] [PREFIX count prefix...] [LANGUAGE language] [LANGUAGE_FIELD language-field] [STOPWORDS count [stopword...]] SCHEMA (field [AS name] (TEXT|TAG|NUMERIC|GEO|VECTOR) [option...])...',
    arity: -2,
    flags: ['write', 'denyoom', 'noscript'],
    summary: 'Creates an index, which each node then fills',
    grows: addingFields,
    handler: writing(create),
  }),
  write('ft.alter', {
    usage: 'index [SKIPINITIALSCAN] SCHEMA ADD (field [AS name] (TEXT|TAG|NUMERIC|GEO|VECTOR) [option...])...',
    arity: -4,
    flags: ['write', 'denyoom', 'noscript'],
    summary: 'Adds fields to an index, which each node then fills anew',
    grows: addingFields,
    handler: writing(alter),
  }),
  write('ft.dropindex', {
    ...DROPPING,
    instead: { when: dropsDocuments, spec: dropWithDocuments },
  }),
  olderDropWithDocuments,
  write('ft.aliasadd', {
    usage: 'alias index',
    arity: 3,
    summary: 'Gives an index another name',
    grows: 'carried',
    handler: writing((context) => putAlias(context, false)),
  }),
  write('ft.aliasupdate', {
    usage: 'alias index',
    arity: 3,
    summary: 'Gives an index another name, which another index may have had',
    grows: 'carried',
    handler: writing((context) => putAlias(context, true)),
  }),
  write('ft.aliasdel', {
    usage: 'alias',
    arity: 2,
    summary: 'Deletes an alias',
    grows: 'never',
    handler: writing(deleteAlias),
  }),
  read('ft.search', {
    usage: `index query [NOCONTENT] [WITHSCORES] [WITHSORTKEYS] [RETURN count field...] [SUMMARIZE [option...]] [HIGHLIGHT [option...]] [SORTBY field [ASC|DESC]] [LIMIT offset:int count] ${QUERY_OPTIONS}`,
    arity: -3,
    summary: 'Returns the documents that match a query',
    complexity: QUERY_COMPLEXITY,
    handler: asking('ask'),
  }),
  read('ft.aggregate', {
    usage: `index query [LOAD count field...] ${QUERY_OPTIONS} [WITHCURSOR [COUNT count] [MAXIDLE milliseconds]] [step...]`,
    arity: -3,
    summary: 'Groups, computes and sorts the documents that match a query',
    complexity: QUERY_COMPLEXITY,
    handler: asking('ask'),
  }),
  read('ft.hybrid', {
    usage: 'index SEARCH query [SCORER scorer] VSIM field vector [option...]',
    arity: -7,
    since: '8.4.0',
    summary: 'Fuses the results of a search by words and of one by a vector',
    complexity: QUERY_COMPLEXITY,
    handler: asking('ask'),
  }),
  read('ft.tagvals', {
    usage: 'index field',
    arity: 3,
    summary: 'Returns the different tags of a field',
    complexity: 'O(N) where N is the number of tags',
    handler: asking('ask'),
  }),
  cursor('ft.cursor', {
    arity: -2,
    summary: 'Reads or deletes a cursor of this node',
    complexity: 'By subcommand',
    handler: replyUnknownSubcommand,
    subcommands: [
      cursor('read', {
        usage: 'index cursor:int [COUNT count]',
        arity: -4,
        summary: 'Returns the next rows of a cursor',
        complexity: 'O(N) where N is the number of rows returned',
        handler: asking('readCursor'),
      }),
      cursor('del', {
        usage: 'index cursor:int',
        arity: 4,
        summary: 'Deletes a cursor',
        handler: asking('deleteCursor'),
      }),
    ],
  }),
  read('ft.info', { usage: 'index', arity: 2, summary: 'Describes an index', handler: asking('ask') }),
  read('ft._list', {
    arity: 1,
    waitsWhen: undefined,
    summary: 'Returns the names of all indexes',
    complexity: 'O(N) where N is the number of indexes',
    handler: replyingErrors(list),
  }),
];

const PART = {
  class: 'read',
  flags: ['admin', 'noscript', 'no_multi', 'skip_monitor'],
  waitsWhen: always,
  complexity: QUERY_COMPLEXITY,
  handler: asking('part'),
} as const;

export const searchSubcommands: readonly CommandSpec[] = [
  own('searchpart', {
    ...PART,
    usage: 'definition index query [option...]',
    arity: -5,
    summary: "Returns this shard's part of another shard's search",
  }),
  own('searchrows', {
    ...PART,
    usage: 'definition index command argument...',
    arity: -6,
    since: '0.12.0',
    summary: "Returns this shard's rows for another shard's FT.AGGREGATE, FT.HYBRID or FT.TAGVALS",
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
