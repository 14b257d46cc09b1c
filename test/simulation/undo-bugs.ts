// Seeded bugs of scripts and transactions that fail half way (src/commands/undo.ts). Every node makes the same mistake,
// so only the models of the clients can notice it.
import type { SeededBug } from './seeded-bugs.ts';

const UNDO = 'src/commands/undo.ts';
const NO_UNDO = { file: UNDO, from: 'context.keyspace.journal.undo();', to: 'context.keyspace.journal.commit();' };
const RULES = ['machine', 'linearizability', 'monotonic reads', 'WATCH', 'waiting'];
const CALM: SeededBug['options'] = { nodes: 3, faults: [], chaosMs: 2000, workload: { variety: 0.6 } };

export const UNDO_BUGS: readonly SeededBug[] = [
  { name: 'a script that fails keeps its writes', edits: [NO_UNDO], options: CALM, rules: RULES, isQuick: true },
  {
    name: 'a script that fails keeps its writes, in shards',
    edits: [NO_UNDO],
    options: { shards: true },
    rules: ['whole'],
  },
  {
    name: 'a script that fails keeps its writes, beside a standby',
    edits: [NO_UNDO],
    options: { standby: true },
    rules: ['whole'],
  },
  {
    name: 'an atomic transaction runs like a plain one',
    edits: [{ file: 'src/engine/machine/record-codec.ts', from: '(bytes[start + 5]! & ATOMIC) !== 0', to: 'false' }],
    options: CALM,
    rules: ['machine'],
  },
];
