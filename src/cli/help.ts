// Help texts: the overview of all commands, and the details for `holdfast COMMAND --help`. A command's text must
// name all its subcommands and options, since typos.ts takes its suggestions from there.
import { OperationalError } from '../base/errors.ts';
import { nearestName } from '../base/nearest-name.ts';
import { featureCommands } from '../features/all-cli.ts';
import { VERSION } from '../node/version.ts';
import { type Help, TARGET } from './command.ts';

const FILE = `FILE has the syntax of redis.conf. config/holdfast.conf describes every directive and its default.
The environment overrides FILE: HOLDFAST_NODE_ID sets node-id, and HOLDFAST_X_FILE names a file with the value of X.
--directive value on the command line overrides both. --include PATH reads another file.`;

const CLUSTER = `  --cluster ID          the cluster, if several share the store; without it they are listed
  --cluster-name NAME   instead of an id: the cluster that has this name now; with --shard NAME, that shard of it`;

const STORE = `STORE says where the snapshots are:
  --store URL           a directory, or s3://bucket/prefix?endpoint=…&region=…
${CLUSTER}
  --key-file FILE       the encryption keys
or, instead of these, a node's configuration: [FILE] [--directive value ...].`;

const AT = `  --at MOMENT           a time with its zone (2026-01-31T12:00:00Z), a time ago (-30s, -90m, -2h, -1d), or a log index`;

const IGNORE_CHECKPOINTS = `  --ignore-checkpoints yes
                        go past checkpoints that the replay does not match, and list them. The data may then differ
                        from what clients saw`;
const MEMORY = `  --memory SIZE         the memory that the copy of the data may take (what is free, less 128mb)`;
const TIER = `  --tier-dir DIR        keep only the keys in this command's memory, and the values in DIR while it runs
  --tier-disk-reserve S the free space to leave on the disk of DIR: a size, or a percentage such as 20%`;

const CORE_COMMANDS = {
  local: {
    usage: ['[--nodes N] [--witnesses N] [--shards S] [--port P] [--dir D] [--tls] [--directive value ...]'],
    summary: 'run a cluster on this machine, for trials and development',
    text: `Starts N nodes as separate processes, reports when they are ready, restarts a node that is killed or fails, and stops
them all on Ctrl-C. The first start creates the data directories; later starts reuse them.

  --nodes N             1 to 7 nodes (3)
  --witnesses N         the last N nodes are witnesses, which keep the log and no data; fewer than half of all (0)
  --shards S            S shards of N nodes each, with equal parts of the slots, for clients in cluster mode (none). A higher
                        number at a later start adds shards without slots
  --port P              client ports P, P+1, … (6379); peer ports are 10000 higher; 0: any free ports
  --dir D               the data (./data): a directory for each node, and their snapshots
  --tls                 clients and nodes use TLS, with certificates from a CA that is created in D/tls
  --directive value     for every node, such as --maxmemory 1gb; config/holdfast.conf lists them all. Only warnings are
                        logged; --loglevel notice shows more`,
  },
  start: {
    usage: ['[FILE] [--directive value ...]'],
    summary: 'run this node; if its directory is empty, first found, join or rejoin its cluster',
    text: `The one command for every start of every node, as in a container. With data it is \`holdfast serve\`. With an empty
directory it asks the nodes in peers, and enters their cluster. It founds one only if all founders answer that they are
empty, and the object store has no backup of it. Otherwise it waits, and says why in its log, /ready and INFO.

  --peers LIST          all members: n1=host:peer-port/port,n2=…
  --cluster-secret S    the same on all nodes
  --cluster-size N      found the cluster with the first N of peers, by their names (all)
  --cluster-name NAME   the name of its backups in the object store
  --restore-if-empty yes
                        if all members are empty, restore the newest backup with this cluster-name. Later writes are lost
  --restore-to-moment ID MOMENT [users-of-moment] [ignore-checkpoints]
                        replace the cluster ID by its backup of a time or a log index, once all founders have this setting
  --restore-from-survivor ID NAME [MOMENT] [users-of-moment] [ignore-checkpoints]
                        replace it likewise by the data of the member NAME, if the others are lost. With
                        ignore-checkpoints, both go past checkpoints that the replay does not match, and log them.
                        With users-of-moment, they bring back the logins that were revoked since
  --replaces-cluster ID the cluster ID is gone for good, and this one takes its place. Needed after holdfast restore,
                        for --restore-to-moment without its directories, and for a backup without a name

${FILE}`,
  },
  init: {
    usage: ['[FILE] [--rejoin yes] [--join HOST:PORT] [--directive value ...]'],
    summary: "create this node's data directory (run once)",
    text: `Run it once on each machine, then \`holdfast serve\` with the same configuration. A node without a data directory does
not start, so an unmounted disk never becomes a new, empty cluster. A new cluster begins once all its members have met.

  --rejoin yes          for a member whose directory is lost: it rejoins the cluster
  --join HOST:PORT      for a member that was added later, or whose cluster has changed members since it was created

${FILE}`,
  },
  serve: {
    usage: ['[FILE] [--directive value ...]'],
    summary: 'run this node',
    text: `Runs in the foreground until SIGTERM or Ctrl-C, which stop it cleanly. Needs the data directory that \`holdfast init\` created.

The directives that most nodes need:
  --dir D               the data directory (./)
  --port P              the client port (6379); 0: a free port, which is logged, or no port if unixsocket is set
  --bind ADDRESS ...    the addresses to listen on for clients (all)
  --requirepass P       the password for clients
  --node-id NAME        this node's name in peers (n1)
  --peers LIST          all members: n1=host:peer-port/port,n2=…
  --object-store URL    where snapshots are stored: a directory, or s3://bucket/prefix

${FILE}`,
  },
  doctor: {
    usage: ['[FILE] [--json] [--directive value ...]'],
    summary: "check a node's configuration and machine, and suggest fixes",
    text: `Checks the configuration, the data directory and its disk, the clock, memory and limits, ports, the other members, the
object store and certificates, and lists the cluster's alerts. Run it as the user that the node runs as, before the first
start or next to the running node. It writes a little test data to the disk and the object store, removes it, and
changes nothing else.

Without FILE and directives, in the folder where \`npm start\` or \`holdfast local\` is running with its data in ./data, it
checks every node of that cluster.

Each line begins with ok, note (worth knowing) or problem. Exits with 1 if there is a problem, with 2 if the command line is wrong.

  --json                print JSON: {"problems": N, "findings": [{"check", "level", "text"}, ...]}

${FILE}`,
  },
  status: {
    usage: ['[--to HOST:PORT] [--json] [--user U] [--askpass] [--tls ...]'],
    summary: "show the cluster's members and alerts",
    text: `Any member with data answers for the whole cluster. Without --to and --config, in the folder where \`npm start\` or
\`holdfast local\` is running with its data in ./data, it asks that cluster.

Exits with 0 if there is no alert, with 1 if there is one, and with 2 if no member answers or the command line is wrong.

${TARGET}
  --json                print a line of JSON for each cluster: {"node", "leader", "cluster", "term", "members": [...],
                        "alerts": [{"name", "severity", "member", "text", "advice"}, ...]}`,
  },
  health: {
    usage: ['[alive | ready | voting] [FILE] [--directive value ...]'],
    summary: 'ask the node on this machine whether it is well, for health checks',
    text: `Asks the node's http-port, prints the answer or the reason, and exits with 0 or 1.

  alive                 the process answers
  ready                 the node takes clients (the default)
  voting                the member votes, knows a leader and has caught up; also for a witness

${FILE}`,
  },
  rescue: {
    usage: ['[FILE] [--dir D]'],
    summary: 'create a user with all permissions, when all passwords are lost',
    text: `Run it on the machine of a running node, as the node's user or as root. It needs no password, only write access to
the node's data directory. It prints the new user's password, which works on all nodes at once.

  FILE or --dir D       the node's configuration, or its data directory`,
  },
  snapshotter: {
    usage: ['[FILE] [--directive value ...]'],
    summary: 'tail the log, archive it and make snapshots (serve starts one by default)',
    text: `\`serve\` starts this process for a node that has an object-store. To run it elsewhere, give it the node's configuration
with cluster-id set, and set \`snapshotter no\` on the nodes. At SIGTERM it archives the end of the log, and exits with 3
if it cannot within shutdown-timeout.

${FILE}`,
  },
  addnode: {
    usage: ['NAME HOST:PEERPORT/PORT --to HOST:PORT [--user U] [--askpass] [--tls ...]'],
    summary: 'add a member to the cluster',
    text: `${TARGET}

Then, on the new member's machine: holdfast init FILE --join HOST:PORT, and holdfast serve FILE. It votes once it has caught up.`,
  },
  movenode: {
    usage: ['NAME HOST:PEERPORT/CLIENTPORT --to HOST:PORT [--askpass] [--tls ...]'],
    summary: 'change the address of a member',
    text: `${TARGET}

The member keeps its data directory and its vote. This is not needed when only the IP address behind a host name changes.`,
  },
  removenode: {
    usage: ['NAME --to HOST:PORT [--force] [--user U] [--askpass] [--tls ...]'],
    summary: 'remove a member from the cluster',
    text: `${TARGET}
  --force               remove it even while a new member is catching up, and the cluster would tolerate one failure less;
                        or if a single member with data would be left beside a witness

The removed node stops by itself.`,
  },
  resize: {
    usage: ['N --to HOST:PORT [--wait-seconds S] [--user U] [--askpass] [--tls ...]'],
    summary: 'set the number of members',
    text: `Nodes that run \`holdfast start\` join the cluster while it has fewer than N members. If it has more, the leader removes
those with data and the highest names, one at a time, and this command returns once they are gone. Run it before you
stop them. Witnesses count too.

  --wait-seconds S      give up after this time; a size that was set stays (120)
${TARGET}`,
  },
  members: {
    usage: ['--to HOST:PORT [--user U] [--askpass] [--tls ...]'],
    summary: 'list the members, their replication progress and their health',
    text: TARGET,
  },
  upgrade: {
    usage: [
      '--to HOST:PORT --restart COMMAND [--wait-seconds N] [--user U] [--askpass] [--tls ...]',
      '--finish --to HOST:PORT [--user U] [--askpass] [--tls ...]',
    ],
    summary: 'restart the members one at a time, waiting for each to vote again',
    text: `${TARGET}
  --restart COMMAND     the shell command that restarts one member, named by $HOST, $PORT and $NAME:
                        --restart 'ssh root@$HOST systemctl restart holdfast'
  --wait-seconds N      how long a member may take to come back and catch up (600)
  --finish              restart nothing, but raise the machine version that machine-version-hold has kept, on all shards.
                        The earlier release cannot open the data after that

Followers restart first. The leader transfers leadership before its turn. If a member does not come back, the command
exits with 1 and restarts no others.`,
  },
  snapshot: {
    usage: [
      'list STORE',
      'verify [--all] [--index N] [--memory SIZE] [--tier-dir DIR] STORE',
      'export --out FILE.rdb [--index N] STORE',
      'copy --to URL [--index N] [--to-key-file FILE] [--to-profile NAME] STORE',
      'create --to HOST:PORT [--user U] [--askpass] [--tls ...]',
    ],
    summary: 'list, verify, export, copy or create snapshots',
    text: `  list                  show the snapshots, the span of time that can be restored, and the last verification
  verify                load the newest snapshot as a node would, and replay the archive after it; --all: every snapshot.
                        The result is recorded in the store, for the nodes to show, unless --index is given
  export                write a snapshot as an RDB file for redis-server, which needs modules for some types
  copy                  keep a snapshot in another directory or s3://bucket/prefix, where no retention deletes it
  create                make a snapshot now, and wait until it is published

  --index N             use the snapshot with this index instead of the newest
  --to-key-file FILE    encrypt the copy with these keys instead of those of STORE; '' for no encryption
  --to-profile NAME     the AWS profile with the credentials for the copy's bucket
${MEMORY}
${TIER}
${TARGET}

${STORE}`,
  },
  restore: {
    usage: [
      '--at MOMENT --dir NEW [--nodes N] [--dry-run] STORE',
      '--from-node DIR [--at MOMENT] --dir NEW [--nodes N] [STORE]',
    ],
    summary: 'restore a point in time into the data directories of a new cluster',
    text: `${AT}
  --from-node DIR       from the data directory of a surviving node, combined with STORE if given
  --dir NEW             a directory that does not exist yet
  --nodes N             how many nodes the new cluster has, 1 to 7, or their names: n1,n3,n4 (the old members,
                        or 3 if the backup does not name them)
  --dry-run             only print what would be done
  --users-of-moment yes take exactly the users of MOMENT, with the logins that were revoked since
  --password-file FILE  a password that was set since MOMENT and is to stay valid, as requirepass in STORE's FILE does;
                        or --askpass
${IGNORE_CHECKPOINTS}
${MEMORY}
${TIER}

${STORE}`,
  },
  disown: {
    usage: ['ID --store URL', 'ID [FILE] [--directive value ...]'],
    summary: 'declare that a successor, such as the trial of a recovery, replaces nothing',
    text: `Stop all nodes of the successor first: this command does not, and two clusters would take writes. It deletes nothing.
The nodes of the replaced cluster go on by themselves if they wait, and no node continues the successor or enters it.

  ID                    the successor's id, from the alert or from the reason of a waiting node
  --store URL           a directory, or s3://bucket/prefix?endpoint=…&region=…
  FILE                  instead of --store: a node's configuration`,
  },
  log: {
    usage: [
      'query --key K [--from MOMENT] [--at MOMENT] [--audit FILE] [--out FILE] STORE',
      'query --in FILE --key K [--from MOMENT] [--at MOMENT]',
      'deletions [--min-keys N] [--from MOMENT] [--at MOMENT] [--audit FILE] STORE',
    ],
    summary: 'show who changed a key, or find a flush or a mass deletion',
    text: `Replays a range of the archived log, starting from the snapshot before it. It does not touch the cluster.
It needs as much memory as the data.

  query                 print who changed a key, when, and to what
  deletions             print each FLUSHALL, FLUSHDB, SWAPDB and mass deletion, with the moment before it.
                        holdfast key restore --match '*' --at MOMENT brings the keys of a database back

  --min-keys N          (deletions) the keys that a client must delete, at ten or more a second (1000)
  --key K               print the changes of this key
  --out FILE            write the changes of all keys, or of K, to an SQLite file
  --in FILE             query such a file instead of replaying the log
${AT},
                        after which to stop (the end of the archive)
  --from MOMENT         the first moment to show (the oldest)
  --audit FILE          an audit log, for the names and addresses of clients. Repeat it for other nodes and for rotated
                        files, which may end in .gz. The audit-log of a node's configuration is read anyway
${IGNORE_CHECKPOINTS}
${MEMORY}

STORE is the configuration of a node: [FILE] [--directive value ...], or instead
  --store URL           a directory, or s3://bucket/prefix?endpoint=…&region=…
${CLUSTER}
  --key-file FILE       the encryption keys
  --from-node DIR       the data directory of a stopped node whose log has newer entries, combined with STORE`,
  },
  key: {
    usage: [
      'show KEY --at MOMENT [--db N] [--limit N] [--raw] FILE',
      'restore KEY --at MOMENT [--db N] [--as OTHER] [--ttl S] [--replace] [--dry-run] FILE',
      'show | restore --match PATTERN --at MOMENT ...',
    ],
    summary: 'show a key as it was, or bring it back into the running cluster',
    text: `Makes a second copy of the data in this process, from the snapshot before MOMENT and the archived log. It refuses
if the machine has no memory for that. Exits with 1 if KEY did not exist then, or is not restored.

${AT}
  --match PATTERN       all keys that match, as in SCAN, instead of KEY
  --db N                the database (0)
  --escaped             KEY, PATTERN and OTHER have escapes such as \\xff and \\n, as redis-cli prints them
  --limit N             (show) print at most N elements of a key (100)
  --raw                 (show) print only the bytes of a string, or the text of a document
  --as OTHER            (restore) under another name; with --match, * stands for the old name: 'old:*'
  --ttl S               (restore) expire in S seconds, 0: never. Without it a key keeps its expiry time, and is left out
                        if that has passed
  --replace             (restore) overwrite a key that exists now; without it that key is left out
  --dry-run             (restore) only print what would be done
  --wait-seconds N      how long to wait for the archive to reach MOMENT (30)
${IGNORE_CHECKPOINTS}
${MEMORY}

FILE is a node's configuration, which names the node and its object store. Instead of it, or in addition:
  --store URL           the store: a directory, or s3://bucket/prefix?endpoint=…&region=…
${CLUSTER}
  --key-file FILE       the encryption keys
${TARGET}`,
  },
  import: {
    usage: [
      'FILE... --to HOST:PORT [--user U] [--askpass] [--tls ...] [--check] [--force] [--skip-unsupported]',
      'redis://[USER:PASSWORD@]HOST[:PORT] --to HOST:PORT [--check] [--scan] [--cut-over] [--flush] [--user U] [--askpass] [--tls ...] [--skip-unsupported]',
    ],
    summary: 'import a dump, an append-only file or a live server or cluster of Redis or Valkey',
    text: `From a file: reads and checks the whole file, then sends its keys as writes. FILE is a dump (dump.rdb), the folder
appendonlydir or its manifest, or the single appendonly.aof that Redis wrote before 7.0. Several files are the shards of
one backup. Each key goes to the shard that owns it.

From a live server (redis://, or rediss:// for TLS; redis-server 7 or 8, Valkey up to 9, Holdfast): replicates from it
and shows the lag. Any node of a Redis Cluster stands for all its masters, and any member of a shard for all
shards, whatever slots they have. To cut over, type 'cut over' and Enter, or send kill -USR2; --cut-over does it as soon
as the lag is small. Writes are then paused in the whole source, and the command exits with 0 once the last one has
arrived. An interrupted import resumes if it is run again within an hour. The import survives failovers; if slots move on
either side, the import stops and needs --flush.

With --scan, for a source that refuses PSYNC, such as ElastiCache (Redis from 5.0 on, Valkey): copies by SCAN and DUMP,
and follows keyspace notifications. It can't pause the source: stop all writers, then cut over. The cut-over compares all
keys and repairs them; the import says beforehand how long that takes. A write meanwhile aborts it.

${TARGET}
  --check               only check both sides, and list what could not be tried; changes nothing. Every import checks first
  --force               (file) overwrite existing keys; without it the target must be empty
  --flush               (live) if a full sync is needed, delete the target's data first
  --skip-unsupported    skip what Holdfast does not support, and report how much was skipped
${MEMORY.replace('the memory', '(live) the memory')}
${TIER}
  --ignore-keys PATTERN (--scan) changes of these keys do not abort the cut-over; needs notifications, and may be repeated
  --keys-per-second N   (--scan) most keys to read in a second before the cut-over; default 10000
  --mib-per-second N    (--scan) most MiB likewise; default 20
  --source-askpass      (live) prompt for the source's password; or use --source-password-file FILE, which each login reads
  --source-cacert FILE  the CA to trust for rediss://; --source-cert FILE --source-key FILE for a client certificate
  --source-any-name     accept every certificate of that CA, whatever its name; only for a CA of your own`,
  },
  export: {
    usage: [
      'redis://[USER:PASSWORD@]HOST[:PORT] --from HOST:PORT [--check] [--as-client] [--cut-over] [--flush] [--skip-type TYPE] [--user U] [--askpass] [--tls ...]',
    ],
    summary: 'replicate all data to a live server or cluster of Redis or Valkey',
    text: `Copies all data and then every change, and shows the lag. One server for one cluster becomes a replica of the member
named by --from, and must be able to reach that address. From shards, into a Redis Cluster, or with --as-client, this
command holds a copy of database 0 and writes to all masters as a client; it stops if slots move or a master is lost.

To cut over, type 'cut over' and Enter, or send kill -USR2; --cut-over does it as soon as the lag is small. Writes are
then paused on all members. The command exits with 0 once the target has the last one and takes writes. From then on
the source answers READONLY, until you send it HOLDFAST WRITABLE.

${TARGET.replace('--to HOST:PORT  ', '--from HOST:PORT')}
  --check               only check both sides, and list what could not be tried; changes nothing. Every export checks first
  --as-client           for a server that refuses CONFIG or REPLICAOF, as managed services do
  --flush               delete the target's data
  --skip-type TYPE      for a target without the module, leave out ReJSON-RL (JSON), MBbloom-- or trietype0 (suggestions)
${MEMORY}
${TIER}
  --target-askpass      prompt for the server's password; or use --target-password-file FILE, which each login reads
  --target-cacert FILE  the CA to trust for rediss://; --target-cert FILE --target-key FILE for a client certificate
  --target-any-name     accept every certificate of that CA, whatever its name; only for a CA of your own`,
  },
  chaos: {
    usage: [
      '[--duration 60s] [--nodes N] [--witnesses N] [--shards S] [--standby [--standby-nodes N]] [--seed N] [--faults LIST] [--workloads LIST] [--ballast SIZE] [--dir D] [--directive value ...]',
      '--target HOST:PORT,... [--start COMMAND --stop COMMAND] [--duration 60s] [--seed N] [--workloads LIST] [--dir D]',
      '--report HISTORY',
    ],
    summary: 'inject faults into a test cluster, and check that nothing is lost or wrong',
    text: `Starts N nodes, runs clients against them while it injects faults, and checks every answer. Exits with 0 only if no
guarantee was violated. Writes report.html and run.sqlite.

  --duration T          how long to inject faults: 90, 90s, 30m, 2h (60s)
  --nodes N             1 to 7 nodes (3)
  --witnesses N         the last N nodes are witnesses, which keep the log and no data; fewer than half of all (0)
  --shards S            S shards of N nodes each, with slots moving all the time; each fault strikes one shard (none)
  --standby             a primary and a standby of N nodes each, which switch over all the time. With --shards each
                        shard has one, and no slots move
  --standby-nodes N     another number of nodes for the clusters that begin as the standby
  --seed N              selects the faults and commands (a random seed, which is printed)
  --faults LIST         any of kill, kill-leader, kill-all, pause, suspend, restart, transfer, isolate, one-way, ring, slow,
                        lossy, replace, wipe, disk-fails, disk-slow, clock, fatal-command, log-ahead; with --standby or --shards
                        also link-cut, link-slow, link-narrow, link-lossy, and without them overload; with one cluster of three
                        nodes or more on Linux also log-lags, log-slow, log-hangs, log-hangs-long, volume-freezes, engine-hangs,
                        tier-slow, tier-hangs, store-slow, store-hangs, store-hangs-all, cut-off, cut-in, cut-out,
                        output-unread, or sick for all of these; none: no faults (all)
  --workloads LIST      any of register, counter, append, bank, queue, once, set, hash, leaderboard, transactions, inventory, expiry,
                        changes, search (all)
  --ballast SIZE        write this much data before the first fault, and check it; nodes get more time to start (none)
  --dir D               where to create the run's folder, with the history and the nodes' logs (./chaos)
  --directive value     for every node
  --target HOST:PORT,...
                        test an existing, empty cluster of any server that speaks the Redis protocol
  --start, --stop       shell commands that start and stop the leader; PORT and HOST name that node,
                        OTHER_PORT and OTHER_HOST the next one
  --report HISTORY      write report.html and run.sqlite for a run's history.jsonl, next to it`,
  },
  version: { usage: [''], summary: 'print the release', text: '' },
} as const satisfies Record<string, Help>;

/** All commands that have help, in the order of the overview. */
export const COMMANDS: ReadonlyMap<string, Help> = new Map(
  Object.entries(CORE_COMMANDS).flatMap((core): Array<[string, Help]> => [
    core,
    ...featureCommands.flatMap(({ name, help }): Array<[string, Help]> =>
      help?.after === core[0] ? [[name, help]] : [],
    ),
  ]),
);

export function overview(): string {
  const lines = [...COMMANDS].map(([name, { summary }]) => `  holdfast ${name.padEnd(12)} ${summary}`);
  return (
    `holdfast ${VERSION}: a primary database that speaks Redis\n` +
    '\nusage: holdfast COMMAND [options]\n' +
    `\n${lines.join('\n')}\n\nholdfast COMMAND --help describes a command. --name=value is the same as --name value.\n` +
    'To try it out: holdfast local, then redis-cli.\n'
  );
}

export function unknownCommand(given: string): OperationalError {
  const meant = nearestName(
    given,
    [...COMMANDS.keys(), 'help', '--help', '--version'].filter((name) => name !== given),
  );
  const advice = meant === undefined ? `\n\n${overview()}` : `; did you mean ${meant}?`;
  return new OperationalError('CONFIG', `command line: unknown command '${given}'${advice}`);
}

export function helpOf(name: string): string | undefined {
  const help = COMMANDS.get(name);
  if (help === undefined) return undefined;
  const { usage, summary, text } = help;
  const forms = usage.map((form, i) => `${i === 0 ? 'usage:' : '      '} holdfast ${name} ${form}`.trimEnd());
  return `${summary[0]!.toUpperCase()}${summary.slice(1)}.\n\n${forms.join('\n')}\n${text === '' ? '' : `\n${text}\n`}`;
}

/** Returns the command to explain: '' for the overview, undefined if no help is asked for. */
export function helpAsked([command, ...args]: readonly string[]): string | undefined {
  if (command === undefined || command === '--help' || command === '-h') return args[0] ?? '';
  if (command === 'help') return args.find((arg) => !arg.startsWith('-')) ?? '';
  // A directive's value may be -h, but never begins with --.
  return args.includes('--help') || args[0] === '-h' ? command : undefined;
}
