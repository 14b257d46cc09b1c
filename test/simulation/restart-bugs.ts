// Seeded bugs in the choice of the snapshot that a restarted node begins with.
import type { SeededBug } from './seeded-bugs.ts';
import type { RunOptions } from './simulator.ts';

const SHORTCUT = 'src/engine/replay-shortcut.ts';

const restarts = (keepBytes: number): Partial<RunOptions> => ({
  snapshots: true,
  snapshotDamage: false,
  snapshotProfile: { gapMs: 150, slowMs: 30, keepBytes, keepBytesMax: keepBytes, tidy: false },
  startIndex: 0,
  filling: false,
  membership: false,
  faults: ['crash', 'shutdown', 'store-outage'],
  chaosMs: 4000,
  workload: { clients: 3, thinkMs: 30 },
});

/** Restarts of nodes whose logs are never compacted. */
export const WHOLE_LOGS = restarts(2 ** 30);

export const RESTART_BUGS: readonly SeededBug[] = [
  {
    name: 'a node with a compacted log starts from a snapshot that it had not applied',
    edits: [{ file: 'src/engine/snapshot-install.ts', from: 'previous.unanswered.index - 1', to: 'Infinity' }],
    options: restarts(0),
    rules: ['restart'],
  },
  {
    name: 'the snapshot of a whole log takes over before consensus knows of it',
    edits: [
      {
        file: SHORTCUT,
        from: "this.#enter({ name: 'skipping', restored, bytes: 0 });",
        to: "this.#install({ name: 'skipping', restored, bytes: 0 }, 'taken');",
      },
    ],
    options: WHOLE_LOGS,
    rules: ['restart', 'exception'],
  },
  {
    name: 'a node with a whole log waits for a store that hangs',
    edits: [{ file: SHORTCUT, from: 'else this.#watch(load, isFast);', to: 'else this.#watch(load, true);' }],
    options: WHOLE_LOGS,
    rules: ['liveness'],
  },
];
