// Keeps each feature in its folder: the lists have all of them, and the core's central files name none.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { expect, test } from 'vitest';

const src = fileURLToPath(new URL('../../src', import.meta.url));
const read = (file: string): string => fs.readFileSync(path.join(src, file), 'utf8');

const NAMES = fs
  .readdirSync(path.join(src, 'features'), { withFileTypes: true })
  .flatMap((entry) => (entry.isDirectory() ? entry.name : []));

/** Files that every command passes, or that put the parts together. */
const CORE = [
  ...['all', 'api', 'context', 'declaration', 'holdfast/commands', 'spec'].map((name) => `commands/${name}`),
  ...['engine', 'machine/machine', 'machine/own-records'].map((name) => `engine/${name}`),
  ...['format/machine-snapshot', 'format/sidecar', 'restore/restore'].map((name) => `snapshots/${name}`),
  ...['apply-listener', 'eviction', 'expiry', 'host', 'server'].map((name) => `server/${name}`),
  ...['command-gate', 'dispatcher', 'gate-list', 'local-commands', 'session', 'session-input'].map(
    (name) => `server/sessions/${name}`,
  ),
  ...['holdfast-metrics', 'info', 'info-source', 'metrics'].map((name) => `server/info/${name}`),
  ...['config-file', 'directives', 'relations'].map((name) => `server/config/${name}`),
  'node/node',
  'cli/main',
];

const OF_FEATURES =
  /shard|ownership|standby|following|memcached|bloom|rejson|^.?search|^[\W_]?once|^.?changes[-_]|change(feed|stream)/i;
/** Redis's own sharded Pub/Sub. */
const OF_REDIS = /^'shard'$|shard_?channels/i;

/** Returns the names and strings in the code that belong to a feature. */
function featureWords(code: string): string[] {
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    const word = ts.isMemberName(node) || ts.isStringLiteral(node) ? node.getText() : '';
    if (!word.includes(' ') && OF_FEATURES.test(word) && !OF_REDIS.test(word)) found.push(word);
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile('a.ts', code, ts.ScriptTarget.Latest, true));
  return found;
}

test.each([
  ['feature.ts', 'all.ts'],
  ['directives.ts', 'all-directives.ts'],
  ['cli/entry.ts', 'all-cli.ts'],
])("each feature's %s is in %s", (file, list) => {
  const having = NAMES.filter((name) => file === 'feature.ts' || fs.existsSync(path.join(src, 'features', name, file)));
  expect(having).not.toEqual([]);
  expect(having.filter((name) => !read(`features/${list}`).includes(`'./${name}/${file}'`))).toEqual([]);
});

test('the central files of the core name no feature', () => {
  expect(featureWords("server.otherShards.get('memcached-port'); // standby")).toEqual([
    'otherShards',
    "'memcached-port'",
  ]);
  expect(CORE.flatMap((file) => featureWords(read(`${file}.ts`)).map((word) => `${file}: ${word}`))).toEqual([]);
});
