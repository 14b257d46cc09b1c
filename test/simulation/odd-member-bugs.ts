// Seeded bugs in what the members do when one of them differs.
import type { SeededBug } from './seeded-bugs.ts';

const bug = (name: string, rule: string, file: string, from: string, to: string): SeededBug => ({
  name,
  edits: [{ file, from, to }],
  options: { oddMember: true, nodes: 3, chaosMs: 4000, faults: ['crash'], workload: { thinkMs: 20 } },
  rules: [rule],
  isQuick: false,
});

export const ODD_MEMBER_BUGS: readonly SeededBug[] = [
  bug(
    "a checkpoint carries the leader's digest, whatever the others say",
    'machine',
    'src/server/agreement/tally.ts',
    "return verdict('majority', shared);",
    "return verdict('majority', own.digest);",
  ),
  bug(
    'a leader does not wait for the digests of the others',
    'machine',
    'src/server/agreement/tally.ts',
    'isAwaited && ballot === undefined',
    'isAwaited && false',
  ),
  bug(
    'a member that drops out keeps its clients',
    'odd member',
    'src/server/agreement/healing.ts',
    'else this.#gaps.sendAway(sessions.values());',
    '',
  ),
  bug(
    'members that wait for a majority stay out when it comes',
    'liveness',
    'src/engine/machine/checkpoints.ts',
    "return before?.kind === 'outvoted' ? before : undefined;",
    'return before;',
  ),
];
