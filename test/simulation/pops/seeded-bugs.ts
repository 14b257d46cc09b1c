// Seeded bugs in the confirmation and the return of kept pops.
import type { SeededBug } from '../seeded-bugs.ts';

const DELIVERIES = 'src/server/pops/deliveries.ts';
const RELIABLE_POPS = 'src/server/pops/reliable-pops.ts';
const SILENT_NODES = 'src/server/pops/silent-nodes.ts';
const GRANTS = 'src/server/pops/grants.ts';
const WITHHELD = 'src/server/pops/withheld-replies.ts';
const [LOST, DOUBLED, STAYS_KEPT] = ['job lost', 'job doubled', 'liveness'];

const CALM: SeededBug['options'] = { pops: 'calm', nodes: 3 };
const CRASHES: SeededBug['options'] = { pops: 'faults', nodes: 3, faults: ['crash'] };
/** Runs whose only fault is the silence at their end. */
const SILENCE: SeededBug['options'] = {
  pops: 'faults',
  nodes: 3,
  faults: [],
  alsoFaults: [],
  membership: false,
  filling: false,
};

const bug = (
  name: string,
  rule: string,
  options: SeededBug['options'],
  ...edit: [string, string, string]
): SeededBug => {
  const [file, from, to] = edit;
  return { name: `kept pops: ${name}`, edits: [{ file, from, to }], options, rules: [rule] };
};
const quick = (one: SeededBug): SeededBug => ({ ...one, isQuick: true });

export const POPS_BUGS: readonly SeededBug[] = [
  quick(bug('a reset confirms', LOST, CALM, DELIVERIES, 'if (!hasFailed) this.#confirm', 'this.#confirm')),
  bug('buffered output counts as written', LOST, CALM, DELIVERIES, ' - session.socket.bufferedBytes;', ';'),
  bug('no close waits for a reset', LOST, CALM, DELIVERIES, 'const RESET_TICKS = 3;', 'const RESET_TICKS = 0;'),
  quick(bug('an orderly close returns', DOUBLED, CALM, DELIVERIES, 'if (!hasFailed) this.#', 'if (false) this.#')),
  quick(
    bug(
      'a clean stop does not wait for its confirmations',
      DOUBLED,
      { ...CALM, pops: 'restarts' },
      RELIABLE_POPS,
      'return this.#known.size > 0 || ',
      'return ',
    ),
  ),
  bug(
    'a confirmation that has failed is forgotten',
    DOUBLED,
    { ...CALM, pops: 'elections' },
    RELIABLE_POPS,
    'if (error === undefined) return this.#forget(pops);',
    'return this.#forget(pops);',
  ),
  bug('a member counts as silent before it can answer', DOUBLED, CALM, SILENT_NODES, '+ SILENCE_MS)', ')'),
  bug("no silent member's pops return", STAYS_KEPT, CRASHES, SILENT_NODES, '+ SILENCE_MS)', '+ Infinity)'),
  bug(
    'a restart confirms the pops of the earlier process',
    LOST,
    CRASHES,
    RELIABLE_POPS,
    "this.#giveBack(own, hasRestarted ? 'this node has restarted' : 'their clients got no reply');",
    'this.#confirmed.push(...own);',
  ),
  bug('no wake is kept', LOST, SILENCE, 'src/commands/pops/kept-pops.ts', '? 0 : term;', '? 0 : 0;'),
  bug(
    'the leader releases the wakes of its own term',
    LOST,
    SILENCE,
    GRANTS,
    'Term < engine.term',
    'Term <= engine.term',
  ),
  bug('a wake is answered without a grant', DOUBLED, SILENCE, WITHHELD, " && state === 'granted')", ')'),
  bug(
    'a wake is answered after its return',
    DOUBLED,
    SILENCE,
    WITHHELD,
    "end === 'confirmed' || end === 'dropped'",
    'end !== undefined',
  ),
  bug(
    'a node returns wakes as it does its other pops',
    DOUBLED,
    CALM,
    RELIABLE_POPS,
    '!isWake(pop) && !this.#known',
    '!this.#known',
  ),
  bug(
    'a new leader returns the wakes of earlier terms',
    DOUBLED,
    CRASHES,
    GRANTS,
    'engine.term) this.#decideRelease(pop);',
    "engine.term) this.#decisions.set(pop.idText, 'returned');",
  ),
];
