// Bootstrap entry: initial values that all nodes must agree on. Proposed by the first leader whose machine has none;
// the first in the log counts. Payload: JSON, which must stay readable forever.
import { assert } from '../../base/assert.ts';
import { ENTRY_HEADER_BYTES, EntryKind, makeEntry } from '../../base/entry.ts';
import { DATABASES_MAX } from '../../base/limits.ts';
import { isReplicatedSetting, isSettingAt, settingValueAt, type SettingList } from '../../base/replicated-settings.ts';

export interface Bootstrap {
  /** Number of databases (`databases`). */
  readonly databases: number;
  /** Key of the keyspace's hash, 16 bytes. */
  readonly hashKey: Uint8Array;
  /** Initial values of the replicated settings. */
  readonly settings: SettingList;
}

/** Creates the entry; the cluster begins with `machineVersion`, and without the settings of later versions. */
export function makeBootstrapEntry(bootstrap: Bootstrap, timeMs: number, machineVersion = 1): Uint8Array {
  const payload = new TextEncoder().encode(
    JSON.stringify({
      databases: bootstrap.databases,
      hashKey: Buffer.from(bootstrap.hashKey).toString('hex'),
      settings: bootstrap.settings
        .filter(([name]) => !isReplicatedSetting(name) || isSettingAt(machineVersion, name))
        .map(([name, value]) => [name, settingValueAt(machineVersion, name, value)]),
    }),
  );
  return makeEntry(EntryKind.bootstrap, machineVersion, 1, timeMs, payload);
}

export function bootstrapFrom(entry: Uint8Array): Bootstrap {
  const raw = JSON.parse(new TextDecoder().decode(entry.subarray(ENTRY_HEADER_BYTES))) as {
    databases: number;
    hashKey: string;
    settings: SettingList;
  };
  const hashKey = new Uint8Array(Buffer.from(raw.hashKey, 'hex'));
  assert(hashKey.length === 16, 'the hash key has 16 bytes');
  assert(raw.databases >= 1 && raw.databases <= DATABASES_MAX, () => `${raw.databases} databases`);
  return { databases: raw.databases, hashKey, settings: raw.settings };
}
