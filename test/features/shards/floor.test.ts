// A shard beside another whose log is below the floor, and moves that an upgrade with a full stop has interrupted.
import { expect, test } from 'vitest';
import { MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { askingMembers } from '../../../src/features/shards/cli/orders.ts';
import { ownershipOf } from '../../../src/features/shards/machine/part.ts';
import type { ShardReport } from '../../../src/features/shards/server/report.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import type { Arg } from '../../../src/server/links/connection.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { ManualShards, replies } from '../slots/manual-shards.ts';

const TOO_OLD = /shard b has (machine version 16|an earlier machine version), .* finish its upgrade/;

const reportOf = (name: string, machineVersion: number | undefined): ShardReport => ({
  ...{ name, clusterId: name, reporter: 1, leader: 1, term: 5, index: 100, items: '', keys: 0, usedBytes: 0 },
  ...(machineVersion !== undefined && { machineVersion }),
  slots: [[8192, 16383]],
  members: [
    {
      ...{ id: 1, name: 'n1', host: name, role: 'voter', health: 'online', matchIndex: 0, silentMs: 0 },
      ...{ plainPort: 6379, tlsPort: 0, peerPort: 16379 },
    },
  ],
});

/** Shard a, which shard b calls. It cannot call back. */
class Shard {
  readonly node = ManualNode.leader(
    '--shard',
    'a',
    '--shard-slots',
    '0-8191',
    '--cluster-secret',
    'the-same-on-all-shards',
  );

  constructor() {
    this.pass(500);
  }

  pass(ms: number): void {
    for (let left = ms; left > 0; left -= 20) {
      this.node.clock.pass(20);
      this.node.commitAll();
    }
  }

  ask(...args: Arg[]): unknown {
    const { accounts, sessions } = this.node.server;
    const link = this.node.connect();
    accounts.logInLink([...sessions.values()].at(-1)!, true);
    link.sendBytes(commandFrame(args));
    this.pass(20);
    return replies(link)[0];
  }

  hear(machineVersion: number | undefined): void {
    this.ask('HOLDFAST', 'SHARDASK', 'report', JSON.stringify([reportOf('b', machineVersion)]));
  }
}

test.each([MACHINE_VERSION_FLOOR - 1, undefined])('no move begins from version %s, until that has risen', (version) => {
  const a = new Shard();
  const take = (): unknown => a.ask('HOLDFAST', 'HANDOVER', 'TAKE', 'a', 'b', 1, 9000, a.node.machine.timeMs);
  a.hear(version);
  expect(take()).toMatch(TOO_OLD);
  a.hear(MACHINE_VERSION_FLOOR);
  expect(take()).toBe('OK');
});

test('a move to a shard below the floor keeps its slots and its order, and says why it waits', () => {
  const a = new Shard();
  const ownership = ownershipOf(a.node.machine);
  a.hear(MACHINE_VERSION_FLOOR - 1);
  expect(a.ask('HOLDFAST', 'MOVESLOTS', 'b', '0-9')).toBe('OK');
  a.pass(4000);
  expect([ownership.fault, ownership.open.text]).toEqual([expect.stringMatching(TOO_OLD), '0-8191']);
  a.hear(MACHINE_VERSION_FLOOR);
  a.pass(5000);
  expect(ownership.fault).toMatch(/shard b cannot be reached/);
});

test.each([
  ['a', 'b'],
  ['b', 'a'],
])('the command line gives no order from %s to %s', async (from, to) => {
  const reports = [reportOf('a', MACHINE_VERSION_FLOOR), reportOf('b', MACHINE_VERSION_FLOOR - 1)];
  // Without members there is no address to call.
  const ask = askingMembers(
    { host: '', port: 0, password: '' },
    reports.map((report) => ({ ...report, members: [] })),
  );
  await expect(ask(from, 'MOVESLOTS', to, '0-9')).rejects.toThrow(TOO_OLD);
});

test.each([
  ['RECEIVE', false],
  ['OPEN', false],
  ['OPEN', true],
])('a move from before there were rosters ends after an upgrade at %s; applied: %s', (step, isApplied) => {
  const shards = new ManualShards({ from: '0-16383', to: '' });
  shards.ask('from', 'SET a 1');
  shards.ask('from', 'HOLDFAST MOVESLOTS to 15495');
  const { args } = shards.runToStep(step);
  if (isApplied) shards.ask('to', args, true);
  for (const { machine } of shards.nodes.values()) {
    const record = ownershipOf(machine).record!;
    const verdicts = record.verdicts.map((verdict) => ({ ...verdict, lastOpened: undefined }));
    ownershipOf(machine).restore({ ...record, id: undefined, lines: undefined, sinceMs: undefined, verdicts });
  }
  shards.sent.shift()!.done('-STALE the attempt ends with its process');
  shards.runToEnd();
  expect([shards.ask('to', 'GET a'), shards.ask('from', 'GET a')]).toEqual(['1', '-MOVED 15495 to']);
});
