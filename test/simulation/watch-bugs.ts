// Seeded bugs of WATCH: EXECs that run after a change, and nils that come without one.
import type { SeededBug } from './seeded-bugs.ts';

const TABLE = 'src/engine/machine/watch-table.ts';
const EXEC = 'src/server/sessions/watched-exec.ts';

const UNMARKED = { file: TABLE, from: 'if (!this.#keyspace.isUnwatchedChange) this.#touch(db, h, false);', to: '' };
const NEEDLESS_NIL = { file: EXEC, from: "if (state === 'changed') return;", to: "if (state !== 'unknown') return;" };

const BUSY: SeededBug['options'] = { faults: [], workload: { clients: 8, registers: 4, thinkMs: 2, expiryShare: 0.2 } };
/** Clients keep their watches while their nodes are cut off, and then need a snapshot. */
const BEHIND: SeededBug['options'] = {
  nodes: 3,
  snapshots: true,
  snapshotProfile: { gapMs: 120, slowMs: 30, keepBytes: 0, keepBytesMax: 0, tidy: false },
  faults: ['isolate-leader', 'partition'],
  faultGapMs: 400,
  timing: { electionTicks: 6 },
  workload: { clients: 12, thinkMs: 5, pipelineMax: 1, watchPauseMs: 4000 },
};
const SHARDS: SeededBug['options'] = { shards: true, secondDay: false, faultGapMs: 60_000, workload: { clients: 12 } };

export const WATCH_BUGS: readonly SeededBug[] = [
  { name: 'WATCH: a write marks no watcher', edits: [UNMARKED], options: BUSY, rules: ['WATCH'], isQuick: true },
  {
    name: 'WATCH: a needless abort is answered nil',
    edits: [NEEDLESS_NIL],
    options: BUSY,
    rules: ['WATCH'],
    isQuick: true,
  },
  {
    name: 'WATCH: a second try runs although its held watch has ended',
    edits: [{ file: 'src/engine/machine/watches.ts', from: "isUnchanged ? 'same' : 'changed'", to: "'same'" }],
    options: BUSY,
    rules: ['WATCH'],
  },
  {
    name: 'WATCH: a watch outlasts the install of a snapshot',
    edits: [
      { file: TABLE, from: 'this.loseTrack();\n    this.#followed = keyspace;', to: 'this.#followed = keyspace;' },
    ],
    options: BEHIND,
    rules: ['WATCH'],
  },
  {
    name: 'WATCH: a watch that a snapshot has ended is answered nil',
    edits: [{ file: EXEC, from: 'else reply.error(Errors.watchLost);', to: 'else reply.nullArray();' }],
    options: BEHIND,
    rules: ['WATCH'],
  },
  { name: 'WATCH: in shards, a write marks no watcher', edits: [UNMARKED], options: SHARDS, rules: ['history'] },
  {
    name: 'WATCH: in shards, a needless abort is answered nil',
    edits: [NEEDLESS_NIL],
    options: SHARDS,
    rules: ['WATCH'],
  },
];
