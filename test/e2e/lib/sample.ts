import { freshSeed } from '../../lib/seeds.ts';
/** Returns one of the cases, another from run to run; with E2E_LONG=1, all of them. */
export function sampleOf<T>(cases: readonly T[]): readonly T[] {
  return process.env['E2E_LONG'] === '1' ? cases : [cases[freshSeed(cases.length)]!];
}
