// Named texts by which features define what each node derives from database 0, such as indexes: machine state. The core
// stores them, shares them among shards and sends them to standbys, and never reads them. All text is latin1.
import { MiB } from '../base/limits.ts';
import { Key } from '../base/registry.ts';
import { sha1Hex } from '../base/sha.ts';
import type { Handle, ValueType } from '../store/keyspace/types.ts';
import type { Gauge } from './growth/gauge.ts';
import { type MachinePart, type PartSource, type SavedParts, sidecarError } from './machine-part.ts';
import type { Stamps } from './stamps.ts';

/** Every node parses all definitions, into objects of up to 50 times their size. */
export const DEFINITIONS_BYTES_MAX = 1 * MiB;
/** Bytes that a definition counts besides its name and text, which limits their number too. */
const ENTRY_BYTES = 512;

type Moment = Parameters<Stamps['changed']>[0];

const bytesOf = (name: string, text: string | undefined): number =>
  text === undefined ? 0 : ENTRY_BYTES + name.length + text.length;

/** Bounds on what the indexes add for a change of the key at argument `i`, in database 0. */
export interface IndexBounds {
  /** The arguments [from, to) go into the value: a hash's fields and values, or JSON texts at `places` places. */
  ofArguments(gauge: Gauge, type: ValueType, i: number, from: number, to: number, places: number): number;
  /** The key gets the value of another. */
  ofValue(gauge: Gauge, i: number, source: Handle): number;
  /** The key gets a value with so many bytes of unknown texts. */
  ofBytes(gauge: Gauge, type: ValueType, i: number, textBytes: number): number;
}

export class Definitions implements MachinePart {
  readonly #stamps: Stamps;
  readonly #texts = new Map<string, string>();
  #bytes = 0;
  #digestText: string | undefined;
  /** Number that rises with each change on this node. Apply does not depend on it. */
  changes = 0;
  /** Bounds on the memory of what is derived, set by the feature that derives it. */
  bounds: IndexBounds | undefined;

  constructor(stamps: Stamps) {
    this.#stamps = stamps;
  }

  get texts(): ReadonlyMap<string, string> {
    return this.#texts;
  }

  /** Makes a client's change; without a text, a deletion. Returns an error text if there is no room. */
  change(moment: Moment, name: string, text: string | undefined): string | undefined {
    const growth = bytesOf(name, text) - bytesOf(name, this.#texts.get(name));
    if (growth > 0 && this.#bytes + growth > DEFINITIONS_BYTES_MAX)
      return `ERR the definitions of all indexes may have ${DEFINITIONS_BYTES_MAX / MiB} MiB`;
    this.put(name, text);
    this.#stamps.changed(moment, 'definition', name, text === undefined);
    return undefined;
  }

  /** Takes another cluster's change. That cluster has judged the room, and the two must not differ. */
  put(name: string, text: string | undefined): void {
    this.#bytes += bytesOf(name, text) - bytesOf(name, this.#texts.get(name));
    if (text === undefined) this.#texts.delete(name);
    else this.#texts.set(name, text);
    this.#digestText = undefined;
    this.changes++;
  }

  /** Deletes all. `moment` is given if a client does so. */
  clear(moment?: Moment): void {
    for (const name of this.#texts.keys()) {
      if (moment === undefined) this.put(name, undefined);
      else this.change(moment, name, undefined);
    }
  }

  save(): SavedParts {
    return { fields: this.#texts.size === 0 ? {} : { definitions: [...this.#texts] } };
  }

  load({ fields: { definitions = [] } }: PartSource): void {
    if (!Array.isArray(definitions) || !definitions.every(isEntry)) throw sidecarError('its definitions are damaged');
    this.clear();
    for (const [name, text] of definitions) this.put(name, text);
  }

  get digestText(): string {
    if (this.#texts.size === 0) return '';
    return (this.#digestText ??= `definitions=${sha1Hex(JSON.stringify([...this.#texts]))};`);
  }
}

const isEntry = (value: unknown): value is [string, string] =>
  Array.isArray(value) && value.length === 2 && value.every((text) => typeof text === 'string');

export const DEFINITIONS = new Key<Definitions>('definitions');

/** Returns undefined if no index covers the database. */
export function indexesOf(gauge: Gauge, db = gauge.db): IndexBounds | undefined {
  const definitions = db.number === 0 ? gauge.parts.get(DEFINITIONS) : undefined;
  return definitions?.texts.size === 0 ? undefined : definitions?.bounds;
}
