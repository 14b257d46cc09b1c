// Directives for the kind of member that a node is.
import { bool } from './config-kinds.ts';

export const memberDirectives = {
  'member-data': bool(true, {
    group: 'cluster',
    docs:
      'no: this member is a witness. It keeps the log, votes and acknowledges writes, but has no data and no snapshotter, and ' +
      'answers only INFO. It is fixed when the data directory is made.',
  }),
};
