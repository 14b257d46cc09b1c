// Seeded bugs in shared read tickets, in catching up with the log, in blocked reads and in questions to all members.
import type { SeededBug } from '../seeded-bugs.ts';

const READS = 'src/server/sessions/waiting-reads.ts';
const CATCH_UP = 'src/server/sessions/catch-up.ts';
const STALE = ['linearizability'];
const OVERTAKEN = ['last message', 'last invalidation', 'publish', 'setting', 'key count'];

/** No faults, and few keys that change all the time. */
const CALM: SeededBug['options'] = {
  order: true,
  nodes: 3,
  faults: [],
  chaosMs: 3000,
  workload: { clients: 3, registers: 2, thinkMs: 3, readShare: 0, variety: 0, watchShare: 0, pipelineMax: 1 },
};

const bug = (name: string, rules: string[], file: string, from: string, to: string): SeededBug => ({
  name,
  edits: [{ file, from, to }],
  options: CALM,
  rules,
  isQuick: true,
});

export const ORDER_BUGS: readonly SeededBug[] = [
  bug('a read ticket covers all later bytes', STALE, READS, '<= shared.inputBytes', '<= Infinity'),
  bug(
    'a read ticket covers the bytes that arrive during its round',
    STALE,
    READS,
    'if (unresolved) this.#unresolved--;',
    'if (unresolved) this.#unresolved--; state.inputBytes = this.#host.traffic.inputBytes;',
  ),
  bug(
    'the admission of a read outlasts a change of the read level',
    STALE,
    'src/server/sessions/dispatcher.ts',
    'session.reads.requireAdmission();\n    const before',
    'const before',
  ),
  bug('a read ticket outlasts a command that blocks', STALE, READS, 'outdate(): void {', 'outdate(): void { return;'),
  {
    ...bug(
      'a session is not woken when it has caught up',
      ['wake'],
      CATCH_UP,
      'this.#waits.delete(wait);\n      session.progressed();',
      'this.#waits.delete(wait);',
    ),
    options: { ...CALM, chaosMs: 5000 },
  },
  bug('no command catches up', OVERTAKEN, CATCH_UP, 'if (engine.reads.admit(LINEARIZABLE)) return', 'return'),
  bug(
    'a catch-up covers all later bytes',
    OVERTAKEN,
    CATCH_UP,
    'this.#coveredBytes = session.traffic.inputBytes;',
    'this.#coveredBytes = Infinity;',
  ),
  bug('a catch-up delays a subscribe behind it', ['prompt'], CATCH_UP, '!this.#isBeforeListener()', 'true'),
  bug(
    'blocked reads are served after the batch',
    ['blocked read'],
    'src/engine/apply-loop.ts',
    'this.#host.serveWokenReads();',
    ';',
  ),
  {
    ...bug(
      'a member acts again on a repeated question',
      ['questions'],
      'src/server/peer-questions.ts',
      'if (answers.has(id)) return;',
      '',
    ),
    options: { ...CALM, network: { duplicateChance: 0.05 } },
  },
];
