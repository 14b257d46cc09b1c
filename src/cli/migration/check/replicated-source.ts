// Checks a source that is read as by a replica, and paused at the cut-over: Redis or Valkey, or Holdfast.
import { OperationalError } from '../../../base/errors.ts';
import { errorOf, type RespAddress, type RespClient } from '../../../client/resp-client.ts';
import { infoOf } from '../../live-server.ts';
import { clientAddresses } from '../../members-command.ts';
import { unknownWrites } from '../source-commands.ts';
import { takesCutOver } from '../write-stop.ts';
import type { Findings } from './findings.ts';
import { type Trial, tryCommands, visit } from './trials.ts';

/** Servers whose replication stream is known. */
const REPLICABLE = /^(redis-server [78]|Valkey [789])\./;

export const WITHOUT_REPLICA =
  'If the source allows no replica, as ElastiCache does not, add --scan: the import then copies by SCAN and DUMP. Or ' +
  'import its exported backups';

const PAUSE: Trial = { name: 'CLIENT PAUSE', args: ['never', 'WRITE'], isInvalid: true };

export interface SourceProgram {
  readonly isHoldfast: boolean;
  readonly isValkey: boolean;
}

/** Throws unless the server can be replicated, or names masters that may be. */
export async function demandReplicable(control: RespClient): Promise<SourceProgram> {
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

/** Throws if clients of the source use write commands that would end the import. */
export async function demandKnown(control: RespClient, known: ReadonlySet<string>): Promise<void> {
  const unknown = await unknownWrites(control, known);
  if (unknown.length === 0) return;
  throw new OperationalError(
    'CONFIG',
    `clients of ${control.address} have used ${unknown.join(', ').toUpperCase()}, which Holdfast does not ` +
      'support: the import would fail at the next such command. Nothing was copied; --skip-unsupported skips ' +
      'these commands and their changes',
  );
}

/** Checks that a Holdfast cluster can be made to refuse writes. */
async function checkCutOver(client: RespClient, findings: Findings): Promise<void> {
  const role = (await infoOf(client, 'following')).get('follow_role');
  if (role === 'follower' || role === 'yielded')
    findings.add(
      'problem',
      `${client.address} is in a standby, whose primary would go on taking writes: name the primary`,
    );
  if (!(await takesCutOver(client)))
    return findings.add(
      'warning',
      `the cluster of ${client.address} will take writes again after a restart, or an hour after the cut-over. ` +
        'Finish its upgrade first, and it refuses them for good',
    );
  // A follower may refuse all writes, so only a lack of rights counts.
  const error = errorOf(await client.sendNow(['HOLDFAST', 'CUTOVER', 'never', 'check']));
  if (error?.startsWith('NOPERM ') === true)
    findings.add('problem', `${client.address} answered HOLDFAST CUTOVER with: ${error}`);
}

/** `ofMembers`: further trials for each member of a Holdfast cluster that the cut-over needs. */
export async function checkReplicatedMaster(
  address: RespAddress,
  findings: Findings,
  ofMembers: readonly Trial[] = [],
): Promise<void> {
  findings.add(
    'not tried',
    'CLIENT UNPAUSE, which would end a pause of the source. Only a cut-over that fails needs it',
  );
  const others = await visit(address, findings, async (client) => {
    const { isHoldfast } = await demandReplicable(client);
    const replconf = { name: 'REPLCONF', args: ['capa', 'eof'] };
    if (isHoldfast) {
      await tryCommands(client, [{ name: 'DBSIZE' }, replconf, PAUSE, ...ofMembers], findings);
      await checkCutOver(client, findings);
      findings.add('not tried', 'PSYNC, which would make a Holdfast node send all its data');
      // Only a cluster that is paused node by node needs all of its members.
      return (await takesCutOver(client)) ? [] : (await clientAddresses(address, client)).slice(1);
    }
    // PSYNC comes last, since a server that ignores the invalid offset begins to send its data.
    const psync = { name: 'PSYNC', args: ['?', 'no-offset'], isInvalid: true };
    // A managed service refuses all three, and one refusal with its advice says enough.
    const takes = (trial: Trial): Promise<boolean> =>
      tryCommands(client, [{ ...trial, advice: WITHOUT_REPLICA }], findings);
    if (!(await takes(replconf)) || !(await takes(PAUSE))) return [];
    await tryCommands(client, [{ name: 'DBSIZE' }], findings);
    await takes(psync);
    return [];
  });
  const checkMember = (member: RespAddress): Promise<unknown> =>
    visit(member, findings, (client) => tryCommands(client, [PAUSE, ...ofMembers], findings));
  await Promise.all(
    others.map((member) => findings.attempt(() => checkMember(member), 'warning', 'The cut-over needs this member')),
  );
}
