// Directives for the change stream.
import { MiB } from '../../base/limits.ts';
import { int, memory } from '../../server/config/config-kinds.ts';

export const changesDirectives = {
  'changes-buffer-bytes': memory(64 * MiB, MiB, Number.MAX_SAFE_INTEGER, {
    group: 'clients',
    scope: 'node',
    runtime: true,
    docs: 'Memory for the newest changes while a client reads the change stream (HOLDFAST CHANGES). Older ones need a replay of the log.',
  }),
  'changes-idle-seconds': int(300, 2, 2 ** 31 - 1, {
    group: 'clients',
    scope: 'node',
    runtime: true,
    docs: 'Seconds after the last HOLDFAST CHANGES on any node at which this node stops recording changes.',
  }),
};
