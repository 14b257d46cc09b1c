// The masters of a Redis Cluster, from the answers of its nodes.
import { expect, test } from 'vitest';
import { mastersOf, parseNodes } from '../../../src/cli/migration/cluster-nodes.ts';

const line = (id: string, flags: string, epoch: number, slots = ''): string =>
  `${id} 10.0.0.1:7000@17000 ${flags} - 0 0 ${epoch} connected ${slots}`.trim();
const masters = (...lines: string[]): string[] =>
  mastersOf(parseNodes(lines.join('\n'), 'node')).map(({ id, slots }) => `${id} ${slots.text}`);

test('addresses, names and slots that move are read', () => {
  const text =
    'a ::1:7000@17000,a.example,shard-id=9 myself,master - 0 0 3 connected 0-5 7 [7->-b]\r\n' +
    'b :0@0 slave,noaddr a 0 0 3 disconnected\r\n';
  expect(parseNodes(text, 'node')).toMatchObject([
    { host: '::1', port: 7000, hostname: 'a.example', isSelf: true, epoch: 3, slots: { text: '0-5 7' }, movingSlot: 7 },
    { host: '', port: 0, hostname: '', isSelf: false, slots: { size: 0 }, movingSlot: undefined },
  ]);
  expect(() => parseNodes('OK', 'node')).toThrow('node answered CLUSTER NODES with the line: OK');
});

test("a node's own report counts before gossip, and a later epoch before an earlier one", () => {
  const other = line('x', 'master', 1, '10-16383');
  expect(masters(other, line('a', 'myself,master', 2, '0-9'), line('a', 'master', 5, '0-8'))).toEqual([
    'a 0-9',
    'x 10-16383',
  ]);
  // A master that is cut off does not know yet that its replica has taken over.
  expect(masters(line('a', 'myself,master', 2, '0-9'), line('r', 'slave', 2), line('r', 'master', 3, '0-9'))).toEqual([
    'r 0-9',
  ]);
  expect(masters(line('a', 'master', 2, '0-9'), line('a', 'myself,slave', 3))).toEqual([]);
});
