// Trims of streams with tiny blocks. A block whose entries are all deleted may stay, XINFO STREAM counts it, and later
// trims by `~` depend on it. So a standby must keep and drop the same blocks as its primary. Where its blocks differ
// anyway, it must still keep the same entries. XSETID can move the last id back below deleted entries.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { payloadOf } from '../../../src/commands/dump/payload.ts';
import { parseReplies, plain } from '../../../src/resp/reply-parser.ts';
import { besideBoth } from '../../commands/beside-redis.ts';
import { parseReply } from '../../commands/recorded-reply.ts';
import { type Region, Regions } from '../../features/standby/regions.ts';
import { ONLY_TIER } from '../../lib/tiers.ts';

/** CI takes a sample. */
const STREAMS = ONLY_TIER === 'ci' ? 100 : 600;
const ROUNDS = 4;

/** Makes the commands that add to a stream, delete and acknowledge some of its entries, and trim it. */
function* roundOf(random: Prng, stream: { key: string; last: number }, movesBack: boolean): Generator<string[]> {
  const { key } = stream;
  const recent = () => Array.from({ length: Math.min(stream.last, 12) }, (_, i) => `${stream.last - i}-0`);
  const add = (...options: string[]) => ['XADD', key, ...options, `${++stream.last}-0`, 'f', 'v'];
  for (let left = 1 + random.below(8); left > 0; left--) {
    yield add();
    if (!movesBack || !random.chance(0.2)) continue;
    const ahead = `${stream.last + 1 + random.below(6)}-0`;
    yield* [
      ['XADD', key, ahead, 'f', 'v'],
      ['XDEL', key, ahead],
      ['XSETID', key, ahead, 'MAXDELETEDID', '0-1'],
      ['XSETID', key, `${stream.last}-0`],
    ];
  }
  const share = random.pick([0, 0.3, 0.7]);
  yield ['XDEL', key, '0-1', ...recent().filter(() => random.chance(share))];
  yield ['XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', key, '>'];
  yield ['XACK', key, 'g', '0-1', ...recent().filter(() => random.chance(0.7))];
  const sign = random.pick(['~', '=']);
  const trim = [
    ...(random.chance(0.5) ? ['MINID', sign, random.pick(recent())] : ['MAXLEN', sign, String(random.below(6))]),
    ...(sign === '~' && random.chance(0.5) ? ['LIMIT', String(random.below(6))] : []),
    random.pick(['KEEPREF', 'DELREF', 'ACKED']),
  ];
  yield random.chance(0.3) ? add(...trim) : ['XTRIM', key, ...trim];
}

const BLOCKS = ['XINFO', 'STREAM', 'KEY', 'FULL', 'COUNT', '0'];
const ENTRIES = ['XRANGE', 'KEY', '-', '+'];

test.each([
  { same: 'blocks', sizes: [3, 3], movesBack: false, read: BLOCKS },
  { same: 'blocks', sizes: [3, 3], movesBack: true, read: BLOCKS },
  { same: 'entries', sizes: [3, 100], movesBack: false, read: ENTRIES },
  { same: 'entries', sizes: [100, 2], movesBack: false, read: ENTRIES },
  { same: 'entries', sizes: [100, 1], movesBack: true, read: ENTRIES },
  { same: 'entries', sizes: [1, 100], movesBack: true, read: ENTRIES },
  { same: 'entries', sizes: [3, 4], movesBack: true, read: ENTRIES },
])(
  'a standby has the $same of its primary after every trim: blocks of $sizes, XSETID $movesBack',
  async ({ sizes, movesBack, read }) => {
    const regions = new Regions();
    const [primary, standby] = ['a', 'b'].map((name) => regions.add(name, '--stream-node-max-entries', `${sizes[0]}`));
    await regions.becomeStandby(standby!, primary!);
    standby!.node.machine.settings['stream-node-max-entries'] = sizes[1]!;
    const random = new Prng(1);
    const streams = Array.from({ length: STREAMS }, (_, i) => ({ key: `x${i}`, last: 0, sent: [] as string[] }));
    for (const { key } of streams) primary!.ask(['XGROUP', 'CREATE', key, 'g', '0', 'MKSTREAM']);
    for (let round = 0; round < ROUNDS; round++) {
      for (const stream of streams) {
        for (const command of roundOf(random, stream, movesBack)) {
          stream.sent.push(command.join(' '));
          const reply = String(primary!.ask(command));
          if (/ERR|NOGROUP/.test(reply)) expect.fail(`${reply}, after:\n${stream.sent.join('\n')}`);
        }
      }
      await regions.caughtUp(standby!, primary!);
      for (const { key, sent } of streams) {
        const args = read.map((arg) => (arg === 'KEY' ? key : arg));
        expect(standby!.ask(args), sent.join('\n')).toEqual(primary!.ask(args));
      }
    }
    const { keyspace } = primary!.node.machine;
    expect(keyspace.digest()).toEqual(keyspace.digestSlow());
    expect(primary!.node.server.effects.effects!.unstated).toBe(0);
    expect(standby!.state.role).toMatchObject({ copies: 1 });
  },
);

/** Returns the commands that a replica gets: a copy of the keys, and then the writes. */
function replicate({ node }: Region, keys: string[], write: () => unknown): (string | Uint8Array)[][] {
  const { keyspace } = node.machine;
  const copy = keys.map((key) => {
    const h = keyspace.database(0).find(Buffer.from(key), 0, key.length);
    return ['RESTORE', key, '0', payloadOf(keyspace, h, 'plain')];
  });
  const frames: Buffer[] = [];
  const onFrame = (frame: Uint8Array) => frames.push(Buffer.from(frame));
  node.server.replicas.stream.add({ dump: undefined, takes: () => true, onFrame }, keyspace);
  write();
  return [...copy, ...parseReplies(Buffer.concat(frames)).map((command) => plain(command) as string[])];
}

besideBoth('a replica that joins late', ['--stream-node-max-entries', '2'], (redis) => {
  test('takes every trim and XSETID, and has the entries of its primary', async () => {
    const primary = new Regions().add('a', '--stream-node-max-entries', '3');
    const random = new Prng(2);
    const streams = Array.from({ length: STREAMS / 2 }, (_, i) => ({ key: `x${i}`, last: 0 }));
    const round = (): void => {
      for (const stream of streams) {
        for (const command of roundOf(random, stream, true)) primary.ask(command);
        // Moves back below the entries that a trim by ACKED has taken from the end.
        const [top] = primary.ask(['XREVRANGE', stream.key, '+', '-', 'COUNT', 1]) as [string][];
        const last = parseInt(top?.[0] ?? '0');
        if (primary.ask(['XSETID', stream.key, last]) === 'OK') stream.last = last;
      }
    };
    for (const { key } of streams) primary.ask(['XGROUP', 'CREATE', key, 'g', '0', 'MKSTREAM']);
    round();
    const keys = streams.map(({ key }) => key);
    const sent = replicate(primary, keys, () => {
      for (let left = ROUNDS; left > 0; left--) round();
    });
    expect((await redis().wire(sent)).filter((reply) => /^-[A-Z]/m.test(reply))).toEqual([]);
    const reads = streams.map(({ key }) => ['XRANGE', key, '-', '+']);
    expect((await redis().wire(reads)).map(parseReply)).toEqual(reads.map((read) => primary.ask(read)));
  });

  test('takes an XSETID below a deleted id from an import', async () => {
    const primary = new Regions().add('a');
    const imported = (line: string): void => {
      for (const each of ['MULTI', 'HOLDFAST IMPORTED', line, 'EXEC']) primary.ask(each);
    };
    for (const line of ['XADD old 1 f v', 'XADD old 9 f v', 'XDEL old 9']) primary.ask(line);
    imported('XSETID old 1');
    const sent = replicate(primary, ['old'], () => imported('XSETID old 3'));
    await redis().wire(sent);
    expect(await redis().one('XINFO', 'STREAM', 'old')).toContain('last-generated-id\r\n$3\r\n3-0');
  });
});
