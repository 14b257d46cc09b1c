// The way in and the way back, with a stand-in for a managed service that has all its switches on.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { oracleMissing } from '../commands/oracle.ts';
import { freshSeed } from '../lib/seeds.ts';
import { startCluster } from './lib/cluster.ts';
import { everyType, expectSameContents, libraryOf } from './lib/managed-source.ts';
import { cutOver, ended, writeUntil } from './lib/redis-cluster.ts';
import { RespClient } from './lib/resp.ts';
import { ALL_SWITCHES, EXPORT_RIGHTS, StandIn } from './lib/stand-in.ts';

describe.skipIf(oracleMissing !== undefined)('a managed service', () => {
  const seed = Number(process.env['SEED'] ?? freshSeed());

  test.for([
    { shape: 'one server', masters: undefined },
    { shape: 'a cluster', masters: 3 },
  ])('$shape is imported under writes, and gets the data back', async ({ masters }) => {
    const random = new Prng(seed);
    const [service, cluster] = await Promise.all([
      StandIn.start({ ...ALL_SWITCHES, masters }),
      startCluster({ nodes: 1 }),
    ]);
    const node = cluster.node(0);
    const clients = service.servers.map(({ client }) => client);
    // Each master takes the keys of its own slots.
    await Promise.all(clients.map((client) => client.pipeline(everyType())));
    await service.onAll('FUNCTION', 'LOAD', libraryOf('everywhere', 3));
    expect(await ended(service.startImport(node), 1)).toMatch(/unknown command 'REPLCONF'.*\n.*add --scan/);

    const inward = service.startImport(node, '--scan');
    await writeUntil(inward, /The cut-over will take.*kill -USR2/, clients, random);
    await service.expireToken();
    service.cutConnections();
    await writeUntil(inward, /waiting: .*WRONGPASS.* No cut-over is possible meanwhile/, clients, random);
    service.renewToken();
    await writeUntil(inward, /all nodes answer again.*kill -USR2/, clients, random);
    await service.untilSlotsAreAsked();
    await service.expireToken();
    const { logins } = service;
    await cutOver(inward);
    expect(service.logins).toBe(logins);
    await expectSameContents(service.servers, [node], `with seed ${seed}`);

    await service.grant(EXPORT_RIGHTS);
    await service.onAll('FUNCTION', 'FLUSH');
    if (masters === undefined)
      expect(await ended(service.startExport(node, '--flush'), 1)).toMatch(
        /unknown command 'CONFIG'.*\n.*--as-client.*memory/,
      );
    const outward = service.startExport(node, '--as-client', '--flush');
    const writer = await RespClient.connect(node.port);
    await writeUntil(outward, /all data are copied.*kill -USR2/, [writer], random);
    await service.expireToken();
    await writer.ask('SET', 'last', 1);
    await cutOver(outward);
    await node.ask('HOLDFAST', 'WRITABLE');
    await expectSameContents(service.servers, [node], `on the way back, with seed ${seed}`);
    for (const client of clients) expect(await client.ask('FCALL_RO', 'everywhere', 0)).toBe(3);
  });
});
