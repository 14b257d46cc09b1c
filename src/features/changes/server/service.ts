// Runs the change stream on a node.
import { guarded } from '../../../server/apply-listener.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Service } from '../../../server/service.ts';
import { CHANGES_API } from '../machine/command.ts';
import { ChangeStream } from './change-stream.ts';

export function start(server: ServerHost): Service {
  const feed = new ChangeStream(server);
  server.apis.add(CHANGES_API, feed);
  const watch = (): void => feed.watch();
  return {
    betweenRecords: () => guarded(watch, feed.failed),
    peersMet: () => feed.peersMet(),
    beforeFlush: () => feed.serve(),
    tick: (nowMs) => feed.cron(nowMs),
    bufferBytes: () => feed.bufferBytes,
    info: [{ section: 'stats', fields: () => [['changes_buffer_bytes', feed.bufferBytes]] }],
  };
}
