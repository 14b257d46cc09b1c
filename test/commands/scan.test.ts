import { describe, expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { freshSeed } from '../lib/seeds.ts';
import { Harness } from './harness.ts';
import { OneNode } from './one-node.ts';

const error = (text: string): { error: string } => ({ error: text });
const names = (count: number): string[] => Array.from({ length: count }, (_, i) => `k${i}`);

function scanAll(node: Harness, between: () => void, ...options: (string | number)[]): string[] {
  const found: string[] = [];
  let cursor = '0';
  do {
    const [next, batch] = node.run('SCAN', cursor, ...options) as [string, string[]];
    found.push(...batch);
    cursor = next;
    between();
  } while (cursor !== '0');
  return found;
}

describe('SCAN', () => {
  test('every key once, while nothing changes', () => {
    const node = new Harness();
    for (const name of names(1000)) node.run('SET', name, '1');
    for (const count of [1, 7, 10, 999, 1000, 5000]) {
      expect(scanAll(node, () => undefined, 'COUNT', count).sort()).toEqual(names(1000).sort());
    }
    expect(node.run('SCAN', 0, 'COUNT', '9223372036854775807')).toMatchObject(['0', { length: 1000 }]);
  });

  test('an element that was there all the time is found once, whatever else comes and goes', () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    for (let round = 0; round < 20; round++) {
      const node = new Harness();
      const kept = names(random.between(1, 200));
      for (const name of random.shuffle([...kept, ...names(300).map((name) => `gone:${name}`)]))
        node.run('SET', name, '1');
      let fresh = 0;
      const churn = (): void => {
        for (let i = random.below(40); i > 0; i--) {
          const name = random.chance(0.3) ? `new:${fresh++}` : `gone:k${random.below(300)}`;
          const roll = random.below(5);
          if (roll === 0) node.run('SET', name, 'v', 'PX', random.between(1, 50));
          else if (roll === 1) node.run('RENAME', name, `gone:k${random.below(300)}`);
          else if (roll === 2) node.run('SET', name, 'v');
          else node.run('DEL', name);
        }
        for (const name of kept) if (random.chance(0.05)) node.run('APPEND', name, 'longer and longer');
        node.nowMs += random.below(30);
      };
      const wasKept = new Set(kept);
      const found = scanAll(node, churn, 'COUNT', random.between(1, 30)).filter((name) => wasKept.has(name));
      expect(found.sort(), `seed ${seed}, round ${round}`).toEqual(kept.sort());
    }
  });

  test.each([
    ['HSCAN', 'HSET', 'HDEL', ['v'], 2],
    ['SSCAN', 'SADD', 'SREM', [], 1],
    ['ZSCAN', 'ZADD', 'ZREM', [], 2],
  ] as const)('%s, too', (scan, add, remove, value, step) => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const node = new Harness();
    const put = (name: string): unknown =>
      node.run(add, 'all', ...(add === 'ZADD' ? [random.below(100)] : []), name, ...value);
    const kept = names(700);
    for (const name of random.shuffle([...kept, ...names(3000).map((name) => `gone:${name}`)])) put(name);
    const found: string[] = [];
    let cursor = '0';
    do {
      const [next, batch] = node.run(scan, 'all', cursor, 'COUNT', 20) as [string, string[]];
      found.push(...batch.filter((name, i) => i % step === 0 && !name.startsWith('gone')));
      cursor = next;
      for (let i = random.below(60); i > 0; i--) node.run(remove, 'all', `gone:k${random.below(3000)}`);
      for (let i = random.below(10); i > 0; i--) put(`gone:k${random.below(3000)}`);
    } while (cursor !== '0');
    expect(found.sort(), `seed ${seed}`).toEqual(kept.sort());
  });

  test('nothing is missed where a client goes on with the cursor of a script, or a script with that of a client', () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const node = new Harness();
    const kept = names(300);
    for (const name of random.shuffle([...kept, ...names(600).map((name) => `gone:${name}`)]))
      node.run('SET', name, '1');
    for (const [first, then] of [
      ['script', 'client'],
      ['client', 'script'],
    ] as const) {
      const found = new Set<string>();
      let cursor = '0';
      let by: 'script' | 'client' = first;
      do {
        const args = by === 'client' ? ['SCAN', cursor] : ['EVAL', "return redis.call('SCAN', ARGV[1])", 0, cursor];
        const [next, batch] = node.run(...args) as [string, string[]];
        for (const name of batch) found.add(name);
        cursor = next;
        if (found.size > 200) by = then;
        for (let i = random.below(4); i > 0; i--) node.run('DEL', `gone:k${random.below(600)}`);
      } while (cursor !== '0');
      expect(
        kept.filter((name) => !found.has(name)),
        `seed ${seed}, first by a ${first}`,
      ).toEqual([]);
    }
  });

  test('MATCH, TYPE', () => {
    const node = new Harness();
    node.run('MSET', 'aa', '1', 'ab', '2', 'b', '3');
    expect(scanAll(node, () => undefined, 'MATCH', 'a*', 'COUNT', 1).sort()).toEqual(['aa', 'ab']);
    expect(scanAll(node, () => undefined, 'match', '*', 'type', 'String')).toHaveLength(3);
    expect(scanAll(node, () => undefined, 'TYPE', 'list')).toEqual([]);
    expect(scanAll(node, () => undefined, 'TYPE', 'nope')).toEqual([]);
  });

  test.each([
    [['x'], 'ERR invalid cursor'],
    [['-'], 'ERR invalid cursor'],
    [[' 1'], 'ERR invalid cursor'],
    [['1.0'], 'ERR invalid cursor'],
    [['18446744073709551616'], 'ERR invalid cursor'],
    [['0', 'COUNT'], 'ERR syntax error'],
    [['0', 'COUNT', '0'], 'ERR syntax error'],
    [['0', 'COUNT', 'x'], 'ERR value is not an integer or out of range'],
    [['0', 'NOPE', 'x'], 'ERR syntax error'],
  ])('SCAN %j', (args, text) => expect(new Harness().run('SCAN', ...args)).toEqual(error(text)));

  test.each(['18446744073709551615', '-1', '+5', '', '007'])('cursor %j is taken', (cursor) => {
    const node = new Harness();
    node.run('SET', 'k', 'v');
    expect(node.run('SCAN', cursor)).toEqual(['0', ['k']]);
  });

  test('keys past their deadline are passed over and told of', () => {
    const node = new Harness();
    node.run('SET', 'a', '1', 'PX', 1);
    node.run('SET', 'b', '1');
    node.nowMs += 2;
    expect(node.run('DBSIZE')).toBe(2);
    expect(node.run('KEYS', '*')).toEqual(['b']);
    expect(node.run('DBSIZE')).toBe(1);
    node.run('SET', 'a', '1', 'PX', 1);
    node.nowMs += 2;
    expect(node.run('SCAN', 0)).toEqual(['0', ['b']]);
    expect(node.run('DBSIZE')).toBe(1);
  });
});

test('a walk over many keys past their deadline waits for a few to be deleted, whose time tells of the rest; those go behind it', async () => {
  const node = await OneNode.start('--enable-debug-command', 'yes');
  const client = node.connect();
  onTestFinished(() => node.stop());
  expect(await client.wire([['DEBUG', 'SET-ACTIVE-EXPIRE', '0']])).toEqual(['+OK\r\n']);
  const deadlineMs = Date.now() + 1500;
  const keys = names(3000).map((name) => ['SET', name, '1', 'PXAT', deadlineMs]);
  await client.wire(keys);
  while (Date.now() <= deadlineMs) await new Promise((resolve) => setImmediate(resolve));
  expect(
    await client.wire([
      ['KEYS', '*'],
      ['SCAN', '0', 'COUNT', '3000'],
    ]),
  ).toEqual(['*0\r\n', '*2\r\n$1\r\n0\r\n*0\r\n']);
  await expect.poll(() => client.wire([['DBSIZE']])).toEqual([':0\r\n']);
});

describe('RANDOMKEY', () => {
  test('every key has its turn', () => {
    const node = new Harness();
    for (const name of names(20)) node.run('SET', name, '1');
    const seen = new Set(Array.from({ length: 2000 }, () => node.run('RANDOMKEY')));
    expect(seen.size).toBe(20);
  });

  test('finds the one that lives among many that do not', () => {
    const node = new Harness();
    for (const name of names(3000)) node.run('SET', name, '1', 'PX', 1);
    node.run('SET', 'alive', '1');
    node.nowMs += 2;
    expect(node.run('RANDOMKEY')).toBe('alive');
    node.run('DEL', 'alive');
    expect(node.run('RANDOMKEY')).toBe(null);
    expect(new Harness().run('RANDOMKEY')).toBe(null);
  });
});
