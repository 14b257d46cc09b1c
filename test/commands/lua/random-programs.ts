// Generates Lua programs from a seed, for our implementation and for lua5.1. They terminate, catch their errors, and
// print nothing that depends on addresses or table order. They avoid the length of a table with holes, which Lua leaves
// undefined. They also avoid arithmetic on two constants, because lua5.1 merges the constants 0 and -0.
import { Prng } from '../../../src/base/prng.ts';

const PRELUDE = `local one, two, text, list, none = 1, 2, 'text', {1, 2, 3}
local function show(v, depth)
  if type(v) ~= 'table' then return type(v) == 'string' and '"' .. v .. '"' or (tostring(v):gsub('^-?nan$', 'nan')) end
  if depth == 3 then return '{...}' end
  local parts = {}
  for k, x in pairs(v) do parts[#parts + 1] = (type(k) == 'table' and 'table' or type(k) == 'function' and 'function' or tostring(k)) .. '=' .. show(x, (depth or 0) + 1) end
  table.sort(parts)
  return '{' .. table.concat(parts, ' ') .. '}'
end
local function out(...) local parts = {} for i = 1, select('#', ...) do parts[i] = show((select(i, ...))) end print(unpack(parts)) end
local object = setmetatable({v = 1, name = 'object', get = function(self, x) return self.v, x end, nested = {a = {b = 'deep'}}}, {
  __add = function(a, b) return 'add' end, __concat = function(a, b) return 'concat' end, __call = function(self, ...) return select('#', ...), ... end,
  __index = function(t, k) return k == 'lazy' and 'made' or nil end, __lt = function(a, b) return true end, __unm = function() return 'minus' end})
g1, g2 = nil, 5
`;
const NUMBERS = ['1', '2', '3', '10', '0.5', '1.5', '100', '1e15', '7', '0x1F', '1e300', '0.1', '255'];
const STRINGS = [
  "''",
  "'a'",
  "'abc'",
  "'10'",
  "'0x10'",
  "' 5 '",
  "'hello world'",
  '"\\0\\255"',
  "'1e2'",
  '[[long\nstring]]',
  "'key'",
  "'x=1, y=2'",
];
const NAMES = ['v', 'name', 'lazy', 'nested', 'a', 'key', 'missing'];
const ARITHMETIC = ['+', '-', '*', '/', '%', '^'];
const COMPARISONS = ['==', '~=', '<', '<=', '>', '>='];
const PATTERN_PARTS = [
  'a',
  'b',
  '.',
  '%a',
  '%d',
  '%s',
  '%w',
  '%W',
  '[abc]',
  '[^a]',
  '[a-z]',
  '[%a_]',
  '%.',
  '(',
  ')',
  '()',
  '*',
  '+',
  '-',
  '?',
  '%1',
  '%b()',
  '%f[%w]',
  '^',
  '$',
  ' ',
  'l',
  'o',
  '%',
  '[',
  'x',
];
const SUBJECTS = ['hello world', 'aabbab', 'x=1, y=22', '(a(b)c)', '', 'foo.bar', '  trim  ', 'THE END', '123abc456'];
const FLAGS = ['', '-', '+', ' ', '0', '#', '-+', '05', '10', '-8', '.0', '.3', '8.3', '-10.2', '+.1', '#.4', '020.10'];

/** The names in scope: the locals of a function and of the functions around it. */
interface Scope {
  readonly locals: readonly string[];
  readonly functions: readonly string[];
  readonly isVararg: boolean;
  readonly isInLoop: boolean;
}

class Writer {
  readonly #random: Prng;
  #count = 0;

  constructor(random: Prng) {
    this.#random = random;
  }

  #pick<T>(items: readonly T[]): T {
    return this.#random.pick(items);
  }

  #list(max: number, write: () => string): string {
    return Array.from({ length: this.#random.below(max + 1) }, write).join(', ');
  }

  program(): string {
    const parts = [PRELUDE];
    const scope: Scope = {
      locals: ['one', 'two', 'text', 'list', 'none', 'object'],
      functions: [],
      isVararg: true,
      isInLoop: false,
    };
    for (let i = this.#random.between(2, 5); i > 0; i--) {
      parts.push(
        this.#random.chance(0.25)
          ? this.#library()
          : `out(pcall(function(...)\n${this.#block(scope, 3)}end, 1, nil, 'x'))\n`,
      );
    }
    return parts.join('');
  }

  /** Calls of string functions with made-up patterns and formats. */
  #library(): string {
    const pattern = Array.from({ length: this.#random.between(1, 5) }, () => this.#pick(PATTERN_PARTS)).join('');
    const subject = this.#pick(SUBJECTS);
    const position = this.#random.chance(0.3) ? `, ${this.#random.between(-4, 8)}` : '';
    const value = this.#pick([...NUMBERS, '-3', '-2.5', "'12'", '123456.789', '2.5', '3.5']);
    return this.#pick([
      `out(pcall(string.find, '${subject}', '${pattern}'${position}))\n`,
      `out(pcall(string.match, '${subject}', '${pattern}'${position}))\n`,
      `out(pcall(string.gsub, '${subject}', '${pattern}', '${this.#pick(['', '<%0>', '%1', '%%', 'z', '%2%1'])}'))\n`,
      `out(pcall(function() local r = {} for a, b in ('${subject}'):gmatch('${pattern}') do r[#r + 1] = show(a) .. show(b) end return r end))\n`,
      `out(pcall(string.format, '%${this.#pick(FLAGS)}${this.#pick(['d', 'i', 'u', 'x', 'X', 'o', 'e', 'E', 'f', 'g', 'G', 's', 'c', 'q'])}|', ${value}))\n`,
      `out(pcall(string.sub, '${subject}', ${this.#random.between(-12, 12)}, ${this.#random.between(-12, 12)}))\n`,
      `out(pcall(string.byte, '${subject}', ${this.#random.between(-12, 12)}, ${this.#random.between(-12, 12)}))\n`,
      `out(tonumber('${this.#pick(['', '-', ' ', '0x', '+'])}${this.#random.below(500)}${this.#pick(['', '.5', 'e2', 'a', ' ', 'e', '.'])}'${this.#random.chance(0.4) ? `, ${this.#random.between(2, 36)}` : ''}))\n`,
    ]);
  }

  #block(scope: Scope, depth: number): string {
    let inner = scope;
    let text = '';
    for (let i = this.#random.between(1, 4); i > 0; i--) {
      const [statement, next] = this.#statement(inner, depth);
      text += statement;
      inner = next;
    }
    if (this.#random.chance(0.15)) return `${text}return ${this.#list(3, () => this.#expression(inner, 2))}\n`;
    return scope.isInLoop && this.#random.chance(0.1) ? `${text}break\n` : text;
  }

  #name(): string {
    return `x${this.#count++}`;
  }

  #statement(scope: Scope, depth: number): [text: string, scope: Scope] {
    const expression = (): string => this.#expression(scope, 2);
    const block = (more: Partial<Scope> = {}): string => this.#block({ ...scope, ...more }, depth - 1);
    switch (this.#random.below(depth > 0 ? 14 : 5)) {
      case 0:
        return [`out(${this.#list(3, expression)})\n`, scope];
      case 1: {
        const names = [this.#name(), this.#name()].slice(this.#random.below(2));
        return [
          `local ${names.join(', ')} = ${expression()}${this.#random.chance(0.3) ? `, ${expression()}` : ''}\n`,
          { ...scope, locals: [...scope.locals, ...names] },
        ];
      }
      case 2:
        return [`${this.#target(scope)} = ${expression()}\n`, scope];
      case 3:
        return [`${this.#target(scope)}, ${this.#target(scope)} = ${expression()}, ${expression()}\n`, scope];
      case 4:
        return [`${this.#pick(['out', ...scope.functions])}(${this.#list(2, expression)})\n`, scope];
      case 5:
      case 6:
        return [
          `if ${expression()} then\n${block()}${this.#random.chance(0.4) ? `elseif ${expression()} then\n${block()}` : ''}${this.#random.chance(0.5) ? `else\n${block()}` : ''}end\n`,
          scope,
        ];
      case 7: {
        const name = this.#name();
        const range = this.#pick([
          '1, 3',
          '3, 1, -1',
          '0.5, 2, 0.5',
          '1, 0',
          `1, ${this.#expression(scope, 1)} == 2 and 2 or 1`,
        ]);
        return [`for ${name} = ${range} do\n${block({ locals: [...scope.locals, name], isInLoop: true })}end\n`, scope];
      }
      case 8: {
        const [key, value] = [this.#name(), this.#name()];
        const subject = this.#pick([
          'ipairs(list)',
          "pairs{'a'}",
          `ipairs{${this.#list(3, expression)}}`,
          `ipairs(${expression()})`,
          "('a b c'):gmatch('%a')",
        ]);
        return [
          `for ${key}, ${value} in ${subject} do\n${block({ locals: [...scope.locals, key, value], isInLoop: true })}end\n`,
          scope,
        ];
      }
      case 9: {
        const name = this.#name();
        // The body does not see its counter, so the loop ends.
        const body = block({ isInLoop: true });
        return [`local ${name} = 0\nwhile ${name} < 3 do\n${name} = ${name} + 1\n${body}end\n`, scope];
      }
      case 10: {
        const name = this.#name();
        return [
          `local ${name} = 0\nrepeat ${name} = ${name} + 1\nlocal y = ${expression()}\nuntil y or ${name} > 2\n`,
          scope,
        ];
      }
      case 11:
        return [`do\n${block()}end\n`, scope];
      default: {
        const name = this.#name();
        return [
          `local function ${name}${this.#functionBody(scope, depth - 1)}\n`,
          { ...scope, functions: [...scope.functions, name] },
        ];
      }
    }
  }

  /** Functions see only functions before them, so that none calls itself. */
  #functionBody(scope: Scope, depth: number): string {
    const parameters = Array.from({ length: this.#random.below(3) }, () => this.#name());
    const isVararg = this.#random.chance(0.3);
    const inner: Scope = {
      locals: [...scope.locals, ...parameters],
      functions: scope.functions,
      isVararg,
      isInLoop: false,
    };
    return `(${[...parameters, ...(isVararg ? ['...'] : [])].join(', ')})\n${this.#block(inner, depth)}end`;
  }

  #target(scope: Scope): string {
    const local = this.#pick(scope.locals);
    return this.#pick([
      local,
      local,
      `g${this.#random.between(1, 2)}`,
      `${local}.${this.#pick(NAMES)}`,
      `list[${this.#random.between(1, 3)}]`,
      `object[${this.#expression(scope, 1)}]`,
    ]);
  }

  #constant(): string {
    return this.#pick([
      this.#pick(NUMBERS),
      this.#pick(NUMBERS),
      this.#pick(STRINGS),
      this.#pick(STRINGS),
      'nil',
      'true',
      'false',
    ]);
  }

  #expression(scope: Scope, depth: number): string {
    const simple = (): string =>
      this.#random.chance(0.4)
        ? this.#constant()
        : this.#pick([...scope.locals, ...scope.locals, 'g1', 'g2', 'missing']);
    if (depth === 0) return simple();
    const inner = (): string => this.#expression(scope, depth - 1);
    const variable = this.#pick(scope.locals);
    switch (this.#random.below(20)) {
      case 0:
      case 1:
      case 2:
        return simple();
      case 3:
      case 4:
        return `(${variable} ${this.#pick(ARITHMETIC)} ${inner()})`;
      case 5:
        return `(${inner()} ${this.#pick(ARITHMETIC)} ${variable})`;
      case 6:
        return `(${inner()} ${this.#pick(COMPARISONS)} ${inner()})`;
      case 7:
        return `(${inner()} .. ${variable}${this.#random.chance(0.3) ? ` .. ${simple()}` : ''})`;
      case 8:
        return `(${inner()} ${this.#pick(['and', 'or'])} ${inner()})`;
      case 9:
        return this.#pick([`not ${inner()}`, `-${variable}`, `#${this.#pick(['text', "'four'", 'list', 'g1'])}`]);
      case 10:
        return `{${this.#list(3, () => this.#pick([inner(), inner(), `${this.#pick(NAMES)} = ${inner()}`, `[${simple()}] = ${inner()}`]))}}`;
      case 11:
        return `${variable}.${this.#pick(NAMES)}`;
      case 12:
        return `${variable}[${inner()}]`;
      case 13:
        return `${this.#pick(['tostring', 'tonumber', 'type', 'math.floor', 'string.len', 'select', 'rawequal', 'string.upper', ...scope.functions])}(${this.#list(2, inner)})`;
      case 14:
        return `object:get(${this.#list(2, inner)})`;
      case 15:
        return `text:${this.#pick(['upper()', 'sub(2, 3)', 'rep(2)', 'find("x")', 'byte(1, 2)', 'missing()', 'len()'])}`;
      case 16:
        return scope.isVararg ? this.#pick(['...', '(...)', "select('#', ...)", '(select(2, ...))']) : simple();
      case 17:
        return scope.functions.length > 0 ? `${this.#pick(scope.functions)}(${this.#list(3, inner)})` : simple();
      case 18:
        return `(function${this.#functionBody(scope, 0)})(${this.#list(2, inner)})`;
      default:
        return `object(${this.#list(2, inner)})`;
    }
  }
}

export function randomProgram(seed: number): string {
  return new Writer(new Prng(seed)).program();
}
