// Declares the commands that make and promote a standby.
import { type FeatureCommand, TARGET } from '../../../cli/command.ts';

export const standbyCli: readonly FeatureCommand[] = [
  {
    name: 'standby',
    help: {
      after: 'snapshotter',
      usage: ['PRIMARY:PORT[,...] --to HOST:PORT [--flush] [--primary-tls] [--user U] [--askpass] [--tls ...]'],
      summary: 'make a cluster a standby of another: it keeps a copy, and serves reads',
      text: `The cluster at HOST copies the one at PRIMARY, and then keeps up with it by itself. It refuses writes until \`holdfast promote\`.
Its nodes log in at the primary with their directives standby-user and standby-password. With one address they learn the
primary's other members; with several they use only those.

  --flush               replace the data that the cluster has, also if it is a standby of that primary already
  --primary-tls         PRIMARY's port is a tls-port; the nodes use their own certificate and tls-ca-cert-file
${TARGET}`,
    },
    run: async (args) => (await import('./commands.ts')).standbyCommand(args),
  },
  {
    name: 'promote',
    help: {
      after: 'snapshotter',
      usage: ['--to HOST:PORT [--timeout SECONDS | --force | --detach] [--user U] [--askpass] [--tls ...]'],
      summary: 'make a standby the primary: a switchover, or with --force a failover',
      text: `In a switchover the primary stops taking writes, the rest arrives, and the standby at HOST takes writes. The old primary
becomes its standby. Nothing is lost.
If the command is interrupted, run it again: it finishes what is left, and shows the result.

  --timeout SECONDS     change nothing unless the standby catches up within this time (30)
  --force               the primary is lost: fail over now, without the writes that have not arrived. The old primary is
                        fenced as soon as it can be reached. A shard whose link works first tries a switchover for 3 s
  --detach              only stop replicating: both clusters then take writes
  --incomplete          with --force or --detach: even in the middle of a copy, or beside a lost shard
${TARGET}`,
    },
    run: async (args) => (await import('./commands.ts')).promote(args),
  },
];
