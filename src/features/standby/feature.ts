// A standby: a cluster that replicates from a primary elsewhere, and can take over its writes.
import { guarded } from '../../server/apply-listener.ts';
import type { Feature, ServerHost } from '../../server/host.ts';
import type { Service } from '../../server/service.ts';
import { STANDBY_API } from './machine/api.ts';
import { FOLLOWING_HELP, followingSubcommands } from './machine/commands.ts';
import { followingOf, installRole } from './machine/part.ts';
import { nameOf } from './machine/state.ts';
import { Follow } from './server/follow.ts';
import { followFields, type FollowInfo, writeFollowMetrics } from './server/info.ts';

function start(server: ServerHost): Service {
  const { engine, observers, replicas } = server;
  const following = followingOf(engine.machine);
  const follow = new Follow(server);
  const { source } = follow;
  server.apis.add(STANDBY_API, follow);
  // A cluster that never had to do with another needs no observer.
  following.onChange = () => following.record && observers.add(source);
  following.onChange();
  const watch = (): void => source.watch();
  const info = (): FollowInfo => ({
    state: following.state,
    nowMs: engine.logClock.nowMs(),
    backlogBytes: source.backlogBytes,
  });
  return {
    betweenRecords: () => guarded(watch, replicas.failed),
    applied: () => follow.look(),
    tick: (nowMs) => follow.cron(nowMs),
    stop: () => follow.stop(),
    whyNotReady: () => (following.isCopying ? 'this cluster is loading a copy of its primary' : undefined),
    info: [
      {
        section: 'following',
        own: { title: 'Following', after: 'raft', byDefault: true },
        fields: () => followFields(info()),
      },
    ],
    writeMetrics: (text) => writeFollowMetrics(text, info()),
    describe: () => {
      const { role } = following.state;
      return role.kind === 'primary' ? { role: role.kind } : { role: role.kind, primary: nameOf(role.primary) };
    },
  };
}

export const standby: Feature = {
  subcommands: followingSubcommands,
  help: FOLLOWING_HELP,
  install: installRole,
  start,
};
