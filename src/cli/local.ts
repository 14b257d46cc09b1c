// Runs `holdfast local` (npm start): N nodes as child processes, for trying out, development and tests. Their data stay
// for the next start.
import path from 'node:path';
import { errorText, OperationalError } from '../base/errors.ts';
import {
  demandShards,
  LOCAL_SHARDS_MAX,
  planShards,
  shardName,
  untilShardsMeet,
} from '../features/shards/cli/local.ts';
import { UNARCHIVED_EXIT_CODE } from '../node/snapshotter/unarchived.ts';
import { createDirectory } from '../platform/create.ts';
import { writeToStderr, writeToStdout } from '../platform/log-output.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { busyPorts, freePorts, HTTP_PORT_OFFSET, PEER_PORT_OFFSET, takenOf } from './embedded/free-ports.ts';
import { localTlsIn, makeLocalTls, type LocalTls } from './embedded/local-tls.ts';
import {
  givenOf,
  witnessesMax,
  planNodes,
  startNode,
  STOPPED,
  STOPPED_UNARCHIVED,
  type NodePlan,
  type RunningNode,
} from './embedded/nodes.ts';
import { environmentWarning, type Overrides } from './embedded/overrides.ts';
import { LOCAL_DIR_DEFAULT, recordLocalCluster } from './local-cluster.ts';

const READY_MS_MAX = 60_000;
/** Pause before a restart, to see how the others go on. */
const RESTART_MS = 3000;

function wholeNumber(text: string | undefined, fallback: number, name: string, min: number, max: number): number {
  if (text === undefined) return fallback;
  const value = Number(text);
  if (!/^\d+$/.test(text) || value < min || value > max) {
    throw new OperationalError(
      'CONFIG',
      `command line: --${name} must be a whole number from ${min} to ${max}, not '${text}'`,
    );
  }
  return value;
}

interface LocalPlan {
  readonly dir: string;
  readonly port: number;
  readonly shards: number;
  readonly tls: LocalTls | undefined;
  /** First port for clients with TLS, or `port` if there is none. */
  readonly tlsPort: number;
  readonly plans: readonly NodePlan[];
}

/** Reads the command line, and checks the configuration of all nodes. Starts and writes nothing. */
export async function planLocal(argv: readonly string[]): Promise<LocalPlan> {
  const args = [...argv];
  const nodes = wholeNumber(takeOption(args, 'nodes'), 3, 'nodes', 1, 7);
  const witnesses = wholeNumber(takeOption(args, 'witnesses'), 0, 'witnesses', 0, witnessesMax(nodes));
  const shards = wholeNumber(takeOption(args, 'shards'), 0, 'shards', 1, LOCAL_SHARDS_MAX);
  const all = nodes * Math.max(shards, 1);
  const wanted = wholeNumber(takeOption(args, 'port'), 6379, 'port', 0, 65_535 - PEER_PORT_OFFSET - all);
  const dir = path.resolve(takeOption(args, 'dir') ?? LOCAL_DIR_DEFAULT);
  const port = wanted === 0 ? await freePorts(all) : wanted;
  const tls = takeFlag(args, 'tls') ? localTlsIn(dir) : undefined;
  const given = givenOf({ directives: args });
  const tlsPort = given.sources.has('tls-port') ? given.values['tls-port'] : port;
  const overrides: Overrides = {
    'http-port': String(port + HTTP_PORT_OFFSET),
    // Print warnings only: log lines would hide this command's output.
    loglevel: 'warning',
    ...tls?.overrides,
    // Clients without TLS get no port, unless TLS has a port of its own.
    ...(tls !== undefined && tlsPort === port && { port: '0', 'tls-port': String(port) }),
  };
  const cluster = { dir, nodes, witnesses, port, snapshots: true, directives: args, overrides };
  demandShards(dir, shards);
  const tlsCluster = given.sources.has('tls-cluster') ? given.values['tls-cluster'] : overrides['tls-cluster'];
  const seedPort = tlsCluster === 'yes' ? tlsPort : port;
  const plans = shards === 0 ? planNodes(cluster) : planShards(cluster, shards, seedPort);
  return { dir, port, shards, tls, tlsPort, plans };
}

export async function local(argv: readonly string[]): Promise<void> {
  const { dir, port, shards, tls, tlsPort, plans } = await planLocal(argv);
  const all = plans.length;
  const warning = environmentWarning(process.env);
  if (warning !== undefined) writeToStderr(`holdfast: ${warning}; give them as options\n`);
  const httpPorts = plans.map(({ httpPort }) => httpPort).filter((one) => one !== 0);
  // Another program on a port could be taken for a node.
  const busy = [...(await busyPorts(port, all)), ...(await takenOf(httpPorts))];
  if (busy.length > 0) {
    const which = busy.length === 1 ? `port ${busy[0]} is` : `ports ${busy.join(', ')} are`;
    throw new OperationalError(
      'LISTEN',
      `${which} in use on this machine, perhaps by another Holdfast or Redis; stop it, or use another --port ` +
        '(0: any free ports)',
    );
  }
  for (const { name } of plans) makeDirectory(path.dirname(path.join(dir, name)));
  if (tls !== undefined) makeLocalTls(dir, Date.now());
  const running = new LocalNodes();
  const started = plans.map((plan) => running.start(plan));
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => running.stop());
  const late = await lateNodes(started);
  if (shards > 0 && late.length === 0) await untilShardsMeet(plans);
  if (running.isStopping) return;
  // A second start in the same directory has ended by now, so it never replaces the record of the first.
  keepRecord(dir, plans);
  if (late.length > 0) {
    writeToStderr(`holdfast: not ready: ${late.join('; ')}; see the log above\n`);
    return;
  }
  const cli = shards === 0 ? 'redis-cli' : 'redis-cli -c';
  writeToStdout(
    `\nholdfast: ready. ${nodesText(
      plans.filter(({ hasData }) => hasData),
      shards,
    )}` +
      (tls === undefined ? `    ${cli} -p ${port}\n` : tlsHint(cli, tls, tlsPort)) +
      (httpPorts.length === 0
        ? ''
        : `The console for browsers is at http://127.0.0.1:${httpPorts[0]}\n` +
          `Metrics for Prometheus are at http://127.0.0.1:${httpPorts[0]}/metrics${httpPorts.length === 1 ? '' : ` and ports ${httpPorts.slice(1).join(', ')}`}.\n`) +
      `Data are in ${dir}. Ctrl-C stops ${all === 1 ? 'it' : 'all'} cleanly.\n\n`,
  );
}

/** Records the cluster until this process ends. The nodes serve without the record too. */
function keepRecord(dir: string, plans: readonly NodePlan[]): void {
  try {
    process.once('exit', recordLocalCluster(dir, process.pid, plans));
  } catch (thrown) {
    writeToStderr(`holdfast: doctor will not find this cluster: ${errorText(thrown)}\n`);
  }
}

function nodesText(plans: readonly NodePlan[], shards: number): string {
  const addresses = plans.map((plan) => `127.0.0.1:${plan.port}`);
  const nodes = plans.length / Math.max(shards, 1);
  if (shards === 0)
    return `${nodes === 1 ? 'One node' : `${nodes} nodes`}, any of which takes reads and writes:\n    ${addresses.join('  ')}\n`;
  const lines = Array.from(
    { length: shards },
    (_, i) => `    ${shardName(i)}: ${addresses.slice(i * nodes, (i + 1) * nodes).join('  ')}\n`,
  );
  return `${shards === 1 ? 'One shard' : `${shards} shards`}, for clients in cluster mode:\n${lines.join('')}`;
}

/**
 * Processes of the nodes. Restarts a node that has served and was then killed or failed. A node that was told to stop
 * stays down, and so does one that ended before it served: it would only end again.
 */
class LocalNodes {
  readonly #running = new Map<string, RunningNode>();
  readonly #restarts = new Map<string, NodeJS.Timeout>();
  /** Exit code after a stop. */
  #code = 0;
  isStopping = false;

  start(plan: NodePlan): RunningNode {
    const node = startNode(plan, 'inherit', process.env);
    this.#running.set(plan.name, node);
    let hasServed = false;
    void node.ready.then(
      () => (hasServed = true),
      () => {},
    );
    void node.ended.then((how) => this.#ended(plan, how, hasServed && how !== STOPPED && how !== STOPPED_UNARCHIVED));
    return node;
  }

  #ended(plan: NodePlan, how: string, again: boolean): void {
    const { name } = plan;
    this.#running.delete(name);
    if (this.isStopping && how === STOPPED_UNARCHIVED) this.#code = UNARCHIVED_EXIT_CODE;
    if (!this.isStopping) {
      writeToStderr(
        `holdfast: node ${name} exited (${how}); ` +
          `${again ? `restarting it in ${RESTART_MS / 1000} s` : 'it stays down until you restart the cluster'}\n`,
      );
      if (again)
        this.#restarts.set(
          name,
          setTimeout(() => this.#restart(plan), RESTART_MS),
        );
    }
    this.#exitOnceEmpty();
  }

  #restart(plan: NodePlan): void {
    this.#restarts.delete(plan.name);
    const { ready } = this.start({ ...plan, create: undefined });
    void ready.then(
      () => writeToStderr(`holdfast: node ${plan.name} is back\n`),
      () => {},
    );
  }

  stop(): void {
    if (this.isStopping) return;
    this.isStopping = true;
    for (const timer of this.#restarts.values()) clearTimeout(timer);
    this.#restarts.clear();
    writeToStdout(`\nholdfast: stopping ${this.#running.size} node${this.#running.size === 1 ? '' : 's'}\n`);
    for (const node of this.#running.values()) node.process.kill('SIGTERM');
    this.#exitOnceEmpty();
  }

  #exitOnceEmpty(): void {
    if (this.#running.size === 0 && this.#restarts.size === 0) process.exit(this.isStopping ? this.#code : 1);
  }
}

const quoted = (file: string): string => (/^[\w./-]+$/.test(file) ? file : `'${file.replaceAll("'", "'\\''")}'`);

function tlsHint(cli: string, { ca, clientCert, clientKey }: LocalTls, port: number): string {
  return (
    `    ${cli} -p ${port} --tls --cacert ${quoted(ca)}\n` +
    `Clients trust ${ca}; the client certificate and key are ${clientCert} and ${clientKey}.\n`
  );
}

function makeDirectory(dir: string): void {
  try {
    createDirectory(dir, { recursive: true });
  } catch (thrown) {
    throw new OperationalError('DATA_DIR', `${dir} cannot be created: ${errorText(thrown)}`, { cause: thrown });
  }
}

/** Returns why nodes don't answer; empty once all do. */
async function lateNodes(running: readonly RunningNode[]): Promise<string[]> {
  const late = new Map(
    running.map(({ name, port }) => [
      name,
      `node ${name} on port ${port} does not answer after ${READY_MS_MAX / 1000} s`,
    ]),
  );
  let timer: NodeJS.Timeout | undefined;
  const all = running.map(async ({ name, ready }) => {
    await ready.then(
      () => late.delete(name),
      (thrown: unknown) => late.set(name, errorText(thrown)),
    );
  });
  await Promise.race([Promise.all(all), new Promise((resolve) => (timer = setTimeout(resolve, READY_MS_MAX)))]);
  clearTimeout(timer);
  return [...late.values()];
}
