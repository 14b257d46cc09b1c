// Simulated clients that write documents and search them. Only searches are judged (checker.ts), so a write may fail in
// any expected way. Each format has one index, which is named after it.
import type { Answer } from '../../../src/cli/chaos/models.ts';
import {
  anyFields,
  anyFilter,
  anyQuery,
  creationOf,
  EVERYTHING,
  FIELD_NAMES,
  type Format,
  FORMATS,
  jsonOf,
  type Query,
  removalOf,
  updateOf,
} from '../../../src/features/search/cli/scan.ts';
import { Caller, type Commands, RETRY_MS, type Routine, type World } from '../clusters/caller.ts';
import { Connection } from '../clusters/connection.ts';
import type { SimNode } from '../node.ts';
import type { Simulator } from '../simulator.ts';
import { Violation } from '../trace.ts';
import { definitionAt, type SearchChecker } from './checker.ts';
import { PREFIXES, TAGS } from './moments.ts';
import { FACETS, HITS, type View } from './views.ts';

export interface DocumentWorld extends World {
  readonly checker: SearchChecker;
  readonly hasShards: boolean;
  /** Number of keys of each format, prefix and hash tag. */
  readonly keyCount: number;
}

const NO_INDEX = /: no such index$|^-Unknown index name$/;
/** Errors of writes that meet another format, no key, their own source, or an index that exists. */
const UNFIT = /^-WRONGTYPE |^-NONEXISTENT |no such key|are the same|Index already exists/;

/** With this effort a search in cells probes all and trusts no close estimate, so its answer must equal a scan too. */
const WITH_CELLS = ['HNSW', '8', 'EF_RUNTIME', '1000000000'];

export class Writer extends Caller<DocumentWorld> {
  /** Place of the cluster that is taken to accept each tag's writes. */
  readonly #places = new Map<string, number>();

  protected clusterOf(tag: string): string {
    const names = [...this.world.clusters.keys()];
    return names[(this.#places.get(tag) ?? 0) % names.length]!;
  }

  protected refused(tag: string, error: string): void {
    if (/^-MOVED |READONLY/.test(error)) this.#places.set(tag, (this.#places.get(tag) ?? 0) + 1);
  }

  protected override isRefusal(error: string): boolean {
    return super.isRefusal(error) || UNFIT.test(error) || NO_INDEX.test(error);
  }

  *write(thinkMs: number): Routine {
    while (!this.world.isCalm) {
      const tag = this.prng.pick(TAGS);
      const count = this.prng.pick([1, 1, 8]);
      yield* this.ask(tag, Array.from({ length: count }, () => this.#anyWrite(tag)).flat());
      yield* this.sleep(this.prng.unit() * 2 * thinkMs);
    }
    this.hangUp();
  }

  #anyKey(format: Format, tag: string): string {
    const { prng } = this;
    // Now and then a key changes its format, and so its index.
    return `${prng.pick(PREFIXES)}${tag}${prng.chance(0.05) ? 'either' : format + prng.below(this.world.keyCount)}`;
  }

  #anyWrite(tag: string): Commands {
    const { prng } = this;
    const format = prng.pick(FORMATS);
    const [key, other] = [this.#anyKey(format, tag), this.#anyKey(format, tag)];
    const [whole, field, ttlMs] = [anyFields(prng, 0.9), prng.pick(FIELD_NAMES), 1 + prng.below(prng.pick([20, 500]))];
    const isHash = format === 'HASH';
    if (prng.chance(0.35))
      return isHash
        ? [['MULTI'], ['DEL', key], updateOf(format, key, whole), ['EXEC']]
        : [['JSON.SET', key, '$', jsonOf(whole)]];
    if (prng.chance(0.4)) return [updateOf(format, key, anyFields(prng, 0.2))];
    return [
      prng.pick([
        removalOf(format, key, field),
        isHash ? ['HINCRBY', key, 'n', 7] : ['JSON.NUMINCRBY', key, '$.n', 7],
        isHash ? ['HPEXPIRE', key, ttlMs, 'FIELDS', 1, field] : ['JSON.STRAPPEND', key, '$.text', '" berry"'],
        ['PEXPIRE', key, ttlMs],
        ['PERSIST', key],
        ['DEL', key],
        ['RENAME', key, other],
        ['COPY', key, other, 'REPLACE'],
      ]),
    ];
  }

  /** Drops indexes, and creates them again with any prefixes. */
  *redefine(gapMs: number): Routine {
    while (!this.world.isCalm) {
      yield* this.define();
      yield* this.sleep(this.prng.unit() * 2 * gapMs);
      const drop = ['FT.DROPINDEX', this.prng.pick(FORMATS), ...(this.prng.chance(0.1) ? ['DD'] : [])];
      yield* this.ask(this.#anyPlace(), [drop]);
    }
    this.hangUp();
  }

  /** Turns cells on, and now and then off for a moment. */
  *approximate(gapMs: number): Routine {
    while (!this.world.isCalm) {
      const value = this.prng.chance(0.8) ? 'yes' : 'no';
      const { fate } = yield* this.ask(this.#anyPlace(), [['CONFIG', 'SET', 'search-approximate', value]]);
      yield* this.sleep(this.prng.unit() * (fate === 'done' && value === 'yes' ? gapMs : 200));
    }
    this.hangUp();
  }

  /** Any shard takes a change of a definition, and the others copy it. */
  #anyPlace(): string {
    if (this.world.hasShards) this.#places.set('', this.prng.below(this.world.clusters.size));
    return '';
  }

  /** Creates the indexes that are missing. */
  *define(): Routine {
    const { checker, clusters, hasShards } = this.world;
    const lacks = (cluster: string, format: Format): boolean =>
      definitionAt(checker.logOf(cluster).now, format) === undefined;
    for (const format of FORMATS)
      while ((hasShards ? [...clusters.keys()] : [this.clusterOf('')]).some((name) => lacks(name, format))) {
        const creation = creationOf(format, format, PREFIXES.slice(0, this.prng.between(1, 2)));
        creation.splice(creation.indexOf('FLAT'), 2, ...WITH_CELLS); // at most 4: WITH_CELLS
        if ((yield* this.ask(this.#anyPlace(), [creation])).fate !== 'done') yield* this.sleep(RETRY_MS);
      }
  }
}

export class Searcher extends Caller<DocumentWorld> {
  /** The only node to ask, if any. */
  #node: SimNode | undefined;

  protected clusterOf(name: string): string {
    return name;
  }

  protected refused(): void {}

  protected override connect(cluster: Simulator, leaderShare: number): Connection | undefined {
    const nodes = this.#node === undefined ? cluster.nodes : [this.#node];
    return Connection.to({ nodes }, this.prng, leaderShare);
  }

  protected override isRefusal(error: string): boolean {
    return super.isRefusal(error) || NO_INDEX.test(error);
  }

  *search(thinkMs: number): Routine {
    const { prng, world } = this;
    while (!world.isCalm) {
      const query = anyQuery(prng, prng.chance(0.2) ? EVERYTHING : anyFilter(prng), true);
      const views = prng.pick([[HITS], [HITS], [FACETS], world.hasShards ? [HITS] : [HITS, FACETS, HITS]]);
      yield* this.#search(prng.pick([...world.clusters.keys()]), prng.pick(FORMATS), query, views);
      yield* this.sleep(prng.unit() * 2 * thinkMs);
    }
    this.hangUp();
  }

  /** Has each member with data show all documents of each index. */
  *searchEverywhere(): Routine {
    const query: Query = { filter: EVERYTHING, order: 'any', offset: 0, count: 1000 };
    for (const [name, { nodes, members }] of this.world.clusters)
      for (const node of nodes.filter(({ hasData }) => hasData)) {
        this.#node = node;
        for (const format of FORMATS)
          while (members.isMember(node.id) && !(yield* this.#search(name, format, query))) yield* this.sleep(RETRY_MS);
        this.hangUp();
      }
  }

  /** Returns whether it got a page. */
  *#search(cluster: string, format: Format, query: Query, views: readonly View[] = [HITS]): Routine<boolean> {
    const { checker, clusters, hasShards } = this.world;
    const search = { cluster, format, query, views, calledMs: this.nowMs };
    const commands = views.map((view) => view.commandOf(format, query));
    const isAlone = views.length === 1;
    // With another command, EXEC runs before its searches have their answers.
    const others = !isAlone && this.prng.chance(0.5) ? [['DBSIZE']] : [];
    const outcome = yield* this.ask(cluster, isAlone ? commands : [['MULTI'], ...commands, ...others, ['EXEC']]);
    const replies = (outcome.fate !== 'done' ? [] : isAlone ? [outcome.reply] : outcome.reply) as readonly Answer[];
    const error = replies.find((reply) => typeof reply === 'string');
    if (error !== undefined && !this.isRefusal(error))
      throw new Violation('reply', `${commands.join('; ')} was answered ${error}`);
    if (NO_INDEX.test(outcome.error ?? error ?? '')) checker.foundNoIndex(search);
    if (outcome.fate !== 'done' || error !== undefined) return false;
    checker.answered(
      search,
      hasShards ? [...clusters.keys()] : [cluster],
      views.map((view, i) => view.read(query, replies[i]!)),
    );
    return true;
  }
}
