// Compiles expressions.
//
// What must hold: values are read when Lua reads them. A local of the function stays in its register until its
// operation runs; all else is read in place, from left to right. So a value before a call is kept in a temporary
// variable (`t0`…), unless the call can't change it.
import type {
  ArithmeticNode,
  CallNode,
  ComparisonNode,
  Expression,
  FunctionNode,
  IndexNode,
  LogicalNode,
  MethodNode,
  TableNode,
} from './ast.ts';
import { SHORT_STRING } from './budget.ts';
import { nameOf, numeral, quoted, type ChunkCode, type Code, type Mutable } from './code.ts';
import { Fields } from './fields.ts';
import type { Site, ValueName } from './state.ts';

/** Links of a chain `a.b.c…` or `a + b + …` that are nested in the code. V8 parses nesting by recursion. */
const CHAIN_MAX = 24;
/** Most arguments written into a call. More go in an array, which may be too long for the stack. */
const ARGUMENTS_WRITTEN_MAX = 60;
/** V8's own limit, used in older logs. */
const ARGUMENTS_COMPILED_MAX = 60_000;

type ChainLink = IndexNode | CallNode | MethodNode | ArithmeticNode | ComparisonNode;

const UNDEFINED: Code = { text: 'undefined', type: 'nil', simple: 'constant' };

export abstract class ExpressionWriter {
  protected readonly chunk: ChunkCode;
  protected readonly node: FunctionNode;
  protected readonly ownSites: Array<Mutable<Site>> = [];
  /** Most temporary variables at once, and the next free one. */
  protected keptMax = 0;
  protected keptNext = 0;
  /** Deepest nesting, and most arguments, which V8 also keeps in registers. */
  protected nestingMax = 0;
  protected argumentsMax = 0;
  #nesting = 0;
  /** Nodes since the last charge. */
  protected cost = 0;

  constructor(chunk: ChunkCode, node: FunctionNode) {
    this.chunk = chunk;
    this.node = node;
  }

  protected abstract function(node: FunctionNode): string;

  protected site(line: number, name?: ValueName, more: Partial<Site> = {}): string {
    const site: Mutable<Site> = { chunk: this.chunk.name, line, weight: 0, name, ...more };
    this.chunk.sites.push(site);
    this.ownSites.push(site);
    return `s${this.chunk.sites.length - 1}`;
  }

  protected keep(): string {
    const name = `t${this.keptNext++}`;
    this.keptMax = Math.max(this.keptMax, this.keptNext);
    return name;
  }

  /**
   * Returns operands that can be written more than once, and the code before them. `copied`: locals are read in place
   * too.
   */
  protected operands(codes: readonly Code[], copied = false): { before: string[]; refs: string[] } {
    const before: string[] = [];
    const lastCall = codes.findLastIndex((code) => code.calls === true);
    const refs = codes.map((code, i) => {
      const isStable = i >= lastCall || code.isReassigned !== true;
      if (code.simple !== undefined && (isStable || (code.simple === 'local' && !copied))) return code.text;
      const kept = this.keep();
      before.push(`${kept} = ${code.text}`);
      return kept;
    });
    return { before, refs };
  }

  /** Writes each operand once, in order. */
  protected once(codes: readonly Code[], write: (refs: string[]) => string): Code {
    if (codes.every((code) => code.calls !== true)) return { text: write(codes.map((code) => code.text)) };
    const { before, refs } = this.operands(codes);
    return { text: sequence(before, write(refs)), calls: true };
  }

  expression(node: Expression): Code {
    const chain: ChainLink[] = [];
    let first = node;
    while (
      first.kind === 'index' ||
      first.kind === 'call' ||
      first.kind === 'method' ||
      first.kind === 'arithmetic' ||
      first.kind === 'comparison'
    ) {
      chain.push(first);
      first = first.head;
    }
    this.nestingMax = Math.max(this.nestingMax, ++this.#nesting);
    let code = this.#leaf(first);
    const before: string[] = [];
    // Two variables alternate in a long chain: only the last value is needed.
    const turns = this.chunk.isExact && chain.length > CHAIN_MAX ? [this.keep(), this.keep()] : undefined;
    const free = this.keptNext;
    let high = free;
    for (let i = chain.length - 1; i >= 0; i--) {
      code = this.#link(chain[i]!, code);
      if ((chain.length - i) % CHAIN_MAX !== 0) continue;
      const kept = turns?.[before.length % 2] ?? this.keep();
      high = Math.max(high, this.keptNext);
      if (turns !== undefined) this.keptNext = free;
      before.push(`${kept} = ${code.text}`);
      code = { text: kept, simple: 'kept', type: code.type };
    }
    this.#nesting--;
    this.keptNext = Math.max(high, this.keptNext);
    return before.length === 0 ? code : { text: sequence(before, code.text), calls: true, type: code.type };
  }

  #leaf(node: Exclude<Expression, ChainLink>): Code {
    this.cost++;
    switch (node.kind) {
      case 'nil':
        return UNDEFINED;
      case 'true':
      case 'false':
        return { text: node.kind, type: 'boolean', simple: 'constant' };
      case 'number':
        return { text: numeral(node.value), type: 'number', simple: 'constant' };
      case 'string':
        // Without a type, equal() compares a long string and charges for it.
        return {
          text: quoted(node.value),
          type: node.value.length > SHORT_STRING ? undefined : 'string',
          simple: 'constant',
        };
      case 'varargs':
        return { text: 'V[0]', simple: 'kept' };
      case 'parentheses':
        return this.expression(node.inner);
      case 'local':
        return {
          text: this.chunk.local(node.local),
          type: this.chunk.numbers.has(node.local) ? 'number' : undefined,
          simple: node.isUpvalue ? 'upvalue' : 'local',
          isReassigned: node.local.isReassigned,
        };
      case 'global':
        return { text: `global(S, ${quoted(node.name)}, ${this.site(node.line)})` };
      case 'and':
      case 'or':
        return this.#logical(node);
      case 'concat':
        return this.#concat(node.operands, node.line);
      case 'not':
        return { text: `!${this.condition(node.operand)}`, type: 'boolean', calls: true };
      case 'negate':
        return this.#negate(node.operand, node.line);
      case 'length':
        return this.once(
          [this.expression(node.operand)],
          ([a]) => `length(S, ${a}, ${this.site(node.line, nameOf(node.operand))})`,
        );
      case 'table':
        return this.#table(node);
      case 'function':
        return { text: this.function(node) };
    }
  }

  #link(node: ChainLink, head: Code): Code {
    this.cost++;
    switch (node.kind) {
      case 'index': {
        const site = this.site(node.line, nameOf(node.head));
        if (node.key.kind === 'string' && node.key.value.length <= SHORT_STRING)
          return {
            text: `field(S, ${head.text}, ${quoted(node.key.value)}, ${site})`,
            ...(head.calls === true ? { calls: true } : {}),
          };
        return this.once([head, this.expression(node.key)], ([a, b]) => `index(S, ${a}, ${b}, ${site})`);
      }
      case 'call':
      case 'method':
        return { text: `one(S, ${this.call(node, head)})`, calls: true };
      case 'arithmetic':
        return this.#arithmetic(node, head);
      case 'comparison':
        return this.#comparison(node, head);
    }
  }

  #arithmetic(node: ArithmeticNode, left: Code): Code {
    const right = this.expression(node.right);
    const { before, refs } = this.operands([left, right]);
    const [a, b] = refs;
    const fast =
      node.operator === '%'
        ? `modulo(${a}, ${b})`
        : node.operator === '^'
          ? `power(${a}, ${b})`
          : `${a} ${node.operator} ${b}`;
    const calls = left.calls === true || right.calls === true ? { calls: true } : {};
    const tests = numberTests([left, right], refs);
    if (tests === '') return { text: sequence(before, `(${fast})`), type: 'number', ...calls };
    const site = this.site(node.line, nameOf(node.head), { other: nameOf(node.right) });
    return {
      text: sequence(before, `(${tests} ? ${fast} : arithmetic(S, "${node.operator}", ${a}, ${b}, ${site}))`),
      ...calls,
    };
  }

  #negate(operand: Expression, line: number): Code {
    if (operand.kind === 'number') return { text: numeral(-operand.value), type: 'number', simple: 'constant' };
    const code = this.expression(operand);
    const { before, refs } = this.operands([code]);
    if (code.type === 'number') return { text: sequence(before, `(-${refs[0]})`), type: 'number' };
    const text = `(typeof ${refs[0]} === "number" ? -${refs[0]} : negate(S, ${refs[0]}, ${this.site(line, nameOf(operand))}))`;
    return { text: sequence(before, text), calls: code.calls === true };
  }

  #comparison(node: ComparisonNode, left: Code): Code {
    const right = this.expression(node.right);
    const { operator } = node;
    const codes = [left, right];
    if (operator === '==' || operator === '~=') {
      const sign = operator === '==' ? '===' : '!==';
      if (left.type !== undefined || right.type !== undefined)
        return { ...this.once(codes, ([a, b]) => `(${a} ${sign} ${b})`), type: 'boolean' };
      const site = this.site(node.line);
      return {
        ...this.once(codes, ([a, b]) => `${operator === '==' ? '' : '!'}equal(S, ${a}, ${b}, ${site})`),
        type: 'boolean',
      };
    }
    const { before, refs } = this.operands(codes);
    const [a, b] = refs;
    const tests = numberTests(codes, refs);
    let text = `${a} ${operator} ${b}`;
    if (tests !== '') {
      // Lua has only `<` and `<=`, and swaps operands for the others.
      const slow = `${operator.endsWith('=') ? 'lessOrEqual' : 'less'}(S, ${operator.startsWith('>') ? `${b}, ${a}` : `${a}, ${b}`}, ${this.site(node.line)})`;
      text = `${tests} ? ${text} : ${slow}`;
    }
    return { text: sequence(before, `(${text})`), type: 'boolean', calls: left.calls === true || right.calls === true };
  }

  /** Compiles to a JavaScript boolean. */
  condition(node: Expression): string {
    if (node.kind === 'and' || node.kind === 'or') {
      const { releasing, written } = this.#releasing(this.chunk.isExact);
      const parts = node.operands.map((operand) => releasing(() => this.condition(operand)));
      written();
      return `(${parts.join(node.kind === 'and' ? ' && ' : ' || ')})`;
    }
    const code = this.expression(node);
    if (code.type === 'boolean') return code.text;
    if (code.type !== undefined) return code.type === 'nil' ? 'false' : `(${code.text}, true)`;
    const { before, refs } = this.operands([code]);
    return sequence(before, `(${refs[0]} !== undefined && ${refs[0]} !== false)`);
  }

  /** Puts operands in one variable until one decides. */
  #logical(node: LogicalNode): Code {
    const kept = this.keep();
    const last = node.operands.length - 1;
    const { releasing, written } = this.#releasing(this.chunk.isExact);
    const parts = node.operands.map((operand, i) => {
      const text = releasing(() => this.expression(operand).text);
      return i === last ? `(${kept} = ${text}, true)` : `((${kept} = ${text}) !== undefined && ${kept} !== false)`;
    });
    written();
    return { text: `(${parts.join(node.kind === 'or' ? ' || ' : ' && ')}, ${kept})`, calls: true };
  }

  #concat(operands: readonly Expression[], line: number): Code {
    const codes = operands.map((operand) => this.expression(operand));
    const names = operands.map(nameOf);
    if (codes.length === 2) {
      const site = this.site(line, names[0], { other: names[1] });
      return this.once(codes, ([a, b]) => `concatTwo(S, ${a}, ${b}, ${site})`);
    }
    const site = this.site(line, undefined, { names });
    return this.once(codes, (refs) => `concatAll(S, [${refs.join(', ')}], ${site})`);
  }

  /** Compiles to all values: one, or an array. */
  results(node: Expression): Code {
    if (node.kind === 'varargs') return { text: 'V', simple: 'kept' };
    if (node.kind !== 'call' && node.kind !== 'method') return this.expression(node);
    this.cost++;
    return { text: this.call(node, this.expression(node.head)), calls: true };
  }

  protected isMultiple(node: Expression | undefined): boolean {
    return node !== undefined && (node.kind === 'varargs' || node.kind === 'call' || node.kind === 'method');
  }

  /** Compiles a call for all its results. `isTail`: beyond some depth it is left to the caller. */
  call(node: CallNode | MethodNode, head: Code, isTail = false): string {
    const name: ValueName | undefined =
      node.kind === 'method' ? { kind: 'method', name: node.name } : nameOf(node.head);
    const site = this.site(node.line, name, { isTail, isPassing: this.chunk.passing?.has(node) === true });
    const before: string[] = [];
    const codes = [head];
    if (node.kind === 'method') {
      const object = this.keep();
      before.push(`${object} = ${head.text}`);
      codes[0] = {
        text: `field(S, ${object}, ${quoted(node.name)}, ${this.site(node.lookupLine, nameOf(node.head))})`,
      };
      codes.push({ text: object, simple: 'kept' });
    }
    const last = node.args[node.args.length - 1];
    const multiple = this.isMultiple(last) ? last : undefined;
    for (const arg of multiple === undefined ? node.args : node.args.slice(0, -1)) codes.push(this.expression(arg));
    const more = multiple === undefined ? undefined : this.results(multiple);
    if (this.chunk.isResumable) return sequence(before, this.#resumedCall(site, codes, more, isTail));
    if (more !== undefined || isTail || this.#isWide(codes.length) || codes.some((code) => code.calls === true))
      return sequence(before, this.#busyCall(site, codes, more, isTail));
    this.argumentsMax = Math.max(this.argumentsMax, codes.length);
    // No argument makes a call, so all can be evaluated after the site is set.
    let called = codes[0]!.text;
    if (codes[0]!.simple === undefined) {
      called = this.keep();
      before.push(`${called} = ${codes[0]!.text}`);
    }
    return sequence(
      before,
      `F[d] = ${site}`,
      plainCall(
        called,
        site,
        codes.slice(1).map((code) => code.text),
      ),
    );
  }

  /** Returns whether the arguments go in an array. */
  #isWide(count: number): boolean {
    return count > (this.chunk.isExact ? ARGUMENTS_WRITTEN_MAX : ARGUMENTS_COMPILED_MAX);
  }

  #busyCall(site: string, codes: readonly Code[], more: Code | undefined, isTail: boolean): string {
    const { before, refs } = this.operands(more === undefined ? codes : [...codes, more], true);
    const [called, ...args] = refs as [string, ...string[]];
    const rest = more === undefined ? undefined : args.pop()!;
    const fixed = args.join(', ');
    const tail = isTail
      ? `d > TAIL_DEPTH ? tail(S, ${called}, ${site}, [${fixed}${rest === undefined ? '' : `, ...S.settle(${rest})`}]) : `
      : '';
    this.argumentsMax = Math.max(this.argumentsMax, Math.min(args.length, ARGUMENTS_WRITTEN_MAX));
    let call = this.#isWide(args.length)
      ? `invoke(S, ${called}, ${site}, [${fixed}], NOTHING)`
      : plainCall(called, site, args);
    if (rest !== undefined) {
      const spread = `invoke(S, ${called}, ${site}, [${fixed}], ${rest})`;
      call =
        more!.simple === undefined && !this.#isWide(args.length)
          ? `Array.isArray(${rest}) ? ${spread} : ${plainCall(called, site, [...args, rest])}`
          : spread;
    }
    return sequence(before, `F[d] = ${site}`, `(${tail}${call})`);
  }

  /** Compiles a call where functions may yield. */
  #resumedCall(site: string, codes: readonly Code[], more: Code | undefined, isTail: boolean): string {
    const { before, refs } = this.operands(more === undefined ? codes : [...codes, more], true);
    const [called, ...args] = refs as [string, ...string[]];
    if (more !== undefined) args.push(`...S.settle(${args.pop()!})`);
    const list = args.join(', ');
    const tail = isTail ? `d > TAIL_DEPTH ? tail(S, ${called}, ${site}, [${list}]) : ` : '';
    if (more !== undefined || this.#isWide(args.length))
      return sequence(before, `(${tail}yield* resume(S, ${called}, ${site}, [${list}]))`);
    const [callee, results] = [this.keep(), this.keep()];
    before.push(`${callee} = callable(S, ${called}, ${site})`, `F[d] = ${site}`);
    const call = `${results} = ${callee}.resumable === undefined ? ${callee}(S, ${list}) : yield* ${callee}.resumable(S, ${list})`;
    return sequence(before, `(${tail}(${call}, isLeft(${results}) ? yield* resumeLeft(S, ${results}) : ${results}))`);
  }

  /** Entries are stored at once, so they share temporary variables. */
  #table(node: TableNode): Code {
    const { fields } = node;
    const last = fields[fields.length - 1];
    const names = fields.map((entry) => (entry.key?.kind === 'string' ? entry.key.value : undefined));
    const isList = fields.every((entry) => entry.key === undefined);
    const isRecord = names.every((name) => name !== undefined) && new Set(names).size === names.length;
    if (!isList && !isRecord) return { text: this.#mixedTable(node), calls: true };
    const { releasing, written } = this.#releasing();
    let text: string;
    if (isList) {
      text = `table(S, [${fields.map((entry) => releasing(() => (entry === last ? this.#lastItem(entry.value) : this.expression(entry.value).text))).join(', ')}])`;
    } else {
      const shape = new Fields([], []);
      for (const name of names) shape.set(name, true);
      this.chunk.shapes.push(shape);
      text = `shaped(S, k${this.chunk.shapes.length - 1}, [${fields.map((entry) => releasing(() => this.expression(entry.value).text)).join(', ')}])`;
    }
    written();
    return { text, calls: true };
  }

  #mixedTable(node: TableNode): string {
    const [table, list] = [this.keep(), this.keep()];
    const { releasing, written } = this.#releasing();
    const parts = [`${table} = table(S, [])`, `${list} = []`];
    const last = node.fields[node.fields.length - 1];
    for (const entry of node.fields) {
      const { key, value, line } = entry;
      const part = (): string => {
        if (key === undefined)
          return `${list}.push(${entry === last ? this.#lastItem(value) : this.expression(value).text})`;
        const site = this.site(line);
        return this.once(
          [this.expression(key), this.expression(value)],
          ([a, b]) => `put(S, ${table}, ${a}, ${b}, ${site})`,
        ).text;
      };
      parts.push(releasing(part));
    }
    written();
    return sequence(parts, `fill(S, ${table}, ${list})`);
  }

  /**
   * Shares temporary variables: each piece is written in releasing(), and written() reserves as many as the largest
   * used.
   */
  #releasing(isOn = true): { releasing: (write: () => string) => string; written: () => void } {
    const from = this.keptNext;
    let high = from;
    const releasing = (write: () => string): string => {
      if (isOn) this.keptNext = from;
      const text = write();
      high = Math.max(high, this.keptNext);
      return text;
    };
    return {
      releasing,
      written: () => {
        this.keptNext = high;
      },
    };
  }

  #lastItem(node: Expression): string {
    return this.isMultiple(node) ? `...S.settle(${this.results(node).text})` : this.expression(node).text;
  }
}

/** Joins code that runs first with the value. */
export function sequence(...parts: Array<string | readonly string[]>): string {
  const all = parts.flat();
  return all.length === 1 ? all[0]! : `(${all.join(', ')})`;
}

function numberTests(codes: readonly Code[], refs: readonly string[]): string {
  return codes.flatMap((code, i) => (code.type === 'number' ? [] : [`typeof ${refs[i]} === "number"`])).join(' && ');
}

function plainCall(called: string, site: string, args: readonly string[]): string {
  return `(typeof ${called} === "function" ? ${called} : callable(S, ${called}, ${site}))(${['S', ...args].join(', ')})`;
}
