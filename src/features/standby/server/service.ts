// Connects the work of a primary or a standby to the node's hooks, INFO and metrics.
import { guarded } from '../../../server/apply-listener.ts';
import type { ServerHost } from '../../../server/host.ts';
import type { Service } from '../../../server/service.ts';
import { STANDBY_API } from '../machine/api.ts';
import { clusterRoleOf } from '../machine/part.ts';
import { nameOf } from '../machine/state.ts';
import { standbyFields, type StandbyInfo, writeStandbyMetrics } from './info.ts';
import { StandbyServer } from './standby-server.ts';

export function start(server: ServerHost): Service {
  const { engine, observers, replicas } = server;
  const clusterRole = clusterRoleOf(engine.machine);
  const standbyServer = new StandbyServer(server);
  const { source } = standbyServer;
  server.apis.add(STANDBY_API, standbyServer);
  // A cluster that never had to do with another needs no observer.
  clusterRole.onChange = () => clusterRole.isUsed && observers.add(source);
  clusterRole.onChange();
  const watch = (): void => source.watch();
  const info = (): StandbyInfo => ({
    state: clusterRole.state,
    nowMs: engine.logClock.nowMs(),
    backlogBytes: source.backlogBytes,
  });
  return {
    betweenRecords: () => guarded(watch, replicas.failed),
    applied: () => standbyServer.reconcile(),
    tick: (nowMs) => standbyServer.cron(nowMs),
    stop: () => standbyServer.stop(),
    ownAlerts: () => standbyServer.ownAlerts(),
    whyNotReady: () => (clusterRole.isCopying ? 'this cluster is loading a copy of its primary' : undefined),
    bufferBytes: () => source.backlogBytes,
    info: [
      {
        section: 'following',
        own: { title: 'Following', after: 'raft', byDefault: true },
        fields: () => standbyFields(info()),
      },
    ],
    writeMetrics: (text) => writeStandbyMetrics(text, info()),
    describe: () => {
      const { role } = clusterRole.state;
      return role.kind === 'primary' ? { role: role.kind } : { role: role.kind, primary: nameOf(role.primary) };
    },
  };
}
