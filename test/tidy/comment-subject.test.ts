// The lint rules that have doc comments and titles of tests name their subject.
import { Linter } from 'eslint';
import { expect, test } from 'vitest';
import { plainComments, plainTitles } from '../../scripts/lint/comment-subject.mjs';

const faults = (code: string): number => new Linter().verify(code, [plainComments, plainTitles]).length;

test.each(['/** Of the leader. */', '/**\n * What it takes.\n */', "/** Nobody's any more. */"])(
  'refused: %s',
  (comment) => {
    expect(faults(`${comment}\nconst a = 1;`)).toBe(1);
  },
);

test.each([
  '/** Offset of the leader. */',
  '/** Returns what it takes. */',
  '// Of a line within a function, the code around it is the subject.',
])('taken: %s', (comment) => {
  expect(faults(`${comment}\nconst a = 1;`)).toBe(0);
});

test.each([
  ["test('what waits is dropped', run);", 1],
  ["describe('It', run);", 1],
  ['test.skipIf(slow).each(rows)(`one of ${kind}`, run);', 1],
  ["test('a command that waits is dropped', run);", 0],
  ["it('items expire', run);", 0],
  ['test(`${kind} of a key`, run);', 0],
  ["pattern.test('what is no title');", 0],
])('the title in %s has %i faults', (code, count) => {
  expect(faults(code)).toBe(count);
});
