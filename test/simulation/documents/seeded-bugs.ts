// Seeded bugs in indexes and searches.
import type { SeededBug } from '../seeded-bugs.ts';

const bug = (name: string, file: string, from: string, to: string, options: SeededBug['options'] = {}): SeededBug => ({
  name: `search: ${name}`,
  edits: [{ file: `src/features/${file}`, from, to }],
  options: { documents: true, ...options },
  rules: ['search', 'liveness'],
});

export const SEARCH_BUGS: readonly SeededBug[] = [
  {
    ...bug(
      'a document that changes during a search is not judged again',
      'search/server/query/sweep.ts',
      'this.#waiting.push(ordinal);',
      ';',
    ),
    isQuick: true,
  },
  bug(
    'a search is answered before the fill ends',
    'search/server/runs.ts',
    'held.isFilled ? held.index : undefined',
    'held.index',
  ),
  bug(
    'a search does not wait for changes to be indexed',
    'search/server/runs.ts',
    ' && this.indexes.settle(index)',
    '',
  ),
  bug(
    'a document that changes stays in its group',
    'search/server/aggregate/tally.ts',
    'page.fill(undefined, at, at + this.#width);',
    '',
  ),
  bug(
    'the searches of a transaction end at different moments',
    'search/server/transactions.ts',
    'yield* catchUp(inquiries, pace);',
    '',
  ),
  bug(
    'a changed document is judged by postings that were merged before',
    'search/server/query/sweep.ts',
    'judging.density = 0;',
    '',
  ),
  bug(
    'the deadlines of fields are not watched',
    'search/server/index/index.ts',
    'this.schema.isJson ? 0 : hashes.earliestMs(key)',
    '0',
  ),
  bug(
    'a shard shows documents of slots that are not open',
    'search/server/select.ts',
    'serves?.(index.keys.spanOf(ordinal)) !== false &&',
    '',
    { shards: true },
  ),
  bug(
    'a search goes on although slots have opened or closed',
    'search/server/runs.ts',
    'run.begun?.slotChanges !== changes',
    'run.begun === undefined',
    // Without faults, more moves end.
    { shards: true, nodes: 1, faultGapMs: 60_000 },
  ),
  bug(
    'parts are merged although they do not cover each slot once',
    'search/server/shards.ts',
    'if (!coversAll(parts))',
    'if (false)',
    { shards: true, nodes: 1, faultGapMs: 60_000 },
  ),
  bug(
    'the merge ignores the offset',
    'search/server/search.ts',
    'hits.slice(offset, offset + count)',
    'hits.slice(0, count)',
    { shards: true, nodes: 1, faultGapMs: 60_000 },
  ),
  bug('a new vector gets no code', 'search/server/cells/trainer.ts', 'this.#cells?.add(ordinal, vector);', ''),
  bug(
    'a vector that comes during a training gets no code',
    'search/server/cells/trainer.ts',
    'this.#next!.hasCentres = true;',
    '',
  ),
  bug(
    'a code that moves in its cell keeps its old place',
    'search/server/cells/cells.ts',
    'this.#note(idAt(space, last, lastSlot), number, place);',
    '',
  ),
];
