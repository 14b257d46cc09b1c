// Each directive that `holdfast local` or `startCluster` sets is honoured or refused if the user gives it too. The
// directives are read from the nodes' arguments, so a new one is tested without being listed here.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, describe, expect, test } from 'vitest';
import { OWN_DIRECTIVES, planEmbedded } from '../../../src/cli/embedded/launch.ts';
import type { NodePlan } from '../../../src/cli/embedded/nodes.ts';
import { environmentWarning, OVERRIDES, type OverrideName } from '../../../src/cli/embedded/overrides.ts';
import { planLocal } from '../../../src/cli/local.ts';
import { filesWithoutEnvironment } from '../../../src/node/config-files.ts';
import { split } from '../../../src/platform/options.ts';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { type LoadedConfig, readConfig, readGiven } from '../../../src/server/config/config-file.ts';
import { directiveNamesAndAliases, type DirectiveName } from '../../../src/server/config/directives.ts';
import { variableOf } from '../../../src/server/config/environment.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-overrides-'));
afterAll(() => removeWhole(dir));
const directory = path.join(dir, 'data');
fs.mkdirSync(directory);
fs.writeFileSync(path.join(directory, 'secret.conf'), 'cluster-secret generated\n');

/** A value of each directive that no cluster would choose by itself. */
const VALUES: Record<OverrideName, string> = {
  port: '4100',
  dir: path.join(dir, 'elsewhere'),
  'member-data': 'yes',
  shard: 'mine',
  'shard-slots': '1-5',
  'shard-seeds': '127.0.0.1:4200',
  'node-id': 'mine',
  peers: 'n1=127.0.0.1:4300/4301',
  'peer-port': '4400',
  unixsocket: path.join(dir, 'my.sock'),
  'http-port': '4500',
  'tls-port': '4600',
  'sentinel-port': '4700',
  'memcached-port': '4800',
  bind: 'localhost',
  'cluster-id': '0123456789abcdef',
  'cluster-secret': 'mine',
  'object-store': path.join(dir, 'store'),
  snapshotter: 'yes',
  loglevel: 'debug',
  'tls-cert-file': path.join(dir, 'my.pem'),
  'tls-key-file': path.join(dir, 'my.key'),
  'tls-ca-cert-file': path.join(dir, 'my-ca.pem'),
  'tls-auth-clients': 'no',
  'tls-cluster': 'no',
};
const NAMES = Object.keys(OVERRIDES) as OverrideName[];

let files = 0;
function fileWith(text: string): string {
  const file = path.join(dir, `${++files}.conf`);
  fs.writeFileSync(file, `${text}\n`);
  return file;
}

type Plan = (name: string, value: string) => Promise<readonly NodePlan[]>;

function local(...options: string[]): Plan[] {
  const plan = async (...args: string[]): Promise<readonly NodePlan[]> =>
    (await planLocal(['--port', '7000', '--dir', directory, ...options, ...args])).plans;
  return [
    (name, value) => plan(`--${name}`, value),
    (name, value) => plan(`--${name}=${value}`),
    (name, value) => plan('--include', fileWith(`${name} ${value}`)),
  ];
}

function embedded(nodes: number, isTemporary: boolean): Plan[] {
  const plan = (text: string): Promise<NodePlan[]> =>
    Promise.try(() => planEmbedded({ directory, nodes, file: fileWith(text), isTemporary }, 7000));
  return [(name, value) => plan(`${name} ${value}`), (name, value) => plan(`include ${fileWith(`${name} ${value}`)}`)];
}

const SEVERAL: DirectiveName[] = ['port', 'dir', 'node-id', 'peers', 'peer-port'];
/** Each kind of cluster, with the ways to give it a directive, and the directives that it refuses. */
const CLUSTERS: [string, Plan[], readonly DirectiveName[]][] = [
  ['local with one node', local('--nodes', '1'), ['port', 'dir']],
  ['local with TLS and a witness', local('--tls', '--witnesses', '1'), [...SEVERAL, 'member-data']],
  [
    'local with shards',
    local('--nodes', '1', '--shards', '2'),
    [...SEVERAL, 'shard', 'shard-slots', 'shard-seeds', 'cluster-id'],
  ],
  ['startCluster', embedded(1, true), OWN_DIRECTIVES],
  ['startCluster with a directory', embedded(3, false), OWN_DIRECTIVES],
];

function configOf({ args }: NodePlan): LoadedConfig {
  const { file, directives } = split(args);
  return readConfig(filesWithoutEnvironment, file, directives, () => []);
}

function spellingsOf(name: DirectiveName): string[] {
  const names = [...directiveNamesAndAliases()].flatMap(([spelling, meant]) => (meant === name ? spelling : []));
  return [...names, name.toUpperCase()];
}

describe.each(CLUSTERS)('%s', (_, ways, refused) => {
  test('honours or refuses each directive that it sets, in each spelling and from each source', async () => {
    const set = (await ways[0]!('maxmemory', '1gb')).flatMap((plan) => [...configOf(plan).sources.keys()]);
    const names = [...new Set(set).difference(new Set(['maxmemory']))] as OverrideName[];
    expect(NAMES).toEqual(expect.arrayContaining(names));
    for (const name of names) {
      const wanted = readGiven(filesWithoutEnvironment, undefined, [`--${name}`, VALUES[name]]).values[name];
      for (const plans of ways.flatMap((way) =>
        spellingsOf(name).map((spelling) => () => way(spelling, VALUES[name])),
      )) {
        if (refused.includes(name)) {
          await expect(plans(), name).rejects.toThrow(
            new RegExp(`^(command line|.*conf:1): the cluster sets the directive ${name} itself; `),
          );
          continue;
        }
        const found = (await plans()).map((plan) => configOf(plan).values[name]);
        expect(found, name).toEqual(found.map((_each, i) => (name.endsWith('-port') ? Number(wanted) + i : wanted)));
      }
    }
  });
});

test.for(['cluster-id', 'peers', 'unixsocket'] as const)(
  'shards share no %s, even if they set none themselves',
  async (name) => {
    await expect(local('--nodes', '1', '--shards', '2')[0]!(name, VALUES[name])).rejects.toThrow(
      'cannot share one value',
    );
  },
);

test('each node has a port of its own after the one that is given', async () => {
  for (const name of ['sentinel-port', 'memcached-port'] as const) {
    const plans = await embedded(3, true)[0]!(name, '4000');
    expect(plans.map((plan) => configOf(plan).values[name])).toEqual([4000, 4001, 4002]);
  }
});

test('a temporary cluster runs a snapshotter if it is given an object-store, and archives at the stop of each node', async () => {
  const dutiesOf = async (name: string, value: string): Promise<boolean[][]> =>
    (await embedded(2, true)[0]!(name, value)).map((plan) => [configOf(plan).values.snapshotter, plan.archivesAtStop]);
  expect(await dutiesOf('object-store', VALUES['object-store'])).toEqual([
    [true, true],
    [false, true],
  ]);
  expect(await dutiesOf('maxmemory', '1gb')).toEqual([
    [false, false],
    [false, false],
  ]);
});

test('the environment reaches no node, and a warning names its variables without their values', () => {
  for (const variable of NAMES.map(variableOf))
    expect(environmentWarning({ [variable]: 'secret', HOME: '/' })).toMatch(new RegExp(`ignore ${variable}$`));
  expect(environmentWarning({ HOLDFAST_DIST: 'dist', HOLDFAST_PORT: '' })).toBeUndefined();
});

test.each([
  [[], 4101],
  [['--tls'], 4601],
  [['--tls', '--tls-cluster', 'no'], 4101],
])('the seeds of local shards name a tls-port only if nodes use TLS: %j', async (flags, seedPort) => {
  const ports = ['--port', '4100', '--tls-port', '4600'];
  const files = ['tls-cert-file', 'tls-key-file', 'tls-ca-cert-file'].flatMap((name) => [`--${name}`, 'some.pem']);
  const { plans } = await planLocal([
    '--dir',
    directory,
    '--shards',
    '2',
    '--nodes',
    '1',
    ...ports,
    ...files,
    ...flags,
  ]);
  expect(plans[0]!.args).toContain(`127.0.0.1:${seedPort}`);
});
