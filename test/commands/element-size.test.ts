// What does not fit into one block of memory is refused before it is in the log, with words that name the limit it went
// over.
import { expect, test } from 'vitest';
import { ELEMENT_BYTES_MAX } from '../../src/commands/list/reader.ts';
import { MEMBER_BYTES_MAX } from '../../src/commands/zset/values.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { Args } from '../../src/resp/args.ts';
import { FIELD_AND_VALUE_BYTES_MAX } from '../../src/store/keyspace/field-table.ts';

const MIB = 2 ** 20;
const table = DEFINITION.table;

/** The command's arguments and one more of this length, of which there are no bytes: only its length is looked at. */
function errorOf(command: string, lastBytes: number): string | undefined {
  const args = new Args();
  args.reset(Buffer.from(command));
  for (const { index, 0: arg } of command.matchAll(/\S+/g)) args.push(index, index + arg.length);
  args.push(command.length, command.length + lastBytes);
  return table.lookupName(command.split(' ')[0]!)!.validate!(args);
}

test.each([
  ['hset k a b field', FIELD_AND_VALUE_BYTES_MAX - 5, `${FIELD_AND_VALUE_BYTES_MAX}`],
  ['hmset k field', FIELD_AND_VALUE_BYTES_MAX - 5, `${FIELD_AND_VALUE_BYTES_MAX}`],
  ['hsetnx k field', FIELD_AND_VALUE_BYTES_MAX - 5, `${FIELD_AND_VALUE_BYTES_MAX}`],
  ['sadd k a', FIELD_AND_VALUE_BYTES_MAX, `${FIELD_AND_VALUE_BYTES_MAX}`],
  ['zadd k 1', MEMBER_BYTES_MAX, `${MEMBER_BYTES_MAX / MIB} MiB`],
  ['zincrby k 1', MEMBER_BYTES_MAX, `${MEMBER_BYTES_MAX / MIB} MiB`],
  ['lpush k a', ELEMENT_BYTES_MAX, `${ELEMENT_BYTES_MAX / MIB} MiB`],
  ['rpushx k', ELEMENT_BYTES_MAX, `${ELEMENT_BYTES_MAX / MIB} MiB`],
  ['lset k 0', ELEMENT_BYTES_MAX, `${ELEMENT_BYTES_MAX / MIB} MiB`],
  ['linsert k before a', ELEMENT_BYTES_MAX, `${ELEMENT_BYTES_MAX / MIB} MiB`],
])('%s …', (command, bytesMax, limit) => {
  expect(errorOf(command, bytesMax)).toBeUndefined();
  expect(errorOf(command, bytesMax + 1)).toMatch(new RegExp(`^ERR .*\\b${limit}\\b`));
});
