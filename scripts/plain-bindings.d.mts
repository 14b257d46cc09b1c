export function withPlainFields(code: string): string;
export function withConstantBindings(chunk: string): string;
