// Runs `holdfast doctor`: checks what a node with this configuration needs, before the first start or beside a running
// node. Beside `holdfast local` it checks all nodes of that cluster.
import { OperationalError } from '../base/errors.ts';
import { LogKeys } from '../log/disk/log-keys.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { environmentConfig } from '../node/environment-config.ts';
import { loadConfig } from '../node/load-config.ts';
import { redisFilesIn } from '../node/redis-files.ts';
import { nodeStoreOf } from '../node/store-options.ts';
import { readTlsIdentity } from '../node/tls-identity.ts';
import { tokenKeysOf } from '../node/token-keys.ts';
import { VERSION } from '../node/version.ts';
import { takeFlag } from '../platform/options.ts';
import { tableText } from '../platform/terminal.ts';
import type { LoadedConfig } from '../server/config/config-file.ts';
import { usesTls } from '../server/config/directives.ts';
import { openToOthers } from './doctor-access.ts';
import { findingsOf, type Facts, type Finding } from './doctor-checks.ts';
import { directoryFacts, hangs, HUNG_SECONDS, keyFacts, syncTimes, systemFacts } from './doctor-machine.ts';
import { askMembers, askOwnNode, portFacts, storeFacts, type NodeAnswer } from './doctor-network.ts';
import { nodeIn } from './embedded/nodes.ts';
import { findLocalCluster, type LocalCluster } from './local-cluster.ts';
import { demandNoTypos } from './typos.ts';

/** Exit codes. `usage`: no configuration file could make the command line right. */
export const DoctorExit = { well: 0, problem: 1, usage: 2 } as const;

export async function doctor(args: readonly string[]): Promise<number> {
  const rest = [...args];
  let isJson: boolean;
  try {
    demandNoTypos('doctor', args);
    isJson = takeFlag(rest, 'json');
  } catch (thrown) {
    if (!(thrown instanceof OperationalError)) throw thrown;
    return wrongUsage(thrown);
  }
  const file = rest[0]?.startsWith('--') === false ? rest[0] : undefined;
  const directives = file === undefined ? rest : rest.slice(1);
  let loaded: LoadedConfig;
  let local: LocalCluster | undefined;
  try {
    loaded = loadConfig(nodeConfigFiles, file, directives);
    // A node that the arguments, the environment or the current folder name comes first.
    if (rest.length === 0 && environmentConfig() === undefined && nodeIn(loaded.values.dir) === undefined)
      local = findLocalCluster();
  } catch (thrown) {
    if (!(thrown instanceof OperationalError)) throw thrown;
    if (directives.length > 0 && isSound(file)) return wrongUsage(thrown);
    return report([{ check: 'configuration', level: 'problem', text: thrown.message }], isJson);
  }
  return report(local === undefined ? await nodeFindings(loaded) : await localFindings(local), isJson);
}

function wrongUsage({ message }: OperationalError): number {
  process.stderr.write(`holdfast: ${message}\n`);
  return DoctorExit.usage;
}

interface NodeFindings {
  readonly name: string;
  readonly findings: readonly Finding[];
}

async function localFindings({ dir, pid, nodes }: LocalCluster): Promise<Finding[]> {
  const checked: NodeFindings[] = [];
  // The nodes share a disk, so their measurements must not overlap.
  for (const { name, config } of nodes) checked.push({ name, findings: await nodeFindings(config) });
  const text = `holdfast local runs ${nodes.map(({ name }) => name).join(', ')} in ${dir}, as process ${pid}`;
  return [{ check: 'cluster', level: 'ok', text }, ...mergedFindings(checked)];
}

/** Groups the findings by their check. Each appears once, after the names of its nodes unless all nodes have it. */
export function mergedFindings(nodes: readonly NodeFindings[]): Finding[] {
  const merged = new Map<string, { readonly finding: Finding; readonly names: Set<string> }>();
  for (const { name, findings } of nodes) {
    for (const finding of findings) {
      const key = JSON.stringify([finding.check, finding.level, finding.text]);
      merged.set(key, { finding, names: (merged.get(key)?.names ?? new Set<string>()).add(name) });
    }
  }
  const all = [...merged.values()].map(({ finding, names }) =>
    names.size === nodes.length ? finding : { ...finding, text: `${[...names].join(', ')}: ${finding.text}` },
  );
  const checks = all.map(({ check }) => check);
  return all.sort((a, b) => checks.indexOf(a.check) - checks.indexOf(b.check));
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

/** Leaves out all other checks if the node's disk hangs, since they would hang too. */
async function nodeFindings(loaded: LoadedConfig): Promise<Finding[]> {
  const { place } = directoryFacts(loaded.values.dir);
  if (!(await hangs(place))) return findingsOf(await factsOf(loaded));
  const text =
    `a synced write in ${place} has not ended within ${HUNG_SECONDS} s: its disk hangs, or its file system is ` +
    'frozen. Nothing else was checked; holdfast status on another member shows the rest of the cluster';
  return [{ check: 'disk speed', level: 'problem', text }];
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
    redisFiles: redisFilesIn(values.dir, loaded),
    tierDirectory: values['tier-dir'] === '' || !values['member-data'] ? undefined : directoryFacts(values['tier-dir']),
    openToOthers: openToOthers(values, store?.location),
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
