// Runs `holdfast export redis://host:port --from host:port`: a live Redis or Valkey receives the data and changes of a
// cluster or of all shards, until told to cut over. One server for one cluster becomes a replica. Otherwise, or with
// --as-client, this process replicates from the source and writes as a client.
import { OperationalError } from '../base/errors.ts';
import { type RespAddress, RespClient } from '../client/resp-client.ts';
import { DEFINITION } from '../features/all.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { print } from '../platform/terminal.ts';
import { leftOutText } from '../store/rdb/left-out.ts';
import { isServerUrl, serverOf } from './live-server.ts';
import { MemoryGuard, takeMemoryAndTier } from './memory-guard.ts';
import { checkExport } from './migration/check/export-check.ts';
import { copyAndCutOver } from './migration/copy-watch.ts';
import { type ExportOptions, openExportTarget } from './migration/export-target.ts';
import { type Layout, partsText } from './migration/layout.ts';
import { Operator } from './migration/operator.ts';
import { exportToReplica } from './migration/replica-export.ts';
import { takeTarget } from './target.ts';

const ANSWER_MS_MAX = 30_000;

/** Only types of modules can be skipped: every server has the others. */
function takeSkippedTypes(args: string[]): Set<string> {
  const known = DEFINITION.types.flatMap(({ module, name }) => (module === undefined ? [] : name));
  const skipped = new Set<string>();
  for (let name; (name = takeOption(args, 'skip-type')) !== undefined; skipped.add(name))
    if (!known.includes(name))
      throw new OperationalError('CONFIG', `command line: --skip-type takes ${known.join(' or ')}, not '${name}'`);
  return skipped;
}

/** Says nothing if the member may not or cannot list its indexes. */
async function mentionIndexes(from: RespAddress): Promise<void> {
  const reply = await RespClient.during(from, ANSWER_MS_MAX, (here) => here.sendNow(['FT._LIST']));
  if (reply.kind === 'array' && reply.items.length > 0)
    print(`indexes are not exported: create the ${reply.items.length} that FT._LIST names at the target`);
}

export async function exportLive(args: readonly string[]): Promise<void> {
  const rest = [...args];
  const url = rest.shift();
  const to = isServerUrl(url) ? await serverOf(url, 'target-', rest) : undefined;
  const from = await takeTarget(rest, 'from');
  const flushes = takeFlag(rest, 'flush');
  const cutsOver = takeFlag(rest, 'cut-over');
  const wantsClient = takeFlag(rest, 'as-client');
  const isOnlyCheck = takeFlag(rest, 'check');
  const skippedTypes = takeSkippedTypes(rest);
  const memory = takeMemoryAndTier(rest);
  if (to === undefined || from === undefined || rest.length > 0) {
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast export redis://[user:password@]host:port --from host:port [--check] [--as-client] [--cut-over] [--flush] [--skip-type TYPE] [--tier-dir DIR] [--askpass] [--tls ...]',
    );
  }
  // An order that comes early must not end the process.
  const operator = new Operator();
  const options = { flushes, cutsOver, skippedTypes, guard: new MemoryGuard(memory), line: operator.line };
  const { isAsClient, source, target } = await checkExport({ ...options, from, to, wantsClient, isOnlyCheck }, print);
  await mentionIndexes(from);
  if (isOnlyCheck) return;
  await (isAsClient ? exportAsClient(source, target, operator, options) : exportToReplica(from, to, operator, options));
}

async function exportAsClient(
  source: Layout,
  target: Layout,
  operator: Operator,
  { cutsOver, ...options }: ExportOptions & { readonly cutsOver: boolean },
): Promise<void> {
  await copyAndCutOver({
    what: 'export',
    isHoldfast: true,
    source,
    target,
    // Libraries are compared at the cut-over, and a flush deletes key by key, as with several parts.
    isPlain: false,
    guard: options.guard,
    destination: await openExportTarget(source, target, options),
    operator,
    cutsOver,
    copied: () => `all data are copied to ${partsText(target)}; replicating from ${partsText(source)}`,
    check: ({ leftOut: [first] }, server) => {
      if (first !== undefined)
        throw new OperationalError('CONFIG', `${server} is newer than this command, and has ${leftOutText(first)}`);
    },
    leavesOut: () => false,
  });
}
