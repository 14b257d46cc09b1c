// expected.json: every failing test of Redis's suite has a reason, each reason stands in docs/compatibility.md or
// in the README.md beside this file, and the counts agree.
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { SAMPLE_SIZE_MAX } from '../../src/commands/common/random-sample.ts';
import { MEMBER_BYTES_MAX } from '../../src/commands/zset/values.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { DIRECTIVE_NAMES, directive } from '../../src/server/config/directives.ts';
import { FIELD_AND_VALUE_BYTES_MAX } from '../../src/store/keyspace/field-table.ts';
import { FREED_AT_ONCE_MAX, PACKED_BYTES_MAX } from '../../src/store/keyspace/value-kinds.ts';

interface Failure {
  readonly reason: string;
  /** The command, or the use of one, that the test needs and Holdfast does not have. */
  readonly needs?: string;
  /** For `follows`: the failing test before it that left the connection unusable. */
  readonly after?: string;
  readonly note?: string;
  /** Reason why the test is not run on Holdfast. */
  readonly skipped?: string;
  /** The test passes in some runs. */
  readonly varies?: boolean;
}

interface Unit {
  /** Number of tests that redis-server passes, and how many of those Holdfast passes. */
  readonly redis: number;
  readonly holdfast: number;
  readonly misses: Readonly<Record<string, Failure>>;
}

interface Expectation {
  readonly suite: string;
  readonly units: Readonly<Record<string, Unit>>;
  readonly severalNodes: Readonly<Record<string, Readonly<Record<string, Failure>>>>;
  readonly throughFollower: Readonly<Record<string, Readonly<Record<string, Failure>>>>;
}

const read = (path: string): string => readFileSync(fileURLToPath(new URL(`../../${path}`, import.meta.url)), 'utf8');
const expectation = JSON.parse(read('test/redis-suite/expected.json')) as Expectation;
/** The page for users, and the page with the differences that only a test suite notices. */
const differences = read('docs/compatibility.md') + read('test/redis-suite/README.md');

/** Returns the id and the text of each row in the tables of differences. */
const rowsOf = (text: string): Array<readonly [string, string]> =>
  Array.from(text.matchAll(/^\| id \|.*\n(?:\|.*\n)+/gm)).flatMap(([table]) =>
    Array.from(table.matchAll(/^\| `([a-z-]+)` \|.*$/gm), ([row, id]) => [id!, row] as const),
  );
const rows = new Map(rowsOf(differences));

const failures: Array<readonly [string, string, Failure]> = [
  ...Object.entries(expectation.units).flatMap(([unit, { misses: of }]) =>
    Object.entries(of).map(([name, why]) => [unit, name, why] as const),
  ),
  ...[expectation.severalNodes, expectation.throughFollower]
    .flatMap((more) => Object.entries(more))
    .flatMap(([unit, of]) => Object.entries(of).map(([name, why]) => [unit, name, why] as const)),
];

/** The units that the issues ask for. */
const WANTED = [
  'unit/type/string',
  'unit/type/incr',
  'unit/keyspace',
  'unit/expire',
  'unit/multi',
  'unit/protocol',
  'unit/scan',
  'unit/quit',
  'unit/info-command',
  'unit/auth',
  'unit/type/hash',
  'unit/type/zset',
  'unit/type/list',
  'unit/type/list-2',
  'unit/type/list-3',
  'unit/type/set',
  'unit/type/stream',
  'unit/type/stream-cgroups',
  'unit/sort',
  'unit/bitops',
  'unit/bitfield',
  'unit/hyperloglog',
  'unit/geo',
  'unit/dump',
];

describe("the expected result of Redis's suite", () => {
  test('is known for every unit', () => {
    expect(Object.keys(expectation.units)).toEqual(expect.arrayContaining(WANTED));
    for (const [unit, { redis, holdfast, misses }] of Object.entries(expectation.units)) {
      // A unit may run several tests of one name.
      const lasting = Object.values(misses).filter(({ varies }) => varies !== true);
      expect(lasting.length, unit).toBeLessThanOrEqual(redis - holdfast);
      if (holdfast < redis) expect(misses, unit).not.toEqual({});
    }
  });

  test.each(failures)('%s: %s has a reason that is documented', (unit, _name, { reason, needs, after }) => {
    if (reason !== 'follows') {
      expect(rows.get(reason), `'${reason}' is the id of a difference`).toBeDefined();
      expect(needs ?? '', 'what it needs').not.toBe('');
      return;
    }
    const cause = expectation.units[unit]!.misses[after ?? ''];
    expect(cause, `the test that it follows, '${after}', fails too`).toBeDefined();
    expect(cause!.reason, 'and for a reason of its own').not.toBe('follows');
  });

  test('a command that it needs is not there, or the list is out of date', () => {
    const table = DEFINITION.table;
    const present = failures
      .filter(([, , { reason }]) => reason === 'command-of-another-issue')
      .map(([, , { needs }]) => needs!)
      .filter((needs) => table.lookupName(needs.toLowerCase().replace(' ', '|')) !== undefined);
    expect(present).toEqual([]);
  });
});

describe('the tables of differences', () => {
  test('each table is sorted by id, and no id is there twice', () => {
    for (const table of differences.split(/^#+ /m)) {
      const ids = rowsOf(table).map(([id]) => id);
      expect(ids).toEqual([...new Set(ids)].sort());
    }
    expect(rowsOf(differences)).toHaveLength(rows.size);
    expect(rows.size).toBeGreaterThan(20);
  });

  test('every row says what and why', () => {
    for (const [id, row] of rows) {
      const cells = row
        .split('|')
        .slice(1, -1)
        .map((cell) => cell.trim());
      expect(
        cells.every((cell) => cell !== ''),
        id,
      ).toBe(true);
    }
  });

  test('the limits that it names are the ones there are', () => {
    const named = (id: string): number[] =>
      Array.from(rows.get(id)!.matchAll(/\d[\d.]*/g), ([digits]) => Number(digits));
    expect(named('element-size')).toEqual(
      expect.arrayContaining([FIELD_AND_VALUE_BYTES_MAX, MEMBER_BYTES_MAX, MEMBER_BYTES_MAX / MiB]),
    );
    expect(named('packed-size')).toContain(PACKED_BYTES_MAX / MiB);
    expect(named('random-picks')).toContain(SAMPLE_SIZE_MAX);
    expect(named('memory')).toContain(FREED_AT_ONCE_MAX);
  });

  test('the directives of one value that it names are the ones there are', () => {
    const named = Array.from(rows.get('config-fixed')!.matchAll(/`([a-z-]+)`/g), ([, name]) => name!).slice(1);
    expect(named).toEqual(DIRECTIVE_NAMES.filter((name) => directive(name).group === 'fixed').sort());
  });
});
