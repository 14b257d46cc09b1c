// Runs `holdfast import redis://host:port --to host:port`: replicates from a live redis-server or Valkey, all masters
// of their clusters, or another Holdfast, until told to cut over. Then writes wait at the source, and the command ends
// once all of them are here. With --scan, migration/scan does the work instead.
import { OperationalError } from '../base/errors.ts';
import { takeFlag } from '../platform/options.ts';
import { leftOutText } from '../store/rdb/left-out.ts';
import { takeScanOrder } from './import-scan.ts';
import { unsupported } from './import.ts';
import { serverOf } from './live-server.ts';
import { MemoryGuard, takeMemoryAndTier } from './memory-guard.ts';
import { blessWarner, isBless } from './migration/blessed-keys.ts';
import { type CheckedImport, checkImport } from './migration/check/import-check.ts';
import { WITHOUT_REPLICA } from './migration/check/replicated-source.ts';
import { copyAndCutOver } from './migration/copy-watch.ts';
import { openImportTarget } from './migration/import-target.ts';
import { IndexCopier } from './migration/indexes/index-copier.ts';
import { isPlain } from './migration/lanes.ts';
import { partsText } from './migration/layout.ts';
import { isRepeated } from './migration/newer-commands.ts';
import { Operator } from './migration/operator.ts';
import { importByScan } from './migration/scan/scan-import.ts';
import { ReplicationRefused } from './migration/source-link.ts';
import { takeTarget } from './target.ts';

export async function importLive(args: string[]): Promise<void> {
  const from = await serverOf(args.shift()!, 'source-', args);
  const to = await takeTarget(args);
  const flushes = takeFlag(args, 'flush');
  const skips = takeFlag(args, 'skip-unsupported');
  const cutsOver = takeFlag(args, 'cut-over');
  const isOnlyCheck = takeFlag(args, 'check');
  const memory = takeMemoryAndTier(args);
  const scan = takeScanOrder(args);
  if (to === undefined || args.length > 0) {
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast import redis://[user:password@]host:port --to host:port [--check] [--scan] [--cut-over] [--flush] [--skip-unsupported] [--tier-dir DIR] [--askpass] [--tls ...]',
    );
  }
  const options = { operator: new Operator(), flushes, skips, cutsOver };
  const checked = await checkImport({ ...options, from, to, scan, isOnlyCheck });
  if (isOnlyCheck) return;
  if (scan !== undefined) return importByScan({ ...options, ...checked, ...scan });
  try {
    await replicate(checked, options, new MemoryGuard(memory));
  } catch (thrown) {
    // The check can't tell every refusal of PSYNC from the error for its invalid offset.
    if (!(thrown instanceof ReplicationRefused) || checked.isHoldfast) throw thrown;
    throw new OperationalError('PEER', `${thrown.message}\n${WITHOUT_REPLICA}`, { cause: thrown });
  }
}

interface LiveOptions {
  readonly operator: Operator;
  readonly flushes: boolean;
  readonly skips: boolean;
  readonly cutsOver: boolean;
}

async function replicate(checked: CheckedImport, options: LiveOptions, guard: MemoryGuard): Promise<void> {
  const { isHoldfast, isValkey, known, source, target } = checked;
  const { cutsOver, flushes, operator, skips } = options;
  const { says, waits } = operator;
  const crossesSlots = onceEach(
    (name) =>
      says(
        `warning: a client of the source sends ${name.toUpperCase()} with keys of several slots, which shards refuse`,
      ),
    () => true,
  );
  const warnOfBless = blessWarner(says);
  const isSkipped = onceEach(
    (name) => says(`skipped from now on: ${name.toUpperCase()}, which Holdfast does not support`),
    (name) => skips && !known.has(name) && !isRepeated(name),
  );
  const destination = await openImportTarget({
    source,
    target,
    flushes,
    skips,
    waits,
    crossesSlots,
    tier: guard.definition.tier,
  });
  await copyAndCutOver({
    what: 'import',
    source,
    target,
    isPlain: isPlain({ source, target }),
    destination,
    guard,
    indexes: { copier: new IndexCopier((args) => destination.ask(args), says), areListed: isHoldfast || isValkey },
    operator,
    cutsOver,
    isHoldfast,
    isValkey,
    copied: (keys) =>
      `${keys === undefined ? 'resuming the import' : `${keys} keys were copied`}; replicating from ${partsText(source)}`,
    check: (report, server) => {
      if (report.hasBlessedKeys) warnOfBless();
      if (report.leftOut.length === 0) return;
      if (!skips) throw unsupported(server, report);
      says(`skipped:\n${report.leftOut.map((each) => `  ${leftOutText(each)}`).join('\n')}`);
    },
    leavesOut: (name) => {
      if (!isBless(name)) return isSkipped(name);
      warnOfBless();
      return true;
    },
  });
}

/** Returns a function that answers the question, and reports each name once if the answer is yes. */
function onceEach(report: (name: string) => void, question: (name: string) => boolean): (name: string) => boolean {
  const reported = new Set<string>();
  return (name) => {
    if (!question(name)) return false;
    if (!reported.has(name)) report(name);
    reported.add(name);
    return true;
  };
}
