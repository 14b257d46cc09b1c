// Parses a command's `usage` into the tree of arguments that COMMAND DOCS replies.
//
//   name  name:int     A value. Types: key, int, double, time, pattern, string. Without one, USUAL_TYPES decides.
//   WORD  *  ""        A token, which the client sends as it is: anything that begins with no lower-case letter.
//   [a b]  (a b)       An optional group, and a required one.
//   [NX|XX]  (a|b c)   One of several choices.
//   key...  (a b)...   Once or more. [GET pattern]... repeats the token, [WEIGHTS weight...] only the value.
//
// Example: "key [NX|XX] [CH] (score:double member)...".
import { assert, must } from '../base/assert.ts';

type ValueType = 'key' | 'integer' | 'double' | 'unix-time' | 'pattern' | 'string';

export interface Argument {
  readonly name: string;
  readonly type: ValueType | 'pure-token' | 'oneof' | 'block';
  /** Keyword that comes before the argument, or that is the argument if its type is pure-token. */
  readonly token?: string;
  readonly optional?: boolean;
  readonly multiple?: boolean;
  /** The token comes before each repetition. */
  readonly multipleToken?: boolean;
  /** Choices of a oneof, or members of a block. */
  readonly arguments?: readonly Argument[];
}

const TYPES = new Map<string, ValueType>([
  ['key', 'key'],
  ['int', 'integer'],
  ['double', 'double'],
  ['time', 'unix-time'],
  ['pattern', 'pattern'],
  ['string', 'string'],
]);

/** Types of names that have none. All other names are strings. */
const USUAL_TYPES = new Map<string, ValueType>([
  ['key', 'key'],
  ['pattern', 'pattern'],
  ['count', 'integer'],
  ['cursor', 'integer'],
  ['numkeys', 'integer'],
  ['numfields', 'integer'],
  ['seconds', 'integer'],
  ['milliseconds', 'integer'],
  ['unix-time-seconds', 'unix-time'],
  ['unix-time-milliseconds', 'unix-time'],
]);

export function parseUsage(usage: string): Argument[] {
  const tokens = usage
    .replace(/\.\.\.|[[\]()|]/g, ' $& ')
    .split(' ')
    .filter((token) => token !== '');
  const error = (): string => `bad usage '${usage}' before '${tokens.join(' ')}'`;

  function sequence(): Argument[] {
    const items: Argument[] = [];
    while (tokens.length > 0 && !['|', ']', ')'].includes(tokens[0]!)) {
      const token = tokens.shift()!;
      assert(token !== '...', error);
      let item = token === '(' ? group(')') : token === '[' ? { ...group(']'), optional: true } : single(token);
      if (tokens[0] === '...') {
        tokens.shift();
        item = repeated(item);
      }
      items.push(item);
    }
    return items;
  }

  function group(closing: string): Argument {
    const choices: Argument[] = [];
    for (;;) {
      const items = sequence();
      assert(items.length > 0, error);
      choices.push(blockOf(items));
      const next = tokens.shift();
      if (next === closing) break;
      assert(next === '|', error);
    }
    return choices.length === 1 ? choices[0]! : parentOf('oneof', choices);
  }

  const items = sequence();
  assert(tokens.length === 0, error);
  return withTokensJoined(items);
}

function single(token: string): Argument {
  if (token === '""') return { name: 'empty-string', type: 'pure-token', token: '' };
  if (!/^[a-z]/.test(token)) return { name: token.toLowerCase(), type: 'pure-token', token };
  const [name = '', type] = token.split(':');
  if (type === undefined) return { name, type: USUAL_TYPES.get(name) ?? 'string' };
  return { name, type: must(TYPES.get(type), () => `unknown type in '${token}'`) };
}

function repeated(item: Argument): Argument {
  if (item.multiple === true) return { ...parentOf('block', [item]), multiple: true };
  return { ...item, multiple: true, multipleToken: item.token !== undefined && item.type !== 'pure-token' };
}

/** Returns whether `first` is a token that introduces `next`, as in "EX seconds". */
function introduces(first: Argument, next: Argument | undefined): next is Argument {
  const isPlainToken = first.type === 'pure-token' && first.optional !== true && first.multiple !== true;
  return isPlainToken && next !== undefined && next.token === undefined && next.optional !== true;
}

function withTokensJoined(items: readonly Argument[]): Argument[] {
  const joined: Argument[] = [];
  for (const item of items) {
    const before = joined.at(-1);
    if (before !== undefined && introduces(before, item)) joined[joined.length - 1] = { ...item, token: before.token! };
    else joined.push(item);
  }
  return joined;
}

/** Makes one argument of several. A leading token belongs to the whole, as in "LIMIT offset count". */
function blockOf(items: readonly Argument[]): Argument {
  const joined = withTokensJoined(items);
  if (joined.length === 1) return joined[0]!;
  const [first, ...rest] = items as [Argument, ...Argument[]];
  if (!introduces(first, rest[0])) return parentOf('block', joined);
  return { ...parentOf('block', withTokensJoined(rest)), name: first.name, token: first.token! };
}

function parentOf(type: 'oneof' | 'block', children: readonly Argument[]): Argument {
  const name = children.map((child) => child.token?.toLowerCase() ?? child.name).join(type === 'oneof' ? '-or-' : '-');
  return { name, type, arguments: children };
}
