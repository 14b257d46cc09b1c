// Tests machines.test.ts: its fixed seeds must find a fault if any one call that keeps a block's old bytes is left out.
// A call that nothing misses is redundant and should go, or else stretches.ts lacks a case that needs it.
// The code is bundled once, with a switch at each call. KEEP_CALLS=PATTERN tries only the calls whose places match.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { Worker } from 'node:worker_threads';
import { rolldown } from 'rolldown';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { typeScriptFiles } from '../../../lib/tiers.ts';
import { FIXED_SEEDS } from './episodes.ts';
import type { Order, Outcome } from './keep-calls-worker.ts';

const ROOT = path.join(import.meta.dirname, '../../../..');
/** Dot before a method of Memory that keeps a block. Other classes have a `keep` too. */
const KEEP_CALL = /(?<=\bmemory)\.(?=keep\()|\.(?=(?:keepForUndo|wordsToChange)\()/g;
const COMMENT = /^\s*(?:\/\/|\/?\*)/;
const WANTED = new RegExp(process.env['KEEP_CALLS'] ?? '');
/** Processor time of an episode from which a damaged structure has led into an endless loop. */
const ENDLESS_US = 20e6;

/** Places of the calls by their numbers, and the texts of their files with the switches. */
const places: string[] = [];
const switched = new Map<string, string>();
for (const file of typeScriptFiles('src')) {
  const lines = fs.readFileSync(path.join(ROOT, file), 'utf8').split('\n');
  const before = places.length;
  const withSwitch = (line: string, i: number): string =>
    COMMENT.test(line) ? line : line.replace(KEEP_CALL, () => `.atCall(${places.push(`${file}:${i + 1}`) - 1}).`);
  const text = lines.map(withSwitch).join('\n');
  if (places.length > before) switched.set(path.join(ROOT, file), text);
}

let code = '';
let worker: Worker | undefined;
/** Outcomes with all calls, by seed. */
const baseline = new Map<number, Outcome>();

/** Runs an episode on the thread. An episode that hangs or fills the heap has found a fault, and costs the thread. */
async function run(order: Order): Promise<Outcome> {
  const thread = (worker ??= new Worker(code, { eval: true, resourceLimits: { maxOldGenerationSizeMb: 1024 } }));
  const { promise, resolve, reject } = Promise.withResolvers<Outcome>();
  const begun = process.cpuUsage();
  const watch = setInterval(() => process.cpuUsage(begun).user > ENDLESS_US && void thread.terminate(), 1000);
  const onError = (error: NodeJS.ErrnoException): void => {
    if (error.code !== 'ERR_WORKER_OUT_OF_MEMORY') reject(error);
  };
  const onExit = (): void => {
    worker = undefined;
    resolve({ hasFault: true, reached: [] });
  };
  thread.on('message', resolve).on('error', onError).on('exit', onExit).postMessage(order);
  try {
    return await promise;
  } finally {
    clearInterval(watch);
    thread.off('message', resolve).off('error', onError).off('exit', onExit);
  }
}

afterAll(() => worker?.terminate());

beforeAll(async () => {
  const build = await rolldown({
    input: path.join(import.meta.dirname, 'keep-calls-worker.ts'),
    platform: 'node',
    logLevel: 'silent',
    plugins: [{ name: 'switches', load: (file) => switched.get(file) }],
  });
  code = (await build.generate({ format: 'cjs', codeSplitting: false, strict: true })).output[0].code;
  await build.close();
  for (const seed of FIXED_SEEDS) {
    baseline.set(seed, await run({ disabled: -1, seed, hasAllHistories: false }));
    expect(baseline.get(seed)!.hasFault, `a fault of seed ${seed}, with all calls`).toBe(false);
  }
}, 900_000);

test('the calls are found', () => {
  expect(places.length).toBeGreaterThan(20);
});

/** Returns whether an episode finds a fault without this call. Those that reach it most often run first. */
async function isMissed(call: number): Promise<boolean> {
  const times = (seed: number): number => baseline.get(seed)!.reached[call] ?? 0;
  const seeds = FIXED_SEEDS.toSorted((a, b) => times(b) - times(a));
  for (const hasAllHistories of [false, true])
    for (const seed of seeds.filter((each) => times(each) > 0))
      if ((await run({ disabled: call, seed, hasAllHistories })).hasFault) return true;
  return false;
}

for (const [call, place] of places.entries())
  test.runIf(WANTED.test(place))(`an episode fails without the call at ${place}`, { timeout: 900_000 }, async () => {
    expect(await isMissed(call)).toBe(true);
  });
