// Checks searches against the committed logs:
//   search       an answer equals a scan of its cluster's documents at one moment within the call, under the index's
//                definition at that moment. With shards each has a moment of its own: all have the same definition then,
//                and each slot is open in exactly one. "No such index" is true at one such moment of the asked cluster.
//                All answers of a transaction show the same moment.
//   moved whole  a slot opens with the documents that it had when it was last open, in whichever shard
import {
  type Fields,
  type Format,
  FORMATS,
  isSamePage,
  matchesOf,
  type Page,
  type Query,
} from '../../../src/features/search/cli/scan.ts';
import { Violation } from '../trace.ts';
import { documentsAt, type Moment, Moments, PREFIXES, tagOf, TAGS } from './moments.ts';
import { FACETS, type View } from './views.ts';

const SCANS_SHOWN = 20;

export interface Search {
  readonly cluster: string;
  /** Names the index too. */
  readonly format: Format;
  readonly query: Query;
  /** Several are sent in one transaction. */
  readonly views: readonly View[];
  readonly calledMs: number;
}

/** Share that a cluster may have in an answer: the documents that match at one moment, in the slots of `tags`. */
interface Share {
  readonly definition: string;
  readonly tags: readonly string[];
  readonly documents: ReadonlyArray<readonly [string, Fields]>;
}

export const definitionAt = ({ definitions }: Moment, format: Format): string | undefined =>
  definitions.get(`index ${format}`);

/** Returns undefined if there is no index. */
function shareAt(moment: Moment, { format, query }: Search): Share | undefined {
  const definition = definitionAt(moment, format);
  if (definition === undefined) return undefined;
  const prefixes = PREFIXES.filter((prefix) => definition.includes(prefix));
  const { tags } = moment;
  const isIndexed = ([key]: readonly [string, Fields]): boolean =>
    prefixes.some((prefix) => key.startsWith(prefix)) && tags.includes(tagOf(key));
  const matches = matchesOf({ ...query, order: 'any' }, documentsAt(moment, format).filter(isIndexed));
  return { definition, tags, documents: matches.map(({ key, fields }) => [key, fields]) };
}

/** Yields each way to take one share of every cluster, such that they have one definition and each tag once. */
function* unions(clusters: ReadonlyArray<readonly Share[]>, taken: readonly Share[] = []): Generator<readonly Share[]> {
  const tags = taken.flatMap((share) => share.tags);
  const shares = clusters[taken.length];
  if (shares === undefined && tags.length === TAGS.length) yield taken;
  for (const share of shares ?? [])
    if (share.definition === (taken[0] ?? share).definition && !share.tags.some((tag) => tags.includes(tag)))
      yield* unions(clusters, [...taken, share]);
}

const textOfSlot = (moment: Moment, tag: string): string =>
  FORMATS.flatMap((format) => documentsAt(moment, format))
    .filter(([key]) => tagOf(key) === tag)
    .map(([key, fields]) => JSON.stringify([key, Object.entries(fields).sort()]))
    .sort()
    .join();

export class SearchChecker {
  readonly counts = {
    searches: 0,
    'searches across a change': 0,
    'searches merged': 0,
    facets: 0,
    'transactions of searches': 0,
    'without an index': 0,
    'slots with documents moved': 0,
  };
  readonly #logs = new Map<string, Moments>();
  /** Last moment at which each tag's slot was open in a shard. */
  readonly #lastOpen = new Map<string, Moment>();

  logOf(cluster: string): Moments {
    const log = this.#logs.get(cluster) ?? new Moments();
    this.#logs.set(cluster, log);
    return log;
  }

  committed(cluster: string, entry: Uint8Array, nowMs: number): void {
    const log = this.logOf(cluster);
    let before = log.now;
    for (const moment of log.commit(entry, nowMs)) {
      for (const tag of moment.isShard ? moment.tags : []) {
        if (!before.tags.includes(tag)) this.#opened(cluster, tag, moment);
        this.#lastOpen.set(tag, moment);
      }
      before = moment;
    }
  }

  #opened(cluster: string, tag: string, moment: Moment): void {
    const last = this.#lastOpen.get(tag);
    if (last === undefined) return;
    const [had, has] = [textOfSlot({ ...last, timeMs: moment.timeMs }, tag), textOfSlot(moment, tag)];
    if (had !== has)
      throw new Violation('moved whole', `${tag} closed with ${had}, and opens in ${cluster} with ${has}`);
    if (has !== '') this.counts['slots with documents moved']++;
  }

  foundNoIndex(search: Search): void {
    const moments = this.logOf(search.cluster).since(search.calledMs);
    if (moments.every((moment) => definitionAt(moment, search.format) !== undefined))
      throw new Violation('search', `${textOf(search)} with "no such index", but it had the index all the time`);
    this.counts['without an index']++;
  }

  /** `clusters` have the documents: all shards, or the asked cluster alone. */
  answered(search: Search, clusters: readonly string[], found: readonly Page[]): void {
    const scans = new Set<string>();
    for (const shares of unions(clusters.map((cluster) => this.#sharesOf(cluster, search)))) {
      const documents = shares.flatMap((share) => share.documents);
      const pages = search.views.map(({ scan }) => scan(search.query, documents));
      if (pages.every((page, i) => isSamePage(page, found[i]!))) {
        this.counts.searches++;
        if (search.views.includes(FACETS)) this.counts.facets++;
        if (pages.length > 1) this.counts['transactions of searches']++;
        if (scans.size > 0) this.counts['searches across a change']++;
        if (shares.filter((share) => share.documents.length > 0).length > 1) this.counts['searches merged']++;
        return;
      }
      if (scans.size < SCANS_SHOWN) scans.add(JSON.stringify(pages));
    }
    throw new Violation(
      'search',
      `${textOf(search)} with\n${JSON.stringify(found)}\nand scans give\n${[...scans].join('\n')}`,
    );
  }

  /** Returns the different shares that a cluster has had since the call, oldest first. */
  #sharesOf(cluster: string, search: Search): Share[] {
    const moments = this.logOf(cluster).since(search.calledMs);
    const shares = moments.flatMap((moment) => shareAt(moment, search) ?? []);
    return [...new Map(shares.map((share) => [JSON.stringify(share), share])).values()];
  }
}

const textOf = ({ calledMs, cluster, format, query, views }: Search): string =>
  `${cluster} answered ${JSON.stringify(views.map((view) => view.commandOf(format, query)))}, sent at ${calledMs.toFixed(1)},`;
