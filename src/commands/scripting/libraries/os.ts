// Library `os`, of which Redis has only `clock`.
import type { LuaFunction } from '../../lua/values.ts';

const STEPS_PER_SECOND = 50_000_000;

export const osFunctions: Readonly<Record<string, LuaFunction>> = {
  /** Returns the record's steps so far as seconds, since processor time differs between nodes. */
  clock: ({ budget }) => budget.stepsSpent / STEPS_PER_SECOND,
};
