// Runs random writes of all types between a WATCH and an EXEC, on a live redis-server. A write must end a watch
// here if and only if it aborts the EXEC there. WATCH_COMMANDS=100000 makes it longer.
import { expect } from 'vitest';
import { REDIS_8 } from '../../scripts/newer-servers.mjs';
import { Prng } from '../../src/base/prng.ts';
import { EVERY_SLOT } from '../../src/commands/rules.ts';
import { WatchTable } from '../../src/engine/machine/watch-table.ts';
import { type Situation, WRITES } from '../snapshots/any-command.ts';
import { besideNewer, eachSeed } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { Harness } from './harness.ts';
import { isNotInRedis8 } from './newer-than-redis.ts';

const COMMANDS = Number(process.env['WATCH_COMMANDS'] ?? 3000);
const AT_ONCE = 200;

/** Commands that draw by chance, wait, need no key, or range by name among different scores. */
const LEFT_OUT = /^(acl|z\w*lex\w*|eval|fcall|script|function|cluster|s?publish|spop|pfdebug|b[lrz].*pop|blmove|debug)/;
/** Options that Redis lacks, or whose outcome depends on the server's clock, its hash tables or its rounding. */
const UNSTABLE = /^(BLOCK|BY|BYPOLYGON|STOREDIST|CLAIM|\*)$/;
const RELATIVE_TTL = /^(P?SETEX|H?P?EXPIRE|RESTORE)$/;
const KEY = /^(s|h|z|set|l|x|hll|g)\d$/;

const makes = Object.entries(WRITES).flatMap(([name, make]) =>
  LEFT_OUT.test(name) || isNotInRedis8(name) ? [] : make,
);

/** Returns a write whose deadlines have passed, or do not come while the test runs. */
function anyWrite(at: Situation): string[] {
  for (;;) {
    const args = at.random
      .pick(makes)(at)
      .map((arg) => (arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : String(arg)));
    const [name = ''] = args;
    if (args.some((arg) => UNSTABLE.test(arg))) continue;
    // Frequent flushes would leave little to change.
    if (/^(FLUSH|SWAP)/.test(name) && at.random.chance(0.95)) continue;
    if (/^X(AUTO)?CLAIM$/.test(name)) args[4] = '0';
    return args.map((arg, i) => {
      if (/^[EP]XAT$/.test(args[i - 1] ?? '') && at.random.chance(0.2)) return '1';
      const isTtl = i === 2 && RELATIVE_TTL.test(name) ? Number(arg) > 0 : /^[EP]X$/.test(args[i - 1] ?? '');
      return isTtl ? String(1e9 + at.random.below(1e9)) : arg;
    });
  }
}

besideNewer(REDIS_8, 'writes that abort a WATCH', [], (oracle) => {
  eachSeed([], 1, async (seed) => {
    const at = { random: new Prng(seed), timeMs: 2 * Date.now(), appliedIndex: 1 };
    const ours = new Harness({ dialect: AS_REDIS_8 });
    ours.nowMs = Date.now();
    const table = new WatchTable({ timeMs: ours.nowMs, slots: EVERY_SLOT });
    table.follow(ours.keyspace);
    const differences = new Map<string, string>();
    for (let done = 0; done < COMMANDS; done += AT_ONCE) {
      const rounds = Array.from({ length: AT_ONCE }, () => {
        const write = anyWrite(at);
        return { write, key: at.random.pick([...write.filter((arg) => KEY.test(arg)), write[1] ?? 's0']) };
      });
      const theirs = await oracle().wire(
        rounds.flatMap(({ key, write }) => [['WATCH', key], write, ['MULTI'], ['EXEC']]),
      );
      for (const [i, { key, write }] of rounds.entries()) {
        const watch = table.open();
        watch.add(0, Buffer.from(key, 'latin1'));
        const length = ours.wire('LLEN', key);
        const reply = ours.wire(...write);
        const text = JSON.stringify(`WATCH ${key}; ${write.join(' ').slice(0, 100)} → ${reply.slice(0, 40)}`);
        // A trim of nothing aborts in Redis, although it changes nothing.
        const isExcused = write[0] === 'LTRIM' && watch.state() === 'unchanged' && ours.wire('LLEN', key) === length;
        if ((watch.state() === 'changed') !== (theirs[4 * i + 3] === '*-1\r\n') && !isExcused)
          differences.set(`${write[0]} ${watch.state()}`, text);
        watch.release();
      }
    }
    expect(Object.fromEntries(differences)).toEqual({});
  });
});
