// Holds that an object store destroys nothing but through the check of its names (src/base/store-layout.ts).
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

const SRC = path.join(import.meta.dirname, '../../src');
const S3_REMOVAL = /\b(?:Delete|Abort)[A-Z]\w*Command\(/g;
const FILE_REMOVAL = /\b(?:rm|rmdir|unlink|truncate)(?:Sync)?\(|\bremoveWhole\(/g;
/** The method of a store that takes a checked name, up to its closing brace. */
const CHECKED_METHOD = /^ {2}async #remove\(\w+: Own(?:Key|Name)\b[^]*?^ {2}\}$/m;

const sources = fs
  .readdirSync(SRC, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => ({ file, text: fs.readFileSync(path.join(SRC, file), 'utf8') }));

test('a store removes only in the method that takes a checked name', () => {
  const stores = sources.filter(({ file }) => file.startsWith('snapshots/stores/'));
  const removals = (text: string): string[] => [S3_REMOVAL, FILE_REMOVAL].flatMap((form) => text.match(form) ?? []);
  expect(stores.flatMap(({ text }) => removals(text.replace(CHECKED_METHOD, '')))).toEqual([]);
  expect(stores.flatMap(({ text }) => removals(text))).toHaveLength(4);
});

test('only the check makes a checked name', () => {
  const casting = sources.filter(({ text }) => /\bas Own(?:Key|Name)\b/.test(text));
  expect(casting.map(({ file }) => file)).toEqual(['base/store-layout.ts']);
});
