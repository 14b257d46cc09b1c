// Runs `holdfast restore`: makes the data directories of a new cluster that continues from a past state of another one,
// or from what a node has left.
//
// What must hold: whenever it is killed, no node takes its output for a complete restore. All folders `restore/` exist
// before the first byte is written, and each restore.json follows all data of all nodes. `holdfast init` refuses a
// folder without one (src/node/new-directory.ts), so no node begins an empty cluster.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import type { ConfigurationAt } from '../base/configuration.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { Moment } from '../base/moment.ts';
import { digestText, type Machine } from '../engine/machine/machine.ts';
import { ownershipOf } from '../features/shards/machine/part.ts';
import { membersIn } from '../node/cluster-layout.ts';
import { chooseStore } from '../node/store-options.ts';
import { openSurvivingNode } from '../node/surviving-node.ts';
import { replaceSynced, syncPath, writeSynced } from '../platform/fsync.ts';
import { momentOf, takeFlag, takeOption } from '../platform/options.ts';
import { type ProgressLine, restoreLines, sizeText, timeText, warningsTo } from '../platform/terminal.ts';
import { keysOf } from '../snapshots/format/machine-facts.ts';
import { SnapshotWriter } from '../snapshots/format/machine-snapshot.ts';
import {
  encodeRestoreMeta,
  RestoreFile,
  type RestoredMember,
  type RestoreMeta,
} from '../snapshots/format/restore-files.ts';
import { beginNewCluster, END, type Restored, type RestorePlan } from '../snapshots/restore/restore.ts';
import type { Survived } from '../snapshots/restore/survivor.ts';
import { parseMoment } from './moment.ts';
import {
  type CopyOrder,
  type Progress,
  SecondCopy,
  surveyOf,
  takeIgnoreCheckpoints,
  takeMemoryAndTier,
} from './second-copy.ts';

const NODES_MAX = 7;
const NODES_DEFAULT = 3;

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

interface Order {
  /** Undefined: everything that a surviving node has. */
  readonly target: Moment | undefined;
  readonly dir: string;
  /** Number or names; undefined: the old cluster's members. */
  readonly nodes: number | readonly string[] | undefined;
  readonly dryRun: boolean;
  readonly copy: Pick<CopyOrder, 'bytesMax' | 'tierDir' | 'ignoresCheckpoints'>;
}

interface Beginning {
  readonly machine: Machine;
  /** Id of the old cluster. */
  readonly clusterId: string;
  /** Members of the old cluster, if known. */
  readonly members: readonly RestoredMember[] | undefined;
}

/** `shards`: all shards of the moment that is restored, if a backup names them. */
export async function restore(args: readonly string[], shards?: readonly string[]): Promise<void> {
  const rest = [...args];
  const node = takeOption(rest, 'from-node');
  const order = takeOrder(rest, node !== undefined);
  const { line, out, events } = restoreLines();
  const beginning =
    node === undefined
      ? await ofStore(rest, order, events.progress, out)
      : await ofNode(path.resolve(node), rest, order, events.progress, out);
  if (beginning === undefined) {
    out('dry run: nothing was written');
    return;
  }
  beginNewCluster(beginning.machine, { names: shards, of: beginning.clusterId });
  const newId = randomBytes(8).toString('hex');
  for (const text of makeDirectories(beginning, newMembers(order, beginning.members), order.dir, newId, line))
    out(text);
}

/** Returns the old members, unless other names or another number are wanted. */
function newMembers({ nodes }: Order, old: readonly RestoredMember[] | undefined): readonly RestoredMember[] {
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

type Out = (text: string) => void;

/** Returns undefined after a dry run. */
async function ofStore(
  args: string[],
  { target = END, dir, dryRun, copy }: Order,
  progress: Progress,
  out: Out,
): Promise<Beginning | undefined> {
  const { store, clusterId, members } = await chooseStore(args);
  try {
    const logger = warningsTo(out);
    out(`cluster ${clusterId} in ${store.location}`);
    if (dryRun) {
      out(planText(await surveyOf({ store, clusterId }, logger).plan(target)));
      return undefined;
    }
    assertEmpty(dir);
    const restored = await new SecondCopy({ ...copy, logger, progress }).fromStore({ store, clusterId }, target);
    out(planText(restored.plan));
    out(accountText(restored));
    return {
      machine: restored.machine,
      clusterId,
      members: oldMembers(await restored.members(), members),
    };
  } finally {
    store.close();
  }
}

/** Uses what a node has left, and the named object store or its own, if any. */
async function ofNode(
  nodeDir: string,
  args: string[],
  { target, dir, dryRun, copy }: Order,
  progress: Progress,
  out: Out,
): Promise<Beginning | undefined> {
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
    };
  } finally {
    node.close();
  }
}

/** `isAll`: everything is restored if no moment is given. */
function takeOrder(args: string[], isAll: boolean): Order {
  const target = takeTarget(args);
  const dryRun = takeFlag(args, 'dry-run');
  const dir = takeOption(args, 'dir');
  const nodes = nodesOf(takeOption(args, 'nodes'));
  if (target === undefined && !isAll)
    throw wrong(
      'restore needs --at, with a time such as 2026-01-31T12:00:00Z, a time ago such as -90m, or a log index',
    );
  if (dir === undefined && !dryRun) throw wrong('restore needs --dir NEW, a directory that does not exist yet');
  const copy = { ...takeMemoryAndTier(args), ignoresCheckpoints: takeIgnoreCheckpoints(args) };
  return { target, dir: path.resolve(dir ?? '.'), nodes, dryRun, copy };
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

/** Takes --at, or one of its former names, which each accept only one kind of moment. */
function takeTarget(args: string[]): Moment | undefined {
  const given = ['at', 'to-time', 'to-index'].map((name) => takeOption(args, name));
  if (given.filter((text) => text !== undefined).length > 1)
    throw wrong('--to-time and --to-index are former names of --at; give only one');
  const [at, toTime, toIndex] = given;
  if (at !== undefined) return parseMoment('at', at, Date.now());
  if (toIndex !== undefined) {
    const index = Number(toIndex);
    if (!/^\d+$/.test(toIndex) || index < 1 || !Number.isSafeInteger(index))
      throw wrong(`--to-index must be a log index, not '${toIndex}'`);
    return { kind: 'index', index };
  }
  if (toTime === undefined) return undefined;
  const timeMs = momentOf(toTime);
  if (timeMs === undefined)
    throw wrong(`--to-time must be a time with its zone, such as 2026-01-31T12:00:00Z, not '${toTime}'`);
  return { kind: 'time', timeMs };
}

function assertEmpty(dir: string): void {
  const there = fs.existsSync(dir) ? fs.readdirSync(dir).filter((name) => name !== 'lost+found') : [];
  if (there.length === 0) return;
  const isCutShort = there.some(
    (name) =>
      fs.existsSync(path.join(dir, name, RestoreFile.folder)) && !fs.existsSync(path.join(dir, name, RestoreFile.meta)),
  );
  const what = isCutShort
    ? 'holds a restore that did not finish: remove it'
    : 'exists and is not empty; restore only creates new directories, so use another --dir';
  throw new OperationalError('DATA_DIR', `${dir} ${what}`);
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
  if (endsEarly && plan.target.kind === 'time' && machine.timeMs < plan.target.timeMs)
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

/** Removes the directories again if it fails. */
function makeDirectories(
  beginning: Beginning,
  members: readonly RestoredMember[],
  root: string,
  clusterId: string,
  line: ProgressLine,
): string[] {
  const dirs = members.map(({ name }, i) => path.join(root, name ?? `n${i + 1}`));
  const made: string[] = [];
  try {
    fs.mkdirSync(root, { recursive: true, mode: 0o700 });
    for (const dir of dirs) {
      // Fails if another restore has made it meanwhile.
      fs.mkdirSync(dir, { mode: 0o700 });
      made.push(dir);
    }
    return writeDirectories(beginning, members, root, dirs, clusterId, line);
  } catch (thrown) {
    for (const dir of made) fs.rmSync(dir, { recursive: true, force: true });
    const { code } = thrown as NodeJS.ErrnoException;
    if (code === undefined) throw thrown;
    const advice =
      code === 'ENOSPC' || code === 'EDQUOT'
        ? `each of the ${members.length} nodes needs space for the data: free some space, or use another --dir`
        : 'use a --dir that this user can write to';
    throw new OperationalError('DATA_DIR', `${root} cannot be written: ${errorText(thrown)}; ${advice}`, {
      cause: thrown,
    });
  }
}

/** Writes the first directory, and copies it for the other nodes. */
function writeDirectories(
  { machine, clusterId: predecessor }: Beginning,
  members: readonly RestoredMember[],
  root: string,
  dirs: readonly string[],
  clusterId: string,
  line: ProgressLine,
): string[] {
  const { appliedIndex: index, appliedTerm: term, timeMs } = machine;
  const meta: RestoreMeta = {
    clusterId,
    index,
    term,
    timeMs,
    digest: digestText(machine.digest()),
    members,
    predecessor,
  };
  for (const dir of dirs) {
    fs.mkdirSync(path.join(dir, RestoreFile.folder), { mode: 0o700 });
    syncPath(dir);
  }
  syncPath(root);
  const [first = root, ...others] = dirs;
  const writer = new SnapshotWriter(machine, Date.now());
  writeSynced(
    path.join(first, RestoreFile.rdb),
    'wx',
    writer.chunks(() => line.show(() => `writing ${sizeText(writer.bytes)}`)),
  );
  writeSynced(path.join(first, RestoreFile.sidecar), 'wx', [writer.sidecar()]);
  for (const dir of others) {
    for (const file of [RestoreFile.rdb, RestoreFile.sidecar]) {
      fs.copyFileSync(path.join(first, file), path.join(dir, file), fs.constants.COPYFILE_FICLONE);
      syncPath(path.join(dir, file));
    }
  }
  for (const dir of dirs) {
    const file = path.join(dir, RestoreFile.meta);
    replaceSynced(file, `${file}.tmp`, encodeRestoreMeta(meta));
  }
  return [
    `created ${dirs.join(', ')} for the new cluster ${clusterId}, ${sizeText(writer.bytes)} each, digest ` +
      `${meta.digest}`,
    ownershipOf(machine).isSharded
      ? `it is a copy of shard ${ownershipOf(machine).name}. It opens its slots once it has met copies of all other shards; to put it among running ones, start it and run holdfast shards replace`
      : `start it here with: holdfast local --nodes ${members.length} --dir ${root}`,
    `${ownershipOf(machine).isSharded ? '' : 'or '}copy each directory to its machine, and run there: holdfast start FILE; or holdfast init FILE, holdfast serve FILE`,
    membersText(members),
  ];
}

function membersText(members: readonly RestoredMember[]): string {
  const names = members.flatMap(({ name }) => name ?? []);
  if (names.length === 0)
    return `its members are the ${members.length} named by peers, which must be the same in every FILE`;
  const located = members.map(({ name, host, peerPort }) =>
    host === undefined ? (name ?? '') : `${name}=${host}:${peerPort}`,
  );
  return (
    `its members are ${located.join(', ')}; if their addresses have changed, list the same members with the ` +
    'new addresses in peers in FILE'
  );
}
