// Directives for what a node tells the other members about itself.
import { type Placement, ZONE_FORM } from '../../base/placement.ts';
import { bool, int, text, type ValuesOf } from './config-kinds.ts';

export const memberDirectives = {
  'member-data': bool(true, {
    group: 'cluster',
    scope: 'node',
    docs:
      'no: this member is a witness. It keeps the log, votes and acknowledges writes, but has no data and no snapshotter, and ' +
      'answers only INFO. It is fixed when the data directory is made.',
  }),
  'machine-version-hold': bool(false, {
    group: 'cluster',
    scope: 'node',
    docs:
      'yes, on any member: after an upgrade the cluster keeps its machine version, so that you can go back to the ' +
      'earlier release, until you run holdfast upgrade --finish.',
  }),
  'leader-priority': int(0, 0, 1000, {
    group: 'cluster',
    scope: 'node',
    runtime: true,
    docs:
      'The leadership returns to the member with the highest priority, once that has been ready for a minute. Each ' +
      'failed return doubles the wait. A member with 0 can still be elected. A witness ignores it.',
  }),
  'availability-zone': text('', {
    group: 'cluster',
    scope: 'node',
    runtime: true,
    form: ZONE_FORM,
    expected: 'a name of up to 255 bytes without control characters',
    docs:
      'Zone or region of this member, for INFO, HELLO and the console. If the voters name at least two zones, ' +
      'holdfast status warns when the cluster would not survive the loss of one.',
  }),
};

export const placementOf = (values: ValuesOf<typeof memberDirectives>): Placement => ({
  priority: values['leader-priority'],
  zone: values['availability-zone'],
});
