import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import type { MemoryFigures } from '../../src/commands/server/memory-figures.ts';
import { diagnosis } from '../../src/commands/server/memory.ts';
import { besideBoth } from './beside-redis.ts';
import { OneNode } from './one-node.ts';
import { parseReply, type ReplyValue } from './recorded-reply.ts';

describe('DOCTOR', () => {
  const MB = 2 ** 20;
  const healthy: MemoryFigures = {
    usedBytes: 400 * MB,
    allocatedBytes: 400 * MB,
    peakBytes: 410 * MB,
    residentBytes: 500 * MB,
    reservedBytes: 420 * MB,
    startupBytes: 0,
    overheadBytes: 0,
    clientBytes: MB,
    logBufferBytes: 0,
    scriptBytes: 0,
    libraryBytes: 0,
  };

  test.each<[string, Partial<MemoryFigures>, RegExp]>([
    ['little data', { usedBytes: MB, peakBytes: MB, reservedBytes: 4 * MB }, /^There is too little data/],
    ['nothing', {}, /^Nothing is unusual/],
    ['a peak that is over', { peakBytes: 900 * MB }, /^ \* .* at their peak/],
    ['memory that is free', { reservedBytes: 700 * MB }, /^ \* .* after many deletions/],
    ['clients that do not read', { clientBytes: 100 * MB }, /^ \* .*CLIENT LIST/],
  ])('%s', (_what, figures, expected) => {
    expect(diagnosis({ ...healthy, ...figures })).toMatch(expected);
  });
});

besideBoth('MEMORY STATS', [], (oracle, dialect) => {
  let node: OneNode;
  beforeAll(async () => void (node = await OneNode.startAs(dialect)));
  afterAll(() => node.stop());

  test.each([2, 3])('names and kinds of values, RESP%i', async (protocol) => {
    const commands = [['hello', protocol], ['flushall'], ['set', 'k', 'v'], ['memory', 'stats']];
    const shape = (value: ReplyValue): unknown =>
      Array.isArray(value) ? value.map((each, i) => (i % 2 === 0 ? each : shape(each))) : typeof value;
    const [ours, theirs] = [await node.connect().wire(commands), await oracle().wire(commands)].map((replies) =>
      shape(parseReply(replies.at(-1)!)),
    );
    expect(ours).toEqual(theirs);
  });
});
