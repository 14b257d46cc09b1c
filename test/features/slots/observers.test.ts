// A move as the listeners to a shard's changes see it: replicas, the change stream, notifications and caching clients.
import { expect, test } from 'vitest';
import { slotOfName } from '../../../src/commands/cluster/slots.ts';
import { DatasetDigest } from '../../../src/commands/server/debug-digest.ts';
import { parseReplies, plain } from '../../../src/resp/reply-parser.ts';
import { KeyChangeListener } from '../../../src/server/replicas/key-changes.ts';
import { Harness } from '../../commands/harness.ts';
import { ManualShards, replies } from './manual-shards.ts';

const NAMES = ['from', 'to'];
const pair = (): ManualShards => new ManualShards({ from: '0-8191', to: '8192-16383' });

/** Moves the slot of three keys. One has expired but is not deleted yet, and one is deleted during the copy. */
function moveKeys(shards: ManualShards): void {
  for (const command of ['RPUSH {b}list 1 2', 'SET {b}deleted 1', 'SET {b}over 1 PX 1', 'SET c stays'])
    shards.ask('from', command);
  shards.pass(5);
  shards.ask('from', `HOLDFAST MOVESLOTS to ${slotOfName('b')}`);
  shards.runToStep('RECEIVE');
  shards.ask('from', 'DEL {b}deleted');
  shards.runToEnd();
}

test('the replicas of both shards end with the keys of their shard', () => {
  const shards = pair();
  const replicas = NAMES.map((name) => {
    const replica = new Harness();
    const onFrame = (frame: Uint8Array): void => {
      for (const command of parseReplies(frame)) {
        const args =
          command.kind === 'array' ? command.items.flatMap((item) => ('bytes' in item ? item.bytes : [])) : [];
        if (!/^(SELECT|MULTI|EXEC)$/.test(String(plain(command)).split(',')[0]!)) replica.runList(args);
      }
    };
    const { server } = shards.node(name);
    server.replicas.stream.add({ dump: undefined, onFrame, takes: () => true }, server.keyspace);
    return replica;
  });
  moveKeys(shards);
  expect(replicas.map(({ keyspace }) => [keyspace.database(0).size, new DatasetDigest(keyspace).all()])).toEqual([
    [1, shards.ask('from', 'DEBUG DIGEST')],
    [2, shards.ask('to', 'DEBUG DIGEST')],
  ]);
});

test('the change stream tells keys that move apart from the changes of clients', () => {
  const shards = pair();
  const positions = NAMES.map((name) => (shards.ask(name, 'HOLDFAST CHANGES FROM $') as string[])[0]);
  moveKeys(shards);
  const [from, to] = NAMES.map((name, i) => {
    const [, changes] = shards.ask(name, `HOLDFAST CHANGES FROM ${positions[i]}`) as [string, string[][]];
    return changes.map(([, , , , event, key, command]) => `${event} ${key} ${command![0]}`);
  });
  expect(from!.slice(4).sort()).toEqual(['del {b}deleted DEL', 'departed {b}list DEL', 'departed {b}over DEL']);
  expect(to!.sort()).toEqual([
    'arrived {b}deleted SET',
    'arrived {b}list RESTORE',
    'arrived {b}over SET',
    'departed {b}deleted DEL',
  ]);
});

test('the history of a key names its arrival', () => {
  const shards = pair();
  const { machine } = shards.node('to');
  const reported: string[] = [];
  machine.listener = new KeyChangeListener(
    machine,
    () => true,
    ({ name, cause, args }) =>
      () =>
        reported.push(`${cause} ${name} ${String(args?.[0])}`),
  );
  moveKeys(shards);
  expect(reported).toEqual(expect.arrayContaining(['ARRIVED {b}list RESTORE', 'DEPARTED {b}deleted DEL']));
});

test('keys that move cause no notification', () => {
  const shards = pair();
  const listeners = NAMES.map((name) => {
    shards.ask(name, 'CONFIG SET notify-keyspace-events EA');
    const listener = shards.node(name).connect();
    listener.send('PSUBSCRIBE __keyevent@0__:*');
    listener.take();
    return listener;
  });
  moveKeys(shards);
  const events = listeners.map((listener) => replies(listener).map((message) => (message as string[])[2]!.slice(15)));
  expect(events).toEqual([['rpush', 'set', 'set', 'expire', 'set', 'del'], []]);
});

test('a client that caches a key is told when it has left', () => {
  const shards = pair();
  shards.ask('from', 'SET b 1');
  const client = shards.node('from').connect();
  client.send('HELLO 3', 'CLIENT TRACKING ON', 'GET b');
  client.take();
  moveKeys(shards);
  expect(replies(client)).toEqual([['invalidate', ['b']]]);
});
