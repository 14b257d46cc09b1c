// Seeded bugs of writes that are answered without the log (src/server/sessions/tries.ts).
import type { SeededBug } from './seeded-bugs.ts';

const TRIES = 'src/server/sessions/tries.ts';
const RULES = ['linearizability', 'session order', 'real time'];

/** Few keys, which come and go all the time. */
const CHURN: SeededBug['options'] = {
  nodes: 3,
  faults: [],
  chaosMs: 3000,
  workload: { clients: 8, registers: 2, thinkMs: 1, readShare: 0, variety: 0, watchShare: 0, expiryShare: 0.3 },
};

export const TRY_BUGS: readonly SeededBug[] = [
  {
    name: 'a try on a follower needs no read index',
    edits: [{ file: TRIES, from: 'reads.admit(LINEARIZABLE)', to: "reads.admit({ kind: 'eventual' })" }],
    options: CHURN,
    rules: RULES,
    isQuick: true,
  },
  {
    name: 'a read index serves the tries that arrive later',
    edits: [{ file: TRIES, from: '<= earlier.inputBytes', to: '<= Infinity' }],
    options: CHURN,
    rules: RULES,
    isQuick: true,
  },
  {
    name: 'a try overtakes the writes of its connection',
    edits: [{ file: TRIES, from: 'order.idle ? this.#admitRead(worth)', to: 'true ? this.#admitRead(worth)' }],
    options: { ...CHURN, workload: { ...CHURN.workload, pipelineMax: 8 } },
    rules: [...RULES, 'reply', 'durability'],
  },
];
