// Values that travel in parts: what arrives, what is seen meanwhile, and what snapshots keep.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Crc64 } from '../../../src/base/crc64.ts';
import { Prng } from '../../../src/base/prng.ts';
import { payloadOf } from '../../../src/commands/dump/payload.ts';
import { PARTS_IDLE_MS } from '../../../src/commands/parts/commands.ts';
import { digestText, type Machine } from '../../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { logStep } from '../../../src/server/links/steps.ts';
import { isPart, keyAt, wholeKeyCommands } from '../../../src/server/replicas/whole-keys.ts';
import { SnapshotRestore } from '../../../src/snapshots/format/machine-snapshot.ts';
import { beginNewCluster } from '../../../src/snapshots/restore/restore.ts';
import { ValueType } from '../../../src/store/keyspace/types.ts';
import { RdbStrings } from '../../../src/store/rdb/strings.ts';
import { ManualNode, type ManualSocket } from '../../server/manual-node.ts';
import { type Arg, WRITES } from '../../snapshots/any-command.ts';
import { contents, load } from '../../snapshots/files.ts';
import { silentReport } from '../../snapshots/log-model.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { Oracle, oracleMissing } from '../oracle.ts';

const TINY_PART_BYTES = 24;

class Node {
  readonly node = ManualNode.leader();
  readonly #client: ManualSocket = this.node.connect();

  get machine(): Machine {
    return this.node.machine;
  }

  run(command: string | readonly Arg[]): string {
    this.#client.sendBytes(commandFrame(typeof command === 'string' ? command.split(' ') : command));
    while (this.node.commitAll().length > 0);
    return this.#client.take();
  }

  /** Applies commands as a standby does, whatever their deadlines. Returns the error. */
  step(commands: ReadonlyArray<readonly Arg[]>): string | undefined {
    let outcome: string | undefined = 'not settled';
    const bytes = Buffer.concat(commands.map(commandFrame));
    logStep(this.node.engine, ['HOLDFAST', 'IMPORTED'], bytes, (error) => (outcome = error));
    this.node.clock.endTurn();
    this.node.commitAll();
    return outcome;
  }

  commandsOf(key: string): Array<readonly Arg[]> {
    const { keyspace } = this.machine;
    const h = keyspace.database(0).find(Buffer.from(key, 'latin1'), 0, key.length);
    const to = { kind: 'holdfast', id: 'id', partBytes: TINY_PART_BYTES } as const;
    return [...wholeKeyCommands(keyspace, keyAt(keyspace, h), to)];
  }
}

const STREAM = [
  ...Array.from({ length: 9 }, (_, i) => `XADD x ${i + 1}-1 f${i % 2} value${i}`),
  'XADD x IDMP p1 a * f v',
  'XADD x IDMP p1 b * f v',
  'XADD x IDMP p2 a * f v',
  'XADD x IDMP p2 a * f v',
  'XDEL x 8-1',
  'XGROUP CREATE x g 0 ENTRIESREAD 0',
  'XGROUP CREATE x idle $',
  'XGROUP CREATECONSUMER x g never',
  'XREADGROUP GROUP g c1 COUNT 3 STREAMS x >',
  'XREADGROUP GROUP g c2 COUNT 3 STREAMS x >',
  'XCLAIM x g c2 0 1-1 RETRYCOUNT 7',
  'XNACK x g FAIL IDS 1 5-1',
  'XNACK x g FATAL IDS 1 2-1',
];
const MANY_ARGS = Array.from({ length: 150 }, (_, i) => `word${i}`).join(' ');
/** Commands that make a value of each type, and reads that show all of it. */
const SAMPLES: Readonly<
  Record<keyof typeof ValueType | 'suggestions', readonly [string, readonly string[], readonly string[]]>
> = {
  string: ['s', [`MEMCACHED STORE s ${'ab'.repeat(200)} F7 T100`], ['GET s']],
  list: ['l', [`RPUSH l ${MANY_ARGS}`], ['LRANGE l 0 -1']],
  set: ['e', [`SADD e ${MANY_ARGS}`], ['SMEMBERS e']],
  zset: ['z', ['ZADD z 0.1 a -inf b 1e300 c 3 d 0.30000000000000004 e'], ['ZRANGE z 0 -1 WITHSCORES']],
  hash: [
    'h',
    [`HSET h ${MANY_ARGS}`, 'HEXPIRE h 90 FIELDS 2 word0 word8', 'HEXPIRE h 70 FIELDS 1 word4'],
    ['HGETALL h'],
  ],
  stream: ['x', ['CONFIG SET stream-node-max-entries 3', ...STREAM], ['XINFO STREAM x FULL']],
  suggestions: [
    'd',
    [
      ...MANY_ARGS.split(' ').map((arg, i) => `FT.SUGADD d ${arg} ${i}.1 PAYLOAD p${i}`),
      'FT.SUGADD d Zero 1',
      'FT.SUGADD d Zero -1 INCR',
      'FT.SUGADD d top inf',
    ],
    ['DUMP d'],
  ],
  bloom: ['b', ['BF.RESERVE b 0.01 20', `BF.MADD b ${MANY_ARGS}`], ['BF.INFO b', 'BF.EXISTS b word7']],
};

function sampled(type: keyof typeof ValueType): { source: Node; key: string; reads: readonly string[] } {
  const [key, writes, reads] = SAMPLES[type];
  const source = new Node();
  for (const write of [...writes, `EXPIRE ${key} 500`]) expect(source.run(write), write).not.toMatch(/^-/);
  return { source, key, reads: [...reads, `PEXPIRETIME ${key}`, `DUMP ${key}`] };
}

const TYPES = Object.keys(SAMPLES) as Array<keyof typeof ValueType>;

test.each(TYPES)('a %s stays hidden until it is installed, and then answers every read alike', (type) => {
  const { source, key, reads } = sampled(type);
  const target = new Node();
  target.run(['SET', key, 'old']);
  target.run('CONFIG SET notify-keyspace-events KEAn');
  const subscriber = target.node.connect();
  subscriber.send('PSUBSCRIBE *');
  subscriber.take();
  const visible = contents(target.machine.keyspace);
  const commands = source.commandsOf(key);
  expect(commands.filter(isPart).length).toBeGreaterThan(2);
  for (const args of commands.filter(isPart)) {
    expect(target.run(args)).toBe('+OK\r\n');
    expect(target.run('KEYS *') + target.run(['GET', key]) + subscriber.take()).toBe(
      `*1\r\n$1\r\n${key}\r\n$3\r\nold\r\n`,
    );
    // Loading compares the digests.
    const snapshot = snapshotOf(target.machine);
    expect(restored(snapshot).keyspace.hidden.parts.size).toBe(1);
    expect(contents(load(snapshot.rdb, {}).keyspace)).toEqual(visible);
  }
  for (const args of commands.filter((args) => !isPart(args))) expect(target.run(args)).toBe('+OK\r\n');
  for (const read of reads) expect(target.run(read), read).toBe(source.run(read));
  expect(target.machine.keyspace.hidden.isEmpty).toBe(true);
  expect(target.machine.keyspace.digestSlow()).toEqual(target.machine.keyspace.digest());
});

test('the values of random writes arrive as they are', () => {
  const seed = Number(process.env['SEED'] ?? 1);
  const random = new Prng(seed);
  const [source, target] = [new Node(), new Node()];
  const makes = Object.entries(WRITES).filter(([name]) => !/^(holdfast|acl|b[lrz].*(pop|move)|flush|swap)/.test(name));
  for (let i = 0; i < 1000; i++) {
    const { timeMs, appliedIndex } = source.machine;
    const args = random.pick(makes)[1]({ random, timeMs, appliedIndex });
    if (!args.includes('BLOCK')) source.run(args);
  }
  const [ours, theirs] = [source.machine.keyspace, target.machine.keyspace];
  const db = ours.database(0);
  expect(db.size).toBeGreaterThan(10);
  for (let position = 0; position < db.size; position++) {
    const h = db.at(position);
    const key = ours.keyText(h);
    expect(target.step(source.commandsOf(key)), `seed ${seed}, ${key}`).toBeUndefined();
    const copy = theirs.database(0).find(Buffer.from(key, 'latin1'), 0, key.length);
    expect(theirs.expiryMs(copy), `seed ${seed}, ${key}`).toBe(ours.expiryMs(h));
    if (ours.type(h) === ValueType.stream || ours.type(h) === ValueType.bloom)
      expect(payloadOf(theirs, copy), `seed ${seed}, ${key}`).toEqual(payloadOf(ours, h));
    else expect(elementsOf(target, key), `seed ${seed}, ${key}`).toEqual(elementsOf(source, key));
  }
});

function elementsOf({ machine: { keyspace } }: Node, key: string): string[] {
  const h = keyspace.database(0).find(Buffer.from(key, 'latin1'), 0, key.length);
  const elements = keyspace.values(keyspace.type(h)).elements(h);
  return Array.from(elements, ({ bytes, start, end }) =>
    Buffer.from(bytes.subarray(start, end)).toString('hex'),
  ).sort();
}

test('a value is not installed if a part is missing, repeated or refused', () => {
  const node = new Node();
  const replies = [
    'HOLDFAST PART k id 0 RPUSH a',
    'HOLDFAST PART k id 2 RPUSH c',
    'HOLDFAST INSTALL k id 3 -1',
    'HOLDFAST PART k id 1 RPUSH b',
    'HOLDFAST PART k id 0 RPUSH a',
    'HOLDFAST PART k id 1 RPUSH b',
    'HOLDFAST PART k id 1 RPUSH b',
    'HOLDFAST PART k id 2 SADD c',
    'HOLDFAST INSTALL k id 3 -1',
    'HOLDFAST PART k id 0 FLUSHALL ASYNC',
    'EXISTS k',
  ].map((command) => node.run(command).slice(0, 18));
  const missing = '-ERR earlier parts';
  expect(replies).toEqual([
    ...['+OK\r\n', missing, missing, missing, '+OK\r\n', '+OK\r\n', missing, '-WRONGTYPE Operati', missing],
    ...['-ERR this part doe', ':0\r\n'],
  ]);
  expect(node.machine.keyspace.hidden.isEmpty).toBe(true);
});

test.each(TYPES)('damaged parts of a %s leave a state that a snapshot can hold', (type) => {
  const seed = Number(process.env['SEED'] ?? 1);
  const random = new Prng(seed);
  const { source, key } = sampled(type);
  const commands = source.commandsOf(key).filter(isPart).slice(0, 24);
  const target = new Node();
  const damaged = (args: readonly Arg[]): Arg[] => {
    const at = random.between(6, args.length - 1);
    const arg = Buffer.from(typeof args[at] === 'object' ? args[at] : String(args[at]));
    if (arg.length > 0) arg[random.below(arg.length)]! ^= 1 << random.below(8);
    return args.toSpliced(at, 1, ...random.pick([[arg], [arg], [], [''], [-1], [arg, arg]]));
  };
  for (let round = 0; round < 12; round++) {
    const last = random.below(commands.length);
    commands.slice(0, last + 1).forEach((args, i) => target.run(i === last ? damaged(args) : args));
    expect(target.node.threw, `seed ${seed}`).toEqual([]);
    const copy = restored(snapshotOf(target.machine));
    expect(digestText(copy.keyspace.digestSlow()), `seed ${seed}`).toBe(digestText(target.machine.keyspace.digest()));
  }
});

const FAR = Number.MAX_SAFE_INTEGER;

test.each([
  ['a field', ['HOLDFAST PART h id 0 HSET f v', `HOLDFAST PART h id 1 DEADLINES f ${FAR}`]],
  ['a key', ['HOLDFAST PART h id 0 HSET f v', `HOLDFAST INSTALL h id 1 ${FAR}`]],
  ['a consumer that was seen', [`HOLDFAST EFFECT CONSUMER x g c ${FAR} 1`]],
  ['a consumer that was active', [`HOLDFAST EFFECT CONSUMER x g c 1 ${FAR}`]],
])('the latest time for %s leaves a state that a snapshot can hold', (_what, commands) => {
  const node = new Node();
  for (const command of ['XADD x 1-1 f v', 'XGROUP CREATE x g 0', ...commands]) node.run(command);
  expect(node.node.threw).toEqual([]);
  expect(restored(snapshotOf(node.machine)).digest()).toEqual(node.machine.digest());
});

test("the latest time for an imported XCLAIM leaves the entry's count of deliveries alone", () => {
  const node = new Node();
  const claim = `XCLAIM x g c 0 1-1 FORCE RETRYCOUNT 3 TIME ${FAR}`;
  for (const command of ['XADD x 1-1 f v', 'XGROUP CREATE x g 0', 'MULTI', 'HOLDFAST IMPORTED', claim, 'EXEC'])
    node.run(command);
  expect(node.run('XPENDING x g - + 1')).toMatch(/:3\r\n$/);
});

test.each(['INSTALL mine move 1 -1', 'PART mine move 0 RPUSH x', 'PART mine move 1 RPUSH x'])(
  "a client cannot touch another cluster's parts by %s",
  (command) => {
    const node = new Node();
    expect(node.step([['HOLDFAST', 'PART', 'secret', 'move', 0, 'RPUSH', 'a']])).toBeUndefined();
    expect(node.run(`HOLDFAST ${command}`)).toMatch(/^-ERR another cluster /);
    expect(node.step([['HOLDFAST', 'INSTALL', 'secret', 'move', 1, -1]])).toBeUndefined();
    expect(node.run('EXISTS mine') + node.run('LRANGE secret 0 -1')).toBe(':0\r\n*1\r\n$1\r\na\r\n');
  },
);

/** Returns a node with one key, and a hidden string that takes several fields of a snapshot. */
function withHiddenString(): Node {
  const node = new Node();
  node.run('SET seen 1');
  expect(node.run(['HOLDFAST', 'PART', 'k', 'id', 0, 'APPEND', 'x'.repeat(700_000)])).toBe('+OK\r\n');
  return node;
}

test('a node that sums a snapshot in another thread gets the hidden data too', () => {
  const { machine } = withHiddenString();
  const { rdb, sidecar } = snapshotOf(machine);
  const restore = new SnapshotRestore(DEFINITION, silentReport, () => 0, sidecar, { isSummedElsewhere: true });
  const [strings, crc] = [new RdbStrings(), new Crc64()];
  restore.feed(rdb);
  strings.feed(rdb);
  crc.update(rdb, 0, rdb.length - 8);
  expect(restore.end({ crc64: crc.text(), strings: strings.sums() }).digest()).toEqual(machine.digest());
});

test.skipIf(oracleMissing)('redis-server loads a snapshot with hidden data, and finds only the keys', async () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-parts-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true, force: true }));
  fs.writeFileSync(path.join(dir, 'data.rdb'), snapshotOf(withHiddenString().machine).rdb);
  const redis = await Oracle.start('--dir', dir, '--dbfilename', 'data.rdb');
  onTestFinished(() => redis.stop());
  expect(await redis.one('INFO', 'keyspace')).toMatch(/Keyspace\s+db0:keys=1,\S+\s+$/);
});

test('the parts of a client that has gone are deleted, in an idle cluster and by a restore', () => {
  const node = new Node();
  node.run('HOLDFAST PART k id 0 RPUSH a');
  const copy = restored(snapshotOf(node.machine));
  beginNewCluster(copy);
  expect(copy.keyspace.hidden.isEmpty).toBe(true);
  const pass = (ms: number): void => {
    for (let left = ms; left > 0; left -= 10_000) {
      node.node.clock.pass(10_000);
      node.node.commitAll();
    }
  };
  pass(PARTS_IDLE_MS - 20_000);
  expect(node.machine.keyspace.hidden.isEmpty).toBe(false);
  pass(120_000);
  expect(node.machine.keyspace.hidden.isEmpty).toBe(true);
});
