// Runs `holdfast standby` and `holdfast promote`. The clusters do the work: each command logs one wish, and then only
// watches, so it may end at any moment and run again.
import { setTimeout as pause } from 'node:timers/promises';
import { errorText, OperationalError } from '../../../base/errors.ts';
import { clientAddresses } from '../../../cli/members-command.ts';
import { takeTarget } from '../../../cli/target.ts';
import { CommandRefused, errorOf, RespClient, type RespAddress, type Arg } from '../../../client/resp-client.ts';
import { isPassingError } from '../../../commands/errors.ts';
import { takeFlag, takeOption } from '../../../platform/options.ts';
import { print } from '../../../platform/terminal.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import { SILENCE_MS } from '../../../server/pops/silent-nodes.ts';
import { IDS_TRAVEL_SINCE } from '../../once/machine/ids.ts';
import { PROMOTE_MS_DEFAULT, PROMOTE_MS_MAX } from '../machine/commands.ts';
import {
  addressesFrom,
  type StandbyReport,
  isStandbyReport,
  nameOf,
  type OtherCluster,
  type Primary,
  type Takeover,
} from '../machine/state.ts';
import { jsonIn } from '../server/remote.ts';

/** Recognizes errors that end by themselves. All commands here may be sent again. */
const isPassing = (error: string): boolean => isPassingError(error.replace(/^ERR /, ''), ['MOVED', 'READONLY']);
const POLL_MS = 20;
const COPY_POLL_MS = 100;
/** Longest time for which the cluster may be out of reach, or a node silent. */
const PATIENCE_MS = 60_000;
/** Wait beyond the deadline of a promotion, for a request that left just before it. */
const LATE_MS = 2000;
/** Longest wait for the old primary to become a standby, or to be fenced. */
const OTHER_SIDE_MS = 5000;

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);
const timeText = (ms: number): string => new Date(ms).toISOString();

/** Connection to the named cluster that moves to another member when a node fails. */
class AnyMember {
  readonly #addresses: readonly RespAddress[];
  #client: RespClient;
  #tries = 0;

  private constructor(addresses: readonly RespAddress[], client: RespClient) {
    this.#addresses = addresses;
    this.#client = client;
  }

  static async during(args: string[], verb: string, use: (cluster: AnyMember) => Promise<void>): Promise<void> {
    const target = await takeTarget(args);
    if (target === undefined)
      throw wrong(
        `${verb} needs --to host:port, a member of the cluster that is to become the ${verb === 'standby' ? 'standby' : 'primary'}`,
      );
    if (args.length > 0) throw wrong(`${verb} does not take '${args[0]}'`);
    const client = await RespClient.connect(target);
    let cluster: AnyMember | undefined;
    try {
      client.limitSilence(PATIENCE_MS);
      cluster = new AnyMember(await clientAddresses(target, client), client);
      await use(cluster);
    } finally {
      (cluster === undefined ? client : cluster.#client).close();
    }
  }

  get isTls(): boolean {
    return this.#addresses.some(({ tls }) => tls !== undefined);
  }

  /** Sends a subcommand of HOLDFAST until a member takes or refuses it. */
  async ask(args: readonly Arg[]): Promise<RespValue> {
    const untilMs = performance.now() + PATIENCE_MS;
    for (;;) {
      let reply: RespValue | undefined;
      let error: string | undefined;
      let isLoginRefused = false;
      try {
        reply = await this.#send(args);
        error = errorOf(reply);
        if (error === undefined) return reply;
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
        error = errorText(thrown);
        isLoginRefused = thrown instanceof CommandRefused;
      }
      const passes = reply === undefined ? !isLoginRefused : isPassing(error);
      if (!passes || performance.now() > untilMs) throw new OperationalError('PEER', error.replace(/^ERR /, ''));
      this.#client.close();
      await pause(COPY_POLL_MS);
    }
  }

  async #send(args: readonly Arg[]): Promise<RespValue> {
    if (this.#client.closed) {
      this.#client = await RespClient.connect(this.#addresses[++this.#tries % this.#addresses.length]!);
      this.#client.limitSilence(PATIENCE_MS);
    }
    return this.#client.sendNow(['HOLDFAST', ...args]);
  }

  async report(): Promise<StandbyReport> {
    return jsonIn(this.#client.address, await this.ask(['FOLLOWING']), isStandbyReport);
  }

  /** Asks until `isOver` accepts a report. Reports each new problem meanwhile. */
  async watch(everyMs: number, isOver: (report: StandbyReport) => boolean): Promise<StandbyReport> {
    for (let reported: string | undefined; ; await pause(everyMs)) {
      const report = await this.report();
      if (isOver(report)) return report;
      const { problem } = report.state;
      if (problem !== undefined && problem !== reported) process.stderr.write(`waiting: ${problem}\n`);
      reported = problem;
    }
  }
}

export async function standbyCommand(args: readonly string[]): Promise<void> {
  const [primary = '', ...rest] = args;
  // The text is not repeated, since it may be a URL with a password.
  if (!addressesFrom(primary)?.length)
    throw wrong("standby needs the primary's address first: standby host:port[,host:port ...] --to host:port");
  const options = [...(takeFlag(rest, 'primary-tls') ? ['TLS'] : []), ...(takeFlag(rest, 'flush') ? ['FLUSH'] : [])];
  await AnyMember.during(rest, 'standby', async (cluster) => {
    await cluster.ask(['FOLLOW', primary, ...options]);
    print(
      `this cluster is now a standby of ${primary}, and stays one if you interrupt this command. Waiting until it has all data.`,
    );
    const { state, nowMs } = await cluster.watch(
      COPY_POLL_MS,
      ({ state: { role } }) =>
        role.kind !== 'yielded' &&
        (role.kind !== 'follower' ||
          (role.position?.cluster === role.primary.id && role.isStaging !== true && role.needsCopy !== true)),
    );
    if (state.role.kind !== 'follower')
      throw new OperationalError('PEER', `this cluster is no longer a standby: its role is now ${state.role.kind}`);
    const seconds = (Math.max(0, nowMs - state.role.asOfMs) / 1000).toFixed(1);
    print(`it serves reads, and is ${seconds} s behind. INFO following shows how it goes on.`);
  });
}

function takeTimeoutMs(args: string[]): number | undefined {
  const text = takeOption(args, 'timeout');
  if (text === undefined) return undefined;
  const ms = Math.round(Number(text) * 1000);
  if (ms > 0 && ms <= PROMOTE_MS_MAX) return ms;
  throw wrong(`--timeout must be a number of seconds up to ${PROMOTE_MS_MAX / 1000}, not '${text}'`);
}

const NO_IDS =
  'that primary sends no ids of HOLDFAST ONCE, so this cluster will answer IDEXPIRED to all ids for once-retention.';

export async function promote(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const ways = ['force', 'detach'].filter((name) => takeFlag(rest, name));
  const mayBeIncomplete = takeFlag(rest, 'incomplete');
  const timeoutMs = takeTimeoutMs(rest);
  if (ways.length + Number(timeoutMs !== undefined) > 1)
    throw wrong('give only one of --force, --detach and --timeout');
  if (mayBeIncomplete && ways.length === 0) throw wrong('--incomplete needs --force or --detach');
  const way = ways.length === 0 ? ['TIMEOUT', timeoutMs ?? PROMOTE_MS_DEFAULT] : ways;
  await AnyMember.during(rest, 'promote', async (cluster) => {
    // A cluster that has just yielded can be promoted again once it is a standby.
    const untilMs = performance.now() + (ways.length === 0 ? OTHER_SIDE_MS : 0);
    const { state, machineVersion } = await cluster.watch(
      POLL_MS,
      (each) => each.state.role.kind !== 'yielded' || performance.now() > untilMs,
    );
    const older = state.role.kind === 'follower' ? olderText(state.role.primary, machineVersion) : undefined;
    if (older !== undefined && ways.length === 0) process.stderr.write(`warning: ${older}\n`);
    const primaryVersion = state.role.kind === 'follower' ? state.role.primary.machineVersion : undefined;
    if (machineVersion >= IDS_TRAVEL_SINCE && (primaryVersion ?? machineVersion) < IDS_TRAVEL_SINCE)
      process.stderr.write(`warning: ${NO_IDS}\n`);
    const lastWhole = state.role.kind === 'follower' ? state.role.lastWhole : undefined;
    if (lastWhole !== undefined)
      print(
        `this cluster has given up its data for a new copy. Its backups have everything that the primary acknowledged before ${timeText(lastWhole.asOfMs)}: holdfast restore --at ${lastWhole.index}`,
      );
    if (state.role.kind === 'primary') print('this cluster is a primary already.');
    else await cluster.ask(['PROMOTE', ...way, ...(mayBeIncomplete ? ['INCOMPLETE'] : [])]);
    const { takeover } = await untilPrimary(cluster);
    if (takeover === undefined) return;
    print(takeoverText(takeover));
    if (takeover.kind !== 'detached') print(await otherSideText(cluster, takeover));
  });
}

/**
 * Says that the cluster cannot be a standby of one of this machine version; undefined if it can, as far as is known.
 */
function olderText(other: OtherCluster, ownVersion: number): string | undefined {
  if ((other.machineVersion ?? ownVersion) >= ownVersion) return undefined;
  return (
    `${nameOf(other)} has machine version ${other.machineVersion}, and cannot replicate from this cluster, which has ` +
    `${ownVersion}. Upgrade it, and run holdfast upgrade --finish: until then it gets no changes, and is no standby.`
  );
}

const awaitedPopsText = (count: number): string =>
  `the primary was waiting for ${count} unconfirmed ${count === 1 ? 'pop' : 'pops'} (reliable-pops). That takes a ` +
  `second, or ${SILENCE_MS / 1000} s after the loss of one of its nodes: try again with a longer --timeout`;

async function untilPrimary(cluster: AnyMember): Promise<Primary> {
  let lateText = 'it has not caught up';
  const { state } = await cluster.watch(POLL_MS, ({ state: { role }, nowMs }) => {
    if (role.kind !== 'follower') return true;
    // The pops may have ended by the time that this command gives up.
    if (role.awaitedPops !== undefined) lateText = awaitedPopsText(role.awaitedPops);
    return nowMs > role.promoteUntilMs + LATE_MS;
  });
  const { role, problem } = state;
  if (role.kind === 'primary') return role;
  const why = problem ?? (role.kind === 'follower' ? lateText : `its role is now ${role.kind}`);
  throw new OperationalError(
    'PEER',
    `this cluster has not taken over in time: ${why}. If ${nameOf(role.primary)} has stopped its writes already, this ` +
      'cluster takes over as soon as it reaches it; otherwise nothing has changed. If that primary is lost, use --force',
  );
}

function takeoverText({ kind, of, atMs, sinceMs }: Takeover): string {
  const head = `this cluster takes writes since ${timeText(atMs)}`;
  if (kind === 'planned')
    return `${head}, in place of ${nameOf(of)}. Nothing was lost. Nobody could write for at most ${Math.max(0, atMs - sinceMs)} ms.`;
  if (sinceMs === 0) return `${head}. It has the data that it had before, and may lack any write of ${nameOf(of)}.`;
  return `${head}. It has everything that ${nameOf(of)} acknowledged before ${timeText(sinceMs)}; later writes there may be missing.`;
}

async function otherSideText(cluster: AnyMember, { kind, of }: Takeover): Promise<string> {
  const isSettled = ({ state: { role, fencing } }: StandbyReport): boolean =>
    fencing?.cluster.id !== of.id &&
    !(role.kind === 'primary' && role.followers.some(({ id, hasReported }) => id === of.id && !hasReported));
  const older = olderText(of, (await cluster.report()).machineVersion);
  // An older cluster never reports, so there is nothing to wait for.
  const untilMs = performance.now() + (kind === 'planned' && older !== undefined ? 0 : OTHER_SIDE_MS);
  const report = await cluster.watch(
    POLL_MS,
    (each) => isSettled(each) || each.state.problem !== undefined || performance.now() > untilMs,
  );
  const name = nameOf(of);
  if (kind === 'planned' && older !== undefined && !isSettled(report))
    return `${name} refuses writes, and keeps its data. ${older}`;
  if (kind === 'planned')
    return isSettled(report)
      ? `${name} is a standby of this cluster.`
      : `${name} refuses writes, but has not reached this cluster yet: INFO following there says why.`;
  // The report lists the ports of the kind by which this command is connected. A link with TLS should keep it.
  const isTls = of.isTls || cluster.isTls;
  const address = isTls === cluster.isTls ? (report.addresses[0] ?? 'HOST:PORT') : 'HOST:TLS-PORT';
  const next = `To make it a standby${older === undefined ? '' : ', upgrade it first'}: holdfast standby ${address} --to ${name} --flush${isTls ? ' --primary-tls' : ''}`;
  return isSettled(report)
    ? `${name} is fenced, and keeps its data. ${next}`
    : `${name} is not fenced yet: ${report.state.problem ?? 'no answer'}. This cluster keeps trying; until then keep clients away from there. ${next}`;
}
