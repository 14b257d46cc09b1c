// Runs `holdfast import redis://host:port --to host:port`: follows a live redis-server, Valkey or other Holdfast
// cluster until told to cut over. Then writes wait at the source, and the command ends once all of them are here.
import { errorText, OperationalError } from '../base/errors.ts';
import { RespClient, type RespAddress } from '../node/resp-client.ts';
import { takeFlag } from '../platform/options.ts';
import { bar, print, ProgressLine, rateText, sizeText, tableText } from '../platform/terminal.ts';
import { leftOutText } from '../store/rdb/left-out.ts';
import { CutOverOrder } from './cut-over.ts';
import { unsupported } from './import.ts';
import { databasesOf, infoOf, keysIn, keysOf, serverOf } from './live-server.ts';
import { clientAddresses } from './members-command.ts';
import { ExactlyOnce } from './migration/exactly-once.ts';
import { LiveImport } from './migration/live-import.ts';
import { isRepeated } from './migration/newer-commands.ts';
import { commandNames, unknownWrites } from './migration/source-commands.ts';
import { demandNoShard } from './migration/shard-target.ts';
import { takeTarget } from './target.ts';

const LOOK_MS = 500;
/** Longest wait for the last writes. After that the source goes on, and so does the import. */
const CUT_OVER_MS_MAX = 30_000;
/** Time for which writes wait afterwards, so that clients can be pointed elsewhere. */
const PAUSE_MS = 3_600_000;
/** Largest lag at which a cut over begins. */
const NEAR_MS = 1000;

export async function importLive(words: string[]): Promise<void> {
  const source = await serverOf(words.shift()!, 'source-', words);
  const to = await takeTarget(words);
  const flushes = takeFlag(words, 'flush');
  const skips = takeFlag(words, 'skip-unsupported');
  const cutsOver = takeFlag(words, 'cut-over');
  if (to === undefined || words.length > 0) {
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast import redis://[user:password@]host:port --to host:port [--cut-over] [--flush] [--skip-unsupported] [--askpass] [--tls ...]',
    );
  }
  const line = new ProgressLine();
  const says = (text: string): void => {
    line.clear();
    print(text);
  };
  const order = new CutOverOrder();
  const control = await RespClient.connect(source);
  let named: RespClient | undefined;
  let target: ExactlyOnce | undefined;
  let watch: CutOver | undefined;
  try {
    await demandSource(control);
    named = await RespClient.connect(to);
    await demandNoShard(named);
    const waits = reasonsOnce((reason) => says(`waiting: ${reason}`));
    target = await ExactlyOnce.open(await clientAddresses(to, named), { waits });
    if (target.position === undefined && !flushes) await demandEmpty(named);
    const databases = await databasesOf(named);
    const known = await commandNames(named);
    if (!skips) await demandKnown(control, known);
    const live = new LiveImport(target, {
      source,
      flushes,
      databases,
      check: (report) => {
        if (report.leftOut.length === 0) return;
        if (!skips) throw unsupported(control.address, report);
        says(`skipped:\n${report.leftOut.map((each) => `  ${leftOutText(each)}`).join('\n')}`);
      },
      receives: (bytes, total) =>
        line.show(() =>
          total === 0 ? `receiving ${sizeText(bytes)}` : bar(bytes, total, `receiving ${sizeText(bytes)}`),
        ),
      writes: (keys, total) => line.show(() => bar(keys, total, `wrote ${keys} of ${total} keys`)),
      follows: (report) =>
        says(
          `${report === undefined ? 'resuming the import' : `${report.keys} keys were copied`}; following ${control.address}${cutsOver ? '' : `. ${order.invite()}`}`,
        ),
      waits,
      leavesOut: onceEach(
        (name) => says(`skipped from now on: ${name.toUpperCase()}, which Holdfast does not support`),
        (name) => skips && !known.has(name) && !isRepeated(name),
      ),
    });
    watch = new CutOver({ source, live, line, says, waits, order, cutsOver, skips }, control);
    await Promise.race([live.run(), watch.run()]);
    await watch.finish(target, databases);
  } finally {
    line.clear();
    for (const each of [control, named, target, watch]) each?.close();
  }
}

/** Reports a reason when it changes. */
function reasonsOnce(tell: (reason: string) => void): (reason: string) => void {
  let told = '';
  return (reason) => {
    if (reason !== told) tell(reason);
    told = reason;
  };
}

/** Returns a function that answers the question, and reports each name once if the answer is yes. */
function onceEach(tell: (name: string) => void, question: (name: string) => boolean): (name: string) => boolean {
  const told = new Set<string>();
  return (name) => {
    if (!question(name)) return false;
    if (!told.has(name)) tell(name);
    told.add(name);
    return true;
  };
}

/** Refuses the import before anything is copied if clients of the source use write commands that would end it. */
async function demandKnown(control: RespClient, known: ReadonlySet<string>): Promise<void> {
  const unknown = await unknownWrites(control, known);
  if (unknown.length === 0) return;
  throw new OperationalError(
    'CONFIG',
    `clients of ${control.address} have used ${unknown.join(', ').toUpperCase()}, which Holdfast does not ` +
      'support: the import would fail at the next such command. Nothing was copied; --skip-unsupported skips ' +
      'these commands and their changes',
  );
}

/** Servers whose replication stream is known. */
const FOLLOWED = /^(redis-server [78]|Valkey [789])\./;

async function demandSource(control: RespClient): Promise<void> {
  const server = await infoOf(control, 'server');
  const valkey = server.get('valkey_version');
  const program =
    valkey === undefined ? `redis-server ${server.get('redis_version') ?? 'of unknown version'}` : `Valkey ${valkey}`;
  if (!FOLLOWED.test(program)) {
    throw new OperationalError(
      'CONFIG',
      `${control.address} is ${program}, and only redis-server 7 and 8 and Valkey up to 9 can be followed ` +
        'live; import a dump instead: redis-cli --rdb dump.rdb, then holdfast import dump.rdb',
    );
  }
  const info = await infoOf(control, 'replication');
  // Every Holdfast node sends all changes and accepts writes.
  if (info.get('role') === 'master' || server.has('holdfast_version')) return;
  throw new OperationalError(
    'CONFIG',
    `${control.address} is itself a replica, of ${info.get('master_host')}:${info.get('master_port')}: import ` +
      'from that master, where writes can be paused',
  );
}

async function demandEmpty(client: RespClient): Promise<void> {
  const there = await keysOf(client);
  if (there.size === 0) return;
  const where = [...there].map(([db, keys]) => `${keys} keys in database ${db}`).join(', ');
  throw new OperationalError(
    'CONFIG',
    `${client.address} is not empty (${where}), and there is no import to resume; --flush deletes its data first`,
  );
}

interface CutOverOptions {
  readonly source: RespAddress;
  readonly live: LiveImport;
  readonly line: ProgressLine;
  readonly says: (text: string) => void;
  readonly waits: (reason: string) => void;
  readonly order: CutOverOrder;
  /** Needs no order: begins when the lag is small. */
  readonly cutsOver: boolean;
  /** Leaves out unsupported data, so the numbers of keys may differ. */
  readonly skips: boolean;
}

class CutOver {
  readonly #options: CutOverOptions;
  #control: RespClient;
  /** Offsets of the source, and when it had them. */
  #marks: { readonly atMs: number; readonly offset: number }[] = [];
  /** Nodes that accept writes, during a cut over. */
  #writers: readonly RespClient[] = [];
  /** Keys by database at the end of the import. */
  #keysAtEnd: ReadonlyMap<number, number> = new Map();

  constructor(options: CutOverOptions, control: RespClient) {
    this.#options = options;
    this.#control = control;
  }

  /** Shows the lag. During a cut over, makes writes wait until everything is here. */
  async run(): Promise<void> {
    const { cutsOver, live, order, source, waits } = this.#options;
    while (!live.isOver) {
      await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
      if (live.offset < 0 || live.isOver) continue;
      try {
        if (this.#control.closed) this.#control = await RespClient.connect(source);
        const behindMs = this.#show(await this.#sourceOffset());
        if (!(cutsOver || order.isGiven) || behindMs > NEAR_MS) continue;
        const reason = await this.#reachWriters();
        if (reason === undefined) await this.#pause();
        else waits(reason);
      } catch (thrown) {
        // The import itself reports what it waits for.
        if (!this.#control.closed) throw thrown;
      }
    }
  }

  /** Connects to every node that accepts writes, which all Holdfast nodes do. Returns the reason if that fails. */
  async #reachWriters(): Promise<string | undefined> {
    const { source } = this.#options;
    const isHoldfast = (await infoOf(this.#control, 'server')).has('holdfast_version');
    const nodes = isHoldfast ? await clientAddresses(source, this.#control) : [source];
    const tries = await Promise.allSettled(nodes.map((node) => RespClient.connect(node)));
    this.close();
    this.#writers = tries.flatMap((each) => (each.status === 'fulfilled' ? [each.value] : []));
    const failed = tries.find((each) => each.status === 'rejected');
    return failed && `writes cannot be paused on every node of the source: ${errorText(failed.reason)}`;
  }

  close(): void {
    for (const writer of this.#writers) writer.close();
  }

  async #sourceOffset(): Promise<number> {
    return Number((await infoOf(this.#control, 'replication')).get('master_repl_offset'));
  }

  /** Returns the age of the oldest change that is not here. */
  #show(offset: number): number {
    const { offset: here } = this.#options.live;
    const nowMs = performance.now();
    this.#marks.push({ atMs: nowMs, offset });
    while (this.#marks.length > 1 && this.#marks[1]!.offset <= here) this.#marks.shift();
    const behindMs = here >= offset ? 0 : nowMs - this.#marks[0]!.atMs;
    const first = this.#marks[0]!;
    const rate = rateText(Math.max(0, offset - first.offset), nowMs - first.atMs);
    this.#options.line.show(
      () =>
        `following: ${sizeText(Math.max(0, offset - here))} (${(behindMs / 1000).toFixed(1)} s) behind${here >= offset ? '' : `, the source writes ${rate}`}`,
    );
    return behindMs;
  }

  async #pause(): Promise<void> {
    const { live, says } = this.#options;
    const control = this.#control;
    const startedMs = performance.now();
    try {
      await this.#pauseWriters(CUT_OVER_MS_MAX + 5000);
      live.isHeld = true;
      // This read is linearizable: afterwards a Holdfast node has applied every acknowledged write.
      await control.ask('DBSIZE');
      const info = await infoOf(control, 'replication', 'keyspace');
      this.#keysAtEnd = keysIn(info);
      live.endAt = Number(info.get('master_repl_offset'));
      live.isHeld = false;
      while (!live.isOver && performance.now() - startedMs < CUT_OVER_MS_MAX)
        await new Promise((resolve) => setTimeout(resolve, LOOK_MS));
    } finally {
      live.isHeld = false;
      if (!live.isOver) {
        live.endAt = Infinity;
        await this.#unpause();
      }
    }
    if (!live.isOver)
      says(
        `the import did not catch up within ${CUT_OVER_MS_MAX / 1000} s: writes resume at ${control.address}, ` +
          'and the import continues. The cut-over will be retried',
      );
  }

  async #pauseWriters(ms: number): Promise<void> {
    await Promise.all(this.#writers.map((writer) => writer.ask('CLIENT', 'PAUSE', ms, 'WRITE')));
  }

  async #unpause(): Promise<void> {
    await Promise.all(
      this.#writers.map((writer) =>
        writer
          .ask('CLIENT', 'UNPAUSE')
          .catch((fault: unknown) =>
            this.#options.says(`writes are still paused at ${writer.address}: ${errorText(fault)}`),
          ),
      ),
    );
  }

  /** Compares the numbers of keys, and removes the import's position. */
  async finish(target: ExactlyOnce, databases: number): Promise<void> {
    const { address } = this.#control;
    this.#options.line.clear();
    try {
      await this.#pauseWriters(PAUSE_MS);
      const before = this.#keysAtEnd;
      // Leave out the key with the import's position.
      const rows = (await target.sizes(databases)).map(
        (size, db) => [db, before.get(db) ?? 0, db === 0 ? size - 1 : size] as const,
      );
      const table = tableText([
        ['database', 'keys there', 'keys here'],
        ...rows.filter(([, theirs, ours]) => theirs + ours > 0).map((row) => row.map(String)),
      ]);
      if (rows.some(([, theirs, ours]) => (this.#options.skips ? theirs < ours : theirs !== ours)))
        throw new OperationalError(
          'PEER',
          `the key counts differ; check whether another client wrote here during the import, or whether maxmemory evicted keys\n${table}`,
        );
      await target.apply([], undefined);
      print(
        `cut over: all data of ${address} are ` +
          `here${this.#options.skips ? ', except for what was skipped' : ''}\n${table}`,
      );
      print(
        'Writes are paused on every node of the source for an hour. Point the clients here, then stop the ' +
          'source. To roll back, run CLIENT UNPAUSE on each of its nodes',
      );
    } catch (thrown) {
      await this.#unpause();
      throw thrown;
    }
  }
}
