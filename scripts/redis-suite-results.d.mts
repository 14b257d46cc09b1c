export interface Result {
  passed: string[];
  failed: Map<string, string>;
  isWhole: boolean;
}

export const PERCENT_MIN: number;
export function parseResult(output: string): Result;
export function score(theirs: Result, ours: Result): { passed: number; misses: Map<string, string> };
export function differences(
  expected: Record<string, { reason: string; varies?: boolean }>,
  theirs: Result,
  ours: Result,
): string[];
