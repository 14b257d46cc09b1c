// DUMP and RESTORE beside a live redis-server: payloads travel both ways and become the same values in the same forms.
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Crc64 } from '../../src/base/crc64.ts';
import { besideBoth } from './beside-redis.ts';
import { OneNode } from './one-node.ts';
import type { Oracle } from './oracle.ts';

type Arg = string | number | Uint8Array;
interface Server {
  wire(commands: ReadonlyArray<readonly Arg[]>): Promise<string[]>;
}

const some = (count: number, make: (i: number) => Arg[]): Arg[] =>
  Array.from({ length: count }, (_, i) => make(i)).flat();

const VALUES: Readonly<Record<string, readonly Arg[]>> = {
  'a small integer': ['SET', 'k', 7],
  'a large integer': ['SET', 'k', '-9223372036854775808'],
  'an empty string': ['SET', 'k', ''],
  bytes: ['SET', 'k', Uint8Array.from({ length: 256 }, (_, i) => i)],
  'a long string': ['SET', 'k', 'abcdefgh'.repeat(100_000)],
  'a packed hash': ['HSET', 'k', 'f', 1, 'g', 'text', '12', '-70000'],
  'a large hash': ['HSET', 'k', ...some(2000, (i) => [`f${i}`, `value ${i}`])],
  'a packed sorted set': ['ZADD', 'k', 1, 'a', '2.5', 'b', 'inf', 'c', '-0', 'd'],
  'a large sorted set': ['ZADD', 'k', ...some(2000, (i) => [i / 7, `m${i}`])],
  'a packed list': ['RPUSH', 'k', 'a', 1, 'a', '300', ''],
  'a long list': ['RPUSH', 'k', ...some(3000, (i) => [`element ${i}`]), 'x'.repeat(20_000)],
  'an intset': ['SADD', 'k', 1, 70000, '-5000000000'],
  'a packed set': ['SADD', 'k', 'a', 1],
  'a stream': ['XADD', 'k', '5-1', 'a', 1, 'b', 'two'],
  'a large set': ['SADD', 'k', ...some(2000, (i) => [`m${i}`])],
};

/** The bytes of a bulk reply. */
const payload = (reply: string): Buffer => Buffer.from(reply.slice(reply.indexOf('\n') + 1, -2), 'latin1');

/** The payload with byte i turned over, and the right CRC. */
function resealed(payload: Buffer, i: number): Buffer {
  const changed = Buffer.from(payload);
  changed[i]! ^= 0xff;
  const crc = new Crc64();
  crc.update(changed, 0, changed.length - 8);
  crc.write(changed, changed.length - 8);
  return changed;
}

besideBoth('DUMP and RESTORE', [], (oracle, dialect) => {
  let redis: Oracle;
  let node: OneNode;
  let holdfast: Server;

  beforeAll(async () => {
    redis = oracle();
    node = await OneNode.startAs(dialect, '--enable-debug-command', 'yes');
    holdfast = node.connect();
  });
  afterAll(() => node.stop());

  async function travels(from: Server, to: Server, make: readonly Arg[]): Promise<void> {
    await from.wire([['FLUSHALL'], make]);
    const [dumped, ...wanted] = await from.wire([
      ['DUMP', 'k'],
      ['DEBUG', 'DIGEST-VALUE', 'k'],
      ['OBJECT', 'ENCODING', 'k'],
    ]);
    const [, restored, ...found] = await to.wire([
      ['FLUSHALL'],
      ['RESTORE', 'k', 0, payload(dumped!)],
      ['DEBUG', 'DIGEST-VALUE', 'k'],
      ['OBJECT', 'ENCODING', 'k'],
    ]);
    expect(restored).toBe('+OK\r\n');
    expect(found).toEqual(wanted);
  }

  test.each(Object.keys(VALUES))('%s travels both ways', async (name) => {
    await travels(holdfast, redis, VALUES[name]!);
    await travels(redis, holdfast, VALUES[name]!);
    await travels(holdfast, holdfast, VALUES[name]!);
  });

  test('options, deadlines and errors', async () => {
    await redis.wire([['SET', 'k', 'value']]);
    const good = payload(await redis.one('DUMP', 'k'));
    const flipped = Buffer.from(good);
    flipped[2]! ^= 1;
    const calls: Arg[][] = [
      ['DUMP', 'nosuch'],
      ['RESTORE', 'k', 0, good],
      ['RESTORE', 'k', 0, good, 'REPLACE'],
      ['RESTORE', 'k', 0, flipped, 'REPLACE'],
      ['RESTORE', 'k', 0, 'x', 'REPLACE'],
      ['RESTORE', 'k', 0, '', 'REPLACE'],
      ['GET', 'k'],
      ['RESTORE', 'a', -1, good],
      ['RESTORE', 'a', 'x', good],
      ['RESTORE', 'a', 0, good, 'nosuch'],
      ['RESTORE', 'a', 0, good, 'IDLETIME'],
      ['RESTORE', 'a', 0, good, 'IDLETIME', -1],
      ['RESTORE', 'a', 0, good, 'FREQ', 256],
      ['RESTORE', 'a', 0, good, 'IDLETIME', 1, 'FREQ', 1],
      ['RESTORE', 'a', 100_000_000, good],
      ['EXISTS', 'a'],
      ['PERSIST', 'a'],
      ['RESTORE', 'a', 1, good, 'ABSTTL', 'REPLACE'],
      ['EXISTS', 'a'],
      ['RESTORE', 'b', 2e12, good, 'ABSTTL'],
      ['PEXPIRETIME', 'b'],
      ['RESTORE', 'c', 0, good, 'IDLETIME', 1000],
    ];
    expect(await holdfast.wire([['FLUSHALL'], ['SET', 'k', 'value'], ...calls])).toEqual(
      await redis.wire([['FLUSHALL'], ['SET', 'k', 'value'], ...calls]),
    );
    // Either server's second may have turned meanwhile.
    for (const server of [holdfast, redis])
      expect((await server.wire([['OBJECT', 'IDLETIME', 'c']]))[0]).toMatch(/^:100\d\r/);
  });

  test('whatever bytes come, a payload is a value or an error, and nothing is left of it', async () => {
    for (const make of Object.values(VALUES)) {
      await redis.wire([['FLUSHALL'], make]);
      const good = payload(await redis.one('DUMP', 'k'));
      if (good.length > 300) continue;
      const replies = await holdfast.wire([
        ['FLUSHALL'],
        ...Array.from({ length: good.length - 10 }, (_, i) => ['RESTORE', 'k', 0, resealed(good, i), 'REPLACE']),
      ]);
      for (const reply of replies) expect(reply).toMatch(/^(\+OK|-ERR (Bad data format|DUMP payload))/);
      expect((await holdfast.wire([['DEL', 'k'], ['DBSIZE']]))[1]).toBe(':0\r\n');
    }
  });
});

test('payloads of Redis 8.8: a consumer that gave an entry of a stream back has it no more, and it can be claimed; arrays are named', async () => {
  const node = await OneNode.start();
  onTestFinished(() => node.stop());
  const bytes = (text: string): Buffer => Buffer.from(text, 'base64');
  const stream = bytes(
    'GwEQAAAAAAAAAAEAAAAAAAAAAS0tAAAAEQACAQABAQGBYQIAAQIBAAEAAYFiAgQBAAEAAQEBAQGBYwKBZAIGAf8CAQIBAQAAAgEBZwECAgIAAAAAAAAAAQAAAAAAAAABAAAAAAAAAAABAAAAAAAAAAEAAAAAAAAAApku1aSiAQAAAQEBY5ku1aSiAQAAmS7VpKIBAAABAAAAAAAAAAEAAAAAAAAAAgEAAAAAAAAAAQAAAAAAAAABQGRAZAAAAA4AZ94vsm+rpSk=',
  );
  const array = bytes('HAIAAgIAAAAAAAAMQAkDBHRhaWwOAKwbHrBdB+gp');
  const [restored, summary, claimed, refused] = await node.connect().wire([
    ['RESTORE', 's', 0, stream],
    ['XPENDING', 's', 'g'],
    ['XAUTOCLAIM', 's', 'g', 'd', 1, 0, 'COUNT', 1, 'JUSTID'],
    ['RESTORE', 'a', 0, array],
  ]);
  expect(restored).toBe('+OK\r\n');
  expect(summary!.split('\r\n').filter((line) => !/^[*$]/.test(line))).toEqual([':2', '1-1', '1-2', 'c', '1', '']);
  expect(claimed).toContain('1-1');
  expect(refused).toBe('-ERR Bad data format: it holds an array, which Holdfast does not have yet\r\n');
});
