// Directives for the tier. Each node has its own.
import { MiB } from '../../base/limits.ts';
import { TIER_DISK_SHARE } from '../../base/memory-needs.ts';
import {
  bool,
  type DirectiveRules,
  memory,
  memoryOrPercent,
  text,
  type ValuesOf,
} from '../../server/config/config-kinds.ts';
import type { CoreValues } from '../../server/config/core-directives.ts';

/** Less is a size without its unit. */
const SIZE_BYTES_MIN = 16 * MiB;

export const tierDirectives = {
  'tier-dir': text('', {
    group: 'memory',
    scope: 'node',
    docs:
      'Directory on a local SSD for the values that do not fit in tier-memory. Its files are gone after a stop. It ' +
      'needs an object-store. Empty: all data are in memory.',
  }),
  'tier-memory': memory(0, 0, Number.MAX_SAFE_INTEGER, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs:
      'Memory for all keys and the hot values, on a node with tier-dir. Above it, the values that were not used for ' +
      'longest go to that disk. A node lowers it to what its memory-limit allows.',
  }),
  'tier-disk-max': memory(0, 0, Number.MAX_SAFE_INTEGER, {
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs: `Most disk space in tier-dir. Writes get OOM when the cold values take ${100 * TIER_DISK_SHARE} % of it. 0: all that is free there, less tier-disk-reserve.`,
  }),
  'tier-disk-reserve': memoryOrPercent({
    group: 'memory',
    scope: 'node',
    runtime: true,
    docs:
      'Free space that the tier leaves on the disk of tier-dir: a size, or a percentage of that disk, such as 20%. ' +
      'It always leaves 64mb, or an eighth of the disk if that is less.',
  }),
  'tier-cools-all': bool(false, {
    group: 'memory',
    scope: 'node',
    hidden: true,
    docs: 'For tests: moves values of any size to the tier before each command.',
  }),
};

export const tierRules: DirectiveRules<CoreValues & ValuesOf<typeof tierDirectives>> = {
  *mistakes(values, { hasObjectStore }) {
    const { 'tier-memory': memoryBytes, 'tier-disk-max': diskBytes, 'tier-disk-reserve': reserve } = values;
    if (values['tier-dir'] === '') {
      if (memoryBytes > 0)
        yield { directive: 'tier-memory', problem: 'needs a disk for the other values: set tier-dir' };
      if (diskBytes > 0)
        yield { directive: 'tier-disk-max', problem: 'limits a tier, and there is none: set tier-dir' };
      if (reserve.bytes > 0 || reserve.percent > 0)
        yield { directive: 'tier-disk-reserve', problem: 'limits a tier, and there is none: set tier-dir' };
      return;
    }
    if (memoryBytes < SIZE_BYTES_MIN)
      yield {
        directive: 'tier-memory',
        problem: `tier-dir needs the memory for keys and hot values: expected at least 16mb, not ${memoryBytes} bytes`,
      };
    if (diskBytes > 0 && diskBytes < SIZE_BYTES_MIN)
      yield { directive: 'tier-disk-max', problem: `${diskBytes} bytes hold no tier: expected 0, or at least 16mb` };
    if (!hasObjectStore)
      yield { directive: 'tier-dir', problem: 'needs an object-store, whose snapshots fill the tier at each start' };
    if (values['snapshot-source'] === 'replay' && values.snapshotter)
      yield {
        directive: 'snapshot-source',
        problem: 'replay keeps all data in the memory of the snapshotter, which a node with tier-dir lacks: use node',
      };
  },
};
