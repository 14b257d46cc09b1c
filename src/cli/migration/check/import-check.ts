// Checks both sides of a live import, for --check and before each import.
//
// What must hold: whatever can be known beforehand does not fail after the writers have stopped.
import { randomBytes } from 'node:crypto';
import { OperationalError } from '../../../base/errors.ts';
import type { RespAddress, RespClient } from '../../../client/resp-client.ts';
import { IMPORT_KEY } from '../../../commands/keys/import-key.ts';
import { commandFrame } from '../../../resp/frame.ts';
import { leftOutText } from '../../../store/rdb/left-out.ts';
import { infoOf, keysIn } from '../../live-server.ts';
import { clientAddresses } from '../../members-command.ts';
import { BLESS_WARNING, countsBlessedKeys } from '../blessed-keys.ts';
import { ImportTarget } from '../import-target.ts';
import { addressText } from '../kept-connections.ts';
import { isPlain, type LaneOptions, openLanes } from '../lanes.ts';
import { type Layout, readLayout, type SlotOwner } from '../layout.ts';
import { type Libraries, librariesOf } from '../libraries.ts';
import { otherDatabase } from '../live-copy.ts';
import type { Operator } from '../operator.ts';
import { Replay } from '../replay.ts';
import { unsupportedText } from '../scan/key-copier.ts';
import { CLOCK, DEFAULT_RATES, Pace } from '../scan/pace.ts';
import type { ScanOrder } from '../scan/scan-import.ts';
import { ScanSource } from '../scan/scan-source.ts';
import { ScanTarget } from '../scan/scan-target.ts';
import { processOf } from '../scan/source-changes.ts';
import { commandNames } from '../source-commands.ts';
import { Findings } from './findings.ts';
import { checkReplicatedMaster, demandKnown, demandReplicable, type SourceProgram } from './replicated-source.ts';
import { checkRoom } from './room.ts';
import { sampleValues } from './sample.ts';
import { checkScannedMaster, demandScannable } from './scanned-source.ts';
import { absentKey, type Trial, tryCommands, visit, visitSpares } from './trials.ts';

export interface ImportOrder {
  readonly from: RespAddress;
  readonly to: RespAddress;
  /** Undefined for an import by replication. */
  readonly scan: ScanOrder | undefined;
  readonly flushes: boolean;
  readonly skips: boolean;
  readonly isOnlyCheck: boolean;
  readonly operator: Operator;
}

export interface CheckedImport extends SourceProgram {
  readonly source: Layout;
  readonly target: Layout;
  /** Commands of the target in lower case, for an import by replication. */
  readonly known: ReadonlySet<string>;
}

/** Throws if it finds a problem. */
export async function checkImport(order: ImportOrder): Promise<CheckedImport> {
  const findings = new Findings(order.isOnlyCheck);
  const from = await findings.attempt(() => checkSource(order, findings));
  const to = await findings.attempt(() => checkTarget(order, findings));
  if (from === undefined || to === undefined)
    findings.add('not tried', 'whether the target has a place for the data of the source');
  else await checkFit(order, { ...from, ...to }, findings);
  findings.conclude('import', order.operator.says);
  return { ...from!, ...to! };
}

// --- Source

async function checkSource(order: ImportOrder, findings: Findings): Promise<SourceProgram & { source: Layout }> {
  const { from, scan } = order;
  const program = await visit(from, findings, async (client) => {
    if (scan === undefined) return demandReplicable(client);
    await demandScannable(client);
    return { isHoldfast: false, isValkey: false };
  });
  const source = await readLayout(from);
  const pace = new Pace(scan?.rates ?? DEFAULT_RATES, CLOCK);
  for (const part of source.parts) await findings.attempt(() => checkMaster(part, order, pace, findings));
  await visitSpares(source.spares, findings);
  return { ...program, source };
}

async function checkMaster(
  part: SlotOwner,
  { scan, skips }: ImportOrder,
  pace: Pace,
  findings: Findings,
): Promise<void> {
  const sample = async (): Promise<void> => {
    const leftOut = await sampleValues(part, pace, findings);
    // The import itself reports what it skips.
    if (leftOut.length > 0 && (!skips || findings.isOnlyCheck))
      findings.add(skips ? 'warning' : 'problem', unsupportedText(addressText(part.address), leftOut, skips));
  };
  // A running import warns by itself.
  if (findings.isOnlyCheck && countsBlessedKeys(await visit(part.address, findings, (each) => infoOf(each, 'stats'))))
    findings.add('warning', BLESS_WARNING);
  if (scan !== undefined) {
    if (await checkScannedMaster(part, scan.ignored, findings)) await sample();
    else findings.add('not tried', 'the kinds of values, which could not be read');
    return;
  }
  await checkReplicatedMaster(part.address, findings);
  // The user of an import by replication needs no right to read keys.
  await findings.attempt(sample, 'not tried', 'The import checks the kinds of all values in its first copy');
}

// --- Target

async function checkTarget(
  { scan, to }: ImportOrder,
  findings: Findings,
): Promise<Pick<CheckedImport, 'target' | 'known'>> {
  const target = await readLayout(to);
  for (const part of target.parts)
    await findings.attempt(async () => {
      const members = await visit(part.address, findings, async (client) => {
        const addresses = await clientAddresses(part.address, client);
        await tryWrites(client, part, scan !== undefined, findings);
        return addresses;
      });
      await visitSpares(members.slice(1), findings);
    });
  findings.add('not tried', "the target's rights for the commands that create values");
  return { target, known: scan === undefined ? await visit(to, findings, commandNames) : new Set() };
}

/** Queues the import's own commands in a transaction, which ends with the connection and is never run. */
async function tryWrites(client: RespClient, { slots }: SlotOwner, scans: boolean, findings: Findings): Promise<void> {
  const key = absentKey(slots);
  const comparison: Trial[] = [
    { name: 'SCAN', args: [0] },
    ...['MEMORY USAGE', 'DUMP', 'PEXPIRETIME', 'UNLINK'].map((name) => ({ name, args: [key] })),
    { name: 'FUNCTION LIST' },
  ];
  const trials: Trial[] = [
    { name: 'HOLDFAST IMPORTED' },
    { name: 'SELECT', args: [0] },
    { name: 'SET', args: [IMPORT_KEY, ''] },
    { name: 'DEL', args: [key] },
    { name: 'DBSIZE' },
    ...(scans ? comparison : []),
  ];
  await client.ask('MULTI');
  // A shard may refuse these keys for their slots, which it does not for the import's transactions.
  await tryCommands(
    client,
    trials.map((trial) => ({ ...trial, isInvalid: true })),
    findings,
  );
}

// --- Both sides

async function checkFit(order: ImportOrder, checked: CheckedImport, findings: Findings): Promise<void> {
  const { flushes, operator, scan, skips } = order;
  const { known, source, target } = checked;
  if (scan === undefined && !skips)
    for (const { address } of source.parts)
      await findings.attempt(() => visit(address, findings, (control) => demandKnown(control, known)));
  await findings.attempt(() => checkRoom(source, target, findings), 'not tried');
  await findings.attempt(() => demandStartable(order, { source, target, flushes, waits: operator.waits }));
}

/** Throws unless the target is empty or can be resumed, and takes the source's databases and libraries. */
async function demandStartable({ operator, scan, skips }: ImportOrder, options: LaneOptions): Promise<void> {
  const { lanes, databases } = await openLanes(options);
  const source = new ScanSource(options.source, operator);
  try {
    const infos = await source.infos();
    for (const [part, { address }] of source.servers.entries())
      for (const db of keysIn(infos[part]!).keys()) if (db >= databases) throw otherDatabase(address, db, databases);
    // From one server into one cluster, replication brings the libraries. Otherwise its cut-over asks every master.
    const asked = isPlain(options) ? [] : source.servers;
    const libraries = await (scan === undefined ? librariesOf(asked) : source.libraries(infos));
    if (typeof libraries === 'string') throw new OperationalError('CONFIG', `${libraries}; nothing was copied`);
    demandLoadable(libraries, options.source.name);
    if (scan !== undefined) await new ScanTarget(lanes, databases, options).resumable(libraries, infos.map(processOf));
    else new ImportTarget(lanes, databases, { ...options, skips, crossesSlots: () => undefined }).demandStartable();
  } finally {
    source.close();
    for (const { cluster } of lanes) cluster.close();
  }
}

/** Loads each library into a machine of this process, which refuses what the target would. */
function demandLoadable(libraries: Libraries, source: string): void {
  if (libraries.size === 0) return;
  const replay = new Replay(1, new Uint8Array(randomBytes(16)), Date.now());
  for (const [name, code] of libraries) {
    replay.add(0, commandFrame(['FUNCTION', 'LOAD', code]));
    replay.flush();
    const [refused] = replay.refused.all;
    if (refused !== undefined)
      throw new OperationalError(
        'CONFIG',
        `Holdfast can't load the library ${name} of ${source}: ${leftOutText(refused)}`,
      );
  }
}
