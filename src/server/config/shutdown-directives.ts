// Directives for the clean stop.
import { int, oneOf } from './config-kinds.ts';

export const shutdownDirectives = {
  'shutdown-delay': int(0, 0, 3600, {
    group: 'operation',
    runtime: true,
    docs:
      'Seconds for which a node serves on after SIGTERM while /ready answers 503, so that a load balancer stops ' +
      'sending clients. The node then closes its connections between commands. A second signal ends the delay.',
  }),
  'shutdown-timeout': int(10, 0, 2 ** 31 - 1, {
    group: 'operation',
    runtime: true,
    docs:
      'Seconds that a clean stop waits for the leadership transfer and for pending replies. Clients get up to half ' +
      'of them to move to another node.',
  }),
  'shutdown-moves-clients': oneOf('safe', ['safe', 'all', 'no'], {
    group: 'operation',
    runtime: true,
    docs:
      'Which clients a clean stop first sends to another node. safe: those that survive a later crash of that node. ' +
      'all: node-redis and ioredis get its address too. no: for clients that cannot reach the addresses in peers.',
  }),
};
