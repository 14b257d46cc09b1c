// The lanes of an import into shards take the commands for their keys in turns.
import { expect, test } from 'vitest';
import type { Arg } from '../../../src/client/resp-client.ts';
import { KeyCommands } from '../../../src/cli/migration/key-commands.ts';
import { Harness } from '../../commands/harness.ts';

test('a hash of several commands stays whole while another is read', async () => {
  const [source, target] = [new Harness(), new Harness()];
  const names = ['one', 'other'];
  for (const name of names) for (let i = 0; i < 600; i++) source.run('HSET', name, `${name}:${i}`, i);
  const commands = new KeyCommands(source.keyspace, () => expect.unreachable(), 2);
  const lanes: Iterator<readonly Arg[]>[] = [];
  for (const name of names) {
    const h = source.keyspace.database(0).find(Buffer.from(name), 0, name.length);
    lanes.push((await commands.of(h))[Symbol.iterator]());
  }
  for (let turn = 0; turn < 20; turn++) {
    const next = lanes[turn % 2]!.next();
    if (next.done !== true) target.runList(next.value);
  }
  for (const name of names) expect(target.run('HGETALL', name)).toEqual(source.run('HGETALL', name));
});
