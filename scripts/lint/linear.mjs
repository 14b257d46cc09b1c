// ESLint settings for src: input from a client, a file or a peer must not cost more than linear time or overflow the
// stack.
import regexp from 'eslint-plugin-regexp';
import { boundedSpread } from './bounded-spread.mjs';

export const linear = {
  plugins: { regexp, holdfast: { rules: { 'bounded-spread': boundedSpread } } },
  rules: {
    'holdfast/bounded-spread': 'error',
    'regexp/no-super-linear-backtracking': ['error', { report: 'potential' }],
    // An unanchored pattern, such as /\s+$/, is tried from every position.
    'regexp/no-super-linear-move': ['error', { report: 'potential', ignoreSticky: false, ignorePartial: false }],
  },
};
