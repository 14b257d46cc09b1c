import type { Linter } from 'eslint';

export const versions: Linter.Config;
