// Calls that add, change or remove a stretch of neighbours somewhere in a large value of odd-calls.ts. They make single
// nodes, pages and blocks split and merge, and leave the rest of the value untouched: a call that keeps every block
// would hide a forgotten `Memory.keep`. The rare cases at the end are what random calls seldom reach.
import { DIGEST_CHUNK_BYTES } from '../../../../src/store/keyspace/digest.ts';
import { valueOf } from '../../../server/effects/values.ts';
import type { Arg } from '../../../snapshots/any-command.ts';
import type { Target } from '../../../snapshots/histories/odd-calls.ts';
import type { Call } from './actions.ts';

const length = ({ random }: Target): number => random.pick([1, 1, 2, 5, 15, 40, 150]);
const place = ({ random, limit }: Target): number => random.below(limit === undefined ? random.pick([700, 3000]) : 9);

function stretch(at: Target, make: (n: number) => Arg[]): Arg[] {
  const from = place(at);
  return Array.from({ length: length(at) }, (_, i) => make(from + i)).flat();
}

function counted(at: Target, word: string, make: (n: number) => Arg): Arg[] {
  const all = stretch(at, (n) => [make(n)]);
  return [word, all.length, ...all];
}

function range(at: Target): number[] {
  const from = place(at);
  return [from, from + length(at) * at.random.pick([1, 1, 8])];
}

const fields = (at: Target): Arg[] => counted(at, 'FIELDS', (n) => `f${n}`);
const ids = (at: Target): Arg[] => stretch(at, (n) => [`${n}-0`]);
const element = (at: Target): Arg => at.random.pick([place(at), `e${place(at)}`]);
const text = ({ random }: Target): string => 't'.repeat(random.pick([1, 3, 20, 70, 5000, 9000]));
const consumer = ({ random }: Target): string => random.pick(['alice', 'bob']);
const end = ({ random }: Target): number => random.pick([-1, 1]);
const offset = ({ random }: Target): number => random.below(random.pick([50, 300, 5000, 70_000]));

/** Makers by the prefix of their family. */
export const STRETCHES: Readonly<Record<string, ReadonlyArray<(at: Target) => Arg[]>>> = {
  z: [
    (at) => ['ZREMRANGEBYRANK', at.key, ...range(at)],
    (at) => [at.random.pick(['ZPOPMIN', 'ZPOPMAX']), at.key, length(at)],
    (at) => ['ZREM', at.key, ...stretch(at, (n) => [`m${n}`])],
    (at) => ['ZADD', at.key, ...stretch(at, (n) => [n, `m${n}+`])],
    (at) => ['ZADD', at.key, ...stretch(at, (n) => [at.random.pick([0, 1, '-inf', 'inf']), `n${n}`])],
    (at) => ['ZINCRBY', at.key, at.random.pick(['0.001', '1', '1000']), `m${place(at)}`],
  ],
  h: [
    (at) => ['HSET', at.key, ...stretch(at, (n) => [`f${n}`, at.random.pick([n + 1, 'a longer value than before'])])],
    (at) => ['HSET', at.key, ...stretch(at, (n) => [`g${n}`, n])],
    (at) => ['HDEL', at.key, ...stretch(at, (n) => [`f${n}`])],
    (at) => ['HPEXPIRE', at.key, at.random.pick([100, 1e6]) + place(at), ...fields(at)],
    (at) => ['HPERSIST', at.key, ...fields(at)],
  ],
  set: [
    (at) => ['SADD', at.key, ...stretch(at, (n) => [`new${n}`])],
    (at) => ['SREM', at.key, ...stretch(at, (n) => [n, `e${n}`])],
    (at) => ['SPOP', at.key, length(at) * at.random.pick([1, 4])],
  ],
  l: [
    (at) => [at.random.pick(['LPUSH', 'RPUSH']), at.key, ...stretch(at, (n) => [n])],
    (at) => [at.random.pick(['LPOP', 'RPOP']), at.key, length(at)],
    (at) => ['LTRIM', at.key, at.random.pick([0, length(at)]), -at.random.pick([1, length(at)])],
    (at) => ['LSET', at.key, end(at) * place(at), text(at)],
    (at) => ['LINSERT', at.key, at.random.pick(['BEFORE', 'AFTER']), element(at), text(at)],
    (at) => ['LREM', at.key, end(at), element(at)],
  ],
  x: [
    (at) => ['XADD', at.key, '*', 'f0', text(at)],
    (at) => ['XADD', at.key, 'IDMP', `p${at.random.below(80)}`, place(at), '*', 'f', 1],
    (at) => ['XDEL', at.key, ...ids(at)],
    (at) => ['XTRIM', at.key, 'MINID', at.random.pick(['=', '~']), length(at)],
    (at) => ['XREADGROUP', 'GROUP', 'g1', consumer(at), 'COUNT', 8 * length(at), 'STREAMS', at.key, '>'],
    (at) => ['XACK', at.key, 'g1', ...ids(at)],
    (at) => ['XCLAIM', at.key, 'g1', consumer(at), 0, ...ids(at), 'FORCE', 'JUSTID'],
    (at) => ['XNACK', at.key, 'g1', 'FAIL', ...counted(at, 'IDS', (n) => `${n}-0`)],
  ],
  s: [
    (at) => ['SETRANGE', at.key, offset(at), text(at)],
    (at) => ['APPEND', at.key, text(at)],
    (at) => ['MEMCACHED', 'STORE', at.key, 'i'.repeat(offset(at)), 'F7'],
    (at) => ['MEMCACHED', 'FLAGS', at.key, 'F9'],
  ],
  bf: [(at) => ['BF.MADD', at.key, ...stretch(at, (n) => [`new${n}`])]],
};

const lines = (...all: string[]): Call[] => all.map((line) => line.split(' '));

/** Writes that stay, and a script that is undone after them. */
export const RARE_CASES: ReadonlyArray<readonly [setup: Call[], calls: Call[]]> = [
  // An append reuses the bytes of an item's trailer, which begins a new chunk of the digest here.
  [[['MEMCACHED', 'STORE', 's0', 'i'.repeat(DIGEST_CHUNK_BYTES), 'F7']], lines('APPEND s0 tail')],
  // A moved key keeps its record.
  [lines('SET s1 1'), lines('MOVE s1 1')],
  // A script that has built as much frees a renamed value at once, and so writes to its nodes and pages.
  [valueOf('z0', 600, 0), lines('SETRANGE s2 200000 x', 'RENAME z0 z1', 'DEL z1')],
  [[...valueOf('x0', 200, 0), ...lines('XREADGROUP GROUP g1 bob STREAMS x0 >')], lines('XGROUP DESTROY x0 g1')],
  // These forms and commands seldom come about by chance.
  [lines('SADD set0 a'), lines('SADD set0 b')],
  [lines('PEXPIRE s1 100000'), lines('PERSIST s1', 'SETNX s3 1', 'MSETNX s4 1', 'RENAMENX s1 s5')],
  [[], lines('XACKDEL x0 g1 IDS 1 1-0', 'XCFGSET x0 IDMP-MAXSIZE 7', 'XGROUP SETID x0 g1 0')],
];
