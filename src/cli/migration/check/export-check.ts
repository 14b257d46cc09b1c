// Checks both sides of a live export, for --check and before each export.
//
// What must hold: whatever can be known beforehand does not fail after the writers have stopped.
import { OperationalError } from '../../../base/errors.ts';
import { isReply } from '../../../base/refusals/frozen-replies.ts';
import { errorOf, type RespAddress, type RespClient } from '../../../client/resp-client.ts';
import { payloadOf } from '../../../commands/dump/payload.ts';
import { isDatedHash } from '../../../commands/hash/values.ts';
import { infoOf, keysOf } from '../../live-server.ts';
import type { MemoryGuard } from '../../memory-guard.ts';
import { demandEmptyMaster, NEEDS } from '../export-target.ts';
import { type Layout, readLayout, type SlotOwner } from '../layout.ts';
import { functionsOf } from '../libraries.ts';
import { AS_CLIENT, isReplicaOf } from '../replica-export.ts';
import { CLOCK, DEFAULT_RATES, Pace } from '../scan/pace.ts';
import { Findings } from './findings.ts';
import { checkReplicatedMaster } from './replicated-source.ts';
import { checkRoom, dataBytesOf } from './room.ts';
import { sampleValues, type ValueVisitor } from './sample.ts';
import { absentKey, refusalIn, type Trial, tryCommands, visit, visitSpares } from './trials.ts';

export interface ExportOrder {
  readonly from: RespAddress;
  readonly to: RespAddress;
  /** The operator has given --as-client. */
  readonly wantsClient: boolean;
  readonly flushes: boolean;
  /** Types, as TYPE names them, whose keys the target does not get. */
  readonly skippedTypes: ReadonlySet<string>;
  readonly guard: MemoryGuard;
  readonly isOnlyCheck: boolean;
}

export interface CheckedExport {
  readonly source: Layout;
  readonly target: Layout;
  /** This process writes to the target as a client. Otherwise the target becomes a replica. */
  readonly isAsClient: boolean;
}

/** Calls that show whether a target takes a kind of value, by the kind's text. Each gets the name of an absent key. */
type ValueTrials = Map<
  string,
  { readonly kind: string; readonly call: (key: string) => Required<Pick<Trial, 'name' | 'args'>> }
>;

const COMPARES = 'The cut-over needs this command to compare the values';

/** Library of each function. */
type Functions = ReadonlyMap<string, string>;

/** Throws if it finds a problem. */
export async function checkExport(order: ExportOrder, says: (line: string) => void): Promise<CheckedExport> {
  const findings = new Findings(order.isOnlyCheck);
  const source = await findings.attempt(() => readLayout(order.from));
  const target = await findings.attempt(() => readLayout(order.to));
  const isAsClient =
    order.wantsClient ||
    order.skippedTypes.size > 0 ||
    [source, target].some((side) => (side?.kind ?? 'one') !== 'one');
  const values: ValueTrials = new Map();
  let functions: Functions | undefined;
  if (source !== undefined) {
    await checkSource(source, order, isAsClient, values, findings);
    if (isAsClient) functions = await findings.attempt(() => demandMirror(source, order.guard, findings));
  }
  for (const part of target?.parts ?? [])
    await findings.attempt(() =>
      visit(part.address, findings, async (client) => {
        if (!isAsClient) await checkAsReplica(client, order, findings);
        else if (!(await checkAsClient(client, part, order, functions ?? new Map(), findings))) return;
        await tryValues(client, part, values, isAsClient, findings);
      }),
    );
  // An export ends when a master of its target fails, so it never needs the replicas.
  if (order.isOnlyCheck) await visitSpares(target?.spares ?? [], findings);
  if (source !== undefined && target !== undefined)
    await findings.attempt(() => checkRoom(source, target, findings), 'not tried');
  findings.conclude('export', says);
  return { source: source!, target: target!, isAsClient };
}

// --- Source

async function checkSource(
  source: Layout,
  { skippedTypes }: ExportOrder,
  isAsClient: boolean,
  values: ValueTrials,
  findings: Findings,
): Promise<void> {
  const ofCutOver: Trial[] = [{ name: 'HOLDFAST STATUS' }, { name: 'CONFIG GET', args: ['databases'] }];
  const collect: ValueVisitor = (keyspace, h, kind) => {
    if (skippedTypes.has(keyspace.typeName(h))) return;
    if (isDatedHash(keyspace, h)) {
      values.set(kind, { kind, call: (key) => ({ name: 'HPEXPIREAT', args: [key, 1, 'FIELDS', 1, 'f'] }) });
      return;
    }
    // A server reads the payload, and then drops it for its deadline. A stream's entries would add nothing to the trial.
    const payload = payloadOf(keyspace, h, 'without-entries');
    values.set(`${kind} ${payload[0]}`, {
      kind,
      call: (key) => ({ name: 'RESTORE', args: [key, 1, payload, 'ABSTTL'] }),
    });
  };
  const pace = new Pace(DEFAULT_RATES, CLOCK);
  for (const part of source.parts) {
    await findings.attempt(() => checkReplicatedMaster(part.address, findings, isAsClient ? [] : ofCutOver));
    await findings.attempt(
      () => sampleValues(part, pace, findings, collect),
      'not tried',
      'So the kinds of values are unknown',
    );
  }
}

/** Throws unless this process can mirror the source. Returns the source's functions. */
async function demandMirror(source: Layout, guard: MemoryGuard, findings: Findings): Promise<Functions> {
  const functions = new Map<string, string>();
  for (const { address } of source.parts)
    await visit(address, findings, async (client) => {
      for (const db of (await keysOf(client)).keys())
        if (db > 0)
          throw new OperationalError(
            'CONFIG',
            `${client.address} uses database ${db}, and an export as a client writes only database 0`,
          );
      for (const [name, library] of await functionsOf(client)) functions.set(name, library);
    });
  guard.admit(await dataBytesOf(source, findings));
  return functions;
}

// --- Target

/** Returns whether the target takes all commands. */
async function checkAsClient(
  client: RespClient,
  { slots }: SlotOwner,
  { flushes }: ExportOrder,
  functions: Functions,
  findings: Findings,
): Promise<boolean> {
  await findings.attempt(() => demandEmptyMaster(client, flushes));
  const key = absentKey(slots);
  const trials: Trial[] = [
    { name: 'TIME' },
    { name: 'DBSIZE' },
    { name: 'RESTORE', args: [key, 1, 'no payload', 'ABSTTL'], isInvalid: true },
    { name: 'DEL', args: [key] },
    ...['DUMP', 'PEXPIRETIME'].map((name) => ({ name, args: [key], advice: COMPARES })),
    ...(functions.size > 0 ? [{ name: 'FUNCTION LOAD', args: ['no library'], isInvalid: true }] : []),
  ];
  findings.add('not tried', 'FLUSHALL at the target, which an export needs for --flush and to start over');
  if (functions.size > 0)
    await findings.attempt(
      () => checkFunctionNames(client, functions, findings),
      'not tried',
      'So its functions are unknown',
    );
  return tryCommands(client, trials, findings);
}

/** The cut-over replaces libraries of the same name. A function of another library would make it fail. */
async function checkFunctionNames(client: RespClient, functions: Functions, findings: Findings): Promise<void> {
  findings.add('not tried', 'whether the target can load the function libraries: an export loads them first');
  for (const [name, library] of await functionsOf(client))
    if ((functions.get(name) ?? library) !== library)
      findings.add(
        'problem',
        `${client.address} has the function ${name} in the library ${library}, and the source has it in ` +
          `${functions.get(name)}: run FUNCTION DELETE ${library} there, since --flush leaves libraries alone`,
      );
}

async function checkAsReplica(client: RespClient, { flushes, from }: ExportOrder, findings: Findings): Promise<void> {
  if (await isReplicaOf(client, from)) return;
  await findings.attempt(() => demandEmptyMaster(client, flushes));
  if ((await infoOf(client, 'replication')).get('role') !== 'master') return;
  const trials: Trial[] = [
    { name: 'CONFIG SET', args: ['holdfast-check', ''], isInvalid: true },
    { name: 'REPLICAOF', args: ['NO', 'ONE'] },
  ];
  // A managed service refuses both, and one refusal with its advice says enough.
  for (const trial of trials) if (!(await tryCommands(client, [{ ...trial, advice: AS_CLIENT }], findings))) return;
  findings.add('not tried', `whether ${client.address} can reach ${from.host}:${from.port}, and log in there`);
}

async function tryValues(
  client: RespClient,
  { slots }: SlotOwner,
  values: ValueTrials,
  isAsClient: boolean,
  findings: Findings,
): Promise<void> {
  for (const { kind, call } of values.values()) {
    const { name, args } = call(absentKey(slots));
    const error = errorOf(await client.sendNow([name, ...args]));
    const answer = `answered ${name} with: ${error}`;
    if (error === undefined) findings.add('ok', `${client.address} takes values ${kind}`);
    else if (refusesValues(name, error, isAsClient))
      findings.add('problem', `${client.address} takes no values ${kind}: it ${answer}\n${NEEDS}`);
    else findings.add('not tried', `values ${kind}: ${client.address} ${answer}`);
  }
}

/** A replica gets its values whatever the user may run, and is read-only if the export is resumed. */
function refusesValues(name: string, error: string, isAsClient: boolean): boolean {
  if (isAsClient) return refusalIn(error) !== undefined;
  return error.startsWith('ERR ') && !(name === 'RESTORE' && isReply(error, ['unknown-command']));
}
