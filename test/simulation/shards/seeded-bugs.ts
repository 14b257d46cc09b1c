// Seeded bugs in the protocol that moves slots.
import type { SeededBug } from '../seeded-bugs.ts';

/** Rules that a lost, doubled or stale value violates. */
const WRONG_DATA = ['history', 'once', 'whole'];

const bug = (name: string, rules: readonly string[], file: string, from: string, to: string): SeededBug => ({
  name: `shards: ${name}`,
  edits: [{ file, from, to }],
  options: { shards: true, secondDay: false },
  rules,
});

export const SHARD_BUGS: readonly SeededBug[] = [
  bug(
    'a giver that gets no answer opens its slots again',
    ['one owner'],
    'src/features/shards/server/slots/move-source.ts',
    "let verdict = 'none';",
    "let verdict = 'refused';",
  ),
  bug(
    'a receiver says that it refuses, and still takes a late OPEN',
    ['one owner'],
    'src/features/shards/machine/state.ts',
    'if (this.taking?.from === from && this.taking.attempt <= attempt) this.refuseTaking();',
    '',
  ),
  bug(
    'steps of an earlier attempt count',
    ['one owner', ...WRONG_DATA],
    'src/features/shards/machine/state.ts',
    'return this.taking?.from === from && this.taking.attempt === attempt;',
    'return this.taking?.from === from;',
  ),
  {
    ...bug(
      'only the gate judges writes',
      WRONG_DATA,
      'src/features/shards/machine/record-slots.ts',
      'ownership.open.has(slot) ? undefined',
      'true ? undefined',
    ),
    isQuick: true,
  },
  bug(
    'only the gate judges reads',
    WRONG_DATA,
    'src/server/sessions/local-commands.ts',
    'slot !== SEVERAL_SLOTS && context.slots.isOpen(slot)',
    'true',
  ),
  bug(
    'changes during the copy are not sent after CLOSE',
    WRONG_DATA,
    'src/features/shards/server/slots/move-source.ts',
    '(yield* sendAll(() => copy.nextKeys(true), send)) ??',
    '',
  ),
  bug(
    'ids of ONCE stay behind',
    WRONG_DATA,
    'src/features/once/machine/ids.ts',
    'if (slot >= 0 && slots?.has(slot) === true)',
    'if (false)',
  ),
  bug(
    "the receiver's time is not raised",
    ['expiry'],
    'src/features/shards/machine/steps.ts',
    'if (closedMs > logTimeMs) {',
    'if (false) {',
  ),
  {
    name: 'shards: a copy takes its place without a fence',
    edits: [
      {
        file: 'src/features/shards/server/slots/roster-keeper.ts',
        from: "id === NOBODY ? '' : yield*",
        to: "true ? '' : yield*",
      },
      {
        file: 'src/features/shards/server/slots/roster-keeper.ts',
        from: 'if (isForced || id === NOBODY)',
        to: 'if (true)',
      },
      {
        file: 'src/features/shards/machine/roster-steps.ts',
        from: '(replacing.isForced || holder === NOBODY)',
        to: 'true',
      },
    ],
    options: { shards: true, secondDay: true },
    rules: ['one owner'],
  },
  {
    ...bug(
      'copies go on together while one is missing',
      ['one owner'],
      'src/features/shards/server/slots/regroup.ts',
      'if (missing !== undefined)',
      'if (false)',
    ),
    options: { shards: true, secondDay: true },
  },
];
