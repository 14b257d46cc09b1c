// Checks searches against the committed logs:
//   search       an answer equals a scan of its cluster's documents at one moment within the call, under the index's
//                definition at that moment. A shard's part covers the slots that were open then. "No such index" is
//                true at one such moment.
//   moved whole  a slot opens with the documents that it had when it was last open, in whichever shard
import {
  type Fields,
  type Format,
  FORMATS,
  isSamePage,
  type Page,
  type Query,
  scan,
  wordsOf,
} from '../../../src/features/search/cli/scan.ts';
import { Violation } from '../trace.ts';
import { documentsAt, type Moment, Moments, PREFIXES, tagOf } from './moments.ts';

export interface Search {
  readonly cluster: string;
  /** Names the index too. */
  readonly format: Format;
  readonly query: Query;
  readonly calledMs: number;
}

/** Answer to a search. `tags` are those whose slots it claims to cover. */
export interface Found extends Page {
  readonly tags: readonly string[];
}

export const definitionAt = ({ definitions }: Moment, format: Format): string | undefined =>
  definitions.get(`index ${format}`);

/** Returns undefined if there is no index. */
function expectedAt(moment: Moment, { format, query }: Search): Found | undefined {
  const definition = definitionAt(moment, format);
  if (definition === undefined) return undefined;
  const prefixes = PREFIXES.filter((prefix) => definition.includes(prefix));
  const { tags } = moment;
  const isIndexed = ([key]: readonly [string, Fields]): boolean =>
    prefixes.some((prefix) => key.startsWith(prefix)) && tags.includes(tagOf(key));
  return { ...scan(query, documentsAt(moment, format).filter(isIndexed)), tags };
}

const isSame = (a: Found | undefined, b: Found | undefined): boolean =>
  a === undefined || b === undefined ? a === b : isSamePage(a, b) && a.tags.join() === b.tags.join();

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

  /** `found` is undefined if the index was said to be missing. */
  answered(search: Search, found: Found | undefined): void {
    const moments = this.logOf(search.cluster).since(search.calledMs);
    const fitting = moments.findIndex((moment) => isSame(expectedAt(moment, search), found));
    if (fitting < 0) {
      const allowed = new Set(moments.map((moment) => JSON.stringify(expectedAt(moment, search))));
      throw new Violation(
        'search',
        `${search.cluster} answered ${JSON.stringify([search.format, ...wordsOf(search.query)])}, sent at ` +
          `${search.calledMs.toFixed(1)}, with\n${JSON.stringify(found)}\nand scans give\n${[...allowed].join('\n')}`,
      );
    }
    this.counts[found === undefined ? 'without an index' : 'searches']++;
    if (found !== undefined && fitting > 0) this.counts['searches across a change']++;
  }
}
