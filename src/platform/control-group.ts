// Reads the limits that Linux control groups, of version 2 or 1, set for a process. The limits of parent groups count.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** Errors that say nothing about a limit. */
const PASSING_ERRORS = ['EMFILE', 'ENFILE', 'ENOMEM'];

/** Infinity: no limit. */
export interface GroupLimits {
  readonly memoryBytes: number;
  readonly cpus: number;
}

/** `root`: the folder that has `proc` and `sys`. */
export function groupLimits(pid: number | 'self' = 'self', root = '/'): GroupLimits {
  let memoryBytes = Infinity;
  let cpus = Infinity;
  for (const group of groupsOf(pid, root)) {
    const { controllers, folder } = group;
    memoryBytes = Math.min(memoryBytes, memoryLimitOf(group));
    if (controllers.includes('')) {
      const [quota, period] = textOf(folder, 'cpu.max').split(' ');
      cpus = Math.min(cpus, shareOf(quota, period));
    } else if (controllers.includes('cpu'))
      cpus = Math.min(cpus, shareOf(textOf(folder, 'cpu.cfs_quota_us'), textOf(folder, 'cpu.cfs_period_us')));
  }
  return { memoryBytes, cpus };
}

/**
 * Returns the memory that this process can take before one of its groups is at its limit. The page cache counts as
 * free, since the kernel gives it back.
 */
export function groupSpareBytes(root = '/'): number {
  let spareBytes = Infinity;
  for (const group of groupsOf('self', root)) {
    // Above memory.high the kernel kills nobody, but slows the whole group down.
    const limitBytes = Math.min(memoryLimitOf(group), limitOf(textOf(group.folder, 'memory.high')));
    if (limitBytes === Infinity) continue;
    const usedBytes =
      statisticOf(group, group.controllers.includes('') ? 'anon' : 'total_rss') ?? process.memoryUsage.rss();
    spareBytes = Math.min(spareBytes, limitBytes - Number(usedBytes));
  }
  return spareBytes;
}

interface Group {
  /** Version 2 has one, without a name. */
  readonly controllers: readonly string[];
  readonly folder: string;
  readonly isInnermost: boolean;
}

function groupsOf(pid: number | 'self', root: string): Group[] {
  return textOf(root, `proc/${pid}/cgroup`)
    .split('\n')
    .flatMap((line) => {
      const [, names, group] = /^\d+:([^:]*):(\/.*)$/.exec(line) ?? [];
      // A group outside this process's namespace is not below the mounted one.
      if (names === undefined || group === undefined || group.split('/').includes('..')) return [];
      return foldersOf(path.join(root, 'sys/fs/cgroup', names), group)
        .filter((folder) => fs.existsSync(folder))
        .map((folder, i) => ({ controllers: names.split(','), folder, isInnermost: i === 0 }));
    });
}

function memoryLimitOf(group: Group): number {
  const { controllers, folder, isInnermost } = group;
  if (controllers.includes('')) return limitOf(textOf(folder, 'memory.max'));
  if (!controllers.includes('memory')) return Infinity;
  // A container does not see its parent groups, but version 1 tells their lowest limit. Only the innermost group is
  // asked, since the kernel sums the statistics of all groups below.
  const inherited = isInnermost ? statisticOf(group, 'hierarchical_memory_limit') : undefined;
  return Math.min(limitOf(textOf(folder, 'memory.limit_in_bytes')), limitOf(inherited));
}

function statisticOf({ folder }: Group, name: string): string | undefined {
  const line = textOf(folder, 'memory.stat')
    .split('\n')
    .find((each) => each.startsWith(`${name} `));
  return line?.slice(name.length + 1);
}

/** Returns a reader of this process's memory limit; 0: none below the machine's memory. */
export function groupMemoryReader(read: () => GroupLimits = groupLimits): () => number {
  return keepingLast(0, () => {
    const { memoryBytes } = read();
    return memoryBytes < os.totalmem() ? memoryBytes : 0;
  });
}

/**
 * Returns `read`, but with its last result, or `first`, while its files can't be opened. A node that is out of
 * file descriptors must go on, and needs its limit all the more.
 */
export function keepingLast(first: number, read: () => number): () => number {
  let last = first;
  return () => {
    try {
      last = read();
    } catch (thrown) {
      if (!PASSING_ERRORS.includes((thrown as NodeJS.ErrnoException).code ?? '')) throw thrown;
    }
    return last;
  };
}

/** Lists the folders of a group and its parents. A container may have only the last: its own group is mounted there. */
function foldersOf(mount: string, group: string): string[] {
  const folder = path.join(mount, group);
  return group === '/' ? [folder] : [folder, ...foldersOf(mount, path.dirname(group))];
}

/** No limit is written as "max", as -1, or as a number near 2^63. */
function limitOf(text = ''): number {
  return /^\d+$/.test(text) && Number.isSafeInteger(Number(text)) ? Number(text) : Infinity;
}

function shareOf(quota: string | undefined, period: string | undefined): number {
  return limitOf(period) === Infinity ? Infinity : limitOf(quota) / limitOf(period);
}

function textOf(folder: string, name: string): string {
  try {
    return fs.readFileSync(path.join(folder, name), 'utf8').trim();
  } catch (thrown) {
    // Other systems have no such files, the root group lacks some, and a sandbox may hide them.
    if (!PASSING_ERRORS.includes((thrown as NodeJS.ErrnoException).code ?? '')) return '';
    throw thrown;
  }
}
