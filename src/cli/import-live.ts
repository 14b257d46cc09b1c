// Runs `holdfast import redis://host:port --to host:port`: replicates from a live redis-server or Valkey, all masters
// of their clusters, or another Holdfast, until told to cut over. Then writes wait at the source, and the command ends
// once all of them are here. With --scan, import-scan.ts does the work instead.
import { OperationalError } from '../base/errors.ts';
import { type RespAddress, RespClient } from '../client/resp-client.ts';
import { definitionWith } from '../node/tiers.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { leftOutText } from '../store/rdb/left-out.ts';
import { importScan, takeScanRates } from './import-scan.ts';
import { unsupported } from './import.ts';
import { infoOf, serverOf } from './live-server.ts';
import { copyAndCutOver, Operator } from './migration/copy-watch.ts';
import { openImportTarget } from './migration/import-target.ts';
import { IndexCopier } from './migration/indexes/index-copier.ts';
import { partsText, readLayout } from './migration/layout.ts';
import { isRepeated } from './migration/newer-commands.ts';
import { commandNames, unknownWrites } from './migration/source-commands.ts';
import { ReplicationRefused } from './migration/source-link.ts';
import { takeTarget } from './target.ts';

const ANSWER_MS_MAX = 30_000;

export async function importLive(args: string[]): Promise<void> {
  const from = await serverOf(args.shift()!, 'source-', args);
  const to = await takeTarget(args);
  const flushes = takeFlag(args, 'flush');
  const skips = takeFlag(args, 'skip-unsupported');
  const cutsOver = takeFlag(args, 'cut-over');
  const tierDir = takeOption(args, 'tier-dir');
  const rates = takeScanRates(args);
  if (to === undefined || args.length > 0) {
    throw new OperationalError(
      'CONFIG',
      'command line: holdfast import redis://[user:password@]host:port --to host:port [--scan] [--cut-over] [--flush] [--skip-unsupported] [--tier-dir DIR] [--askpass] [--tls ...]',
    );
  }
  const operator = new Operator();
  if (rates !== undefined) return importScan(from, to, { operator, rates, flushes, skips, cutsOver });
  try {
    await replicate(from, to, { operator, flushes, skips, cutsOver, tierDir });
  } catch (thrown) {
    if (!(thrown instanceof ReplicationRefused)) throw thrown;
    throw new OperationalError(
      'PEER',
      `${thrown.message}\nIf the source allows no replica, as ElastiCache does not, add --scan: the import then copies ` +
        'by SCAN and DUMP. Or import its exported backups',
      { cause: thrown },
    );
  }
}

interface LiveOptions {
  readonly operator: Operator;
  readonly flushes: boolean;
  readonly skips: boolean;
  readonly cutsOver: boolean;
  readonly tierDir: string | undefined;
}

async function replicate(from: RespAddress, to: RespAddress, options: LiveOptions): Promise<void> {
  const { cutsOver, flushes, operator, skips } = options;
  const { says, waits } = operator;
  const { tier } = definitionWith(options.tierDir);
  const { isHoldfast, isValkey } = await RespClient.during(from, ANSWER_MS_MAX, demandSource);
  const [source, target] = await Promise.all([readLayout(from), readLayout(to)]);
  const known = await RespClient.during(to, ANSWER_MS_MAX, commandNames);
  for (const { address } of source.parts)
    await RespClient.during(address, ANSWER_MS_MAX, async (control) => {
      if (source.kind === 'masters') await demandSource(control);
      if (!skips) await demandKnown(control, known);
    });
  const crossesSlots = onceEach(
    (name) =>
      says(
        `warning: a client of the source sends ${name.toUpperCase()} with keys of several slots, which shards refuse`,
      ),
    () => true,
  );
  const destination = await openImportTarget({ source, target, flushes, skips, waits, crossesSlots, tier });
  await copyAndCutOver({
    what: 'import',
    source,
    target,
    destination,
    indexes: { copier: new IndexCopier((args) => destination.ask(args), says), areListed: isHoldfast || isValkey },
    operator,
    cutsOver,
    isValkey,
    copied: (keys) =>
      `${keys === undefined ? 'resuming the import' : `${keys} keys were copied`}; replicating from ${partsText(source)}`,
    check: (report, server) => {
      if (report.leftOut.length === 0) return;
      if (!skips) throw unsupported(server, report);
      says(`skipped:\n${report.leftOut.map((each) => `  ${leftOutText(each)}`).join('\n')}`);
    },
    leavesOut: onceEach(
      (name) => says(`skipped from now on: ${name.toUpperCase()}, which Holdfast does not support`),
      (name) => skips && !known.has(name) && !isRepeated(name),
    ),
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

/** Refuses the import before anything is copied if clients of the source use write commands that would end it. */
async function demandKnown(control: RespClient, known: ReadonlySet<string>): Promise<void> {
  const unknown = await unknownWrites(control, known);
  if (unknown.length === 0) return;
  throw new OperationalError(
    'CONFIG',
    `clients of ${control.address} have used ${unknown.join(', ').toUpperCase()}, which Holdfast does not ` +
      'support: the import would fail at the next such command. Nothing was copied; --skip-unsupported skips ' +
      'these commands and their changes',
  );
}

/** Servers whose replication stream is known. */
const REPLICABLE = /^(redis-server [78]|Valkey [789])\./;

async function demandSource(
  control: RespClient,
): Promise<{ readonly isHoldfast: boolean; readonly isValkey: boolean }> {
  const server = await infoOf(control, 'server');
  const valkey = server.get('valkey_version');
  const program =
    valkey === undefined ? `redis-server ${server.get('redis_version') ?? 'of unknown version'}` : `Valkey ${valkey}`;
  if (!REPLICABLE.test(program)) {
    throw new OperationalError(
      'CONFIG',
      `${control.address} is ${program}, and only redis-server 7 and 8 and Valkey up to 9 can be imported ` +
        'live; import a dump instead: redis-cli --rdb dump.rdb, then holdfast import dump.rdb. From Redis 5.0 on, ' +
        '--scan copies a live server by SCAN and DUMP',
    );
  }
  const source = { isHoldfast: server.has('holdfast_version'), isValkey: valkey !== undefined };
  const info = await infoOf(control, 'replication');
  // Every Holdfast node sends all changes and accepts writes. Any node of a Redis Cluster names the masters.
  if (info.get('role') === 'master' || source.isHoldfast) return source;
  if ((await infoOf(control, 'cluster')).get('cluster_enabled') === '1') return source;
  throw new OperationalError(
    'CONFIG',
    `${control.address} is itself a replica, of ${info.get('master_host')}:${info.get('master_port')}: import ` +
      'from that master, where writes can be paused',
  );
}
