// Saves, loads and digests all parts of a machine's state (src/commands/machine-part.ts).
import { type ReplicatedSettings, stateNamesAt } from '../../base/replicated-settings.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from '../../commands/machine-part.ts';
import type { Old } from '../../old/old.ts';
import type { Keyspace } from '../../store/keyspace/keyspace.ts';
import type { Digest } from '../../store/keyspace/types.ts';

export function saveParts(parts: readonly MachinePart[]): SavedParts {
  const saved = parts.map((part) => part.save());
  return {
    fields: Object.fromEntries(saved.flatMap(({ fields }) => Object.entries(fields))),
    bytes: saved.flatMap(({ bytes = [] }) => bytes),
  };
}

export function loadParts(parts: readonly MachinePart[], { fields, bytes: chunks = [] }: SavedParts): void {
  const bytes = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
  let at = 0;
  const source: PartSource = { fields, take: (length) => bytes.subarray(at, (at += length)) };
  try {
    for (const part of parts) part.load(source);
  } catch (thrown) {
    // A field has another shape than its part's checks can read, such as null for a list.
    throw thrown instanceof TypeError ? sidecarError(`its header has an invalid value (${thrown.message})`) : thrown;
  }
  if (at < bytes.length) throw sidecarError('it has extra bytes');
}

/** Gives each part the state of its counterpart in a machine of the same definition. */
export function adoptParts(parts: readonly MachinePart[], others: readonly MachinePart[]): void {
  for (const [i, part] of parts.entries()) {
    if (part.takeOver === undefined) loadParts([part], others[i]!.save());
    else part.takeOver(others[i]!);
  }
}

/** Puts the machine version at its place in the digest. The machine saves it by itself. */
export class VersionPart implements MachinePart {
  readonly #machine: { readonly old: Old };

  constructor(machine: { readonly old: Old }) {
    this.#machine = machine;
  }

  get digestText(): string {
    const { old } = this.#machine;
    return old.digestOmitsVersion ? '' : `machine-version=${old.version};`;
  }

  save(): SavedParts {
    return { fields: {} };
  }

  load(): void {
    // The machine has restored its version already.
  }
}

interface State {
  readonly keyspace: Keyspace;
  readonly settings: ReplicatedSettings;
  readonly version: number;
  readonly parts: { readonly all: readonly MachinePart[] };
}

/** Returns the digest of the keyspace and everything beside it. */
export function stateDigest({ keyspace, settings, version, parts }: State): Digest {
  const { low, high } = keyspace.digest();
  let rest = 0x811c9dc5;
  const add = (text: string): void => {
    for (const c of text) rest = Math.imul(rest ^ c.charCodeAt(0), 0x01000193);
  };
  for (const name of stateNamesAt(version)) add(`${name}=${String(settings[name])};`);
  for (const part of parts.all) add(part.digestText);
  return { low: (low ^ rest) >>> 0, high: (high + (rest >>> 0)) >>> 0 };
}
