// Stops the writes of a source for a cut-over. Holdfast does that through its log, and afterwards refuses writes for good
// (src/features/standby/machine/cut-over.ts). Other servers can only be paused, each by itself.
//
// What must hold: if `renew` and then `finish` succeed, writes have been stopped ever since `begin`.
import { randomUUID } from 'node:crypto';
import { errorText, OperationalError } from '../../base/errors.ts';
import { printable } from '../../base/quoted.ts';
import { type Arg, CommandRefused, type RespAddress, type RespClient } from '../../client/resp-client.ts';
import { lacksCommand } from '../../old/arrivals.ts';
import { infoOf } from '../live-server.ts';
import { clientAddresses } from '../members-command.ts';
import { addressText, type KeptConnections } from './kept-connections.ts';

/** Longest wait for the last writes. After that the source goes on, and so does the copy. */
export const CUT_OVER_MS_MAX = 30_000;
/** Time after which writes resume if this process is killed. */
const SHORT_PAUSE_MS = CUT_OVER_MS_MAX + 5000;
/** Time for which the writes of other servers wait afterwards, so that clients can be pointed elsewhere. */
const LONG_PAUSE_MS = 3_600_000;
/** Longest time for which an order to a cluster is repeated. An election takes less. */
const ORDER_MS_MAX = 10_000;
/** Longest wait for unconfirmed pops. Those of a lost node end after ten seconds of silence, and an election. */
const POPS_MS_MAX = 20_000;
const POPS_REMAIN =
  `the source still has unconfirmed pops after ${POPS_MS_MAX / 1000} s, whose elements could return too late for the ` +
  'target (wait until kept_pops in INFO stats is 0; if it stays higher, stop the member that cannot write to the log)';
const RETRY_MS = 20;
const TARGET_LENGTH_MAX = 300;
/** Errors that another member, or a later try, may not give. */
const PASSING = /^(?:TRYAGAIN|KEPT|CLUSTERDOWN|UNCERTAIN|LOADING|MOVED|READONLY) /;

export interface WriteStop {
  /** Connections on which the stop depends. A server that restarts takes writes again, and loses its connection. */
  readonly connections: readonly RespClient[];
  /** Pauses writes for a little more than CUT_OVER_MS_MAX. Returns a reason if the cut-over should be tried again. */
  begin(): Promise<string | undefined>;
  renew(): Promise<void>;
  /** Makes the stop outlast this process, just after a renewal. Returns the last sentences of the report. */
  finish(target: string): Promise<string>;
  /** Lets writes resume. Returns a warning for each place at which they may not. */
  release(): Promise<string[]>;
}

/** Returns whether a Holdfast cluster's log takes HOLDFAST CUTOVER. */
export async function takesCutOver(client: RespClient): Promise<boolean> {
  const version = Number((await infoOf(client, 'raft')).get('machine_version'));
  return !lacksCommand({ version }, 'holdfast|cutover', true);
}

/** Returns the stop for these parts of a source, or the reason why there can be none now. */
export async function writeStopFor(
  parts: readonly RespAddress[],
  isHoldfast: boolean,
  kept: KeptConnections,
): Promise<WriteStop | string> {
  const controls = await Promise.all(parts.map((address) => kept.to(address)));
  if (!isHoldfast) return new NodePauses(controls, false);
  const members = await Promise.all(parts.map((address, part) => clientAddresses(address, controls[part]!)));
  if ((await Promise.all(controls.map(takesCutOver))).every(Boolean)) return new LoggedStop(members, kept);
  const tries = await Promise.allSettled(members.flat().map((member) => kept.to(member)));
  const failed = tries.find((each) => each.status === 'rejected');
  if (failed !== undefined) return `writes cannot be paused on every node of the source: ${errorText(failed.reason)}`;
  return new NodePauses(
    tries.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : [])),
    true,
  );
}

/** Stop of Redis or Valkey, and of a Holdfast cluster whose log is too old for the other kind. */
class NodePauses implements WriteStop {
  readonly connections: readonly RespClient[];
  readonly #isHoldfast: boolean;

  constructor(writers: readonly RespClient[], isHoldfast: boolean) {
    this.connections = writers;
    this.#isHoldfast = isHoldfast;
  }

  async #pause(ms: number): Promise<undefined> {
    const pause = async (writer: RespClient): Promise<unknown> => {
      // A release that could pause all members refuses the plain form while its log cannot.
      const needsScope = this.#isHoldfast && (await infoOf(writer, 'raft')).has('node_pause');
      return needsScope
        ? writer.ask('CLIENT', 'PAUSE', ms, 'WRITE', 'NODE')
        : writer.ask('CLIENT', 'PAUSE', ms, 'WRITE');
    };
    await Promise.all(this.connections.map(pause));
  }

  begin(): Promise<undefined> {
    return this.#pause(SHORT_PAUSE_MS);
  }

  renew(): Promise<void> {
    return this.#pause(LONG_PAUSE_MS);
  }

  /** The last renewal lasts long enough. */
  finish(target: string): Promise<string> {
    return Promise.resolve(
      `Writes are paused on every ${this.#isHoldfast ? 'node' : 'master'} of the source for an hour, or until it ` +
        `restarts. Point the clients at ${target}, then stop the source. To roll back, run CLIENT UNPAUSE on each of its nodes`,
    );
  }

  async release(): Promise<string[]> {
    const unpause = (writer: RespClient): Promise<string[]> =>
      writer.ask('CLIENT', 'UNPAUSE').then(
        () => [],
        (error: unknown) => [`writes may still be paused at ${writer.address}: ${errorText(error)}`],
      );
    return (await Promise.all(this.connections.map(unpause))).flat();
  }
}

interface Cluster {
  /** Members with data. */
  readonly members: readonly RespAddress[];
  /**
   * Ids of the cut-over, the present one last. A BEGIN without a definite answer uses up its id: it may be applied much
   * later, after the pause has ended, and would then hide that clients have written.
   */
  readonly ids: string[];
}

/** Stop of a Holdfast cluster, or of all shards. It needs only a majority of each, and survives their restarts. */
class LoggedStop implements WriteStop {
  readonly connections = [];
  readonly #clusters: readonly Cluster[];
  readonly #kept: KeptConnections;
  #mayBeFinished = false;

  constructor(clusters: ReadonlyArray<readonly RespAddress[]>, kept: KeptConnections) {
    this.#clusters = clusters.map((members) => ({ members, ids: [randomUUID()] }));
    this.#kept = kept;
  }

  /** Gives an order to one member after another, until one has taken it. A member that only waits for pops is kept. */
  async #order({ ids, members }: Cluster, action: string, ...rest: [] | [Arg]): Promise<void> {
    const startedMs = performance.now();
    let msMax = ORDER_MS_MAX;
    let cause: unknown;
    for (let turn = 0; ;) {
      let client: RespClient | undefined;
      try {
        client = await this.#kept.to(members[turn % members.length]!);
        await client.ask('HOLDFAST', 'CUTOVER', action, ids.at(-1)!, ...rest); // at most 1: a time or a name
        return;
      } catch (thrown) {
        if (!isPassing(thrown)) throw thrown;
        if (action === 'BEGIN' && client !== undefined && isUncertain(thrown)) ids.push(randomUUID());
        // Any member can take the order, so an answer says more than a member that cannot be reached.
        if (thrown instanceof CommandRefused || !(cause instanceof CommandRefused)) cause = thrown;
        if (awaitsPops(thrown)) msMax = POPS_MS_MAX;
        else turn++;
        if (performance.now() - startedMs >= msMax && (awaitsPops(thrown) || turn >= members.length)) throw cause;
      }
      await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
    }
  }

  /** Throws only when all clusters have answered, so that no order can overtake a CANCEL. */
  async #orderAll(action: string, arg: Arg): Promise<void> {
    const results = await Promise.allSettled(this.#clusters.map((cluster) => this.#order(cluster, action, arg)));
    const failed = results.find((each) => each.status === 'rejected');
    if (failed !== undefined) throw failed.reason;
  }

  async begin(): Promise<string | undefined> {
    try {
      await this.#orderAll('BEGIN', SHORT_PAUSE_MS);
      return undefined;
    } catch (thrown) {
      if (!isPassing(thrown)) throw thrown;
      return awaitsPops(thrown) ? POPS_REMAIN : `writes cannot be paused at the source: ${errorText(thrown)}`;
    }
  }

  renew(): Promise<void> {
    return this.#orderAll('RENEW', SHORT_PAUSE_MS);
  }

  async finish(target: string): Promise<string> {
    this.#mayBeFinished = true;
    await this.#orderAll('FINISH', printable(target, TARGET_LENGTH_MAX));
    return (
      `The source now answers READONLY to writes, also after a restart. Point the clients at ${target}, then stop ` +
      `the source. To roll back, send HOLDFAST WRITABLE to one member${this.#clusters.length > 1 ? ' of each shard' : ''}`
    );
  }

  async release(): Promise<string[]> {
    const outcome = this.#mayBeFinished
      ? 'may be refused until you send HOLDFAST WRITABLE'
      : `may wait for up to ${SHORT_PAUSE_MS / 1000} s more`;
    const cancelAll = async ({ ids, members }: Cluster): Promise<void> => {
      for (const id of ids.toReversed()) await this.#order({ ids: [id], members }, 'CANCEL');
    };
    const cancel = (cluster: Cluster): Promise<string[]> =>
      cancelAll(cluster).then(
        () => [],
        (error: unknown) => [`writes at ${addressText(cluster.members[0]!)} ${outcome}: ${errorText(error)}`],
      );
    return (await Promise.all(this.#clusters.map(cancel))).flat();
  }
}

const isPassing = (thrown: unknown): boolean =>
  thrown instanceof CommandRefused ? PASSING.test(thrown.reply) : thrown instanceof OperationalError;

const isUncertain = (thrown: unknown): boolean =>
  !(thrown instanceof CommandRefused) || thrown.reply.startsWith('UNCERTAIN ');

const awaitsPops = (thrown: unknown): boolean => thrown instanceof CommandRefused && thrown.reply.startsWith('KEPT ');
