// Lets a session command reply after its handler has returned, also inside EXEC.
import type { LateReply } from '../../commands/api.ts';
import type { Reply } from '../../resp/reply.ts';
import type { ServerHost } from '../host.ts';
import type { SessionView } from './session-view.ts';

/**
 * Replies with the result of `start`. Outside EXEC the connection's next commands wait for that. `takenBack` is called
 * instead of `start` if the EXEC must run again.
 */
export function replyLater<Result>(
  server: Pick<ServerHost, 'flush' | 'guard' | 'options'>,
  session: SessionView,
  reply: Reply,
  write: LateReply<Result>,
  start: (done: (result: Result) => void) => void,
  takenBack?: () => void,
): void {
  if (!session.inExec)
    return session.defer((finish) =>
      start((result) => {
        server.guard(session, () => write(session.deferredReply, result));
        finish();
      }),
    );
  // EXEC cannot wait, so it leaves a hole in its reply.
  const hole = session.order.holeInExec(reply);
  server.options.clock.endOfTurn(() => {
    if (hole.isTakenBack()) takenBack?.();
    else start((result) => server.guard(session, () => hole.fill((to) => write(to, result))));
    server.flush();
  });
}
