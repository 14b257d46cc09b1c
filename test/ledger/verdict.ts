// Judges a run by its ledger, and by what the database holds at its end.
//
// Without a fault, no offer is refused, every job is done exactly once and leaves the queue, and no worker exits.
//
// With a fault, offers may be refused and jobs may repeat. An acknowledged job that is not done must be one of these:
// - parked: the database holds it in a place from which a long timer of the library, or an operator, takes it;
// - excused, because the library has dropped it: the ledger has the failed write, and the job has not begun since;
// - excused, because the reply of a pop may have been lost with the server: see `Pops`.
// Any other such job is stuck if it still waits in the database, and lost if it does not. A worker may exit once in each
// round of the fault, and only because its connection broke, since it then exits on Redis too. An error reply is no
// excuse.
//
// On Holdfast, a library that pops has only one excuse: a worker had received the job, and has not stored it again.
// Receipts and stores are counted, since the next worker can note its receipt before the last one has noted its store.
//
// The backlog must be whole in both cases.
import type { Entry, Event } from './entries.ts';
import type { Job } from './jobs.ts';

const EXAMPLES_MAX = 3;

/**
 * Pops that remove the only copy of a job. If the reply of one is not read, the job is lost on Redis too, and no
 * process knows which job it was. So each such pop excuses one job that was offered before the server ended, in each
 * round of the fault.
 */
export interface Pops {
  /** Most pops that one worker has in flight. */
  readonly perWorker: number;
  /** The ends of a server that can lose a reply. Redis sends its replies before a clean stop. */
  readonly lostWhen: readonly Event[];
}

export interface StoredJob {
  readonly name: string;
  readonly key: string;
  readonly isParked: boolean;
}

export interface Evidence {
  readonly jobs: readonly Job[];
  readonly entries: readonly Entry[];
  /** Jobs in the database that the library has not finished, without the backlog. */
  readonly stored: readonly StoredJob[];
  readonly backlogMissing: number;
  readonly workers: number;
  readonly pops: Pops | undefined;
  readonly hasReliablePops: boolean;
}

/** An unreceived job is also excused or lost: its library pops, and it has vanished while no worker had it. */
type Fate =
  'unacknowledged' | 'refused' | 'done' | 'repeated' | 'left' | 'parked' | 'excused' | 'stuck' | 'lost' | 'unreceived';

export interface Verdict {
  /** Names of jobs. A job can have several fates, such as refused, done and repeated. */
  readonly fates: Readonly<Record<Fate, readonly string[]>>;
  readonly backlogMissing: number;
  readonly exits: { readonly excused: number; readonly failed: number };
  /** Reasons why the run has failed; empty if it has passed. */
  readonly problems: readonly string[];
}

const PROBLEMS: readonly { fate: Fate; text: string; isAllowedInFault?: true }[] = [
  { fate: 'lost', text: 'lost' },
  { fate: 'stuck', text: 'still waiting, and no worker took them' },
  { fate: 'unacknowledged', text: 'never acknowledged' },
  { fate: 'repeated', text: 'run too often', isAllowedInFault: true },
  { fate: 'refused', text: 'refused', isAllowedInFault: true },
  { fate: 'left', text: 'done, but left in the queue', isAllowedInFault: true },
  { fate: 'parked', text: 'parked', isAllowedInFault: true },
];

/** The places in the ledger of each of a job's events. */
type History = Partial<Record<Event, number[]>>;

const isWithWorker = ({ received = [], stored = [] }: History): boolean => received.length > stored.length;

function historiesOf(entries: readonly Entry[]): Map<string, History> {
  const histories = new Map<string, History>();
  for (const [at, { job, event }] of entries.entries()) {
    const history = histories.get(job) ?? {};
    histories.set(job, history);
    (history[event] ??= []).push(at);
  }
  return histories;
}

function sortJobs(evidence: Evidence, faultAt: number): Verdict['fates'] {
  const { jobs, entries, stored, workers, pops, hasReliablePops } = evidence;
  const fates: Record<Fate, string[]> = {
    ...{ unacknowledged: [], refused: [], done: [], repeated: [], left: [] },
    ...{ parked: [], excused: [], stuck: [], lost: [], unreceived: [] },
  };
  const histories = historiesOf(entries);
  const isStored = new Set(stored.map(({ name }) => name));
  const isWaiting = new Set(stored.filter(({ isParked }) => !isParked).map(({ name }) => name));
  const serverEndAt = entries.findLastIndex(({ event }) => pops?.lostWhen.includes(event));
  const rounds = entries.filter(({ event }) => event === 'fault').length;
  let popsLeft = rounds * workers * (pops?.perWorker ?? 0);

  const isExcused = (history: History): boolean => {
    const { offered = [], begun = [], dropped = [] } = history;
    if (hasReliablePops) return rounds > 0 && isWithWorker(history);
    if ((dropped.at(-1) ?? -1) > Math.max(faultAt, begun.at(-1) ?? -1)) return true;
    return (offered[0] ?? Infinity) < serverEndAt && popsLeft-- > 0;
  };

  for (const { name, failsOnce } of jobs) {
    const history = histories.get(name) ?? {};
    const { acknowledged, refused, begun = [], done = [] } = history;
    const add = (fate: Fate): void => void fates[fate].push(name);
    if (refused !== undefined) add('refused');
    if (done.length > 1 || begun.length > (failsOnce ? 2 : 1)) add('repeated');
    if (acknowledged === undefined) add('unacknowledged');
    if (done.length > 0) {
      add('done');
      if (isStored.has(name)) add('left');
    } else if (acknowledged === undefined) continue;
    else if (isStored.has(name)) add(isWaiting.has(name) ? 'stuck' : 'parked');
    else {
      add(isExcused(history) ? 'excused' : 'lost');
      if (pops !== undefined && !isWithWorker(history)) add('unreceived');
    }
  }
  return fates;
}

function sortExits(entries: readonly Entry[], faultAt: number): { excused: Entry[]; failed: Entry[] } {
  const exits = { excused: [] as Entry[], failed: [] as Entry[] };
  const disconnected = new Set<string>();
  const exited = new Set<string>();
  for (const [at, entry] of entries.entries()) {
    if (entry.event === 'fault') exited.clear();
    if (entry.event === 'disconnected' && at > faultAt) disconnected.add(entry.who);
    if (entry.event !== 'exited') continue;
    exits[disconnected.delete(entry.who) && !exited.has(entry.who) ? 'excused' : 'failed'].push(entry);
    exited.add(entry.who);
  }
  return exits;
}

const examples = (names: readonly string[]): string =>
  names.slice(0, EXAMPLES_MAX).join(', ') + (names.length > EXAMPLES_MAX ? ', …' : '');

export function judge(evidence: Evidence): Verdict {
  const { entries, backlogMissing } = evidence;
  const found = entries.findIndex(({ event }) => event === 'fault');
  const faultAt = found < 0 ? Infinity : found;
  const fates = sortJobs(evidence, faultAt);
  const { excused, failed } = sortExits(entries, faultAt);
  const problems = PROBLEMS.filter(
    ({ fate, isAllowedInFault }) => fates[fate].length > 0 && !(found >= 0 && isAllowedInFault),
  ).map(({ fate, text }) => `jobs ${text}: ${fates[fate].length} (${examples(fates[fate])})`);
  if (backlogMissing > 0) problems.push(`jobs missing from the backlog: ${backlogMissing}`);
  if (failed.length > 0)
    problems.push(`exits of workers: ${failed.length} (${examples(failed.map(({ who }) => who))})`);
  return { fates, backlogMissing, exits: { excused: excused.length, failed: failed.length }, problems };
}
