// Assembles small WebAssembly modules from their instructions, so that the build needs no compiler for them. A module
// has one memory, and one function of two 32-bit numbers. Format: WebAssembly Core Specification 2.0, section 5.

/** Part of the WebAssembly API that is used here. TypeScript declares it only for browsers. */
declare const WebAssembly: {
  Module: new (bytes: Uint8Array) => object;
  Instance: new (module: object) => { readonly exports: Kernel };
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

/**
 * Returns a new instance of the function with this body: its locals, then its instructions. Each instance reserves
 * gigabytes of addresses, and a RangeError is thrown if the process may not have them.
 */
export function kernelOf(body: number[]): Kernel {
  const sections = {
    types: [1, sized([1, 0x60, 2, I32, I32, 1, I32])],
    functions: [3, sized([1, 0])],
    memories: [5, sized([1, 0, 1])],
    exports: [7, sized([2, named('memory'), 2, 0, named('run'), 0, 0].flat())],
    code: [10, sized([1, ...sized(body)])],
  };
  const bytes = Uint8Array.from([0, 0x61, 0x73, 0x6d, 1, 0, 0, 0, ...Object.values(sections).flat(2)]);
  return new WebAssembly.Instance(new WebAssembly.Module(bytes)).exports;
}
