// Finds the calls whose results are only passing: the script looks at them, but never puts them, or a part of them,
// anywhere but into variables of running functions. Each variable holds one value, so all but a few of such results
// are garbage, and the budget may give their bytes back (LuaState.lend).
//
// What must hold: a use that is not listed here counts as keeping. The answer follows from the source alone, and
// decides where a script is stopped: a change of the rules is a change of outcomes (src/old).
import type { CallNode, Expression, FunctionNode, GenericFor, Local, MethodNode, Statement } from './ast.ts';

/**
 * Use that a library function makes of its arguments. It stores none, and hands none to code of the script.
 *
 * - `reads`: no result refers to an argument.
 * - `shares`: the results may refer to the first argument. V8's substrings refer to the whole string.
 * - `captures`: like `shares`, but only from the third result on.
 * - `iterates`: like `shares`; a loop over the results gives parts of the first argument.
 */
export type Use = 'reads' | 'shares' | 'captures' | 'iterates';

/** Uses by a function's global name, such as `string.len`. Scripts must be unable to change those globals. */
export type Uses = ReadonlyMap<string, Use>;

/** Uses of Lua's own functions. `assert` is missing, since its error refers to its second argument. */
export const LUA_USES: Uses = new Map([
  ['ipairs', 'iterates'],
  ['pairs', 'iterates'],
  ['string.byte', 'reads'],
  ['string.find', 'captures'],
  ['string.gmatch', 'iterates'],
  ['string.len', 'reads'],
  ['string.match', 'shares'],
  ['string.sub', 'shares'],
  ['table.getn', 'reads'],
  ['tonumber', 'reads'],
  ['type', 'reads'],
  ['unpack', 'shares'],
]);

/** Most arguments of a call that keeps none. Longer lists may lie in an array, where one variable holds them all. */
const ARGUMENTS_MAX = 8;

export type Call = CallNode | MethodNode;

/** Place that values flow to: a variable, the results of a function, or one of the two ends in `Flows`. */
interface Place {
  /** Places whose values may flow here. */
  readonly sources: Place[];
}

/** Returns the calls with passing results. The host must not use the main function's results while a script runs. */
export function passingCalls(main: FunctionNode, uses: Uses): ReadonlySet<Call> {
  return new Flows(uses).passingCalls(main);
}

class Flows {
  readonly #uses: Uses;
  readonly #kept: Place = { sources: [] };
  readonly #dropped: Place = { sources: [] };
  readonly #places = new Map<Local | FunctionNode, Place>();
  readonly #results = new Map<Call, Place>();
  /** Functions, and global names, of the locals that never change. */
  readonly #constants = new Map<Local, FunctionNode | string>();
  /** Place of the current function's results; undefined in the main function. */
  #returned: Place | undefined = undefined;
  /** The main function's `return` is being read. No variable gets a new value from then on. */
  #isEnding = false;

  constructor(uses: Uses) {
    this.#uses = uses;
  }

  passingCalls(main: FunctionNode): Set<Call> {
    this.#block(main.body);
    const kept = new Set([this.#kept]);
    for (const { sources } of kept) for (const source of sources) kept.add(source);
    return new Set(this.#results.keys().filter((call) => !kept.has(this.#results.get(call)!)));
  }

  #placeOf(owner: Local | FunctionNode): Place {
    // A closure keeps its variables after their function has returned.
    if ('isCaptured' in owner && owner.isCaptured) return this.#kept;
    return this.#places.getOrInsertComputed(owner, () => ({ sources: [] }));
  }

  #block(statements: readonly Statement[]): void {
    for (const statement of statements) this.#statement(statement);
  }

  #statement(node: Statement): void {
    switch (node.kind) {
      case 'declaration':
        return this.#declaration(node.locals, node.values);
      case 'local-function':
        return this.#declaration([node.local], [node.value]);
      case 'assignment': {
        const places = node.targets.map((target) => {
          if (target.kind === 'local') return this.#placeOf(target.local);
          // A table that is changed may get a method, which could keep it.
          this.#flow(target, this.#kept);
          return this.#kept;
        });
        return this.#list(node.values, places, this.#dropped);
      }
      case 'call-statement':
        return this.#flow(node.call, this.#dropped);
      case 'do':
        return this.#block(node.body);
      case 'while':
      case 'repeat':
        this.#block(node.body);
        return this.#flow(node.condition, this.#dropped);
      case 'if':
        for (const { condition, body } of node.clauses) {
          this.#flow(condition, this.#dropped);
          this.#block(body);
        }
        return this.#block(node.otherwise ?? []);
      case 'numeric-for':
        for (const bound of [node.start, node.limit, node.step]) if (bound) this.#flow(bound, this.#dropped);
        return this.#block(node.body);
      case 'generic-for':
        return this.#genericFor(node);
      case 'return': {
        const place = (node.values.length === 1 ? this.#returned : undefined) ?? this.#kept;
        this.#isEnding = this.#returned === undefined;
        this.#list(node.values, [], place);
        this.#isEnding = false;
        return;
      }
      case 'break':
        return;
    }
  }

  #declaration(locals: readonly Local[], values: readonly Expression[]): void {
    const [first] = values;
    if (values.length === 1 && first?.kind === 'function' && !locals[0]!.isReassigned) {
      this.#constants.set(locals[0]!, first);
      return this.#function(first, this.#placeOf(first));
    }
    for (const [i, local] of locals.entries()) {
      const name = values[i] && !local.isReassigned ? this.#nameOf(values[i]) : undefined;
      if (name !== undefined) this.#constants.set(local, name);
    }
    const places = locals.map((local) => this.#placeOf(local));
    this.#list(values, places, this.#dropped);
  }

  #genericFor({ variables, values, body }: GenericFor): void {
    const first = values[0]!;
    const isCall = first.kind === 'call' || first.kind === 'method';
    const isKnown = isCall && values.length === 1 && this.#useOf(first) === 'iterates';
    if (isKnown) this.#flow(first, feeding(variables.map((local) => this.#placeOf(local))));
    else this.#list(values, [], this.#kept);
    this.#block(body);
  }

  #function({ body }: FunctionNode, returned: Place): void {
    const [outer, isEnding] = [this.#returned, this.#isEnding];
    [this.#returned, this.#isEnding] = [returned, false];
    this.#block(body);
    [this.#returned, this.#isEnding] = [outer, isEnding];
  }

  /** Lets each value flow to its place, and those beyond the places to `surplus`. The last value may be several. */
  #list(values: readonly Expression[], places: readonly Place[], surplus: Place): void {
    values.forEach((value, i) => {
      const isSeveral = i === values.length - 1 && (value.kind === 'call' || value.kind === 'method');
      if (!isSeveral) return this.#flow(value, places[i] ?? surplus);
      this.#flow(value, feeding([...places.slice(i), surplus]), feeding([...places.slice(i + 2), surplus]));
    });
  }

  /** Lets an expression's values flow to `to`. `third`: the place of those from the third on. */
  #flow(expression: Expression, to: Place, third = this.#dropped): void {
    // Chains such as `a + b + …` are as deep as they are long, so a loop follows their heads.
    let node = expression;
    let place = this.#flowAround(node, to, third);
    while (place !== undefined && 'head' in node) {
      node = node.head;
      place = this.#flowAround(node, place, this.#dropped);
    }
  }

  /** Follows all of a node but its head. Returns the place that the head flows to, if it is to be followed. */
  #flowAround(node: Expression, to: Place, third: Place): Place | undefined {
    switch (node.kind) {
      case 'local': {
        const constant = this.#constants.get(node.local);
        // Anybody may call a function that is used as a value.
        if (typeof constant === 'object') this.#kept.sources.push(this.#placeOf(constant));
        else if (!this.#isEnding && !node.local.isCaptured) to.sources.push(this.#placeOf(node.local));
        return undefined;
      }
      case 'index':
        // The key may reach a metamethod. The head does not: nobody has given a passing value a metatable.
        this.#flow(node.key, this.#kept);
        return to;
      case 'call':
      case 'method':
        return this.#call(node, to, third);
      case 'arithmetic':
        // The other operand's metamethod would get this one.
        this.#flow(node.right, this.#kept);
        return this.#kept;
      case 'comparison':
        this.#flow(node.right, this.#dropped);
        return this.#dropped;
      case 'parentheses':
        return void this.#flow(node.inner, to);
      case 'and':
      case 'or':
      case 'concat':
        for (const operand of node.operands) this.#flow(operand, node.kind === 'concat' ? this.#kept : to);
        return undefined;
      case 'not':
      case 'length':
      case 'negate':
        return void this.#flow(node.operand, this.#dropped);
      case 'table':
        for (const { key, value } of node.fields) this.#list(key ? [key, value] : [value], [], this.#kept);
        return undefined;
      case 'function':
        return void this.#function(node, this.#kept);
      case 'nil':
      case 'true':
      case 'false':
      case 'number':
      case 'string':
      case 'varargs':
      case 'global':
        return undefined;
    }
  }

  /** Follows a call's arguments. Returns the place of its head, as `#flowAround` does. */
  #call(node: Call, to: Place, third: Place): Place | undefined {
    this.#results.set(node, to);
    const { head, args } = node;
    const isShort = args.length <= ARGUMENTS_MAX;
    const callee = node.kind === 'call' && head.kind === 'local' ? this.#constants.get(head.local) : undefined;
    if (typeof callee === 'object') {
      to.sources.push(this.#placeOf(callee));
      const parameters = isShort ? callee.parameters.map((local) => this.#placeOf(local)) : [];
      this.#list(args, parameters, isShort && !callee.isVararg ? this.#dropped : this.#kept);
      return undefined;
    }
    const use = isShort ? this.#useOf(node) : undefined;
    const first = use === undefined ? this.#kept : use === 'reads' ? this.#dropped : use === 'captures' ? third : to;
    // A method is that of strings if the head is a reply, but may be any function otherwise.
    if (node.kind === 'method') {
      this.#list(args, [], this.#kept);
      return first;
    }
    this.#list(args, [first], use === 'reads' || args.length === 1 ? first : this.#kept);
    return this.#kept;
  }

  #useOf(node: Call): Use | undefined {
    const name = node.kind === 'method' ? `string.${node.name}` : this.#nameOf(node.head);
    return name === undefined ? undefined : this.#uses.get(name);
  }

  /** Returns the name of a global or of its field, also through a local that stands for it. */
  #nameOf(node: Expression): string | undefined {
    if (node.kind === 'global') return node.name;
    if (node.kind === 'local') {
      const constant = this.#constants.get(node.local);
      return typeof constant === 'string' ? constant : undefined;
    }
    if (node.kind !== 'index' || node.key.kind !== 'string' || node.head.kind === 'index') return undefined;
    const library = this.#nameOf(node.head);
    return library === undefined || library.includes('.') ? undefined : `${library}.${node.key.value}`;
  }
}

/** Makes a place whose values flow on to all of `places`. */
function feeding(places: readonly Place[]): Place {
  const place: Place = { sources: [] };
  for (const { sources } of places) sources.push(place);
  return place;
}
