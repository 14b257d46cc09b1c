// `holdfast chaos` with a fresh seed: it breaks what it can, and finds nothing wrong.
// Tier: all
import fs from 'node:fs';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { OVERLOAD_KEYS } from '../../src/cli/chaos/eager-clients.ts';
import { FAULTS } from '../../src/cli/chaos/faults.ts';
import { ChaosNodes } from '../../src/cli/chaos/nodes.ts';
import { WORKLOAD_NAMES } from '../../src/cli/chaos/run.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { has, needs } from '../lib/needs.ts';
import { tempDir } from './lib/cluster.ts';
import { runHoldfast } from './lib/node-process.ts';
import { freePort, freePorts } from './lib/ports.ts';

const SECONDS = Number(process.env['CHAOS_SECONDS'] ?? 20);
/** A busy machine takes long to start the nodes, and to judge what they have answered. */
const PATIENCE_MS = (SECONDS + 180) * 1000;

test(
  'faults of all kinds over all workloads break no promise',
  async () => {
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    const { exit, output } = await runHoldfast(['chaos', '--duration', `${SECONDS}s`, '--dir', dir], PATIENCE_MS);
    console.log(output);
    expect(exit.code, output).toBe(0);
    const [folder = ''] = fs.readdirSync(dir);
    expect(fs.readdirSync(path.join(dir, folder)).sort()).toEqual([
      'history.jsonl',
      'n1.log',
      'n2.log',
      'n3.log',
      'report.html',
      'run.sqlite',
    ]);
    const lines = fs
      .readFileSync(path.join(dir, folder, 'history.jsonl'), 'utf8')
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line) as { workload?: string; fault?: string });
    expect(new Set(lines.flatMap(({ workload }) => workload ?? []))).toEqual(new Set(WORKLOAD_NAMES));
    expect(lines.filter(({ fault }) => fault !== undefined).length).toBeGreaterThan(0);
  },
  PATIENCE_MS + 10_000,
);

test.for(['log-slow', 'volume-freezes', 'output-unread'])(
  'the others serve during %s of the leader, which shows that it is sick',
  { timeout: PATIENCE_MS + 10_000 },
  async (fault, context) => {
    needs(context, 'procfs');
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    const options = ['--faults', fault, '--workloads', 'counter', '--duration', '5s', '--dir', dir];
    const { exit, output } = await runHoldfast(['chaos', ...options], PATIENCE_MS);
    expect(exit.code, output).toBe(0);
    expect(output).toMatch(/\nservice during the fault: (1 kept, 0 broken|0 kept, 0 broken, 1 undecided)/);
    const page = fs.readFileSync(path.join(dir, fs.readdirSync(dir)[0]!, 'report.html'), 'utf8');
    expect(page).toMatch(new RegExp(`id="service".*${fault} n\\d \\(leader\\).*(log line|/ready|undecided)`));
  },
);

test(
  'overload only slows a cluster, and leaves no key behind',
  async () => {
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    const directives = ['--memory-limit', '512mb'];
    const nodes = await ChaosNodes.start({ dir, nodes: 3, port: await freePorts(3), snapshots: false, directives });
    onTestFinished(() => nodes.end());
    await FAULTS.overload(nodes, new Prng(1), () => undefined);
    expect(await nodes.askLeader('INFO', 'commandstats')).toMatch(/cmdstat_copy:calls=[1-9]/);
    expect(await nodes.askLeader('EXISTS', ...OVERLOAD_KEYS)).toBe('0');
  },
  PATIENCE_MS,
);

test(
  'a node that fails the clients of an overload is a violation',
  async () => {
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    const options = [
      '--nodes',
      '1',
      '--faults',
      'overload',
      '--workloads',
      'counter',
      '--duration',
      '5s',
      '--dir',
      dir,
    ];
    const limit = ['--client-output-buffer-limit', 'normal', '64kb', '0', '0'];
    const { exit, output } = await runHoldfast(['chaos', ...options, ...limit], PATIENCE_MS);
    expect(exit.code, output).toBe(1);
    expect(output).toMatch(/VIOLATED all: overload: .*a client of n1 that pipelines large reads was disconnected/);
  },
  PATIENCE_MS + 10_000,
);

test('two shards break no promise while their slots move and their link is cut', async () => {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const faults = has('loopback range') ? 'link-cut' : 'none';
  const options = ['--shards', '2', '--nodes', '1', '--faults', faults, '--duration', '5s', '--dir', dir];
  const { exit, output } = await runHoldfast(['chaos', ...options], PATIENCE_MS);
  expect(exit.code, output).toBe(0);
  expect(output).toMatch(/2 nodes in 2 shards\n[1-9]\d* answered/);
});

test(
  'a primary and its standby, each with a witness, break no promise while they switch over',
  async (context) => {
    needs(context, 'loopback range');
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    const isLong = process.env['CHAOS_SECONDS'] !== undefined;
    const extent = isLong ? ['--duration', `${SECONDS}s`] : ['--duration', '10s', '--faults', 'kill-leader,link-cut'];
    const options = ['--standby', '--witnesses', '1', ...extent, '--dir', dir];
    const { exit, output } = await runHoldfast(['chaos', ...options], PATIENCE_MS);
    console.log(output);
    expect(exit.code, output).toBe(0);
    expect(output).toMatch(/6 nodes in a primary and its standby\n[1-9]\d* answered[^]*\nswitchovers: [1-9]/);
  },
  PATIENCE_MS + 10_000,
);

test(
  'two shards and their standby break no promise while each switches over',
  async (context) => {
    needs(context, 'loopback range');
    const dir = tempDir();
    onTestFinished(() => removeWhole(dir));
    const isLong = process.env['CHAOS_SECONDS'] !== undefined;
    const extent = isLong
      ? ['--duration', `${SECONDS}s`]
      : ['--nodes', '1', '--duration', '8s', '--faults', 'link-cut'];
    const options = ['--shards', '2', '--standby', '--standby-nodes', '1', ...extent, '--dir', dir];
    const { exit, output } = await runHoldfast(['chaos', ...options], PATIENCE_MS);
    expect(exit.code, output).toBe(0);
    expect(output).toMatch(
      /in 2 shards of a primary and its standby\n[1-9]\d* answered[^]*\nswitchovers: ([2-9]|\d\d)/,
    );
  },
  PATIENCE_MS + 10_000,
);

test('a disk that fails before its node serves ends no run', async () => {
  const dir = tempDir();
  onTestFinished(() => removeWhole(dir));
  const nodes = await ChaosNodes.start({ dir, nodes: 1, port: await freePort(), snapshots: false, directives: [] });
  onTestFinished(() => nodes.end());
  /** The first write to the disk fails, and the node is to lead. */
  class Least extends Prng {
    override below = (): number => 0;
    override chance = (): boolean => true;
  }
  await FAULTS['disk-fails'](nodes, new Least(1), () => undefined);
  await nodes.ready(0);
  expect(await nodes.leader()).toBe(0);
});

test.each([
  [['--duration', 'soon'], "--duration must be a time such as 90s, 30m or 2h, not 'soon'"],
  [['--faults', 'kill,flood'], `, sick; 'flood' is unknown`],
  [['--faults', 'sick', '--nodes', '2'], 'the fault sick needs Linux, and one cluster of at least three nodes'],
  [['--faults', 'tier-hangs', '--tier-dir', 'tier'], 'the fault tier-hangs needs '],
  [['--faults', 'cut-off', '--follower-writes', 'error'], 'with the defaults of follower-writes'],
  [['--faults', 'kill,link-cut'], 'the fault link-cut needs --standby'],
  [['--standby-nodes', '1'], '--standby-nodes needs --standby'],
  [['--workloads', 'work'], "'work' is unknown"],
  [['--witnesses', '2'], "--witnesses must be a whole number from 0 to 1, not '2'"],
  [['--witnesses', '2'], "--witnesses must be a whole number from 0 to 1, not '2'"],
  [['--nodes', '9'], "--nodes must be a whole number from 1 to 7, not '9'"],
])('%j is refused', async (args, message) => {
  const { exit, output } = await runHoldfast(['chaos', ...args]);
  expect(exit.code).toBe(1);
  expect(output).toContain(message);
});
