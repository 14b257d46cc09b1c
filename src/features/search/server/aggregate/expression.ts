// Compiles the expressions of APPLY and FILTER into functions of a row.
import { power } from '../../../../base/exponential.ts';
import { KiB, MiB } from '../../../../base/limits.ts';
import { SearchError, shown } from '../../machine/arg-reader.ts';
import { unescaped } from '../index/text.ts';
import {
  bytesOf,
  compareValues,
  FUNCTIONS,
  isNumeric,
  isTrue,
  needExact,
  needNumber,
  toExact,
  type Value,
} from './functions.ts';

/** Values by their columns; undefined: the document has none. */
export type Row = Array<Value | undefined>;
export type Expression = (row: Row) => Value;

export const EXPRESSION_BYTES_MAX = 4 * KiB;
const DEPTH_MAX = 128;
/** Most bytes of all operands for one row, which is computed without a pause. */
const OPERAND_BYTES_MAX = 4 * MiB;
const BLANKS = ' \t\r\n';
const TOKEN =
  /(\d+(?:\.\d*)?(?:[eE][+-]?\d+)?|\.\d+|[@$]?[\w\x80-\xff]+|"(?:[^"\\]|\\[^])*"|'(?:[^'\\]|\\[^])*'|&&|\|\||[=!<>]=|[^ \t\r\n])/y;

type Binary = (a: Expression, b: Expression) => Expression;

/** A missing value makes the result missing too. */
const arithmetic =
  (apply: (a: number, b: number) => number): Binary =>
  (a, b) =>
  (row) => {
    const [x, y] = [a(row), b(row)];
    return x === null || y === null ? null : apply(needNumber(x), needNumber(y));
  };

/** A text is compared with a number as a number. */
const ordering =
  (holds: (order: number) => boolean): Binary =>
  (a, b) =>
  (row) => {
    const [x, y] = [a(row), b(row)];
    if (x === null || y === null) return 0;
    return Number(
      holds(isNumeric(x) || isNumeric(y) ? compareValues(needExact(x), needExact(y)) : compareValues(x, y)),
    );
  };

function areEqual(x: Value, y: Value): boolean {
  if (!isNumeric(x) && !isNumeric(y)) return compareValues(x, y) === 0;
  const [a, b] = [toExact(x), toExact(y)];
  return a <= b && a >= b;
}

/** Operators by precedence, the weakest first. */
const OPERATORS: ReadonlyArray<Readonly<Record<string, Binary>>> = [
  { '||': (a, b) => (row) => Number(isTrue(a(row)) || isTrue(b(row))) },
  { '&&': (a, b) => (row) => Number(isTrue(a(row)) && isTrue(b(row))) },
  {
    '==': (a, b) => (row) => Number(areEqual(a(row), b(row))),
    '!=': (a, b) => (row) => Number(!areEqual(a(row), b(row))),
    '<': ordering((order) => order < 0),
    '<=': ordering((order) => order <= 0),
    '>': ordering((order) => order > 0),
    '>=': ordering((order) => order >= 0),
  },
  { '+': arithmetic((a, b) => a + b), '-': arithmetic((a, b) => a - b) },
  { '*': arithmetic((a, b) => a * b), '/': arithmetic((a, b) => a / b), '%': arithmetic((a, b) => a % b) },
  { '^': arithmetic(power) },
];
const LEVELS = OPERATORS.map((level) => new Map(Object.entries(level)));

export interface Names {
  /** Returns the column of a property, or throws. */
  columnOf(name: string): number;
  readonly parameters: ReadonlyMap<string, string>;
}

class Compiler {
  readonly #text: string;
  readonly #names: Names;
  #at = 0;
  #depth = 0;
  /** Bytes of the operands so far in the present row. */
  #operandBytes = 0;

  constructor(text: string, names: Names) {
    this.#text = text;
    this.#names = names;
  }

  whole(): Expression {
    const expression = this.#level(0);
    if (this.#peek() !== '') throw this.#error('the end');
    return (row) => {
      this.#operandBytes = 0;
      return expression(row);
    };
  }

  #peek(): string {
    while (BLANKS.includes(this.#text[this.#at] ?? 'end')) this.#at++;
    TOKEN.lastIndex = this.#at;
    return TOKEN.exec(this.#text)?.[1] ?? '';
  }

  #next(): string {
    const token = this.#peek();
    if (token !== '') this.#at = TOKEN.lastIndex;
    return token;
  }

  #takes(token: string): boolean {
    return this.#peek() === token && this.#next() === token;
  }

  #error(expected: string): SearchError {
    return new SearchError(`ERR Syntax error at offset ${this.#at} of ${shown(this.#text)}: expected ${expected}`);
  }

  #level(level: number): Expression {
    const operators = LEVELS[level];
    if (operators === undefined) return this.#operand();
    let left = this.#level(level + 1);
    while (operators.has(this.#peek())) left = operators.get(this.#next())!(left, this.#level(level + 1));
    return left;
  }

  #operand(): Expression {
    if (++this.#depth > DEPTH_MAX) throw this.#error(`at most ${DEPTH_MAX} levels of nesting`);
    const operand = this.#operandOf(this.#next());
    this.#depth--;
    return (row) => {
      const value = operand(row);
      if ((this.#operandBytes += bytesOf(value)) > OPERAND_BYTES_MAX)
        throw new SearchError(`ERR the operands of an expression may have ${OPERAND_BYTES_MAX / MiB} MiB for a row`);
      return value;
    };
  }

  #operandOf(token: string): Expression {
    if (token === '-' || token === '+') {
      const operand = this.#operand();
      return (row) => {
        const value = operand(row);
        return value === null ? null : token === '-' ? -needExact(value) : needExact(value);
      };
    }
    if (token === '!') {
      const operand = this.#operand();
      return (row) => Number(!isTrue(operand(row)));
    }
    if (token === '(') return this.#arguments(1, 1)[0]!;
    if (token.length > 1 && token.startsWith('@')) {
      const column = this.#names.columnOf(token.slice(1));
      return (row) => row[column] ?? null;
    }
    if (this.#takes('(')) {
      const callable = FUNCTIONS.get(token.toLowerCase());
      if (callable === undefined) throw new SearchError(`ERR Unknown function name ${shown(token)}`);
      const given = this.#arguments(callable.arity[0], callable.arity[1]);
      return (row) => callable.call(given.map((argument) => argument(row)));
    }
    const value = this.#constant(token);
    return () => value;
  }

  #constant(token: string): Value {
    if (token.length > 1 && (token.startsWith('"') || token.startsWith("'"))) return unescaped(token.slice(1, -1));
    if (token.toUpperCase() === 'NULL') return null;
    const value = token.startsWith('$') ? this.#names.parameters.get(token.slice(1)) : toExact(token);
    if (value === undefined || Number.isNaN(value)) throw this.#error(`a value in place of ${shown(token)}`);
    return value;
  }

  /** Reads from behind an opening parenthesis. */
  #arguments(min: number, max: number): Expression[] {
    const given = [this.#level(0)];
    while (this.#takes(',')) given.push(this.#level(0));
    if (!this.#takes(')')) throw this.#error("')'");
    if (given.length < min || given.length > max)
      throw this.#error(min === max ? `${min} arguments` : `${min} to ${max} arguments`);
    return given;
  }
}

/** Throws a SearchError, and so may the result. */
export function compileExpression(text: string, names: Names): Expression {
  if (text.length > EXPRESSION_BYTES_MAX)
    throw new SearchError(`ERR an expression may have ${EXPRESSION_BYTES_MAX} bytes`);
  return new Compiler(text, names).whole();
}
