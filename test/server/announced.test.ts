// Which address clients are told, for each setting of the announce directives.
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/node/load-config.ts';
import { announcedOf, type Audience, endpointOf, isAnnounced, shownAddress } from '../../src/server/announced.ts';
import { ManualNode } from './manual-node.ts';
import { MemoryFiles } from './memory-files.ts';

const TLS = '--tls-port 6380 --tls-cert-file c --tls-key-file k --tls-ca-cert-file a';

test.each([
  ['', 'real:6379 real:6380 real:6379 real:6380'],
  ['--cluster-announce-ip a --cluster-announce-port 1', 'a:1 a:6380 a:1 a:6380'],
  ['--slave-announce-ip r --slave-announce-port 3', 'r:3 r:6380 r:3 r:6380'],
  [
    '--cluster-announce-ip a --cluster-announce-port 1 --cluster-announce-tls-port 2 --replica-announce-ip r --replica-announce-port 3',
    'a:1 a:2 r:3 r:2',
  ],
  ['--cluster-announce-hostname h', 'real:6379 real:6380 real:6379 real:6380'],
  ['--cluster-announce-hostname h --cluster-preferred-endpoint-type hostname', 'h:6379 h:6380 h:6379 h:6380'],
  ['--cluster-announce-ip a --cluster-preferred-endpoint-type hostname', 'a:6379 a:6380 a:6379 a:6380'],
  ['--cluster-preferred-endpoint-type unknown-endpoint', ':6379 :6380 real:6379 real:6380'],
  [`${TLS} --tls-cluster yes --cluster-announce-port 1`, 'real:6379 real:1 real:6379 real:1'],
  [`${TLS} --port 0 --replica-announce-port 3`, 'real:6379 real:3 real:6379 real:3'],
])('plain and TLS address for cluster mode, then for Sentinel: %s', (directives, expected) => {
  const { values } = loadConfig(new MemoryFiles(), undefined, directives.split(' ').filter(Boolean));
  const real = { host: 'real', plainPort: 6379, tlsPort: 6380, announced: announcedOf(values) };
  const shown = (['cluster', 'replication'] satisfies Audience[]).flatMap((audience) =>
    [false, true].map((isTls) => endpointOf(shownAddress(real, audience, values), isTls)),
  );
  expect(shown.map(({ host, port }) => `${host}:${port}`).join(' ')).toBe(expected);
});

test('a host that would break a reply is not taken, from an operator or from a peer', () => {
  const node = ManualNode.leader('--cluster-announce-ip', 'a');
  const client = node.connect();
  client.send('CONFIG SET cluster-announce-ip a,b');
  const announced = announcedOf(node.server.options.config.values);
  expect(announced?.ip).toBe('a');
  expect([isAnnounced(announced), isAnnounced({ ...announced, ip: 'a\r\n' })]).toEqual([true, false]);
});
