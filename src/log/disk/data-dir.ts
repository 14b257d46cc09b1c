// Data directory of a node: its owner, the lock against a second process, and setting a damaged log aside. Owns every
// file in it except those in log/:
//  identity.json   identity-file.ts, with its copy
//  LOCK            directory-lock.ts
//  log/            the log, in segments (wal-log.ts)
//  applying        apply-marks.ts
//  restore/        the snapshot that the node starts from, if holdfast restore made it
//                  (src/snapshots/format/restore-files.ts)
//  damaged-TIME/   logs that were set aside, kept until an operator removes them
// empty-dir.ts has the files of a directory without a node.
//
// What must hold:
// - identity.json is written last at init, so a directory that has one has a log. A log that is missing later is lost,
//   and never silently created again: the node may have voted and acknowledged with it.
// - Neither a new log, nor one that has lost acknowledged entries, keeps the old incarnation. Setting aside first
//   writes a new incarnation and the name of the target (`settingAside`) at once; then it moves the files and creates
//   an empty log, which is not used before `settingAside` is cleared. The next open finishes what a crash interrupted.
import * as crypto from 'node:crypto';
import * as fs from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { OperationalError, errorText } from '../../base/errors.ts';
import { incarnationFrom, isWitness } from '../../base/incarnation.ts';
import type { LogBase } from '../../base/log-base.ts';
import { createDirectory } from '../../platform/create.ts';
import { syncPath } from '../../platform/fsync.ts';
import { lockDirectory } from './directory-lock.ts';
import {
  type DataDirIdentity,
  identityPath,
  isIdentity,
  logIdentityOf,
  fixIdentity,
  readIdentity,
  refuse,
  writeIdentity,
} from './identity-file.ts';
import { createWalLog } from './wal-log.ts';

export const LOG = 'log';
/** Beginning of the name of a folder with a log that was set aside. */
export const DAMAGED = 'damaged-';
/** Log of Holdfast before the first release, in SQLite. */
const OLD_LOG = 'log.db';

/** Identity as the caller of init chooses it. Without an incarnation, a random one is made. */
export type DataDirInit = Pick<
  DataDirIdentity,
  'clusterId' | 'nodeName' | 'nodeId' | 'members' | 'bootstrap' | 'joined'
> & {
  readonly incarnation?: string;
  /** Set for a member that had another directory: it does not vote until it is readmitted. */
  readonly rejoinReason?: string | undefined;
  /** False for a witness; the directory keeps that for life. */
  readonly hasData?: boolean;
  /** Last entry of the snapshot in restore/, after which the log begins. */
  readonly logBase?: LogBase;
};

export type DataDirPatch = Partial<Pick<DataDirIdentity, 'members' | 'joined' | 'rejoining' | 'bootstrap'>>;

/** Phase before which a callback runs; a test throws there to simulate a crash. */
export type DataDirPhase = 'identity' | 'move' | 'create' | 'done';

export const makeIncarnation = (hasData: boolean): string =>
  incarnationFrom(crypto.randomBytes(16).toString('hex'), hasData);

const nextIncarnation = ({ incarnation }: DataDirIdentity): string => makeIncarnation(!isWitness(incarnation));

/** Creates `path` and its parents, and makes their directory entries durable. */
export function makeDirectory(path: string): void {
  const made = createDirectory(path, { recursive: true });
  if (made === undefined) return;
  for (let at = resolve(path); ; at = dirname(at)) {
    syncPath(dirname(at));
    if (at === resolve(made)) return;
  }
}

/** Creates the data directory of a new node, with an empty log. Refuses a directory with a node or a log. */
export function initDataDir(dir: string, init: DataDirInit): DataDirIdentity {
  const identity: DataDirIdentity = {
    clusterId: init.clusterId,
    nodeName: init.nodeName,
    nodeId: init.nodeId,
    incarnation: init.incarnation ?? makeIncarnation(init.hasData ?? true),
    members: init.members,
    ...(init.joined === true ? { joined: true } : {}),
    rejoining: init.rejoinReason === undefined ? null : { since: new Date().toISOString(), reason: init.rejoinReason },
    bootstrap: init.bootstrap,
    settingAside: null,
  };
  if (!isIdentity(identity)) throw refuse(`${dir}: invalid node identity: ${JSON.stringify(identity)}`);
  try {
    makeDirectory(dir);
  } catch (thrown) {
    throw refuse(`${dir} cannot be created: ${errorText(thrown)}`, thrown);
  }
  const unlock = lockDirectory(dir);
  try {
    if (fs.existsSync(identityPath(dir)))
      throw refuse(`${dir} holds a node already; a directory is initialised only once`);
    if (fs.existsSync(join(dir, LOG))) {
      throw refuse(
        `${dir} holds a log without identity.json: either init did not finish (then empty the directory and repeat it) or the identity was lost (then restore it from a copy)`,
      );
    }
    createWalLog(join(dir, LOG), identity, init.logBase);
    writeIdentity(dir, identity);
  } finally {
    unlock();
  }
  return identity;
}

/** Data directory that this process has locked. */
export class DataDir {
  readonly path: string;
  readonly logPath: string;
  /** Fault of identity.json, if its copy was used instead. */
  readonly identityError: string | undefined;
  #identity: DataDirIdentity;
  #unlock: (() => void) | undefined;

  constructor(path: string, identity: DataDirIdentity, unlock: () => void, identityError?: string) {
    this.path = path;
    this.identityError = identityError;
    this.logPath = join(path, LOG);
    this.#identity = identity;
    this.#unlock = unlock;
  }

  get identity(): DataDirIdentity {
    return this.#identity;
  }

  updateIdentity(patch: DataDirPatch): void {
    this.replaceIdentity({ ...this.#identity, ...patch });
  }

  /** Replaces the whole identity. Only for this file; others call updateIdentity. */
  replaceIdentity(identity: DataDirIdentity): void {
    if (this.#unlock === undefined) throw refuse(`${this.path} was released; it cannot be written`);
    if (!isIdentity(identity)) throw refuse(`${this.path}: invalid node identity: ${JSON.stringify(identity)}`);
    writeIdentity(this.path, identity);
    this.#identity = identity;
  }

  release(): void {
    this.#unlock?.();
    this.#unlock = undefined;
  }
}

export interface ExpectedOwner {
  readonly nodeName?: string;
  readonly clusterId?: string;
  /** Value of the directive member-data. */
  readonly hasData?: boolean;
}

/** Returns the error if the directory belongs to another node or cluster, or to the other kind of member. */
export function otherOwner(
  dir: string,
  identity: DataDirIdentity,
  { nodeName, clusterId, hasData }: ExpectedOwner,
): string | undefined {
  if (nodeName !== undefined && nodeName !== identity.nodeName)
    return `${dir} belongs to node ${identity.nodeName}, not ${nodeName}; check the path in the configuration`;
  if (clusterId !== undefined && clusterId !== identity.clusterId)
    return `${dir} belongs to cluster ${identity.clusterId}, not ${clusterId}; check the path in the configuration`;
  if (hasData === isWitness(identity.incarnation)) {
    const made = hasData ? 'no' : 'yes';
    return (
      `${dir} was made with member-data ${made}, which cannot change in place; set member-data ${made}, or let the ` +
      'node rejoin: while the other members run, empty the directory and run holdfast init --rejoin yes'
    );
  }
  return undefined;
}

/** Opens and locks the directory of an existing node. Finishes setting a log aside if a crash interrupted that. */
export function openDataDir(dir: string, expected?: ExpectedOwner): DataDir {
  if (!fs.existsSync(dir))
    throw refuse(`${dir} does not exist; check the path, or create a node with holdfast start or holdfast init`);
  readIdentity(dir); // before lockDirectory(), which would leave its file in a directory that is not ours
  const unlock = lockDirectory(dir);
  try {
    const identity = readIdentity(dir);
    const error = expected === undefined ? undefined : otherOwner(dir, identity, expected);
    if (error !== undefined) throw refuse(error);
    if (fs.existsSync(join(dir, OLD_LOG)) && !fs.existsSync(join(dir, LOG))) {
      throw refuse(
        `${join(dir, OLD_LOG)} is a log in SQLite, a pre-release format that is no longer supported; create a ` +
          'new cluster and copy the keys over from the old program',
      );
    }
    const dataDir = new DataDir(dir, identity, unlock, fixIdentity(dir, identity));
    if (identity.settingAside !== null) finishSettingAside(dataDir);
    return dataDir;
  } catch (thrown) {
    unlock();
    throw thrown;
  }
}

/**
 * Moves a damaged or lost log into damaged-TIME/ and starts an empty one under a new incarnation, with `rejoining` set:
 * the node may return as a replaced member, and never votes from what it forgot. The log must be closed.
 */
export function setDamagedLogAside(
  dataDir: DataDir,
  reason: string,
  before: (phase: DataDirPhase) => void = () => {},
): void {
  const since = new Date().toISOString();
  const base = `${DAMAGED}${since.replaceAll(':', '')}`;
  let settingAside = base;
  for (let n = 2; fs.existsSync(join(dataDir.path, settingAside)); n++) settingAside = `${base}-${n}`;
  before('identity');
  const { logIncarnation: _, ...identity } = dataDir.identity;
  dataDir.replaceIdentity({
    ...identity,
    incarnation: nextIncarnation(identity),
    rejoining: { since, reason },
    settingAside,
  });
  finishSettingAside(dataDir, before);
}

/**
 * Gives the directory a new incarnation, and returns it. The log stays: it is whole but lacks acknowledged entries,
 * which the node will be sent as a replaced member.
 */
export function rejoinWithLog(dataDir: DataDir, reason: string): string {
  const { identity } = dataDir;
  const incarnation = nextIncarnation(identity);
  const rejoining = { since: new Date().toISOString(), reason };
  dataDir.replaceIdentity({ ...identity, incarnation, logIncarnation: logIdentityOf(identity).incarnation, rejoining });
  return incarnation;
}

/**
 * Finishes setting the log aside; may run again from any point. If the target already has a log, the one in place is an
 * empty, unused one of an earlier run.
 */
function finishSettingAside(dataDir: DataDir, before: (phase: DataDirPhase) => void = () => {}): void {
  const { path, identity } = dataDir;
  const target = join(path, identity.settingAside ?? '');
  try {
    makeDirectory(target);
    before('move');
    const from = join(path, LOG);
    if (fs.existsSync(from)) {
      if (fs.existsSync(join(target, LOG))) fs.rmSync(from, { recursive: true });
      else fs.renameSync(from, join(target, LOG));
    }
    syncPath(target);
    syncPath(path);
  } catch (thrown) {
    if (thrown instanceof OperationalError) throw thrown;
    throw refuse(`the log in ${path} cannot be moved to ${target}: ${errorText(thrown)}`, thrown);
  }
  before('create');
  createWalLog(dataDir.logPath, identity);
  before('done');
  dataDir.replaceIdentity({ ...identity, settingAside: null });
}
