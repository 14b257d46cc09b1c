// Writes the data directories of a new cluster that begins with a restored state.
//
// What must hold: whenever it is killed, no node takes its output for a complete restore. All folders `restore/` exist
// before the first byte is written, and each restore.json follows all data of all nodes. `holdfast init` refuses a
// folder without one (src/node/new-directory.ts), so no node begins an empty cluster.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../base/errors.ts';
import { digestText, type Machine } from '../engine/machine/machine.ts';
import { ownershipOf } from '../features/shards/machine/part.ts';
import { clusterRoleOf } from '../features/standby/machine/part.ts';
import { copyOwnFile, createDirectory } from '../platform/create.ts';
import { replaceSynced, syncPath, writeSynced } from '../platform/fsync.ts';
import { type ProgressLine, sizeText } from '../platform/terminal.ts';
import { SnapshotWriter } from '../snapshots/format/machine-snapshot.ts';
import {
  encodeRestoreMeta,
  RestoreFile,
  type RestoredMember,
  type RestoreMeta,
} from '../snapshots/format/restore-files.ts';
import { defaultGuardOf } from '../snapshots/restore/restored-users.ts';

export function assertEmpty(dir: string): void {
  const there = fs.existsSync(dir) ? fs.readdirSync(dir).filter((name) => name !== 'lost+found') : [];
  if (there.length === 0) return;
  const isCutShort = there.some(
    (name) =>
      fs.existsSync(path.join(dir, name, RestoreFile.folder)) && !fs.existsSync(path.join(dir, name, RestoreFile.meta)),
  );
  const what = isCutShort
    ? 'holds a restore that did not finish: remove it'
    : 'exists and is not empty; restore only creates new directories, so use another --dir';
  throw new OperationalError('DATA_DIR', `${dir} ${what}`);
}

export class RestoredDirectories {
  readonly #root: string;
  readonly #meta: RestoreMeta & { readonly members: readonly RestoredMember[] };
  readonly #dirs: string[] = [];
  /** Says what was created. */
  readonly summary: string;
  /** Lines that say how to start the cluster. */
  readonly advice: readonly string[];

  /** Writes all but restore.json, and keeps no reference to the machine. Removes the directories again if it fails. */
  constructor(
    machine: Machine,
    origin: Required<Pick<RestoreMeta, 'predecessor' | 'members' | 'protection'>>,
    root: string,
    line: ProgressLine,
  ) {
    const { predecessor, members } = origin;
    const { appliedIndex: index, appliedTerm: term, timeMs } = machine;
    const [clusterId, digest] = [randomBytes(8).toString('hex'), digestText(machine.digest())];
    this.#root = root;
    this.#meta = { clusterId, index, term, timeMs, digest, ...origin, ...defaultGuardOf(machine) };
    const bytes = this.#orRemove(() => {
      this.#create();
      return this.#write(machine, line);
    });
    const { cutOver } = clusterRoleOf(machine).state;
    this.summary =
      `created ${this.#dirs.join(', ')} for the new cluster ${clusterId}, ${sizeText(bytes)} each, digest ${digest}` +
      (cutOver === undefined
        ? ''
        : `\nits data were cut over to ${cutOver.target}, so it refuses writes until you send it HOLDFAST WRITABLE`);
    const { isSharded, name } = ownershipOf(machine);
    this.advice = [
      isSharded
        ? `it is a copy of shard ${name}. It opens its slots once it has met copies of all other shards; to put it among running ones, start it and run holdfast shards replace`
        : `start it here with: holdfast local --nodes ${members.length} --dir ${root}`,
      `${isSharded ? '' : 'or '}copy each directory to its machine, and run there: holdfast start FILE; or holdfast init FILE, holdfast serve FILE`,
      membersText(members),
      ...(predecessor === '' ? [] : [replacingText([predecessor])]),
    ];
  }

  /** Makes the directories usable. */
  finish(): void {
    this.#orRemove(() => {
      for (const dir of this.#dirs) {
        const file = path.join(dir, RestoreFile.meta);
        replaceSynced(file, `${file}.tmp`, encodeRestoreMeta(this.#meta));
      }
    });
  }

  remove(): void {
    for (const dir of this.#dirs.splice(0)) fs.rmSync(dir, { recursive: true, force: true });
  }

  #create(): void {
    createDirectory(this.#root, { recursive: true });
    for (const [i, { name = `n${i + 1}` }] of this.#meta.members.entries()) {
      const dir = path.join(this.#root, name);
      // Fails if another restore has made it meanwhile.
      createDirectory(dir);
      this.#dirs.push(dir);
    }
    for (const dir of this.#dirs) {
      createDirectory(path.join(dir, RestoreFile.folder));
      syncPath(dir);
    }
    syncPath(this.#root);
  }

  /** Writes the first directory, and copies it for the other nodes. Returns the size of the data. */
  #write(machine: Machine, line: ProgressLine): number {
    const [first = this.#root, ...others] = this.#dirs;
    const writer = new SnapshotWriter(machine, Date.now());
    writeSynced(
      path.join(first, RestoreFile.rdb),
      'wx',
      writer.chunks(() => line.show(() => `writing ${sizeText(writer.bytes)}`)),
    );
    writeSynced(path.join(first, RestoreFile.sidecar), 'wx', [writer.sidecar()]);
    for (const dir of others) {
      for (const file of [RestoreFile.rdb, RestoreFile.sidecar]) {
        copyOwnFile(path.join(first, file), path.join(dir, file));
        syncPath(path.join(dir, file));
      }
    }
    return writer.bytes;
  }

  #orRemove<Result>(write: () => Result): Result {
    try {
      return write();
    } catch (thrown) {
      this.remove();
      const { code } = thrown as NodeJS.ErrnoException;
      if (code === undefined) throw thrown;
      const advice =
        code === 'ENOSPC' || code === 'EDQUOT'
          ? `each of the ${this.#meta.members.length} nodes needs space for the data: free some space, or use another --dir`
          : 'use a --dir that this user can write to';
      throw new OperationalError('DATA_DIR', `${this.#root} cannot be written: ${errorText(thrown)}; ${advice}`, {
        cause: thrown,
      });
    }
  }
}

/** Says how restored clusters become the successors of these, which a trial must not. */
export const replacingText = (originals: readonly string[]): string =>
  `if this is no trial, and the original is gone for good, add to every FILE: replaces-cluster ${originals.join(' ')}`;

function membersText(members: readonly RestoredMember[]): string {
  const names = members.flatMap(({ name }) => name ?? []);
  if (names.length === 0)
    return `its members are the ${members.length} named by peers, which must be the same in every FILE`;
  const located = members.map(({ name, host, peerPort }) =>
    host === undefined ? (name ?? '') : `${name}=${host}:${peerPort}`,
  );
  return (
    `its members are ${located.join(', ')}; if their addresses have changed, list the same members with the ` +
    'new addresses in peers in FILE'
  );
}
