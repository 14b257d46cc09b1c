// Chooses the object store of a node or a command, from the configuration or from --store.
import fs from 'node:fs';
import path from 'node:path';
import { LEFT_TO_LOG } from '../base/disk-reserve.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import type { ObjectStore } from '../base/interfaces/object-store.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { DataDirMember } from '../log/disk/identity-file.ts';
import { type EncryptionKeys, readEncryptionKeys } from '../platform/encryption-keys.ts';
import { hasOption, takeOption } from '../platform/options.ts';
import { hasOwnStore, type LoadedConfig } from '../server/config/config-file.ts';
import type { ConfigValues } from '../server/config/directives.ts';
import type { RestoredMember } from '../snapshots/format/restore-files.ts';
import { createRoot } from '../snapshots/stores/directory-store.ts';
import { openObjectStore, parseObjectStoreUrl } from '../snapshots/stores/object-store-url.ts';
import { firstMembers, identityIn, knownMembers, labelOf } from './cluster-layout.ts';
import { nodeConfigFiles } from './config-files.ts';
import { environmentConfig } from './environment-config.ts';
import { isKnownStore, noteStore } from './known-store.ts';
import { loadConfig } from './load-config.ts';
import { checkCommandStore, storePlaceOf, storeWarningOf } from './store-spelling.ts';
import { chooseCluster, type ClusterWish, isNamed } from './stored-clusters.ts';

export interface NodeStore {
  readonly url: string;
  readonly keyFile: string;
  /**
   * The store is a folder in the data directory, since none is configured. Only this node sees it, and it shares the
   * disk with the log.
   */
  readonly isOwn: boolean;
  /** Data directory of the node that uses the store, if there is one. */
  readonly dir?: string;
}

/** Returns undefined if `object-store` is set to nothing. */
export function nodeStoreOf(loaded: Pick<LoadedConfig, 'values' | 'sources'>): NodeStore | undefined {
  const { 'object-store': url, 'object-store-key-file': keyFile, dir } = loaded.values;
  if (url !== '') return { url, keyFile, isOwn: false, dir: path.resolve(dir) };
  return hasOwnStore(loaded) ? { url: path.resolve(dir, 'objects'), keyFile, isOwn: true } : undefined;
}

/** Creates a missing folder only if this node has not had it before (known-store.ts). */
export async function openNodeStore({ url, keyFile, isOwn, dir }: NodeStore, logger?: Logger): Promise<ObjectStore> {
  const where = parseObjectStoreUrl(url);
  const isKnown = where.kind === 'directory' && dir !== undefined && isKnownStore(dir, where.path);
  return openStore(url, keyFile, { isOwn, mayCreate: !isKnown, isGuest: false }, logger);
}

/** Creates and notes the folder of a starting node's store, if that is new to the node. */
export async function adoptStore(store: NodeStore | undefined, logger: Logger): Promise<void> {
  if (store?.dir === undefined) return;
  const reason = storeWarningOf(store.url);
  if (reason !== undefined) logger.warn({ reason }, 'the object store is a folder below the working directory');
  try {
    const where = parseObjectStoreUrl(store.url);
    if (where.kind !== 'directory' || isKnownStore(store.dir, where.path)) return;
    await createRoot(path.resolve(where.path));
    noteStore(store.dir, where.path);
  } catch (thrown) {
    logger.warn({ reason: errorText(thrown) }, 'the folder of the object store cannot be prepared');
  }
}

/** The defaults are for commands. They create no folder: the nodes would take it for their store. */
async function openStore(
  url: string,
  keyFile: string,
  { isOwn = false, mayCreate = false, isGuest = true } = {},
  logger?: Logger,
): Promise<ObjectStore> {
  return openObjectStore(parseObjectStoreUrl(url), {
    ...(keyFile === '' ? {} : { keyFile }),
    isOwn,
    logger,
    directory: { mustExist: !mayCreate, isGuest, ...(isOwn ? { leave: LEFT_TO_LOG } : {}) },
  });
}

/** Returns undefined if no key file is set. */
export function backupKeysOf(values: Readonly<ConfigValues>): EncryptionKeys | undefined {
  const file = values['object-store-key-file'];
  return file === '' ? undefined : readEncryptionKeys(file);
}

/** See ServerOptions. A node serves without its keys, so a bad file is only logged. */
export function keyFingerprintOf(values: Readonly<ConfigValues>, logger: Logger): string | undefined {
  try {
    return backupKeysOf(values)?.fingerprint;
  } catch (thrown) {
    logger.warn({ reason: errorText(thrown) }, 'the keys of the backup cannot be read');
    return undefined;
  }
}

export interface StoreChoice {
  readonly store: ObjectStore;
  /** Opens the store without its keys, as the clusters' records need it. */
  readonly openPlain: () => Promise<ObjectStore>;
  readonly url: string;
  readonly clusterId: string;
  /** '' if there is none. */
  readonly keyFile: string;
  /** Members at the cluster's first start, if known. */
  readonly members?: readonly RestoredMember[] | undefined;
  /** Members whose ids the named configuration gives for certain. */
  readonly known?: readonly DataDirMember[];
  /** Audit log in the named configuration; '' if it has none. */
  readonly auditFile?: string;
  /** Configuration that has named the store, if --store has not. */
  readonly values?: Readonly<ConfigValues>;
}

/** Store that a command line names. */
export type NamedStore = ClusterWish & Pick<StoreChoice, 'store' | 'openPlain' | 'url' | 'keyFile' | 'values'>;

/** Takes the options for a store out of the arguments. Without --store, the rest names a configuration. */
export async function openNamedStore(args: string[]): Promise<NamedStore> {
  const given = takeOption(args, 'store');
  const givenKeyFile = takeOption(args, 'key-file');
  const opened = async (url: string, keyFile: string): Promise<Omit<NamedStore, keyof ClusterWish>> => ({
    store: await openStore(url, keyFile),
    url,
    keyFile,
    openPlain: () => openStore(url, ''),
  });
  if (given !== undefined) {
    const label = { name: takeOption(args, 'cluster-name') ?? '', shard: takeOption(args, 'shard') ?? '' };
    if (args.length > 0)
      throw new OperationalError('CONFIG', `command line: '${args.join(' ')}' cannot be used with --store`);
    checkCommandStore(given, 'command line: --store');
    return { ...(await opened(given, givenKeyFile ?? '')), label, isRequired: isNamed(label) };
  }
  const [first, ...rest] = args;
  const file = first === undefined || first.startsWith('--') ? undefined : first;
  const loaded = loadConfig(nodeConfigFiles, file, file === undefined ? args : rest);
  const { values } = loaded;
  const own = nodeStoreOf(loaded);
  if (own === undefined || (own.isOwn && !fs.existsSync(own.url))) {
    throw new OperationalError(
      'CONFIG',
      'command line: no object store is set; use --store URL, or a configuration file with object-store',
    );
  }
  checkCommandStore(own.url, storePlaceOf(loaded), own.dir);
  return { ...(await opened(own.url, givenKeyFile ?? own.keyFile)), label: labelOf(values), isRequired: false, values };
}

/** Takes the options for a store and a cluster out of the arguments. */
export async function chooseStore(args: string[]): Promise<StoreChoice> {
  const cluster = takeOption(args, 'cluster');
  const { store, url, keyFile, openPlain, values, ...wish } = await openNamedStore(args);
  const clusterId = cluster ?? (values && clusterIdOf(values)) ?? (await chooseCluster(store, openPlain, wish));
  if (values === undefined) return { store, openPlain, url, clusterId, keyFile };
  const [members, known] = [firstMembers(values, clusterId), knownMembers(values, clusterId)];
  return { store, openPlain, url, clusterId, keyFile, members, known, auditFile: values['audit-log'], values };
}

/**
 * Returns the store that belongs to a surviving data directory: the named one, else the environment's, else the node's
 * own folder, if any; and the file with the keys of both.
 */
export async function storeBeside(
  nodeDir: string,
  clusterId: string,
  args: readonly string[],
): Promise<
  { readonly store: ObjectStore | undefined; readonly keyFile: string } & Partial<
    Pick<StoreChoice, 'openPlain' | 'values'>
  >
> {
  const others = [...args];
  const givenKeyFile = takeOption(others, 'key-file');
  const ofEnvironment = others.length === 0 ? environmentConfig()?.values : undefined;
  if (others.length > 0 || (ofEnvironment?.['object-store'] ?? '') !== '')
    return chooseStore([...args, ...(hasOption(args, 'cluster') ? [] : ['--cluster', clusterId])]);
  const keyFile = givenKeyFile ?? ofEnvironment?.['object-store-key-file'] ?? '';
  const own = path.join(nodeDir, 'objects');
  return { store: fs.existsSync(own) ? await openStore(own, keyFile, { isOwn: true }) : undefined, keyFile };
}

export function clusterIdOf(values: Readonly<ConfigValues>): string | undefined {
  return values['cluster-id'] || identityIn(values)?.clusterId;
}
