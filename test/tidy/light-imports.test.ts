// Every process loads the features' directives and command lines at its start, so these must not load the engine.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const src = fileURLToPath(new URL('../../src', import.meta.url));
/** Matches imports that load code at once: neither `import type` nor `import()`. */
const STATIC_IMPORT = /^import (?!type )[^;]*? from '(\.[^']+\.ts)';/gm;
const HEAVY = /^(engine|store)\/|^features\/\w+\/(machine|server)\/|^commands\/(?!common\/glob\.ts)/;

function heavyFilesOf(entry: string): string[] {
  const loaded = new Set([entry]);
  for (const file of loaded)
    for (const [, specifier] of fs.readFileSync(path.join(src, file), 'utf8').matchAll(STATIC_IMPORT))
      loaded.add(path.join(path.dirname(file), specifier!));
  return [...loaded].filter((file) => HEAVY.test(file));
}

test.each(['cli/main.ts', 'server/config/config-file.ts'])('%s loads no code of the engine', (entry) => {
  expect(heavyFilesOf(entry)).toEqual([]);
});

test('a snapshotter loads no service of a feature', () => {
  expect(heavyFilesOf('cli/snapshotter.ts').filter((file) => /^features\/\w+\/server\//.test(file))).toEqual([]);
});

test('the check finds the engine in a node', () => {
  expect(heavyFilesOf('node/node.ts')).toContain('engine/machine/machine.ts');
});
