// Compares the replies of leaderboard commands with the model. The checks use only a driver's reads, so that they can
// themselves be tested against a faulty in-memory board (test/e2e-model).
import type { Prng } from '../../../src/base/prng.ts';
import type { Arg } from './clients.ts';
import { pairsOf, type BoardReader } from './drivers.ts';
import { Ranking, type BoardModel, type Pair } from './leaderboard-model.ts';

const SAMPLES = 10;
const AROUND = 5;
const TOP = 10;

const textOf = (value: unknown): string => String(JSON.stringify(value)).slice(0, 300);

class Differences {
  readonly found: string[] = [];

  compare(what: string, got: unknown, want: unknown): void {
    if (JSON.stringify(got) !== JSON.stringify(want))
      this.found.push(`${what}: ${textOf(got)} instead of ${textOf(want)}`);
  }
}

/**
 * Returns bucket edges at scores that members have, which exposes inclusive and exclusive bounds. Both ends are open.
 */
function bucketEdges(ranking: Ranking, count = 8): string[] {
  const inner = Array.from(
    { length: count - 1 },
    (_, i) => ranking.score(ranking.at(Math.floor((ranking.size * (i + 1)) / count))) ?? 0,
  );
  return ['-inf', ...[...new Set(inner)].map(String), '+inf'];
}

/** Returns the ranges [from, to); the last one is closed. */
const buckets = (edges: readonly string[]): (readonly [string, string])[] =>
  edges.slice(1).map((edge, i) => [edges[i] ?? '', edge === '+inf' ? edge : `(${edge}`]);

function sample(ranking: Ranking, prng: Prng, count = SAMPLES): string[] {
  // Always take both ends, and random places between them.
  const places = [0, ranking.size - 1, ...Array.from({ length: count - 2 }, () => prng.below(ranking.size))];
  return places.map((place) => ranking.at(place));
}

/** Checks one node while nobody writes: the whole board, then ranks, neighbours, the top and the distribution. */
export async function quietErrors(reader: BoardReader, model: BoardModel, prng: Prng): Promise<string[]> {
  const { key } = model;
  const whole = await reader.zRange(key, 0, -1);
  const ranking = new Ranking(whole);
  const errors = model.boardErrors(whole, ranking);
  const differences = new Differences();
  for (const member of sample(ranking, prng)) {
    differences.compare(`ZSCORE ${member}`, await reader.zScore(key, member), ranking.score(member));
    differences.compare(`ZREVRANK ${member}`, await reader.zRevRank(key, member), ranking.revRank(member));
    const rank = await reader.zRank(key, member);
    differences.compare(`ZRANK ${member}`, rank, ranking.rank(member));
    // The member's neighbours.
    const from = Math.max(0, (rank ?? 0) - AROUND);
    const to = (rank ?? 0) + AROUND;
    differences.compare(`ZRANGE ${from} ${to}`, await reader.zRange(key, from, to), ranking.range(from, to));
  }
  for (const absent of ['nobody', ''])
    differences.compare(`ZREVRANK ${absent}`, await reader.zRevRank(key, absent), null);
  const top = ranking.range(0, TOP - 1, 'down');
  differences.compare('ZREVRANGE of the top', await reader.zRevRange(key, 0, TOP - 1), top);
  differences.compare('ZRANGE REV of the top', await reader.zRangeRev(key, 0, TOP - 1), top);
  differences.compare('ZRANGE of the end', await reader.zRange(key, -TOP, -1), ranking.range(-TOP, -1));
  let counted = 0;
  for (const [min, max] of buckets(bucketEdges(ranking))) {
    const count = await reader.zCount(key, min, max);
    counted += count;
    differences.compare(`ZCOUNT ${min} ${max}`, count, ranking.count(min, max));
  }
  differences.compare('all buckets together', counted, ranking.size);
  const middle = ranking.score(ranking.at(prng.below(ranking.size))) ?? 0;
  const [min, max] = [String(middle - 5), `(${middle + 5}`];
  differences.compare(
    `ZRANGEBYSCORE ${min} ${max}`,
    await reader.zRangeByScore(key, min, max),
    ranking.byScore(min, max),
  );
  return [...errors, ...differences.found.map((text) => `${key}: ${text}`)];
}

/** Checks the lexicographic commands on a board whose members all have the same score. */
export async function lexErrors(reader: BoardReader, model: BoardModel, prng: Prng): Promise<string[]> {
  const whole = await reader.zRange(model.key, 0, -1);
  const ranking = new Ranking(whole);
  const errors = model.boardErrors(whole, ranking);
  const differences = new Differences();
  differences.compare('ZLEXCOUNT - +', await reader.zLexCount(model.key, '-', '+'), ranking.size);
  for (const member of sample(ranking, prng)) {
    for (const [min, max] of [
      ['-', `(${member}`],
      [`[${member}`, '+'],
      [`(${member}`, '[z'],
      ['[player:', `[${member}`],
    ] as const) {
      differences.compare(
        `ZLEXCOUNT ${min} ${max}`,
        await reader.zLexCount(model.key, min, max),
        ranking.lexCount(min, max),
      );
    }
  }
  return [...errors, ...differences.found.map((text) => `${model.key}: ${text}`)];
}

/**
 * Checks a board while others write: reads everything in one transaction, and compares the replies with the whole board
 * from the same transaction.
 */
export async function snapshotErrors(
  reader: BoardReader,
  key: string,
  members: readonly string[],
  edges: readonly string[],
): Promise<string[]> {
  const questions: {
    readonly args: readonly Arg[];
    readonly want: (ranking: Ranking) => unknown;
    readonly read: (reply: unknown) => unknown;
  }[] = [];
  const numberOf = (reply: unknown): unknown => (reply === null ? null : Number(reply));
  for (const member of members) {
    questions.push({ args: ['ZREVRANK', key, member], want: (ranking) => ranking.revRank(member), read: numberOf });
    questions.push({ args: ['ZRANK', key, member], want: (ranking) => ranking.rank(member), read: numberOf });
    questions.push({ args: ['ZSCORE', key, member], want: (ranking) => ranking.score(member), read: numberOf });
  }
  for (const [min, max] of buckets(edges))
    questions.push({ args: ['ZCOUNT', key, min, max], want: (ranking) => ranking.count(min, max), read: numberOf });
  questions.push({ args: ['ZCARD', key], want: (ranking) => ranking.size, read: numberOf });
  questions.push({
    args: ['ZREVRANGE', key, 0, TOP - 1, 'WITHSCORES'],
    want: (ranking) => ranking.range(0, TOP - 1, 'down'),
    read: pairsOf,
  });
  const replies = await reader.multi([['ZRANGE', key, 0, -1, 'WITHSCORES'], ...questions.map(({ args }) => args)]);
  if (replies === null) return [`${key}: EXEC without WATCH gave nil`];
  const pairs = pairsOf(replies[0]);
  const ranking = new Ranking(pairs);
  const differences = new Differences();
  differences.compare('order', pairs, ranking.pairs);
  questions.forEach(({ args, want, read }, i) =>
    differences.compare(args.join(' '), read(replies[i + 1]), want(ranking)),
  );
  return differences.found.map((text) => `${key} while others write: ${text}`);
}

/** Checks a board that is too large to read whole each time: the replies of one transaction must agree. */
export async function partsErrors(reader: BoardReader, key: string, member: string): Promise<string[]> {
  const replies = await reader.multi([
    ['ZSCORE', key, member],
    ['ZREVRANK', key, member],
    ['ZRANK', key, member],
    ['ZCARD', key],
    ['ZREVRANGE', key, 0, TOP - 1, 'WITHSCORES'],
  ]);
  if (replies === null) return [`${key}: EXEC without WATCH gave nil`];
  const [score, revRank, rank, card] = replies.slice(0, 4).map(Number) as [number, number, number, number];
  const top: readonly Pair[] = pairsOf(replies[4]);
  const differences = new Differences();
  differences.compare(`ranks of ${member}, with ${card} members`, rank + revRank, card - 1);
  differences.compare('top', top, new Ranking(top).pairs.reverse());
  const lowest = top.at(-1)?.[1] ?? -Infinity;
  if (revRank < TOP) differences.compare(`place ${revRank}`, top[revRank], [member, score]);
  else if (score > lowest)
    differences.found.push(`${member} with ${score} has rank ${revRank}, and the top ends at ${lowest}`);
  return differences.found.map((text) => `${key} while others write: ${text}`);
}
