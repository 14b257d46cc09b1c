// ACL. Changes of users are writes, so they hold on all nodes. The log has only hashes of passwords.
import { must } from '../../base/assert.ts';
import { USERS_RULES_BYTES_MAX } from '../../base/limits.ts';
import { Args } from '../../resp/args.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerApi } from '../api.ts';
import { replyLatin1 as bulk, replyOutcome } from '../common/reply-forms.ts';
import { replyHelp, replyUnknownSubcommand } from '../connection/commands.ts';
import type { CommandContext } from '../context.ts';
import { always } from '../declaration.ts';
import { noEvents } from '../effects/events.ts';
import { changesNoKey } from '../effects/propagation.ts';
import { unknownSubcommand, wrongArity } from '../errors.ts';
import { family, type CommandFlag, type CommandSpec } from '../spec.ts';
import type { CommandTable } from '../table.ts';
import { ABSENT_CATEGORIES } from './absent-names.ts';
import { KEEP_PASSWORDS, type UserFileApi } from './api.ts';
import { ACL_CATEGORIES } from './categories.ts';
import { CommandNames } from './command-names.ts';
import { scopeOf } from './denials.ts';
import { effectiveRules } from './rights.ts';
import { channelRules, commandsText, databaseRule, hasSpaces, keyRules, RuleError, type Selector } from './selector.ts';
import { applyRules, DEFAULT_USER, hashOf, type User, UserState } from './user.ts';
import { EVERYTHING, lostPassword, splitRules, tooManyRules, type UserLine, type Users } from './users.ts';

const SECRET_BITS = 256;
const SECRET_BITS_MAX = 4096;
const SHOWN_REFUSED = 10;
const NAME_BYTES_MAX = 1024;
const NO_FILE =
  'ERR This Redis instance is not configured to use an ACL file. You may want to specify users via the ACL SETUSER command and then issue a CONFIG REWRITE (assuming you have a Redis configuration file set) in order to store users in the Redis configuration.';
/**
 * Faults that follow from the rules alone and keep a command out of the log. Others depend on the user's state at
 * apply.
 */
const OF_RULES: readonly RuleError[] = [
  RuleError.unknown,
  RuleError.syntax,
  RuleError.hash,
  RuleError.argumentOfSubcommand,
  RuleError.databaseRange,
  RuleError.tooLong,
];

const HELP = [
  'CAT [<category>]',
  '    List all commands that belong to <category>, or all command categories',
  '    when no category is specified.',
  'DELUSER <username> [<username> ...]',
  '    Delete a list of users.',
  'DRYRUN <username> <command> [<arg> ...]',
  '    Returns whether the user can execute the given command without executing the command.',
  'GETUSER <username>',
  "    Get the user's details.",
  'GENPASS [<bits>]',
  '    Generate a secure 256-bit user password. The optional `bits` argument can',
  '    be used to specify a different size.',
  'LIST',
  '    Show users details in config file format.',
  'LOAD',
  '    Reload users from the ACL file.',
  'LOG [<count> | RESET]',
  '    Show the ACL log entries.',
  'SAVE',
  '    Save the current config to the ACL file.',
  'SETUSER <username> <attribute> [<attribute> ...]',
  '    Create or modify a user with the specified attributes.',
  'USERS',
  '    List all the registered usernames.',
  'WHOAMI',
  '    Return the current connection username.',
];

const usersOf = ({ users }: CommandContext): Users => must(users, 'whoever runs ACL commands knows the users');
const tableOf = ({ scripting }: CommandContext): CommandTable => must(scripting, 'and the commands').table;

function replyTexts(reply: Reply, texts: readonly string[]): void {
  reply.array(texts.length);
  for (const text of texts) bulk(reply, text);
}

function argumentsFrom(args: Args, from: number): string[] {
  return Array.from({ length: Math.max(0, args.count - from) }, (_, i) => args.latin1(from + i));
}

// --- Commands that change users

function nameError(name: string): string | undefined {
  if (name.length > NAME_BYTES_MAX) return `ERR a username may have ${NAME_BYTES_MAX} bytes`;
  return hasSpaces(name) ? "ERR Usernames can't contain spaces or null characters" : undefined;
}

const withHashes = (rules: readonly string[]): string[] =>
  rules.map((rule) =>
    rule.startsWith('>') ? `#${hashOf(rule.slice(1))}` : rule.startsWith('<') ? `!${hashOf(rule.slice(1))}` : rule,
  );

/** Returns the command for the log, with this node's rules for new users written out. */
function setUserForLog(args: Args, { accounts, table }: ServerApi, users: Users): readonly string[] | string {
  const name = args.latin1(2);
  const error = nameError(name);
  if (error !== undefined) return error;
  if (name === DEFAULT_USER && users.lacksOwnPassword) return lostPassword;
  const user = users.find(name);
  const given = withHashes(argumentsFrom(args, 3));
  const state = user?.state.copy() ?? new UserState();
  const wrong = applyRules(state, given, { names: CommandNames.of(table) });
  if (wrong !== undefined && OF_RULES.includes(wrong.fault)) return wrong.text;
  const rulesBytes = state.text().length;
  if (rulesBytes > (user?.rulesBytes ?? 0) && users.rulesBytesBeside(name) + rulesBytes > USERS_RULES_BYTES_MAX)
    return tooManyRules;
  const first: string[] = user === undefined ? [...accounts.firstRules] : [];
  if (name === DEFAULT_USER && !users.isDefaultSet)
    for (const hash of users.default.state.passwords) first.push(`#${hash}`);
  const rules = given.map((rule) => {
    if (rule.toLowerCase() === 'reset') return [rule, ...accounts.firstRules];
    return rule.startsWith('(') ? [['(', ...accounts.firstRules, rule.slice(1)].join(' ').replace('( ', '(')] : [rule];
  });
  return ['ACL', 'SETUSER', name, ...first, ...rules.flat()];
}

function setUser(context: CommandContext): void {
  const { args, old, reply } = context;
  const name = args.latin1(2);
  const error = nameError(name) ?? usersOf(context).set(name, argumentsFrom(args, 3), { old });
  if (error === undefined) context.stamps.changed(context, 'user', name);
  replyOutcome(reply, error);
}

function deleteUsers(context: CommandContext): void {
  const { args, reply } = context;
  const names = argumentsFrom(args, 2);
  if (names.includes(DEFAULT_USER)) return reply.error("ERR The 'default' user cannot be removed");
  const users = usersOf(context);
  const deleted = names.filter((name) => users.delete(name));
  for (const name of deleted) context.stamps.changed(context, 'user', name, true);
  reply.integer(deleted.length);
}

/** Parses "user alice on …", the form of files and of ACL LOAD in the log. */
function userLine(text: string): UserLine {
  const [, name = '', ...rules] = splitRules(text);
  return { name, rules };
}

/**
 * Returns the line that leaves the default user its passwords, except the `dropped` ones. Without it, each node's own
 * requirepass would apply again, although it may have been replaced.
 */
function keptDefault(users: Users, dropped: readonly string[]): UserLine[] {
  const { isOn, needsNoPassword, passwords } = users.default.state;
  // A restore leaves the user so if its password was replaced after the moment.
  if (isOn && !needsNoPassword && passwords.length === 0)
    return [{ name: DEFAULT_USER, rules: [...EVERYTHING, 'resetpass'] }];
  const kept = users.isDefaultSet ? passwords.map((hash) => `#${hash}`).filter((rule) => !dropped.includes(rule)) : [];
  return kept.length === 0 ? [] : [{ name: DEFAULT_USER, rules: [...EVERYTHING, ...kept, isOn ? 'on' : 'off'] }];
}

/** Nodes send IF-NONE with the users of their files. It does nothing if users are already set. */
function load(context: CommandContext): void {
  const { args, old, reply } = context;
  const users = usersOf(context);
  const isFirst = args.count > 2 && args.is(2, 'IF-NONE');
  if (isFirst && users.isSet) return reply.ok();
  const before = users.setNames;
  const lines = argumentsFrom(args, isFirst ? 3 : 2).flatMap((text) =>
    text.startsWith(KEEP_PASSWORDS) ? keptDefault(users, splitRules(text)) : userLine(text),
  );
  const error = users.replace(lines, { old }, context.hasRedis8Forms);
  if (error === undefined && !isFirst) {
    const after = new Set(users.setNames);
    for (const name of new Set([...before, ...after])) context.stamps.changed(context, 'user', name, !after.has(name));
  }
  replyOutcome(reply, error);
}

function loadForLog(_: Args, { accounts }: ServerApi): readonly string[] | string {
  const loaded = accounts.file?.load() ?? { error: NO_FILE };
  if ('error' in loaded) return loaded.error;
  return loaded.lines.reduce((sum, { length }) => sum + length, 0) > USERS_RULES_BYTES_MAX
    ? tooManyRules
    : ['ACL', 'LOAD', ...loaded.lines];
}

function save({ reply, server }: CommandContext): void {
  const file: UserFileApi | undefined = server.accounts.file;
  replyOutcome(reply, file === undefined ? NO_FILE : file.save());
}

// --- Commands that show users

/** Adds the flag that Redis 8.8 gives every new user. */
function shownState({ state }: User, { hasRedis8Forms }: CommandContext): UserState {
  if (!hasRedis8Forms || state.sanitizing !== '') return state;
  return Object.assign(state.copy(), { sanitizing: 'sanitize-payload' });
}

const shownRules = (selector: Selector, context: CommandContext): readonly string[] =>
  context.hasRedis8Forms ? selector.commands : effectiveRules(selector, tableOf(context));

function replySelector(reply: Reply, selector: Selector, context: CommandContext, withDatabases: boolean): void {
  const texts = {
    commands: commandsText(shownRules(selector, context)),
    keys: keyRules(selector).join(' '),
    channels: channelRules(selector).join(' '),
    ...(withDatabases ? { databases: databaseRule(selector) } : {}),
  };
  for (const [name, text] of Object.entries(texts)) {
    reply.bulkText(name);
    bulk(reply, text);
  }
}

function getUser(context: CommandContext): void {
  const { args, reply } = context;
  const user = usersOf(context).find(args.latin1(2));
  if (user === undefined) return reply.null();
  const { flags, hasDatabaseRules, passwords, selectors } = shownState(user, context);
  const [own, ...others] = selectors;
  // Clients of Redis read these fields by position, so only users with rules about databases get Valkey's field.
  reply.map(hasDatabaseRules ? 7 : 6);
  reply.bulkText('flags');
  reply.set(flags.length);
  for (const flag of flags) reply.bulkText(flag);
  reply.bulkText('passwords');
  replyTexts(reply, passwords);
  replySelector(reply, own!, context, hasDatabaseRules);
  reply.bulkText('selectors');
  reply.array(others.length);
  for (const selector of others) {
    reply.map(hasDatabaseRules ? 4 : 3);
    replySelector(reply, selector, context, hasDatabaseRules);
  }
}

function list(context: CommandContext): void {
  const rulesOf = (user: User): string => shownState(user, context).text((selector) => shownRules(selector, context));
  replyTexts(
    context.reply,
    usersOf(context).all.map((user) => `user ${user.name} ${rulesOf(user)}`),
  );
}

function cat({ args, hasRedis8Forms, reply, server }: CommandContext): void {
  const isListed = (name: string): boolean => hasRedis8Forms || !ABSENT_CATEGORIES.includes(name);
  if (args.count === 2) return replyTexts(reply, ACL_CATEGORIES.filter(isListed));
  if (args.count > 3)
    return reply.error(`ERR unknown subcommand or wrong number of arguments for '${args.latin1(1)}'. Try ACL HELP.`);
  const category = args.latin1(2);
  const lower = category.toLowerCase();
  const names = ABSENT_CATEGORIES.includes(lower) ? [] : CommandNames.of(server.table).inCategory(lower);
  if (names === undefined) reply.error(`ERR Unknown category '${category.slice(0, 128)}'`);
  else replyTexts(reply, names);
}

function dryRun(context: CommandContext): void {
  const { args, reply } = context;
  const table = tableOf(context);
  const user = usersOf(context).find(args.latin1(2));
  if (user === undefined) return reply.error(`ERR User '${args.latin1(2)}' not found`);
  const inner = new Args();
  inner.reset(args.bytes);
  for (let i = 3; i < args.count; i++) inner.push(args.start(i), args.end(i));
  const outer = table.lookup(inner);
  const mayWrap = outer?.wraps !== undefined && user.denial(table, outer, inner, scopeOf(context)) === undefined;
  if (mayWrap && inner.count > outer.wraps.argCount) inner.shift(outer.wraps.argCount);
  const spec = table.lookup(inner);
  if (spec === undefined) return reply.error(`ERR Command '${inner.latin1(0)}' not found`);
  const name = table.fullName(spec);
  if (spec.arity > 0 ? inner.count !== spec.arity : inner.count < -spec.arity) return reply.error(wrongArity(name));
  const denial = user.denial(table, spec, inner, scopeOf(context));
  if (denial === undefined) return reply.ok();
  const { reason, position } = denial;
  if (reason === 'database')
    return bulk(reply, `User ${user.name} has no permissions to access database ${inner.latin1(position)}`);
  const who = context.hasRedis8Forms ? `User ${user.name}` : 'This user';
  bulk(
    reply,
    `${who} has no permissions to ${reason === 'command' ? `run the '${denial.command ?? name}' command` : `access the '${inner.latin1(position)}' ${reason}`}`,
  );
}

function generate({ args, reply, server }: CommandContext): void {
  if (args.count > 3) return reply.error(unknownSubcommand(args.latin1(1), 'acl'));
  const bits = args.count === 3 ? args.integer(2) : SECRET_BITS;
  if (args.count === 3 && args.integer64(2) === undefined)
    return reply.error('ERR value is not an integer or out of range');
  if (!(bits > 0 && bits <= SECRET_BITS_MAX)) {
    return reply.error(
      `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${SECRET_BITS_MAX}`,
    );
  }
  reply.bulkText(server.accounts.secret(Math.ceil(bits / 4)));
}

function log(context: CommandContext): void {
  const { args, reply, server } = context;
  const { accounts } = server;
  if (args.count > 3) return reply.error(unknownSubcommand(args.latin1(1), 'acl'));
  if (args.count === 3 && args.is(2, 'RESET')) {
    accounts.forgetRefused();
    return reply.ok();
  }
  if (args.count === 3 && args.integer64(2) === undefined)
    return reply.error('ERR value is not an integer or out of range');
  const entries = accounts.newestRefusals(args.count === 3 ? Math.max(0, args.integer(2)) : SHOWN_REFUSED);
  reply.array(entries.length);
  for (const entry of entries) {
    const { count, reason, object, username, ageSeconds, client, id, createdMs, updatedMs } = entry;
    reply.map(10);
    reply.bulkText('count');
    reply.integer(count);
    for (const [name, text] of Object.entries({ reason, context: entry.context, object, username })) {
      reply.bulkText(name);
      bulk(reply, text);
    }
    reply.bulkText('age-seconds');
    reply.double(ageSeconds, context);
    reply.bulkText('client-info');
    bulk(reply, client);
    const numbers = { 'entry-id': id, 'timestamp-created': createdMs, 'timestamp-last-updated': updatedMs };
    for (const [name, number] of Object.entries(numbers)) {
      reply.bulkText(name);
      reply.integer(number);
    }
  }
}

/** Hides the user's name too, as Redis does. */
function hideRules(args: Args, push: (position: number) => void): void {
  for (let i = 2; i < args.count; i++) push(i);
}

const flags: readonly CommandFlag[] = ['admin', 'noscript', 'loading', 'stale'];
const open: readonly CommandFlag[] = ['noscript', 'loading', 'stale'];

const command = family({ group: 'server', flags, since: '6.0.0' });

export const aclCommand: CommandSpec = command('acl', {
  arity: -2,
  flags: [],
  summary: 'Commands about users and what they may do',
  complexity: 'Depends on subcommand.',
  outsideLog: { concerns: 'connection', catchesUp: false },
  handler: replyUnknownSubcommand,
  subcommands: [
    command('cat', {
      usage: '[category]',
      arity: -2,
      flags: open,
      summary: 'The categories of commands, or the commands of one',
      complexity: 'O(1) since the categories and commands are a fixed set.',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: cat,
    }),
    command('deluser', {
      usage: 'username...',
      arity: -3,
      class: 'write',
      sharedWhen: always,
      summary: 'Deletes users, and ends their connections',
      complexity: 'O(1) amortized time considering the typical user.',
      forLog: (args) => argumentsFrom(args, 0),
      secretsFrom: hideRules,
      grows: 'never',
      propagates: changesNoKey,
      events: noEvents,
      handler: deleteUsers,
    }),
    command('dryrun', {
      usage: 'username command [arg...]',
      arity: -4,
      class: 'read',
      since: '7.0.0',
      summary: 'Tells whether a user may run a command',
      complexity: 'O(1).',
      handler: dryRun,
    }),
    command('genpass', {
      usage: '[bits:int]',
      arity: -2,
      flags: open,
      summary: 'Makes a password that nobody can guess',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: generate,
    }),
    command('getuser', {
      usage: 'username',
      arity: 3,
      class: 'read',
      summary: 'What a user may do',
      complexity: 'O(N). Where N is the number of password, command and pattern rules that the user has.',
      handler: getUser,
    }),
    command('help', {
      arity: 2,
      flags: ['loading', 'stale'],
      summary: 'The subcommands of ACL',
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: ({ reply }) => replyHelp(reply, 'acl', HELP),
    }),
    command('list', {
      arity: 2,
      class: 'read',
      summary: 'All users, as a file has them',
      complexity: 'O(N). Where N is the number of configured users.',
      handler: list,
    }),
    command('load', {
      arity: 2,
      class: 'write',
      sharedWhen: always,
      summary: "Puts the users of this node's aclfile in the place of all",
      complexity: 'O(N). Where N is the number of configured users.',
      forLog: loadForLog,
      secretsFrom: hideRules,
      grows: 'carried',
      propagates: changesNoKey,
      events: noEvents,
      handler: load,
    }),
    command('log', {
      usage: '[count|RESET]',
      arity: -2,
      summary: 'What users were refused on this node',
      complexity: 'O(N) with N being the number of entries shown.',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: log,
    }),
    command('save', {
      arity: 2,
      summary: "Writes all users into this node's aclfile",
      complexity: 'O(N). Where N is the number of configured users.',
      outsideLog: { concerns: 'node', catchesUp: false },
      handler: save,
    }),
    command('setuser', {
      usage: 'username [rule...]',
      arity: -3,
      class: 'write',
      sharedWhen: always,
      summary: 'Makes or changes a user, on all nodes',
      complexity: 'O(N). Where N is the number of rules provided.',
      forLog: setUserForLog,
      secretsFrom: hideRules,
      grows: 'carried',
      propagates: changesNoKey,
      events: noEvents,
      handler: setUser,
    }),
    command('users', {
      arity: 2,
      class: 'read',
      summary: 'The names of all users',
      complexity: 'O(N). Where N is the number of configured users.',
      handler: (context) =>
        replyTexts(
          context.reply,
          usersOf(context).all.map(({ name }) => name),
        ),
    }),
    command('whoami', {
      arity: 2,
      flags: open,
      summary: "The connection's user",
      outsideLog: { concerns: 'connection', catchesUp: false },
      handler: ({ reply, server, session }) => bulk(reply, server.accounts.userOf(session).name),
    }),
  ],
});
