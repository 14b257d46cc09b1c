// Runs `holdfast shards backup` and `holdfast shards restore`. A backup is a small file that names one entry in the log
// of each shard, all of one moment (src/features/shards/server/backup-barrier.ts). The data are those of the shards'
// archives.
import fs from 'node:fs';
import path from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { errorText, OperationalError } from '../../../base/errors.ts';
import { fieldsOf } from '../../../cli/members-command.ts';
import { restore } from '../../../cli/restore.ts';
import { RespClient, type RespAddress, textOf } from '../../../client/resp-client.ts';
import { replaceSynced } from '../../../platform/fsync.ts';
import { hasOption, takeOption } from '../../../platform/options.ts';
import { print } from '../../../platform/terminal.ts';
import { SHARD_NAME } from '../machine/record.ts';
import type { ShardReport } from '../server/report.ts';
import { askShardsAgain, slotProblems } from './list.ts';
import { addressOfMember, askShards, connectShard, takeOnlyTarget, wrongUse } from './reach.ts';
import { restoreShardsAt } from './restore-at.ts';

const BACKUP_TRIES_MAX = 10;
const ANSWER_MS_MAX = 5000;
const POLL_MS = 200;
/** Longest time for which an archive may make no progress, beyond its own interval. */
const ARCHIVE_PATIENCE_MS = 60_000;

interface BackupPoint {
  readonly name: string;
  readonly clusterId: string;
  readonly index: number;
  /** Set for a shard of one node, whose log may name no members. */
  readonly isSingle?: boolean;
}

interface Backup {
  /** In ISO 8601. */
  readonly time: string;
  readonly shards: readonly BackupPoint[];
}

/** Waits for all, so that no reply is on its way when the first failure is thrown. */
async function allOf<T>(promises: readonly Promise<T>[]): Promise<T[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}

async function tryBackup(target: RespAddress, reports: readonly ShardReport[]): Promise<Backup & { heldMs: number }> {
  const leaders: RespClient[] = [];
  try {
    for (const report of reports) leaders.push(await connectShard(target, report));
    for (const leader of leaders) leader.limitSilence(ANSWER_MS_MAX);
    const startMs = performance.now();
    const holds = leaders.map((leader) => leader.askText('HOLDFAST', 'SHARDMARK', 'HOLD'));
    await Promise.allSettled(holds);
    const time = new Date().toISOString();
    const releases = leaders.map((leader) => leader.ask('HOLDFAST', 'SHARDMARK', 'RELEASE'));
    await allOf<unknown>([...holds, ...releases]);
    const indexes = await Promise.all(holds);
    const shards = reports.map(({ name, clusterId, members }, i) => ({
      name,
      clusterId,
      index: Number(indexes[i]),
      ...(members.length === 1 && { isSingle: true }),
    }));
    return { time, shards, heldMs: performance.now() - startMs };
  } finally {
    for (const leader of leaders) leader.close();
  }
}

async function takeBackup(target: RespAddress): Promise<Backup & { heldMs: number }> {
  for (let tries = 1; ; tries++) {
    try {
      return await tryBackup(target, await askShards(target));
    } catch (thrown) {
      if (tries === BACKUP_TRIES_MAX || !(thrown instanceof OperationalError)) throw thrown;
      await pause(tries * POLL_MS);
    }
  }
}

/** Returns how far the shard's log is archived, as its members know; undefined if no snapshotter reports to any. */
async function archivedIn(target: RespAddress, { members }: ShardReport): Promise<number | undefined> {
  const answers = await Promise.allSettled(
    members.map((member) =>
      RespClient.during(addressOfMember(target, member), ANSWER_MS_MAX, (client) =>
        client.ask('HOLDFAST', 'SNAPSHOTS'),
      ),
    ),
  );
  return answers.reduce<number | undefined>((most, answer) => {
    const snapshotter = answer.status === 'fulfilled' ? fieldsOf(answer.value).get('snapshotter') : undefined;
    const index = snapshotter && fieldsOf(snapshotter).get('archived-index');
    return index === undefined ? most : Math.max(most ?? 0, Number(textOf(index)));
  }, undefined);
}

/** Returns the value of a directive on the shard's leader. */
async function settingOf(target: RespAddress, report: ShardReport, name: string): Promise<string> {
  using leader = await connectShard(target, report);
  return textOf(fieldsOf(await leader.ask('CONFIG', 'GET', name)).get(name)!);
}

async function untilArchived(
  target: RespAddress,
  report: ShardReport,
  index: number,
  patienceMs: number,
): Promise<void> {
  let [reached, progressMs] = [0, performance.now()];
  while (reached < index) {
    const archived = await archivedIn(target, report);
    if ((archived ?? 0) > reached) [reached, progressMs] = [archived!, performance.now()];
    else if (performance.now() - progressMs < patienceMs) await pause(POLL_MS);
    else
      throw new OperationalError(
        'SNAPSHOT',
        `no backup was made: shard ${report.name} has not archived entry ${index}; ` +
          (archived === undefined ? 'no snapshotter reports to it' : 'HOLDFAST SNAPSHOTS shows why'),
      );
  }
}

export async function backUpShards(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const out = takeOption(rest, 'out');
  const target = await takeOnlyTarget(rest, 'backup');
  if (out === undefined) throw wrongUse('shards backup needs --out FILE');
  const reports = await askShardsAgain(target);
  const copy = reports.find(({ standing }) => standing !== undefined);
  if (copy !== undefined) throw new OperationalError('PEER', `no backup was made: ${copy.waiting}`);
  const intervals = await Promise.all(reports.map((report) => settingOf(target, report, 'archive-interval-seconds')));
  const { heldMs, ...backup } = await takeBackup(target);
  print(`marked ${backup.time} in ${backup.shards.length} logs; writes waited ${Math.ceil(heldMs)} ms at most`);
  const patienceMs = ARCHIVE_PATIENCE_MS + 1000 * intervals.reduce((most, text) => Math.max(most, Number(text)), 0);
  for (const { name, index } of backup.shards) {
    const report = reports.find((each) => each.name === name);
    if (report === undefined) throw new OperationalError('PEER', `shard ${name} has just joined; run the backup again`);
    await untilArchived(target, report, index, patienceMs);
    print(`shard ${name} is archived up to entry ${index}`);
  }
  try {
    replaceSynced(out, `${out}.${process.pid}.tmp`, `${JSON.stringify(backup, undefined, 2)}\n`);
  } catch (thrown) {
    throw new OperationalError('DATA_DIR', `${out} cannot be written: ${errorText(thrown)}`, { cause: thrown });
  }
  // The other slots still need their backup, so this is no failure.
  for (const problem of slotProblems(reports.flatMap(({ slots }) => slots)))
    print(`warning: ${problem}, and a restore will have the same fault; see holdfast shards list`);
  print(`wrote ${out}; keep it away from the nodes' machines`);
}

function isBackupPoint(value: unknown): value is BackupPoint {
  const { name, clusterId, index } = Object(value) as Record<string, unknown>;
  return (
    typeof name === 'string' && SHARD_NAME.test(name) && typeof clusterId === 'string' && Number.isSafeInteger(index)
  );
}

function readBackupPoints(file: string): readonly BackupPoint[] {
  let shards: unknown;
  try {
    const bytes = fs.readFileSync(file);
    // Windows programs may have saved the file with a byte-order mark, which the decoder drops.
    const text = new TextDecoder(bytes[0] === 0xff ? 'utf-16le' : bytes[0] === 0xfe ? 'utf-16be' : 'utf-8').decode(
      bytes,
    );
    ({ shards } = Object(JSON.parse(text)) as Record<string, unknown>);
  } catch (thrown) {
    throw new OperationalError('CONFIG', `${file} cannot be read: ${errorText(thrown)}`, { cause: thrown });
  }
  if (Array.isArray(shards) && shards.length > 0 && shards.every(isBackupPoint)) return shards;
  throw new OperationalError('CONFIG', `${file} is not a file of holdfast shards backup`);
}

export async function restoreShards(args: readonly string[]): Promise<void> {
  const [file, ...rest] = args;
  if (file === undefined || file.startsWith('--')) return restoreShardsAt(args);
  if (hasOption(rest, 'at')) throw wrongUse('shards restore takes either the FILE of a backup or --at');
  const [dir, only] = [takeOption(rest, 'dir'), takeOption(rest, 'shard')];
  if (dir === undefined) throw wrongUse('shards restore needs --dir NEW, a directory that does not exist yet');
  const all = readBackupPoints(file);
  const points = all.filter(({ name }) => name === (only ?? name));
  if (points.length === 0)
    throw wrongUse(`${file} has no shard '${only}'; it has ${all.map(({ name }) => name).join(', ')}`);
  for (const { name, clusterId, index, isSingle } of points) {
    print(`shard ${name}:`);
    const moment = ['--cluster', clusterId, '--at', String(index)];
    if (isSingle === true && !hasOption(rest, 'nodes')) moment.push('--nodes', '1');
    await restore(
      [...rest, ...moment, '--dir', path.join(dir, name)],
      all.map((point) => point.name),
    );
  }
}
