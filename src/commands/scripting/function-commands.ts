// Commands FUNCTION, FCALL and FCALL_RO. Libraries are state of the machine, so their changes, and FCALL, are log
// records.
import { must } from '../../base/assert.ts';
import { StringSpan } from '../../base/string-span.ts';
import type { Old } from '../../old/old.ts';
import type { Reply } from '../../resp/reply.ts';
import { RdbError } from '../../store/rdb/error.ts';
import { Opcode } from '../../store/rdb/format.ts';
import { EndOfInput, RdbInput } from '../../store/rdb/input.ts';
import { RdbOutput } from '../../store/rdb/output.ts';
import {
  endPayload,
  FOOTER_BYTES,
  footerError,
  payloadVersion,
  portableVersionOf,
} from '../../store/rdb/payload-footer.ts';
import { printed } from '../arguments.ts';
import { globMatchText } from '../common/glob.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { always } from '../declaration.ts';
import type { Arg } from '../effects/effects.ts';
import { noEvents } from '../effects/events.ts';
import { byHandler, changesNoKey, argList } from '../effects/propagation.ts';
import { family, type CommandFlag, type CommandSpec, type Handler } from '../spec.ts';
import type { FunctionLibraries, FunctionLibrary } from './function-libraries.ts';
import { LibraryError } from './functions.ts';
import { isFlushMode } from './script-commands.ts';
import { functionsOf } from './scripts.ts';

/** Payload of FUNCTION DUMP and RESTORE: each library as in an RDB file, then a footer. */
function libraryPayload(libraries: Iterable<FunctionLibrary>): Uint8Array {
  const output = RdbOutput.forPayload();
  for (const { source } of libraries) {
    output.byte(Opcode.functionLibrary);
    output.text(source);
  }
  endPayload(output);
  return output.ready.length === 1 ? output.ready[0]! : Buffer.concat(output.ready);
}

/** Returns the sources, or an error text. */
function sourcesIn(bytes: Uint8Array, start: number, end: number, old: Old): string[] | string {
  const error = footerError(bytes, start, end, 0, old);
  if (error !== undefined) return error;
  const input = new RdbInput(false);
  const span = new StringSpan();
  const sources: string[] = [];
  input.add(bytes.subarray(start, end - FOOTER_BYTES));
  try {
    while (input.left > 0) {
      if (input.byte() !== Opcode.functionLibrary) return 'ERR given type is not a function';
      input.string(span);
      sources.push(Buffer.from(span.bytes.subarray(span.start, span.end)).toString('latin1'));
    }
  } catch (thrown) {
    if (thrown instanceof RdbError || thrown instanceof EndOfInput)
      return 'ERR failed loading the given functions payload';
    throw thrown;
  }
  return sources;
}

const FUNCTION_HELP = [
  'DELETE <library name>',
  '    Delete a library with its functions.',
  'DUMP',
  '    All libraries as bytes, for RESTORE.',
  'FLUSH [ASYNC|SYNC]',
  '    Delete all libraries.',
  'KILL',
  '    No function is ever under way when this is asked: one that takes too long ends by itself.',
  'LIST [LIBRARYNAME <pattern>] [WITHCODE]',
  '    The libraries and their functions.',
  'LOAD [REPLACE] <code>',
  '    Make a library of this code.',
  'RESTORE <payload> [FLUSH|APPEND|REPLACE]',
  '    Add the libraries of a DUMP: in place of all (FLUSH), of those with the same names (REPLACE), or of none (APPEND, the default).',
  'STATS',
  '    How many libraries and functions there are.',
];

const librariesOf = ({ scripting }: CommandContext): FunctionLibraries =>
  must(scripting, 'whoever runs commands on functions knows them').libraries;

/** Error for too many arguments. */
const wrongSubcommand = ({ args }: CommandContext): string =>
  `ERR unknown subcommand or wrong number of arguments for '${printed(args, 1).slice(0, 128)}'. Try FUNCTION HELP.`;

/** Notes the time of each library that the command changes. */
const stamping =
  (handler: Handler): Handler =>
  (context) => {
    const libraries = context.scripting?.libraries;
    const before = new Set(libraries);
    handler(context);
    for (const { name } of before)
      if (libraries?.find(name) === undefined) context.stamps.changed(context, 'library', name, true);
    for (const library of libraries ?? [])
      if (!before.has(library)) context.stamps.changed(context, 'library', library.name);
  };

/**
 * Returns whether another shard has just brought this very library. Clients in cluster mode send a change to every
 * shard, and must not fail because it got here first.
 */
function isTaken(context: CommandContext, source: string): boolean {
  const library = librariesOf(context).records.find((each) => each.source === source);
  return library !== undefined && context.stamps.find('library', library.name)?.isTaken === true;
}

function load(context: CommandContext): void {
  const { args, reply } = context;
  const last = args.count - 1;
  for (let i = 2; i < last; i++)
    if (!args.is(i, 'REPLACE')) return reply.error(`ERR Unknown option given: ${printed(args, i)}`);
  const libraries = librariesOf(context);
  let library: FunctionLibrary;
  try {
    const source = args.latin1(last);
    library = functionsOf(context).read(context, source, last > 2 || isTaken(context, source) ? undefined : libraries);
  } catch (thrown) {
    if (thrown instanceof LibraryError) return reply.error(thrown.message);
    throw thrown;
  }
  const error = libraries.add([library], true);
  if (error !== undefined) return reply.error(error);
  changed(context);
  reply.bulkText(library.name);
}

function restore(context: CommandContext): void {
  const { args, reply } = context;
  if (args.count > 4) return reply.error(wrongSubcommand(context));
  const isFlush = args.count === 4 && args.is(3, 'FLUSH');
  const isReplace = args.count === 4 && args.is(3, 'REPLACE');
  if (args.count === 4 && !isFlush && !isReplace && !args.is(3, 'APPEND')) {
    return reply.error('ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.');
  }
  const sources = sourcesIn(args.bytes, args.start(2), args.end(2), context.old);
  if (typeof sources === 'string') return reply.error(sources);
  let read: readonly FunctionLibrary[];
  try {
    read = sources.map((source) => functionsOf(context).read(context, source));
  } catch (thrown) {
    if (thrown instanceof LibraryError) return reply.error(thrown.message);
    throw thrown;
  }
  const libraries = librariesOf(context);
  const before = libraries.records;
  if (isFlush) libraries.clear();
  const error = libraries.add(read, isReplace || sources.every((source) => isTaken(context, source)));
  if (error !== undefined) {
    libraries.restore(before);
    return reply.error(error);
  }
  // A replica or standby may not know the payload's version.
  const version = payloadVersion(args.bytes, args.end(2));
  const portable = version === portableVersionOf(version) ? undefined : libraryPayload(read);
  changed(context, portable && [...argList(args, 0, 2), portable, ...argList(args, 3)]);
  reply.ok();
}

/** Counts a change of the libraries, and propagates the command that has made it, or `instead`. */
function changed(context: CommandContext, instead?: readonly Arg[]): void {
  context.dirty++;
  context.effects?.addOfCode(instead ?? argList(context.args));
}

function remove(context: CommandContext): void {
  const { args, reply } = context;
  const name = args.latin1(2);
  if (librariesOf(context).delete(name)) changed(context);
  else if (context.stamps.find('library', name)?.isTaken === true)
    context.stamps.changed(context, 'library', name, true);
  else return reply.error('ERR Library not found');
  reply.ok();
}

function flush(context: CommandContext): void {
  const { args, reply, scripting } = context;
  if (args.count > 3) return reply.error(wrongSubcommand(context));
  if (!isFlushMode(context)) return reply.error('ERR FUNCTION FLUSH only supports SYNC|ASYNC option');
  scripting?.libraries.clear();
  changed(context);
  reply.ok();
}

function replyLibrary(reply: Reply, { name, functions, source }: FunctionLibrary, withCode: boolean): void {
  reply.map(withCode ? 4 : 3);
  reply.bulkText('library_name');
  reply.bulkText(name);
  reply.bulkText('engine');
  reply.bulkText('LUA');
  reply.bulkText('functions');
  reply.array(functions.length);
  for (const each of functions) {
    reply.map(3);
    reply.bulkText('name');
    reply.bulkText(each.name);
    reply.bulkText('description');
    if (each.description === undefined) reply.null();
    else replyBytes(reply, each.description);
    reply.bulkText('flags');
    reply.set(each.flags.length);
    for (const flag of each.flags) reply.simple(flag);
  }
  if (!withCode) return;
  reply.bulkText('library_code');
  replyBytes(reply, source);
}

function replyBytes(reply: Reply, text: string): void {
  const bytes = Buffer.from(text, 'latin1');
  reply.bulk(bytes, 0, bytes.length);
}

function list(context: CommandContext): void {
  const { args, reply } = context;
  let withCode = false;
  let pattern: string | undefined;
  for (let i = 2; i < args.count; i++) {
    if (!withCode && args.is(i, 'WITHCODE')) withCode = true;
    else if (pattern === undefined && args.is(i, 'LIBRARYNAME')) {
      if (++i === args.count) return reply.error('ERR library name argument was not given');
      pattern = args.latin1(i).toLowerCase();
    } else return reply.error(`ERR Unknown argument ${printed(args, i)}`);
  }
  const found = [...librariesOf(context)].filter(
    ({ name }) => pattern === undefined || globMatchText(pattern, name.toLowerCase()),
  );
  reply.array(found.length);
  for (const library of found) replyLibrary(reply, library, withCode);
}

function stats(context: CommandContext): void {
  const { reply } = context;
  const libraries = librariesOf(context);
  reply.map(2);
  reply.bulkText('running_script');
  reply.null();
  reply.bulkText('engines');
  reply.map(1);
  reply.bulkText('LUA');
  reply.map(2);
  reply.bulkText('libraries_count');
  reply.integer(libraries.size);
  reply.bulkText('functions_count');
  reply.integer(libraries.functionCount);
}

function dump(context: CommandContext): void {
  const payload = libraryPayload(librariesOf(context));
  context.reply.bulk(payload, 0, payload.length);
}
const callFlags: readonly CommandFlag[] = ['noscript', 'stale', 'skip_monitor', 'no_mandatory_keys', 'movablekeys'];

const command = family({ group: 'scripting', categories: ['scripting'], since: '7.0.0' });

const subcommands: readonly CommandSpec[] = [
  command('delete', {
    usage: 'library-name',
    arity: 3,
    flags: ['write', 'noscript'],
    sharedWhen: always,
    summary: 'Deletes a library and its functions',
    grows: 'never',
    propagates: byHandler,
    events: noEvents,
    handler: stamping(remove),
  }),
  command('dump', {
    arity: 2,
    class: 'read',
    flags: ['noscript'],
    summary: 'Returns all libraries as bytes',
    complexity: 'O(N) with N functions',
    handler: dump,
  }),
  command('flush', {
    usage: '[ASYNC|SYNC]',
    arity: -2,
    flags: ['write', 'noscript'],
    sharedWhen: always,
    summary: 'Deletes all libraries',
    complexity: 'O(N) with N functions',
    grows: 'never',
    propagates: byHandler,
    events: noEvents,
    handler: stamping(flush),
  }),
  command('help', {
    arity: 2,
    flags: ['loading', 'stale'],
    summary: 'Returns help about the subcommands',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: ({ reply }) => replyHelp(reply, 'function', FUNCTION_HELP),
  }),
  command('kill', {
    arity: 2,
    flags: ['noscript', 'allow_busy'],
    summary: 'Replies that no function is under way',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: ({ reply }) => reply.error('NOTBUSY No scripts in execution right now.'),
  }),
  command('list', {
    usage: '[LIBRARYNAME library-name-pattern] [WITHCODE]',
    arity: -2,
    class: 'read',
    flags: ['noscript'],
    summary: 'Returns the libraries and their functions',
    complexity: 'O(N) with N functions',
    handler: list,
  }),
  command('load', {
    usage: '[REPLACE] function-code',
    arity: -3,
    flags: ['write', 'denyoom', 'noscript'],
    sharedWhen: always,
    summary: 'Makes a library',
    complexity: 'O(1), and the time that it takes to compile',
    grows: 'carried',
    propagates: byHandler,
    events: noEvents,
    handler: stamping(load),
  }),
  command('restore', {
    usage: 'serialized-value [FLUSH|APPEND|REPLACE]',
    arity: -3,
    flags: ['write', 'denyoom', 'noscript'],
    sharedWhen: always,
    summary: 'Adds the libraries that FUNCTION DUMP has given',
    complexity: 'O(N) with N functions',
    grows: 'carried',
    propagates: byHandler,
    events: noEvents,
    handler: stamping(restore),
  }),
  command('stats', {
    arity: 2,
    class: 'read',
    flags: ['noscript', 'allow_busy'],
    summary: 'Returns how many libraries and functions there are',
    handler: stats,
  }),
];

export const functionCommands: readonly CommandSpec[] = [
  command('fcall', {
    usage: 'function numkeys [key...] [arg...]',
    arity: -3,
    class: 'write',
    flags: callFlags,
    keysCountedAt: 2,
    keyFlags: ['RW', 'access', 'update'],
    reach: 'script',
    popsElements: true,
    summary: 'Calls a function',
    complexity: 'Depends on the function',
    writesWhen: (args, known) =>
      known?.libraries.findFunction(args.latin1(1))?.function.flags.includes('no-writes') !== true,
    grows: 'called',
    propagates: changesNoKey,
    events: noEvents,
    historyOf: (args, scripting) =>
      functionsOf({ scripting }).historyOf(scripting.libraries.findFunction(args.latin1(1))?.function),
    handler: (context) => functionsOf(context).call(context, false),
  }),
  command('fcall_ro', {
    usage: 'function numkeys [key...] [arg...]',
    arity: -3,
    flags: ['readonly', ...callFlags],
    keysCountedAt: 2,
    keyFlags: ['RO', 'access'],
    reach: 'script',
    summary: 'Calls a function that only reads, on this node',
    complexity: 'Depends on the function',
    handler: (context) => functionsOf(context).call(context, true),
  }),
  command('function', {
    arity: -2,
    class: 'write',
    categories: [],
    summary: 'Manages functions',
    complexity: 'By subcommand',
    grows: 'never',
    propagates: changesNoKey,
    events: noEvents,
    handler: replyUnknownSubcommand,
    subcommands,
  }),
];
