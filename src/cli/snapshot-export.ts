// Runs `holdfast snapshot export`: writes a snapshot of the object store as an RDB file for stock redis-server.
import { randomBytes } from 'node:crypto';
import fs from 'node:fs';
import path from 'node:path';
import { errorText, OperationalError } from '../base/errors.ts';
import { DATABASES_MAX, MiB } from '../base/limits.ts';
import { isAmbiguousStream } from '../commands/stream/ambiguous-streams.ts';
import { DEFINITION } from '../features/all.ts';
import { chooseStore } from '../node/store-options.ts';
import { createFileAside } from '../platform/create.ts';
import { takeOption } from '../platform/options.ts';
import { bar, print, ProgressLine, sizeText, timeText } from '../platform/terminal.ts';
import { partOf } from '../snapshots/archive/stored-snapshot.ts';
import { Keyspace } from '../store/keyspace/keyspace.ts';
import { AMBIGUOUS_ENTRY_HEADS, mayHaveAmbiguousEntry } from '../store/memory/ambiguous-entries.ts';
import { nameOf } from '../store/rdb/error.ts';
import { Opcode } from '../store/rdb/format.ts';
import { RdbOutput } from '../store/rdb/output.ts';
import { RdbReader } from '../store/rdb/reader.ts';
import { ValueWriter } from '../store/rdb/value-writer.ts';
import { putDatabase, putFields, putHead, putKey } from '../store/rdb/writer.ts';
import { findSnapshot } from './snapshot-verify.ts';

/** Memory of the keys that are rewritten together. */
const BATCH_BYTES = 64 * MiB;
/** Bytes of a chunk that are searched again with the next one. */
const OVERLAP_BYTES = AMBIGUOUS_ENTRY_HEADS[0]!.length - 1;

export async function exportRdb(args: string[]): Promise<void> {
  const out = takeOption(args, 'out');
  if (out === undefined) throw new OperationalError('CONFIG', 'command line: snapshot export needs --out FILE.rdb');
  const index = takeOption(args, 'index');
  const choice = await chooseStore(args);
  const { store } = choice;
  const { manifest } = await findSnapshot(choice, index);
  const file = path.resolve(out);
  const part = partOf(manifest, 'data');
  const line = new ProgressLine();
  const [fetched, rewritten] = [`${file}.${process.pid}.tmp`, `${file}.${process.pid}.portable.tmp`];
  let mayBeAmbiguous = false;
  let streams: readonly string[] = [];
  try {
    await writeNewFile(fetched, async (write) => {
      let [done, before] = [0, Buffer.alloc(0)];
      // Length and SHA-256 are checked after the last chunk; only then the file gets its name.
      for await (const chunk of await store.get(part.key, { bytes: part.bytes, sha256: part.sha256 })) {
        write(chunk);
        // A snapshot is not compressed, so the head of each of its entries stands in it.
        const searched = Buffer.concat([before, chunk]);
        mayBeAmbiguous ||= mayHaveAmbiguousEntry(searched);
        before = searched.subarray(-OVERLAP_BYTES);
        done += chunk.length;
        line.show(() => bar(done, part.bytes, sizeText(done)));
      }
    });
    if (mayBeAmbiguous) streams = await writeNewFile(rewritten, (write) => rewritePortably(fetched, write));
    fs.renameSync(mayBeAmbiguous ? rewritten : fetched, file);
  } catch (thrown) {
    if (thrown instanceof OperationalError || (thrown as NodeJS.ErrnoException).code === undefined) throw thrown;
    throw new OperationalError('CONFIG', `command line: --out: ${file} cannot be written: ${errorText(thrown)}`, {
      cause: thrown,
    });
  } finally {
    for (const temporary of [fetched, rewritten]) if (fs.existsSync(temporary)) fs.rmSync(temporary);
    line.clear();
    store.close();
  }
  const { size } = fs.statSync(file);
  print(`${file}: snapshot at index ${manifest.index} of ${timeText(manifest.timeMs)}, ${sizeText(size)}`);
  if (streams.length > 0)
    print(
      `warning: do not load this file into Redis 8.8.0 to 8.8.4 or 8.10.0 to 8.10.3, or Valkey 8.0.8 or 9.1.0 to 9.1.2. ` +
        `They abort when they read a stream's text of 16,378 or 2,097,146 bytes, as in key ${streams[0]!}` +
        `${streams.length > 1 ? ` and ${streams.length - 1} more` : ''}. Use another release, or holdfast export`,
    );
}

async function writeNewFile<Result>(
  file: string,
  fill: (write: (chunk: Uint8Array) => void) => Promise<Result>,
): Promise<Result> {
  await using handle = await createFileAside(file, 'wx');
  const result = await fill((chunk) => fs.writeFileSync(handle.fd, chunk));
  await handle.sync();
  return result;
}

/** Writes the snapshot's values in their portable form. Returns the names of the streams that have none. */
async function rewritePortably(snapshot: string, write: (chunk: Uint8Array) => void): Promise<string[]> {
  const keyspace = new Keyspace({ databases: DATABASES_MAX, types: DEFINITION.types, hashKey: randomBytes(16) });
  const output = new RdbOutput();
  const values = new ValueWriter(keyspace, output, 'portable');
  const streams: string[] = [];
  const flush = (): void => output.ready.splice(0).forEach(write);
  const take = (): void => {
    for (const db of keyspace.visibleDatabases.filter(({ size }) => size > 0)) {
      putDatabase(output, db.number, db);
      for (let position = 0; position < db.size; position++) {
        const h = db.at(position);
        if (isAmbiguousStream(keyspace, h)) streams.push(nameOf(keyspace.keySpan(h)));
        for (putKey(keyspace, output, values, h); !values.isDone; values.more()) flush();
        flush();
      }
    }
    keyspace.forgetBatch();
  };
  putHead(output, { aux: [] });
  const reader = new RdbReader(keyspace, { batches: { bytes: BATCH_BYTES, keepsValues: true, take } });
  for await (const chunk of fs.createReadStream(snapshot, { highWaterMark: MiB })) reader.feed(chunk as Buffer);
  const { aux, functionLibraries } = reader.end();
  take();
  // Holdfast's own fields describe the snapshot as it is stored.
  putFields(output, { aux: [...aux].filter(([name]) => !name.startsWith('holdfast-')), functions: functionLibraries });
  output.byte(Opcode.end);
  output.end();
  flush();
  return streams;
}
