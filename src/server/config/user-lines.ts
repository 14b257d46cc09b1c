// Reads users from files: lines `user NAME rules…` in the configuration, or in redis-server's aclfile. Prepares them
// for the log: each user once, passwords as hashes, nothing that depends on this node's configuration.
import { USERS_RULES_BYTES_MAX } from '../../base/limits.ts';
import { CommandNames } from '../../commands/acl/command-names.ts';
import { hasSpaces, RuleError } from '../../commands/acl/selector.ts';
import { joinedRules, RULES_BYTES_MAX, UserState } from '../../commands/acl/user.ts';
import { tooManyRules, tooManyUsers, USERS_MAX } from '../../commands/acl/users.ts';
import type { CommandTable } from '../../commands/table.ts';
import { bytesOf, fileText, LINE_END } from './config-text.ts';
import { unmeantInAclFile } from './unmeant-text.ts';

/** Matches a rule about a password, also inside a selector. */
const PASSWORD_SIGN = /(^|[( ])['"]?[><#!]/;

/** Arguments in latin1, and their place. */
export interface GivenUser {
  readonly where: string;
  readonly args: readonly string[];
}

export interface ReadUsers {
  readonly lines: readonly string[];
  readonly mistakes: readonly string[];
}

/** `firstRules`: rules that every user starts with. `table`: the commands that rules may name. */
export function readUsers(given: readonly GivenUser[], firstRules: readonly string[], table: CommandTable): ReadUsers {
  if (given.length === 0) return { lines: [], mistakes: [] };
  const names = CommandNames.of(table);
  const known = new Set<string>();
  const mistakes: string[] = [];
  const lines = given.map(({ where, args: [, name = '', ...rules] }) => {
    if (name === '' || hasSpaces(name)) mistakes.push(`${where}: username '${name}' contains invalid characters.`);
    else if (known.has(name)) mistakes.push(`${where}: WARNING: Duplicate user '${name}' found.`);
    known.add(name);
    const state = new UserState();
    for (const rule of firstRules) state.set(rule);
    for (const error of errorsOf(state, rules, names)) mistakes.push(`${where}: ${error}`);
    const text = state.text();
    if (text.length > RULES_BYTES_MAX) mistakes.push(`${where}: ${RuleError.tooLong}.`);
    return `user ${name} ${text}`;
  });
  if (given.length > USERS_MAX) mistakes.push(`${given[USERS_MAX]!.where}: ${tooManyUsers.slice(4)}.`);
  if (lines.reduce((sum, { length }) => sum + length, 0) > USERS_RULES_BYTES_MAX)
    mistakes.push(`${given[0]!.where}: ${tooManyRules.slice(4)}.`);
  return { lines, mistakes };
}

/**
 * Names each wrong rule by its text, or by its position if the text may be a password: one with its sign, the rest of
 * one that has spaces, or a bare one in a line that has no other.
 */
function errorsOf(state: UserState, rules: readonly string[], names: CommandNames): string[] {
  const joined = joinedRules(rules);
  if (typeof joined === 'string')
    return [`Unmatched parenthesis in selector definition, at rule ${rules.lastIndexOf(joined) + 1}.`];
  const hasLogin = joined.some((rule) => /^([>#]|nopass$)/i.test(rule));
  let followsPassword = false;
  return joined.flatMap((rule, i) => {
    const error = state.set(rule, { names });
    const isBare = !/^([-+~%&(@]|db=)/i.test(rule);
    const mayBePassword = PASSWORD_SIGN.test(rule) || (error !== undefined && isBare && (followsPassword || !hasLogin));
    followsPassword = mayBePassword;
    if (error === undefined) return [];
    const named = mayBePassword ? `${i + 1} (not shown, since it may be a password)` : `'${rule}'`;
    return [`Error in applying operation ${named}: ${error}.`];
  });
}

/** Skips lines that begin with `#`. Later in a line, that sign begins the hash of a password. */
export function readUserFile(
  file: string,
  bytes: Uint8Array,
  firstRules: readonly string[],
  table: CommandTable,
): ReadUsers {
  const given: GivenUser[] = [];
  const mistakes: string[] = [];
  const text = fileText(bytes);
  if (typeof text !== 'string') return { lines: [], mistakes: [`${file}: ${text.error}.`] };
  Buffer.from(bytesOf(text))
    .toString('latin1')
    .split(LINE_END)
    .forEach((line, i) => {
      const args = line.split(/[ \t]+/).filter((arg) => arg !== '');
      if (args.length === 0 || args[0]!.startsWith('#')) return;
      const where = `${file}:${i + 1}`;
      const unmeant = args
        .slice(2)
        .map((rule) => unmeantInAclFile(Buffer.from(rule, 'latin1').toString()))
        .find(Boolean);
      if (unmeant !== undefined) mistakes.push(`${where}: ${unmeant}.`);
      else if (args[0] !== 'user' || args.length < 2)
        mistakes.push(`${where}: should start with user keyword followed by the username.`);
      else given.push({ where, args });
    });
  const read = readUsers(given, firstRules, table);
  return { lines: read.lines, mistakes: [...mistakes, ...read.mistakes] };
}

export const firstRulesOf = (values: { readonly 'acl-pubsub-default': string }): readonly string[] =>
  values['acl-pubsub-default'] === 'allchannels' ? ['allchannels'] : [];
