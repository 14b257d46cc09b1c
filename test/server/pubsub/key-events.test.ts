// Classes of notifications that came with Redis 8: events that name fields.
import { describe, expect, test } from 'vitest';
import { EVENT_FIELDS_BYTES_MAX } from '../../../src/base/limits.ts';
import { ManualNode } from '../manual-node.ts';

const SETTING = 'notify-keyspace-events';

function ask(node: ManualNode, ...commands: string[]): string {
  const client = node.connect();
  client.send(...commands);
  node.commitAll();
  return client.take();
}

/** Subscribes. Returns a function that takes the messages since, each behind the end of its channel. */
function listen(node: ManualNode): () => string[] {
  const client = node.connect();
  client.send('PSUBSCRIBE *');
  client.take();
  return () =>
    Array.from(client.take().matchAll(/@0__:(\w+)\r\n\$\d+\r\n(.*)/g), ([, end, message]) => `${end} ${message}`);
}

describe('events on fields', () => {
  test('name the fields that the leader deletes, also the last ones, but not those of an expired key', () => {
    const node = ManualNode.leader(`--${SETTING}`, 'KSA');
    for (const key of ['some', 'all', 'dated', 'expired']) ask(node, `HSETEX ${key} PX 200 FIELDS 1 f v`);
    ask(node, 'HSET some stays v', 'HSETEX all PX 200 FIELDS 1 g v', 'EXPIRE dated 100', 'PEXPIRE expired 100');
    const received = listen(node);
    node.clock.pass(300);
    node.server.expiry.active = true;
    for (let passed = 0; passed < 600; passed++) {
      node.clock.pass(1);
      node.commitAll();
    }
    expect(received().sort()).toEqual([
      'all del',
      'all hexpired',
      'all hexpired|1:f,1:g',
      'dated del',
      'dated hexpired',
      'dated hexpired|1:f',
      'expired expired',
      'some hexpired',
      'some hexpired|1:f',
    ]);
  });

  test('need the class h, but neither K nor E', () => {
    const node = ManualNode.leader(`--${SETTING}`, 'Sg');
    const received = listen(node);
    for (const command of ['HSET h a 1', `CONFIG SET ${SETTING} Sh`, 'HSET h b 1']) ask(node, command);
    expect(received()).toEqual(['h hset|1:b']);
  });

  test('name only as many fields as fit their limit', () => {
    const node = ManualNode.leader(`--${SETTING}`, 'Sh');
    const received = listen(node);
    ask(node, `HSET ${'k'.repeat(EVENT_FIELDS_BYTES_MAX / 100)}${' f v'.repeat(200)}`);
    expect(received().map((message) => message.split(',').length)).toEqual([99]);
  });
});
