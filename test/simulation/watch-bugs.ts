// Seeded bugs of WATCH: EXECs that run after a change, and nils that come without one.
import type { SeededBug } from './seeded-bugs.ts';

const TABLE = 'src/engine/machine/watch-table.ts';
const EXEC = 'src/server/sessions/watched-exec.ts';

const NO_TOUCH = { file: TABLE, from: 'if (!this.#keyspace.isUnwatchedChange) this.#touch(db, h, false);', to: '' };
const NEEDLESS_NIL = { file: EXEC, from: "if (state === 'changed') return", to: "if (state !== 'unknown') return" };

const CLIENTS = { clients: 8, pipelineMax: 1, readShare: 0, eventualShare: 0, variety: 0 };
/** Most writes set a deadline, and so change the version of their key's twin. */
const BUSY: SeededBug['options'] = {
  nodes: 3,
  faults: [],
  chaosMs: 3000,
  workload: { ...CLIENTS, registers: 8, thinkMs: 2, expiryShare: 0.8, watchShare: 0.5 },
};
/** Clients keep their watches while their nodes are cut off, and then need a snapshot. */
const BEHIND: SeededBug['options'] = {
  nodes: 3,
  snapshots: true,
  snapshotProfile: { gapMs: 120, slowMs: 30, keepBytes: 0, keepBytesMax: 0, tidy: false },
  faults: ['isolate-leader'],
  faultGapMs: 400,
  chaosMs: 12_000,
  timing: { electionTicks: 6 },
  workload: { ...CLIENTS, clients: 30, thinkMs: 20, watchShare: 0.9, watchPauseMs: 5000 },
};
/** Frequent checkpoints abort records needlessly. */
const SHARDS: SeededBug['options'] = {
  shards: true,
  secondDay: false,
  nodes: 1,
  faultGapMs: 60_000,
  chaosMs: 4000,
  snapshots: true,
  snapshotProfile: { gapMs: 40 },
  workload: { clients: 16 },
};

export const WATCH_BUGS: readonly SeededBug[] = [
  { name: 'WATCH: a write marks no watcher', edits: [NO_TOUCH], options: BUSY, rules: ['WATCH'], isQuick: true },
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
  {
    name: 'WATCH: old versions are never renewed, and wrap',
    edits: [{ file: 'src/store/keyspace/keyspace.ts', from: 'this.#sweep.advance(index);', to: '' }],
    options: { ...BUSY, versionBits: 5, snapshots: true, faults: ['crash'], faultGapMs: 300 },
    rules: ['state machine safety', 'checkpoint', 'live snapshot'],
    isQuick: true,
  },
  { name: 'WATCH: in shards, a write marks no watcher', edits: [NO_TOUCH], options: SHARDS, rules: ['history'] },
  {
    name: 'WATCH: in shards, a needless abort is answered nil',
    edits: [NEEDLESS_NIL],
    options: SHARDS,
    rules: ['WATCH'],
  },
];
