// Random writes of the whole command table, and values of any size for them to work on.
import type { Prng } from '../../../src/base/prng.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { RARE, type Arg, WRITES } from '../../snapshots/any-command.ts';

/** Writes that would change who is whose standby, who has which slots, or who may write. */
const OF_OPERATORS = /^(holdfast|acl|debug)/;
export const DATA_WRITES = Object.keys(WRITES).filter((name) => !OF_OPERATORS.test(name));

export const writeOf = (name: string, random: Prng, { timeMs, appliedIndex }: Machine): Arg[] =>
  WRITES[name]!({ random, timeMs, appliedIndex });

/** Picks a write. Those whose names match `favoured` come more often, so that their states get deep. */
export function anyWrite(random: Prng, machine: Machine, favoured: RegExp): Arg[] {
  const names = random.chance(0.6) ? DATA_WRITES.filter((name) => favoured.test(name)) : DATA_WRITES;
  const name = random.pick(names);
  return RARE.has(name) && !random.chance(0.1) ? anyWrite(random, machine, favoured) : writeOf(name, random, machine);
}

const times = (count: number, make: (i: number) => Arg[]): Arg[] =>
  Array.from({ length: count }, (_, i) => make(i)).flat();

/**
 * Returns commands that make a key of any-command.ts a value of about this many elements. It has the elements that the
 * random writes name, and the others lie where they do not reach.
 */
export function valueOf(key: string, size: number, nowMs: number): Arg[][] {
  const fill = ((): Arg[][] => {
    switch (/^[a-z]+/.exec(key)?.[0]) {
      case 's':
        return [['MEMCACHED', 'STORE', key, 'v'.repeat(10 * size), 'F3']];
      case 'h':
        return [
          ['HSET', key, ...times(size, (i) => [`f${i}`, i])],
          ['HPEXPIREAT', key, nowMs + 1e9, 'FIELDS', size / 2, ...times(size / 2, (i) => [`f${2 * i}`])],
        ];
      case 'z':
        return [['ZADD', key, ...times(size, (i) => [i, `m${i}`])]];
      case 'set':
        return [['SADD', key, ...times(size, (i) => [i % 2 === 0 ? i / 2 : `e${i >> 1}`])]];
      case 'l':
        return [['RPUSH', key, ...times(size, (i) => [i % 2 === 0 ? i / 2 : `e${i >> 1}`])]];
      case 'x':
        return [
          ['EVAL', "for i = 1, ARGV[1] + 0 do redis.call('XADD', KEYS[1], i .. '-0', 'f', i) end", 1, key, size],
          ['XGROUP', 'CREATE', key, 'g1', 0],
          ['XGROUP', 'CREATE', key, 'g2', '$'],
          ['XREADGROUP', 'GROUP', 'g1', 'alice', 'COUNT', 20, 'STREAMS', key, '>'],
        ];
      case 'bf':
        return [['BF.RESERVE', key, '0.01', 10 * size]];
      case 'sug':
        return [
          ['EVAL', "for i = 1, ARGV[1] + 0 do redis.call('FT.SUGADD', KEYS[1], 'm' .. i - 1, i) end", 1, key, size],
        ];
      case 'j':
        return [
          ['JSON.SET', key, '$', `{"n":1,"s":"x","t":true,"list":[1,2,3],"o":{},"rest":"${'v'.repeat(10 * size)}"}`],
        ];
      default:
        return [];
    }
  })();
  return [['DEL', key], ...fill];
}

export const KEY_PREFIXES = ['s', 'h', 'z', 'set', 'l', 'x', 'bf', 'j', 'sug'];
