// ZSCAN in scripts, which must give the same pages on every node.
import { expect, test } from 'vitest';
import { ManualNode } from '../../server/manual-node.ts';
import { parseReply } from '../recorded-reply.ts';
import { applyAll, twinsOf } from './twin-machines.ts';

test.each([7, 100])(
  'ZSCAN gives a script the same pages of %i on every node, and each lasting member once',
  (count) => {
    const members = Array.from({ length: 1500 }, (_, i) => `m${i}`);
    const [lasting, leaving, gone] = [members.slice(0, 200), members.slice(200, 500), members.slice(500)];
    // A table that has shrunk has more pages than one that is loaded.
    const machines = twinsOf(ManualNode.leader(), [
      ['ZADD', 'z', ...members.flatMap((member, i) => [i, member])],
      ['ZREM', 'z', ...gone],
    ]);
    const seen: string[] = [];
    let cursor = '0';
    do {
      const scan = ['EVAL', "return redis.call('ZSCAN', 'z', ARGV[1], 'COUNT', ARGV[2], 'NOSCORES')", 0, cursor, count];
      const [reply] = applyAll(machines, [scan, ['ZREM', 'z', leaving.pop() ?? ''], ['ZADD', 'z', 0, `new${cursor}`]]);
      const [next, page] = parseReply(reply!) as [string, string[]];
      expect(page.length).toBeLessThanOrEqual(count);
      for (const member of page) seen.push(member);
      cursor = next;
    } while (cursor !== '0');
    expect(seen.filter((member) => lasting.includes(member)).sort()).toEqual(lasting.sort());
  },
);
