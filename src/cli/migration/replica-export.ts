// Exports one cluster to one server: the server becomes a stock replica of the named member (REPLICAOF), and a master
// again at the cut-over.
import { errorText, OperationalError } from '../../base/errors.ts';
import { greatest } from '../../base/extremes.ts';
import { CommandRefused, passwordOf, type RespAddress, RespClient, textOf } from '../../client/resp-client.ts';
import { print, type ProgressLine, sizeText, tableText } from '../../platform/terminal.ts';
import { databasesOf, infoOf, keysOf } from '../live-server.ts';
import { fieldsOf } from '../members-command.ts';
import { demandEmptyMaster, NEEDS } from './export-target.ts';
import { KeptConnections } from './kept-connections.ts';
import type { Operator } from './operator.ts';
import { CUT_OVER_MS_MAX, type WriteStop, writeStopFor } from './write-stop.ts';

const POLL_MS = 250;
/** Longest time for the server to reach the member. */
const REACH_MS_MAX = 60_000;
/** Consecutive checks without a write under way that end a cut over. */
const QUIET_CHECKS = 3;

const sleep = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, POLL_MS));

export const AS_CLIENT =
  'If the target can be no replica, as on managed services, add --as-client: this command then writes as a client. It ' +
  'needs as much memory as the data for that, exports only database 0, and starts over after a break';

export async function isReplicaOf(server: RespClient, { host, port }: RespAddress): Promise<boolean> {
  const info = await infoOf(server, 'replication');
  return info.get('master_host') === host && info.get('master_port') === String(port);
}

export async function exportToReplica(
  from: RespAddress,
  to: RespAddress,
  operator: Operator,
  { cutsOver, flushes }: { readonly cutsOver: boolean; readonly flushes: boolean },
): Promise<void> {
  const there = await RespClient.connect(to);
  const here = await RespClient.connect(from);
  const run = new ReplicaExport(there, here, from, operator, cutsOver);
  try {
    await run.begin(flushes);
    await run.replicate();
    await run.cutOver();
  } finally {
    run.line.clear();
    there.close();
    here.close();
  }
}

class ReplicaExport {
  readonly #there: RespClient;
  readonly #here: RespClient;
  readonly #from: RespAddress;
  readonly #cutsOver: boolean;
  readonly #order: Operator['order'];
  readonly line: ProgressLine;
  /** Commands of a master that the server had refused before it began to replicate. 0 if it was replicating already. */
  #refusedBefore = 0;

  constructor(there: RespClient, here: RespClient, from: RespAddress, { line, order }: Operator, cutsOver: boolean) {
    this.line = line;
    this.#order = order;
    this.#there = there;
    this.#here = here;
    this.#from = from;
    this.#cutsOver = cutsOver;
  }

  /** Does nothing if the server is a replica already. */
  async begin(flushes: boolean): Promise<void> {
    const { host, port, tls, user } = this.#from;
    const there = this.#there;
    if (await isReplicaOf(there, this.#from)) return;
    await demandEmptyMaster(there, flushes);
    this.#refusedBefore = await this.#refused();
    try {
      await there.ask('CONFIG', 'SET', 'masterauth', this.#here.isLoggedIn ? passwordOf(this.#from) : '');
      await there.ask('CONFIG', 'SET', 'masteruser', user ?? '');
      if (tls !== undefined) await there.ask('CONFIG', 'SET', 'tls-replication', 'yes');
      await there.ask('REPLICAOF', host, port);
    } catch (thrown) {
      // A service may allow CONFIG SET for some settings only, which the check can't see.
      if (!(thrown instanceof CommandRefused)) throw thrown;
      throw new OperationalError('PEER', `${thrown.message}\n${AS_CLIENT}`, { cause: thrown });
    }
  }

  async #refused(): Promise<number> {
    return Number((await infoOf(this.#there, 'stats')).get('unexpected_error_replies') ?? 0);
  }

  /** Throws if the server has refused a change: a replica only logs that, and goes on without it. */
  async #expectNoneRefused(): Promise<void> {
    if ((await this.#refused()) <= this.#refusedBefore) return;
    throw new OperationalError(
      'PEER',
      `${this.#there.address} has refused changes and lacks data; its log names the commands. ${NEEDS}. Writes ` +
        'go on here. Run REPLICAOF NO ONE there, and export again with --flush',
    );
  }

  /** A replica ignores its maxmemory, and would evict keys as soon as it is a master. */
  async #expectRoom(): Promise<void> {
    const info = await infoOf(this.#there, 'memory');
    const bytesOf = (field: string): number => Number(info.get(field) ?? 0);
    const [usedBytes, bytesMax] = [bytesOf('used_memory') - bytesOf('mem_not_counted_for_evict'), bytesOf('maxmemory')];
    if (bytesMax === 0 || usedBytes <= bytesMax || info.get('maxmemory_policy') === 'noeviction') return;
    throw new OperationalError(
      'PEER',
      `${this.#there.address} uses ${sizeText(usedBytes)}, and would evict keys after the cut-over, since its maxmemory ` +
        `is ${sizeText(bytesMax)}. It is still replicating: raise that limit, and run this command again`,
    );
  }

  /** Returns once the server has all data and a cut over is due. */
  async replicate(): Promise<void> {
    const startedMs = performance.now();
    for (let isReported = false; ; await sleep()) {
      const info = await this.#state();
      const isUp = info.get('master_link_status') === 'up';
      const isSent = info.get('master_sync_in_progress') === '1';
      if (!isUp && !isSent && !isReported && performance.now() - startedMs > REACH_MS_MAX) {
        throw new OperationalError(
          'PEER',
          `${this.#there.address} is not receiving data from ${this.#from.host}:${this.#from.port}. Check that ` +
            'it can reach that address and log in; its log has details. REPLICAOF NO ONE there stops its retries',
        );
      }
      if (!isUp) {
        this.line.show(() =>
          isSent
            ? `sent ${sizeText(Math.max(0, Number(info.get('master_sync_read_bytes') ?? 0)))}`
            : 'waiting for it to connect',
        );
        continue;
      }
      await this.#expectNoneRefused();
      await this.#expectRoom();
      const behind = await this.#behindBytes();
      if (behind === undefined) continue;
      if (!isReported) {
        this.line.clear();
        print(
          `all data are copied; ${this.#there.address} is ` +
            `replicating${this.#cutsOver ? '' : `. ${this.#order.invite()}`}`,
        );
        isReported = true;
      }
      this.line.show(() => `replicating: ${sizeText(behind)} behind`);
      if (this.#cutsOver || this.#order.isGiven) return;
    }
  }

  async #state(): Promise<ReadonlyMap<string, string>> {
    try {
      return await infoOf(this.#there, 'replication');
    } catch (thrown) {
      if (!this.#there.closed) throw thrown;
      throw new OperationalError(
        'PEER',
        `${errorText(thrown)}. If the server stopped during the full sync, check its log and the log of ` +
          `${this.#from.host}:${this.#from.port}. ${NEEDS}`,
        { cause: thrown },
      );
    }
  }

  /** Returns undefined until the member lists the server as a replica with all data. */
  async #behindBytes(): Promise<number | undefined> {
    const port = (await this.#there.askText('INFO', 'server')).match(/^tcp_port:(\d+)/m)?.[1];
    const replicas = [...(await infoOf(this.#here, 'replication'))].filter(
      ([name, value]) => /^stock_replica\d+$/.test(name) && value.includes(`,port=${port},state=online,`),
    );
    return replicas.length === 0
      ? undefined
      : greatest(replicas.map(([, value]) => Number(/behind=(\d+)/.exec(value)?.[1])));
  }

  /** Stops the writes until the server has the last of them, then makes it a master. */
  async cutOver(): Promise<void> {
    const stop = await writeStopFor([this.#from], true, new KeptConnections(CUT_OVER_MS_MAX));
    if (typeof stop === 'string') throw this.#calledOff(stop);
    const there = this.#there;
    let mayBeMaster = false;
    try {
      const table = await this.#catchUp(stop);
      // The source must refuse writes before the target can take any.
      const advice = await stop.finish(there.address);
      mayBeMaster = true;
      await there.ask('REPLICAOF', 'NO', 'ONE').catch((thrown: unknown) => {
        mayBeMaster = !(thrown instanceof CommandRefused);
        if (!mayBeMaster) throw thrown;
        const doubt = `${errorText(thrown)}. That server has all data; run REPLICAOF NO ONE there if it is still a replica`;
        throw new OperationalError('PEER', `${doubt}. ${advice}`, { cause: thrown });
      });
      this.line.clear();
      print(`cut over: ${there.address} has all data, and is a master\n${table}\n${advice}`);
    } catch (thrown) {
      if (!mayBeMaster) for (const warning of await stop.release()) print(warning);
      throw thrown;
    }
    for (const name of ['masterauth', 'masteruser']) await there.ask('CONFIG', 'SET', name, '');
  }

  /** Pauses writes, and waits until the server has them all. Returns the table of both sides' keys. */
  async #catchUp(stop: WriteStop): Promise<string> {
    const reason = await stop.begin();
    if (reason !== undefined) throw this.#calledOff(reason);
    // This read is linearizable: afterwards the member has applied every acknowledged write.
    await this.#here.ask('DBSIZE');
    await this.#quiet([this.#here, ...stop.connections]);
    await this.#expectNoneRefused();
    const databases = await databasesOf(this.#here);
    const [ours, theirs] = [await keysOf(this.#here), await keysOf(this.#there)];
    await stop.renew();
    const rows = Array.from({ length: databases }, (_, db) => [db, ours.get(db) ?? 0, theirs.get(db) ?? 0]).filter(
      ([, here = 0, there = 0]) => here + there > 0,
    );
    return tableText([['database', 'keys here', 'keys there'], ...rows.map((row) => row.map(String))]);
  }

  #calledOff(reason: string): OperationalError {
    return new OperationalError(
      'PEER',
      `${reason}: writes resume here, and ${this.#there.address} is still replicating. Run this command again`,
    );
  }

  /** Waits until no member has a write under way and the server has everything. */
  async #quiet(members: readonly RespClient[]): Promise<void> {
    const startedMs = performance.now();
    for (let quiet = 0, before = ''; quiet < QUIET_CHECKS; await sleep()) {
      const behind = await this.#behindBytes();
      const indexes = await Promise.all(
        members.map(async (member) => {
          const status = fieldsOf(await member.ask('HOLDFAST', 'STATUS'));
          return ['last-index', 'commit-index', 'applied-index'].map((name) => textOf(status.get(name)!));
        }),
      );
      const all = new Set(indexes.flat());
      const now = [...all].join();
      const isQuiet = all.size === 1 && behind === 0;
      quiet = isQuiet && (quiet === 0 || now === before) ? quiet + 1 : 0;
      before = now;
      if (performance.now() - startedMs > CUT_OVER_MS_MAX)
        throw this.#calledOff(
          `the target did not catch up within ${CUT_OVER_MS_MAX / 1000} s (the log is at ${now}, ` +
            `${behind ?? 'all'} bytes are behind)`,
        );
    }
  }
}
