// Runs `holdfast serve` and `start`: one node in this process. Loads the engine's code while the consensus thread opens the log.
import { setFlagsFromString } from 'node:v8';
import { OperationalError } from '../base/errors.ts';
import { crowdingOf, SMALL_LIMIT_BYTES } from '../base/memory-needs.ts';
import type { DataDirInit } from '../log/disk/data-dir.ts';
import { identityIn } from '../node/cluster-layout.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { ConsensusThread, limitAtStartOf, loggerOptionsOf } from '../node/consensus-start.ts';
import type { NodeTls } from '../node/node-tls.ts';
import { isSecretGiven, settleOwnSecret, withOwnSecret } from '../node/own-secret.ts';
import { watchParent } from '../node/parent.ts';
import { demandNoRecovery } from '../node/recovery-order.ts';
import { demandMeantNodeStore } from '../node/store-spelling.ts';
import { collectAbove } from '../platform/collect-garbage.ts';
import { PinoLogger } from '../platform/logger.ts';
import { releaseLargeBuffersAtOnce } from '../platform/malloc.ts';
import { NodeClock } from '../platform/node-clock.ts';
import { hasOwnStore, readConfig, type LoadedConfig } from '../server/config/config-file.ts';
import { clientPortOf, usesTls, type ConfigValues } from '../server/config/directives.ts';
import { freePorts } from './embedded/free-ports.ts';

/**
 * Flags for both threads. Their heaps are small and most objects die young, so V8 would collect often, each time with
 * four helper threads: a tenth of the CPU time of three nodes on two cores. They are V8's, not Node's: measure each new
 * major version of Node.
 */
const V8_FLAGS = ['--no-parallel-scavenge', '--heap-growing-percent=200'];
/**
 * Entries live longer with peers, so there is more to collect. Without a memory limit, this trades a few tens of MiB for
 * some percent of CPU.
 */
const V8_FLAGS_AMONG_PEERS = ['--heap-growing-percent=500'];
/**
 * Under a small memory limit, the memory ceiling leaves no room for a heap that triples between two collections
 * (src/base/memory-needs.ts). The heap gets no hard limit, since V8 would end the process at it. Dead buffers are
 * freed by the collection itself, since a helper thread may wait long for a processor.
 */
const V8_FLAGS_SMALL_LIMIT = ['--heap-growing-percent=100', '--no-concurrent-array-buffer-sweeping'];
/**
 * Flags for a witness. A small heap frees the buffers of passing entries early. Doing without the optimizing compilers
 * saves their memory, for some more of the little CPU time that such a member takes.
 */
const V8_FLAGS_WITNESS = [
  '--semi-space-growth-factor=1',
  '--heap-growing-percent=30',
  '--optimize-for-size',
  '--no-opt',
  '--no-maglev',
];

function v8FlagsOf(values: ConfigValues, limitBytes: number): string[] {
  if (limitBytes < SMALL_LIMIT_BYTES) return [...V8_FLAGS, ...V8_FLAGS_SMALL_LIMIT];
  return limitBytes === Infinity && values.peers.length > 0 ? [...V8_FLAGS, ...V8_FLAGS_AMONG_PEERS] : V8_FLAGS;
}

/** Returns which snapshotters may tail the log: any, one on this machine, or none. */
function observersOf(loaded: LoadedConfig): 'anywhere' | 'here' | 'none' {
  if (loaded.values['object-store'] !== '') return 'anywhere';
  return hasOwnStore(loaded) && loaded.values.snapshotter ? 'here' : 'none';
}

/** Returns the configuration if it is sound and says `member-data no`. Such a member has no users, so none are read. */
function witnessConfig(file: string | undefined, args: readonly string[]): LoadedConfig | undefined {
  try {
    const loaded = readConfig(nodeConfigFiles, file, args, () => []);
    return loaded.values['member-data'] ? undefined : withOwnSecret(nodeConfigFiles, loaded);
  } catch (thrown) {
    // The caller's loadConfig reports these mistakes, together with those of the users.
    if (thrown instanceof OperationalError) return undefined;
    throw thrown;
  }
}

async function tlsOf(values: ConfigValues): Promise<NodeTls | undefined> {
  return usesTls(values) ? new (await import('../node/node-tls.ts')).NodeTls(values, new NodeClock()) : undefined;
}

/** `create`: the data directory that has yet to be made. */
function withSettledSecret(loaded: LoadedConfig, create?: DataDirInit): LoadedConfig {
  return settleOwnSecret(loaded, (create ?? identityIn(loaded.values))?.members.length, (error) =>
    new PinoLogger({ ...loggerOptionsOf(loaded.values), thread: 'engine' }).warn(
      { error },
      "the node's own cluster-secret cannot be saved, so a separate snapshotter will not find it",
    ),
  );
}

/** Serves once the directory has a node, which may take any time. */
export async function start(file: string | undefined, directives: readonly string[]): Promise<void> {
  const loaded =
    witnessConfig(file, directives) ??
    (await import('../node/load-config.ts')).loadConfig(nodeConfigFiles, file, directives);
  demandMeantNodeStore(loaded);
  await (
    await import('../node/start/prepare.ts')
  ).prepareDirectory(withSettledSecret(loaded), await tlsOf(loaded.values));
  await serve(file, directives, true);
}

/** Ends the process when the node stops. */
export async function serve(file: string | undefined, directives: readonly string[], isByStart = false): Promise<void> {
  const upbringing = watchParent();
  const launch = { create: upbringing?.create, isByStart };
  const args = [...directives];
  const witness = witnessConfig(file, args);
  if (witness !== undefined) {
    demandNoRecovery(witness.values);
    for (const flag of [...V8_FLAGS, ...V8_FLAGS_WITNESS]) setFlagsFromString(flag);
    const { serveWitness } = await import('../node/witness/node.ts');
    return serveWitness(witness, await tlsOf(witness.values), launch);
  }
  const [{ loadConfig }, { Access }] = await Promise.all([
    import('../node/load-config.ts'),
    import('../node/access.ts'),
  ]);
  let loaded = loadConfig(nodeConfigFiles, file, args);
  demandNoRecovery(loaded.values);
  // `start` has checked the store, and may since have set aside a folder that lay in the data directory.
  if (!isByStart) demandMeantNodeStore(loaded);
  if (clientPortOf(loaded.values) === 0 && loaded.values.unixsocket === '') {
    // Everything is derived from the arguments, even the snapshotter's configuration.
    args.push('--port', String(await freePorts(1)));
    loaded = loadConfig(nodeConfigFiles, file, args);
  }
  loaded = withSettledSecret(loaded, launch.create);
  const secret = loaded.values['cluster-secret'];
  if (!isSecretGiven(loaded) && secret !== '') args.push(`--cluster-secret=${secret}`);
  const limitBytes = limitAtStartOf(loaded.values);
  for (const flag of v8FlagsOf(loaded.values, limitBytes)) setFlagsFromString(flag);
  if (limitBytes < SMALL_LIMIT_BYTES) releaseLargeBuffersAtOnce();
  collectAbove(crowdingOf(limitBytes));
  // Check the files before starting anything that would have to be stopped again.
  const access = new Access(loaded.values, new NodeClock());
  const tls = await tlsOf(loaded.values);
  const consensus = new ConsensusThread(loaded.values, observersOf(loaded), tls?.forPeers(), launch);
  const { Node } = await import('../node/node.ts');
  const node = new Node(loaded, [...(file === undefined ? [] : [file]), ...args], consensus, access, tls);
  await node.start(upbringing?.archivesAtStop === true);
}
