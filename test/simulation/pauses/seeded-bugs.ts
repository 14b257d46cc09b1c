// Seeded bugs in the pause of all members.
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
    'pause.addHolder(record.node, record.boot);',
    '',
  ),
];
