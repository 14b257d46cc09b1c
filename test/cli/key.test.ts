// `holdfast key`: its command line, and which past keys count as existing.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { keyOrderOf } from '../../src/cli/key/key-order.ts';
import { PastKeys } from '../../src/cli/key/past-keys.ts';
import { LogModel } from '../snapshots/log-model.ts';

const NOW_MS = Date.parse('2026-01-31T12:00:00Z');
const orderOf = (line: string): ReturnType<typeof keyOrderOf> => keyOrderOf(line.split(' '), NOW_MS);

describe('the command line', () => {
  test('has times ago, escapes and new names', async () => {
    const order = await orderOf('restore --match a\\xff\\n* --escaped --at -90m --as old:*:x --store dir --to 6379');
    expect(order).toMatchObject({
      key: Buffer.from('a\xff\n*', 'latin1'),
      at: { kind: 'time', timeMs: NOW_MS - 90 * 60_000 },
      node: { port: 6379 },
      store: ['--store', 'dir'],
    });
    expect(String(order.rename(Buffer.from('k')))).toBe('old:k:x');
  });

  test('names the store by --store too', async () => {
    expect(await orderOf('show k --at 7 --store dir')).toMatchObject({ store: ['--store', 'dir'], at: { index: 7 } });
  });

  test.each([
    ['show --at 1 --store d', 'needs a key'],
    ['show k --store d', '--at must be'],
    ['show k --at 2026-01-31T11:00:00 --store d', 'with its zone'],
    ['show k --at 2026-01-31T13:00:00Z --store d', 'is in the future'],
    ['show k --at 1', 'needs --store URL'],
    ['show k --at 1 --store d --replace', "does not accept '--replace'"],
    ['show k --at 1 --store d --ignore-checkpoints holdfast.conf', '--ignore-checkpoints must be yes or no'],
    ['restore k --at 1 --store d', 'needs --to'],
    ['restore k --at 1 --store d --to 1 --ttl -1', '--ttl must be a whole number'],
    ['restore --match k* --as one --at 1 --store d --to 1', '--as needs one *'],
  ])('%s is refused', async (line, text) => {
    await expect(orderOf(line)).rejects.toThrow(text);
  });
});

test('a key that had expired then did not exist, and one that has expired since is left out', () => {
  const log = new LogModel(new Prng(1));
  const [early, then, late, now] = [1, 2, 3, 4].map((hours) => log.timeMs + hours * 3_600_000) as [
    number,
    number,
    number,
    number,
  ];
  for (const [name, deadlineMs] of Object.entries({ early, late })) {
    log.run(0, ['SET', name, 'v', 'PXAT', deadlineMs]);
    for (const hash of [`only-${name}`, 'mixed']) {
      log.run(0, ['HSET', hash, name, 1]);
      log.run(0, ['HPEXPIREAT', hash, deadlineMs, 'FIELDS', 1, name]);
    }
  }
  log.run(0, ['HSET', 'mixed', 'stays', 1]);
  const keys = new PastKeys(log.machine.keyspace, 0, then);
  const names = Array.from(
    keys.matching(Buffer.from('*'), () => undefined),
    (name) => String(Buffer.from(name)),
  );
  expect(names.sort()).toEqual(['late', 'mixed', 'only-late']);
  expect([...keys.lines(keys.find(Buffer.from('mixed')))].sort()).toEqual(['late 1', 'stays 1']);
  expect(keys.revive(Buffer.from('late'), undefined, then)).toMatchObject({ deadlineMs: late });
  expect(keys.revive(Buffer.from('late'), undefined, now)).toBe('key');
  expect(keys.revive(Buffer.from('late'), 0, now)).toMatchObject({ deadlineMs: 0 });
  expect(keys.revive(Buffer.from('only-late'), 0, now)).toBe('fields');
  expect(keys.revive(Buffer.from('mixed'), 5, now)).toMatchObject({ deadlineMs: now + 5000, expiredFields: 1 });
});
