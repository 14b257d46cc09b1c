// The tier on real processes and a real disk: nodes that hold several times their `tier-memory`.
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { needs } from '../lib/needs.ts';
import { startCluster, tempDir } from './lib/cluster.ts';
import { doctorSays } from './lib/doctor.ts';
import { runHoldfast, type TestNode } from './lib/node-process.ts';
import { ErrorReply } from './lib/resp.ts';
import { until } from './lib/until.ts';

const MEMORY_BYTES = 16 * MiB;
const ROUND = 500;

function folder(): string {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  return dir;
}

const tiered = (): string[] => ['--tier-dir', folder(), '--tier-memory', String(MEMORY_BYTES)];
const valueOf = (i: number): string => `plain ${i} `.padEnd(4000, '.');
const figure = async (node: TestNode, name: string): Promise<number> =>
  Number((await node.info('tier')).get(`tier_${name}`));

const savedIndex = async (node: TestNode): Promise<unknown> => (await node.info('persistence')).get('snapshot_index');

async function alone(...directives: string[]): Promise<TestNode> {
  return (await startCluster({ nodes: 1, ownStores: true, directives: [...tiered(), ...directives] })).node(0);
}

/** Writes 16 KB for each number. The script spares the log and the network the bytes. */
const FILL = `
  for i = tonumber(ARGV[1]), ARGV[1] + ${ROUND - 1} do
    local head = 'plain ' .. i .. ' '
    local value = head .. string.rep('.', 4000 - #head)
    redis.call('SET', 's' .. i, value)
    redis.call('HSET', 'h' .. i, 'name', i, 'data', value)
    redis.call('JSON.SET', 'j' .. i, '$', '{"text":"' .. value .. '"}')
    redis.call('XADD', 'stream', (i + 1) .. '-0', 'data', value)
  end`;

async function fill(node: TestNode, from: number, to: number): Promise<void> {
  for (let i = from; i < to; i += ROUND) await node.ask('EVAL', FILL, 0, i);
}

async function expectValues(node: TestNode, count: number, step = 7): Promise<void> {
  const numbers = Array.from({ length: Math.floor(count / step) }, (_, i) => i * step);
  const replies = await node.withClient((client) =>
    client.pipeline(
      numbers.flatMap((i) => [
        ['GET', `s${i}`],
        ['HGET', `h${i}`, 'data'],
        ['JSON.GET', `j${i}`, '.text'],
        ['XRANGE', 'stream', i + 1, i + 1],
      ]),
    ),
  );
  const wanted = numbers.flatMap((i) => [
    valueOf(i),
    valueOf(i),
    `"${valueOf(i)}"`,
    [[`${i + 1}-0`, ['data', valueOf(i)]]],
  ]);
  expect(replies.filter((reply, i) => JSON.stringify(reply) !== JSON.stringify(wanted[i])).slice(0, 1)).toEqual([]);
}

async function expectMostlyCold(node: TestNode): Promise<void> {
  expect(await figure(node, 'resident_bytes')).toBeLessThan(1.25 * MEMORY_BYTES);
  expect(await figure(node, 'cold_bytes')).toBeGreaterThan(2 * MEMORY_BYTES);
}

/** Returns a path by which the tier's file, which has no name, can be opened. */
function fileOf(node: TestNode): string {
  const descriptors = `/proc/${node.running.pid}/fd`;
  const paths = fs.readdirSync(descriptors).map((name) => path.join(descriptors, name));
  const large = paths.filter((each) => (fs.statSync(each, { throwIfNoEntry: false })?.size ?? 0) > MiB);
  return large.find((each) => /\/tier-[0-9a-f]+ \(deleted\)$/.test(fs.readlinkSync(each)))!;
}

/** An import of 180 MB can take over a minute beside other tests. */
const COMMAND_MS_MAX = 240_000;

async function succeeds(...args: string[]): Promise<string> {
  const { exit, output } = await runHoldfast(args, COMMAND_MS_MAX);
  expect(exit.code, output).toBe(0);
  return output;
}

test('members with and without a tier agree, also after a restart and after a catch-up by snapshot', async () => {
  const store = folder();
  const keepsNoLog = ['--log-keep-bytes', '0', '--log-keep-bytes-max', '0'];
  const cluster = await startCluster({
    directives: [
      '--election-timeout-ms',
      '3000',
      '--object-store',
      store,
      '--enable-debug-command',
      'yes',
      ...keepsNoLog,
    ],
    nodeDirectives: (place) => (place === 0 ? tiered() : ['--snapshotter', 'no', ...(place === 1 ? tiered() : [])]),
  });
  const [first, second] = [cluster.node(0), cluster.node(1)];
  await cluster.lead(first);
  await fill(first, 0, 3000);
  await second.kill9();
  await fill(first, 3000, 4000);
  // A log of a few bytes is not compacted.
  for (const filler of 'abc') await first.ask('SET', 'missed', filler.repeat(MiB));
  await first.save();
  await first.running.says(/the log was compacted/);
  await second.start().says(/the snapshot is installed/);
  await first.kill9();
  first.start();
  await cluster.waitReady();
  for (const node of [first, second]) {
    await expectMostlyCold(node);
    await expectValues(node, 4000);
  }
  await cluster.sameDigest();
});

test('commands and apply fetch ahead, overwrites read nothing, and only scripts stop the node', async () => {
  const node = await alone();
  await fill(node, 0, 4000);
  const reads = async (): Promise<number[]> => [
    await figure(node, 'fetched_reads'),
    await figure(node, 'blocking_reads'),
  ];
  const readsOf = async (command: (i: number) => (string | number)[], from: number): Promise<number[]> => {
    const before = await reads();
    for (let i = from; i < from + 20; i++) await node.ask(...command(i));
    return (await reads()).map((count, i) => count - before[i]!);
  };
  expect(await readsOf((i) => ['GET', `s${i}`], 0)).toEqual([20, 0]);
  expect(await readsOf((i) => ['HSET', `h${i}`, 'state', 'done'], 0)).toEqual([20, 0]);
  expect(await readsOf((i) => ['JSON.STRAPPEND', `j${i}`, '.text', '"!"'], 0)).toEqual([20, 0]);
  expect(await readsOf((i) => ['XRANGE', 'stream', 1 + 10 * i, '+', 'COUNT', 1], 0)).toEqual([expect.any(Number), 0]);
  expect(await readsOf((i) => ['EVAL', "return redis.call('GET', KEYS[1])", 1, `s${i}`], 20)).toEqual([20, 0]);
  expect(await readsOf(() => ['XADD', 'stream', 'MAXLEN', 4000, '*', 'data', 'v'], 0)).toEqual([expect.any(Number), 0]);
  for (const args of [['EXISTS'], ['TTL'], ['OBJECT', 'ENCODING'], ['MEMORY', 'USAGE'], ['STRLEN'], ['PERSIST']])
    expect(await readsOf((i) => [...args, `s${i}`], 40), args[0]).toEqual([0, 0]);
  expect(await readsOf((i) => ['SET', `s${i}`, 'new'], 40)).toEqual([0, 0]);
  expect(await readsOf((i) => ['JSON.SET', `j${i}`, '$', '{}'], 40)).toEqual([0, 0]);
  expect(await readsOf((i) => ['XDEL', 'stream', 10 * i], 40)).toEqual([20, 0]);
  expect(await readsOf((i) => ['DEL', `s${i}`, `h${i}`, `j${i}`], 60)).toEqual([0, 0]);
  expect(await readsOf((i) => ['EVAL', "return redis.call('GET', ARGV[1])", 0, `s${i}`], 80)).toEqual([0, 20]);
  const [, blocking] = await reads();
  await doctorSays(node.directives, /ok +tier +16.0 MiB of memory, .* of the data are cold/);
  expect((await reads())[1]).toBe(blocking);
});

test.each([
  ['larger than the room for fetched values', 10, 3 * MiB],
  ['that exceed it together', 40, MiB / 2],
])('clients read values %s without stopping the node', async (_, count, bytes) => {
  const node = await alone();
  const keys = Array.from({ length: count }, (_, i) => `large${i}`);
  for (const key of keys) await node.ask('SET', key, key.padEnd(bytes, '.'));
  // A large script makes room only by the keys that it has written.
  const crowd = Array.from({ length: 3000 }, (_, i) => ['SETRANGE', `crowd${i}`, 16_000, '.']);
  await node.withClient((client) => client.pipeline(crowd));
  const [fetched, blocking] = [await figure(node, 'fetched_reads'), await figure(node, 'blocking_reads')];
  const heads = await Promise.all(keys.map((key) => node.ask('GETRANGE', key, 0, key.length - 1)));
  expect(heads).toEqual(keys);
  expect((await figure(node, 'fetched_reads')) - fetched).toBe(count);
  // A read that waits long for its read index may find its copy displaced.
  expect((await figure(node, 'blocking_reads')) - blocking).toBeLessThan(count);
});

const LONG = { tags: ['long'], timeout: 600_000 };

test('a backup is verified, restored and imported with less memory than its data', LONG, async () => {
  const node = await alone();
  await fill(node, 0, 12_000);
  await node.save();
  const from = ['--store', path.join(node.dir, 'objects')];
  const [dir, file] = [path.join(folder(), 'restored'), path.join(folder(), 'dump.rdb')];
  const restore = [
    'restore',
    ...from,
    '--dir',
    dir,
    '--at',
    String(await savedIndex(node)),
    '--nodes',
    '1',
    '--memory',
    '180mb',
  ];
  const refused = await runHoldfast(restore);
  expect([refused.exit.code, refused.output]).toEqual([1, expect.stringContaining('--tier-dir')]);
  await succeeds(...restore, '--tier-dir', folder());
  await succeeds('snapshot', 'verify', ...from, '--memory', '180mb', '--tier-dir', folder());
  await succeeds('snapshot', 'export', ...from, '--out', file);
  await node.kill9();

  const options = { nodes: 1, ownStores: true, directives: tiered(), nodeDir: () => path.join(dir, 'n1') };
  const restored = (await startCluster(options)).node(0);
  await expectMostlyCold(restored);
  await expectValues(restored, 12_000, 31);
  await restored.ask('FLUSHALL');
  await succeeds('import', file, '--to', `127.0.0.1:${restored.port}`, '--tier-dir', folder());
  await expectMostlyCold(restored);
  await expectValues(restored, 12_000, 31);
});

/** Repeats a script until it is refused. */
async function refusalOf(node: TestNode, script: string): Promise<string> {
  return node.withClient(async (client) => {
    for (let round = 0; round < 400; round++) {
      const reply = await client.send('EVAL', `#!lua\n${script}`, 0, round * ROUND);
      if (reply instanceof ErrorReply) return reply.text;
    }
    return 'nothing was refused';
  });
}

/** Fills the node to its ceiling. A large script that would pass it is undone, so small ones take the rest. */
async function fillUp(node: TestNode): Promise<void> {
  const small = `for i = 1, 100 do redis.call('SET', 'rest' .. ARGV[1] .. ':' .. i, string.rep('v', 4000)) end`;
  for (const script of [FILL, small]) expect(await refusalOf(node, script)).toMatch(/^OOM /);
}

test("a full tier refuses writes by its disk's name, serves reads, and takes writes again with more room", async () => {
  const node = await alone('--tier-disk-max', '32mb');
  await until('the ceiling', async () => (await node.info('memory')).get('memory_ceiling_lowest') === String(41 * MiB));
  await fillUp(node);
  await expect(node.ask('SET', 'more', 'v')).rejects.toThrow(/ OOM .* the tier's disk on node n1 .* more disk space/);
  expect(await figure(node, 'full')).toBe(1);
  await until('the warning', () => node.output.includes("the data have reached the ceiling of a tier's disk"));
  expect(await figure(node, 'file_bytes')).toBeLessThanOrEqual(32 * MiB);
  await expectValues(node, 2000);
  await node.ask('CONFIG', 'SET', 'tier-disk-max', '1gb');
  await until('a write', async () => (await node.ask('SET', 'more', 'v')) === 'OK');
  // The ceiling rises at once, but the tier looks for room only at its next tick.
  await until('a tier that is not full', async () => (await figure(node, 'full')) === 0);
});

test('a tier takes nothing of tier-disk-reserve, and grows once that is lowered', async () => {
  const node = await alone('--tier-disk-reserve', '100%');
  expect(await figure(node, 'capacity_bytes')).toBe(0);
  await until('the ceiling', async () => (await node.info('memory')).get('memory_ceiling_lowest') === String(16 * MiB));
  await fillUp(node);
  await expect(node.ask('SET', 'more', 'v')).rejects.toThrow(/ OOM .* the tier's disk on node n1/);
  expect(await figure(node, 'file_bytes')).toBe(0);
  await node.ask('CONFIG', 'SET', 'tier-disk-reserve', '100mb');
  await until('a write', async () => (await node.ask('SET', 'more', 'v')) === 'OK');
  await until('a tier that is not full', async () => (await figure(node, 'full')) === 0);
  await fill(node, 100_000, 102_000);
  expect(await figure(node, 'file_bytes')).toBeGreaterThan(0);
});

test('data that cannot go cold meet the memory ceiling, however much room the disk has', async () => {
  const node = await alone('--memory-limit', '400mb');
  await fill(node, 0, 5000);
  const lists = `for i = 1, 100 do redis.call('RPUSH', 'list' .. ARGV[1], string.rep('v', 4000)) end`;
  expect(await refusalOf(node, lists)).toMatch(/^OOM /);
  await expect(node.ask('SET', 'more', 'v')).rejects.toThrow(/ OOM .* with all that can go to its tier.* more memory/);
  await expectValues(node, 5000);
});

test('damage ends the node each time, and is never taken for a poison record', async (context) => {
  needs(context, 'procfs');
  const node = await alone();
  await fill(node, 0, 4000);
  for (let round = 0; round < 3; round++) {
    const file = fileOf(node);
    expect(fs.readFileSync(file).includes('plain ')).toBe(true);
    fs.writeFileSync(file, Buffer.alloc(fs.statSync(file).size), { flag: 'r+' });
    await expect(node.ask('EVAL', "redis.call('INCR', 'runs'); redis.call('APPEND', 's0', '')", 0)).rejects.toThrow();
    expect((await node.running.exited).code).toBe(1);
    expect(node.running.output).toMatch(/the tier in .* has failed: .* damaged.* No data are lost/);
    node.start();
    await node.waitReady();
    // The script has just warmed this value.
    await fill(node, 4000 + 2000 * round, 6000 + 2000 * round);
  }
  expect(await node.ask('GET', 'runs')).toBe('3');
  await expectValues(node, 10_000, 31);
});

test('under disk-encryption the tier has no plain value, and a killed node leaves no file', async (context) => {
  needs(context, 'procfs');
  const keyFile = path.join(folder(), 'keys');
  fs.writeFileSync(keyFile, `one ${'ab'.repeat(32)}\n`, { mode: 0o600 });
  const node = await alone('--object-store-key-file', keyFile, '--disk-encryption', 'yes');
  await fill(node, 0, 3000);
  await expectValues(node, 3000);
  expect(fs.readFileSync(fileOf(node)).includes('plain ')).toBe(false);
  await node.kill9();
  expect(fs.readdirSync(node.directives[node.directives.indexOf('--tier-dir') + 1]!)).toEqual([]);
});

test.each([
  [['--tier-memory', '1gb'], /tier-memory.* set tier-dir/],
  [['--tier-disk-reserve', '15%'], /tier-disk-reserve.* set tier-dir/],
  [['--tier-disk-reserve', '101%'], /tier-disk-reserve.* 0% to 100%/],
  [['--tier-dir', 'tier'], /tier-memory.* at least 16mb/],
  [['--tier-dir', 'tier', '--tier-memory', '1gb', '--object-store', ''], /tier-dir.* needs an object-store/],
])('%j is refused at the start', async (directives, text) => {
  const { exit, output } = await runHoldfast(['serve', '--dir', folder(), '--bind', '127.0.0.1', ...directives]);
  expect([exit.code, output]).toEqual([1, expect.stringMatching(text)]);
});
