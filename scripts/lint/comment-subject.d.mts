import type { Linter } from 'eslint';

export const plainComments: Linter.Config;
export const plainTitles: Linter.Config;
