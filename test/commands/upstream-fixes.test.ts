// Faults of Redis 8.8.0 and Valkey 9.1.0 that later releases have mended. The servers that other tests compare with
// still have them.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { Place } from '../../src/commands/geo/cells.ts';
import { Polygon } from '../../src/commands/geo/polygon.ts';
import { Regions } from '../features/standby/regions.ts';
import { freshSeed } from '../lib/seeds.ts';
import { Harness } from './harness.ts';
import type { ReplyValue } from './recorded-reply.ts';

/** Runs commands that are separated by commas, and returns the last reply. */
const run = (harness: Harness, lines: string): ReplyValue =>
  lines
    .split(', ')
    .map((line) => harness.runList(line.split(' ')))
    .at(-1)!;

function field(reply: unknown, name: string): unknown {
  const fields = reply as unknown[];
  return fields[fields.indexOf(name) + 1];
}

describe('streams', () => {
  const adds = (count: number): string => Array.from({ length: count }, (_, i) => `XADD s ${i + 1} f v`).join(', ');
  const READ = 'XGROUP CREATE s g 0, XREADGROUP GROUP g c STREAMS s >';
  const LOWERED = `${adds(5)}, ${READ}, XGROUP CREATE s new 0, XGROUP CREATE s slow 1 ENTRIESREAD 1, XTRIM s MAXLEN 1, XSETID s 5 ENTRIESADDED 2`;
  const EMPTIED = `${adds(2)}, XDEL s 2, XTRIM s MINID 2`;

  test('XSETID lowers the count of each group that has read more than was added (redis#15489)', () => {
    const groups = run(new Harness(), `${LOWERED}, XINFO GROUPS s`) as ReplyValue[];
    expect(groups.map((group) => field(group, 'entries-read'))).toEqual([2, null, 1]);
    expect(field(groups[0], 'lag')).toBe(0);
  });

  test('the count of added entries stays at its maximum (redis#15308)', () => {
    const harness = new Harness();
    run(harness, 'XADD s 1 f v, XSETID s 1 ENTRIESADDED 9223372036854775806, XADD s 2 f v, XADD s 3 f v');
    expect(harness.wire('XINFO', 'STREAM', 's')).toContain('entries-added\r\n:9223372036854775807\r\n');
  });

  test.each(['', ' DELREF', ' ACKED'])('a trim%s drops the block that it has emptied (redis#15815)', (policy) => {
    expect(field(run(new Harness(), `${EMPTIED}${policy}, XINFO STREAM s`), 'radix-tree-keys')).toBe(0);
  });

  test('a trim by MAXLEN and ACKED goes on behind a block of pending entries (redis#16006)', () => {
    const harness = new Harness();
    harness.settings['stream-node-max-entries'] = 3;
    expect(run(harness, `${adds(9)}, ${READ}, XACK s g 4 5 6 7 8 9, XTRIM s MAXLEN 7 ACKED`)).toBe(2);
    expect((run(harness, 'XRANGE s - +') as string[][]).map(([id]) => parseInt(id!))).toEqual([1, 2, 3, 6, 7, 8, 9]);
  });

  test.each([
    ['XSETID', LOWERED],
    ['a trim that empties a block', EMPTIED],
  ])('a standby has the stream of its primary after %s', async (_name, lines) => {
    const regions = new Regions();
    const [primary, standby] = [regions.add('a'), regions.add('b')];
    await regions.becomeStandby(standby, primary);
    for (const line of lines.split(', ')) primary.ask(line);
    await regions.caughtUp(standby, primary);
    expect(standby.ask('XINFO STREAM s FULL')).toEqual(primary.ask('XINFO STREAM s FULL'));
  });
});

describe('BYPOLYGON', () => {
  test('counts from the middle of its bounds if its vertices have a pole for their mean (valkey#5174)', () => {
    const harness = new Harness();
    run(harness, 'GEOADD g 5 40 north 12 -15 south 0 27.5 middle');
    const found = run(harness, 'GEOSEARCH g BYPOLYGON 4 -90 -30 90 -30 90 85 -90 85 ASC');
    expect(found).toEqual(['middle', 'north', 'south']);
  });

  test.each([freshSeed()])('finds each member inside once, however wide the polygon is: seed %i', (seed) => {
    const random = new Prng(seed);
    const harness = new Harness();
    const places = Array.from({ length: 200 }, (_, i) => {
      harness.run('GEOADD', 'g', random.between(-179, 179), random.between(-84, 84), i);
      const [[longitude, latitude]] = harness.run('GEOPOS', 'g', i) as [[string, string]];
      return Object.assign(new Place(), { longitude: Number(longitude), latitude: Number(latitude) });
    });
    for (let round = 0; round < 300; round++) {
      const [west, south] = [random.between(-180, 170), random.between(-85, 80)];
      const [east, north] = [round % 3 === 0 ? -west : random.between(west, 180), random.between(south, 85)];
      const box = new Polygon(Float64Array.of(west, east, east, west), Float64Array.of(south, south, north, north));
      const vertices = [west, south, east, south, east, north, west, north];
      const found = (harness.run('GEOSEARCH', 'g', 'BYPOLYGON', 4, ...vertices) as string[]).map(Number);
      const inside = places.flatMap((place, i) => (box.contains(place) ? [i] : []));
      expect(
        found.toSorted((a, b) => a - b),
        vertices.join(' '),
      ).toEqual(inside);
    }
  });
});

test.each(['IFEQ v XX', 'IFNE w NX', `IFDNE ${'0'.repeat(16)} XX`])('SET refuses %s (redis#15291)', (options) => {
  const harness = new Harness();
  expect(run(harness, `SET k v, SET k w ${options}`)).toEqual({ error: 'ERR syntax error' });
  expect(run(harness, 'GET k')).toBe('v');
});

test.each([
  ['SUM', '1'],
  ['MIN', '0'],
])('an intersection by %s takes 0 times infinity for 0 in any source (valkey#4997)', (aggregate, score) => {
  const harness = new Harness();
  run(harness, 'ZADD a 1 m, ZADD b inf m');
  for (const sources of ['a b WEIGHTS 1 0', 'b a WEIGHTS 0 1'])
    expect(run(harness, `ZINTER 2 ${sources} AGGREGATE ${aggregate} WITHSCORES`)).toEqual(['m', score]);
});

test('an import gets the outcomes that its source had', () => {
  const harness = new Harness();
  harness.context.isImported = true;
  expect(run(harness, 'SET k v, SET k w IFEQ v XX')).toBe('OK');
  expect(run(harness, 'ZADD a 1 m, ZADD b inf m, ZINTERSTORE c 2 a b WEIGHTS 1 0, ZSCORE c m')).toBe('0');
});
