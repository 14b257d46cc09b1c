// Declares the commands that make and promote a standby.
import { type FeatureCommand, TARGET } from '../../../cli/command.ts';

export const standbyCli: readonly FeatureCommand[] = [
  {
    name: 'follow',
    help: {
      after: 'snapshotter',
      usage: ['PRIMARY:PORT[,...] --to HOST:PORT [--flush] [--primary-tls] [--user U] [--askpass] [--tls ...]'],
      summary: 'make a cluster keep a copy of another, and serve reads',
      text: `The cluster at HOST copies the one at PRIMARY, and then keeps up with it by itself. It refuses writes until \`holdfast promote\`.
Its nodes log in at the primary with their directives follow-user and follow-password. With one address they learn the
primary's other members; with several they use only those.

  --flush               replace the data that the cluster has, also if it follows that primary already
  --primary-tls         PRIMARY's port is a tls-port; the nodes use their own certificate and tls-ca-cert-file
${TARGET}`,
    },
    run: async (args) => (await import('./commands.ts')).follow(args),
  },
  {
    name: 'promote',
    help: {
      after: 'snapshotter',
      usage: ['--to HOST:PORT [--timeout SECONDS | --force | --detach] [--user U] [--askpass] [--tls ...]'],
      summary: 'make a following cluster the primary',
      text: `The primary stops taking writes, the rest arrives, the cluster at HOST takes writes, and the old primary follows it.
Nothing is lost. If the command is interrupted, the clusters finish by themselves; run it again to see the result.

  --timeout SECONDS     change nothing unless the follower catches up within this time (30)
  --force               the primary is lost: take over now, without the writes that have not arrived. The old primary is
                        fenced as soon as it can be reached
  --detach              only stop following: both clusters then take writes
  --incomplete          with --force or --detach: even in the middle of a copy
${TARGET}`,
    },
    run: async (args) => (await import('./commands.ts')).promote(args),
  },
];
