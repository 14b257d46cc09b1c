// Runs `holdfast import redis://host:port --scan`: reads its options, and checks that the source can be imported so.
import { OperationalError } from '../base/errors.ts';
import { MiB } from '../base/limits.ts';
import { type RespAddress, RespClient } from '../client/resp-client.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { infoOf } from './live-server.ts';
import { addressText, readLayout } from './migration/layout.ts';
import type { Rates } from './migration/scan/pace.ts';
import { importByScan, type ScanOptions } from './migration/scan/scan-import.ts';
import { missingCounter } from './migration/scan/source-changes.ts';

const ANSWER_MS_MAX = 30_000;
const KEYS_PER_SECOND_DEFAULT = 10_000;
const MIB_PER_SECOND_DEFAULT = 20;
/** Oldest major version of Redis that is known to work. */
const REDIS_MIN = 5;

function takeRate(args: string[], name: string, scans: boolean): number | undefined {
  const text = takeOption(args, name);
  if (text === undefined) return undefined;
  if (!scans) throw new OperationalError('CONFIG', `command line: --${name} needs --scan`);
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw new OperationalError(
    'CONFIG',
    `command line: --${name} must be a whole number from 1 to 999999999, not '${text}'`,
  );
}

/** Takes --scan and its limits out of the arguments. Returns undefined without --scan. */
export function takeScanRates(args: string[]): Rates | undefined {
  const scans = takeFlag(args, 'scan');
  const keysPerSecond = takeRate(args, 'keys-per-second', scans) ?? KEYS_PER_SECOND_DEFAULT;
  const bytesPerSecond = (takeRate(args, 'mib-per-second', scans) ?? MIB_PER_SECOND_DEFAULT) * MiB;
  return scans ? { keysPerSecond, bytesPerSecond } : undefined;
}

export async function importScan(
  from: RespAddress,
  to: RespAddress,
  options: Omit<ScanOptions, 'source' | 'target'>,
): Promise<void> {
  const why = await RespClient.during(from, ANSWER_MS_MAX, whyUnfit);
  if (why !== undefined) throw new OperationalError('CONFIG', `${addressText(from)} ${why}`);
  const [source, target] = await Promise.all([readLayout(from), readLayout(to)]);
  await importByScan({ ...options, source, target });
}

async function whyUnfit(client: RespClient): Promise<string | undefined> {
  if ((await infoOf(client, 'server')).has('holdfast_version'))
    return 'is a Holdfast node: import from it without --scan, as a user who may run PSYNC';
  const info = await infoOf(client, 'all');
  const version = info.get('redis_version') ?? 'of unknown version';
  if (!(parseInt(version, 10) >= REDIS_MIN))
    return `is redis-server ${version}, and --scan needs ${REDIS_MIN}.0 or later: import a backup of it instead`;
  const missing = missingCounter(info);
  if (missing !== undefined)
    return `has no ${missing} in INFO, so a cut-over could not notice a write: import a backup of it instead`;
  // Any node of a Redis Cluster names the masters.
  if (info.get('role') === 'master' || info.get('cluster_enabled') === '1') return undefined;
  return `is a replica, of ${info.get('master_host')}:${info.get('master_port')}: import from that master (the primary endpoint)`;
}
