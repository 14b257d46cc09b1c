// Seeded bugs in the delivery of messages, and in the closing of subscribers that have missed some.
import type { SeededBug } from './seeded-bugs.ts';
import type { RunOptions } from './simulator.ts';

const FEW_CLIENTS = { subscribers: true, nodes: 3, workload: { clients: 1, thinkMs: 50 } };

/** Returns a run whose only fault is that node 1 can't reach these others for a while. */
const withCut = (others: readonly number[], cutMs: number): Partial<RunOptions> => ({
  ...FEW_CLIENTS,
  faults: [],
  chaosMs: cutMs + 2000,
  script: ({ network, scheduler }) => {
    for (const other of others) {
      scheduler.after(1000, () => {
        network.block(1, other);
        network.disconnect(1, other);
      });
      scheduler.after(1000 + cutMs, () => network.unblock(1, other));
    }
  },
});

const bug = (
  name: string,
  rules: string[],
  file: string,
  from: string,
  to: string,
  options: Partial<RunOptions>,
): SeededBug => ({
  name,
  edits: [{ file: `src/server/pubsub/${file}`, from, to }],
  options,
  rules,
});

export const SUBSCRIBER_BUGS: readonly SeededBug[] = [
  bug(
    'PUBLISH answers once the other nodes have received its message',
    ['delivery', 'count'],
    'awaited-deliveries.ts',
    "awaited === 'delivery' ? delivered",
    "awaited === 'delivery' ? received",
    { ...FEW_CLIENTS, chaosMs: 2000 },
  ),
  bug(
    'subscribers stay although publications were dropped',
    ['gap', 'liveness'],
    'inbound-publications.ts',
    'this.#host.onGap(stream.node);',
    '',
    withCut([2], 11_500),
  ),
  bug(
    'subscribers stay although a snapshot is installed',
    ['gap', 'liveness'],
    'gaps.ts',
    '(!engine.loading)',
    '(false)',
    {
      ...withCut([2, 3], 3500),
      snapshots: true,
      snapshotProfile: { gapMs: 150, slowMs: 30, keepBytes: 0, keepBytesMax: 0 },
      snapshotDamage: false,
    },
  ),
  bug(
    'a publication may overtake those that its node has received',
    ['overtaken'],
    'pubsub.ts',
    'Math.max(seenIndex(), inbound.highestIndex)',
    'seenIndex()',
    withCut([2], 3000),
  ),
];
