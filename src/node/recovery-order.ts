// Reads the recovery order from the configuration.
import { OperationalError } from '../base/errors.ts';
import type { Moment } from '../base/moment.ts';
import type { RecoveryOrder } from '../base/recovery-order.ts';
import { dropSuccessor, isExchanging } from '../log/disk/successor-dir.ts';
import { fixedMomentOf } from '../platform/options.ts';
import type { ConfigValues } from '../server/config/directives.ts';
import { identityIn } from './cluster-layout.ts';

const MOMENT = 'a time with its zone, such as 2026-01-31T12:00:00Z, or a log entry';
const IGNORE_CHECKPOINTS = 'ignore-checkpoints';
const USERS_OF_MOMENT = 'users-of-moment';
const CHOICES: readonly string[] = [USERS_OF_MOMENT, IGNORE_CHECKPOINTS];
export const CLUSTER_ID = /^[A-Za-z0-9_-]{1,64}$/;

const momentText = (moment: Moment): string =>
  moment.kind === 'index' ? String(moment.index) : new Date(moment.timeMs).toISOString();

/** Returns undefined if there is no order. Throws OperationalError CONFIG for a faulty one, or a faulty replaces-cluster. */
export function recoveryOrderOf(values: Readonly<ConfigValues>): RecoveryOrder | undefined {
  const badId = values['replaces-cluster'].find((id) => !CLUSTER_ID.test(id));
  if (badId !== undefined)
    throw new OperationalError(
      'CONFIG',
      `replaces-cluster: expected ids of clusters with spaces between them, not '${badId}'`,
    );
  const isFromSurvivor = values['restore-from-survivor'].length > 0;
  const directive = isFromSurvivor ? 'restore-from-survivor' : 'restore-to-moment';
  const wrong = (problem: string): OperationalError => new OperationalError('CONFIG', `${directive}: ${problem}`);
  const [clusterId, ...rest] = values[directive];
  if (clusterId === undefined) return undefined;
  if (isFromSurvivor && values['restore-to-moment'].length > 0)
    throw wrong(
      'restore-to-moment is set too; set only one. The line for a new recovery replaces the line of the earlier one: remove that',
    );
  const given = rest.splice(rest.findLastIndex((arg) => !CHOICES.includes(arg)) + 1);
  const choices = CHOICES.filter((choice) => given.includes(choice));
  const survivor = isFromSurvivor ? rest.shift() : undefined;
  // A time ago is no moment here: it would be another one at each start, and on each node.
  const moment = rest.length === 1 ? fixedMomentOf(rest[0]!) : undefined;
  if (!CLUSTER_ID.test(clusterId) || (moment === undefined && (survivor === undefined || rest.length > 0)))
    throw wrong(
      `expected the cluster's id, ${isFromSurvivor ? 'the name of a member, and optionally' : 'and then'} ${MOMENT}; ` +
        `${USERS_OF_MOMENT} and ${IGNORE_CHECKPOINTS} may follow`,
    );
  if (!isFromSurvivor && values['object-store'] === '')
    throw wrong('it needs an object-store; without one, use restore-from-survivor');
  const args = [directive, clusterId, survivor, moment && momentText(moment), ...choices];
  const text = args.filter((arg) => arg !== undefined).join(' ');
  const [ignoresCheckpoints, hasUsersOfMoment] = [
    choices.includes(IGNORE_CHECKPOINTS),
    choices.includes(USERS_OF_MOMENT),
  ];
  return { clusterId, survivor, moment, ignoresCheckpoints, ...(hasUsersOfMoment && { hasUsersOfMoment }), text };
}

/** Keeps `holdfast serve`, which carries out no order, from running a cluster that is being replaced. */
export function demandNoRecovery(values: Readonly<ConfigValues>): void {
  const order = recoveryOrderOf(values);
  if (isExchanging(values.dir) || (order !== undefined && order.clusterId === identityIn(values)?.clusterId))
    throw new OperationalError(
      'CONFIG',
      `the cluster in ${values.dir} is being replaced by restore-to-moment or restore-from-survivor, which only ` +
        'holdfast start can do: run that in place of holdfast serve',
    );
  dropSuccessor(values.dir);
}
