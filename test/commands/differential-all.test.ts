// One random stream of the commands of all types, on few keys that change their type now and then, to this node and a
// live redis-server: the same replies, and the same data by DEBUG DIGEST. COMMANDS=2000000 makes it longer.
// Tier: quick
import { expect } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { DatasetDigest } from '../../src/commands/server/debug-digest.ts';
import { READS, WRITES, type Make, type Situation, type Arg } from '../snapshots/any-command.ts';
import { besideBoth, eachSeed, expectSame } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { isNotInRedis, usesLaterOption } from './newer-than-redis.ts';
import { parseReply, type ReplyValue } from './recorded-reply.ts';

/** Seeds that failed once. */
const REGRESSIONS: readonly number[] = [];
const COMMANDS = Number(process.env['COMMANDS'] ?? 100_000);
const AT_ONCE = 500;

/**
 * What one of the two draws by chance, has by its clock, or does not have; ranges by name, which mean nothing where
 * scores differ. These have tests of their own.
 */
const LEFT_OUT =
  /^(acl|z\w*lex\w*|eval|evalsha|fcall|script|function|holdfast|cluster|publish|spublish|memory|touch|restore|dump|spop|srandmember|hrandfield|zrandmember|randomkey|scan|sscan|hscan|zscan|xinfo|xautoclaim|pfdebug|b[lrz].*pop.*|blmove|flush.*|swapdb|object\|(freq|idletime|refcount))/;
/** Their order is that of a hash table; SORT_RO there compares up to the first zero byte. */
const UNORDERED = new Set(['SORT_RO', 'SMEMBERS', 'SUNION', 'SINTER', 'SDIFF', 'HGETALL', 'HKEYS', 'HVALS', 'KEYS']);
const TIMES = new Set(['TTL', 'PTTL', 'EXPIRETIME', 'PEXPIRETIME']);
const EXPIRING = new Set(['SETEX', 'PSETEX', 'EXPIRE', 'PEXPIRE', 'EXPIREAT', 'PEXPIREAT']);

const makes: readonly Make[] = Object.entries({ ...WRITES, ...READS })
  .filter(([name]) => !LEFT_OUT.test(name) && !isNotInRedis(name))
  .map(([, make]) => make);

/**
 * As it is made, but that no key's time comes while the test runs, and no distance is stored: its last digit may
 * differ.
 */
function anyCommand(at: Situation): (string | number)[] {
  for (;;) {
    const args = at.random
      .pick(makes)(at)
      .map((arg: Arg) => (arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : arg));
    const name = String(args[0]);
    if (
      args.some((arg) => typeof arg === 'string' && /^(EX|PX|EXAT|PXAT|BLOCK|BY|STOREDIST|\*)$/.test(arg)) ||
      usesLaterOption(args) ||
      (name === 'XPENDING' && args.length > 3)
    )
      continue;
    if (EXPIRING.has(name) && Number(args[2]) >= 0)
      args[2] = (name.endsWith('AT') ? at.timeMs * 2 : 1e9) + at.random.below(1e9);
    // Of one key redis-server notes the count in the value, though it is a read.
    if (name === 'PFCOUNT') args.push('hll0', 'hll1');
    // Whether a zero keeps its sign depends on the encoding; see normalise.
    return args.map((arg) => (arg === '-0' ? '0' : arg));
  }
}

const sorted = (reply: ReplyValue): ReplyValue =>
  Array.isArray(reply) ? reply.map((one) => JSON.stringify(one)).sort() : reply;

function normalise([name, sub]: readonly (string | number)[], wire: string, isRedis8: boolean): string {
  if (UNORDERED.has(String(name))) return JSON.stringify(sorted(parseReply(wire)));
  // In redis-server INCRBYFLOAT leaves a number as text, SETBIT makes a string raw where it changes nothing, and SORT
  // turns the sorted set that it reads into a skiplist.
  // In Redis 8 a list's encoding depends on what it once held; encodings.test.ts compares it.
  if (sub === 'ENCODING')
    return (isRedis8 ? wire.replace('$9\r\nquicklist', '$8\r\nlistpack') : wire)
      .replace(/\$\d\r\n(int|embstr|raw)/, 'a string')
      .replace(/\$8\r\n(listpack|skiplist)/, 'listpack or skiplist');
  // From Redis 7.2 on a read that gets nothing creates its consumer too; differential-streams.test.ts compares this.
  if (sub === 'CREATECONSUMER') return wire.replace(/^:[01]/, 'exists');
  // The clocks of the two differ.
  return TIMES.has(String(name)) && /^:\d{4}/.test(wire) ? 'a time' : wire;
}

besideBoth('commands of all types', [], (oracle, dialect) => {
  const isRedis8 = dialect === AS_REDIS_8;
  eachSeed(
    REGRESSIONS,
    1,
    async (seed) => {
      await oracle().one('FLUSHALL');
      const random = new Prng(seed);
      const ours = new Harness({ dialect });
      ours.nowMs = Date.now();
      for (let done = 0; done < (isRedis8 ? COMMANDS : COMMANDS / 4); done += AT_ONCE) {
        const commands = Array.from({ length: AT_ONCE }, () =>
          anyCommand({ random, timeMs: ours.nowMs, appliedIndex: 1 }),
        );
        const theirs = await oracle().wire(commands);
        commands.forEach((command, i) =>
          expectSame(
            normalise(command, ours.wire(...command), isRedis8),
            normalise(command, theirs[i]!, isRedis8),
            seed,
            commands,
            i,
          ),
        );
      }
      expect(new DatasetDigest(ours.keyspace, ours.context).all(), `seed ${seed}: the same data`).toBe(
        parseReply(await oracle().one('DEBUG', 'DIGEST')),
      );
    },
    240_000 + COMMANDS,
  );
});
