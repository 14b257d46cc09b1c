// How a cut-over stops the writes of a Holdfast source whose log is too old for HOLDFAST CUTOVER.
import { expect, onTestFinished, test } from 'vitest';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import type { KeptConnections } from '../../../src/cli/migration/kept-connections.ts';
import { writeStopFor } from '../../../src/cli/migration/write-stop.ts';
import type { Arg } from '../../../src/client/resp-client.ts';
import { ManualNode } from '../../server/manual-node.ts';

test.each([
  ['whose upgrade is not finished', (info: string): string => info, ' NODE'],
  ['of release 0.17', (info: string): string => info.replace(/^node_pause.*\r\n/gm, ''), ''],
])('a source %s is paused node by node, in the form that it takes', async (_, shown, scope) => {
  ManualNode.othersVersion = MACHINE_VERSION_FLOOR;
  onTestFinished(() => void (ManualNode.othersVersion = MACHINE_VERSION));
  const { server } = ManualNode.leader();
  const sent: string[] = [];
  const client = {
    askText: (_info: string, section: string) => Promise.resolve(shown(server.info(undefined, [section]))),
    ask: (...args: readonly Arg[]) => {
      if (args[0] === 'CLIENT') sent.push(args.join(' '));
      return Promise.resolve({ kind: 'array', items: [] });
    },
  };
  const kept = { to: () => Promise.resolve(client) } as unknown as KeptConnections;
  const stop = await writeStopFor([{ host: 'old', port: 6379, password: '' }], true, kept);
  if (typeof stop === 'string') throw new Error(stop);
  await stop.begin();
  await stop.renew();
  expect(await stop.finish('new:6379')).toContain('for an hour, or until it restarts');
  await stop.release();
  expect(sent).toEqual([`CLIENT PAUSE 35000 WRITE${scope}`, `CLIENT PAUSE 3600000 WRITE${scope}`, 'CLIENT UNPAUSE']);
});
