// Connects the commands of the standby to the cluster that --to names, or to each of its shards.
import { setTimeout as pause } from 'node:timers/promises';
import { addressOf, endpointText } from '../../../base/endpoint.ts';
import { errorText, OperationalError } from '../../../base/errors.ts';
import { TOKEN_FORM } from '../../../base/interfaces/tokens.ts';
import { clientAddresses } from '../../../cli/members-command.ts';
import { takeTarget } from '../../../cli/target.ts';
import { isWrong, openLink } from '../../../client/link.ts';
import {
  CommandRefused,
  CONNECT_MS_MAX,
  errorOf,
  passwordOf,
  RespClient,
  type RespAddress,
  type Arg,
} from '../../../client/resp-client.ts';
import { isPassingError } from '../../../commands/errors.ts';
import { print } from '../../../platform/terminal.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import { isStandbyReport, type StandbyReport } from '../machine/state.ts';
import { jsonIn } from '../server/remote.ts';

const RETRY_MS = 100;
/** Longest time for which the cluster may be out of reach, or a node silent. */
const PATIENCE_MS = 60_000;
/** Longest wait for one member's login or report, so that a hung member leaves time to ask the others. */
const MEMBER_MS_MAX = 3000;
/** Time without an answer after which the operator is told what the command waits for. */
const REMARK_MS = 5000;

/** Recognizes errors that end by themselves. All commands here may be sent again. */
const isPassing = (error: string): boolean => isPassingError(error.replace(/^ERR /, ''), ['MOVED', 'READONLY']);

export const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

/** Ends a problem's text with a full stop, unless it is a question. */
export const sentence = (text: string): string => (text.endsWith('?') ? text : `${text}.`);

/** Logs in as a link does, so that the password does not cross the network between two regions in clear. */
async function connect(address: RespAddress, msMax: number): Promise<RespClient> {
  // A node keeps no hash of a token, from which it could derive the key.
  if (TOKEN_FORM.test(passwordOf(address))) return RespClient.connect(address, msMax);
  try {
    return (await openLink(address, { secrets: [], mayBeOlder: true, msMax })).client;
  } catch (thrown) {
    const isRefused = thrown instanceof CommandRefused && isWrong(thrown.reply);
    if (!isRefused || address.passwordFrom === undefined || address.user !== undefined) throw thrown;
    // The environment's password may be meant for other servers, while this one needs none.
    const open = { ...address, password: '' };
    if (errorOf(await RespClient.during(open, msMax, (client) => client.sendNow(['PING']))) !== undefined) throw thrown;
    return RespClient.connect(open, msMax);
  }
}

/** Connection to a cluster that moves to another member when a node fails. */
export class AnyMember {
  /** Name of the shard; empty for a cluster without shards. */
  shard: string;
  readonly #addresses: readonly RespAddress[];
  #client: RespClient | undefined;
  #tries = 0;

  constructor(shard: string, addresses: readonly RespAddress[], client?: RespClient) {
    this.shard = shard;
    this.#addresses = addresses;
    this.#client = client;
  }

  get isTls(): boolean {
    return this.#addresses.some(({ tls }) => tls !== undefined);
  }

  /** Returns whether a member has one of these addresses. */
  isAt(addresses: readonly string[]): boolean {
    return this.#addresses.some((address) => addresses.includes(endpointText(address)));
  }

  /** Returns the text with the name of the shard that it is about. */
  about(text: string): string {
    return this.shard === '' ? text : `shard ${this.shard}: ${text}`;
  }

  print(text: string): void {
    print(this.about(text));
  }

  /** Writes a line to the standard error. */
  remark(kind: 'waiting' | 'warning', text: string): void {
    process.stderr.write(`${kind}: ${this.about(text)}\n`);
  }

  close(): void {
    this.#client?.close();
  }

  /** Sends a subcommand of HOLDFAST until a member takes or refuses it. */
  async order(args: readonly Arg[]): Promise<void> {
    await this.#ask(args, PATIENCE_MS);
  }

  async report(patienceMs = PATIENCE_MS): Promise<StandbyReport> {
    const reply = await this.#ask(undefined, patienceMs);
    return jsonIn(this.#client!.address, reply, isStandbyReport);
  }

  /** Returns the reply to the order, or the cluster's report if there is no order. */
  async #ask(order: readonly Arg[] | undefined, patienceMs: number): Promise<RespValue> {
    const untilMs = performance.now() + patienceMs;
    let error: string | undefined;
    using _remark = setTimeout(
      () => this.remark('waiting', `${sentence(error ?? 'no answer')} Trying for up to ${patienceMs / 1000} s.`),
      REMARK_MS,
    );
    for (;;) {
      let passes: boolean;
      try {
        const reply = await this.#send(order);
        error = errorOf(reply);
        if (error === undefined) return reply;
        passes = isPassing(error);
      } catch (thrown) {
        if (!(thrown instanceof OperationalError)) throw thrown;
        error = errorText(thrown);
        // A connection that has failed may work again. A refused login is judged by its reply.
        passes = !(thrown instanceof CommandRefused) || isPassing(thrown.reply);
      }
      if (!passes || performance.now() > untilMs) throw new OperationalError('PEER', error.replace(/^ERR /, ''));
      this.close();
      await pause(RETRY_MS);
    }
  }

  /** Sends an order only to a member that has just reported. A hung member would carry it out whenever it wakes. */
  async #send(order: readonly Arg[] | undefined): Promise<RespValue> {
    if (this.#client?.closed !== false) {
      const address = this.#addresses[++this.#tries % this.#addresses.length];
      if (address === undefined) throw new OperationalError('PEER', 'no address of it is known');
      this.#client = await connect(address, MEMBER_MS_MAX);
    }
    this.#client.limitSilence(MEMBER_MS_MAX);
    const report = await this.#client.sendNow(['HOLDFAST', 'FOLLOWING']);
    this.#client.limitSilence(PATIENCE_MS);
    return order === undefined || errorOf(report) !== undefined ? report : this.#client.sendNow(['HOLDFAST', ...order]);
  }

  /** Asks until `isOver` accepts a report. Reports each new problem meanwhile. */
  async watch(everyMs: number, isOver: (report: StandbyReport) => boolean): Promise<StandbyReport> {
    for (let reported: string | undefined; ; await pause(everyMs)) {
      const report = await this.report();
      if (isOver(report)) return report;
      const { problem } = report.state;
      if (problem !== undefined && problem !== reported) this.remark('waiting', problem);
      reported = problem;
    }
  }
}

/** Calls `use` with the cluster that the arguments name, or with all shards on its roster, sorted by name. */
export async function withClusters(
  args: string[],
  verb: 'standby' | 'promote',
  use: (clusters: readonly AnyMember[]) => Promise<void>,
): Promise<void> {
  const target = await takeTarget(args);
  if (target === undefined)
    throw wrong(
      `${verb} needs --to host:port, a member of the cluster that is to become the ${verb === 'standby' ? 'standby' : 'primary'}`,
    );
  if (args.length > 0) throw wrong(`${verb} does not take '${args[0]}'`);
  const client = await connect(target, CONNECT_MS_MAX);
  const clusters: AnyMember[] = [];
  try {
    client.limitSilence(PATIENCE_MS);
    const named = new AnyMember('', await clientAddresses(target, client), client);
    clusters.push(named);
    const { shard } = await named.report();
    named.shard = shard?.name ?? '';
    // A Unix socket is the named member's alone.
    const { path: _path, ...login } = target;
    for (const { name, addresses } of shard?.others ?? [])
      clusters.push(
        new AnyMember(
          name,
          addresses.map((address) => ({ ...login, ...addressOf(address) })),
        ),
      );
    await use(clusters.toSorted((a, b) => (a.shard < b.shard ? -1 : 1)));
  } finally {
    client.close();
    for (const cluster of clusters) cluster.close();
  }
}

/**
 * Runs `act` for all clusters at once, and lets each finish. Throws the failures of shards together; `advice` says what
 * is to be done then.
 */
export async function withEach<Result>(
  clusters: readonly AnyMember[],
  act: (cluster: AnyMember) => Promise<Result>,
  advice: (isPartial: boolean) => string,
): Promise<Result[]> {
  const acts = clusters.map(act);
  const failures: string[] = [];
  for (const [i, outcome] of (await Promise.allSettled(acts)).entries()) {
    if (outcome.status === 'fulfilled') continue;
    const cluster = clusters[i]!;
    if (cluster.shard === '' || !(outcome.reason instanceof OperationalError)) throw outcome.reason;
    failures.push(cluster.about(outcome.reason.message));
  }
  if (failures.length === 0) return Promise.all(acts);
  throw new OperationalError('PEER', [advice(failures.length < clusters.length), ...failures].join('\n'));
}
