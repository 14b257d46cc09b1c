// What a replica is sent, played into another keyspace by our own reader and commands: the same data as here, whatever
// was written while the dump was under way, key by key. test/e2e/replicas.test.ts has redis-server for it.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { oldAt } from '../../../src/old/old.ts';
import { Args } from '../../../src/resp/args.ts';
import { parseMultibulk } from '../../../src/resp/multibulk.ts';
import { EffectStream } from '../../../src/server/effects/effect-stream.ts';
import { Dump } from '../../../src/server/replicas/dump.ts';
import { type StreamReader, ReplicaStream } from '../../../src/server/replicas/stream.ts';
import { RdbReader } from '../../../src/store/rdb/reader.ts';
import { Harness } from '../../commands/harness.ts';
import { anyStreamCommands, STREAM_KEYS } from '../../commands/newer/stream-families.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { WRITES, type Make, type Situation } from '../../snapshots/any-command.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [];
const COMMANDS = Number(process.env['COMMANDS'] ?? 2000);
const RARE = /^(flush|swapdb)/;
const makes: ReadonlyArray<readonly [string, Make]> = Object.entries(WRITES).filter(
  ([name]) => !/^(holdfast|b[lrz].*(pop|push|move)|function|fcall|script)/.test(name),
);

/** A server whose writes are told. */
class Source extends Harness {
  readonly #effects = new EffectStream(() => this);
  readonly stream = new ReplicaStream(this.#effects, (thrown) => {
    throw thrown;
  });
  readonly #args: string[] = [];
  readonly isImported = false;

  constructor() {
    super();
    this.context.listener = this.#effects;
  }

  get timeMs(): number {
    return this.nowMs;
  }

  write(args: readonly (string | number | Uint8Array)[]): void {
    this.#args.push(args.map(String).join(' ').slice(0, 100));
    this.wire(...args);
    this.#effects.ran(this.context);
    this.#effects.recordEnded();
  }

  get last(): string {
    return this.#args.slice(-15).join('\n');
  }
}

/** Receives the stream, and keeps all that it was sent. */
class Replica extends Harness implements StreamReader {
  dump: Dump | undefined;
  readonly #reader = new RdbReader(this.keyspace, { settings: this.settings });
  #waiting: Uint8Array[] = [];

  constructor(source: Source, isForValkey: boolean) {
    super();
    this.dump = new Dump(source.keyspace, { aux: [], hasKeys: true, isForValkey });
    source.stream.add(this, source.keyspace);
  }

  /** Some more of the dump. */
  goOn(source: Source, keys: number): void {
    const { dump } = this;
    if (dump === undefined) return;
    dump.writeSome(keys);
    for (let chunk = dump.take(); chunk !== undefined; chunk = dump.take()) this.#reader.feed(chunk);
    if (!dump.isEnded) return;
    this.#reader.end();
    source.stream.dumped(this);
    for (const frame of this.#waiting.splice(0)) this.onFrame(frame);
  }

  takes(): boolean {
    return true;
  }

  onFrame(frame: Uint8Array): void {
    if (this.dump !== undefined) return void this.#waiting.push(frame);
    const args = new Args();
    for (let at = 0; at < frame.length;) {
      at = parseMultibulk(args, frame, at, frame.length, 0x7fff_ffff, 0x7fff_ffff);
      expect(at, 'what is told can be parsed').toBeGreaterThan(0);
      const command = Array.from({ length: args.count }, (_, i) => args.copy(i));
      const name = args.latin1(0).toUpperCase();
      if (name === 'SELECT') this.db = args.integer(1);
      else if (name !== 'MULTI' && name !== 'EXEC')
        expect(
          this.wire(...command),
          `${command
            .map((arg) => Buffer.from(arg).toString('latin1'))
            .join(' ')
            .slice(0, 300)}`,
        ).not.toMatch(/^-/);
    }
  }
}

test.each([...REGRESSIONS, ...Array.from({ length: 4 }, () => freshSeed())])(
  'replicas that begin while anything is written end with the same data: seed %i',
  (seed) => {
    const random = new Prng(seed);
    const source = new Source();
    source.nowMs = 1_700_000_000_000;
    const replicas: Replica[] = [];
    for (let i = 0; i < COMMANDS; i++) {
      const at: Situation = { random, timeMs: source.nowMs, appliedIndex: 1 };
      const [name, make] = random.pick(makes);
      if (RARE.test(name) && !random.chance(0.1)) continue;
      source.db = random.chance(0.8) ? 0 : random.below(3);
      source.write(make(at));
      source.nowMs += random.below(20);
      if (random.chance(0.002) || (i >= 500 && replicas.length === 0))
        replicas.push(new Replica(source, random.chance(0.5)));
      for (const replica of replicas) if (random.chance(0.3)) replica.goOn(source, 1);
    }
    const digest = new DatasetDigest(source.keyspace).all();
    expect(replicas.length).toBeGreaterThan(0);
    for (const replica of replicas) {
      while (replica.dump !== undefined) replica.goOn(source, 5);
      expect(new DatasetDigest(replica.keyspace).all(), `seed ${seed}, after\n${source.last}`).toBe(digest);
    }
  },
);

test('a hash whose fields have deadlines goes to replicas in words that Redis and Valkey both know, and to Valkey in its own form', () => {
  const source = new Source();
  const propagated: string[] = [];
  const reader: StreamReader = {
    dump: undefined,
    onFrame: (frame) => void propagated.push(Buffer.from(frame).toString('latin1')),
    takes: () => true,
  };
  source.stream.add(reader, source.keyspace);
  for (const args of [
    ['HSET', 'h', 'a', 1, 'b', 2],
    ['HPEXPIREAT', 'h', 5_000_000, 'FIELDS', 1, 'a'],
    ['HINCRBY', 'h', 'b', 1],
  ])
    source.write(args);
  expect(propagated.join('')).not.toContain('RESTORE');
  const dump = new Dump(source.keyspace, { aux: [], hasKeys: true, isForValkey: true });
  while (!dump.isEnded) dump.writeSome(9);
  const file = Buffer.from(dump.take()!).toString('latin1');
  const deadline = Buffer.from(BigUint64Array.of(5_000_000n).buffer).toString('latin1');
  expect(file).toMatch(/^VALKEY080/);
  expect(file).toContain(`\x16\x01h\x02\x01a\x011${deadline}\x01b\x013${'\xff'.repeat(8)}\xff`);
});

test('a replica gets HSET for HPERSIST, which Redis ignores once the old deadline has passed there', () => {
  const source = new Source();
  source.write(['HSETEX', 'h', 'PX', 1500, 'FIELDS', 2, 'a', 1, 'b', 2]);
  const propagated: string[] = [];
  const onFrame = (frame: Uint8Array): void => void propagated.push(Buffer.from(frame).toString('latin1'));
  source.stream.add({ dump: undefined, onFrame, takes: () => true }, source.keyspace);
  source.write(['HPERSIST', 'h', 'FIELDS', 3, 'a', 'b', 'missing']);
  expect(propagated.join('').replace(/[*$]\d+\r\n/g, '')).toBe('SELECT\r\n0\r\nHSET\r\nh\r\na\r\n1\r\nb\r\n2\r\n');
});

test('replicas get a document whole after a write that means something else in Valkey', () => {
  const source = new Source();
  const replica = new Replica(source, false);
  while (replica.dump !== undefined) replica.goOn(source, 1);
  const writes = [
    'JSON.SET k $ {"a":[1,2,3]}',
    'JSON.ARRTRIM k $.a -2 -1',
    'JSON.ARRPOP k $.a',
    'JSON.MERGE k $ {"b":1}',
    'JSON.MSET k $..b 2',
  ];
  const got = writes.map((write) => {
    source.write(write.split(' '));
    return replica.context.command?.name;
  });
  expect(got).toEqual(['json.set', 'restore', 'json.arrpop', 'restore', 'restore']);
  expect(replica.run('JSON.GET', 'k')).toBe('{"a":[2],"b":2}');
});

test('replicas get no COPY of a Bloom filter, which Redis refuses, and no item that was refused', () => {
  const source = new Source();
  source.settings['proto-max-bulk-len'] = 2 ** 20;
  const replica = new Replica(source, false);
  while (replica.dump !== undefined) replica.goOn(source, 1);
  const items = Array.from({ length: 50 }, (_, i) => i);
  source.write(['BF.INSERT', 'k', 'CAPACITY', 40, 'EXPANSION', 32_768, 'ITEMS', ...items]);
  expect(replica.run('BF.CARD', 'k')).toBe(40);
  source.write(['BF.INSERT', 'fixed', 'CAPACITY', 2, 'NONSCALING', 'ITEMS', ...items]);
  expect(replica.reply.errors).toBe(0);
  source.write(['COPY', 'k', 'copy']);
  expect(replica.context.command?.name).toBe('restore');
  expect({ ...replica.keyspace.digest() }).toEqual({ ...source.keyspace.digest() });
});

test.each([freshSeed()])(
  'replicas that know only the streams of Redis 7.0 have the same entries pending: seed %i',
  (seed) => {
    const random = new Prng(seed);
    const source = new Source();
    source.nowMs = 1_700_000_000_000;
    const next = anyStreamCommands(random);
    const view = (server: Harness): unknown[] =>
      STREAM_KEYS.flatMap((key) => [
        server.run('XRANGE', key, '-', '+'),
        ...['g1', 'g2'].map((group) => server.wire('XPENDING', key, group, '-', '+', 1000).match(/\d+-\d+|NOGROUP/g)),
      ]);
    for (let round = 0; round < COMMANDS / 200; round++) {
      const replica = new Replica(source, false);
      replica.context.old = oldAt(4);
      const wire = replica.wire.bind(replica);
      replica.wire = (...args) => {
        expect(Buffer.from(args[0] as Uint8Array).toString()).not.toMatch(/^X(DELEX|ACKDEL|NACK|CFGSET|IDMP)/);
        return wire(...args);
      };
      while (replica.dump !== undefined) replica.goOn(source, 1);
      for (let i = 0; i < 200; i++) {
        const command = next();
        // Released entries have a consumer on a replica, so they would go with it there.
        if (command[1] !== 'DELCONSUMER') source.write(command);
      }
      source.stream.remove(replica);
      replica.wire = wire;
      expect(view(replica), `after\n${source.last}`).toEqual(view(source));
    }
  },
);
