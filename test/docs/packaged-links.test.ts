// The manual is also read in the installed package, which has only the `files` of package.json.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { links, read, root } from './markdown.ts';

/** Files that npm packs whatever `files` says. */
const ALWAYS_PACKED = ['package.json', 'README.md', 'LICENSE'];

const { files } = JSON.parse(read('package.json')) as { files: string[] };
/** Packed files and folders. The build's output is left out, since it has no pages and may not exist yet. */
const packed = [...ALWAYS_PACKED, ...files.filter((entry) => !entry.startsWith('dist/'))];

const isPacked = (file: string): boolean => packed.some((entry) => file === entry || file.startsWith(`${entry}/`));

function filesIn(entry: string): string[] {
  const full = path.join(root, entry);
  if (!fs.statSync(full).isDirectory()) return [entry];
  return fs.readdirSync(full, { recursive: true, encoding: 'utf8' }).map((file) => path.join(entry, file));
}

/** Returns the links of a page whose targets the package lacks. */
function deadLinks(file: string, text: string): string[] {
  return links(text)
    .filter((link) => !/^(?:https?:|#)/.test(link))
    .filter((link) => !isPacked(path.join(path.dirname(file), link.split('#')[0] ?? '')));
}

test('every link of a packed page leads to a packed file', () => {
  const packedPages = packed.flatMap(filesIn).filter((file) => file.endsWith('.md'));
  expect(packedPages).toEqual(expect.arrayContaining(['README.md', 'docs/tier.md']));
  expect(packedPages.flatMap((file) => deadLinks(file, read(file)).map((link) => `${file}: ${link}`))).toEqual([]);
});

test('the check finds a link to a file that only a checkout has', () => {
  const text = '[a](../src/base/limits.ts) [b](tier.md#monitor) [c](../docs-old/x.md#y) [d](#e) [f](../LICENSE)';
  expect(deadLinks('docs/any.md', text)).toEqual(['../src/base/limits.ts', '../docs-old/x.md#y']);
});
