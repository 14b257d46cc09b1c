export function withPlainFields(code: string): string;
export function withConstantBindings(chunk: string): string;
export function requireNoCycle(importsByChunk: ReadonlyMap<string, readonly string[]>): void;
