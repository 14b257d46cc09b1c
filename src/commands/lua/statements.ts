// Compiles functions and statements.
//
// In a compiled function S is the state, B its budget, V the extra arguments, F the frames, b the top before its frame
// and d the top with it. A function without calls has no frame.
import type { Assignment, Expression, FunctionNode, GenericFor, If, Local, NumericFor, Statement } from './ast.ts';
import { nameOf, type ChunkCode, type Code } from './code.ts';
import { ExpressionWriter, sequence } from './expressions.ts';
import { DEPTH_MAX, REGISTERS_A_PLACE } from './state.ts';

/** More clauses are not nested as else branches. */
const ELSE_IF_MAX = 8;
/** Syntax nodes per step. */
const NODES_A_STEP = 8;
/** Longer functions without calls are charged at their start. */
const SHORT_FUNCTION = 64;
/** Places of every frame besides those of its registers, and places for extra arguments. */
const FRAME_WEIGHT = 3;
const VARARGS_WEIGHT = 3;
/** Size of a generator's frame against others. */
const RESUMABLE_FACTOR = 2;
/** Depth of nested expressions that takes no place, and registers for each further level. */
const NESTING_FREE = 6;
const NESTING_REGISTERS = 5;
/** Arguments that take no place. Each further one needs a register, and a place on the callee's stack. */
const ARGUMENTS_FREE = 8;
/** Up to so many registers, a function without calls doesn't check the stack. */
const FRAMELESS_REGISTERS_MAX = 40;
const CLOSURE_BYTES = 128;
const CAPTURED_FREE = 4;
const CAPTURED_BYTES = 24;

export function writeFunction(chunk: ChunkCode, node: FunctionNode): string {
  return new FunctionWriter(chunk, node).write();
}

class FunctionWriter extends ExpressionWriter {
  readonly #hasFrame: boolean;
  #registers = 0;
  /** Locals of this block used by inner functions. */
  #captured = 0;
  #labels = 0;

  constructor(chunk: ChunkCode, node: FunctionNode) {
    super(chunk, node);
    this.#hasFrame = node.makesCalls || chunk.isResumable;
  }

  write(): string {
    const { node, chunk } = this;
    const parameters = node.parameters.map((local) => this.#declare(local));
    const arg =
      node.argTable !== undefined && !node.usesVarargs
        ? `const ${this.#declare(node.argTable)} = oldArguments(S, V);\n`
        : '';
    const body = this.#capturedCharge(this.#captured) + this.#block(node.body);
    const isOpen = node.body.at(-1)?.kind !== 'return';
    const registers = this.#registers + this.keptMax;
    const isFrameless = !this.#hasFrame && registers <= FRAMELESS_REGISTERS_MAX;
    const places =
      FRAME_WEIGHT +
      Math.ceil((registers + (chunk.isExact ? this.#unnamedRegisters() : 0)) / REGISTERS_A_PLACE) +
      (node.isVararg ? VARARGS_WEIGHT : 0);
    const weight = chunk.isResumable ? places * RESUMABLE_FACTOR : places;
    // V8 reserves the whole frame before the function can check.
    if (weight > DEPTH_MAX) return '(S) => overflow(S)';
    for (const site of this.ownSites) {
      site.weight = weight;
      if (!this.#hasFrame) site.isFrameless = true;
    }
    const head = [
      'const B = S.budget;',
      ...(this.#hasFrame
        ? [`const F = S.frames, b = S.top, d = b + ${weight};`, 'if (d > S.topMax) overflow(S);', 'S.top = d;']
        : []),
      ...(!this.#hasFrame && !isFrameless ? [`if (S.top + ${weight} > S.topMax) overflow(S);`] : []),
      ...(this.#hasFrame || this.cost > SHORT_FUNCTION ? [this.#charge()] : []),
      ...(this.keptMax > 0 ? [`let ${Array.from({ length: this.keptMax }, (_, i) => `t${i}`).join(', ')};`] : []),
    ].join(' ');
    const list = ['S', ...parameters, ...(node.isVararg ? ['...V'] : [])].join(', ');
    const end = isOpen ? this.#leave('NOTHING') : '';
    const text = `{ ${head}\n${arg}${body}${end}}`;
    return chunk.isResumable ? `resumable(function* (${list}) ${text})` : `(${list}) => ${text}`;
  }

  /** Counts registers for operands and arguments beyond those that FRAME_WEIGHT includes. */
  #unnamedRegisters(): number {
    return (
      Math.max(0, this.nestingMax - NESTING_FREE) * NESTING_REGISTERS +
      Math.max(0, this.argumentsMax - ARGUMENTS_FREE) * 2
    );
  }

  protected function(node: FunctionNode): string {
    return `(B.allocate(${CLOSURE_BYTES}), ${writeFunction(this.chunk, node)})`;
  }

  #charge(): string {
    return `if ((B.steps -= ${1 + Math.floor(this.cost / NODES_A_STEP)}) < 0) B.refuseSteps();`;
  }

  #declare(local: Local): string {
    this.#registers++;
    if (local.isCaptured) this.#captured++;
    return this.chunk.local(local);
  }

  #block(statements: readonly Statement[]): string {
    const outer = this.#captured;
    this.#captured = 0;
    const text = statements.map((statement) => this.#statement(statement)).join('');
    const charge = this.#capturedCharge(this.#captured);
    this.#captured = outer;
    return charge + text;
  }

  /** Charges locals on the heap beyond those that a closure's price covers. */
  #capturedCharge(count: number): string {
    return this.chunk.isExact && count > CAPTURED_FREE ? `B.allocate(${count * CAPTURED_BYTES});\n` : '';
  }

  /** Writes a loop's body, charged at each turn. */
  #turn(write: () => string): string {
    const { cost } = this;
    this.cost = 0;
    const text = write();
    const charge = this.#charge();
    this.cost = cost;
    return `${charge}\n${text}`;
  }

  #statement(node: Statement): string {
    this.keptNext = 0;
    this.cost++;
    switch (node.kind) {
      case 'declaration':
        return this.#declaration(node.locals, node.values);
      case 'local-function':
        return `${node.local.isReassigned ? 'let' : 'const'} ${this.#declare(node.local)} = ${this.function(node.value)};\n`;
      case 'assignment':
        return node.targets.length === 1 && node.values.length === 1 ? this.#assignment(node) : this.#assignments(node);
      case 'call-statement':
        return `done(S, ${this.results(node.call).text});\n`;
      case 'do':
        return `{ ${this.#block(node.body)}}\n`;
      case 'while': {
        const condition = this.condition(node.condition);
        return `while (${condition}) { ${this.#turn(() => this.#block(node.body))}}\n`;
      }
      case 'repeat':
        return `for (;;) { ${this.#turn(() => {
          const body = this.#block(node.body);
          this.keptNext = 0;
          return node.body.at(-1)?.kind === 'return' ? body : `${body}if (${this.condition(node.condition)}) break;\n`;
        })}}\n`;
      case 'if':
        return this.#if(node);
      case 'numeric-for':
        return this.#numericFor(node);
      case 'generic-for':
        return this.#genericFor(node);
      case 'return':
        return this.#return(node.values);
      case 'break':
        return 'break;\n';
    }
  }

  /** Gives each place a value: missing ones are nil, surplus ones are evaluated and dropped. */
  #adjusted(values: readonly Expression[], count: number): { codes: Code[]; extra: string } {
    const last = values[values.length - 1];
    if (values.length >= count || !this.isMultiple(last)) {
      const codes = values.map((value) => this.expression(value));
      while (codes.length < count) codes.push({ text: 'undefined', type: 'nil', simple: 'constant' });
      return {
        codes: codes.slice(0, count),
        extra: codes
          .slice(count)
          .map((code) => `${code.text};\n`)
          .join(''),
      };
    }
    const codes = values.slice(0, -1).map((value) => this.expression(value));
    const list = this.keep();
    codes.push({ text: `(${list} = S.settle(${this.results(last!).text}))[0]`, calls: true });
    for (let i = 1; codes.length < count; i++) codes.push({ text: `${list}[${i}]` });
    return { codes, extra: '' };
  }

  #declaration(locals: readonly Local[], values: readonly Expression[]): string {
    const { codes, extra } = this.#adjusted(values, locals.length);
    const parts = locals.map((local, i) => {
      if (codes[i]!.type === 'number' && !local.isReassigned) this.chunk.numbers.add(local);
      return `${this.#declare(local)} = ${codes[i]!.text}`;
    });
    return `let ${parts.join(', ')};\n${extra}`;
  }

  #assignment({ targets, values, line }: Assignment): string {
    const target = targets[0]!;
    const value = this.expression(values[0]!);
    if (target.kind === 'local') return `${this.chunk.local(target.local)} = ${value.text};\n`;
    if (target.kind === 'global')
      return `setIndex(S, S.globals, ${JSON.stringify(target.name)}, ${value.text}, ${this.site(line)});\n`;
    const site = this.site(line, nameOf(target.head));
    return `${this.once([this.expression(target.head), this.expression(target.key), value], (refs) => `setIndex(S, ${refs.join(', ')}, ${site})`).text};\n`;
  }

  /** Evaluates tables and keys, then values, then stores from the last to the first. */
  #assignments({ targets, values, line }: Assignment): string {
    const before: string[] = [];
    const kept = (code: Code): string => {
      if (code.simple === 'constant') return code.text;
      const name = this.keep();
      before.push(`${name} = ${code.text}`);
      return name;
    };
    const places = targets.map((target) =>
      target.kind === 'index' ? [kept(this.expression(target.head)), kept(this.expression(target.key))] : [],
    );
    const { codes, extra } = this.#adjusted(values, targets.length);
    const stored = codes.map(kept);
    const stores = targets.map((target, i) => {
      if (target.kind === 'local') return `${this.chunk.local(target.local)} = ${stored[i]};\n`;
      const place = target.kind === 'global' ? `S.globals, ${JSON.stringify(target.name)}` : places[i]!.join(', ');
      return `setIndex(S, ${place}, ${stored[i]}, ${this.site(line, target.kind === 'index' ? nameOf(target.head) : undefined)});\n`;
    });
    return `${before.map((part) => `${part};\n`).join('')}${extra}${stores.reverse().join('')}`;
  }

  #if({ clauses, otherwise }: If): string {
    const rest = otherwise === undefined ? '' : this.#block(otherwise);
    const written = clauses.map(({ condition, body }) => {
      this.keptNext = 0;
      return [this.condition(condition), this.#block(body)] as const;
    });
    if (clauses.length <= ELSE_IF_MAX) {
      return `${written.map(([condition, body]) => `if (${condition}) { ${body}}`).join(' else ')}${rest === '' ? '' : ` else { ${rest}}`}\n`;
    }
    const label = `l${this.#labels++}`;
    return `${label}: { ${written.map(([condition, body]) => `if (${condition}) { ${body}break ${label}; }\n`).join('')}${rest}}\n`;
  }

  /** Lua subtracts one step from the start and adds it again, which can show in rounding. */
  #numericFor({ variable, start, limit, step, body, line }: NumericFor): string {
    const name = this.#declare(variable);
    const [counter, end, by] = [variable.isReassigned ? `${name}i` : name, `${name}l`, `${name}s`];
    this.#registers += 3;
    const site = this.site(line);
    const codes = [start, limit, ...(step === undefined ? [] : [step])].map((node) => this.expression(node));
    const names = [counter, end, by];
    const what = ['initial value', 'limit', 'step'];
    const values = codes.map((code, i) => `${names[i]} = ${code.text}`);
    const checks = codes.flatMap((code, i) =>
      code.type === 'number' ? [] : [`${names[i]} = forNumber(S, ${names[i]}, "${what[i]}", ${site})`],
    );
    const constant =
      step === undefined
        ? '1'
        : codes[2]!.type === 'number' && codes[2]!.simple === 'constant'
          ? codes[2]!.text
          : undefined;
    const added = constant ?? by;
    const up = `${counter} <= ${end}`;
    const down = `${end} <= ${counter}`;
    const test =
      constant === undefined
        ? `(${by} > 0 ? ${up} : ${down})`
        : constant.startsWith('(-') || constant === '0'
          ? down
          : up;
    if (!variable.isReassigned) this.chunk.numbers.add(variable);
    const turn = this.#turn(() => `${variable.isReassigned ? `let ${name} = ${counter};\n` : ''}${this.#block(body)}`);
    const first = sequence(checks, `${counter} - ${added} + ${added}`);
    return `for (let ${values.join(', ')}, ${name}f = ${counter} = ${first}; ${test}; ${counter} += ${added}) { ${turn}}\n`;
  }

  #genericFor({ variables, values, body, line }: GenericFor): string {
    const site = this.site(line);
    const { codes, extra } = this.#adjusted(values, 3);
    const names = variables.map((local) => this.#declare(local));
    const iteration = `${names[0]}g`;
    this.#registers += 3;
    const parts = names.map(
      (name, i) => `${name} = ${iteration}.${i === 0 ? 'first' : i === 1 ? 'second' : `rest[${i}]`}`,
    );
    const { before, refs } = this.operands(codes, true);
    const charge = this.#capturedCharge(variables.filter((local) => local.isCaptured).length);
    const turn = this.#turn(() => `let ${parts.join(', ')};\n${charge}${this.#block(body)}`);
    return `{ const ${iteration} = ${sequence(before, `iterate(S, ${refs.join(', ')}, ${site})`)};\n${extra}while (${iteration}.advance()) { ${turn}}}\n`;
  }

  /** Removes the frame once the value is known. */
  #leave(value: string, isSimple = true): string {
    if (!this.#hasFrame) return `return ${value};\n`;
    if (isSimple) return `S.top = b; return ${value};\n`;
    const kept = this.keep();
    return `${kept} = ${value}; S.top = b; return ${kept};\n`;
  }

  #return(values: readonly Expression[]): string {
    if (values.length === 0) return this.#leave('NOTHING');
    const last = values[values.length - 1]!;
    if (values.length === 1) {
      if (last.kind === 'call' || last.kind === 'method')
        return this.#leave(this.call(last, this.expression(last.head), true), false);
      const code = this.results(last);
      return this.#leave(code.text, code.simple !== undefined);
    }
    const codes = values.slice(0, -1).map((value) => this.expression(value).text);
    codes.push(this.isMultiple(last) ? `...S.settle(${this.results(last).text})` : this.expression(last).text);
    return this.#leave(`[${codes.join(', ')}]`, false);
  }
}
