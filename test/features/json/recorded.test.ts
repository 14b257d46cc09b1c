// Compares with the recorded replies of valkey-json. An error matches any error.
import { isDeepStrictEqual } from 'node:util';
import { expect, test } from 'vitest';
import { Harness } from '../../commands/harness.ts';
import type { ReplyValue } from '../../commands/recorded-reply.ts';
import { hasOracles, NO_ORACLES, oracleLines } from '../../lib/oracles.ts';

interface Recorded {
  readonly group: string;
  readonly do: string[];
  readonly reply: ReplyValue;
}

/** Commands with another reply. docs/compatibility.md has the reasons. */
const DIFFERENT = [
  'set: JSON.SET w $..q 9',
  "get: JSON.GET s $..books[?(@.price<10 || @.category=='fiction')].title",
  'deep: JSON.GET q $.x[?(@[0]==1)]',
  'deep: JSON.GET q $[?(@.b)]',
  'del: JSON.DEL q $..a',
  'arr: JSON.ARRTRIM q . -3 -2',
  'arr: JSON.GET q',
  'obj: JSON.OBJKEYS q $.*',
  'clear: JSON.CLEAR q $.s',
  'clear: JSON.CLEAR q $.t',
  'clear: JSON.GET q',
  'clear: JSON.CLEAR q $.*',
  'clear: JSON.GET q',
  'many: JSON.MGET a s $.x',
  'many: JSON.RESP a',
  'many: JSON.DEBUG MEMORY a',
  'many: JSON.DEBUG HELP',
];

const isError = (reply: unknown): boolean => typeof reply === 'object' && reply !== null && 'error' in reply;
const decoded = (reply: ReplyValue): unknown =>
  typeof reply === 'string'
    ? Buffer.from(reply, 'latin1').toString()
    : Array.isArray(reply)
      ? reply.map(decoded)
      : reply;

test('at least 95 % of the replies agree, and the others are the known ones', (context) => {
  if (!hasOracles) return context.skip(NO_ORACLES);
  const node = new Harness();
  const all = oracleLines<Recorded>('json-valkey.jsonl').filter((line) => line.do[0] !== 'JSON.MERGE');
  const different = all.filter((line, i) => {
    if (line.group !== all[i - 1]?.group) node.run('FLUSHALL');
    const ours = node.runList(line.do.map((arg) => Buffer.from(arg)));
    return isError(line.reply) ? !isError(ours) : !isDeepStrictEqual(decoded(ours), line.reply);
  });
  expect(different.map((line) => `${line.group}: ${line.do.join(' ')}`)).toEqual(DIFFERENT);
  expect(different.length / all.length).toBeLessThan(0.05);
});
