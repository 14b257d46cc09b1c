// The ledger's verdict, on made-up ledgers.
import { describe, expect, test } from 'vitest';
import { parseEntry } from './entries.ts';
import { type Evidence, judge, type StoredJob } from './verdict.ts';

/** Judges lines of the form `EVENT [JOB] [WHO]`. The jobs are those that the lines name; `flaky` fails once. */
function judged(lines: readonly string[], more: Partial<Evidence> = {}): ReturnType<typeof judge> {
  const entries = lines.map((line, at) => {
    const [event, job = '-', who = 'w1'] = line.split(' ');
    return parseEntry(`${at} ${who} ${event} ${job}`);
  });
  const names = new Set(entries.map(({ job }) => job).filter((job) => job !== '-'));
  const jobs = [...names].map((name) => ({ name, isDelayed: false, priority: 1, failsOnce: name === 'flaky' }));
  const rules = { workers: 2, pops: undefined, hasReliablePops: false };
  return judge({ jobs, entries, stored: [], backlogMissing: 0, ...rules, ...more });
}

const problems = (lines: readonly string[], more?: Partial<Evidence>): readonly string[] =>
  judged(lines, more).problems;
const added = (job: string): string[] => [`offered ${job}`, `acknowledged ${job}`];
const ran = (job: string): string[] => [`begun ${job}`, `done ${job}`];
const stored = (name: string, ...parked: boolean[]): { stored: StoredJob[] } => ({
  stored: parked.map((isParked) => ({ name, key: 'a key', isParked })),
});
const KILL = ['fault', 'killed', 'restarted'];
const STOP = ['fault', 'stopped', 'restarted'];

test('jobs that are done once pass, also if a worker is faster than the reply to the producer', () => {
  const verdict = judged([
    'offered a',
    ...ran('a'),
    'acknowledged a',
    ...added('flaky'),
    'begun flaky',
    ...ran('flaky'),
  ]);
  expect(verdict).toMatchObject({ problems: [], fates: { done: ['a', 'flaky'], repeated: [] } });
});

describe.each<[string, string[], Partial<Evidence>, string]>([
  ['a job that is done twice', [...added('a'), ...ran('a'), ...ran('a')], {}, 'run too often: 1 (a)'],
  ['a job that begins twice', [...added('a'), 'begun a', ...ran('a')], {}, 'run too often: 1 (a)'],
  ['a retry that is done twice', [...added('flaky'), ...ran('flaky'), ...ran('flaky')], {}, 'run too often: 1 (flaky)'],
  ['a refused offer', ['offered a', 'refused a', ...added('a'), ...ran('a')], {}, 'refused: 1 (a)'],
  ['a parked job', added('a'), stored('a', true), 'parked: 1 (a)'],
  ['a done job in the queue', [...added('a'), ...ran('a')], stored('a', false), 'done, but left in the queue: 1 (a)'],
  ['a dropped job', [...added('a'), 'dropped a'], {}, 'lost: 1 (a)'],
])('%s', (_, lines, more, problem) => {
  test('fails without a fault', () => expect(problems(lines, more)).toEqual([`jobs ${problem}`]));
  test('passes with a fault', () => expect(problems([...KILL, ...lines], more)).toEqual([]));
});

test.each<[string, string[], Partial<Evidence>, string]>([
  ['a job that vanishes', added('a'), {}, 'jobs lost: 1 (a)'],
  ['a retry that vanishes', [...added('flaky'), 'begun flaky'], {}, 'jobs lost: 1 (flaky)'],
  ['a job that waits', added('a'), stored('a', true, false), 'jobs still waiting, and no worker took them: 1 (a)'],
  ['an offer that hangs', ['offered a'], {}, 'jobs never acknowledged: 1 (a)'],
  ['a gap in the backlog', [], { backlogMissing: 3 }, 'jobs missing from the backlog: 3'],
  ['an exit on an error reply', ['exited'], {}, 'exits of workers: 1 (w1)'],
])('%s fails with and without a fault', (_, lines, more, problem) => {
  expect(problems(lines, more)).toEqual([problem]);
  expect(problems([...lines, ...KILL], more)).toEqual([problem]);
  expect(problems([...KILL, ...lines], more)).toEqual([problem]);
});

test('a job that no producer has reached fails the run', () => {
  const jobs = [{ name: 'a', isDelayed: false, priority: 1, failsOnce: false }];
  expect(problems(KILL, { jobs })).toEqual(['jobs never acknowledged: 1 (a)']);
});

test('a drop is no excuse before the fault, nor for a job that has begun since', () => {
  expect(problems([...added('a'), 'dropped a', ...KILL])).toEqual(['jobs lost: 1 (a)']);
  expect(problems([...added('flaky'), ...KILL, 'dropped flaky', 'begun flaky'])).toEqual(['jobs lost: 1 (flaky)']);
});

describe('a pop whose reply may be lost', () => {
  const pops = { perWorker: 1, lostWhen: ['killed'] } as const;

  test('excuses one job, so two workers excuse two', () => {
    const { fates } = judged([...['a', 'b', 'c'].flatMap(added), ...KILL], { pops });
    expect(fates).toMatchObject({ excused: ['a', 'b'], lost: ['c'] });
  });

  test('excuses one more job in each round of the fault', () => {
    const { fates } = judged([...['a', 'b', 'c'].flatMap(added), ...KILL, ...KILL], { pops, workers: 1 });
    expect(fates).toMatchObject({ excused: ['a', 'b'], lost: ['c'] });
  });

  test('counts as unreceived, unless a worker had the job', () => {
    const { fates } = judged([...['a', 'b'].flatMap(added), 'received b', ...KILL], { pops });
    expect(fates).toMatchObject({ excused: ['a', 'b'], unreceived: ['a'] });
  });

  test('excuses no job that was offered after the kill', () => {
    expect(problems(['fault', 'killed', ...added('a'), 'restarted'], { pops })).toEqual(['jobs lost: 1 (a)']);
  });

  test('excuses nothing without a fault', () => {
    expect(problems(added('a'), { pops })).toEqual(['jobs lost: 1 (a)']);
  });

  test('excuses a job at a clean stop only if the library loses it there', () => {
    expect(problems([...added('a'), ...STOP], { pops })).toEqual(['jobs lost: 1 (a)']);
    expect(problems([...added('a'), ...STOP], { pops: { ...pops, lostWhen: ['killed', 'stopped'] } })).toEqual([]);
  });
});

describe('with reliable-pops, a job that vanishes', () => {
  const reliable = { pops: { perWorker: 1, lostWhen: ['killed'] }, hasReliablePops: true } as const;

  test.each<[string, string[]]>([
    ['a worker had received it', ['received a', ...KILL]],
    ['a worker had received its retry', ['received a', 'begun a', 'stored a', 'received a w2', ...KILL]],
    [
      'the last receipt was noted before the store that led to it',
      ['received a', 'received a w2', 'stored a', ...KILL],
    ],
  ])('is excused if %s', (_, lines) => {
    const verdict = judged([...added('a'), ...lines], reliable);
    expect(verdict).toMatchObject({ problems: [], fates: { excused: ['a'], unreceived: [] } });
  });

  test.each<[string, string[]]>([
    ['no worker had received it', KILL],
    ['its worker had stored it again', ['received a', 'begun a', 'stored a', ...KILL]],
    ['the ledger has a drop, but no receipt', [...KILL, 'dropped a']],
  ])('fails the run if %s', (_, lines) => {
    const verdict = judged([...added('a'), ...lines], reliable);
    expect(verdict).toMatchObject({ problems: ['jobs lost: 1 (a)'], fates: { excused: [], unreceived: ['a'] } });
  });

  test('fails a run without a fault, even if a worker had received it', () => {
    expect(problems([...added('a'), 'received a'], reliable)).toEqual(['jobs lost: 1 (a)']);
  });
});

test.each<[string, string[], number, number]>([
  ['is excused in a fault', [...STOP, 'disconnected', 'exited'], 1, 0],
  ['fails without a fault', ['disconnected', 'exited'], 0, 1],
  ['fails before the fault', ['disconnected', 'exited', ...STOP], 0, 1],
  ['fails the second time', [...STOP, 'disconnected', 'exited', 'disconnected', 'exited'], 1, 1],
  ['is excused in each round', [...KILL, 'disconnected', 'exited', ...KILL, 'disconnected', 'exited'], 2, 0],
  ['excuses no exit of the next round', [...KILL, 'disconnected', 'exited', ...KILL, 'exited'], 1, 1],
  ['excuses no other worker', [...STOP, 'disconnected', 'exited', 'exited - w2'], 1, 1],
])('an exit on a broken connection %s', (_, lines, excused, failed) => {
  const verdict = judged(lines);
  expect(verdict.exits).toEqual({ excused, failed });
  expect(verdict.problems).toHaveLength(failed);
});

test('a line that is no entry is an error', () => {
  expect(parseEntry('7 w1 refused job-1 a b')).toEqual({
    atMs: 7,
    who: 'w1',
    event: 'refused',
    job: 'job-1',
    detail: 'a b',
  });
  expect(() => parseEntry('7 w1 finished job-1')).toThrow('no entry');
});
