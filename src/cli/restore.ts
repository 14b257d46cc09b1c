// Runs `holdfast restore`: makes the data directories of a new cluster that continues from a past state of another one,
// or from what a node has left.
import path from 'node:path';
import type { ConfigurationAt } from '../base/configuration.ts';
import { OperationalError } from '../base/errors.ts';
import type { Moment } from '../base/moment.ts';
import type { Machine } from '../engine/machine/machine.ts';
import { holdersOf, type Line, merged, storedIdsOf } from '../features/shards/machine/lines.ts';
import { ownershipOf } from '../features/shards/machine/part.ts';
import { membersIn } from '../node/cluster-layout.ts';
import { knownLogins } from '../node/known-logins.ts';
import { chooseStore, type StoreChoice } from '../node/store-options.ts';
import { openSurvivingNode } from '../node/surviving-node.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { type ProgressLine, restoreLines, sizeText, timeText, warningsTo } from '../platform/terminal.ts';
import { keysOf } from '../snapshots/format/machine-facts.ts';
import type { RestoredMember } from '../snapshots/format/restore-files.ts';
import { laterDecisions } from '../snapshots/restore/later-history.ts';
import {
  beginNewCluster,
  END,
  type LaterDecisions,
  type Restored,
  type RestorePlan,
} from '../snapshots/restore/restore.ts';
import type { UsersWish } from '../snapshots/restore/restored-users.ts';
import type { Survived } from '../snapshots/restore/survivor.ts';
import { takeMemoryAndTier } from './memory-guard.ts';
import { parseMoment } from './moment.ts';
import { takeSecret } from './password.ts';
import { assertEmpty, RestoredDirectories } from './restored-directories.ts';
import {
  type CopyOrder,
  type Progress,
  SecondCopy,
  surveyOf,
  takeAnswer,
  takeIgnoreCheckpoints,
} from './second-copy.ts';

const NODES_MAX = 7;
const NODES_DEFAULT = 3;

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

export interface Order {
  /** Undefined: everything that a surviving node has. */
  readonly target: Moment | undefined;
  readonly dir: string;
  /** Number or names; undefined: the old cluster's members. */
  readonly nodes: number | readonly string[] | undefined;
  readonly dryRun: boolean;
  readonly copy: Pick<CopyOrder, 'bytesMax' | 'tierDir' | 'ignoresCheckpoints'>;
  readonly hasUsersOfMoment: boolean;
  /** Password that the operator knows to be a present one. */
  readonly password: string | undefined;
}

export interface Beginning {
  readonly machine: Machine;
  /** Id of the old cluster. */
  readonly clusterId: string;
  /** Members of the old cluster, if known. */
  readonly members: readonly RestoredMember[] | undefined;
  readonly later: LaterDecisions;
}

/** `shards`: all shards of the moment that is restored, if a backup names them. */
export async function restore(args: readonly string[], shards?: readonly string[]): Promise<void> {
  const rest = [...args];
  const node = takeOption(rest, 'from-node');
  const order = await takeOrder(rest, node !== undefined);
  const { line, out, events } = restoreLines();
  const beginning =
    node === undefined
      ? await ofStore(rest, order, events.progress, out)
      : await ofNode(path.resolve(node), rest, order, events.progress, out);
  if (beginning === undefined) {
    out('dry run: nothing was written');
    return;
  }
  const directories = directoriesFor(beginning, order, shards, line);
  directories.finish();
  for (const text of [directories.summary, ...directories.advice]) out(text);
}

/** Writes the directories of the new cluster, which no node takes before `finish`. */
export function directoriesFor(
  { machine, clusterId, members, later }: Beginning,
  order: Pick<Order, 'dir' | 'nodes'>,
  shards: readonly string[] | undefined,
  line: ProgressLine,
): RestoredDirectories {
  beginNewCluster(machine, { names: shards, of: clusterId }, later);
  return new RestoredDirectories(
    machine,
    { predecessor: clusterId, members: newMembers(order, members), protection: later.protection },
    order.dir,
    line,
  );
}

/** Returns the old members, unless other names or another number are wanted. */
function newMembers(
  { nodes }: Pick<Order, 'nodes'>,
  old: readonly RestoredMember[] | undefined,
): readonly RestoredMember[] {
  if (typeof nodes === 'object') return nodes.map((name) => ({ name }));
  if (old !== undefined && (nodes ?? old.length) === old.length) return old;
  return Array.from({ length: nodes ?? NODES_DEFAULT }, () => ({}));
}

/** `first`: members at the first start, whom the log does not name until others come or go. */
function oldMembers(
  logged: ConfigurationAt | undefined,
  first: readonly RestoredMember[] | undefined,
): readonly RestoredMember[] | undefined {
  if (logged === undefined) return first;
  const { members, voters, learners } = logged.configuration;
  // Leave out members that a joint configuration removes.
  return members
    .filter(({ id }) => voters.includes(id) || learners.includes(id))
    .map(({ name, host, peerPort, clientPort }) => ({ name, host, peerPort, clientPort }));
}

const usersWish = ({ hasUsersOfMoment, password }: Order, values: StoreChoice['values']): UsersWish => ({
  hasUsersOfMoment,
  logins: knownLogins(values, password),
  timeText,
});

/** Returns the ids of the other shards' clusters. `roster`: lines from other shards, which the machine may lack. */
function otherShards(machine: Machine, roster: readonly Line[] = []): string[] {
  const { record } = ownershipOf(machine);
  return holdersOf(merged(roster, record?.lines ?? []))
    .filter(({ name }) => name !== record?.name)
    .flatMap(storedIdsOf);
}

type Out = (text: string) => void;

/** Returns undefined after a dry run. */
async function ofStore(args: string[], order: Order, progress: Progress, out: Out): Promise<Beginning | undefined> {
  const { target = END, dir, dryRun } = order;
  const backup = await chooseStore(args);
  const { store, clusterId } = backup;
  try {
    out(`cluster ${clusterId} in ${store.location}`);
    if (dryRun) {
      out(planText(await surveyOf({ store, clusterId }, warningsTo(out)).plan(target)));
      return undefined;
    }
    assertEmpty(dir);
    return await ofBackup(backup, target, order, progress, out);
  } finally {
    store.close();
  }
}

export async function ofBackup(
  {
    store,
    openPlain,
    clusterId,
    members,
    values,
    roster,
  }: Pick<StoreChoice, 'store' | 'openPlain' | 'clusterId' | 'members' | 'values'> & {
    readonly roster?: readonly Line[];
  },
  target: Moment,
  order: Order,
  progress: Progress,
  out: Out,
): Promise<Beginning> {
  const logger = warningsTo(out);
  const restored = await new SecondCopy({ ...order.copy, logger, progress }).fromStore({ store, clusterId }, target);
  out(planText(restored.plan));
  out(accountText(restored));
  return {
    machine: restored.machine,
    clusterId,
    members: oldMembers(await restored.members(), members),
    later: await laterDecisions(
      restored.machine,
      { store, openPlain, clusterId, catalog: restored.catalog(), shards: otherShards(restored.machine, roster) },
      usersWish(order, values),
      logger,
    ),
  };
}

/** Uses what a node has left, and the named object store or its own, if any. */
async function ofNode(
  nodeDir: string,
  args: string[],
  order: Order,
  progress: Progress,
  out: Out,
): Promise<Beginning | undefined> {
  const { target, dir, dryRun, copy } = order;
  const logger = warningsTo(out);
  const node = await openSurvivingNode(nodeDir, args, logger);
  try {
    const {
      store,
      identity: { clusterId, nodeName },
    } = node;
    out(`node ${nodeName} of cluster ${clusterId} in ${nodeDir}`);
    for (const text of node.account) out(text);
    if (store !== undefined) out(`with that cluster's data in ${store.location}`);
    if (dryRun) return undefined;
    assertEmpty(dir);
    const survived = await new SecondCopy({ ...copy, logger, progress }).fromNode(node, target);
    out(survivedText(survived));
    return {
      machine: survived.machine,
      clusterId,
      members: oldMembers(await survived.members(), membersIn(node.identity)),
      later: await laterDecisions(
        survived.machine,
        { ...node, clusterId, catalog: survived.catalog(), shards: otherShards(survived.machine) },
        usersWish(order, node.values),
        logger,
      ),
    };
  } finally {
    node.close();
  }
}

/** `isAll`: everything is restored if no moment is given. */
export async function takeOrder(args: string[], isAll: boolean): Promise<Order> {
  const at = takeOption(args, 'at');
  const target = at === undefined ? undefined : parseMoment('at', at, Date.now());
  const dryRun = takeFlag(args, 'dry-run');
  const dir = takeOption(args, 'dir');
  const nodes = nodesOf(takeOption(args, 'nodes'));
  if (target === undefined && !isAll)
    throw wrong(
      'restore needs --at, with a time such as 2026-01-31T12:00:00Z, a time ago such as -90m, or a log index',
    );
  if (dir === undefined && !dryRun) throw wrong('restore needs --dir NEW, a directory that does not exist yet');
  const copy = { ...takeMemoryAndTier(args), ignoresCheckpoints: takeIgnoreCheckpoints(args) };
  const hasUsersOfMoment = takeAnswer(args, 'users-of-moment');
  const secret = await takeSecret(args, '');
  const password = typeof secret === 'function' ? secret() : secret;
  return { target, dir: path.resolve(dir ?? '.'), nodes, dryRun, copy, hasUsersOfMoment, password };
}

function nodesOf(text: string | undefined): Order['nodes'] {
  if (text === undefined) return undefined;
  const names = text.split(',');
  const isNumber = /^\d$/.test(text) && Number(text) >= 1 && Number(text) <= NODES_MAX;
  const areNames =
    !/^[\d.-]*$/.test(text) &&
    names.length <= NODES_MAX &&
    new Set(names).size === names.length &&
    names.every((name) => /^[A-Za-z0-9_-]{1,32}$/.test(name));
  if (!isNumber && !areNames)
    throw new OperationalError(
      'CONFIG',
      `command line: --nodes must be a whole number from 1 to ${NODES_MAX}, or a list of names such as ` +
        `n1,n3,n4, not '${text}'`,
    );
  return isNumber ? Number(text) : names;
}

function planText({ snapshot, segments, reachesTo }: RestorePlan): string {
  const base =
    snapshot === undefined
      ? 'no snapshot: from the first entry of the log'
      : `snapshot at entry ${snapshot.index} of ${timeText(snapshot.manifest.timeMs)}, digest ${snapshot.manifest.digest}`;
  const bytes = segments.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  const [first, last] = [segments[0], segments.at(-1)];
  const log =
    first === undefined || last === undefined
      ? 'no archived log after it'
      : `${segments.length} segments of log, entries ${first.firstIndex} to ${last.lastIndex}, ${sizeText(bytes)}`;
  return `from ${base}\n     ${log}; the archive ends at entry ${reachesTo}`;
}

function accountText({ machine, digest, entriesReplayed, next, endsEarly, plan }: Restored): string {
  const lines = [
    `restored to entry ${machine.appliedIndex} of ${timeText(machine.timeMs)}, term ${machine.appliedTerm}: ${entriesReplayed} entries replayed, ${keysOf(machine)} keys, digest ${digest}`,
  ];
  if (next !== undefined) lines.push(`left out: entry ${next.index} of ${timeText(next.timeMs)} and all later entries`);
  if (endsEarly && plan.target !== END && plan.target.kind === 'time' && machine.timeMs < plan.target.timeMs)
    lines.push(`the archive ends here, before ${timeText(plan.target.timeMs)}: later writes are not restored`);
  return lines.join('\n');
}

function survivedText({ machine, digest, from, entriesReplayed, next, remarks }: Survived): string {
  const lines = [
    ...remarks,
    `restored from ${from}, and ${entriesReplayed} entries of this node's log: to entry ${machine.appliedIndex} of ${timeText(machine.timeMs)}, term ${machine.appliedTerm}, ${keysOf(machine)} keys, digest ${digest}`,
  ];
  if (next !== undefined) lines.push(`left out: entry ${next.index} of ${timeText(next.timeMs)} and all later entries`);
  return lines.join('\n');
}
