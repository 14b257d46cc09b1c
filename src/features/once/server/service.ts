// Shows the ids of HOLDFAST ONCE in INFO and metrics.
import type { ServerHost } from '../../../server/host.ts';
import type { Service } from '../../../server/service.ts';
import { onceOf } from '../machine/records.ts';

export function start({ engine }: ServerHost): Service {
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
}
