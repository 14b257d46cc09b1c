// A cut-over excuses exactly the writes of ignored keys, in whatever order counters and notifications arrive.
import { expect, test } from 'vitest';
import { Prng } from '../../../../src/base/prng.ts';
import type { Info } from '../../../../src/cli/migration/scan/source-changes.ts';
import type { KeyListener, Notification } from '../../../../src/cli/migration/scan/subscription.ts';
import { type WatchedFeed, WriteWatch } from '../../../../src/cli/migration/scan/write-watch.ts';

/** A master whose notifications wait until they are delivered or drained. */
class Master implements WatchedFeed {
  listener: KeyListener | undefined;
  isSubscribed = true;
  /** Runs before and after each reading of the counters. */
  meanwhile: () => void = () => undefined;
  readonly #calls = new Map<string, number>();
  readonly #waiting: Notification[] = [];
  #changes = 0;
  #expiredFields = 0;

  readonly server = {
    address: 'old:6379',
    info: (): Promise<Info> => {
      this.meanwhile();
      this.#count('info');
      const calls = Array.from(this.#calls, ([name, count]) => [`cmdstat_${name}`, `calls=${count}`] as const);
      const info = new Map([
        ...calls,
        ['valkey_version', '9.2.0'],
        ['rdb_changes_since_last_save', String(this.#changes)],
        ['expired_fields', String(this.#expiredFields)],
      ]);
      this.meanwhile();
      return Promise.resolve(info);
    },
  };

  #count(name: string): void {
    this.#calls.set(name, (this.#calls.get(name) ?? 0) + 1);
  }

  write(
    command: string,
    key: string,
    events: readonly string[],
    channels: readonly Notification['channel'][] = ['event'],
  ): void {
    this.#count(command);
    this.#changes++;
    this.notify(key, events, channels);
  }

  /** Lets two fields expire as Valkey 9.2 does, which counts them once if they were the last. */
  expireFields(key: string, areLast: boolean): void {
    this.#expiredFields += 2;
    this.#changes += areLast ? 1 : 2;
    this.notify(key, areLast ? ['hexpired', 'del'] : ['hexpired'], ['space', 'event']);
  }

  notify(key: string, events: readonly string[], channels: readonly Notification['channel'][] = ['event']): void {
    for (const event of events)
      for (const channel of channels) this.#waiting.push({ db: 0, key: Buffer.from(key), event, channel });
  }

  deliver(count: number): void {
    for (const notification of this.#waiting.splice(0, count)) if (this.isSubscribed) this.listener?.(notification);
  }

  drain(): Promise<boolean> {
    this.deliver(Infinity);
    return Promise.resolve(this.isSubscribed);
  }
}

async function watched(...patterns: string[]): Promise<[Master, WriteWatch]> {
  const master = new Master();
  const watch = new WriteWatch(master, patterns);
  await watch.begin();
  return [master, watch];
}

test('a write aborts exactly if it is not of an ignored key, however the ignored writes fall', async () => {
  const OTHERS = [
    undefined,
    ['set', ['set']],
    ['xack', []],
    ['expire', ['expire']],
    ['expire', ['del']],
    ['expire', ['expired']],
  ] as const;
  for (let seed = 1; seed <= 600; seed++) {
    const random = new Prng(seed);
    const master = new Master();
    master.meanwhile = () => {
      if (random.below(3) === 0) master.write('set', 'beat', random.below(2) === 0 ? ['set'] : ['set', 'expire']);
      master.deliver(random.below(3));
    };
    master.write('set', 'earlier', ['set']);
    const watch = new WriteWatch(master, ['be*']);
    await watch.begin();
    expect(await watch.change(), `seed ${seed}`).toBeUndefined();
    const other = OTHERS[seed % OTHERS.length];
    if (other !== undefined) master.write(other[0], 'order', other[1]);
    expect((await watch.change()) !== undefined, `seed ${seed}`).toBe(other !== undefined);
  }
});

test('the first keys that changed are named as text, and keys that expired are not', async () => {
  const [master, watch] = await watched();
  master.write('set', 'lapsed', ['expired']);
  for (const key of ['a\r\n', 'b', 'b', 'c', 'd', 'e', 'f']) master.write('set', key, ['set']);
  expect(await watch.change()).toBe(
    'old:6379 has run SET; its notifications name "a\\r\\n", "b", "c", "d", "e" and more',
  );
});

test('a change that comes on both kinds of channel counts once, and a pattern may have any letters', async () => {
  const [master, watch] = await watched('größe:*');
  master.write('set', 'größe:1', ['set'], ['space', 'event']);
  master.write('set', 'größe:1', ['set']);
  expect(await watch.change()).toBeUndefined();
});

test('nothing is excused once notifications are lost, or if the ignored keys never rest', async () => {
  const [master, watch] = await watched('beat');
  master.write('set', 'beat', ['set']);
  master.deliver(1);
  master.isSubscribed = false;
  expect(await watch.change()).toMatch(/has run SET, .* notifications were lost/);
  master.isSubscribed = true;
  master.meanwhile = () => master.write('set', 'beat', ['set']);
  expect(await watch.change()).toContain('so often');
  await watch.begin();
  master.meanwhile = () => undefined;
  expect(await watch.change()).toContain('so often');
});

test('a hash that ends with its last field is no write beside an ignored key', async () => {
  const [master, watch] = await watched('beat');
  master.write('set', 'beat', ['set']);
  master.expireFields('session', true);
  expect(await watch.change()).toBeUndefined();
});

test('a DEL that looks like the end of such a hash aborts, even if ignored keys have a notification to spare', async () => {
  const [master, watch] = await watched('beat*');
  master.write('del', 'beat1', ['del']);
  master.notify('beat2', ['del']);
  master.expireFields('session', false);
  master.write('del', 'session', ['del']);
  expect(await watch.change()).toContain('has run DEL');
});
