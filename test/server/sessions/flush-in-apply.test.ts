// Whatever a command does on its node while its record is applied, no client sees the state in the middle of it.
import { expect, test, vi } from 'vitest';
import { ManualNode } from '../manual-node.ts';

test('a command that flushes the server in the middle of a transaction shows a blocked reader all of it', () => {
  const node = ManualNode.leader();
  const [reader, writer] = [node.connect(), node.connect()];
  const end = vi.spyOn(node.server.pause, 'end').mockImplementation(() => node.server.flush());
  reader.send('XREAD BLOCK 0 STREAMS s 0');
  node.commitAll();
  writer.send('MULTI', 'XADD s 1-1 f v', 'CLIENT UNPAUSE', 'XADD s 2-1 f v', 'EXEC');
  node.commitAll();
  expect(end).toHaveBeenCalledOnce();
  expect(reader.take().match(/\d-1/g)).toEqual(['1-1', '2-1']);
});
