// Runs `holdfast export redis://host:port --from host:port`: a live Redis or Valkey receives the data and changes of a
// cluster or of all shards, until told to cut over. One server for one cluster becomes a stock replica of the named
// member (REPLICAOF), and a master again at the end. Otherwise this process replicates from the source and writes as a
// client.
import { errorText, OperationalError } from '../base/errors.ts';
import { greatest } from '../base/extremes.ts';
import { RespClient, textOf, type RespAddress } from '../client/resp-client.ts';
import { DEFINITION } from '../features/all.ts';
import { definitionWith } from '../node/tiers.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { print, type ProgressLine, sizeText, tableText } from '../platform/terminal.ts';
import { leftOutText } from '../store/rdb/left-out.ts';
import type { CutOverOrder } from './cut-over.ts';
import { databasesOf, infoOf, isServerUrl, keysOf, serverOf } from './live-server.ts';
import { clientAddresses, fieldsOf } from './members-command.ts';
import { copyAndCutOver, Operator } from './migration/copy-watch.ts';
import { type ExportOptions, NEEDS, openExportTarget } from './migration/export-target.ts';
import { type Layout, partsText, readLayout } from './migration/layout.ts';
import { takeTarget } from './target.ts';

const POLL_MS = 250;
const ANSWER_MS_MAX = 30_000;
/** Longest time for the server to reach the member. */
const REACH_MS_MAX = 60_000;
const CUT_OVER_MS_MAX = 30_000;
const PAUSE_MS = 3_600_000;
/** Consecutive checks without a write under way that end a cut over. */
const QUIET_CHECKS = 3;

const sleep = (): Promise<void> => new Promise((resolve) => setTimeout(resolve, POLL_MS));

/** Only types of modules can be skipped: every server has the others. */
function takeSkippedTypes(args: string[]): Set<string> {
  const known = DEFINITION.types.flatMap(({ module, name }) => (module === undefined ? [] : name));
  const skipped = new Set<string>();
  for (let name; (name = takeOption(args, 'skip-type')) !== undefined; skipped.add(name))
    if (!known.includes(name))
      throw new OperationalError('CONFIG', `command line: --skip-type takes ${known.join(' or ')}, not '${name}'`);
  return skipped;
}

/** Says nothing if the member may not or cannot list its indexes. */
async function mentionIndexes(from: RespAddress): Promise<void> {
  const reply = await RespClient.during(from, ANSWER_MS_MAX, (here) => here.sendNow(['FT._LIST']));
  if (reply.kind === 'array' && reply.items.length > 0)
    print(`indexes are not exported: create the ${reply.items.length} that FT._LIST names at the target`);
}

export async function exportLive(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const url = rest.shift();
  const target = isServerUrl(url) ? await serverOf(url, 'target-', rest) : undefined;
  const from = await takeTarget(rest, 'from');
  const flushes = takeFlag(rest, 'flush');
  const cutsOver = takeFlag(rest, 'cut-over');
  const skippedTypes = takeSkippedTypes(rest);
  const definition = definitionWith(takeOption(rest, 'tier-dir'));
  if (target === undefined || from === undefined || rest.length > 0) {
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast export redis://[user:password@]host:port --from host:port [--cut-over] [--flush] [--skip-type TYPE] [--tier-dir DIR] [--askpass] [--tls ...]',
    );
  }
  // An order that comes early must not end the process.
  const operator = new Operator();
  const [ours, theirs] = await Promise.all([readLayout(from), readLayout(target)]);
  await mentionIndexes(from);
  if (ours.kind !== 'one' || theirs.kind !== 'one' || skippedTypes.size > 0)
    return exportAsClient(ours, theirs, operator, { flushes, cutsOver, skippedTypes, definition });
  const there = await RespClient.connect(target);
  const here = await RespClient.connect(from);
  const run = new Export(there, here, from, operator, cutsOver);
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

async function exportAsClient(
  source: Layout,
  target: Layout,
  operator: Operator,
  { cutsOver, ...options }: ExportOptions & { readonly cutsOver: boolean },
): Promise<void> {
  await copyAndCutOver({
    what: 'export',
    source,
    target,
    destination: await openExportTarget(source, target, options),
    operator,
    cutsOver,
    copied: () => `all data are copied to ${partsText(target)}; replicating from ${partsText(source)}`,
    check: ({ leftOut: [first] }, server) => {
      if (first !== undefined)
        throw new OperationalError('CONFIG', `${server} is newer than this command, and has ${leftOutText(first)}`);
    },
    leavesOut: () => false,
  });
}

class Export {
  readonly #there: RespClient;
  readonly #here: RespClient;
  readonly #from: RespAddress;
  readonly #cutsOver: boolean;
  readonly #order: CutOverOrder;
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
    const { host, port, password, tls, user } = this.#from;
    const there = this.#there;
    const info = await infoOf(there, 'replication');
    if (info.get('master_host') === host && info.get('master_port') === String(port)) return;
    if (info.get('role') !== 'master')
      throw new OperationalError(
        'CONFIG',
        `${there.address} is a replica of ${info.get('master_host')}:${info.get('master_port')}; run REPLICAOF ` +
          'NO ONE there first',
      );
    if ((await keysOf(there)).size > 0 && !flushes)
      throw new OperationalError('CONFIG', `${there.address} is not empty; --flush deletes its data`);
    await there.ask('CONFIG', 'SET', 'masterauth', this.#here.isLoggedIn ? password : '');
    await there.ask('CONFIG', 'SET', 'masteruser', user ?? '');
    if (tls !== undefined) await there.ask('CONFIG', 'SET', 'tls-replication', 'yes');
    this.#refusedBefore = await this.#refused();
    await there.ask('REPLICAOF', host, port);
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
        'resume here. Run REPLICAOF NO ONE there, and export again with --flush',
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

  /** Stalls writes on every member until the server has the last of them, then makes it a master. */
  async cutOver(): Promise<void> {
    const members = await Promise.all(
      (await clientAddresses(this.#from, this.#here)).map((address) => RespClient.connect(address)),
    );
    const onAll = (...args: (string | number)[]): Promise<unknown> =>
      Promise.all(members.map((member) => member.ask(...args)));
    try {
      await onAll('CLIENT', 'PAUSE', PAUSE_MS, 'WRITE');
      await this.#quiet(members);
      await this.#expectNoneRefused();
      const databases = await databasesOf(this.#here);
      const [ours, theirs] = [await keysOf(this.#here), await keysOf(this.#there)];
      await this.#there.ask('REPLICAOF', 'NO', 'ONE');
      for (const name of ['masterauth', 'masteruser']) await this.#there.ask('CONFIG', 'SET', name, '');
      const rows = Array.from({ length: databases }, (_, db) => [db, ours.get(db) ?? 0, theirs.get(db) ?? 0]).filter(
        ([, here = 0, there = 0]) => here + there > 0,
      );
      this.line.clear();
      print(
        `cut over: ${this.#there.address} has all data, and is a master\n` +
          `${tableText([['database', 'keys here', 'keys there'], ...rows.map((row) => row.map(String))])}`,
      );
      print(
        'Writes are paused here for an hour. Point the clients at the new server, then stop the nodes. To roll ' +
          'back, run CLIENT UNPAUSE on each node',
      );
    } catch (thrown) {
      await onAll('CLIENT', 'UNPAUSE');
      throw thrown;
    } finally {
      for (const member of members) member.close();
    }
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
        throw new OperationalError(
          'PEER',
          `the target did not catch up within ${CUT_OVER_MS_MAX / 1000} s (the log is at ${now}, ` +
            `${behind ?? 'all'} bytes are behind): writes resume here, and ${this.#there.address} is still ` +
            'replicating. Run this command again',
        );
    }
  }
}
