// Pieces of the JavaScript for a chunk.
//
// What must hold: a script's text enters the code only through quoted() and numeral(). All names are the compiler's:
// v0… for locals, t0… for temporary values, s0… for sites, k0… for table shapes.
import type { Expression, Local } from './ast.ts';
import type { Fields } from './fields.ts';
import type { Call } from './passing.ts';
import type { Site, ValueName } from './state.ts';

export interface Code {
  readonly text: string;
  readonly type?: 'number' | 'string' | 'boolean' | 'nil' | undefined;
  /**
   * Text that may be written more than once: a constant, a temporary value, or a local of this or an outer function.
   */
  readonly simple?: 'constant' | 'kept' | 'local' | 'upvalue';
  /** Local that a call may change. */
  readonly isReassigned?: boolean;
  /** May call a function of the script. */
  readonly calls?: boolean;
}

export type Mutable<T> = { -readonly [K in keyof T]: T[K] };

/** Shared by a chunk's functions while it is compiled. */
export class ChunkCode {
  readonly sites: Array<Mutable<Site>> = [];
  readonly shapes: Fields[] = [];
  readonly name: string;
  /** The chunk mentions coroutines, so its functions become generators. */
  readonly isResumable: boolean;
  /** For exact budgets (budget.ts), which charge frames for all that they need of the stack. */
  readonly isExact: boolean;
  /** Locals that hold only numbers. */
  readonly numbers = new Set<Local>();
  /** Calls whose results only registers can hold. */
  passing: ReadonlySet<Call> | undefined = undefined;
  readonly #locals = new Map<Local, string>();

  constructor(name: string, isResumable: boolean, isExact: boolean) {
    this.name = name;
    this.isResumable = isResumable;
    this.isExact = isExact;
  }

  local(local: Local): string {
    let name = this.#locals.get(local);
    if (name === undefined) {
      name = `v${this.#locals.size}`;
      this.#locals.set(local, name);
    }
    return name;
  }
}

export function quoted(text: string): string {
  return JSON.stringify(text);
}

/** Requires a number other than NaN. */
export function numeral(value: number): string {
  if (value === Infinity) return '(1 / 0)';
  return value < 0 || Object.is(value, -0) ? `(-${numeral(-value)})` : String(value);
}

function constantTruth(node: Expression): boolean | undefined {
  if (node.kind === 'number' || node.kind === 'string' || node.kind === 'true') return true;
  return node.kind === 'nil' || node.kind === 'false' ? false : undefined;
}

/** Returns the expression's name in messages. */
export function nameOf(node: Expression): ValueName | undefined {
  switch (node.kind) {
    case 'local':
      return { kind: node.isUpvalue ? 'upvalue' : 'local', name: node.local.name };
    case 'global':
      return { kind: 'global', name: node.name };
    case 'index':
      return { kind: 'field', name: node.key.kind === 'string' ? node.key.value.split('\0', 1)[0]! : '?' };
    case 'parentheses':
      return nameOf(node.inner);
    case 'and':
    case 'or':
      // Lua leaves out constants that decide nothing.
      return node.operands.slice(0, -1).every((operand) => constantTruth(operand) === (node.kind === 'and'))
        ? nameOf(node.operands.at(-1)!)
        : undefined;
    default:
      return undefined;
  }
}
