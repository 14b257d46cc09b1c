// The change stream: HOLDFAST CHANGES gives the changes of keys, in log order.
import { guarded } from '../../server/apply-listener.ts';
import type { Feature } from '../../server/host.ts';
import { CHANGES_API, CHANGES_HELP, changesSubcommand } from './machine/command.ts';
import { ChangeStream } from './server/change-stream.ts';

export const changes: Feature = {
  subcommands: [changesSubcommand],
  help: CHANGES_HELP,
  start: (server) => {
    const feed = new ChangeStream(server);
    server.apis.add(CHANGES_API, feed);
    const watch = (): void => feed.watch();
    return {
      betweenRecords: () => guarded(watch, feed.failed),
      peersMet: () => feed.peersMet(),
      beforeFlush: () => feed.serve(),
      tick: (nowMs) => feed.cron(nowMs),
      info: [{ section: 'stats', fields: () => [['changes_buffer_bytes', feed.bufferBytes]] }],
    };
  },
};
