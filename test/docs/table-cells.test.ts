// A table cell is for look-up. A longer explanation belongs in prose or a list.
import { expect, test } from 'vitest';
import { pages, prose } from './markdown.ts';

const CELL_WORDS_MAX = 50;

/** Returns the length and the first words of each cell that is too long. Words are counted as `wc -w` does. */
function longCells(text: string): string[] {
  return prose(text)
    .split('\n')
    .filter((line) => line.trimStart().startsWith('|'))
    .flatMap((row) => row.split(/(?<!\\)\|/))
    .map((cell) => cell.trim().split(/\s+/))
    .filter((words) => words.length > CELL_WORDS_MAX)
    .map((words) => `${words.length} words: ${words.slice(0, 6).join(' ')}`);
}

test(`no table cell has more than ${CELL_WORDS_MAX} words`, () => {
  expect(pages.flatMap(({ file, text }) => longCells(text).map((cell) => `${file}: ${cell}`))).toEqual([]);
});

test('the check counts each cell by itself, and only cells', () => {
  const longest = 'a '.repeat(CELL_WORDS_MAX);
  expect(longCells(`| ${longest}| ${longest}|`)).toEqual([]);
  expect(longCells(`| b | ${longest}a |`)).toEqual(['51 words: a a a a a a']);
  expect(longCells(`| ${longest}b\\|c |`)).toHaveLength(1);
  expect(longCells(`${longest}a\n\`\`\`\n| ${longest}a |\n\`\`\`\n`)).toEqual([]);
});
