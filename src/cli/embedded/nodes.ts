// Nodes of one cluster on this machine, as child processes: for `holdfast local` and embedded clusters.
import type { ChildProcess } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { DataDirInit } from '../../log/disk/data-dir.ts';
import type { DataDirIdentity } from '../../log/disk/identity-file.ts';
import { filesWithoutEnvironment } from '../../node/config-files.ts';
import { loadConfig } from '../../node/load-config.ts';
import { newDirectoryOf } from '../../node/new-directory.ts';
import { newSecret } from '../../node/own-secret.ts';
import { PARENT_VARIABLE, READY, type Upbringing } from '../../node/parent.ts';
import { spawnHoldfast } from '../../node/secret-args.ts';
import { UNARCHIVED_EXIT_CODE } from '../../node/snapshotter/unarchived.ts';
import { demandMeantNodeStore } from '../../node/store-spelling.ts';
import { writeFile } from '../../platform/create.ts';
import { readGiven } from '../../server/config/config-file.ts';
import { withoutDirectives } from '../../server/config/environment.ts';
import { RestoreFile } from '../../snapshots/format/restore-files.ts';
import { readMeta } from '../../snapshots/install/snapshot-files.ts';
import { PEER_PORT_OFFSET } from './free-ports.ts';
import { argsOf, type Given, type Overrides } from './overrides.ts';

/**
 * Makes glibc 2.35 and newer request huge pages, which some kernels give only on request (`madvise`, Debian's default).
 */
const HUGE_PAGES = 'glibc.malloc.hugetlb=1';
/**
 * V8 flags for a single node: a young generation of 8 MiB in place of 16 and more saves memory and is no slower. Can't
 * be changed at run time.
 */
const V8_FLAGS_ALONE = ['--max-semi-space-size=4'];
/** Configuration file with the nodes' `cluster-secret`. */
export const SECRET_FILE = 'secret.conf';

/** Stands for the secret while the configuration is checked, before its file is made. */
const SECRET_TO_COME: Overrides = { 'cluster-secret': '-' };

export interface ClusterPlan {
  /** Contains a directory for each node. */
  readonly dir: string;
  readonly nodes: number;
  /** Number of nodes, the last ones, that are witnesses. */
  readonly witnesses?: number;
  /** Port of the first node; the others have the next ones. */
  readonly port: number;
  /** The cluster runs a snapshotter. Its store lies beside the nodes' directories, unless the user names another. */
  readonly snapshots: boolean;
  /** Addresses of the nodes for each other. Default: port + 10000 of 127.0.0.1, where each listens in any case. */
  readonly peers?: string;
  readonly file?: string;
  /** The user's directives, which override `file`. */
  readonly directives: readonly string[];
  /** The caller's own values, for every node. */
  readonly overrides?: Overrides;
  /**
   * For one of several shards: their common secret, the number of nodes whose ports come before these, and their common
   * directory while none of them holds nodes.
   */
  readonly among?: { readonly secretFile: string; readonly nodesBefore: number; readonly newRoot?: string };
}

export interface NodePlan {
  /** Path of the node's directory from the cluster's, or from that of all shards. */
  readonly name: string;
  readonly port: number;
  /** 0: none. */
  readonly httpPort: number;
  /** Arguments of `holdfast serve`. */
  readonly args: readonly string[];
  /** See Upbringing. */
  readonly archivesAtStop: boolean;
  /** Longest time of a clean stop. */
  readonly stopMsMax: number;
  readonly isAlone: boolean;
  readonly hasData: boolean;
  readonly secretFile: string;
  /** Data for a new directory; undefined if the directory exists. */
  readonly create: DataDirInit | undefined;
}

/** Returns how many nodes may be witnesses, so that each majority has a node with data. */
export const witnessesMax = (nodes: number): number => (nodes - 1) >> 1;

export const givenOf = ({ file, directives }: Pick<ClusterPlan, 'file' | 'directives'>): Given =>
  readGiven(filesWithoutEnvironment, file, directives);

/** Returns the values that the cluster wants for its node number `i`. */
function overridesOf(plan: ClusterPlan, names: readonly string[], i: number): Overrides {
  const { dir, nodes, witnesses = 0, port, snapshots, peers, among } = plan;
  const peerPortAt = (place: number): number => port + PEER_PORT_OFFSET + place;
  const name = names[i]!;
  return {
    'node-id': name,
    port: String(port + i),
    bind: '127.0.0.1',
    dir: path.join(dir, name),
    ...(nodes > 1 && {
      peers: peers ?? names.map((each, place) => `${each}=127.0.0.1:${peerPortAt(place)}/${port + place}`).join(','),
    }),
    ...((nodes > 1 || peers !== undefined || among !== undefined) && { 'peer-port': String(peerPortAt(i)) }),
    ...(snapshots && { 'object-store': path.join(dir, 'objects') }),
    // The cluster needs only one snapshotter.
    snapshotter: snapshots && i === 0 ? 'yes' : 'no',
    ...(i >= nodes - witnesses && { 'member-data': 'no' }),
    ...plan.overrides,
  };
}

/** Checks the configuration of all nodes before any is started. */
export function planNodes(plan: ClusterPlan): NodePlan[] {
  const { dir, nodes, port, file, directives, among } = plan;
  const names = nodeNames(dir, nodes);
  const secretFile = among?.secretFile ?? path.join(dir, SECRET_FILE);
  const given = givenOf(plan);
  const clusterIds = new Map<string, string>();
  const plans = names.map((name, i): NodePlan => {
    const nodeDir = path.join(dir, name);
    const place = { nodesBefore: (among?.nodesBefore ?? 0) + i, isAlone: nodes === 1 && among === undefined };
    const argsWith = (secret: Overrides, included?: string): string[] => [
      ...directives,
      ...argsOf({ ...overridesOf(plan, names, i), ...secret }, given, { ...place, secretFile: included }),
    ];
    const loaded = loadConfig(filesWithoutEnvironment, file, argsWith(SECRET_TO_COME));
    demandMeantNodeStore(loaded);
    const { values } = loaded;
    const known = nodeIn(nodeDir);
    const made = known === undefined ? readMeta(path.join(nodeDir, RestoreFile.folder))?.members?.length : known.nodes;
    if (made !== undefined && made !== nodes) {
      throw new OperationalError(
        'CONFIG',
        `${dir} holds a cluster of ${made} node${made === 1 ? '' : 's'}, not ${nodes}; start that many, or use ` +
          'another directory',
      );
    }
    const foundedIn = holdsNodes(dir) ? [] : [values.dir, dir, among?.newRoot ?? dir];
    const create = known === undefined ? newDirectoryOf(loaded, foundedIn) : undefined;
    const clusterId = known?.clusterId ?? create?.clusterId ?? '';
    if (clusterId !== '') clusterIds.set(name, clusterId);
    return {
      name,
      port: port + i,
      httpPort: values['http-port'],
      args: [...(file === undefined ? [] : [file]), ...argsWith({}, secretFile)],
      archivesAtStop: plan.snapshots && !given.sources.has('snapshotter'),
      stopMsMax: 1000 * (values['shutdown-delay'] + values['shutdown-timeout']),
      isAlone: nodes === 1,
      hasData: values['member-data'],
      secretFile,
      create,
    };
  });
  if (new Set(clusterIds.values()).size > 1) {
    const which = [...clusterIds].map(([name, id]) => `${name} of ${id}`).join(', ');
    throw new OperationalError(
      'CONFIG',
      `${dir} holds nodes of different clusters (${which}); set --nodes to the number that the cluster was ` +
        'created or restored with, or use another --dir',
    );
  }
  return plans;
}

function nodesIn(dir: string): string[] {
  const isNode = (name: string): boolean =>
    ['identity.json', RestoreFile.folder].some((file) => fs.existsSync(path.join(dir, name, file)));
  return fs.existsSync(dir) ? fs.readdirSync(dir).filter(isNode).sort() : [];
}

export const holdsNodes = (dir: string): boolean => nodesIn(dir).length > 0;

/**
 * Returns the names of the existing nodes if there are as many as wanted, since a restored cluster keeps its members'
 * names; otherwise n1 and so on.
 */
export function nodeNames(dir: string, nodes: number): readonly string[] {
  const there = nodesIn(dir);
  return there.length === nodes ? there : Array.from({ length: nodes }, (_, i) => `n${i + 1}`);
}

export interface KnownNode {
  /** Empty if the identity can't be read; the node then reports the fault. */
  readonly clusterId: string;
  /** Number of nodes when the cluster was made; undefined if members have changed since. */
  readonly nodes: number | undefined;
}

/** Undefined if the directory has yet to be made. */
export function nodeIn(nodeDir: string): KnownNode | undefined {
  const file = path.join(nodeDir, 'identity.json');
  if (!fs.existsSync(file)) return undefined;
  try {
    const { identity } = JSON.parse(fs.readFileSync(file, 'utf8')) as { identity: DataDirIdentity };
    return { clusterId: identity.clusterId, nodes: identity.joined === true ? undefined : identity.members.length };
  } catch {
    return { clusterId: '', nodes: undefined };
  }
}

/** End of a node that a signal or SHUTDOWN stopped. */
export const STOPPED = 'code 0';
/** The same, if the backup lacks writes. */
export const STOPPED_UNARCHIVED = `code ${UNARCHIVED_EXIT_CODE}`;

export interface RunningNode {
  readonly name: string;
  readonly port: number;
  readonly plan: NodePlan;
  readonly process: ChildProcess;
  /** Resolves once the node answers linearizable reads; rejects if it ends before. */
  readonly ready: Promise<void>;
  /** Exit code or signal. */
  readonly ended: Promise<string>;
}

function makeSecret(file: string): void {
  if (fs.existsSync(file)) return;
  try {
    writeFile(
      file,
      `# Shared secret of the nodes in this directory. A node that joins them needs the same line.\ncluster-secret ${newSecret()}\n`,
    );
  } catch (thrown) {
    throw new OperationalError('DATA_DIR', `${file} cannot be written: ${errorText(thrown)}`, { cause: thrown });
  }
}

export function startNode(
  plan: NodePlan,
  output: 'inherit' | number,
  env: NodeJS.ProcessEnv,
  temporary?: string,
): RunningNode {
  const upbringing: Upbringing = {
    ...(plan.create === undefined ? {} : { create: plan.create }),
    ...(temporary === undefined ? {} : { temporary }),
    archivesAtStop: plan.archivesAtStop,
  };
  makeSecret(plan.secretFile);
  const child = spawnHoldfast(['serve', ...plan.args], {
    runtime: plan.isAlone ? V8_FLAGS_ALONE : [],
    stdio: ['ignore', output, output, 'ipc'],
    env: {
      ...withoutDirectives(env),
      GLIBC_TUNABLES: [env['GLIBC_TUNABLES'], plan.hasData && HUGE_PAGES].filter(Boolean).join(':'),
      [PARENT_VARIABLE]: JSON.stringify(upbringing),
    },
    // Ctrl-C reaches the whole process group. In a group of its own, each node gets the signal only once, from this
    // process.
    detached: true,
  });
  const ended = new Promise<string>((resolve) => {
    child.once('error', (error) => resolve(error.message));
    child.once('exit', (code, signal) => resolve(signal ?? `code ${code}`));
  });
  const ready = new Promise<void>((resolve, reject) => {
    child.on('message', (message) => {
      if (message === READY) resolve();
    });
    void ended.then((how) => reject(new Error(`node ${plan.name} exited before it was ready (${how})`)));
  });
  // Prevents an unhandled rejection while no caller awaits it.
  ready.catch(() => {});
  return { name: plan.name, port: plan.port, plan, process: child, ready, ended };
}
