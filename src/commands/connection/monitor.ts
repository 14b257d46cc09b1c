import { family } from '../spec.ts';

const command = family({ group: 'server' });

export const monitorCommand = command('monitor', {
  arity: 1,
  flags: ['admin', 'noscript', 'loading', 'stale'],
  since: '1.0.0',
  summary: "Sends the connection every command that this node's clients run",
  outsideLog: { concerns: 'node', catchesUp: false, listens: () => true },
  handler: ({ reply, server, session }) => {
    if (session.inExec) return reply.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
    server.watching.monitor(session);
    reply.ok();
  },
});
