// Results of streams that Redis 7.0 has wrong. They are corrected whatever the forms.
import { expect, test } from 'vitest';
import { pair, Regions } from '../features/standby/regions.ts';
import { IN_OLD_FORMS } from './dialects.ts';
import { Harness } from './harness.ts';

const FIVE = [1, 2, 3, 4, 5].map((id) => `XADD s ${id} f v`);
const READ_ONE = ['XGROUP CREATE s g 0', 'XREADGROUP GROUP g c COUNT 1 STREAMS s >'];
const READ_ALL = 'XREADGROUP GROUP g c STREAMS s >';

function lastReply(lines: string[], isImported = false): unknown {
  const harness = new Harness({ dialect: IN_OLD_FORMS });
  harness.context.isImported = isImported;
  return [...FIVE, ...lines].map((line) => harness.runList(line.split(' '))).at(-1);
}

test.each([
  { lines: [...READ_ONE, 'XTRIM s MAXLEN 1'], lag: 1 },
  { lines: [...READ_ONE, 'XTRIM s MAXLEN 1', READ_ALL], lag: 0 },
  { lines: [...READ_ONE, 'XTRIM s MAXLEN 0'], lag: 0 },
  { lines: [...READ_ONE, 'XDEL s 2', READ_ALL], lag: 0 },
  { lines: ['XGROUP CREATE s g $ ENTRIESREAD 1000'], lag: 0 },
  { lines: [...READ_ONE, 'XGROUP SETID s g $ ENTRIESREAD 1000'], lag: 0 },
])('the lag after $lines', ({ lines, lag }) => {
  const [group] = lastReply([...lines, 'XINFO GROUPS s']) as unknown[][];
  expect(group!.at(-1)).toBe(lag);
});

test('XSETID takes an id below a deleted one only from an import', () => {
  const lines = ['XDEL s 5', 'XSETID s 4'];
  const error = 'ERR The ID specified in XSETID is smaller than current max_deleted_entry_id';
  expect(lastReply(lines)).toEqual({ error });
  expect(lastReply(lines, true)).toBe('OK');
});

test('a trim by id reaches entries added after XSETID moved back, but an import trims as its source', () => {
  const back = ['XDEL s 3 4 5', 'XSETID s 5 MAXDELETEDID 1', 'XSETID s 2'];
  const lines = [...back, 'XADD s 3 f v', 'XADD s 4 f v', 'XTRIM s MINID 4'];
  expect(lastReply(lines)).toBe(3);
  expect(lastReply(lines, true)).toBe(2);
});

test('a standby has the count of read entries that its primary has', async () => {
  const { regions, a, b } = await pair();
  for (const line of [...FIVE, 'XGROUP CREATE s h 2 ENTRIESREAD 1000', 'XGROUP CREATE s g 2 ENTRIESREAD 5', READ_ALL])
    a.ask(line);
  await regions.caughtUp(b, a);
  expect((a.ask('XINFO GROUPS s') as unknown[][]).map((group) => group.at(-3))).toEqual([8, 5]);
  expect(b.ask('XINFO GROUPS s')).toEqual(a.ask('XINFO GROUPS s'));
});

test('new entries stay in order after an import has moved the last id below a whole block', async () => {
  const regions = new Regions();
  const a = regions.add('a', '--stream-node-max-entries', '4');
  const b = regions.add('b');
  for (const line of ['XADD s 50 f v', 'XADD s 51 f v', 'XDEL s 51', 'XTRIM s MINID 51']) a.ask(line);
  expect(['MULTI', 'HOLDFAST IMPORTED', 'XSETID s 0', 'EXEC'].map((line) => a.ask(line)).at(-1)).toEqual(['OK', 'OK']);
  await regions.becomeStandby(b, a);
  const ids = FIVE.map((line) => a.ask(line));
  await regions.caughtUp(b, a);
  for (const region of [a, b]) expect((region.ask('XRANGE s - +') as string[][]).map(([id]) => id)).toEqual(ids);
});

test('radix-tree-nodes follows from the number of blocks, not from the shape of their tree', () => {
  const ids = Array.from({ length: 820 }, (_, i) => i + 1);
  const nodesAfter = (added: number[], deleted: number[]): unknown => {
    const harness = new Harness();
    harness.settings['stream-node-max-entries'] = 1;
    for (const id of added) harness.run('XADD', 's', id, 'f', 'v');
    for (const id of deleted) harness.run('XDEL', 's', id);
    const info = harness.run('XINFO', 'STREAM', 's') as unknown[];
    return info[info.indexOf('radix-tree-nodes') + 1];
  };
  const [even, odd] = [0, 1].map((rest) => ids.filter((id) => id % 2 === rest)) as [number[], number[]];
  // A load adds only the blocks that are left, as the second stream does.
  expect([nodesAfter(ids, odd), nodesAfter(even, [])]).toEqual([11, 11]);
});

test('only a block that will take more entries gets room for them', () => {
  /** Returns the most memory that one XADD adds to a long stream, beyond its value. */
  const largestExtra = (valueBytes: number): number => {
    const harness = new Harness();
    const add = (): number => {
      const before = harness.keyspace.database(0).keyBytes;
      harness.run('XADD', 's', '*', 'f', 'v'.repeat(valueBytes));
      return harness.keyspace.database(0).keyBytes - before - valueBytes;
    };
    const extras = Array.from({ length: 100 }, add);
    return Math.max(...extras.slice(70, 90));
  };
  expect(largestExtra(600)).toBeGreaterThan(3000);
  expect(largestExtra(5000)).toBeLessThan(3000);
});
