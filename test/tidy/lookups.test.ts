// Holds that no look-up of a host name can pass by src/platform/names/lookups.ts, whatever code makes it.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

const ROOT = path.join(import.meta.dirname, '../..');
const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), 'utf8');

const sources = fs
  .readdirSync(path.join(ROOT, 'src'), { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => ({ file, text: read(path.join('src', file)) }));
const filesWith = (pattern: RegExp): string[] =>
  sources.flatMap(({ file, text }) => (pattern.test(text) ? [file] : [])).sort();

test('every entry point of the build routes its look-ups, except the library and the preloads of chaos', () => {
  const table = /^const ENTRIES = \{([^}]*)\}/m.exec(read('scripts/bundle.mjs'))?.[1] ?? '';
  const entries = [...table.matchAll(/: '([^']+)'/g)].map(([, source]) => `${source}.ts`);
  expect(entries).toContain('cli/main.ts');
  const exempt = ['cli/embedded/index.ts', 'cli/chaos/sick-disk.ts', 'cli/stopped-clocks.ts'];
  expect(filesWith(/^routeLookups\(\);$/m)).toEqual(entries.filter((file) => !exempt.includes(file)).sort());
});

test('threads start only through startThread, which connects them to the queue of look-ups', () => {
  // The writers of lines load only node:fs.
  expect(filesWith(/\bnew (\w+\.)?Worker\(/)).toEqual(['node/workers.ts', 'platform/line-writer.ts']);
});

test('only the routing uses node:dns, whose promises and named imports would pass it by', () => {
  expect(filesWith(/(^import (?!type )[^;]* from |import\()'node:dns/m)).toEqual(['platform/names/lookups.ts']);
});
