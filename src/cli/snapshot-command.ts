// Runs `holdfast snapshot list | verify | export | copy | create` for the snapshots in the object store. An exported one is an
// RDB file for stock redis-server.
import fs from 'node:fs';
import path from 'node:path';
import type { Verification } from '../base/backup-state.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import { isReply } from '../base/refusals/frozen-replies.ts';
import { errorOf, RespClient } from '../client/resp-client.ts';
import { chooseStore } from '../node/store-options.ts';
import { takeOption } from '../platform/options.ts';
import { bar, print, ProgressLine, sizeText, tableText, timeText } from '../platform/terminal.ts';
import { type Catalog, isCopy, readCatalog, segmentChain } from '../snapshots/archive/catalog.ts';
import { restorableSpan } from '../snapshots/archive/restorable-span.ts';
import { partOf, soundSnapshots } from '../snapshots/archive/stored-snapshot.ts';
import { readVerification } from '../snapshots/archive/verification-record.ts';
import { copy } from './snapshot-copy.ts';
import { findSnapshot, verify } from './snapshot-verify.ts';
import { takeTarget } from './target.ts';

const POLL_MS = 200;

export async function snapshotCommand(args: readonly string[]): Promise<void> {
  const [verb, ...rest] = args;
  switch (verb) {
    case 'list':
      return list(rest);
    case 'verify':
      return verify(rest);
    case 'export':
      return exportRdb(rest);
    case 'copy':
      return copy(rest);
    case 'create':
      return create(rest);
    default:
      throw new OperationalError(
        'CONFIG',
        `command line: snapshot ${verb ?? ''} is not a command; use list, verify, export, copy or create`,
      );
  }
}

async function list(args: string[]): Promise<void> {
  const { store, clusterId } = await chooseStore(args);
  const catalog = await readCatalog(store, clusterId);
  print(`cluster ${clusterId} in ${store.location}`);
  const rows = catalog.snapshots.map((snapshot) => {
    const bytes = snapshot.objects.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
    const { manifest } = snapshot;
    const sound = isCopy(snapshot) ? 'a copy, checked when it was made' : 'verified when it was made';
    const state = manifest === undefined ? (snapshot.fault ?? 'no manifest') : sound;
    return [
      String(snapshot.index),
      manifest === undefined ? '' : timeText(manifest.timeMs),
      sizeText(bytes),
      manifest?.digest ?? '',
      manifest?.encryptionKeyId ?? '',
      state,
    ];
  });
  print(
    rows.length === 0 ? 'no snapshots' : tableText([['index', 'log time', 'size', 'digest', 'key', 'state'], ...rows]),
  );
  const hasOnlyCopies = catalog.segments.length === 0 && catalog.snapshots.some(isCopy);
  print(hasOnlyCopies ? 'archive: none; restore a copy with --at and its index' : archiveText(catalog));
  const span = hasOnlyCopies ? undefined : await restorableSpan(store, catalog);
  if (span !== undefined) print(`restorable: every moment from ${timeText(span.fromMs)} to ${timeText(span.toMs)}`);
  print(`last verification: ${verificationText(await readVerification(store, clusterId))}`);
}

function verificationText(verification: Verification | undefined): string {
  if (verification === undefined) return 'none; run holdfast snapshot verify';
  const { timeMs, fault } = verification;
  if (timeMs === 0) return fault;
  return fault === '' ? `good, at ${timeText(timeMs)}` : `FAILED at ${timeText(timeMs)}: ${fault}`;
}

function archiveText({ segments, snapshots }: Catalog): string {
  const oldest = soundSnapshots({ snapshots }).at(-1);
  const chain = segmentChain(segments, oldest?.index ?? 0);
  const bytes = segments.reduce((sum, { storedBytes }) => sum + storedBytes, 0);
  const gap = chain.hasGap ? ', then a gap: entries after it can be restored only from a later snapshot' : '';
  return (
    `archive: ${segments.length} segments, ${sizeText(bytes)}; every entry from ${oldest?.index ?? 0} to ` +
    `${chain.lastIndex} can be restored${gap}`
  );
}

async function exportRdb(args: string[]): Promise<void> {
  const out = takeOption(args, 'out');
  if (out === undefined) throw new OperationalError('CONFIG', 'command line: snapshot export needs --out FILE.rdb');
  const index = takeOption(args, 'index');
  const choice = await chooseStore(args);
  const { store } = choice;
  const { manifest } = await findSnapshot(choice, index);
  const file = path.resolve(out);
  const part = partOf(manifest, 'data');
  const line = new ProgressLine();
  const temporary = `${file}.${process.pid}.tmp`;
  const handle = await fs.promises.open(temporary, 'wx', 0o600).catch((thrown: unknown) => {
    throw new OperationalError('CONFIG', `command line: --out: ${file} cannot be written: ${errorText(thrown)}`, {
      cause: thrown,
    });
  });
  try {
    let done = 0;
    // Length and SHA-256 are checked after the last chunk; only then the file gets its name.
    for await (const chunk of await store.get(part.key, { bytes: part.bytes, sha256: part.sha256 })) {
      await handle.writeFile(chunk);
      done += chunk.length;
      line.show(() => bar(done, part.bytes, sizeText(done)));
    }
    await handle.sync();
    await handle.close();
    await fs.promises.rename(temporary, file);
  } catch (thrown) {
    await handle.close().catch(() => {});
    await fs.promises.rm(temporary, { force: true });
    if (thrown instanceof OperationalError || (thrown as NodeJS.ErrnoException).code === undefined) throw thrown;
    throw new OperationalError('CONFIG', `command line: --out: ${file} cannot be written: ${errorText(thrown)}`, {
      cause: thrown,
    });
  } finally {
    line.clear();
    store.close();
  }
  print(`${file}: snapshot at index ${manifest.index} of ${timeText(manifest.timeMs)}, ${sizeText(part.bytes)}`);
}

/** Waits until a snapshot with everything written so far is published. */
async function create(args: string[]): Promise<void> {
  const target = await takeTarget(args);
  if (target === undefined)
    throw new OperationalError('CONFIG', 'command line: snapshot create needs --to host:port, a node of the cluster');
  if (args.length > 0) throw new OperationalError('CONFIG', `command line: snapshot create does not take '${args[0]}'`);
  const client = await RespClient.connect(target);
  const line = new ProgressLine();
  const startedMs = performance.now();
  try {
    for (;;) {
      const reply = client.sendNow(['SAVE']);
      line.show(() => 'waiting for the snapshot to be written and published');
      const error = errorOf(await reply);
      if (error === undefined) break;
      // A snapshot begun earlier may lack the latest writes.
      if (!isReply(error, ['save-in-progress']))
        throw new OperationalError('SNAPSHOT', `${client.address} answered: ${error.replace(/^ERR /, '')}`);
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
    const at = timeText(Number(await client.askText('LASTSAVE')) * 1000);
    line.clear();
    print(
      `a snapshot with everything written so far is published, at ${at} (${Math.round(performance.now() - startedMs)} ms)`,
    );
  } finally {
    line.clear();
    client.close();
  }
}
