// Loads a dump or an append-only file of Redis or Valkey into a keyspace of this process. The whole file is read and
// checked before anything uses it.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { OperationalError } from '../../base/errors.ts';
import { MiB } from '../../base/limits.ts';
import type { MachineDefinition } from '../../engine/machine/definition.ts';
import { commandFrame } from '../../resp/frame.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { LeftOut } from '../../store/rdb/left-out.ts';
import { RdbReader } from '../../store/rdb/reader.ts';
import type { RdbReport } from '../../store/rdb/report.ts';
import { beginsCommands, type FileParts, headOf, isDump, partsOf } from './append-only.ts';
import { isBless } from './blessed-keys.ts';
import { checkUnfinished, CommandSyntax, findCommand } from './file-tail.ts';
import { dumpedIndexes } from './indexes/dumped.ts';
import type { SourceIndexes } from './indexes/source-indexes.ts';
import { unsupportedRestore } from './newer-payloads.ts';
import { Replay } from './replay.ts';
import { OTHER_IN_VALKEY, unportableKey } from './source-commands.ts';
import { type StreamCommand, StreamUnits } from './stream-units.ts';

const READ_BYTES = 1 * MiB;
/** Delimiter that a diskless sync leaves behind a dump. */
const EOF_DELIMITER_BYTES = 40;

export interface LoadedFile {
  readonly keyspace: Keyspace;
  readonly keys: number;
  /** For example "an RDB file of version 10". */
  readonly what: string;
  /** Sources as latin1. */
  readonly functionLibraries: readonly string[];
  readonly indexes: SourceIndexes;
  /** Data that Holdfast does not support, and commands that failed. */
  readonly leftOut: readonly LeftOut[];
  /** Other data left out, without need for consent. */
  readonly remarks: readonly string[];
  /** The source has used BLESS, whose marks are left out. */
  readonly hasBlessedKeys: boolean;
}

/** `reads` is called with the bytes done and their total. */
export async function loadFile(
  name: string,
  databases: number,
  reads: (bytes: number, total: number) => void,
  definition?: MachineDefinition,
): Promise<LoadedFile> {
  return loadParts(partsOf(name), databases, reads, definition);
}

async function loadParts(
  parts: FileParts,
  databases: number,
  reads: (bytes: number, total: number) => void,
  definition: MachineDefinition | undefined,
): Promise<LoadedFile> {
  const { files, hasCommands } = parts;
  const sizes = files.map((file) => fs.statSync(file).size);
  const total = sizes.reduce((sum, size) => sum + size, 0);
  const nowMs = Date.now();
  const replay = new Replay(databases, new Uint8Array(randomBytes(16)), nowMs, definition);
  const remarks = parts.remark === undefined ? [] : [parts.remark];
  let report: RdbReport | undefined;
  let before = 0;
  let hasBlessed = false;
  for (const [place, file] of files.entries()) {
    const size = sizes[place]!;
    const isLast = place === files.length - 1;
    const progress = (bytes: number): void => reads(before + bytes, total);
    let from = 0;
    if (!hasCommands || (place === 0 && isDump(headOf(file)))) {
      report = await readDump(file, replay, hasCommands ? undefined : nowMs, progress);
      from = report.bytes;
      // A dump that was copied over an append-only file does not say that it is a base. Its expired keys must be read
      // too.
      if (!hasCommands && (beginsCommands(headOf(file, from)) || (await findCommand(file, from)) !== undefined)) {
        replay.keyspace.abandon();
        return loadParts({ ...parts, hasCommands: true }, databases, reads, definition);
      }
      if (!hasCommands && size - from > EOF_DELIMITER_BYTES)
        remarks.push(`${size - from} bytes after the end of the dump`);
      if (hasCommands)
        for (const source of report.functionLibraries)
          if (source !== '')
            replay.add(0, commandFrame(['FUNCTION', 'LOAD', 'REPLACE', Buffer.from(source, 'latin1')]));
    }
    if (hasCommands) {
      // Only a dump names its server.
      const mayBeValkey = report?.aux.has('valkey-ver') ?? true;
      const { end, blesses } = await readCommands(file, from, databases, replay, mayBeValkey, progress);
      hasBlessed ||= blesses;
      if (end < size && !isLast)
        throw new OperationalError(
          'CONFIG',
          `${file}: a command is truncated after byte ${end}, but another file follows: repair it with ` +
            'redis-check-aof',
        );
      if (end < size)
        remarks.push(
          `a truncated last command or transaction: ${size - end} bytes after byte ${end} of ${path.basename(file)}`,
        );
    }
    if (fs.statSync(file).size !== size)
      remarks.push(`the newest changes: ${path.basename(file)} was written to during the import`);
    before += size;
  }
  const expired = hasCommands ? replay.dropExpired() : report!.expiredKeys;
  return {
    keyspace: replay.keyspace,
    keys: Array.from({ length: databases }, (_, db) => replay.keyspace.database(db).size).reduce(
      (sum, size) => sum + size,
      0,
    ),
    what: hasCommands ? 'an append-only file' : `an RDB file of version ${report!.version}`,
    functionLibraries: hasCommands
      ? replay.functionLibraries
      : report!.functionLibraries.filter((source) => source !== ''),
    indexes: replay.indexes,
    leftOut: [...(report?.leftOut ?? []), ...replay.refused.all],
    remarks: [
      ...remarks,
      ...(expired > 0 ? [`${expired} expired keys`] : []),
      ...(report === undefined ? [] : remarksOf(report)),
    ],
    hasBlessedKeys: hasBlessed || report?.hasBlessedKeys === true,
  };
}

function remarksOf({ emptyKeys, functionLibraries, moduleItems }: RdbReport): string[] {
  return [
    ...(emptyKeys > 0 ? [`${emptyKeys} empty collections`] : []),
    ...(functionLibraries.includes('') ? ['function libraries of a release candidate of Redis 7.0'] : []),
    ...(moduleItems > 0 ? [`${moduleItems} items of modules`] : []),
  ];
}

/** Reads up to the dump's end, which may be before the file's. Without `nowMs` expired keys are loaded too. */
async function readDump(
  file: string,
  { indexes, keyspace }: Replay,
  nowMs: number | undefined,
  progress: (bytes: number) => void,
): Promise<RdbReport> {
  const reader = new RdbReader(keyspace, {
    ...(nowMs === undefined ? {} : { nowMs }),
    leavesOut: true,
    mayBeFollowed: true,
    moduleData: dumpedIndexes(indexes),
  });
  let bytes = 0;
  try {
    for await (const chunk of fs.createReadStream(file, { highWaterMark: READ_BYTES })) {
      reader.feed(chunk as Buffer);
      progress((bytes += (chunk as Buffer).length));
      if (reader.isEnded) break;
    }
    return reader.end();
  } catch (thrown) {
    if (thrown instanceof OperationalError)
      throw new OperationalError(thrown.code, `${file}: ${thrown.message}`, { cause: thrown });
    throw thrown;
  }
}

/** Returns the end of the last complete command or transaction, and whether BLESS was among the commands. */
async function readCommands(
  file: string,
  from: number,
  databases: number,
  replay: Replay,
  mayBeValkey: boolean,
  progress: (bytes: number) => void,
): Promise<{ readonly end: number; readonly blesses: boolean }> {
  const syntax = new CommandSyntax(file, from);
  const units = new StreamUnits(from, 0, file);
  let bytes = from;
  let end = from;
  let blesses = false;
  for await (const chunk of fs.createReadStream(file, { start: from, highWaterMark: READ_BYTES })) {
    units.feed(await syntax.feed(chunk as Buffer));
    for (let unit = units.next(); unit !== undefined; unit = units.next()) {
      for (const command of unit.commands) {
        const { db, name } = command;
        if (!(db >= 0 && db < databases))
          throw new OperationalError(
            'CONFIG',
            `${file}: a command after byte ${end} is for database ${db}, but there are only ${databases} ` +
              '(directive databases)',
          );
        if (isBless(name)) blesses = true;
        else if (!replay.indexes.follow(command)) addCommand(replay, command, mayBeValkey);
      }
      end = unit.endOffset;
    }
    progress((bytes += (chunk as Buffer).length));
  }
  await syntax.end();
  checkUnfinished(file, end, units.unfinished);
  replay.flush();
  return { end, blesses };
}

function addCommand(replay: Replay, command: StreamCommand, mayBeValkey: boolean): void {
  const { bytes, db, name } = command;
  const restored = unsupportedRestore(command);
  const key = mayBeValkey ? unportableKey(command) : undefined;
  if (restored !== undefined) replay.refused.add(restored.type.many, restored.key, db);
  else if (key !== undefined) replay.refused.add(`commands ${name.toUpperCase()} (${OTHER_IN_VALKEY})`, key, db);
  else replay.add(db, bytes);
}
