// Runs a live copy to its end: shows its lag, watches the slots of both sides, and cuts over when told to.
//
// What must hold: a cut-over succeeds only if writes have been paused on every part of the source since its last offset
// was read, and both sides have confirmed their slots and masters after that.
import { must } from '../../base/assert.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { RespAddress, RespClient } from '../../client/resp-client.ts';
import { bar, rateText, sizeText } from '../../platform/terminal.ts';
import { infoOf, keysIn } from '../live-server.ts';
import type { MemoryGuard } from '../memory-guard.ts';
import type { Destination } from './destination.ts';
import { addressText, KeptConnections } from './kept-connections.ts';
import { type Layout, SlotsMoved } from './layout.ts';
import { type Libraries, librariesOf, libraryChanges } from './libraries.ts';
import { type Feed, LiveCopy, type LiveCopyOptions, sleep } from './live-copy.ts';
import type { Operator } from './operator.ts';
import type { Info } from './scan/source-changes.ts';
import { CUT_OVER_MS_MAX, type WriteStop, writeStopFor } from './write-stop.ts';

const POLL_MS = 500;
const PAUSED_POLL_MS = 5;
/** Interval of questions for the slots. */
const CHECK_MS = 1000;
const ANSWER_MS_MAX = CUT_OVER_MS_MAX + 10_000;
/** Largest lag at which a cut-over begins. */
const NEAR_MS = 1000;
/** Interval at which the pause is renewed, which also keeps its connections from being closed as idle. */
const RENEW_MS = 10_000;
/** Longest wait for the last confirmation of the slots. An election takes less. */
const CONFIRM_MS_MAX = 10_000;
/** Longest wait for the copy to note why it ends. */
const STOP_MS_MAX = 10_000;

export interface CopyPlan extends Pick<
  LiveCopyOptions,
  'source' | 'isPlain' | 'check' | 'leavesOut' | 'isValkey' | 'indexes'
> {
  readonly what: 'import' | 'export';
  /** The source is Holdfast, all of whose nodes accept writes. */
  readonly isHoldfast: boolean;
  readonly target: Layout;
  readonly destination: Destination;
  readonly operator: Operator;
  /** Guards the memory that a full sync takes. The copy keeps its priority, since writes wait for it at the cut-over. */
  readonly guard: MemoryGuard;
  /** Needs no order: cuts over when the lag is small. */
  readonly cutsOver: boolean;
  /** Returns the line for the end of a full sync with so many keys, or for a resumed run. */
  readonly copied: (keys: number | undefined) => string;
}

export async function copyAndCutOver(plan: CopyPlan): Promise<void> {
  const { cutsOver, destination, guard, operator, source, target } = plan;
  const { line, says } = operator;
  const copy: LiveCopy = new LiveCopy(destination, {
    ...plan,
    waits: (reason) => operator.noteObstacle(copy, reason),
    copyListedIndexes: () => watch.copyListedIndexes(),
    startsOver: () => says('the stream could not be continued: copying all data again'),
    receives: (bytes, total) => {
      guard.check();
      line.show(() =>
        total === 0 ? `receiving ${sizeText(bytes)}` : bar(bytes, total, `receiving ${sizeText(bytes)}`),
      );
    },
    writes: (keys, total) => {
      guard.check();
      line.show(() => bar(keys, total, `wrote ${keys} of ${total} keys`));
    },
    replicates: (keys) => {
      watch.beginAnew();
      says(`${plan.copied(keys)}${cutsOver ? '' : operator.invitation()}`);
    },
  });
  const watch: CutOver = new CutOver(plan, copy);
  try {
    await watch.prepare();
    const copying = copy.run();
    const watchSource = watchSlots(source, copy, operator).catch(async (thrown: unknown) => {
      copy.stop(thrown as Error);
      await Promise.race([copying, sleep(STOP_MS_MAX)]);
      throw thrown;
    });
    // Only the first two end by succeeding.
    await Promise.race([Promise.all([copying, watch.run()]), watchSource, watchSlots(target, copy, operator)]);
    says(await watch.finish());
  } catch (thrown) {
    await watch.callOff();
    throw await causeOf(thrown, [source, target]);
  } finally {
    line.clear();
    destination.close();
  }
}

/** Rejects if slots move before the copy is over, and otherwise never settles. */
export async function watchSlots(layout: Layout, copy: Pick<LiveCopy, 'isOver'>, operator: Operator): Promise<never> {
  while (layout.kind !== 'one' && !copy.isOver) {
    const unconfirmed = await layout.check();
    if (!copy.isOver) operator.noteObstacle(layout, unconfirmed);
    // The timer must not delay the exit, for which clients may wait.
    await new Promise((resolve) => setTimeout(resolve, CHECK_MS).unref());
  }
  return new Promise(() => undefined);
}

/** Returns a move of slots in place of the error that it has caused. */
export async function causeOf(thrown: unknown, layouts: readonly Layout[]): Promise<unknown> {
  if (!(thrown instanceof OperationalError) || thrown instanceof SlotsMoved) return thrown;
  return Promise.all(layouts.map((layout) => layout.check())).then(
    () => thrown,
    (moved: unknown) => moved,
  );
}

class CutOver {
  readonly #plan: CopyPlan;
  readonly #copy: LiveCopy;
  /** Connections to the source, for questions and for the pause. */
  readonly #controls = new KeptConnections(ANSWER_MS_MAX);
  /** Sums of the source's offsets, and when it had them. */
  #offsetSamples: { readonly atMs: number; readonly offset: number }[] = [];
  /** Set from the first try to pause writes until they resume. */
  #stop: WriteStop | undefined;
  #isCalledOff = false;
  /** Keys by database at the end of the copy. */
  #keysAtEnd = new Map<number, number>();
  /** Libraries that the destination has got. */
  #libraries: Libraries = new Map();

  constructor(plan: CopyPlan, copy: LiveCopy) {
    this.#plan = plan;
    this.#copy = copy;
  }

  /** Opens the connections for the cut-over now, since a token may expire during the full sync. */
  async prepare(): Promise<void> {
    const controls = await this.#reach(this.#plan.source.parts);
    // Only loading a library shows whether another server takes it.
    const reason = this.#plan.what === 'export' ? await this.#copyLibraries(controls) : undefined;
    if (reason !== undefined) throw new OperationalError('CONFIG', `${reason}; nothing was copied`);
  }

  #reach(nodes: ReadonlyArray<{ readonly address: RespAddress }>): Promise<RespClient[]> {
    return Promise.all(nodes.map(({ address }) => this.#controls.to(address)));
  }

  async copyListedIndexes(): Promise<void> {
    const { indexes, source } = this.#plan;
    await indexes?.copier.copyFrom(async (args) => (await this.#controls.to(source.parts[0]!.address)).sendNow(args));
  }

  /** Forgets what a full sync has outdated: offsets of another history, and the code of libraries that it has deleted. */
  beginAnew(): void {
    this.#offsetSamples = [];
    this.#libraries = new Map(Array.from(this.#libraries.keys(), (name) => [name, Buffer.alloc(0)]));
  }

  /** Shows the lag. During a cut-over, makes writes wait until everything is copied. */
  async run(): Promise<void> {
    const { cutsOver, operator } = this.#plan;
    const copy = this.#copy;
    while (!copy.isOver && !this.#isCalledOff) {
      await sleep(POLL_MS);
      const { feeds } = copy;
      if (feeds.length === 0) continue;
      let controls: RespClient[] | undefined;
      try {
        controls = await this.#reach(feeds);
        const infos = await Promise.all(controls.map((control) => infoOf(control, 'replication')));
        if (copy.feeds !== feeds) continue;
        const stale = this.#staleFeeds(feeds, infos);
        for (const { address } of stale) this.#controls.drop(address);
        operator.noteObstacle(this, whyStale(stale));
        const behindMs = this.#show(feeds, infos.map(offsetIn));
        if (!(cutsOver || operator.order.isGiven) || behindMs > NEAR_MS || operator.hasObstacle) continue;
        const reason =
          (await this.#whyUnconfirmed(feeds)) ??
          (await this.#copyLibraries(controls)) ??
          (await this.#pause(feeds, controls));
        if (reason !== undefined) operator.waits(reason);
      } catch (thrown) {
        const isLost =
          controls === undefined || [...controls, ...(this.#stop?.connections ?? [])].some(({ closed }) => closed);
        if (!isLost || !(thrown instanceof OperationalError) || thrown instanceof SlotsMoved) throw thrown;
        operator.noteObstacle(this, errorText(thrown));
      } finally {
        if (!copy.isOver) await this.#release();
      }
    }
  }

  /**
   * Returns the feeds whose kept connection does not lead to the master that sends them. After a failover the same
   * name leads to another server, while the old connection lasts. Every Holdfast node serves for its cluster.
   */
  #staleFeeds(feeds: readonly Feed[], infos: readonly Info[]): Feed[] {
    if (this.#plan.isHoldfast) return [];
    return feeds.filter(({ link }, part) => {
      const info = infos[part]!;
      return info.get('role') !== 'master' || info.get('master_replid') !== link.place.history;
    });
  }

  /** Returns the age of the oldest change that is not copied. */
  #show(feeds: readonly Feed[], offsets: readonly number[]): number {
    const offset = offsets.reduce((sum, each) => sum + each, 0);
    const here = feeds.reduce((sum, feed, part) => sum + Math.min(feed.offset, offsets[part]!), 0);
    const nowMs = performance.now();
    this.#offsetSamples.push({ atMs: nowMs, offset });
    while (this.#offsetSamples.length > 1 && this.#offsetSamples[1]!.offset <= here) this.#offsetSamples.shift();
    const first = this.#offsetSamples[0]!;
    const behindMs = here >= offset ? 0 : nowMs - first.atMs;
    const rate = rateText(Math.max(0, offset - first.offset), nowMs - first.atMs);
    this.#plan.operator.line.show(
      () =>
        `replicating: ${sizeText(offset - here)} (${(behindMs / 1000).toFixed(1)} s) behind${here >= offset ? '' : `, the source writes ${rate}`}`,
    );
    return behindMs;
  }

  /** Returns a reason unless both sides confirm their slots, and the feeds come from the present masters. */
  async #whyUnconfirmed(feeds: readonly Feed[]): Promise<string | undefined> {
    const { source, target } = this.#plan;
    const [ofSource, ofTarget] = await Promise.all([source.check(), target.check()]);
    const old = feeds.find(
      ({ address }, part) =>
        source.kind === 'masters' && addressText(address) !== addressText(source.parts[part]!.address),
    );
    return ofSource ?? ofTarget ?? (old && `${old.link.address} is no longer a master`);
  }

  async #copyLibraries(controls: readonly RespClient[]): Promise<string | undefined> {
    if (this.#plan.isPlain) return undefined;
    const libraries = await librariesOf(controls);
    if (typeof libraries === 'string') return libraries;
    for (const args of libraryChanges(this.#libraries, libraries)) await this.#plan.destination.changeLibraries(args);
    this.#libraries = libraries;
    return undefined;
  }

  /** Pauses writes, and waits for the copy to end. Returns a reason if the cut-over could not begin. */
  async #pause(feeds: readonly Feed[], controls: readonly RespClient[]): Promise<string | undefined> {
    const { isHoldfast, operator, source, what } = this.#plan;
    const copy = this.#copy;
    const parts = feeds.map(({ address }) => address);
    const stop = await writeStopFor(parts, isHoldfast, this.#controls);
    if (typeof stop === 'string') return stop;
    const untilMs = performance.now() + CUT_OVER_MS_MAX;
    const goesOn = (): boolean => !copy.isOver && !this.#isCalledOff && copy.feeds === feeds;
    if (!goesOn()) return undefined;
    try {
      this.#stop = stop;
      const reason = (await stop.begin()) ?? (await this.#copyLibraries(controls));
      if (reason !== undefined) return reason;
      copy.isHeld = true;
      const infos = await Promise.all(
        controls.map(async (control) => {
          // This read is linearizable: afterwards a Holdfast node has applied every acknowledged write.
          await control.ask('DBSIZE');
          return infoOf(control, 'replication', 'keyspace');
        }),
      );
      const stale = whyStale(this.#staleFeeds(feeds, infos));
      if (stale !== undefined) return stale;
      this.#keysAtEnd = new Map();
      for (const [part, info] of infos.entries()) {
        for (const [db, keys] of keysIn(info)) this.#keysAtEnd.set(db, keys + (this.#keysAtEnd.get(db) ?? 0));
        if (performance.now() < untilMs) feeds[part]!.endAt = offsetIn(info);
      }
      copy.isHeld = false;
      while (goesOn() && performance.now() < untilMs) await sleep(PAUSED_POLL_MS);
    } finally {
      copy.isHeld = false;
      if (!copy.isOver) for (const feed of feeds) feed.endAt = Infinity;
    }
    if (goesOn())
      operator.says(
        `the ${what} did not catch up within ${CUT_OVER_MS_MAX / 1000} s: writes resume at ${source.name}, ` +
          `and the ${what} continues. The cut-over will be retried`,
      );
    return undefined;
  }

  /** Lets writes resume, if they were stopped. */
  async #release(): Promise<void> {
    const stop = this.#stop;
    this.#stop = undefined;
    for (const warning of (await stop?.release()) ?? []) this.#plan.operator.says(warning);
  }

  /** Lets the destination compare the keys, and makes the stop of writes last. Returns the report. */
  async finish(): Promise<string> {
    const { destination, indexes, target, what } = this.#plan;
    const stop = must(this.#stop, 'a copy ends only while writes are stopped');
    await confirmed(this.#confirmPause(stop), what === 'export');
    // A comparison of all values can take longer than one pause. If a renewal fails, so does the last confirmation.
    const timer = setInterval(() => void Promise.allSettled([stop.renew()]), RENEW_MS);
    try {
      if (indexes?.areListed === true) await this.copyListedIndexes();
      const report = await destination.finish(this.#keysAtEnd);
      await confirmed(this.#confirmPause(stop), true);
      return `${report}${await confirmed(stop.finish(target.name), true)}`;
    } finally {
      clearInterval(timer);
    }
  }

  /** Renews the pause, and throws unless it has held on the present masters of the same slots. */
  async #confirmPause(stop: WriteStop): Promise<void> {
    await stop.renew();
    const untilMs = performance.now() + CONFIRM_MS_MAX;
    let unconfirmed: string | undefined;
    while ((unconfirmed = await this.#whyUnconfirmed(this.#copy.feeds)) !== undefined && performance.now() < untilMs)
      await sleep(POLL_MS);
    // A master may have been replaced while the last writes were applied.
    const infos = await Promise.all(stop.connections.map((writer) => infoOf(writer, 'replication')));
    unconfirmed ??= whyStale(this.#staleFeeds(this.#copy.feeds, infos));
    if (unconfirmed !== undefined) throw new Unconfirmed('PEER', unconfirmed);
  }

  async callOff(): Promise<void> {
    this.#isCalledOff = true;
    await this.#release();
  }
}

/** Reason to call a cut-over off, although the pause itself has held. */
class Unconfirmed extends OperationalError {}

/** Returns the result of some last work of the cut-over, or throws that the cut-over was called off. */
async function confirmed<Result>(work: Promise<Result>, needsFlush: boolean): Promise<Result> {
  try {
    return await work;
  } catch (thrown) {
    if (!(thrown instanceof OperationalError) || thrown instanceof SlotsMoved) throw thrown;
    const reason =
      thrown instanceof Unconfirmed ? thrown.message : `the source may have taken writes, since ${errorText(thrown)}`;
    throw new OperationalError(
      'PEER',
      `the cut-over was called off, and writes resume: ${reason}. Run this command again${needsFlush ? ' with --flush' : ''}`,
      { cause: thrown },
    );
  }
}

const whyStale = ([first]: readonly Feed[]): string | undefined =>
  first && `${first.link.address} is no longer the master that is being copied`;

const offsetIn = (info: Info): number => Number(info.get('master_repl_offset'));
