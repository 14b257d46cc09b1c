// Verdicts on the service during a fault, from recorded writes.
import { expect, test } from 'vitest';
import { reportPage } from '../../../src/cli/chaos/report-page.ts';
import { RunSummarizer } from '../../../src/cli/chaos/run-summary.ts';
import { type Interval, judgeService, type Recording } from '../../../src/cli/chaos/service-check.ts';

const [BEGIN, END] = [2000, 9000];

/** Returns the writes of a client that needs `takes(ms)` for a write sent at that time, and pauses 20 ms after each. */
function writes(takes: (ms: number) => number): Interval[] {
  const all: Interval[] = [];
  for (let fromMs = 0; fromMs < END + 4000; fromMs = all.at(-1)!.toMs + 20)
    all.push({ fromMs, toMs: fromMs + takes(fromMs) });
  return all;
}

const steady = writes(() => 2);
/** Writes take 2 ms, but nothing is answered for `gapMs` of the fault, and for its rest they take `thenMs`. */
const disturbed = (gapMs: number, thenMs: number): Interval[] =>
  writes((ms) => (ms < BEGIN || ms >= END ? 2 : Math.max(BEGIN + gapMs - ms, thenMs)));
const unserved = steady.filter(({ toMs }) => toMs < BEGIN || toMs > END);

const judged = (changes: Partial<Recording>) =>
  judgeService({
    fault: { fromMs: BEGIN, toMs: END },
    baselines: [{ fromMs: 0, toMs: BEGIN }],
    healthy: [steady, steady],
    sick: unserved,
    machine: steady,
    mustSay: false,
    said: 'log line',
    ...changes,
  });

test('a gap below five seconds, and then a median within twice the usual one, keep the rule', () => {
  const service = judged({ healthy: [steady, disturbed(4900, 4)] });
  expect(service).toMatchObject({ verdict: 'kept', breaches: [], medianMs: 4, usualMs: 2, said: 'log line' });
  expect(service.gapMs).toBeCloseTo(4900, -2);
  expect(service.sickGapMs).toBe(END - BEGIN);
});

test.each<[string, Partial<Recording>, RegExp]>([
  ['a gap of one healthy node', { healthy: [steady, disturbed(5200, 2)] }, /^a healthy node took no write for 5.2 s$/],
  ['writes that never resume', { healthy: [unserved, unserved] }, /for 7.0 s; a healthy node took no write at the end/],
  ['a slow median of one healthy node', { healthy: [disturbed(0, 5), steady] }, /took 5 ms, and usually 2 ms/],
  ['a silent node that serves nobody', { said: undefined }, /has not logged that it is sick/],
  ['a silent node that must say it', { said: undefined, sick: steady, mustSay: true }, /has not logged/],
  ['a gap far beyond a stall of the machine', { healthy: [disturbed(6500, 2)], machine: disturbed(1000, 2) }, /6.5 s/],
  ['a median far beyond a slower machine', { healthy: [disturbed(0, 300)], machine: disturbed(0, 10) }, /300 ms/],
])('%s: the rule is broken', (_, changes, text) => {
  const { verdict, breaches } = judged(changes);
  expect(verdict).toBe('broken');
  expect(breaches.join('; ')).toMatch(text);
});

test.each<[string, Partial<Recording>]>([
  ['a gap during a stall of the machine', { healthy: [disturbed(5500, 2)], machine: disturbed(3000, 2) }],
  ['a slow median on a machine that is as slow', { healthy: [disturbed(0, 10)], machine: disturbed(0, 10) }],
  ['a silent node among slow disks', { said: undefined, mustSay: true, machine: disturbed(0, 100) }],
  ['a baseline without any write', { baselines: [{ fromMs: -2000, toMs: 0 }] }],
])('%s is undecided', (_, changes) => {
  expect(judged(changes).verdict).toBe('undecided');
});

test('a node that serves its clients may stay silent', () => {
  expect(judged({ said: undefined, sick: disturbed(2000, 30) }).verdict).toBe('kept');
});

test('the slower of the baselines before and after the fault counts as usual', () => {
  const healthy = [writes((ms) => (ms < BEGIN ? 2 : 9))];
  expect(judged({ healthy }).verdict).toBe('broken');
  const baselines = [0, END].map((fromMs) => ({ fromMs, toMs: fromMs + 2000 }));
  expect(judged({ healthy, baselines })).toMatchObject({ verdict: 'kept', usualMs: 9 });
});

test('the report page shows the service during each fault', () => {
  const summarizer = new RunSummarizer();
  const service = judged({ healthy: [disturbed(0, 300)] });
  summarizer.add({ fault: 'log-slow', nodes: ['n1'], leader: 'n1', from: BEGIN, to: END, service });
  expect(reportPage(summarizer.finish())).toMatch(
    /id="service".*log-slow n1 \(leader\).*>300 ms<.*>2.0 ms<.*log line.*class="bad">broken; the median write/,
  );
});
