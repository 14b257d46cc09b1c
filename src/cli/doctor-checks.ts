// Judges the facts that `holdfast doctor` has collected. A problem keeps a node from starting or working, now or later;
// a note is worth knowing and may be intended.
import { alertLine } from '../base/alert.ts';
import { LEFT_BY_WRITES, reserveOn } from '../base/disk-reserve.ts';
import { DESCRIPTORS_KEPT, LOG_DISK_BYTES_MIN, MiB } from '../base/limits.ts';
import {
  AT_REST,
  CEILING_SHARE_FULL,
  ceilingBytesOf,
  fittingBytes,
  memoryLimitOf,
  neededBytes,
  snapshotterBeside,
} from '../base/memory-needs.ts';
import { shardFindings } from '../features/shards/cli/doctor.ts';
import { DATA_VOTERS_MIN } from '../log/consensus/membership-changes.ts';
import { otherOwner } from '../log/disk/data-dir.ts';
import { clusterSecretWarning } from '../log/peers/tcp-peers.ts';
import { ENDS_SOON_DAYS } from '../node/node-tls.ts';
import { redisFilesText } from '../node/redis-files.ts';
import type { NodeStore } from '../node/store-options.ts';
import { storeWarningOf } from '../node/store-spelling.ts';
import { sizeText } from '../platform/terminal.ts';
import { clientsOf } from '../server/config/config.ts';
import type { ConfigMistake, ConfigValues } from '../server/config/directives.ts';
import type { DirectoryFacts, KeyFacts, SyncTimes, SystemFacts } from './doctor-machine.ts';
import type { MemberFacts, NodeAnswer, PortFacts, StoreFacts } from './doctor-network.ts';
import { judgeTier } from './doctor-tier.ts';

export interface Finding {
  readonly check: string;
  readonly level: 'ok' | 'note' | 'problem';
  /** Result; after a semicolon, advice. */
  readonly text: string;
}

export interface Facts {
  readonly values: Readonly<ConfigValues>;
  readonly file: string | undefined;
  readonly passedOver: readonly string[];
  /** True if snapshot-log-bytes is not set, so that the log between two snapshots grows with the data. */
  readonly growsLog?: boolean;
  readonly release: string;
  readonly nowMs: number;
  readonly directory: DirectoryFacts;
  /** Paths of Redis's dump and append-only files in the data directory. */
  readonly redisFiles: readonly string[];
  /** Undefined without tier-dir. */
  readonly tierDirectory?: DirectoryFacts | undefined;
  /** Directories and log files that other accounts can use. */
  readonly openToOthers: readonly string[];
  readonly keys: KeyFacts;
  readonly syncs: SyncTimes;
  readonly system: SystemFacts;
  /** This node's answer, or why there is none. */
  readonly running: NodeAnswer | string;
  readonly members: readonly MemberFacts[];
  /** Empty if the node runs, since it has them. */
  readonly ports: readonly PortFacts[];
  readonly configuredStore: NodeStore | undefined;
  readonly store: StoreFacts | undefined;
  /** Mistake in the files, or their expiry; undefined without TLS. */
  readonly tls: ConfigMistake | { readonly expiresMs: number } | undefined;
  /** Empty without token-key-file. */
  readonly tokenKeys: ConfigMistake | readonly unknown[];
}

const DAY_MS = 86_400_000;
/** Numbers in statfs(2) of file systems that may lose synced data in a crash. */
const UNSAFE_FILE_SYSTEMS: ReadonlyMap<number, string> = new Map([
  [0x0102_1994, 'tmpfs'],
  [0x8584_58f6, 'ramfs'],
  [0x6969, 'nfs'],
  [0x517b, 'smb'],
  [0xff53_4d42, 'cifs'],
  [0xfe53_4d42, 'smb'],
  [0x0102_1997, '9p'],
]);
const OVERLAY = 0x794c_7630;
const FUSE = 0x6573_5546;
/** Duration that counts as slow: a client that waits for each write makes fewer than a hundred a second. */
const SLOW_SYNC_MS = 10;
const CLOCK_APART_MS = 1000;
const CPUS_NEEDED = 2;

const ok = (check: string, text: string): Finding => ({ check, level: 'ok', text });
const note = (check: string, text: string): Finding => ({ check, level: 'note', text });
const problem = (check: string, text: string): Finding => ({ check, level: 'problem', text });

const orOk = (found: Finding[], check: string, text: string): Finding[] =>
  found.length > 0 ? found : [ok(check, text)];

export function findingsOf(facts: Facts): Finding[] {
  return [
    configuration,
    software,
    dataDirectory,
    access,
    filesOfRedis,
    encryption,
    fileSystem,
    diskSpace,
    diskSyncs,
    clock,
    clients,
    memory,
    tier,
    vectors,
    kernel,
    processors,
    ports,
    members,
    copies,
    shards,
    objectStore,
    certificates,
    tokens,
    alerts,
  ].flatMap((check) => check(facts));
}

function configuration({ values, file, passedOver, directory: { identity } }: Facts): Finding[] {
  const check = 'configuration';
  const members = Math.max(values.peers.length, typeof identity === 'object' ? identity.members.length : 0);
  const makesOwnSecret = members <= 1 && values['cluster-secret'] === '';
  const hasPeers = values['peer-port'] !== 0 || values.peers.length > 0;
  const warning =
    hasPeers && !makesOwnSecret
      ? clusterSecretWarning(values['cluster-secret'], values['peer-bind'][0] ?? '127.0.0.1')
      : undefined;
  const rest = passedOver.length === 0 ? '' : `; ignored Redis directives: ${passedOver.join(', ')}`;
  return [
    ok(check, `${file ?? 'the command line and the defaults'} can be used${rest}`),
    ...(warning === undefined ? [] : [note(check, `${warning}; set the same long random secret on every node`)]),
    ...(values['cluster-secret-previous'] === ''
      ? []
      : [note(check, 'cluster-secret-previous still lets peers in; remove it once every node has the new secret')]),
  ];
}

function software({ release, system, running }: Facts): Finding[] {
  const check = 'versions';
  if (
    typeof running !== 'string' &&
    (running.release !== release || running.nodeVersion !== `v${system.nodeVersion}`)
  ) {
    return [
      note(
        check,
        `the node runs release ${running.release} on Node.js ${running.nodeVersion}, but release ${release} ` +
          `and v${system.nodeVersion} are installed; restart the node to use them`,
      ),
    ];
  }
  return [ok(check, `release ${release} on Node.js v${system.nodeVersion}`)];
}

/** The files stop only the founding of an empty cluster. Whether a restore takes place shows only at the start. */
function filesOfRedis({ values, directory, redisFiles, members: others }: Facts): Finding[] {
  if (redisFiles.length === 0) return [];
  const check = 'files of Redis';
  const hasCluster = directory.identity !== undefined || others.some(({ answer }) => typeof answer !== 'string');
  const hasOrder = values['restore-to-moment'].length > 0 || values['restore-from-survivor'].length > 0;
  const mayRestore = values['restore-if-empty'] || hasOrder;
  if (!hasCluster && !directory.hasRestore) return [(mayRestore ? note : problem)(check, redisFilesText(redisFiles))];
  const advice = 'move them away, so that no backup job copies stale data; holdfast import loads them';
  return [note(check, `Holdfast neither loads nor writes ${redisFiles.join(', ')}; ${advice}`)];
}

function dataDirectory({ values, directory }: Facts): Finding[] {
  const check = 'data directory';
  const { dir, place, identity, user, otherUser, foreign } = directory;
  const found: Finding[] = [];
  if (!directory.isWritable) {
    const what =
      place === dir
        ? `${dir} is not readable and writable for this user`
        : `${dir} does not exist, and this user cannot create it in ${place}`;
    return [problem(check, `${what}; give it to the user that runs the node, and run doctor as that user`)];
  }
  if (foreign.length > 0)
    found.push(
      problem(
        check,
        `${foreign.join(', ')} in ${dir} cannot be read and written by user ${user}; if that user runs the node, ` +
          `run chown -R ${user} ${dir}, otherwise run doctor as the one that does`,
      ),
    );
  if (typeof identity === 'string') found.push(problem(check, identity));
  else if (identity === undefined && directory.hasLog)
    found.push(
      problem(
        check,
        `${dir} holds a log without identity.json; if holdfast init did not finish, empty the directory and ` +
          'repeat it, otherwise restore the file from a copy',
      ),
    );
  else if (identity === undefined)
    found.push(
      note(
        check,
        `${dir} holds no node yet; check that its disk is mounted, then run holdfast start, which takes an empty directory, or holdfast init`,
      ),
    );
  else {
    const clusterId = values['cluster-id'];
    const error = otherOwner(dir, identity, {
      nodeName: values['node-id'],
      hasData: values['member-data'],
      ...(clusterId === '' ? {} : { clusterId }),
    });
    if (error !== undefined) found.push(problem(check, error));
    if (identity.rejoining !== null)
      found.push(
        note(
          check,
          `${dir} is waiting to rejoin the cluster (${identity.rejoining.reason}); start the node while a ` +
            'majority of the members is running',
        ),
      );
  }
  if (otherUser !== undefined)
    found.push(
      note(
        check,
        `the node in ${dir} belongs to user ${otherUser}, not to the current user; run holdfast as that user`,
      ),
    );
  if (directory.setAside.length > 0)
    found.push(
      note(
        check,
        `${dir} has damaged logs that were set aside: ${directory.setAside.join(', ')}; check the disk, and ` +
          'remove them when they are no longer needed',
      ),
    );
  if (directory.removed.length > 0)
    found.push(
      note(
        check,
        `${dir} has the files of a removed or replaced member: ${directory.removed.join(', ')}; they take disk ` +
          'space from the log, so delete them once this node is a full member',
      ),
    );
  return orOk(
    found,
    check,
    typeof identity === 'object' ? `${dir} belongs to node ${identity.nodeName} in cluster ${identity.clusterId}` : dir,
  );
}

function access({ openToOthers }: Facts): Finding[] {
  return openToOthers.map((one) =>
    note('access', `${one} is open to all accounts of this machine; run chmod o= ${one}`),
  );
}

function encryption({ running, keys: { ids, fileIds, currentId, error } }: Facts): Finding[] {
  const check = 'encryption';
  const needed = [...new Set([...ids, ...fileIds])].filter((id) => id !== undefined);
  if (error !== undefined) return [problem(check, error)];
  if (currentId === undefined && needed.length === 0) return [];
  const keys = `this directory needs ${needed.length === 0 ? 'no key so far' : `${needed.length === 1 ? 'key' : 'keys'} ${needed.join(', ')}`}`;
  const how = (id: string | undefined): string => (id === undefined ? 'unencrypted' : `with ${id}`);
  if (typeof running !== 'string' && ids.at(-1) !== currentId) {
    return [
      note(
        check,
        `${keys}, and the node still writes its log ${how(ids.at(-1))}; restart it to write the log ` +
          `${how(currentId)}`,
      ),
    ];
  }
  if (currentId !== undefined && ids.includes(undefined))
    return [
      note(
        check,
        `${keys}, and an older part of the log is unencrypted; that part is removed when the log is compacted ` +
          'after the next snapshots',
      ),
    ];
  return [ok(check, keys)];
}

function fileSystem({ directory: { place, fileSystem: type } }: Facts): Finding[] {
  const check = 'file system';
  const unsafe = UNSAFE_FILE_SYSTEMS.get(type);
  if (unsafe !== undefined)
    return [problem(check, `${place} is on ${unsafe}, which can lose synced data in a crash; set dir to a local disk`)];
  if (type === OVERLAY)
    return [
      note(check, `${place} is in a container's own layer, and is deleted with the container; mount a volume there`),
    ];
  if (type === FUSE)
    return [
      note(
        check,
        `${place} is on a file system in user space (FUSE), which may lose synced data; set dir to a local ` +
          'disk unless you know that it is safe',
      ),
    ];
  return [ok(check, `${place} is not on a file system known to lose synced data`)];
}

function diskSpace({ values, directory, configuredStore, store, running, growsLog, members }: Facts): Finding[] {
  const check = 'disk space';
  const { freeBytes, totalBytes, logBytes } = directory;
  if (freeBytes === Infinity)
    return [
      note(
        check,
        'the file system does not tell its size, so the log may fill it; set log-disk-bytes-max to less than its size',
      ),
    ];
  const isShared = configuredStore?.isOwn === true;
  const kept = reserveOn(totalBytes, LEFT_BY_WRITES);
  const limit = values['log-disk-bytes-max'];
  const snapshot = isShared ? (store?.newestSnapshotBytes ?? 0) : 0;
  // Growth of the log while snapshots are made, as in docs/performance.md.
  const hasWitness = members.some(({ answer }) => typeof answer !== 'string' && !answer.hasData);
  const dataBytes = growsLog === true && !hasWitness && typeof running !== 'string' ? running.usedBytes : 0;
  const usual =
    3 * Math.max(values['snapshot-log-bytes'], dataBytes) + values['log-keep-bytes'] + 2 * LOG_DISK_BYTES_MIN;
  const hasSnapshots = configuredStore !== undefined || !values['member-data'];
  const needed = !hasSnapshots ? LOG_DISK_BYTES_MIN : Math.min(limit === 0 ? Infinity : limit, usual);
  const room = freeBytes + logBytes;
  const free = `${sizeText(freeBytes)} are free`;
  if (room < needed)
    return [
      problem(
        check,
        `${free}, and the log, now ${sizeText(logBytes)}, may grow to ${sizeText(needed)}; free some space, or ` +
          'use a larger disk',
      ),
    ];
  if (isShared && freeBytes - kept < snapshot) {
    return [
      problem(
        check,
        `${free}, of which ${sizeText(Math.round(kept))} are reserved for the log: the next snapshot, about ` +
          `${sizeText(snapshot)}, does not fit; free some space, or set object-store to another disk or a bucket`,
      ),
    ];
  }
  if (room < limit)
    return [
      note(
        check,
        `${free}, so if snapshots keep failing, the log fills the disk before it reaches log-disk-bytes-max ` +
          `(${sizeText(limit)}); set it to less than ${sizeText(room)} if other programs need space there`,
      ),
    ];
  return [ok(check, `${free}, the log has ${sizeText(logBytes)}`)];
}

function diskSyncs({ values, syncs }: Facts): Finding[] {
  const check = 'disk speed';
  if (typeof syncs === 'string') return [note(check, `it could not be measured: ${syncs}`)];
  const median = syncs[syncs.length >> 1] ?? 0;
  const worst = syncs.at(-1) ?? 0;
  const ms = (value: number): string => `${value < 10 ? value.toFixed(2) : Math.round(value)} ms`;
  const text =
    `a synced write takes ${ms(median)}, the worst of ${syncs.length} took ${ms(worst)}: a client that waits ` +
    `for each reply makes at most ${Math.round(1000 / Math.max(median, 0.01))} writes per second`;
  const election = values['election-timeout-ms'];
  if (worst >= election)
    return [
      problem(
        check,
        `${text}, and a leader that stalls for election-timeout-ms (${election}) loses its leadership; use a ` +
          'faster disk, or find out what else keeps it busy',
      ),
    ];
  return [median >= SLOW_SYNC_MS ? note(check, `${text}; an SSD is much faster`) : ok(check, text)];
}

function clock({ system, members }: Facts): Finding[] {
  const check = 'clock';
  const found: Finding[] = [];
  let compared = 0;
  for (const { name, answer } of members) {
    if (typeof answer === 'string') continue;
    compared++;
    if (Math.abs(answer.aheadMs) - answer.aheadErrorMs < CLOCK_APART_MS) continue;
    const apart = `${(Math.abs(answer.aheadMs) / 1000).toFixed(1)} s ${answer.aheadMs > 0 ? 'ahead of' : 'behind'}`;
    found.push(
      problem(
        check,
        `the clock of ${name} is ${apart} this machine's, and keys expire by the leader's clock; run chrony or ` +
          'another NTP client on every machine',
      ),
    );
  }
  if (system.isClockSynchronised === false)
    found.push(note(check, 'the kernel reports that the clock is not synchronised; run chrony or another NTP client'));
  const alike =
    compared === 0
      ? ''
      : `; within a second of the ${compared} other ${compared === 1 ? 'member' : 'members'} that answered`;
  return orOk(
    found,
    check,
    `${system.isClockSynchronised === undefined ? 'synchronisation cannot be checked here' : 'synchronised'}${alike}`,
  );
}

function clients({ values, system, running }: Facts): Finding[] {
  const check = 'open files';
  if (!values['member-data']) return [];
  const wanted = values.maxclients;
  const advice =
    `to allow more, raise the limit on open files to ${wanted + DESCRIPTORS_KEPT}: LimitNOFILE= in the systemd ` +
    'unit, otherwise ulimit -n';
  if (typeof running !== 'string') {
    return [
      running.clientsMax < wanted
        ? note(check, `the node accepts ${running.clientsMax} clients, fewer than maxclients (${wanted}); ${advice}`)
        : ok(check, `enough for ${running.clientsMax} clients`),
    ];
  }
  const possible = clientsOf(system.openFiles);
  if (possible < wanted)
    return [
      note(
        check,
        `with the limits of this shell, the node may open ${system.openFiles} files and accepts ${possible} ` +
          `clients, fewer than maxclients (${wanted}); ${advice}`,
      ),
    ];
  return [ok(check, `enough for maxclients (${wanted}), if the node starts with the limits of this shell`)];
}

function vectors({ running }: Facts): Finding[] {
  if (typeof running === 'string' || running.slowVectorFields === 0) return [];
  return [
    note(
      'vectors',
      `large HNSW fields are searched exactly (${running.slowVectorFields}); CONFIG SET search-approximate yes makes KNN many times faster, and may miss a few neighbours`,
    ),
  ];
}

/** Alerts that scripts know by the name of another check. */
const CHECKS_OF_ALERTS = new Map([
  ['dropped-out', 'data'],
  ['diverged', 'data'],
  ['outvoted', 'data'],
  ['loading', 'data'],
  ['snapshot-failed', 'snapshots'],
  ['index-failed', 'indexes'],
]);

/** Shows the cluster's own view: a store that takes doctor's small probe may still be too full for a snapshot. */
function alerts({ running, directory: { holder }, members: others }: Facts): Finding[] {
  const check = 'alerts';
  const [list] = [running, ...others.map(({ answer }) => answer)].flatMap((answer) =>
    typeof answer === 'string' || answer.alerts === undefined ? [] : [answer.alerts],
  );
  if (list === undefined) return [];
  // Before this node starts, an alert must not fail the check: the start may be what the others wait for.
  const isUp = typeof running !== 'string' || holder !== undefined;
  const found = list.map((alert) =>
    (isUp && alert.severity === 'critical' ? problem : note)(
      CHECKS_OF_ALERTS.get(alert.name) ?? check,
      alertLine(alert),
    ),
  );
  return orOk(found, check, 'the cluster has none');
}

function memory({ values, system, running, configuredStore }: Facts): Finding[] {
  const check = 'memory';
  const hasSnapshotter = configuredStore !== undefined && values.snapshotter;
  const snapshotter = snapshotterBeside(hasSnapshotter, values['snapshot-source']);
  const memoryBytes = Math.min(system.memoryBytes, values['memory-limit'] || Infinity);
  const there = `${sizeText(memoryBytes)} are available`;
  const limitBytes = memoryLimitOf(values, system.groupBytes);
  // Maxmemory belongs to the cluster, so a running node knows the value in force.
  const { usedBytes, maxMemoryBytes, ceilingBytes } =
    typeof running === 'string'
      ? {
          usedBytes: 0,
          maxMemoryBytes: values.maxmemory,
          ceilingBytes: values['tier-dir'] === '' ? ceilingBytesOf(limitBytes, snapshotter) : 0,
        }
      : running;
  const fitting = fittingBytes(memoryBytes, snapshotter);
  // A large value, or a member with less memory, lowers the ceiling below what fits here.
  const mostBytes = Math.min(fitting, ceilingBytes || Infinity);
  const most = Math.floor(mostBytes / MiB);
  const add = mostBytes < fitting ? 'add memory, first to the member with the lowest ceiling' : 'add memory';
  const advice =
    most === 0
      ? add
      : `set maxmemory to at most ${most}mb${snapshotter === 'replay' ? ', set snapshot-source auto,' : ''} or ${add}`;
  const sizes: (readonly [bytes: number, text: string])[] = [[0, 'without any data']];
  // With a tier, the data do not take the memory that they count.
  const hasTier = values['tier-dir'] !== '';
  if (values['member-data'] && !hasTier)
    sizes.push(
      [usedBytes, `for data of ${sizeText(usedBytes)}`],
      [maxMemoryBytes, `with data up to maxmemory (${sizeText(maxMemoryBytes)})`],
    );
  const whose = hasSnapshotter ? 'the node and its snapshotter need' : 'the node needs';
  for (const [bytes, text] of sizes) {
    const needed = neededBytes(bytes, snapshotter, AT_REST);
    if (needed > memoryBytes) return [problem(check, `${there}, and ${text} ${whose} ${sizeText(needed)}; ${advice}`)];
  }
  if (!values['member-data']) return [ok(check, `${there}, enough for a witness`)];
  if (ceilingBytes > 0 && maxMemoryBytes > ceilingBytes)
    return [
      problem(
        check,
        `${there}, and maxmemory (${sizeText(maxMemoryBytes)}) is above the memory ceiling of ${sizeText(ceilingBytes)}, where writes get OOM and nothing is evicted; ${advice}`,
      ),
    ];
  if (ceilingBytes > 0 && maxMemoryBytes === 0 && usedBytes >= CEILING_SHARE_FULL * ceilingBytes)
    return [
      problem(
        check,
        `the data (${sizeText(usedBytes)}) are at the ${hasTier ? 'ceiling' : 'memory ceiling'} of ${sizeText(ceilingBytes)}, where writes get OOM; delete data, or give the member with the lowest ceiling more ${hasTier ? 'memory or disk space, as the error says' : 'memory'}`,
      ),
    ];
  for (const [bytes, text] of sizes) {
    const needed = neededBytes(bytes, snapshotter);
    if (needed > memoryBytes)
      return [note(check, `${there}, and ${text} ${whose} ${sizeText(needed)} under load; ${advice}`)];
  }
  const data = usedBytes === 0 ? '' : `; the data take ${sizeText(usedBytes)}`;
  if (hasTier && limitBytes === 0 && neededBytes(values['tier-memory'], snapshotter) > memoryBytes)
    return [
      problem(
        check,
        `${there}, too little for tier-memory (${sizeText(values['tier-memory'])}); lower it to at most ${most}mb`,
      ),
    ];
  if (hasTier) return [ok(check, `${there}${data}, hot and cold`)];
  if (maxMemoryBytes > 0) return [ok(check, `${there}, enough for maxmemory (${sizeText(maxMemoryBytes)})${data}`)];
  if (ceilingBytes > 0 && neededBytes(ceilingBytes, snapshotter, AT_REST) <= memoryBytes)
    return [ok(check, `${there}${data}; writes get OOM above the memory ceiling of ${sizeText(ceilingBytes)}`)];
  return [
    note(
      check,
      `${there}${data}; maxmemory is not set, so the kernel kills the node when memory runs out; set it to ` +
        `at most ${most}mb`,
    ),
  ];
}

function tier({ values, system, running, tierDirectory: directory }: Facts): Finding[] {
  if (directory === undefined) return [];
  const [level, text] = judgeTier({
    values,
    directory,
    fileSystemName: UNSAFE_FILE_SYSTEMS.get(directory.fileSystem),
    limitBytes: memoryLimitOf(values, system.groupBytes),
    running: typeof running === 'string' ? undefined : running.tier,
  });
  return [{ check: 'tier', level, text }];
}

function kernel({ system }: Facts): Finding[] {
  const check = 'kernel';
  const found: Finding[] = [];
  if (system.overcommit === 2)
    found.push(
      note(
        check,
        'vm.overcommit_memory is 2: the kernel may refuse an allocation while memory is free, and the node ' +
          'then exits; set it to 0, since a node never forks',
      ),
    );
  if (system.hugePages === 'never')
    found.push(
      note(
        check,
        'transparent huge pages are off, which costs about 5% more CPU; write madvise to ' +
          '/sys/kernel/mm/transparent_hugepage/enabled',
      ),
    );
  if ((system.swappedBytes ?? 0) > 0)
    found.push(
      note(
        check,
        `${sizeText(system.swappedBytes ?? 0)} of the node's memory are swapped out, which delays commands; ` +
          'add memory or lower maxmemory, and turn swap off or set vm.swappiness to 1',
      ),
    );
  const known = [
    system.overcommit === undefined ? '' : `vm.overcommit_memory ${system.overcommit}`,
    system.hugePages === undefined ? '' : `transparent huge pages ${system.hugePages}`,
    system.swappedBytes === undefined ? '' : 'no node memory swapped out',
  ].filter((text) => text !== '');
  return orOk(found, check, known.join(', ') || "the kernel's settings cannot be read here");
}

function processors({ values, system: { cpus } }: Facts): Finding[] {
  const text = `${Number(cpus.toFixed(2))} for this node`;
  return [
    cpus < CPUS_NEEDED && values['member-data']
      ? note(
          'CPU',
          `${text}, but it can use two: one for clients and data, one for the log and the snapshotter; add a ` +
            'CPU if the node is busy',
        )
      : ok('CPU', text),
  ];
}

function ports({ values, running, directory: { holder }, ports: tried }: Facts): Finding[] {
  const check = 'ports';
  if (typeof running !== 'string')
    return [ok(check, `this node is running as process ${running.pid} and listens on them`)];
  const found = tried.flatMap(({ directive, address, error }): Finding[] => {
    if (error === undefined) return [];
    if (error === 'EADDRINUSE' && holder !== undefined) return [];
    if (error === 'EADDRINUSE')
      return [
        problem(
          check,
          `${directive}: ${address} is in use by another program; stop that program, or set another ${directive}`,
        ),
      ];
    if (error === 'EACCES')
      return [problem(check, `${directive}: this user may not listen on ${address}; use a port above 1023`)];
    return [problem(check, `${directive}: cannot listen on ${address} (${error}); use an address of this machine`)];
  });
  if (holder !== undefined)
    found.push(
      problem(
        check,
        `process ${holder} is running in the data directory, but does not answer: ${running}; check its log, ` +
          (values['close-when-unavailable'] ? 'as its ports are closed while it cannot serve, and ' : '') +
          "as it may still be starting, or set requirepass (or masteruser and masterauth) to the cluster's login",
      ),
    );
  return orOk(
    found,
    check,
    tried.length === 0
      ? 'none is configured'
      : `free: ${tried.map(({ directive, address }) => `${directive} ${address}`).join(', ')}`,
  );
}

function members({ release, running, directory: { holder, identity, logBytes }, members: others }: Facts): Finding[] {
  const check = 'members';
  if (others.length === 0) return [ok(check, 'this node is the only member')];
  const isSilent = ({ failure }: MemberFacts): boolean =>
    failure !== undefined && failure.fault === undefined && failure.kind === 'lost';
  // Members of a new cluster start one after the other: until this node has run, the others may be missing.
  const joins = typeof identity === 'object' && (identity.joined === true || identity.rejoining !== null);
  const isExpected =
    typeof running !== 'string' ||
    holder !== undefined ||
    ((joins || logBytes > 0) && others.some((member) => !isSilent(member)));
  const found = others.flatMap((member): Finding[] => {
    const { name, peerAddress, clientAddress, failure, answer } = member;
    if (isSilent(member))
      return [
        (isExpected ? problem : note)(
          check,
          `${name} does not answer on ${peerAddress} (${failure?.text ?? ''}); start it, or check the firewall ` +
            'and the address',
        ),
      ];
    // The member has proved itself, and only takes no observers now.
    const isWell = failure === undefined || (failure.fault === 'refused-by-peer' && failure.kind === 'lost');
    if (!isWell) return [problem(check, failure.text)];
    if (typeof answer === 'string')
      return [
        note(
          check,
          `${name} answers on ${peerAddress}, but not on its client address ${clientAddress}, so its release ` +
            `and clock are unknown: ${answer}`,
        ),
      ];
    return answer.release === release
      ? []
      : [note(check, `${name} runs release ${answer.release}, and this machine has ${release}; finish the upgrade`)];
  });
  return orOk(
    found,
    check,
    `${others.map(({ name }) => name).join(', ')} answered, in this cluster and with release ${release}`,
  );
}

function shards({ running, members: others }: Facts): Finding[] {
  if (typeof running === 'string' || !running.hasData) return [];
  return shardFindings(
    running.shards,
    others.flatMap(({ answer }) => (typeof answer === 'string' || !answer.hasData ? [] : [answer.shards])),
  );
}

/** Counts the copies of the data, if a member is a witness. A member that does not answer counts as a copy. */
function copies({ values, members: others }: Facts): Finding[] {
  const check = 'copies';
  const witnesses = [
    ...(values['member-data'] ? [] : [values['node-id']]),
    ...others.filter(({ answer }) => typeof answer !== 'string' && !answer.hasData).map(({ name }) => name),
  ];
  // A node that has yet to join knows no members.
  if (witnesses.length === 0 || others.length === 0) return [];
  const count = others.length + 1 - witnesses.length;
  const text = `members with data: ${count}; witnesses: ${witnesses.join(', ')}`;
  return [
    count < DATA_VOTERS_MIN
      ? problem(check, `${text}; add a member with data, so that clients are still served when one fails`)
      : ok(check, text),
  ];
}

function objectStore({ values, configuredStore, store }: Facts): Finding[] {
  const check = 'object store';
  if (!values['member-data']) return [ok(check, 'a witness uses none')];
  if (configuredStore === undefined || store === undefined)
    return [
      note(
        check,
        'none: no snapshots are made, and the log grows up to log-disk-bytes-max; set object-store to a ' +
          'directory or a bucket',
      ),
    ];
  const { location, isOwn, isMissing, error } = store;
  if (error !== undefined) return [problem(check, error)];
  const warning = storeWarningOf(configuredStore.url);
  if (warning !== undefined) return [note(check, warning)];
  if (isOwn)
    return [
      note(
        check,
        `${location} is on the node's own disk, so it is not a backup; set object-store to another disk or a bucket`,
      ),
    ];
  return [
    isMissing
      ? note(
          check,
          `${location} does not exist yet, and is created when the node starts; if it belongs on a share or ` +
            'another disk, mount that first',
        )
      : ok(check, `${location} can be read and written`),
  ];
}

function certificates({ values, nowMs, tls }: Facts): Finding[] {
  const check = 'certificate';
  if (tls === undefined) return [];
  if ('problem' in tls) return [problem(check, `${tls.directive}: ${tls.problem}`)];
  const days = Math.floor((tls.expiresMs - nowMs) / DAY_MS);
  const text = `${values['tls-cert-file']} expires in ${days} ${days === 1 ? 'day' : 'days'}`;
  return [
    days <= ENDS_SOON_DAYS
      ? note(check, `${text}; replace the file, and the node reloads it automatically`)
      : ok(check, text),
  ];
}

function tokens({ values, tokenKeys }: Facts): Finding[] {
  const check = 'tokens';
  if ('problem' in tokenKeys) return [problem(check, `${tokenKeys.directive}: ${tokenKeys.problem}`)];
  if (tokenKeys.length === 0) return [];
  if (values['token-audience'] === '')
    return [
      note(
        check,
        'only tokens without an audience (aud) are accepted, whatever service they are for; set token-audience',
      ),
    ];
  return [ok(check, `${values['token-key-file']} can be used, keys: ${tokenKeys.length}`)];
}
