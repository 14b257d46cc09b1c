// The compose file and the image agree with the product, and the chart's copies with their originals.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { HELM, whyMissing } from '../../scripts/newer-servers.mjs';
import { loadConfig } from '../../src/node/load-config.ts';
import { directiveNamesAndAliases } from '../../src/server/config/directives.ts';
import { passedOverNames } from '../../src/server/config/redis-directives.ts';
import { read, root } from '../docs/markdown.ts';
import { MemoryFiles } from '../server/memory-files.ts';
import { imageVariables, parseYaml, type Labels } from './helm.ts';

const manifest = JSON.parse(read('package.json')) as { files: string[] };

test('each node of the compose file has a valid configuration, and a volume of its own', (context) => {
  if (whyMissing(HELM) !== undefined) return context.skip(whyMissing(HELM));
  type Service = { hostname: string; environment: Labels; volumes: string[] };
  const withDefaults = read('deploy/compose.yaml')
    .replace(/\$\{\w+:-([^}]*)\}/g, '$1')
    .replace(/\$\{(\w+):\?[^}]*\}/g, 'given-$1');
  const { services } = parseYaml<{ services: Record<string, Service> }>(withDefaults)[0]!;
  expect(Object.keys(services)).toEqual(['n1', 'n2', 'n3']);
  for (const [name, { hostname, environment, volumes }] of Object.entries(services)) {
    const files = Object.assign(new MemoryFiles(), {
      hostName: hostname,
      variables: { ...imageVariables(), ...environment },
    });
    const { values } = loadConfig(files, undefined, []);
    expect(values).toMatchObject({ 'node-id': name, 'peer-bind': ['0.0.0.0'], 'shutdown-moves-clients': 'no' });
    // The file has no secret of its own, and demands both.
    expect(values.requirepass).toBe('given-HOLDFAST_REQUIREPASS');
    expect(values['cluster-secret']).toBe('given-HOLDFAST_CLUSTER_SECRET');
    expect(values.peers.map(({ host }) => host)).toEqual(Object.keys(services));
    expect(volumes).toEqual([`${name}:${values.dir}`]);
  }
});

test("the image's build gets all that the package is made from", () => {
  const given = [...read('deploy/Containerfile.dockerignore').matchAll(/^!(.*)/gm)].map(([, name]) => name!);
  expect(given.filter((name) => !fs.existsSync(path.join(root, name)))).toEqual([]);
  const needed = manifest.files.map((file) => file.replace(/^dist\//, 'src/'));
  expect(needed.filter((file) => !given.some((name) => file === name || file.startsWith(`${name}/`)))).toEqual([]);
});

test('the chart has the current alerts', () => {
  const copy = 'deploy/helm/holdfast/files/prometheus-alerts.yml';
  expect(read(copy), `cp config/prometheus-alerts.yml ${copy}`).toBe(read('config/prometheus-alerts.yml'));
});

test('the chart knows the current directives', () => {
  const file = 'deploy/helm/holdfast/files/directives.json';
  const own = [...directiveNamesAndAliases()];
  const lists = {
    known: [...new Set(['include', 'user', ...own.map(([name]) => name), ...passedOverNames()])].sort(),
  };
  const text = `${JSON.stringify(lists, null, 1)}\n`;
  if (process.env['UPDATE_EXAMPLE'] === '1') fs.writeFileSync(path.join(root, file), text);
  expect(read(file), 'run this test with UPDATE_EXAMPLE=1').toBe(text);
});
