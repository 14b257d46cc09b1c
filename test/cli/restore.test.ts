// `holdfast restore` as a whole, in this process: what it makes, what it refuses, and what a node makes of a restore
// that did not finish.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { planNodes } from '../../src/cli/embedded/nodes.ts';
import { init } from '../../src/cli/init.ts';
import { restore } from '../../src/cli/restore.ts';
import { digestText, type Machine } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { SnapshotRestore } from '../../src/snapshots/format/machine-snapshot.ts';
import { decodeRestoreMeta, RestoreFile } from '../../src/snapshots/format/restore-files.ts';
import { openDirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { freshSeed } from '../lib/seeds.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { archived, type Archived } from '../snapshots/archived.ts';
import { silentReport } from '../snapshots/log-model.ts';

beforeEach(() => {
  // The command would lower the priority of all tests of this process.
  vi.spyOn(os, 'setPriority').mockReturnValue(undefined);
});

interface World extends Archived {
  readonly dir: string;
  readonly from: readonly string[];
}

async function world(begins?: Parameters<typeof archived>[2]): Promise<World> {
  const dir = tempDir();
  const objects = path.join(dir, 'objects');
  return {
    ...(await archived(freshSeed(), await openDirectoryStore(objects), begins)),
    dir,
    from: ['--store', objects],
  };
}

/** What it printed. */
async function run(...args: readonly string[]): Promise<string> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await restore(args);
  const text = write.mock.calls.map(([chunk]) => String(chunk)).join('');
  write.mockRestore();
  return text;
}

async function refusal(...args: readonly string[]): Promise<string> {
  const thrown: unknown = await run(...args).then(
    () => undefined,
    (error: unknown) => error,
  );
  expect(thrown).toBeInstanceOf(OperationalError);
  return (thrown as Error).message;
}

function load(dir: string): Machine {
  const loading = new SnapshotRestore(
    DEFINITION,
    silentReport,
    () => 0,
    fs.readFileSync(path.join(dir, RestoreFile.sidecar)),
  );
  loading.feed(fs.readFileSync(path.join(dir, RestoreFile.rdb)));
  return loading.end();
}

const refusedInit = (dir: string): string => {
  try {
    init(undefined, ['--dir', dir, '--node-id', 'n1', '--port', '7001'], false);
  } catch (thrown) {
    return (thrown as Error).message;
  }
  return '';
};

describe('holdfast restore', () => {
  test('makes directories of a new cluster that has published nothing', async () => {
    const { dir, from, log } = await world();
    const index = log.published[1]!.index + 5;
    const to = path.join(dir, 'new');
    const output = await run(...from, '--at', String(index), '--dir', to, '--nodes', '2');
    expect(output).toContain(`restored to entry ${index}`);
    expect(output).toContain(`digest ${log.digests[index]}`);
    for (const name of ['n1', 'n2']) {
      const meta = decodeRestoreMeta(fs.readFileSync(path.join(to, name, RestoreFile.meta), 'utf8'), 'x');
      expect(meta.clusterId).not.toBe('c');
      const machine = load(path.join(to, name));
      // The old cluster's record would name an object that is not this cluster's, and be offered to its members.
      expect(machine.publishing.newest).toBeUndefined();
      expect({ index: machine.appliedIndex, digest: digestText(machine.digest()) }).toEqual({
        index,
        digest: meta.digest,
      });
    }
    expect(
      init(undefined, ['--dir', path.join(to, 'n1'), '--node-id', 'n1', '--peers', 'n1=a:1,n2=b:2'], false).clusterId,
    ).not.toBe('c');
    expect(await refusal(...from, '--at', String(index), '--dir', to)).toContain('exists and is not empty');
  });

  test('--at takes an entry, a time, or a time ago', async () => {
    const { from, log } = await world();
    const index = log.published[1]!.index + 5;
    const plan = (at: string): Promise<string> => run(...from, '--dry-run', '--at', at);
    expect(await plan(String(index))).toContain(`snapshot at entry ${log.published[1]!.index} `);
    expect(await plan(new Date(log.timeAt(index)).toISOString())).toContain(`at entry ${log.published[1]!.index} `);
    expect(await plan('-0s')).toContain(`to ${log.lastIndex}, `);
    expect(await refusal(...from, '--at', 'noon')).toMatch(/--at must be a time .* not 'noon'/);
  });

  test('an end in the middle leaves nothing that a node begins from', async () => {
    const { dir, from, log } = await world();
    const to = path.join(dir, 'new');
    await run(...from, '--at', String(log.lastIndex), '--dir', to, '--nodes', '3');
    const [first, second] = [path.join(to, 'n1'), path.join(to, 'n2')];
    fs.rmSync(path.join(second, RestoreFile.meta));
    expect(refusedInit(second)).toMatch(/restore has no restore.json: .*did not finish.*would start empty/);
    expect(await refusal(...from, '--at', String(log.lastIndex), '--dir', to)).toContain(
      'holds a restore that did not finish: remove it',
    );
    fs.rmSync(path.join(first, RestoreFile.meta));
    expect(refusedInit(first)).toContain('did not finish');
  });

  test('in the order that makes that true: all folders, all data, and then every restore.json', async () => {
    const { dir, from, log } = await world();
    const to = path.join(dir, 'new');
    const seen: string[] = [];
    const check = (): void => {
      const names = ['n1', 'n2', 'n3'];
      const has = (file: string): string => names.filter((name) => fs.existsSync(path.join(to, name, file))).join();
      seen.push(`${has(RestoreFile.folder)} | ${has(RestoreFile.sidecar)} | ${has(RestoreFile.meta)}`);
    };
    const fsync = vi.spyOn(fs, 'fsyncSync').mockImplementation(check);
    onTestFinished(() => fsync.mockRestore());
    await run(...from, '--at', String(log.lastIndex), '--dir', to, '--nodes', '3');
    const steps = seen.filter((step, i) => step !== seen[i - 1]);
    expect(steps[0]).toBe('n1 |  | ');
    expect(steps.filter((step) => step.includes('| n1')).every((step) => step.startsWith('n1,n2,n3 |'))).toBe(true);
    expect(
      steps
        .filter((step) => step.endsWith('n1') || step.endsWith('n1,n2'))
        .every((step) => step.startsWith('n1,n2,n3 | n1,n2,n3 |')),
    ).toBe(true);
    expect(steps.at(-1)).toBe('n1,n2,n3 | n1,n2,n3 | n1,n2,n3');
  });

  test('no restore.json is there before all of it is', async () => {
    const { dir, from, log } = await world();
    const to = path.join(dir, 'new');
    const metas = ['n1', 'n2', 'n3'].map((name) => path.join(to, name, RestoreFile.meta));
    let seen = 0;
    const original = fs.writeFileSync;
    const watched = vi.spyOn(fs, 'writeFileSync').mockImplementation((...args) => {
      for (const meta of metas) {
        if (!fs.existsSync(meta)) continue;
        decodeRestoreMeta(fs.readFileSync(meta, 'utf8'), meta);
        seen++;
      }
      original(...args);
    });
    onTestFinished(() => watched.mockRestore());
    await run(...from, '--at', String(log.lastIndex), '--dir', to, '--nodes', '3');
    // Of the first when the second is written, and of both with the third.
    expect(seen).toBe(3);
  });

  test('reports what it cannot write, and removes what it made', async () => {
    const { dir, from, log } = await world();
    const to = path.join(dir, 'new');
    const copy = vi.spyOn(fs, 'copyFileSync').mockImplementation(() => {
      throw Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });
    });
    onTestFinished(() => copy.mockRestore());
    expect(await refusal(...from, '--at', String(log.lastIndex), '--dir', to, '--nodes', '2')).toMatch(
      /new cannot be written: ENOSPC.*each of the 2 nodes needs space/,
    );
    copy.mockRestore();
    expect(fs.readdirSync(to)).toEqual([]);
    fs.mkdirSync(path.join(to, 'lost+found'));
    expect(await run(...from, '--at', String(log.lastIndex), '--dir', to, '--nodes', '2')).toContain('created ');
  });

  test('moments that are none, and dry runs', async () => {
    const { dir, from, log } = await world();
    const to = path.join(dir, 'new');
    for (const time of [
      '2026-02-30T12:00:00Z',
      '2026-01-31T12:00:00',
      '2026-13-01T00:00:00Z',
      'yesterday',
      '2026-01-31T25:00:00Z',
    ]) {
      expect(await refusal(...from, '--at', time, '--dir', to), time).toContain('--at must be a time with its zone');
    }
    expect(await refusal(...from, '--dir', to)).toContain('restore needs --at');
    expect(await run(...from, '--at', new Date(log.timeMs).toISOString(), '--dry-run')).toContain(
      'dry run: nothing was written',
    );
    expect(fs.existsSync(to)).toBe(false);
  });
});

describe('the members of a restored cluster', () => {
  const initIn = (dir: string, name: string, ...directives: readonly string[]): ReturnType<typeof init> =>
    init(undefined, ['--dir', dir, '--node-id', name, '--port', '2', '--peer-port', '1', ...directives], false);

  test.each([3, 1])(
    'are those of the end of the log, with their addresses, also when they came after the moment (in round %i)',
    async (replaced) => {
      const { dir, from, log } = await world((round, model) => {
        if (round === replaced) model.configure('n1', 'n3', 'n4');
      });
      const to = path.join(dir, 'new');
      const index = log.published[0]!.index + 1;
      expect(await run(...from, '--at', String(index), '--dir', to, '--nodes', '3')).toContain(
        'its members are n1=n1:1, n3=n3:1, n4=n4:1',
      );
      expect(fs.readdirSync(to)).toEqual(['n1', 'n3', 'n4']);
      // As the restore says, `holdfast local` starts them too.
      const plans = planNodes({ dir: to, nodes: 3, port: 7100, snapshots: false, directives: [] });
      expect(plans.map(({ name, create }) => [name, create?.nodeId])).toEqual([
        ['n1', 1],
        ['n3', 2],
        ['n4', 3],
      ]);
      expect(() => planNodes({ dir: to, nodes: 1, port: 7100, snapshots: false, directives: [] })).toThrow(
        /holds a cluster of 3 nodes, not 1/,
      );
      // What n1 and n3 were first started with, and n4, which was added later: the two kinds would each begin a
      // cluster.
      const before = 'n1=a:1,n2=b:1,n3=c:1';
      for (const name of ['n1', 'n3']) {
        expect(() => initIn(path.join(to, name), name, '--peers', before)).toThrow(
          /this configuration names n1, n2, n3, but .* was restored for n1, n3, n4. Name these in peers, or remove peers from/,
        );
      }
      expect(() => initIn(path.join(to, 'n4'), 'n2')).toThrow(/this node is n2, but .* was restored for n1, n3, n4/);
      expect(() => initIn(path.join(to, 'n4'), 'n4', '--peer-port', '5')).toThrow(
        /would listen on 5, but the other members expect n4 on n4:1/,
      );
      const members = [1, 2, 3].map((id, i) => ({
        id,
        name: ['n1', 'n3', 'n4'][i]!,
        host: ['n1', 'n3', 'n4'][i]!,
        port: 1,
        clientPort: 2,
      }));
      expect(initIn(path.join(to, 'n4'), 'n4')).toMatchObject({ nodeId: 3, members });
      expect(initIn(path.join(to, 'n1'), 'n1')).toMatchObject({ nodeId: 1, members });
      // On another machine.
      expect(initIn(path.join(to, 'n3'), 'n3', '--peers', 'n3=x:1/2,n1=y:1/2,n4=z:1/2')).toMatchObject({
        nodeId: 2,
        members: members.map((member, i) => ({ ...member, host: ['y', 'x', 'z'][i] })),
      });
    },
  );

  test('may have other names, and are then the same on every node too', async () => {
    const { dir, from, log } = await world((_, model) => model.configure('n1', 'n3', 'n4'));
    const restoreTo = async (to: string, nodes: string): Promise<string> =>
      run(...from, '--at', String(log.lastIndex), '--dir', path.join(dir, to), '--nodes', nodes);
    await restoreTo('named', 'east,west');
    expect(fs.readdirSync(path.join(dir, 'named'))).toEqual(['east', 'west']);
    expect(() => initIn(path.join(dir, 'named/east'), 'east')).toThrow(
      /names east, but .* was restored for east, west. Name them in peers with their addresses/,
    );
    expect(initIn(path.join(dir, 'named/east'), 'east', '--peers', 'west=a:1,east=b:1').nodeId).toBe(1);
    expect(await restoreTo('more', '5')).toContain('its members are the 5 named by peers');
    expect(() => initIn(path.join(dir, 'more/n1'), 'n1')).toThrow(/names n1, but .* was restored for 5 members/);
    await restoreTo('one', '1');
    expect(initIn(path.join(dir, 'one/n1'), 'other').members).toHaveLength(1);
    for (const nodes of ['0', '8', '1.5', 'a,a', 'a,', 'a b'])
      expect(await refusal(...from, '--at', '9', '--dir', path.join(dir, 'x'), '--nodes', nodes)).toContain(
        `not '${nodes}'`,
      );
  });

  test('are those of the configuration or its data directory, if nobody ever came or went', async () => {
    const { dir, log, from } = await world();
    const to = path.join(dir, 'new');
    const args = ['--object-store', from[1]!, '--at', String(log.lastIndex)];
    await run(...args, '--dir', to, '--node-id', 'a', '--peers', 'a=h:1,b=i:2');
    expect(fs.readdirSync(to)).toEqual(['a', 'b']);
  });
});
