// COMMAND and its subcommands, all derived from the declarations. COMMAND DOCS has no "history".
import { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import { aclCategoriesOf } from '../acl/categories.ts';
import type { ServerApi } from '../api.ts';
import { globMatchText } from '../common/glob.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import type { CommandDeclaration } from '../declaration.ts';
import { Errors, wrongArity } from '../errors.ts';
import { keyFlagsOf, keySpecCount, pushKeyPositions } from '../key-positions.ts';
import { family, type CommandFlag, type CommandSpec } from '../spec.ts';
import { parseUsage, type Argument } from '../usage.ts';
import { tipsOf } from './command-tips.ts';
import { asInRedis8 } from './shown-declaration.ts';

const HELP = [
  '(no subcommand)',
  '    What this node knows about every command.',
  'COUNT',
  '    The number of commands.',
  'DOCS [<command-name> ...]',
  '    Documentation of these commands, or of all.',
  'GETKEYS <full-command>',
  '    The keys of a whole command.',
  'GETKEYSANDFLAGS <full-command>',
  '    The keys of a whole command, and what it does with each.',
  'INFO [<command-name> ...]',
  '    What this node knows about these commands, or about all.',
  'LIST [FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]',
  '    The names of all commands, or of those that match.',
];

/** In Redis's order; may_replicate is not shown. */
const SHOWN_FLAGS: readonly CommandFlag[] = [
  'write',
  'readonly',
  'denyoom',
  'admin',
  'pubsub',
  'noscript',
  'blocking',
  'loading',
  'stale',
  'skip_monitor',
  'skip_slowlog',
  'asking',
  'fast',
  'no_auth',
  'no_async_loading',
  'no_multi',
  'no_mandatory_keys',
  'movablekeys',
  'allow_busy',
];

interface Named {
  readonly name: string;
  readonly spec: CommandDeclaration;
}

function* subcommandsOf({ name, spec }: Named): Iterable<Named> {
  for (const sub of spec.subcommands ?? []) yield { name: `${name}|${sub.name}`, spec: sub };
}

function namedCommands(server: ServerApi): Named[] {
  const commands: Named[] = [];
  for (const spec of server.table.specs) commands.push({ name: spec.name, spec });
  return commands;
}

/** Takes "get" or "config|get", in upper or lower case. */
function findByName(server: ServerApi, name: string): Named | undefined {
  const [container = '', sub, ...more] = name.toLowerCase().split('|');
  const spec = server.table.lookupName(container);
  if (spec === undefined || more.length > 0) return undefined;
  if (sub === undefined) return { name: spec.name, spec };
  const found = spec.subcommands?.find((candidate) => candidate.name === sub);
  return found === undefined ? undefined : { name: `${spec.name}|${found.name}`, spec: found };
}

/** Returns undefined for invalid arguments. */
function keyPositions(spec: CommandDeclaration, args: Args): number[] | undefined {
  const positions: number[] = [];
  pushKeyPositions(spec, args, (position) => positions.push(position));
  return positions.length > 0 ? positions : undefined;
}

function replySimpleSet(reply: Reply, values: readonly string[]): void {
  reply.set(values.length);
  for (const value of values) reply.simple(value);
}

/** Replies key spec number `ordinal`. A command that treats its keys differently has several, each about one key. */
function replyKeySpec(reply: Reply, spec: CommandDeclaration, ordinal: number): void {
  const { first, last, step } = spec.keys;
  // Counted keys are the last spec.
  const counted = spec.keysCountedAt !== undefined && ordinal === keySpecCount(spec) - 1;
  const { keysBehind } = spec;
  const option = spec.keywordSpecs?.[ordinal - 1];
  const keyword = ordinal === 0 ? keysBehind : option;
  const toTheEnd = keysBehind !== undefined || option?.all === true;
  const known = counted || keyword !== undefined || (first > 0 && (ordinal === 0 || last !== first));
  // The last of several specs is about all remaining keys.
  const single = keySpecCount(spec) > 1 && (last > 0 || ordinal < keySpecCount(spec) - 1);
  reply.map(3);
  reply.bulkText('flags');
  replySimpleSet(reply, keyFlagsOf(spec, ordinal));
  reply.bulkText('begin_search');
  reply.map(2);
  reply.bulkText('type');
  reply.bulkText(keyword !== undefined ? 'keyword' : known ? 'index' : 'unknown');
  reply.bulkText('spec');
  reply.map(keyword !== undefined ? 2 : known ? 1 : 0);
  if (keyword !== undefined) {
    reply.bulkText('keyword');
    reply.bulkText(keyword.keyword);
    reply.bulkText('startfrom');
    reply.integer(keyword.from);
  } else if (known) {
    reply.bulkText('index');
    reply.integer(counted ? spec.keysCountedAt : first + ordinal * step);
  }
  reply.bulkText('find_keys');
  reply.map(2);
  reply.bulkText('type');
  reply.bulkText(counted ? 'keynum' : known ? 'range' : 'unknown');
  reply.bulkText('spec');
  reply.map(known ? 3 : 0);
  if (!known) return;
  if (counted) return replyKeyNumbers(reply, spec.countedStep ?? 1);
  reply.bulkText('lastkey');
  // Counts from the first key, unlike the range's last key.
  reply.integer(toTheEnd ? -1 : single ? 0 : last < 0 ? last : last - first);
  reply.bulkText('keystep');
  reply.integer(single || keysBehind !== undefined ? 1 : step);
  reply.bulkText('limit');
  reply.integer(keysBehind === undefined ? 0 : 2);
}

function replyKeyNumbers(reply: Reply, step: number): void {
  reply.bulkText('keynumidx');
  reply.integer(0);
  reply.bulkText('firstkey');
  reply.integer(1);
  reply.bulkText('keystep');
  reply.integer(step);
}

function replyInfo(context: CommandContext, command: Named | undefined): void {
  const { reply } = context;
  if (command === undefined) return reply.null();
  const { name } = command;
  const spec = asInRedis8(command.spec);
  reply.array(10);
  reply.bulkText(name);
  reply.integer(spec.arity);
  replySimpleSet(
    reply,
    SHOWN_FLAGS.filter((flag) => spec.flags.includes(flag)),
  );
  reply.integer(spec.keys.first);
  reply.integer(spec.keys.last);
  reply.integer(spec.keys.step);
  replySimpleSet(
    reply,
    aclCategoriesOf(spec).map((category) => `@${category}`),
  );
  const tips = tipsOf(name);
  reply.set(tips.length);
  for (const tip of tips) reply.bulkText(tip);
  const keySpecs = keySpecCount(spec);
  reply.set(keySpecs);
  for (let i = 0; i < keySpecs; i++) replyKeySpec(reply, spec, i);
  const subcommands = [...subcommandsOf(command)];
  reply.array(subcommands.length);
  for (const sub of subcommands) replyInfo(context, sub);
}

/** Parsed usages. Parsing waits for the first COMMAND DOCS, so that it does not slow the start. */
const trees = new WeakMap<CommandDeclaration, readonly Argument[]>();

function argumentsOf(spec: CommandDeclaration): readonly Argument[] {
  let tree = trees.get(spec);
  if (tree === undefined) trees.set(spec, (tree = parseUsage(spec.usage)));
  return tree;
}

const keysIn = (tree: readonly Argument[]): Argument[] =>
  tree.flatMap((argument) => (argument.type === 'key' ? argument : keysIn(argument.arguments ?? [])));

/**
 * Pairs keys and key specs in order. The last of several keys gets the last spec: SORT has one for its patterns too.
 */
function keySpecsOf(spec: CommandDeclaration, tree: readonly Argument[]): ReadonlyMap<Argument, number> {
  const last = keySpecCount(spec) - 1;
  return new Map(keysIn(tree).map((key, i, keys) => [key, i > 0 && i === keys.length - 1 ? last : Math.min(i, last)]));
}

/** Replies the field "arguments". */
function replyArguments(reply: Reply, tree: readonly Argument[], keySpecs: ReadonlyMap<Argument, number>): void {
  reply.bulkText('arguments');
  reply.array(tree.length);
  for (const argument of tree) {
    const { name, type, token, optional, multiple, multipleToken, arguments: children } = argument;
    const texts = Object.entries({ name, type, display_text: children === undefined ? name : undefined, token }).filter(
      (field): field is [string, string] => field[1] !== undefined,
    );
    const flags = Object.entries({ optional, multiple, multiple_token: multipleToken }).flatMap(([flag, isSet]) =>
      isSet === true ? [flag] : [],
    );
    reply.map(texts.length + Number(type === 'key') + Number(flags.length > 0) + Number(children !== undefined));
    for (const text of texts.flat()) reply.bulkText(text);
    if (type === 'key') {
      reply.bulkText('key_spec_index');
      reply.integer(keySpecs.get(argument)!);
    }
    if (flags.length > 0) {
      reply.bulkText('flags');
      replySimpleSet(reply, flags);
    }
    if (children !== undefined) replyArguments(reply, children, keySpecs);
  }
}

function replyDocs(reply: Reply, command: Named): void {
  const { spec } = command;
  const subcommands = [...subcommandsOf(command)];
  const tree = argumentsOf(spec);
  reply.map(4 + Number(tree.length > 0) + Number(subcommands.length > 0));
  reply.bulkText('summary');
  reply.bulkText(spec.summary);
  reply.bulkText('since');
  reply.bulkText(spec.since);
  reply.bulkText('group');
  reply.bulkText(spec.group);
  reply.bulkText('complexity');
  reply.bulkText(spec.complexity);
  if (tree.length > 0) replyArguments(reply, tree, keySpecsOf(spec, tree));
  if (subcommands.length === 0) return;
  reply.bulkText('subcommands');
  reply.map(subcommands.length);
  for (const sub of subcommands) {
    reply.bulkText(sub.name);
    replyDocs(reply, sub);
  }
}

function replyInfoOfAll(context: CommandContext): void {
  const { reply, server } = context;
  const commands = namedCommands(server);
  reply.array(commands.length);
  for (const command of commands) replyInfo(context, command);
}

function handleCommand(context: CommandContext): void {
  if (context.args.count > 1) replyUnknownSubcommand(context);
  else replyInfoOfAll(context);
}

function info(context: CommandContext): void {
  const { args, reply, server } = context;
  if (args.count === 2) return replyInfoOfAll(context);
  reply.array(args.count - 2);
  for (let i = 2; i < args.count; i++) replyInfo(context, findByName(server, args.latin1(i)));
}

function docs({ args, reply, server }: CommandContext): void {
  const commands = args.count === 2 ? namedCommands(server) : [];
  for (let i = 2; i < args.count; i++) {
    const found = findByName(server, args.latin1(i));
    if (found !== undefined) commands.push(found);
  }
  reply.map(commands.length);
  for (const found of commands) {
    reply.bulkText(found.name);
    replyDocs(reply, found);
  }
}

function resolve(server: ServerApi, args: Args, first: number): CommandSpec | undefined {
  const spec = server.table.lookupName(args.latin1(first).toLowerCase());
  if (spec?.subcommands === undefined || spec.subcommands.length === 0 || args.count === first + 1) return spec;
  const sub = args.latin1(first + 1).toLowerCase();
  return spec.subcommands.find((candidate) => candidate.name === sub);
}

function getKeys(context: CommandContext, withFlags: boolean): void {
  const { args, reply, server } = context;
  if (args.count === 3 && !context.hasRedis8Forms)
    return reply.error(wrongArity(`command|${args.latin1(1).toLowerCase()}`));
  const innerAt = 2 + (resolve(server, args, 2)?.wraps?.argCount ?? 0);
  const first = args.count > innerAt ? innerAt : 2;
  const spec = resolve(server, args, first);
  if (spec === undefined) return reply.error('ERR Invalid command specified');
  if (keySpecCount(spec) === 0) return reply.error('ERR The command has no key arguments');
  const count = args.count - first;
  if ((spec.arity > 0 && spec.arity !== count) || count < -spec.arity) {
    return reply.error('ERR Invalid number of arguments specified for command');
  }
  const inner = new Args();
  inner.reset(args.bytes);
  for (let i = first; i < args.count; i++) inner.push(args.start(i), args.end(i));
  const positions = keyPositions(spec, inner);
  if (positions === undefined) {
    if (spec.flags.includes('no_mandatory_keys')) return reply.array(0);
    return reply.error('ERR Invalid arguments specified for command');
  }
  const declared = asInRedis8(spec);
  reply.array(positions.length);
  positions.forEach((position, ordinal) => {
    if (withFlags) reply.array(2);
    reply.bulk(inner.bytes, inner.start(position), inner.end(position));
    // `incomplete` describes a spec, but these keys come from the arguments.
    if (withFlags)
      replySimpleSet(
        reply,
        spec.keyFlagsFrom?.(inner, ordinal) ?? keyFlagsOf(declared, ordinal).filter((flag) => flag !== 'incomplete'),
      );
  });
}

function list({ args, reply, server }: CommandContext): void {
  let keep: ((command: Named) => boolean) | undefined;
  if (args.count > 2) {
    if (args.count !== 5 || !args.is(2, 'FILTERBY')) return reply.error(Errors.syntax);
    const wanted = args.latin1(4);
    if (args.is(3, 'MODULE')) keep = () => false;
    else if (args.is(3, 'ACLCAT')) keep = ({ spec }) => aclCategoriesOf(spec).includes(wanted.toLowerCase());
    else if (args.is(3, 'PATTERN')) keep = ({ name }) => globMatchText(wanted, name, true);
    else return reply.error(Errors.syntax);
  }
  const names: string[] = [];
  for (const found of namedCommands(server)) {
    if (keep === undefined || keep(found)) names.push(found.name);
    for (const sub of subcommandsOf(found)) if (keep === undefined || keep(sub)) names.push(sub.name);
  }
  reply.array(names.length);
  for (const name of names) reply.bulkText(name);
}
const perCommand = 'O(N) where N is the number of commands to look up';
const perArgument = 'O(N) where N is the number of arguments to the command';

const command = family({ group: 'server', categories: ['connection'], flags: ['loading', 'stale'] });

export const commandInfoCommands: readonly CommandSpec[] = [
  command('command', {
    arity: -1,
    since: '2.8.13',
    summary: 'What this node knows about its commands',
    complexity: 'O(N) where N is the total number of Redis commands',
    outsideLog: { concerns: 'connection', catchesUp: false },
    handler: handleCommand,
    subcommands: [
      command('count', {
        arity: 2,
        since: '2.8.13',
        summary: 'The number of commands',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply, server }) => reply.integer(namedCommands(server).length),
      }),
      command('docs', {
        usage: '[command-name...]',
        arity: -2,
        since: '7.0.0',
        summary: 'Documentation of commands',
        complexity: perCommand,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: docs,
      }),
      command('getkeys', {
        usage: 'command [arg...]',
        arity: -3,
        since: '2.8.13',
        summary: 'The keys of a whole command',
        complexity: perArgument,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: (context) => getKeys(context, false),
      }),
      command('getkeysandflags', {
        usage: 'command [arg...]',
        arity: -3,
        since: '7.0.0',
        summary: 'The keys of a whole command, and what it does with each',
        complexity: perArgument,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: (context) => getKeys(context, true),
      }),
      command('help', {
        arity: 2,
        since: '5.0.0',
        summary: 'The subcommands of COMMAND',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: ({ reply }) => replyHelp(reply, 'command', HELP),
      }),
      command('info', {
        usage: '[command-name...]',
        arity: -2,
        since: '2.8.13',
        summary: 'What this node knows about some commands',
        complexity: perCommand,
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: info,
      }),
      command('list', {
        usage: '[FILTERBY (MODULE module-name|ACLCAT category|PATTERN pattern)]',
        arity: -2,
        since: '7.0.0',
        summary: 'The names of the commands',
        complexity: 'O(N) where N is the total number of Redis commands',
        outsideLog: { concerns: 'connection', catchesUp: false },
        handler: list,
      }),
    ],
  }),
];
