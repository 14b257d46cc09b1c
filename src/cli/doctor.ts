// Runs `holdfast doctor`: checks what a node with this configuration needs, before the first start or beside a running
// node.
import { OperationalError } from '../base/errors.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { loadConfig } from '../node/load-config.ts';
import { nodeStoreOf } from '../node/store-options.ts';
import { readTlsIdentity } from '../node/tls-identity.ts';
import { tokenKeysOf } from '../node/token-keys.ts';
import { VERSION } from '../node/version.ts';
import { takeFlag } from '../platform/options.ts';
import { tableText } from '../platform/terminal.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import { usesTls } from '../server/config/directives.ts';
import { findingsOf, type Facts, type Finding } from './doctor-checks.ts';
import { directoryFacts, keyFacts, syncTimes, systemFacts } from './doctor-machine.ts';
import { askMembers, askOwnNode, portFacts, storeFacts, type NodeAnswer } from './doctor-network.ts';

/** Exit codes. `usage`: no configuration file could make the command line right. */
export const DoctorExit = { well: 0, problem: 1, usage: 2 } as const;

export async function doctor(args: readonly string[]): Promise<number> {
  const rest = [...args];
  const isJson = takeFlag(rest, 'json');
  const file = rest[0]?.startsWith('--') === false ? rest[0] : undefined;
  const directives = file === undefined ? rest : rest.slice(1);
  let loaded: LoadedConfig;
  try {
    loaded = loadConfig(nodeConfigFiles, file, directives);
  } catch (thrown) {
    if (!(thrown instanceof OperationalError)) throw thrown;
    if (directives.length > 0 && isSound(file)) {
      process.stderr.write(`holdfast: ${thrown.message}\n`);
      return DoctorExit.usage;
    }
    return report([{ check: 'configuration', level: 'problem', text: thrown.message }], isJson);
  }
  return report(findingsOf(await factsOf(loaded)), isJson);
}

function isSound(file: string | undefined): boolean {
  try {
    loadConfig(nodeConfigFiles, file, []);
    return true;
  } catch {
    return false;
  }
}

function report(findings: readonly Finding[], isJson: boolean): number {
  const problems = findings.filter(({ level }) => level === 'problem').length;
  process.stdout.write(
    isJson
      ? `${JSON.stringify({ problems, findings })}\n`
      : `${tableText(findings.map(({ check, level, text }) => [level, check, text]))}\n`,
  );
  return problems > 0 ? DoctorExit.problem : DoctorExit.well;
}

async function factsOf(loaded: LoadedConfig): Promise<Facts> {
  const { values, file, passedOver } = loaded;
  const directory = directoryFacts(values.dir);
  const identity = typeof directory.identity === 'object' ? directory.identity : undefined;
  const clusterId = values['cluster-id'] || identity?.clusterId;
  // An unreadable directory leaves the cluster unknown, but isn't new.
  const isNew = directory.isWritable && directory.identity === undefined;
  const running = ownOr(await askOwnNode(values), values['node-id'], (id) =>
    clusterId === undefined ? !isNew : id === clusterId,
  );
  const isRunning = typeof running !== 'string';
  const configuredStore = values['member-data'] ? nodeStoreOf(loaded) : undefined;
  const known = isRunning
    ? running.members
    : (identity?.members ?? []).flatMap(({ id, name, host, port, clientPort }) =>
        host === undefined || port === undefined
          ? []
          : [{ id, name, host, peerPort: port, clientPort: clientPort ?? 0 }],
      );
  const [members, ports, store] = await Promise.all([
    askMembers(values, known, clusterId ?? ''),
    isRunning ? [] : portFacts(values),
    configuredStore === undefined ? undefined : storeFacts(configuredStore, clusterId),
  ]);
  const nowMs = Date.now();
  return {
    values,
    file,
    passedOver,
    growsLog: !loaded.sources.has('snapshot-log-bytes'),
    release: VERSION,
    nowMs,
    directory,
    tierDirectory: values['tier-dir'] === '' || !values['member-data'] ? undefined : directoryFacts(values['tier-dir']),
    running,
    members,
    ports,
    configuredStore,
    store,
    // Measure the disk alone: other checks would slow it down.
    syncs: directory.isWritable ? await syncTimes(directory.place) : `${directory.place} cannot be written`,
    keys: keyFacts(directory.dir, LogKeys.of(values['object-store-key-file'], values['disk-encryption'])),
    system: systemFacts(isRunning && running.pid === directory.holder ? running.pid : undefined),
    tls: usesTls(values) ? readTlsIdentity(values, nowMs) : undefined,
    tokenKeys: tokenKeysOf(values),
  };
}

/** Another node may answer at this node's address. */
function ownOr(answer: NodeAnswer | string, name: string, isOwnCluster: (id: string) => boolean): NodeAnswer | string {
  if (typeof answer === 'string' || (answer.name === name && isOwnCluster(answer.clusterId))) return answer;
  return `node ${answer.name} of cluster ${answer.clusterId} answers there`;
}
