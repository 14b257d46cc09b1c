// Seeded bugs in the pause of all members, and in cut-overs.
import type { SeededBug } from '../seeded-bugs.ts';

const RECORDS = 'src/engine/machine/held-records.ts';
const OUT_OF_ORDER = ['pause', 'session order', 'false failure'];

const bug = (name: string, rules: string[], file: string, from: string, to: string): SeededBug => ({
  name,
  edits: [{ file, from, to }],
  options: { pauses: 'calm', nodes: 3, chaosMs: 4000, workload: { clients: 6, thinkMs: 2, pipelineMax: 4 } },
  rules,
  isQuick: true,
});

const cutOverBug = (name: string, rules: string[], file: string, from: string, to: string): SeededBug => ({
  name,
  edits: [{ file, from, to }],
  options: { cutOvers: true, nodes: 3, snapshots: true, faults: ['crash'], workload: { clients: 4, thinkMs: 5 } },
  rules,
});

export const PAUSE_BUGS: readonly SeededBug[] = [
  bug('a pause lets the writes pass that are on their way', ['pause'], RECORDS, '!isPaused(machine, record)', 'true'),
  bug(
    'a pause holds on one node only',
    ['pause'],
    'src/server/sessions/client-pause.ts',
    'isOfNode || !this.#isScopeCluster',
    'true',
  ),
  bug(
    'a write overtakes one that a pause has held back',
    OUT_OF_ORDER,
    RECORDS,
    'return false;\n    pause.addHolder(record.node, record.boot);',
    'return false;',
  ),
  cutOverBug(
    'a cut-over succeeds although its pause has ended',
    ['cut-over'],
    'src/features/standby/machine/cut-over.ts',
    "!isPaused && !args.is(2, 'BEGIN')",
    'false',
  ),
  cutOverBug(
    'a cut-over lets the writes run that have waited for it',
    ['cut-over'],
    'src/features/standby/machine/cluster-role.ts',
    'return cutOver && cutOverRefusal(cutOver);',
    'return undefined;',
  ),
  cutOverBug(
    'a snapshot lacks the cut-over',
    ['durability', 'reply', 'linearizability', 'checkpoint', 'snapshot', 'convergence'],
    'src/features/standby/machine/cluster-role.ts',
    'JSON.stringify(this.state, sorted)',
    'JSON.stringify({ ...this.state, cutOver: undefined }, sorted)',
  ),
];
