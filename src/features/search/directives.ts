// Directives for search.
import { NO_OR_YES } from '../../base/replicated-settings.ts';
import { oneOf } from '../../server/config/config-kinds.ts';

export const searchDirectives = {
  'search-approximate': oneOf('no', NO_OR_YES, {
    group: 'operation',
    scope: 'replicated',
    runtime: true,
    docs:
      'Whether KNN may miss a few neighbours in HNSW and SVS-VAMANA fields of more than 20,000 vectors, which makes ' +
      'it many times faster.',
  }),
};
