// Runs an import by SCAN and DUMP, for a source that allows no replica. It copies all keys, and then compares them
// once, which repairs what has changed meanwhile and measures how long the cut-over takes. All the while it reads the
// keys again that notifications name. It compares again whenever some were lost.
//
// What must hold: one loop does all of that in turns, so no two reads or writes of a key overlap. Nothing here decides
// whether the data are equal in the end: only the cut-over's own comparison does.
import { OperationalError } from '../../../base/errors.ts';
import { bar } from '../../../platform/terminal.ts';
import { leftOutText } from '../../../store/rdb/left-out.ts';
import { blessWarner, countsBlessedKeys } from '../blessed-keys.ts';
import { causeOf, watchSlots } from '../copy-watch.ts';
import { IndexCopier } from '../indexes/index-copier.ts';
import { type LaneOptions, openLanes } from '../lanes.ts';
import { partsText } from '../layout.ts';
import { allOrFirstError, sleep } from '../live-copy.ts';
import type { Operator } from '../operator.ts';
import { ChangeFeed } from './change-feed.ts';
import { Comparison, nextWalk, type Speed } from './comparison.ts';
import { KeyCopier, Tally } from './key-copier.ts';
import { KeyWalk, sumOf } from './key-holder.ts';
import { CLOCK, Pace, PAGE_KEYS_MAX, type Rates } from './pace.ts';
import { cutOver, type CutOverPlan, estimateText } from './scan-cut-over.ts';
import { keyCountOf, ScanSource } from './scan-source.ts';
import { ScanTarget } from './scan-target.ts';
import { processOf } from './source-changes.ts';
import type { SourceServer } from './source-server.ts';
import { WriteWatch } from './write-watch.ts';

/** Interval of questions for the source's counters, and of new subscriptions. */
const LOOK_MS = 1000;
const IDLE_MS = 50;

export interface ScanOrder {
  readonly rates: Rates;
  /** Patterns of the keys whose changes do not abort the cut-over. */
  readonly ignored: readonly string[];
}

export interface ScanOptions extends ScanOrder, Omit<LaneOptions, 'waits'> {
  readonly operator: Operator;
  readonly skips: boolean;
  /** The writers are stopped already: cuts over without an order, and ends if that is aborted. */
  readonly cutsOver: boolean;
}

export async function importByScan(options: ScanOptions): Promise<void> {
  const { operator, source, target } = options;
  const { line, says, waits } = operator;
  const { lanes, databases } = await openLanes({ ...options, waits });
  const indexes = new IndexCopier((args) => lanes[0]!.cluster.ask(args), says);
  const run = new ScanImport(options, new ScanTarget(lanes, databases, { ...options, waits }), indexes);
  try {
    await run.begin();
    // Only the first ends by succeeding.
    await Promise.race([
      run.run(),
      run.keepAlive(),
      watchSlots(source, run, operator),
      watchSlots(target, run, operator),
    ]);
  } catch (thrown) {
    throw await causeOf(thrown, [source, target]);
  } finally {
    line.clear();
    run.close();
  }
}

class ScanImport {
  readonly #options: ScanOptions;
  readonly #plan: CutOverPlan;
  readonly #feeds: readonly ChangeFeed[];
  readonly #copier: KeyCopier;
  readonly #copyIndexes: () => Promise<void>;
  readonly #pace: Pace;
  readonly #warnOfBless: () => void;
  /** Kinds of unsupported data that the operator was told of. */
  readonly #skipped = new Set<string>();
  #copies: ReadonlyArray<KeyWalk<SourceServer>> = [];
  /** Comparison that is under way. */
  #comparison: Comparison | undefined;
  /** Speed of the latest comparison that has measured one. No cut-over begins without it. */
  #speed: Speed | undefined;
  /** Keys of the source at the last look. */
  #keys = 0;
  #lookedMs = -Infinity;
  isOver = false;

  constructor(options: ScanOptions, target: ScanTarget, indexes: IndexCopier) {
    const { ignored, operator, rates, skips } = options;
    const source = new ScanSource(options.source, operator);
    this.#options = options;
    this.#warnOfBless = blessWarner(operator.says);
    this.#copyIndexes = () => indexes.copyFrom((args) => source.servers[0]!.sendNow(args));
    this.#feeds = source.servers.map((server) => new ChangeFeed(server, operator.says, ignored.length > 0));
    this.#pace = new Pace(rates, CLOCK);
    const changedOf = new Map(this.#feeds.map(({ server, changed }) => [server.part, changed]));
    this.#copier = new KeyCopier(target, {
      skips,
      wasRead: ({ part }, db, key, bytes) => changedOf.get(part)!.wasRead(db, key, bytes, CLOCK.nowMs()),
    });
    const sides = { sources: source.servers, lanes: target.holders, copier: this.#copier };
    const watches = this.#feeds.map((feed) => new WriteWatch(feed, ignored));
    this.#plan = { source, target, targetLayout: options.target, sides, watches, operator, clock: CLOCK };
  }

  async begin(): Promise<void> {
    const { source, target } = this.#plan;
    const infos = await source.infos();
    const libraries = await source.libraries(infos);
    if (typeof libraries === 'string') throw new OperationalError('CONFIG', `${libraries}; nothing was copied`);
    const resumes = await target.begin(libraries, infos.map(processOf));
    await target.setLibraries(libraries);
    await this.#copyIndexes();
    this.#copies = source.servers.map((server, part) => new KeyWalk(server, target.places[part]));
    const from = `${keyCountOf(infos)} keys of ${partsText(source.layout)}`;
    this.#options.operator.says(
      resumes ? `resuming the import after ${this.#copiedKeys} of ${from}` : `copying ${from}`,
    );
  }

  get #copiedKeys(): number {
    return sumOf(this.#copies.map(({ place }) => place.keys));
  }

  keepAlive(): Promise<never> {
    return this.#plan.target.keepAlive();
  }

  async run(): Promise<void> {
    const { cutsOver, operator } = this.#options;
    while (!this.isOver) {
      const isDue = (cutsOver || operator.order.isGiven) && !operator.hasObstacle;
      if (isDue && this.#speed !== undefined) await this.#cutOver(this.#speed);
      else await this.#plan.source.insist(() => this.#advance());
    }
  }

  async #cutOver(speed: Speed): Promise<void> {
    const { cutsOver, operator } = this.#options;
    // A subscription that was lost just now is needed to name and to ignore keys.
    await this.#plan.source.insist(() => this.#look());
    await this.#copyIndexes();
    const reason = await cutOver(this.#plan, speed);
    for (const watch of this.#plan.watches) watch.end();
    this.isOver = reason === undefined;
    if (reason === undefined) return;
    const aborted = `the cut-over was aborted: ${reason}`;
    if (cutsOver)
      throw new OperationalError('PEER', `${aborted}. Stop all writers, and run the same command to resume`);
    operator.order.isGiven = false;
    operator.says(`${aborted}. The import continues${this.#invitation()}`);
  }

  #invitation(): string {
    const { cutsOver, operator } = this.#options;
    return cutsOver ? '' : operator.invitation('Stop all writers of the source first. ');
  }

  /** Gives a turn to the changed keys of each master, and one to the copy or the comparison. */
  async #advance(): Promise<void> {
    if (CLOCK.nowMs() - this.#lookedMs >= LOOK_MS) await this.#look();
    let hasFollowed = false;
    for (const feed of this.#feeds) hasFollowed = (await this.#follow(feed)) || hasFollowed;
    const copy = nextWalk(this.#copies);
    if (copy !== undefined) return this.#copyPage(copy);
    this.#comparison ??= this.#dueComparison();
    if (this.#comparison !== undefined) return this.#comparePage(this.#comparison);
    this.#options.operator.line.show(
      () => `following: ${sumOf(this.#feeds.map(({ changed }) => changed.size))} changed keys wait`,
    );
    if (!hasFollowed) await sleep(IDLE_MS);
  }

  async #look(): Promise<void> {
    const infos = await this.#plan.source.infos();
    await allOrFirstError(this.#feeds.map((feed, part) => feed.look(infos[part]!)));
    if (infos.some(countsBlessedKeys)) this.#warnOfBless();
    this.#keys = keyCountOf(infos);
    this.#lookedMs = CLOCK.nowMs();
  }

  /** Copies a page of changed keys. Returns false if there are none. */
  async #follow({ changed, server }: ChangeFeed): Promise<boolean> {
    const page = changed.take(this.#pace.pageKeys, CLOCK.nowMs());
    if (page === undefined) return false;
    try {
      await this.#copy(server, page.db, page.keys);
    } catch (thrown) {
      for (const key of page.keys) changed.add(page.db, key);
      throw thrown;
    }
    return true;
  }

  async #copy(server: SourceServer, db: number, keys: readonly Uint8Array[]): Promise<void> {
    const tally = new Tally();
    await this.#copier.copy(server, db, keys, { pace: this.#pace, tally });
    for (const leftOut of tally.leftOut.values()) {
      if (!this.#skipped.has(leftOut.kind))
        this.#options.operator.says(`skipped, and more may follow: ${leftOutText(leftOut)}`);
      this.#skipped.add(leftOut.kind);
    }
  }

  async #copyPage(walk: KeyWalk<SourceServer>): Promise<void> {
    const { operator, target } = this.#plan;
    await walk.visitPage(this.#pace.pageKeys, (db, keys) => this.#copy(walk.holder, db, keys));
    target.places = this.#copies.map(({ place }) => place);
    const copied = this.#copiedKeys;
    operator.line.show(() => bar(copied, this.#keys, `copied ${copied} of ${this.#keys} keys`));
    if (nextWalk(this.#copies) !== undefined) return;
    await target.storePlaces();
    operator.says(`${copied} keys were copied`);
  }

  /** Begins a comparison if changes may be missing, or if the speed was measured on too few of today's keys. */
  #dueComparison(): Comparison | undefined {
    const measuredKeys = this.#speed?.keys ?? -Infinity;
    const isOutgrown = measuredKeys < PAGE_KEYS_MAX && this.#keys > 2 * measuredKeys + PAGE_KEYS_MAX;
    if (!isOutgrown && !this.#feeds.some(({ changed }) => changed.hasGap)) return undefined;
    for (const { changed } of this.#feeds) changed.hasGap = false;
    return new Comparison(this.#plan.sides, this.#pace);
  }

  async #comparePage(comparison: Comparison): Promise<void> {
    const { line, says } = this.#options.operator;
    await comparison.advance();
    line.show(() => bar(comparison.keys, 2 * this.#keys, 'comparing all keys'));
    const { isDone, speed, tally } = comparison;
    if (speed === undefined) return;
    const isFirst = this.#speed === undefined;
    this.#speed = speed;
    if (isDone) this.#comparison = undefined;
    if (!isDone && !isFirst) return;
    const basis = isDone
      ? `all keys were compared, and ${tally.repaired} repaired`
      : `${speed.keys} keys were compared so far`;
    says(`${basis}. The cut-over will take ${estimateText(speed, this.#keys)}${this.#invitation()}`);
  }

  close(): void {
    this.isOver = true;
    for (const feed of this.#feeds) feed.close();
    this.#plan.source.close();
    this.#plan.target.close();
  }
}
