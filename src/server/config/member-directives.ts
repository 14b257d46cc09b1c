// Directives for the kind of member that a node is.
import { bool } from './config-kinds.ts';

export const memberDirectives = {
  'member-data': bool(true, {
    group: 'cluster',
    docs:
      'no: this member keeps only the log. It votes and acknowledges writes, but has no data and no snapshotter, and ' +
      'answers only INFO. It is fixed when the data directory is made.',
  }),
};
