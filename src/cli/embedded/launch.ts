// Starts and ends an embedded cluster (index.ts).
//
// What must hold: nothing outlives the cluster, and the cluster does not outlive this process. `close` removes a
// temporary directory; if this process ends first, the nodes do it (src/node/parent.ts).
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { OperationalError } from '../../base/errors.ts';
import { createDirectory, createFile, createTemporaryDirectory, writeFile } from '../../platform/create.ts';
import { removeWhole } from '../../platform/remove-whole.ts';
import { quoteArg } from '../../server/config/config-file.ts';
import type { DirectiveName } from '../../server/config/directives.ts';
import { RestoreFile } from '../../snapshots/format/restore-files.ts';
import { freePorts } from './free-ports.ts';
import {
  givenOf,
  nodeIn,
  nodeNames,
  planNodes,
  startNode,
  STOPPED_UNARCHIVED,
  type NodePlan,
  type RunningNode,
} from './nodes.ts';
import { environmentWarning, refuseGiven, type Given } from './overrides.ts';

const HOST = '127.0.0.1';
const NODES_MAX = 7;
const READY_MS_MAX = 60_000;
/** Wait for a node's end beyond its own limit for a clean stop. */
const STOP_MARGIN_MS = 5000;
/** Tries with other ports, since another process may take one before the node does. */
const PORT_TRIES_MAX = 5;
const LOG_CHARS_SHOWN = 2000;
/** Directives that decide where a program finds its nodes and their logs. Even a single node refuses them. */
export const OWN_DIRECTIVES: readonly DirectiveName[] = [
  'node-id',
  'port',
  'bind',
  'dir',
  'peers',
  'peer-port',
  'peer-bind',
  'logfile',
];

/** Documented in index.ts. */
interface LaunchOptions {
  readonly nodes?: number;
  readonly directory?: string;
  readonly directives?: Readonly<Record<string, string | number | boolean | ReadonlyArray<string | number>>>;
}

interface Layout {
  readonly directory: string;
  readonly nodes: number;
  /** Configuration file with the user's directives. */
  readonly file: string;
  readonly isTemporary: boolean;
}

export async function launch(options: LaunchOptions) {
  checkForm(options);
  const nodes = options.nodes ?? 1;
  if (!Number.isInteger(nodes) || nodes < 1 || nodes > NODES_MAX)
    throw wrong(`nodes must be a whole number from 1 to ${NODES_MAX}, not ${String(nodes)}`);
  const text = fileText(options.directives ?? {});
  const isTemporary = options.directory === undefined;
  const directory = isTemporary
    ? createTemporaryDirectory(path.join(os.tmpdir(), 'holdfast-'))
    : path.resolve(options.directory);
  try {
    createDirectory(directory, { recursive: true });
    const file = path.join(directory, 'holdfast.conf');
    writeFile(file, text);
    const layout = { directory, nodes, file, isTemporary };
    const warning = environmentWarning(process.env);
    if (warning !== undefined) process.emitWarning(`startCluster: ${warning}; give them in the option directives`);
    const running = await startAll(layout);
    for (const { process: child } of running) {
      child.unref();
      child.channel?.unref();
    }
    return clusterOf(running, layout, givenOf({ file, directives: [] }));
  } catch (thrown) {
    if (isTemporary) removeWhole(directory);
    throw thrown;
  }
}

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `startCluster: ${text}`);

const isObject = (value: unknown): boolean => typeof value === 'object' && value !== null && !Array.isArray(value);

/** Checks types at run time, for programs in JavaScript. */
function checkForm(options: LaunchOptions): void {
  if (!isObject(options)) throw wrong(`the options must be an object, not ${JSON.stringify(options)}`);
  const { nodes: _nodes, directory, directives, ...others } = options;
  const [unknown] = Object.keys(others);
  if (unknown !== undefined) throw wrong(`unknown option ${unknown}; the options are nodes, directory and directives`);
  if (directory !== undefined && (typeof directory !== 'string' || directory === ''))
    throw wrong(`directory must be the path of a folder, not ${JSON.stringify(directory)}`);
  if (directives !== undefined && !isObject(directives))
    throw wrong(`directives must be an object of names and values, not ${JSON.stringify(directives)}`);
}

/** Returns a configuration file: values may be any text, and everyone could read them on the command line. */
function fileText(directives: NonNullable<LaunchOptions['directives']>): string {
  const lines = Object.entries(directives).map(([name, value]) => {
    const args = Array.isArray(value)
      ? value.map(String)
      : [value === true ? 'yes' : value === false ? 'no' : String(value)];
    return [name, ...args.map(quoteArg)].join(' ');
  });
  return ['# Written by startCluster, at each start.', ...lines, ''].join('\n');
}

/** Checks the configuration of all nodes, whose directives are in `file`. Starts and writes nothing. */
export function planEmbedded({ directory, nodes, file, isTemporary }: Layout, port: number): NodePlan[] {
  const given = givenOf({ file, directives: [] });
  for (const name of OWN_DIRECTIVES) refuseGiven(given, name, 'see the options and the result of startCluster');
  const first = path.join(directory, nodeNames(directory, nodes)[0] ?? 'n1');
  // Other clusters on the same ports, earlier or later, must have other ids. A restored cluster has its own.
  const isRestored = fs.existsSync(path.join(first, RestoreFile.folder));
  const overrides = isRestored ? {} : { 'cluster-id': nodeIn(first)?.clusterId || randomBytes(8).toString('hex') };
  const snapshots = !isTemporary || given.values['object-store'] !== '';
  return planNodes({ dir: directory, nodes, port, snapshots, file, directives: [], overrides });
}

async function startAll(layout: Layout): Promise<RunningNode[]> {
  const { directory, nodes, isTemporary } = layout;
  for (let tries = 1; ; tries++) {
    const plans = planEmbedded(layout, await freePorts(nodes));
    const running = plans.map((plan) => {
      const log = createFile(logOf(directory, plan.name), 'w');
      try {
        return startNode(plan, log, environment(), isTemporary ? directory : undefined);
      } finally {
        fs.closeSync(log);
      }
    });
    const trouble = await troubleOf(running);
    if (trouble === undefined) return running;
    await endAll(running, 'SIGKILL');
    const logs = running.map(({ name }) => logEndOf(directory, name));
    if (tries < PORT_TRIES_MAX && logs.some((log) => log.includes('EADDRINUSE'))) continue;
    throw new OperationalError('LISTEN', `the cluster did not start: ${trouble}\n${logs.join('\n')}`);
  }
}

const logOf = (directory: string, node: string): string => path.join(directory, `${node}.log`);
const logEndOf = (directory: string, node: string): string =>
  fs.readFileSync(logOf(directory, node), 'utf8').slice(-LOG_CHARS_SHOWN).trim();

/** Leaves out settings for this process's own Node: loaders, debuggers, test coverage. */
function environment(): NodeJS.ProcessEnv {
  const { NODE_OPTIONS: _options, NODE_V8_COVERAGE: _coverage, ...rest } = process.env;
  return rest;
}

/** Waits until all nodes are ready, or returns why they are not. */
async function troubleOf(running: readonly RunningNode[]): Promise<string | undefined> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(() => reject(new Error(`it was not ready after ${READY_MS_MAX / 1000} s`)), READY_MS_MAX);
  });
  try {
    await Promise.race([Promise.all(running.map(({ ready }) => ready)), late]);
    return undefined;
  } catch (thrown) {
    return (thrown as Error).message;
  } finally {
    clearTimeout(timer);
  }
}

/**
 * disconnect: tells the nodes that this process has ended. Those of a temporary cluster then remove its files, even if
 * this process does end now.
 */
async function endAll(running: readonly RunningNode[], how: NodeJS.Signals | 'disconnect'): Promise<void> {
  for (const { process: child } of running) {
    // A process that waits for the nodes' end must keep running.
    child.ref();
    if (how !== 'disconnect') child.kill(how);
    else if (child.connected) child.disconnect();
  }
  await Promise.all(
    running.map(async ({ process: child, plan, ended }) => {
      const timer = setTimeout(() => child.kill('SIGKILL'), plan.stopMsMax + STOP_MARGIN_MS);
      await ended;
      clearTimeout(timer);
    }),
  );
}

/** Throws if a node has stopped before its writes were archived. */
async function demandArchived(running: readonly RunningNode[], directory: string): Promise<void> {
  for (const { name, ended } of running) {
    if ((await ended) !== STOPPED_UNARCHIVED) continue;
    throw new OperationalError(
      'SNAPSHOT',
      `the cluster has stopped, but its object-store lacks the last writes\n${logEndOf(directory, name)}`,
    );
  }
}

function clusterOf(running: readonly RunningNode[], { directory, isTemporary }: Layout, given: Given) {
  const { requirepass: password, 'object-store': store } = given.values;
  const user = password === '' ? '' : `:${encodeURIComponent(password)}@`;
  const nodes = running.map(({ name, port, process: child }) => ({
    name,
    host: HOST,
    port,
    pid: child.pid ?? 0,
    url: `redis://${user}${HOST}:${port}`,
  }));
  const [first] = nodes;
  if (first === undefined) throw wrong('there is no node');
  let closing: Promise<void> | undefined;
  const close = async (): Promise<void> => {
    await endAll(running, isTemporary && store === '' ? 'disconnect' : 'SIGTERM');
    try {
      // The default store lies beside the nodes' logs, which have every write.
      if (store !== '') await demandArchived(running, directory);
    } finally {
      if (isTemporary) removeWhole(directory);
    }
  };
  return { nodes, host: HOST, port: first.port, url: first.url, directory, close: () => (closing ??= close()) };
}
