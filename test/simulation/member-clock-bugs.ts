// Seeded bugs that only different timeouts or stopped clocks bring out (member-clocks.ts).
import { STALE } from './member-clocks.ts';
import type { SeededBug } from './seeded-bugs.ts';

const PROMISE = 'src/log/raft/promise.ts';
const READS = 'src/log/raft/reads.ts';

/** Clients that read and write two keys, and stay on their nodes. */
export const FEW_KEYS: SeededBug['options'] = {
  nodes: 3,
  faultGapMs: 900,
  chaosMs: 8000,
  workload: {
    clients: 6,
    registers: 2,
    readShare: 0.7,
    thinkMs: 8,
    pipelineMax: 1,
    expiryShare: 0,
    eventualShare: 0,
    variety: 0,
  },
};

/** The check of leases needs no clients. */
const RESTARTS: SeededBug['options'] = {
  clocks: 'lease',
  nodes: 3,
  faults: ['hasty-restart'],
  faultGapMs: 1200,
  chaosMs: 30_000,
  workload: { clients: 1, thinkMs: 200 },
};

/** Rounds are nearly always under way, and reads are so rare that one may be the first after a suspension. */
const LATE_ANSWERS: SeededBug['options'] = {
  ...FEW_KEYS,
  clocks: 'default',
  faults: ['suspend'],
  faultGapMs: 2000,
  chaosMs: 30_000,
  network: { meanMs: 12, slowChance: 0, lossChance: 0 },
  workload: { ...FEW_KEYS.workload, clients: 5, registers: 1, readShare: 0.5, thinkMs: 400 },
};

export const MEMBER_CLOCK_BUGS: readonly SeededBug[] = [
  {
    name: 'the lease is trusted whatever read-consistency says',
    edits: [{ file: READS, from: "core.config.readConsistency === 'lease' ||", to: 'true ||' }],
    bugs: { withoutLeaseChecks: true },
    options: { ...FEW_KEYS, clocks: 'default', faults: ['suspend'] },
    rules: STALE,
    isQuick: true,
  },
  {
    name: 'the late answers to a round that left before a suspension confirm a read from after it',
    edits: [
      {
        file: READS,
        from: '  // Reads that come during a round share the next one.\n',
        to: '  if (leadership.confirmedRound < leadership.round) leadership.reads.roundStarts(leadership.round);\n',
      },
    ],
    options: LATE_ANSWERS,
    rules: STALE,
  },
  {
    name: "a lease lasts for the leader's timeout, whatever the followers promise",
    edits: [{ file: READS, from: 'Math.min(m.timeMs, core.promise.ownMs)', to: 'core.promise.ownMs' }],
    options: RESTARTS,
    rules: ['lease'],
    isQuick: true,
  },
  {
    name: 'a stored promise is forgotten in a restart',
    edits: [{ file: PROMISE, from: 'storedPromiseMs === 0 ? 0 :', to: 'true ? 0 :' }],
    bugs: { withoutPersistChecks: true },
    options: RESTARTS,
    rules: ['lease'],
    isQuick: true,
  },
  {
    name: 'a promise is made before it is stored',
    edits: [{ file: PROMISE, from: 'Math.min(this.ownMs, this.#storedMs)', to: 'this.ownMs' }],
    options: RESTARTS,
    rules: ['persist before send'],
    isQuick: true,
  },
  {
    name: 'a stored promise is shortened before it has run out',
    edits: [{ file: PROMISE, from: 'if (this.#storedMs < this.ownMs) ', to: '' }],
    options: { ...RESTARTS, faultGapMs: 400 },
    rules: ['forgotten promise'],
    isQuick: true,
  },
];
