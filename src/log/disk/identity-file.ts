// File identity.json of a data directory: the node that owns it.
//
// Format 2: {"format": 2, "crc32": hex of JSON.stringify(identity), "identity": {…}}. Replaced whole: write a new file,
// fsync, rename, fsync the directory. Valid: format known, checksum matches, fields of the right type.
//
// identity.copy.json is the same, written first, and read if a disk has damaged or lost identity.json. After a crash
// between the two writes it is one step ahead: the next open corrects it or, if it must use it, takes the step.
import fs from 'node:fs';
import { join } from 'node:path';
import { isRecord } from '../../base/checks.ts';
import { crc32Hex } from '../../base/crc32.ts';
import { OperationalError, errorText } from '../../base/errors.ts';
import { isIncarnation } from '../../base/inquiry.ts';
import { replaceSynced } from '../../platform/fsync.ts';

const FORMAT_VERSION = 2;

export interface DataDirMember {
  readonly id: number;
  readonly name: string;
  readonly host?: string;
  readonly port?: number;
  readonly clientPort?: number;
}

export interface DataDirIdentity {
  readonly clusterId: string;
  /** Name such as "n1". */
  readonly nodeName: string;
  /** Raft id, ≥ 1. */
  readonly nodeId: number;
  /**
   * Random id, 32 hex digits; new with every log that this directory starts, and whenever its log has lost acknowledged
   * entries.
   */
  readonly incarnation: string;
  /** Incarnation under which the log was created, if it is another. */
  readonly logIncarnation?: string;
  /** Members at bootstrap, or when this node joined; from then on the log has the truth. */
  readonly members: readonly DataDirMember[];
  /** True if the node joined later: then the log says which members vote, instead of all from the beginning. */
  readonly joined?: boolean;
  /**
   * Reason why this node must not vote: its log was set aside or has lost entries. Cleared once the cluster readmits
   * it.
   */
  readonly rejoining: { readonly since: string; readonly reason: string } | null;
  /**
   * Opaque here. `founding`: the decision by which holdfast start made this directory (src/base/inquiry.ts).
   * `replaces`: the id of the cluster that this one has replaced on an operator's order.
   * `protection`: the later settings that a restore has kept (src/base/backup-policy.ts).
   * `guardsDefault`: true if the restored state has overruled every node's own requirepass.
   */
  readonly bootstrap: Readonly<Record<string, unknown>>;
  /** Directory that the log is being moved to; null when that is done. */
  readonly settingAside: string | null;
}

/** Returns the identity in the segments of this directory's log. */
export function logIdentityOf({ clusterId, incarnation, logIncarnation }: DataDirIdentity): {
  clusterId: string;
  incarnation: string;
} {
  return { clusterId, incarnation: logIncarnation ?? incarnation };
}

export const refuse = (text: string, cause?: unknown): OperationalError =>
  new OperationalError('DATA_DIR', text, { cause });

export const IDENTITY_FILES = ['identity.copy.json', 'identity.json'] as const;
const copyPath = (dir: string): string => join(dir, IDENTITY_FILES[0]);
export const identityPath = (dir: string): string => join(dir, IDENTITY_FILES[1]);

/** Error for a file of another release, which may have written no copy: an old copy must not be used then. */
class OtherFormat extends OperationalError {
  constructor(text: string) {
    super('DATA_DIR', text);
  }
}

const checksum = (identity: unknown): string => crc32Hex(Buffer.from(JSON.stringify(identity)));

export function writeIdentity(dir: string, identity: DataDirIdentity): void {
  const text = textOf(identity);
  for (const path of [copyPath(dir), identityPath(dir)]) {
    try {
      replaceSynced(path, `${path}.new`, text);
    } catch (thrown) {
      throw refuse(`${path} cannot be written: ${errorText(thrown)}`, thrown);
    }
  }
}

function textOf(identity: DataDirIdentity): string {
  return `${JSON.stringify({ format: FORMAT_VERSION, crc32: checksum(identity), identity }, null, 2)}\n`;
}

/** Writes this identity, read from one of the two files, to both. Returns the fault of identity.json, if any. */
export function fixIdentity(dir: string, identity: DataDirIdentity): string | undefined {
  const error = errorOf(dir, identityPath(dir));
  const text = textOf(identity);
  for (const path of [copyPath(dir), identityPath(dir)]) {
    try {
      if (!fs.existsSync(path) || fs.readFileSync(path, 'utf8') !== text) replaceSynced(path, `${path}.new`, text);
    } catch {
      // Either file is whole: a full disk must not prevent the start, and the next open tries again.
    }
  }
  return error;
}

function errorOf(dir: string, path: string): string | undefined {
  try {
    readFrom(dir, path);
    return undefined;
  } catch (thrown) {
    return errorText(thrown);
  }
}

function isMember(x: unknown): x is DataDirMember {
  if (!isRecord(x) || !Number.isSafeInteger(x['id']) || typeof x['name'] !== 'string') return false;
  return (
    ['string', 'undefined'].includes(typeof x['host']) &&
    [x['port'], x['clientPort']].every((port) => ['number', 'undefined'].includes(typeof port))
  );
}

export function isIdentity(x: unknown): x is DataDirIdentity {
  if (!isRecord(x)) return false;
  const {
    clusterId,
    nodeName,
    nodeId,
    incarnation,
    logIncarnation,
    members,
    joined,
    rejoining,
    bootstrap,
    settingAside,
  } = x;
  return (
    [clusterId, nodeName].every((s) => typeof s === 'string' && s !== '') &&
    typeof nodeId === 'number' &&
    Number.isSafeInteger(nodeId) &&
    nodeId >= 1 &&
    ['boolean', 'undefined'].includes(typeof joined) &&
    isIncarnation(incarnation) &&
    (logIncarnation === undefined || isIncarnation(logIncarnation)) &&
    Array.isArray(members) &&
    members.every(isMember) &&
    (rejoining === null ||
      (isRecord(rejoining) && typeof rejoining['since'] === 'string' && typeof rejoining['reason'] === 'string')) &&
    isRecord(bootstrap) &&
    (settingAside === null || (typeof settingAside === 'string' && /^damaged-[\w.-]+$/.test(settingAside)))
  );
}

export function readIdentity(dir: string): DataDirIdentity {
  try {
    return readFrom(dir, identityPath(dir));
  } catch (thrown) {
    if (thrown instanceof OtherFormat || errorOf(dir, copyPath(dir)) !== undefined) throw thrown;
    return readFrom(dir, copyPath(dir));
  }
}

function readFrom(dir: string, path: string): DataDirIdentity {
  let text: string;
  try {
    text = fs.readFileSync(path, 'utf8');
  } catch (thrown) {
    if ((thrown as NodeJS.ErrnoException).code !== 'ENOENT')
      throw refuse(`${path} cannot be read: ${errorText(thrown)}`, thrown);
    throw refuse(
      `${dir} holds no node (no identity.json); check the path, or create one with holdfast start or holdfast init`,
    );
  }
  const restore = 'restore it from a copy, or replace this node';
  let file: unknown;
  try {
    file = JSON.parse(text);
  } catch (thrown) {
    throw refuse(`${path} is damaged (${errorText(thrown)}); ${restore}`, thrown);
  }
  if (!isRecord(file)) throw refuse(`${path} is damaged; ${restore}`);
  if (file['format'] !== FORMAT_VERSION) {
    throw new OtherFormat(
      `${path} has format ${JSON.stringify(file['format'])}, this release reads format ${FORMAT_VERSION}; use the release that wrote it`,
    );
  }
  const identity = file['identity'];
  if (!isRecord(identity) || file['crc32'] !== checksum(identity))
    throw refuse(`${path} is damaged (its checksum does not match); ${restore}`);
  if (!isIdentity(identity)) throw refuse(`${path} has fields of the wrong type; ${restore}`);
  return identity;
}
