// Three nodes look like one redis-server 8.8 to clients that are spread over them. CI runs a minute of fixed episodes.
// `npm run compare` runs 100,000 commands, and passes its options in COMPARE.
import { expect, onTestFinished, test } from 'vitest';
import { REDIS_8, whyMissing } from '../../../scripts/newer-servers.mjs';
import { Oracle } from '../../commands/oracle.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { startCluster } from '../lib/cluster.ts';
import { pause } from '../lib/until.ts';
import { Comparison } from './comparison/comparison.ts';
import type { Difference } from './comparison/differences.ts';
import { episodeText, parseEpisode, type Episode } from './comparison/episode.ts';
import { generate, THEMES } from './comparison/generate.ts';
import { MISSED_CATCH_UPS, Server } from './comparison/server.ts';

interface Options {
  readonly commands: string;
  readonly seed?: string;
  readonly episode?: string;
  readonly replay?: string;
  readonly leader?: boolean;
}

const given = process.env['COMPARE'];
const options = given === undefined ? undefined : (JSON.parse(given) as Options);
const isMissing = whyMissing(REDIS_8) !== undefined;

const MINUTE_MS = 60_000;
const MINUTE_EPISODES = 200;
/** A race may not show in every play. */
const REPLAYS = 30;
const KINDS_MAX = 12;

async function startComparison(isSpread: boolean): Promise<Comparison> {
  const oracle = await Oracle.startOf(REDIS_8.program, '--hz', '200');
  onTestFinished(() => oracle.stop());
  oracle.close();
  const cluster = await startCluster({ directives: ['--election-timeout-ms', '2000'] });
  expect((await cluster.node(0).info('stats')).has(MISSED_CATCH_UPS), MISSED_CATCH_UPS).toBe(true);
  const ports = cluster.nodes.map((node) => node.port);
  const [redis, holdfast] = [new Server([oracle.port], false), new Server(ports, isSpread)];
  onTestFinished(() => [redis, holdfast].forEach((server) => server.close()));
  return new Comparison(redis, holdfast);
}

async function report(comparison: Comparison, origin: string, whole: Episode, first: Difference): Promise<string> {
  const { episode, difference } = await comparison.shrink(whole, first);
  return `${origin}: ${difference.kind}
${difference.detail}
npm run compare -- --replay '${episodeText(episode)}'`;
}

test.skipIf(isMissing || options !== undefined)('a minute of episodes gets the answers of one Redis', async () => {
  const comparison = await startComparison(true);
  const seed = freshSeed();
  const startMs = performance.now();
  let decided = 0;
  // A busy machine plays fewer of the episodes, but goes on until it has decided as many as there are themes.
  const isOver = (): boolean => performance.now() > startMs + MINUTE_MS && decided >= Object.keys(THEMES).length;
  for (let number = 0; number < MINUTE_EPISODES && !isOver(); number++) {
    // Rests spread the episodes over the minute, and leave the processors to other tests.
    await pause(Math.max(0, startMs + (number * MINUTE_MS) / MINUTE_EPISODES - performance.now()));
    const episode = generate(seed, number);
    const origin = `--seed ${seed} --episode ${number}`;
    // A difference must show twice, since a stall can have effects that no counter records.
    const { sightings, isDecided } = await comparison.judge(episode, 2);
    const [once, twice] = sightings;
    if (twice !== undefined) expect.fail(await report(comparison, origin, episode, twice));
    if (once !== undefined) console.warn(`${origin} differed only once: ${once.kind}\n${once.detail}`);
    if (isDecided) decided++;
  }
  expect(decided).toBeGreaterThanOrEqual(Object.keys(THEMES).length);
});

test.runIf(options !== undefined)('the episodes of npm run compare get them too', { timeout: 0 }, async () => {
  const { commands: commandsMin, leader, replay, episode: only, seed: givenSeed } = options as Options;
  const comparison = await startComparison(leader !== true);
  const seed = Number(givenSeed ?? freshSeed());
  const isReplay = replay !== undefined || only !== undefined;
  const kinds = new Map<string, number>();
  let [played, commands, undecided] = [0, 0, 0];
  const isOver = (): boolean =>
    isReplay ? played === REPLAYS || kinds.size > 0 : commands >= Number(commandsMin) || kinds.size === KINDS_MAX;
  for (; !isOver(); played++) {
    const number = Number(only ?? played);
    const episode = replay === undefined ? generate(seed, number) : parseEpisode(replay);
    const verdict = await comparison.judge(episode, 1);
    commands += verdict.commands;
    if (!verdict.isDecided) undecided++;
    const [difference] = verdict.sightings;
    if (difference === undefined) continue;
    const origin = replay === undefined ? `--seed ${seed} --episode ${number}` : 'the replay';
    if (!kinds.has(difference.kind))
      process.stdout.write(`${await report(comparison, origin, episode, difference)}\n\n`);
    kinds.set(difference.kind, (kinds.get(difference.kind) ?? 0) + 1);
  }
  const lines = [
    `seed ${seed}: ${commands} commands in ${played} episodes; ${comparison.disturbedPlays} disturbed plays repeated`,
    ...[...comparison.excused].map(([rule, count]) => `allowed ${count} times: ${rule}`),
  ];
  process.stdout.write(`${lines.join('\n')}\n`);
  expect({ differences: Object.fromEntries(kinds), undecided }).toEqual({ differences: {}, undecided: 0 });
});
