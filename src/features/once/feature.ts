// HOLDFAST ONCE: writes with an id, which run once however often they are sent.
import type { Feature } from '../../server/host.ts';
import { ONCE_HELP, onceCommand } from './machine/command.ts';
import { installIds, onceOf } from './machine/records.ts';

export const once: Feature = {
  subcommands: [onceCommand],
  help: ONCE_HELP,
  install: installIds,
  start: ({ engine }) => {
    const records = onceOf(engine.machine);
    return {
      info: [
        {
          section: 'raft',
          fields: () => [
            ['once_ids', records.ids.count],
            ['once_bytes', records.ids.bytes],
          ],
        },
      ],
      writeMetrics: (text) => {
        text.one('holdfast_once_ids', 'gauge', 'Ids that HOLDFAST ONCE remembers', records.ids.count);
        text.one(
          'holdfast_once_bytes',
          'gauge',
          'Bytes of those ids that count towards once-bytes-max',
          records.ids.bytes,
        );
      },
    };
  },
};
