// Assembles small WebAssembly modules from their instructions, so that the build needs no compiler for them. A module
// has one memory. Format: WebAssembly Core Specification 2.0, section 5.

/** Part of the WebAssembly API that is used here. TypeScript declares it only for browsers. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object) => { readonly exports: unknown };
};

export interface Kernel {
  /** Memory of one page at first. */
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number };
  readonly run: (first: number, second: number) => number;
}

export const WASM_PAGE_BYTES = 0x1_0000;

// Types and instructions, named as in the text format.
export const [I32, I64, V128, NO_RESULT] = [0x7f, 0x7e, 0x7b, 0x40];
export const [LOOP, END, BR_IF, LOCAL_GET, LOCAL_SET, LOCAL_TEE] = [0x03, 0x0b, 0x0d, 0x20, 0x21, 0x22];
export const [I32_CONST, I32_ADD, I32_SUB] = [0x41, 0x6a, 0x6b];

/** Encodes a number from 0 to 2^20 in LEB128. Three bytes are valid where a signed one is expected too. */
export const leb128 = (value: number): number[] => [0x80 | (value & 0x7f), 0x80 | ((value >>> 7) & 0x7f), value >>> 14];

const sized = (bytes: number[]): number[] => [...leb128(bytes.length), ...bytes];
const named = (name: string): number[] => sized([...Buffer.from(name)]);

const listed = (items: number[][]): number[] => sized([items.length, ...items.flat()]);

export interface WasmFunction {
  readonly parameters: number[];
  readonly results: number[];
  /** Locals, then instructions. */
  readonly body: number[];
}

/**
 * Returns a new instance that exports its memory and these functions, fewer than 127. Each instance reserves gigabytes
 * of addresses, and a RangeError is thrown if the process may not have them.
 */
export function instanceOf<Exports>(functions: Record<keyof Exports, WasmFunction>): Exports & Pick<Kernel, 'memory'> {
  const all = Object.values<WasmFunction>(functions);
  const exported = Object.keys(functions).map((name, i) => [...named(name), 0, i]);
  const sections = {
    types: [1, listed(all.map(({ parameters, results }) => [0x60, ...sized(parameters), ...sized(results)]))],
    functions: [3, listed(all.map((_, i) => [i]))],
    memories: [5, listed([[0, 1]])],
    exports: [7, listed([[...named('memory'), 2, 0], ...exported])],
    code: [10, listed(all.map(({ body }) => sized(body)))],
  };
  const bytes = Uint8Array.from([0, 0x61, 0x73, 0x6d, 1, 0, 0, 0, ...Object.values(sections).flat(2)]);
  return new WebAssembly.Instance(new WebAssembly.Module(bytes)).exports as Exports & Pick<Kernel, 'memory'>;
}

/** Returns an instance with one function of two 32-bit numbers. */
export const kernelOf = (body: number[]): Kernel =>
  instanceOf<Pick<Kernel, 'run'>>({ run: { parameters: [I32, I32], results: [I32], body } });
