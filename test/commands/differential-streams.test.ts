// A seeded random stream of commands on streams and their groups, against this node and a live redis-server: the same
// replies, byte for byte, and in the end the same DEBUG DIGEST and DUMP. Blocks are small, so that they fill and go all
// the time. What tells the time is left out: redis-server has its own, and every entry's id is given. Beside 7.0,
// the first half runs at the machine version before the streams of newer servers.
import { expect } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { payloadOf } from '../../src/commands/dump/payload.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { oldAt } from '../../src/old/old.ts';
import { besideBoth, eachSeed, expectSame } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { parseReply } from './recorded-reply.ts';
import { withUpstreamFaults } from './upstream-faults.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [];
const COMMANDS_PER_SEED = 15_000;
const FRESH_SEEDS = 3;
const KEYS = ['x0', 'x1', 'x2', 'x3'];

type Command = (string | number)[];

class Stream {
  readonly #random: Prng;
  #ms = 5;

  constructor(seed: number) {
    this.#random = new Prng(seed);
  }

  key(): string {
    return this.#random.chance(0.02) ? this.#random.pick(['str', 'none']) : this.#random.pick(KEYS);
  }

  /** Mostly one that there may be. */
  id(): string {
    const random = this.#random;
    if (random.chance(0.02))
      return random.pick([
        '0',
        '0-0',
        'x',
        '',
        '1-',
        '-1',
        '18446744073709551615',
        '18446744073709551615-18446744073709551615',
        '99999999999999999999',
        '1-1-1',
        '007-1',
        '+5',
        '5-+1',
        '$',
        '>',
        '-',
        '+',
      ]);
    return random.chance(0.4)
      ? String(Math.max(0, this.#ms - random.below(60)))
      : `${Math.max(0, this.#ms - random.below(30))}-${random.below(4)}`;
  }

  ids(longest: number): string[] {
    return Array.from({ length: this.#random.between(1, longest) }, () => this.id());
  }

  newId(): string {
    const random = this.#random;
    if (random.chance(0.3)) this.#ms += random.below(random.pick([2, 5, 300]));
    return random.pick([
      `${this.#ms}-*`,
      `${this.#ms}-*`,
      `${this.#ms}-*`,
      `${this.#ms}-${random.below(6)}`,
      String(this.#ms),
      this.id(),
    ]);
  }

  bound(isEnd: boolean): string {
    const random = this.#random;
    return random.pick([isEnd ? '+' : '-', this.id(), this.id(), `(${this.id()}`]);
  }

  value(): string {
    const random = this.#random;
    if (random.chance(0.03))
      return random.pick([
        '',
        '0',
        '-0',
        '01',
        '\x00',
        '9223372036854775807',
        '-70000',
        'f\xff',
        'M'.repeat(65),
        'M'.repeat(500),
        'N'.repeat(5000),
      ]);
    return random.pick([String(random.below(200)), `v${random.below(300)}`]);
  }

  fields(): Command {
    const random = this.#random;
    const names = random.pick([['a'], ['a'], ['a', 'b'], ['temperature', 'humidity'], ['1', '2', '3'], ['c', 'a']]);
    return names.flatMap((name) => [name, this.value()]);
  }

  trim(): Command {
    const random = this.#random;
    const sign = random.pick([[], ['='], ['~'], ['~']]);
    const limit = random.chance(0.1) ? ['LIMIT', random.pick([0, 3, 10, -1, 'x'])] : [];
    return random.chance(0.6)
      ? ['MAXLEN', ...sign, random.pick([0, 3, 20, 40, 60, -1, 'x']), ...limit]
      : ['MINID', ...sign, this.id(), ...limit];
  }

  next(): Command {
    const random = this.#random;
    const command = random.pick(this.#makers)();
    if (random.chance(0.01)) command.push(random.pick(['x', 'COUNT', '']));
    if (random.chance(0.01) && command.length > 1) command.pop();
    if (random.chance(0.2)) command[0] = String(command[0]).toLowerCase();
    return command;
  }

  readonly #group = (): string => this.#random.pick(['g1', 'g2', 'g2', 'group']);
  readonly #consumer = (): string => this.#random.pick(['alice', 'bob', 'b', '']);
  readonly #count = (): Command =>
    this.#random.chance(0.5) ? ['COUNT', this.#random.pick([0, 1, 2, 5, 100, -1, 'x'])] : [];
  readonly #add = (): Command => [
    'XADD',
    this.key(),
    ...(this.#random.chance(0.05) ? ['NOMKSTREAM'] : []),
    ...(this.#random.chance(0.1) ? this.trim() : []),
    this.newId(),
    ...this.fields(),
  ];

  readonly #makers: readonly (() => Command)[] = [
    this.#add,
    this.#add,
    this.#add,
    this.#add,
    this.#add,
    this.#add,
    () => ['XLEN', this.key()],
    () => ['XRANGE', this.key(), this.bound(false), this.bound(true), ...this.#count()],
    () => ['XREVRANGE', this.key(), this.bound(true), this.bound(false), ...this.#count()],
    () => ['XDEL', this.key(), ...this.ids(4)],
    () => ['XTRIM', this.key(), ...this.trim()],
    () =>
      this.#random.chance(0.3)
        ? [
            'XSETID',
            this.key(),
            this.newId(),
            ...(this.#random.chance(0.5) ? ['ENTRIESADDED', this.#random.below(300), 'MAXDELETEDID', this.id()] : []),
          ]
        : ['XLEN', this.key()],
    () => ['XREAD', ...this.#count(), 'STREAMS', 'x0', 'x1', this.id(), this.#random.pick([this.id(), '$'])],
    () => [
      'XGROUP',
      'CREATE',
      this.key(),
      this.#group(),
      this.#random.pick(['$', '0', this.id()]),
      ...(this.#random.chance(0.3) ? ['MKSTREAM'] : []),
      ...(this.#random.chance(0.3) ? ['ENTRIESREAD', this.#random.pick([-1, 0, 5, -2, 'x'])] : []),
    ],
    () =>
      this.#random.chance(0.2)
        ? ['XGROUP', 'SETID', this.key(), this.#group(), this.#random.pick(['$', '0', this.id()])]
        : ['XINFO', 'GROUPS', this.key()],
    () =>
      this.#random.chance(0.1) ? ['XGROUP', 'DESTROY', this.key(), this.#group()] : ['XINFO', 'GROUPS', this.key()],
    () => [
      'XGROUP',
      this.#random.pick(['CREATECONSUMER', 'DELCONSUMER', 'NONSENSE']),
      this.key(),
      this.#group(),
      this.#consumer(),
    ],
    () => [
      'XREADGROUP',
      'GROUP',
      this.#group(),
      this.#consumer(),
      ...this.#count(),
      ...(this.#random.chance(0.1) ? ['NOACK'] : []),
      'STREAMS',
      this.key(),
      '>',
    ],
    () => [
      'XREADGROUP',
      'GROUP',
      this.#group(),
      this.#consumer(),
      ...this.#count(),
      'STREAMS',
      'x0',
      'x1',
      '>',
      this.#random.pick(['>', '0', this.id()]),
    ],
    () => [
      'XREADGROUP',
      'GROUP',
      this.#group(),
      this.#consumer(),
      ...this.#count(),
      'STREAMS',
      this.key(),
      this.#random.pick(['0', this.id()]),
    ],
    () => ['XACK', this.key(), this.#group(), ...this.ids(5)],
    () => ['XPENDING', this.key(), this.#group()],
    () => [
      'XCLAIM',
      this.key(),
      this.#group(),
      this.#consumer(),
      this.#random.pick([0, 0, 0, 1e9, 'x']),
      ...this.ids(4),
      ...this.#claimOptions(),
    ],
    () => [
      'XAUTOCLAIM',
      this.key(),
      this.#group(),
      this.#consumer(),
      this.#random.pick([0, 0, 0, 1e9, 'x']),
      this.bound(false),
      ...this.#count(),
      ...(this.#random.chance(0.4) ? ['JUSTID'] : []),
    ],
    () => ['OBJECT', 'ENCODING', this.key()],
    () => [this.#random.pick(['RENAME', 'RENAMENX']), this.key(), this.key()],
    () => ['COPY', this.key(), this.key(), ...(this.#random.chance(0.5) ? ['REPLACE'] : [])],
    () => (this.#random.chance(0.1) ? ['DEL', this.key()] : ['TYPE', this.key()]),
    () => (this.#random.chance(0.1) ? ['SET', 'str', 'x'] : ['GET', this.key()]),
  ];

  #claimOptions(): Command {
    const random = this.#random;
    return [
      ...(random.chance(0.3) ? ['FORCE'] : []),
      ...(random.chance(0.3) ? ['JUSTID'] : []),
      ...(random.chance(0.3) ? ['RETRYCOUNT', random.pick([0, 7, -1, 'x'])] : []),
      ...(random.chance(0.1) ? ['LASTID', this.id()] : []),
      ...(random.chance(0.1) ? ['TIME', random.pick([12345, 'x'])] : []),
    ];
  }
}

/** The bytes of a bulk reply. */
const payload = (reply: string): Buffer => Buffer.from(reply.slice(reply.indexOf('\n') + 1, -2), 'latin1');
/** Returns XINFO's reply without the nodes of the tree, which is another one, and the active times of Redis 7.2. */
const all = (reply: string): string =>
  reply
    .replace(/(radix-tree-nodes\r\n):\d+/, '$1')
    .replace(/\$11\r\nactive-time\r\n:-?\d+\r\n/g, '')
    .replace(/[*%]\d+(\r\n\$4\r\nname\r\n\$\d\r\n\w*\r\n\$9\r\nseen-time)/g, '$1');

/**
 * Returns commands that mean the same to Redis 7.0 and to later servers. These take `+` as an id in reads, and create a
 * consumer even if it gets nothing.
 */
function alikeInAllVersions(command: Command): Command[] {
  const name = String(command[0]).toUpperCase();
  const args = name.startsWith('XREAD') ? command.map((arg) => (arg === '+' ? '-' : arg)) : command;
  const keys =
    name === 'XREADGROUP' ? args.slice(args.indexOf('STREAMS') + 1, -1) : name.endsWith('CLAIM') ? [args[1]!] : [];
  return [...keys.map((key) => ['XGROUP', 'CREATECONSUMER', key, args[2]!, args[3]!]), args];
}

/** Returns whether the command may move the last id below deleted entries, which only Holdfast then removes. */
function movesBack(ours: Harness, [name, key, id]: Command): boolean {
  if (String(name).toUpperCase() !== 'XSETID') return false;
  const last = /last-generated-id\r\n\$\d+\r\n(\d+)/.exec(ours.wire('XINFO', 'STREAM', key!));
  return last !== null && parseInt(String(id)) <= Number(last[1]);
}

besideBoth('streams', [], (redis, dialect) => {
  const isNew = dialect === AS_REDIS_8;
  eachSeed(REGRESSIONS, isNew ? FRESH_SEEDS : 1, async (seed) => {
    const oracle = redis();
    const stream = new Stream(seed);
    const ours = new Harness({ protocol: seed % 2 === 0 ? 2 : 3, dialect });
    const [bytes, entries] = (
      [
        [4096, 5],
        [200, 100],
        [4096, 100],
      ] as const
    )[seed % 3]!;
    ours.settings['stream-node-max-bytes'] = bytes;
    ours.settings['stream-node-max-entries'] = entries;
    await oracle.wire([
      ['HELLO', seed % 2 === 0 ? 2 : 3],
      ['FLUSHALL'],
      ['CONFIG', 'SET', 'stream-node-max-bytes', bytes, 'stream-node-max-entries', entries],
    ]);
    ours.nowMs = Date.now();
    const changesBefore = await oracle.changes();
    const half = (): Command[] => Array.from({ length: COMMANDS_PER_SEED / 2 }, () => stream.next());
    const commands: Command[] = [];
    const replies: string[] = [];
    const run = (command: Command): void => {
      commands.push(command);
      replies.push(ours.wire(...command));
    };
    [...half(), ...(isNew ? half() : half().flatMap(alikeInAllVersions))].forEach((command, i) => {
      const isEarly = !isNew && i < COMMANDS_PER_SEED / 2;
      ours.context.old = withUpstreamFaults(oldAt(isEarly ? 4 : dialect.machineVersion));
      const mayDiffer = isNew && movesBack(ours, command);
      run(command);
      if (mayDiffer && replies.at(-1) === '+OK\r\n') run(['DEL', command[1]!]);
      if (i % 500 === 0)
        expect(ours.keyspace.digest(), `seed ${seed}, command ${i}: digest`).toEqual(ours.keyspace.digestSlow());
      if (i % 100 === 0) ours.keyspace.defragStep(10_000);
    });
    const theirs = await oracle.wire(commands);
    replies.forEach((reply, i) => expectSame(reply, theirs[i]!, seed, commands, i));
    // Redis 7.0 also counts a read of pending entries as a change.
    if (isNew) expect(ours.dirtyTotal, `seed ${seed}: changes counted`).toBe((await oracle.changes()) - changesBefore);
    expect(new DatasetDigest(ours.keyspace).all(), `seed ${seed}: the same data`).toBe(
      parseReply(await oracle.one('DEBUG', 'DIGEST')),
    );
    for (const key of KEYS) {
      // Each as it is on the one side, times included, is the same on the other.
      const theirKey = await oracle.one('DUMP', key);
      if (theirKey.startsWith('$')) ours.run('RESTORE', 'restored', 0, payload(theirKey), 'REPLACE');
      expect(
        all(ours.wire('XINFO', 'STREAM', 'restored', 'FULL', 'COUNT', 0)),
        `seed ${seed}: ${key} restored here`,
      ).toBe(all(await oracle.one('XINFO', 'STREAM', key, 'FULL', 'COUNT', 0)));
      expect(ours.keyspace.digest(), `seed ${seed}: digest with ${key} restored`).toEqual(ours.keyspace.digestSlow());
      const ourKey = ours.wire('DUMP', key);
      // Redis 8.8.0 refuses a stream with an empty block, also from its own payload. It takes a replica's form.
      const isRefused =
        isNew &&
        /^\$\d/.test(theirKey) &&
        (await oracle.one('RESTORE', 'restored', 0, payload(theirKey))).startsWith('-ERR Bad data format');
      await oracle.one('DEL', 'restored');
      if (isRefused) {
        const h = ours.keyspace.database(0).find(Buffer.from(key), 0, key.length);
        await oracle.one('RESTORE', 'restored', 0, payloadOf(ours.keyspace, h, 'plain'));
      } else if (ourKey.startsWith('$')) await oracle.one('RESTORE', 'restored', 0, payload(ourKey));
      const read = (name: string): Command =>
        isRefused ? ['XRANGE', name, '-', '+'] : ['XINFO', 'STREAM', name, 'FULL', 'COUNT', 0];
      expect(all(await oracle.one(...read('restored'))), `seed ${seed}: ${key} restored there`).toBe(
        all(ours.wire(...read(key))),
      );
      ours.run('DEL', 'restored');
      await oracle.one('DEL', 'restored');
    }
    ours.run('DEL', ...KEYS, 'str', 'none');
    while (ours.keyspace.rehashStep(1000));
    // Tables of keys keep their smallest size.
    expect(ours.keyspace.usedBytes).toBeLessThan(1000);
  });
});
