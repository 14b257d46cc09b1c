// Seeded bugs in the recovery from a damaged or lost snapshot.
import type { SeededBug } from './seeded-bugs.ts';
import type { RunOptions } from './simulator.ts';

/** Short runs that go straight to the trial, with logs that are compacted at once. */
export const DAMAGED_SNAPSHOTS: Partial<RunOptions> = {
  snapshots: true,
  snapshotDamage: true,
  snapshotProfile: { gapMs: 150, slowMs: 30, keepBytes: 0, keepBytesMax: 0 },
  filling: false,
  membership: false,
  fatalRecords: false,
  faults: ['crash'],
  chaosMs: 1000,
  workload: { clients: 3, thinkMs: 30 },
};

const bug = (name: string, file: string, from: string, to: string, isQuick = false): SeededBug => ({
  name,
  edits: [{ file, from, to }],
  options: DAMAGED_SNAPSHOTS,
  rules: ['liveness'],
  isQuick,
});

export const SNAPSHOT_DAMAGE_BUGS: readonly SeededBug[] = [
  bug(
    'a follower waits for a new snapshot if the offered one is damaged',
    'src/snapshots/restore/recovery.ts',
    'if (digest === undefined) return yield* this.#copied(index);',
    'return undefined;',
    true,
  ),
  bug(
    'a leader offers nothing for a state that it has rebuilt',
    'src/log/consensus/consensus.ts',
    'if (message.snapshot !== undefined) this.#maintenance.loaded',
    "if (message.snapshot !== undefined && !Buffer.from(message.snapshot.reference).includes('unstored')) this.#maintenance.loaded",
  ),
  bug(
    'a copy for a member waits for a checkpoint',
    'src/snapshots/live/writer.ts',
    '!(attempt.isCopy || machine.isAtCheckpoint)',
    '!machine.isAtCheckpoint',
  ),
];
