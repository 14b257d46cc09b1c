// How a cut-over stops the writes of a Holdfast source that has lost a member, or whose log is too old.
import { expect, onTestFinished, test, vi } from 'vitest';
import { OperationalError } from '../../../src/base/errors.ts';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { Findings } from '../../../src/cli/migration/check/findings.ts';
import { checkReplicatedMaster } from '../../../src/cli/migration/check/replicated-source.ts';
import type { KeptConnections } from '../../../src/cli/migration/kept-connections.ts';
import { writeStopFor } from '../../../src/cli/migration/write-stop.ts';
import { type Arg, CommandRefused, type RespAddress, RespClient } from '../../../src/client/resp-client.ts';
import { Regions } from '../../features/standby/regions.ts';
import { ManualNode } from '../../server/manual-node.ts';

const POPS_KEPT = 'KEPT popped elements are still unconfirmed';
const LIVE = { host: 'live', port: 6379, password: '' };

/** Fakes a source with dead followers. Its leader refuses every order with this error for the given time. */
function withDead(followers: number, error = '', forMs = Infinity): { kept: KeptConnections; reached: Set<string> } {
  const dead = { kind: 'array', items: ['host', 'dead'].map((text) => ({ kind: 'simple', text })) };
  const members = { kind: 'array', items: Array.from({ length: followers }, () => dead) };
  const { server } = ManualNode.leader();
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const untilMs = performance.now() + forMs;
  const reached = new Set<string>();
  const client = {
    askText: (_info: string, section: string) => Promise.resolve(server.info(undefined, [section])),
    sendNow: () => Promise.resolve({ kind: 'array', items: [] }),
    ask: (_holdfast: string, name: string) =>
      name === 'CUTOVER' && performance.now() < untilMs
        ? Promise.reject(new CommandRefused(error, error))
        : Promise.resolve(members),
  } as unknown as RespClient;
  const to = ({ host }: RespAddress): Promise<RespClient> => {
    reached.add(host);
    return host === 'live' ? Promise.resolve(client) : Promise.reject(new OperationalError('PEER', 'no connection'));
  };
  return { kept: { to } as unknown as KeptConnections, reached };
}

async function begun(kept: KeptConnections): Promise<string | undefined> {
  const stop = await writeStopFor([LIVE], true, kept);
  if (typeof stop === 'string') throw new Error(stop);
  const [reason] = await Promise.all([stop.begin(), vi.advanceTimersByTimeAsync(30_000)]);
  return reason;
}

test("a cut-over outwaits a dead follower's unconfirmed pops, and does not ask that member", async () => {
  const { kept, reached } = withDead(1, POPS_KEPT, 13_000);
  expect([await begun(kept), [...reached]]).toEqual([undefined, ['live']]);
});

test.each([
  [POPS_KEPT, /unconfirmed pops.*kept_pops/],
  ['CLUSTERDOWN no majority', /CLUSTERDOWN no majority$/],
])('a cut-over that fails for "%s" names that cause, and not a dead follower', async (error, reason) => {
  expect(await begun(withDead(2, error).kept)).toMatch(reason);
});

test('a BEGIN that arrives late does not hide that clients have written during the cut-over', async () => {
  const source = new Regions().add('a');
  let late: string | undefined;
  const client = {
    askText: (_info: string, section: string) => Promise.resolve(source.node.server.info(undefined, [section])),
    ask: (...args: readonly Arg[]) => {
      if (args[1] !== 'CUTOVER') return Promise.resolve({ kind: 'array', items: [] });
      const reply = late === undefined ? 'UNCERTAIN no leader' : JSON.stringify(source.ask(args.join(' ')));
      late ??= args.join(' ');
      return reply === '"OK"' ? Promise.resolve() : Promise.reject(new CommandRefused(reply, reply));
    },
  };
  const stop = await writeStopFor([LIVE], true, { to: () => Promise.resolve(client) } as unknown as KeptConnections);
  if (typeof stop === 'string') throw new Error(stop);
  expect(await stop.begin()).toBeUndefined();
  expect(['CLIENT UNPAUSE', 'SET k 1', late!].map((command) => source.ask(command))).toEqual(['OK', 'OK', 'OK']);
  await expect(stop.finish('new:6379')).rejects.toThrow('clients may have written');
  expect([await stop.release(), source.ask('SET k 2')]).toEqual([[], 'OK']);
});

test('the check needs no other member of a source whose log takes the cut-over', async () => {
  const { kept, reached } = withDead(1);
  const during = vi.spyOn(RespClient, 'during').mockImplementation(async (to, _ms, work) => work(await kept.to(to)));
  onTestFinished(() => during.mockRestore());
  await checkReplicatedMaster(LIVE, new Findings(true));
  expect([...reached]).toEqual(['live']);
});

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
