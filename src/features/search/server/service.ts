// Connects the indexes and searches to the node's hooks, INFO and metrics.
import type { ServerHost } from '../../../server/host.ts';
import type { Service } from '../../../server/service.ts';
import { SEARCH_API } from '../machine/api.ts';
import { Calls } from './calls.ts';
import type { VectorSearch } from './cells/trainer.ts';
import { Cursors } from './cursors.ts';
import { PurgeCheck } from './purge-check.ts';
import { Questions } from './questions.ts';
import { Runs } from './runs.ts';
import { OtherShards } from './shards.ts';
import { Transactions } from './transactions.ts';

/** Tests lower `unitsPerMs` (pace.ts) and `exactVectorsMax` (cells/trainer.ts). */
export function start(server: ServerHost, unitsPerMs?: number, exactVectorsMax?: number): Service {
  const runs = new Runs(server, unitsPerMs, exactVectorsMax);
  const others = new OtherShards(server);
  const cursors = new Cursors(server, runs.indexes);
  const questions = new Questions(runs.indexes, cursors, () => server.monotonicMs());
  const transactions = (server.local.preparer = new Transactions(server, runs, questions));
  const calls = new Calls(server, runs, others, questions, transactions);
  server.apis.add(SEARCH_API, calls);
  const { indexes } = runs;
  if (server.topology.others !== undefined) server.checks.add(new PurgeCheck(server, others));
  const count = (state: 'filling' | 'failed'): number =>
    indexes.all.filter(({ failure, isFilled }) => !isFilled && (failure === undefined) === (state === 'filling'))
      .length;
  const fieldsIn = (wanted: VectorSearch): number =>
    indexes.all.flatMap(({ index }) => index?.trainers ?? []).filter(({ state }) => state === wanted).length;
  return {
    betweenRecords: () => indexes.follow(),
    tick: (nowMs) => {
      calls.tick();
      transactions.tick();
      cursors.tick(nowMs);
      runs.tick(nowMs);
      others.tick(nowMs);
    },
    stop: () => {
      runs.stop();
      others.stop();
    },
    bufferBytes: () => cursors.bytes,
    whyNotReady: () => (indexes.isRebuilding ? 'this node is filling its indexes' : undefined),
    info: [
      {
        section: 'search',
        own: { title: 'Search', after: 'modules', byDefault: false },
        fields: () => [
          ['search_indexes', indexes.all.length],
          ['search_indexes_filling', count('filling')],
          ['search_indexes_failed', count('failed')],
          [
            'search_filled_percent',
            Math.floor(100 * indexes.all.reduce((least, held) => Math.min(least, indexes.shareOf(held)), 1)),
          ],
          ['search_used_memory', indexes.usedBytes],
          ['search_waiting', runs.size],
          ['search_approximate_fields', fieldsIn('approximate')],
          ['search_approximate_training', fieldsIn('training')],
          ['search_approximate_suggested', fieldsIn('suggested')],
        ],
      },
    ],
    writeMetrics: (text) => {
      text.one('holdfast_search_indexes', 'gauge', 'Indexes that are defined', indexes.all.length);
      text.one('holdfast_search_indexes_filling', 'gauge', 'Indexes that this node is filling', count('filling'));
      text.one('holdfast_search_indexes_failed', 'gauge', 'Indexes that have failed on this node', count('failed'));
      text.one('holdfast_search_training', 'gauge', 'Vector fields that wait for their cells', fieldsIn('training'));
      text.one('holdfast_search_bytes', 'gauge', 'Memory of all indexes on this node', indexes.usedBytes);
      text.one('holdfast_search_waiting', 'gauge', 'Searches that run in slices, or wait for that', runs.size);
    },
  };
}
