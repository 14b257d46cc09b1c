// Answers one question of the console about a key's past, in a process that the node has started
// (src/node/key-replay.ts).
import fs from 'node:fs';
import { errorText } from '../../base/errors.ts';
import { MiB } from '../../base/limits.ts';
import { payloadOf } from '../../commands/dump/payload.ts';
import type { ReplayOrder } from '../../node/key-replay.ts';
import { answerNode } from '../../node/replay-process.ts';
import { chooseStore, type StoreChoice } from '../../node/store-options.ts';
import { sizeText, warningsTo } from '../../platform/terminal.ts';
import type { PastChange, ReplayAnswer, ReplayProgress, ReplayQuestion } from '../../server/console/key-history.ts';
import { readOldestManifest } from '../../snapshots/archive/catalog-ends.ts';
import { END } from '../../snapshots/restore/restore.ts';
import { AuditedWriters } from '../audited-writers.ts';
import { ChangeReporter, type SeenChange } from '../change-reporter.ts';
import { afterText, senderText } from '../change-rows.ts';
import { PastKeys } from './past-keys.ts';
import { ARCHIVE_WAIT_MS, type PastOrder, pastState } from './past-state.ts';

const CHANGES_MAX = 200;
const TEXT_CHARS_MAX = 1000;
/** Largest value that passes through the node. */
const VALUE_BYTES_MAX = 8 * MiB;
/** Limits of what the page shows of a past value. */
const SHOWN_ELEMENTS_MAX = 1000;
const SHOWN_BYTES_MAX = MiB;
const PROGRESS_EVERY_MS = 100;

const warn = (text: string): void => void process.stderr.write(`${text}\n`);
const refusal = (text: string): ReplayAnswer => ({ kind: 'error', text });

export function replayForConsole(): Promise<void> {
  return answerNode<ReplayOrder, ReplayAnswer, ReplayProgress>(
    'only a node runs key-replay; use holdfast key',
    () => (order, done, progress) =>
      void answer(order, progress)
        .catch((thrown: unknown) => refusal(errorText(thrown)))
        .then(done),
  );
}

async function answer(
  { auditFile, clusterId, question, store }: ReplayOrder,
  notify: (progress: ReplayProgress) => void,
): Promise<ReplayAnswer> {
  if (store.isOwn && !fs.existsSync(store.url))
    return refusal('This node has no archive. Open the console of the node that runs the snapshotter.');
  const choice = await chooseStore(['--store', store.url, '--key-file', store.keyFile, '--cluster', clusterId]);
  let reportedMs = 0;
  const order: Omit<PastOrder, 'target'> = {
    liveIndex: question.liveIndex,
    waitMs: ARCHIVE_WAIT_MS,
    bytesMax: undefined,
    advice: 'run holdfast key on a machine with more free memory',
    logger: warningsTo(warn),
    progress: (phase, done, total) => {
      if (performance.now() - reportedMs < PROGRESS_EVERY_MS) return;
      reportedMs = performance.now();
      notify({ kind: 'progress', phase, done, total });
    },
  };
  if (question.kind === 'changes') return changesOf(question, choice, order, auditFile);
  const { machine } = await pastState(choice, { ...order, target: { kind: 'index', index: question.index } });
  const keys = new PastKeys(machine.keyspace, question.db, 0);
  return question.kind === 'content' ? contentOf(question.key, keys) : valueOf(question, keys);
}

async function changesOf(
  { db, fromMs, key }: ReplayQuestion & { kind: 'changes' },
  choice: StoreChoice,
  order: Omit<PastOrder, 'target'>,
  auditFile: string,
): Promise<ReplayAnswer> {
  const writers = new AuditedWriters();
  await writers.readIfPossible(auditFile, warn);
  // A history that begins before the oldest snapshot is all that the archive has.
  const oldest = await readOldestManifest(choice.store, choice.clusterId);
  const isReached = oldest !== undefined && oldest.timeMs < fromMs;
  const changes: PastChange[] = [];
  let count = 0;
  const from = isReached ? ({ kind: 'time', timeMs: fromMs } as const) : undefined;
  const take = (seen: SeenChange): void => {
    const row = seen.row();
    if ((row.db ?? db) !== db || Date.parse(String(row.time)) < fromMs) return;
    changes[count++ % CHANGES_MAX] = {
      time: String(row.time),
      index: Number(row.log_index),
      cause: String(row.cause),
      command: String(row.command ?? '').slice(0, TEXT_CHARS_MAX),
      after: afterText(row),
      sender: senderText(row),
    };
  };
  const observer = new ChangeReporter(from, Buffer.from(key).toString('latin1'), writers, { take });
  const { machine, isComplete } = await pastState(choice, { ...order, target: END, observer });
  return {
    kind: 'changes',
    changes: changes.map((_, i) => changes[(count - 1 - i) % CHANGES_MAX]!),
    more: count - changes.length,
    endsMs: isComplete ? undefined : machine.timeMs,
  };
}

function contentOf(key: Uint8Array, keys: PastKeys): ReplayAnswer {
  const h = keys.find(key);
  if (h === 0) return { kind: 'content', type: 'none', summary: '', elements: [], isWhole: true };
  /** Negative once a part has been cut. */
  let bytesLeft = SHOWN_BYTES_MAX;
  const copy = (bytes: Uint8Array): Uint8Array => {
    const part = Uint8Array.from(bytes.subarray(0, Math.max(0, bytesLeft)));
    bytesLeft -= bytes.length;
    return part;
  };
  const elements: Uint8Array[][] = [];
  let isWhole = true;
  for (const parts of keys.elements(h, copy)) {
    isWhole = bytesLeft >= 0 && elements.length < SHOWN_ELEMENTS_MAX;
    // The first element is shown even if it was cut, as a long string is.
    if (isWhole || elements.length === 0) elements.push(parts);
    if (!isWhole) break;
  }
  const summary = keys.describe(h, Date.now());
  return { kind: 'content', type: keys.keyspace.typeName(h), summary, elements, isWhole };
}

function valueOf({ index, key, ttlSeconds }: ReplayQuestion & { kind: 'value' }, keys: PastKeys): ReplayAnswer {
  const { keyspace } = keys;
  if (keys.find(key) === 0) return refusal('The key did not exist then. Nothing was written.');
  const revival = keys.revive(key, ttlSeconds, Date.now());
  if (revival === 'key') return refusal('The key has expired since. Give it a new TTL, or 0 for none.');
  if (revival === 'fields') return refusal('All fields of the key have expired since. Nothing was written.');
  const { deadlineMs, expiredFields, h } = revival;
  const bytes = keyspace.memoryUsage(h);
  if (bytes > VALUE_BYTES_MAX)
    return refusal(`The key had ${sizeText(bytes)}, too much for the console. Use holdfast key restore --at ${index}.`);
  return { kind: 'value', payload: payloadOf(keyspace, h), deadlineMs, expiredFields };
}
