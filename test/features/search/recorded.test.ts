// Compares with the recorded answers of Redis Stack. test/redis-suite/README.md must explain each kind of miss.
import { expect, test } from 'vitest';
import { hasOracles, NO_ORACLES } from '../../lib/oracles.ts';
import { type Outcome, outcomesOf } from './recorded.ts';

type Kinds = Readonly<Record<string, (command: string, outcome: Outcome) => boolean>>;

const OF_SEARCH: Kinds = {
  'apostrophes in two words': (command, { exception }) => exception && /\w'\w.*\w'\w/.test(command),
  'sort key of a number': (command, { key_type: type }) => type === 'hash' && command.includes('WITHSORTKEYS'),
};

const OF_AGGREGATE: Kinds = {
  'field of a document that is not loaded': (command, { exception, key_type: type }) =>
    exception && type === 'json' && /load \* apply .*@/.test(command),
  'empty text as a number': (command) => command.includes('""'),
  'substr before the start': (command) => /substr\([^]*, ?-\d+,/.test(command),
  'division by 0': (command) => command.includes('/'),
  'order of TOLIST': (command) => command.includes('tolist'),
  'times before 1970, and parsetime': (command) => /timefmt\(-|parsetime/.test(command),
};

function countsOf(outcomes: readonly Outcome[], kinds: Kinds): Record<string, number> {
  const counts: Record<string, number> = {};
  for (const outcome of outcomes) {
    const command = outcome.cmd.join(' ');
    const kind = outcome.agrees
      ? 'agree'
      : (Object.keys(kinds).find((name) => kinds[name]!(command, outcome)) ?? command);
    counts[kind] = (counts[kind] ?? 0) + 1;
  }
  return counts;
}

test('FT.SEARCH', (context) => {
  if (!hasOracles) return context.skip(NO_ORACLES);
  expect(countsOf(outcomesOf('FT.SEARCH'), OF_SEARCH)).toEqual({
    agree: 30_818,
    'apostrophes in two words': 12,
    'sort key of a number': 36,
  });
});

test('FT.AGGREGATE', (context) => {
  if (!hasOracles) return context.skip(NO_ORACLES);
  expect(countsOf(outcomesOf('FT.AGGREGATE'), OF_AGGREGATE)).toEqual({
    agree: 13_758,
    'field of a document that is not loaded': 1270,
    'empty text as a number': 282,
    'substr before the start': 62,
    'division by 0': 42,
    'order of TOLIST': 32,
    'times before 1970, and parsetime': 14,
  });
});
