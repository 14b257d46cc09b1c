// How the commands of a stream are divided among the parts of a target.
import { expect, test } from 'vitest';
import { SlotSet } from '../../../src/base/slot-set.ts';
import { unconfirmedKeys } from '../../../src/cli/migration/export-target.ts';
import { ownersOf } from '../../../src/cli/migration/layout.ts';
import { libraryChanges } from '../../../src/cli/migration/libraries.ts';
import { divide, routed } from '../../../src/cli/migration/routing.ts';
import { commandOf, textOfCommand } from './commands.ts';

// Slots: b 3300, c 7365, a 15495.
const HALVES = ownersOf(['0-8191', '8192-16383'].map((text) => ({ slots: SlotSet.ofText(text) })));

test.each([
  ['SET a b', ['1: SET a b']],
  ['RENAME b c', ['0: RENAME b c']],
  ['XGROUP CREATE a g 0', ['1: XGROUP CREATE a g 0']],
  ['DEL b a c', ['0: DEL b c', '1: DEL a']],
  ['unlink a b', ['1: unlink a', '0: unlink b']],
  ['MSET b a a b c 3', ['0: MSET b a c 3', '1: MSET a b']],
  ['MSETNX a 1 b 2', ['1: MSETNX a 1', '0: MSETNX b 2']],
  ['MSETEX 3 b 1 a 2 c 3 PXAT 99', ['0: MSETEX 2 b 1 c 3 PXAT 99', '1: MSETEX 1 a 2 PXAT 99']],
  ['VADD a', ['0: VADD a']],
  ['RENAME a b', undefined],
  ['ZUNIONSTORE b 2 c a', undefined],
  ['SORT a STORE b', undefined],
])('%s is divided into %j', (line, shares) => {
  const [command] = routed([commandOf(line)], 1).commands;
  expect(divide(command!, HALVES)?.map(([part, bytes]) => `${part}: ${textOfCommand(bytes)}`)).toEqual(shares);
});

test('a flush undoes the earlier commands of its transaction in its databases', () => {
  const route = (...lines: [string, number][]): unknown => {
    const { flushed, commands } = routed(
      lines.map(([line, db]) => commandOf(line, db)),
      2,
    );
    return [flushed, commands.map(({ bytes }) => textOfCommand(bytes))];
  };
  expect(route(['SET a 1', 0], ['SET b 1', 1], ['FLUSHDB', 1], ['SET c 1', 1])).toEqual([[1], ['SET a 1', 'SET c 1']]);
  expect(route(['SET a 1', 1], ['FLUSHALL ASYNC', 0], ['SET c 1', 0])).toEqual([[0, 1], ['SET c 1']]);
  expect(route(['FLUSHDB', 5], ['FUNCTION FLUSH', 0], ['PUBLISH a b', 0], ['SPUBLISH a b', 0])).toEqual([[], []]);
});

test('an export doubts keys that were refused or past their deadlines, and those computed from them', () => {
  const sent = (keys: string, deadlineMs = Infinity, isMissed = false) => ({ keys: [...keys], deadlineMs, isMissed });
  const step = [
    sent('ax'),
    sent('a', 100),
    sent('b', 101),
    sent('ac'),
    sent('cd'),
    sent('e', Infinity, true),
    sent('bf'),
  ];
  expect([...unconfirmedKeys(step, 100)]).toEqual(['a', 'c', 'd', 'e']);
});

test('libraries that have changed are deleted before any is loaded', () => {
  const libraries = (codes: Record<string, string>) =>
    new Map(Object.entries(codes).map(([name, code]) => [name, Buffer.from(code)]));
  const changes = libraryChanges(
    libraries({ kept: 'k', changed: 'c1', gone: 'g' }),
    libraries({ kept: 'k', changed: 'c2', added: 'a' }),
  );
  expect(changes.map((args) => args.slice(1).join(' '))).toEqual([
    'DELETE changed',
    'DELETE gone',
    'LOAD REPLACE c2',
    'LOAD REPLACE a',
  ]);
});
