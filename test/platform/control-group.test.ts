// Limits of control groups, read from a folder that stands for the root of a machine or a container.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { groupLimits, groupMemoryReader, groupSpareBytes } from '../../src/platform/control-group.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';

const V1_NONE = '9223372036854771712';

function rootWith(groups: string | undefined, files: Record<string, string>): string {
  const root = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-cgroup-'));
  onTestFinished(() => removeWhole(root));
  const write = (name: string, text: string): void => {
    fs.mkdirSync(path.dirname(path.join(root, name)), { recursive: true });
    fs.writeFileSync(path.join(root, name), `${text}\n`);
  };
  if (groups !== undefined) write('proc/self/cgroup', groups);
  for (const [name, text] of Object.entries(files)) write(`sys/fs/cgroup/${name}`, text);
  return root;
}

test.each<[string, string | undefined, Record<string, string>, number, number]>([
  ['no control groups', undefined, {}, Infinity, Infinity],
  ['version 2 without limits', '0::/a', { 'a/memory.max': 'max', 'a/cpu.max': 'max 100000' }, Infinity, Infinity],
  ['version 2 in a container', '0::/', { 'memory.max': '400', 'cpu.max': '50000 100000' }, 400, 0.5],
  [
    'version 2 with a lower limit on a parent',
    '0::/a/b:c/d',
    { 'a/b:c/d/memory.max': '900', 'a/b:c/memory.max': 'max', 'a/memory.max': '300', 'other/memory.max': '1' },
    300,
    Infinity,
  ],
  ['a group outside the namespace', '0::/../a', { 'memory.max': '400' }, Infinity, Infinity],
  [
    'version 1 without limits',
    '4:memory:/a\n3:cpu:/',
    { 'memory/a/memory.limit_in_bytes': V1_NONE, 'cpu/cpu.cfs_quota_us': '-1', 'cpu/cpu.cfs_period_us': '100000' },
    Infinity,
    Infinity,
  ],
  [
    'version 1 with a limit on a parent, beside an empty version 2',
    '9:name=systemd:/\n4:memory:/a/b\n0::/',
    { 'memory/a/b/memory.limit_in_bytes': V1_NONE, 'memory/a/memory.limit_in_bytes': '500' },
    500,
    Infinity,
  ],
  [
    'version 1 in a container, which has its group at the top',
    '4:memory:/docker/1f\n3:cpu,cpuacct:/docker/1f',
    {
      'memory/memory.limit_in_bytes': '400',
      'cpu,cpuacct/cpu.cfs_quota_us': '150000',
      'cpu,cpuacct/cpu.cfs_period_us': '100000',
    },
    400,
    1.5,
  ],
  [
    'version 1 in a container whose parent has the limit',
    '4:memory:/pod/1f',
    {
      'memory/memory.limit_in_bytes': V1_NONE,
      'memory/memory.stat': 'rss 7\nhierarchical_memory_limit 600\ntotal_rss 7',
    },
    600,
    Infinity,
  ],
])('%s', (_what, groups, files, memoryBytes, cpus) => {
  expect(groupLimits('self', rootWith(groups, files))).toEqual({ memoryBytes, cpus });
});

test.each<[string, string, Record<string, string>, number]>([
  ['no limit', '0::/a', { 'a/memory.max': 'max', 'a/memory.stat': 'anon 100' }, Infinity],
  ['version 2 in a container', '0::/', { 'memory.max': '400', 'memory.stat': 'anon_thp 1\nanon 100\nfile 300' }, 300],
  [
    'version 2, where other groups fill the parent',
    '0::/a/b',
    { 'a/b/memory.max': '400', 'a/b/memory.stat': 'anon 100', 'a/memory.max': '900', 'a/memory.stat': 'anon 850' },
    50,
  ],
  [
    'version 2 with a soft limit',
    '0::/',
    { 'memory.max': 'max', 'memory.high': '300', 'memory.stat': 'anon 100' },
    200,
  ],
  [
    'version 1 on a busy machine',
    '4:memory:/a\n0::/',
    {
      'memory/a/memory.limit_in_bytes': '500',
      'memory/a/memory.stat': 'rss 7\ntotal_rss 100',
      'memory/memory.limit_in_bytes': V1_NONE,
      'memory/memory.stat': 'total_rss 9000',
    },
    400,
  ],
  [
    'version 1 in a container whose parent has the limit',
    '4:memory:/pod/1f',
    { 'memory/memory.limit_in_bytes': V1_NONE, 'memory/memory.stat': 'hierarchical_memory_limit 600\ntotal_rss 7' },
    593,
  ],
])('spare memory is what each limit leaves of its own group: %s', (_what, groups, files, bytes) => {
  expect(groupSpareBytes(rootWith(groups, files))).toBe(bytes);
});

test('the last limit stands while the process has no file descriptor left', () => {
  let isShort = false;
  const read = groupMemoryReader(() => {
    if (isShort) throw Object.assign(new Error('too many open files'), { code: 'EMFILE' });
    return { memoryBytes: 2 ** 28, cpus: 1 };
  });
  read();
  isShort = true;
  expect(read()).toBe(2 ** 28);
});
