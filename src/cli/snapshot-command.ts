// Runs `holdfast snapshot list | verify | export | copy | create` for the snapshots in the object store.
import type { Verification } from '../base/backup-state.ts';
import { OperationalError } from '../base/errors.ts';
import { isReply } from '../base/refusals/frozen-replies.ts';
import { errorOf, RespClient } from '../client/resp-client.ts';
import { chooseStore } from '../node/store-options.ts';
import { print, ProgressLine, sizeText, tableText, timeText } from '../platform/terminal.ts';
import { type Catalog, isCopy, readCatalog, segmentChain, storedBytesOf } from '../snapshots/archive/catalog.ts';
import { restorableSpan } from '../snapshots/archive/restorable-span.ts';
import { soundSnapshots } from '../snapshots/archive/stored-snapshot.ts';
import { readVerification } from '../snapshots/archive/verification-record.ts';
import { copy } from './snapshot-copy.ts';
import { exportRdb } from './snapshot-export.ts';
import { verify } from './snapshot-verify.ts';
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
    const { manifest } = snapshot;
    const sound = isCopy(snapshot) ? 'a copy, checked when it was made' : 'verified when it was made';
    const state = manifest === undefined ? (snapshot.fault ?? 'no manifest') : sound;
    return [
      String(snapshot.index),
      manifest === undefined ? '' : timeText(manifest.timeMs),
      sizeText(storedBytesOf(snapshot.objects)),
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
