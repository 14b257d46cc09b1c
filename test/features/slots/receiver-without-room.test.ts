// A move of slots into a shard whose log has no room until its next snapshot.
import { expect, onTestFinished, test } from 'vitest';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { Errors } from '../../../src/commands/errors.ts';
import type { ShardNetwork } from '../../../src/features/shards/server/slots/shard-options.ts';
import { ManualNode } from '../../server/manual-node.ts';

test.each([Errors.disksFull, Errors.logFull])(
  'an attempt waits for the room, and does not begin anew (%.20s)',
  (error) => {
    const steps: string[] = [];
    let refusesUntilMs = Infinity;
    const network: ShardNetwork = {
      names: () => ['b'],
      clusters: () => [],
      hasAllSeeds: () => true,
      askCluster: () => expect.unreachable(),
      ask: (_shard, [, command, step], done) => {
        if (command === 'HANDOVER') steps.push(String(step));
        const isRefused = command === 'RECEIVE' && node.clock.nowMs < refusesUntilMs;
        node.clock.after(1, () => done(isRefused ? `-${error}` : 'OK'));
      },
    };
    ManualNode.shard = { name: 'a', firstSlots: SlotSet.ofText('0-16383'), network };
    onTestFinished(() => void (ManualNode.shard = undefined));
    const node = ManualNode.leader('--shard', 'a', '--cluster-secret', 's');
    const pass = (ms: number): void => {
      for (let left = ms; left > 0; left -= 50) {
        node.clock.pass(50);
        node.commitAll();
      }
    };
    pass(500);
    refusesUntilMs = node.clock.nowMs + 10_000;
    node.connect().send('SET k v', 'HOLDFAST MOVESLOTS b 7629');
    pass(9000);
    expect(steps).toEqual(['TAKE']);
    pass(2000);
    expect(steps.slice(0, 2)).toEqual(['TAKE', 'OPEN']);
  },
);
