// Large reads on a node whose process is short of memory: they are refused, and leave nothing behind.
import { afterEach, describe, expect, test } from 'vitest';
import { KiB, MiB } from '../../src/base/limits.ts';
import { after, type Arg, type Asker } from '../features/search/asker.ts';
import { errorWith } from '../lib/error-with.ts';
import { ManualNode } from './manual-node.ts';

type Command = readonly Arg[];

const LIMIT = ['--memory-limit', '512mb'];
const REFUSAL = errorWith('needs more memory than the node has free');

const times = <Item>(count: number, make: (i: number) => Item): Item[] =>
  Array.from({ length: count }, (_, i) => make(i));

/** Returns a client of a node that has run these commands, and the sizes that the node's process then reports. */
function nodeAfter(commands: readonly Command[], directives = LIMIT, options: { heapBytes?: number } = {}) {
  const process = { usedBytes: 100 * MiB, garbageBytes: 0 };
  ManualNode.serverOptions = {
    ...options,
    processMemory: {
      residentBytes: () => process.usedBytes + process.garbageBytes,
      release: () => void (process.garbageBytes = 0),
    },
  };
  return { asker: after(commands, ManualNode.leader(...directives)), process };
}

afterEach(() => void (ManualNode.serverOptions = {}));

const long = (i: number): string => String(i).padEnd(MiB, 'x');
const SET = times(36, (i) => ['SADD', 's', long(i)]);
const DOCUMENT = [['JSON.SET', 'j', '$', `{"a":"${long(0)}"}`]];
const INDEX = [['FT.CREATE', 'i', 'SCHEMA', 'n', 'NUMERIC'], ...times(36, (i) => ['HSET', i, 'n', i, 't', long(i)])];
const SORT = ['SORT', 's', 'ALPHA', 'LIMIT', 0, 0];

describe('a read whose working memory the node does not have free', () => {
  test.for<[string, Command[], Command[]]>([
    [
      'sets',
      SET,
      [
        ['SUNION', 's'],
        ['SDIFF', 's', 'none'],
        ['ZUNION', 1, 's'],
        ['ZINTER', 1, 's'],
        ['ZDIFF', 1, 's'],
        ['DUMP', 's'],
        SORT,
      ],
    ],
    [
      'the values of BY',
      times(36, (i) => [
        ['RPUSH', 'l', i],
        ['SET', `by:${i}`, long(i)],
      ]).flat(),
      [['SORT_RO', 'l', 'BY', 'by:*', 'ALPHA']],
    ],
    ['short elements', times(120, () => ['RPUSH', 'l', ...times(10_000, () => 1)]), [['SORT', 'l', 'LIMIT', 0, 1]]],
    [
      'documents',
      DOCUMENT,
      [
        ['JSON.MGET', ...times(20, () => 'j'), '$'],
        ['JSON.GET', 'j', ...times(20, () => '$')],
      ],
    ],
    ['an index', INDEX, [['FT.AGGREGATE', 'i', '*', 'LOAD', 1, '@t']]],
  ])('is refused, and the connection goes on: %s', ([, writes, reads]) => {
    const { asker, process } = nodeAfter(writes);
    const { ceiling } = asker.node.server;
    const { heldBytes } = ceiling;
    process.usedBytes = 500 * MiB;
    for (const read of reads) {
      const reply = asker.ask(...read);
      // A failure must not print a reply of many megabytes.
      expect(Array.isArray(reply) || typeof reply === 'string' ? 'a result' : reply, String(read[0])).toEqual(REFUSAL);
      expect(ceiling.heldBytes).toBeLessThan(heldBytes + MiB);
    }
    expect(asker.ask('ECHO next')).toBe('next');
  });

  test('runs if it is small, in a script, or once the garbage is collected', () => {
    const { asker, process } = nodeAfter([...SET, ['SADD', 'small', 'a']]);
    process.usedBytes = 500 * MiB;
    expect(asker.ask('SUNION small')).toEqual(['a']);
    expect(asker.ask('EVAL', 'return redis.call(unpack(ARGV))', 0, ...SORT)).toEqual([]);
    expect(asker.ask('SUNIONSTORE copy s')).toBe(36);
    Object.assign(process, { usedBytes: 200 * MiB, garbageBytes: 300 * MiB });
    expect(asker.ask(...SORT)).toEqual([]);
  });

  test('runs without a memory limit', () => {
    const { asker, process } = nodeAfter(SET, []);
    process.usedBytes = 500 * MiB;
    expect(asker.ask(...SORT)).toEqual([]);
  });
});

test('the reply of a large read gets only the memory that its work has left', () => {
  const { asker, process } = nodeAfter(SET);
  process.usedBytes = asker.node.server.ceiling.processBytesMax - 48 * MiB;
  const reply = asker.ask('SORT s ALPHA');
  expect(Array.isArray(reply) ? 'a result' : reply).toEqual(errorWith('a reply is longer than'));
});

describe('a large read at apply', () => {
  const SHARED_REFUSAL = errorWith('needs more than the 32 MiB that every member can spare');
  const READS = [['SUNION', 's'], ['ZUNION', 1, 's'], ['DUMP', 's'], SORT, ['JSON.MGET', ...times(20, () => 'j'), '$']];
  const SCRIPT = "redis.call('INCR', 'n') redis.pcall(unpack(ARGV)) return 1";

  /** Returns the reply of `exec` to an INCR and the read. A failure must not print a reply of many megabytes. */
  function transact(asker: Asker, read: Command, ...exec: Command): unknown {
    for (const command of [['MULTI'], ['INCR', 'n'], read]) asker.ask(...command);
    const reply = asker.ask(...exec);
    if (!Array.isArray(reply)) return reply;
    return reply.map((each) => (Array.isArray(each) || typeof each === 'string' ? 'a result' : each));
  }

  test('asks its node in a transaction that writes, whose writes stay', () => {
    const { asker, process } = nodeAfter([...SET, ...DOCUMENT]);
    process.usedBytes = 500 * MiB;
    for (const [i, read] of READS.entries())
      expect(transact(asker, read, 'EXEC'), String(read[0])).toEqual([i + 1, REFUSAL]);
    expect(transact(asker, ['SUNIONSTORE', 'copy', 's'], 'EXEC')).toEqual([READS.length + 1, 36]);
    process.usedBytes = 100 * MiB;
    expect(transact(asker, SORT, 'EXEC')).toEqual([READS.length + 2, 'a result']);
  });

  test('has a fixed limit where every node runs it, whatever this node has free', () => {
    // The members can spare half of that heap.
    const { asker } = nodeAfter([...SET, ...DOCUMENT, ['SET', 'v', long(0)]], LIMIT, { heapBytes: 128 * MiB });
    const { ceiling, engine } = asker.node.server;
    asker.node.clock.pass(2000);
    asker.node.commitAll();
    expect(engine.machine.settings['script-bytes-ceiling']).toBe(64 * MiB);
    const { heldBytes } = ceiling;
    const once = (name: unknown): Command => ['HOLDFAST', 'ONCE', `${engine.machine.timeMs}-${String(name)}`, 'EXEC'];
    for (const [i, read] of READS.entries()) {
      const name = String(read[0]);
      expect(asker.ask('EVAL', SCRIPT, 0, ...read), name).toEqual(SHARED_REFUSAL);
      expect(transact(asker, read, 'HOLDFAST', 'ATOMIC', 'EXEC'), name).toEqual(SHARED_REFUSAL);
      expect(transact(asker, read, ...once(name)), name).toEqual([i + 1, SHARED_REFUSAL]);
    }
    expect(ceiling.heldBytes).toBeLessThan(heldBytes + MiB);
    expect(asker.ask('EVAL', SCRIPT, 0, 'MGET', ...times(33, () => 'v'))).toEqual(SHARED_REFUSAL);
    expect(asker.ask('GET n')).toBe(String(READS.length));
    expect(asker.ask('EVAL', SCRIPT, 0, 'MGET', ...times(31, () => 'v'))).toBe(1);
    expect(asker.ask('EVAL', "return redis.call('SUNIONSTORE', 'copy', 's')", 0)).toBe(36);
  });
});

describe('cursors', () => {
  /** Each cursor keeps 20 MiB. */
  const WRITES = [INDEX[0]!, ...times(40, (i) => ['HSET', i, 'n', i, 't', 'x'.repeat(512 * KiB)])];
  const open = (asker: Asker): unknown => {
    const reply = asker.ask('FT.AGGREGATE i * LOAD 1 @t WITHCURSOR COUNT 1');
    return Array.isArray(reply) ? reply[1] : reply;
  };

  test('take a share of the free memory, and the oldest give it back when that memory shrinks', () => {
    const { asker } = nodeAfter(WRITES);
    const ids = times(4, () => open(asker)) as number[];
    expect(ids).toEqual(times(4, () => expect.any(Number) as unknown));
    expect(open(asker)).toEqual(errorWith('Too many cursors'));
    expect(asker.ask('CONFIG SET memory-limit 240mb')).not.toHaveProperty('error');
    asker.node.clock.pass(200);
    expect(asker.ask(`FT.CURSOR DEL i ${ids[0]}`)).toEqual(errorWith('Cursor does not exist'));
    expect(asker.ask(`FT.CURSOR DEL i ${ids[3]}`)).not.toHaveProperty('error');
  });
});
