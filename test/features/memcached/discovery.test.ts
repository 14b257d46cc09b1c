// Auto discovery of members that are known by name.
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { LOOK_UP_MS } from '../../../src/features/memcached/server/discovery.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { CacheNode } from './cache-node.ts';

/** Starts a node of the members a, b and 10.0.0.3. Returns a function that asks it after its next look-ups. */
function start(lookUp: (host: string) => Promise<string[]>): () => Promise<{ version: number; nodes: string }> {
  const members = ['a', 'b', '10.0.0.3'].map((host, i) => ({
    id: i + 1,
    name: `n${i + 1}`,
    host,
    peerPort: 16379,
    clientPort: 6379,
  }));
  ManualNode.serverOptions = { members, lookUp };
  const one = new CacheNode();
  ManualNode.serverOptions = {};
  return async () => {
    one.pass(LOOK_UP_MS + 200);
    await nextTurn();
    const [, version, nodes = ''] = one.cache.send('config get cluster\r\n').split(/\r?\n/);
    return { version: Number(version), nodes };
  };
}

test('the second field is an IP address, and the version rises when one changes', async () => {
  const known = new Map([['a', ['1::1', '20.0.0.1', '20.0.0.9']]]);
  const discover = start((host) =>
    known.has(host) ? Promise.resolve(known.get(host)!) : Promise.reject(new Error('ENOTFOUND')),
  );
  const first = await discover();
  expect(first.nodes).toBe('a|20.0.0.1|11211 b|b|11211 10.0.0.3|10.0.0.3|11211');
  known.get('a')!.reverse();
  expect(await discover()).toEqual(first);
  known.clear();
  expect(await discover()).toEqual(first);
  known.set('a', ['10.0.0.7']).set('b', ['fd00::2']);
  const second = await discover();
  expect(second.nodes).toBe('a|10.0.0.7|11211 b|fd00::2|11211 10.0.0.3|10.0.0.3|11211');
  expect(second.version).toBeGreaterThan(first.version);
});

test('a silent name server delays no reply, and is asked once for each name', async () => {
  const asked: string[] = [];
  const discover = start((host) => new Promise(() => void asked.push(host)));
  await discover();
  expect((await discover()).nodes).toBe('a|a|11211 b|b|11211 10.0.0.3|10.0.0.3|11211');
  expect(asked).toEqual(['a', 'b']);
});
