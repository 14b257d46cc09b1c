// Data directory (incarnation) that each member is known by. Owns the pins, which keep a wiped disk from coming back as
// a voter that forgot its votes, and the membership entries that move them.
//
// A pin is taken at first contact, on disk before anything that the peer says is used, and again from the log. Rules of
// `admit`:
// - removed member: refused, in words that it recognizes (saysRemoved);
// - build that cannot run the log's machine version: refused;
// - build that does not know witnesses, if this is one: refused;
// - pinned incarnation, or one that an entry in our log names: admitted;
// - other incarnation that asks to rejoin: admitted, but muted (its votes and acknowledgements don't count) until the
//   log names it;
// - other incarnation: refused, with instructions.
// Entry payload (kind membership): JSON {op: 'pin' | 'replace', node, incarnation, wasLogOnly?}. `replace` counts from its
// commit. One step is safe because the replaced node is muted: the entry commits without it, so a quorum of the others
// holds everything that was ever committed (docs/consistency.md).
// A node that was away during a replacement refuses the new incarnation, even as its leader, and after a snapshot it
// never sees the entry. So peers tell it what their committed membership entries say: when they connect, before they
// send it a snapshot, and when it asks for a pre-vote (`known`, `attested`).
import { EntryKind, ENTRY_HEADER_BYTES, entryIndex, makeEntry } from '../../base/entry.ts';
import { isWitness } from '../../base/incarnation.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { PeerIdentity } from '../../base/interfaces/transport.ts';
import type { PeerAddresses } from './peer-addresses.ts';

export interface IncarnationChange {
  readonly op: 'pin' | 'replace';
  readonly node: number;
  readonly incarnation: string;
  /** True if the replaced directory was a witness's: no knowledge of applied records is lost with it. */
  readonly wasLogOnly?: boolean;
}

/** First machine version whose builds know witnesses. */
const WITNESS_SINCE = 6;

export type PeerVerdict =
  { readonly admit: true; readonly muted: boolean } | { readonly admit: false; readonly reason: string };

const encoder = new TextEncoder();
const decoder = new TextDecoder();
const pinName = (node: number): string => `pin:${node}`;
const pinnedAtName = (node: number): string => `pinned-at:${node}`;
const loggedName = (node: number): string => `logged:${node}`;
const loggedAtName = (node: number): string => `logged-at:${node}`;

export type MemberLookup = Pick<PeerAddresses, 'all' | 'find' | 'standing' | 'newest'>;

export class Incarnations {
  #self: { readonly id: number; readonly incarnation: string };
  /** Incarnations pinned at first contact or by a committed entry; on disk. */
  readonly #pins = new Map<number, string>();
  /** Index of the committed entry behind each pin; absent for first contact. Never goes back; on disk with the pin. */
  readonly #pinnedAt = new Map<number, number>();
  /**
   * Incarnations in the newest membership entries, committed or not, of our log and its snapshot; on disk with the
   * entries.
   */
  readonly #logged = new Map<number, string>();
  /** Indexes of these entries; absent in old data directories. */
  readonly #loggedAt = new Map<number, number>();
  readonly #addresses: MemberLookup;
  readonly #store: LogStore;
  /** Nodes whose values were read from the store. */
  readonly #loaded = new Set<number>();

  constructor(self: { id: number; incarnation: string }, addresses: MemberLookup, store: LogStore) {
    this.#self = self;
    this.#addresses = addresses;
    this.#store = store;
    for (const { id } of addresses.all) this.#load(id);
  }

  /** Gives this node's data directory a new incarnation. */
  renew(incarnation: string): void {
    this.#self = { id: this.#self.id, incarnation };
  }

  get ownIncarnation(): string {
    return this.#self.incarnation;
  }

  #load(id: number): void {
    if (this.#loaded.has(id)) return;
    this.#loaded.add(id);
    const pin = this.#store.meta(pinName(id));
    if (pin !== undefined) this.#pins.set(id, decoder.decode(pin));
    const pinnedAt = this.#store.meta(pinnedAtName(id));
    if (pinnedAt !== undefined) this.#pinnedAt.set(id, Number(decoder.decode(pinnedAt)));
    const logged = this.#store.meta(loggedName(id));
    if (logged !== undefined) this.#logged.set(id, decoder.decode(logged));
    const loggedAt = this.#store.meta(loggedAtName(id));
    if (loggedAt !== undefined) this.#loggedAt.set(id, Number(decoder.decode(loggedAt)));
  }

  /** Returns the incarnation that the log gives this node, or undefined. */
  logged(node: number): string | undefined {
    this.#load(node);
    return this.#logged.get(node);
  }

  /** Returns the index of the entry behind `logged`; 0 if it was not stored. */
  loggedAt(node: number): number {
    this.#load(node);
    return this.#loggedAt.get(node) ?? 0;
  }

  pin(node: number): string | undefined {
    this.#load(node);
    return this.#pins.get(node);
  }

  /** Returns true if the member is known to be a witness, and no entry in our log may give it data. */
  isWitness(node: number): boolean {
    const pin = this.pin(node);
    return isWitness(pin) && isWitness(this.logged(node) ?? pin);
  }

  admit(peer: PeerIdentity, logVersion: number): PeerVerdict {
    const name = this.#addresses.find(peer.nodeId)?.name ?? `with id ${peer.nodeId}`;
    if (this.#addresses.standing(peer.nodeId) === 'removed') {
      return { admit: false, reason: removalText(name, this.#addresses.newest.index) };
    }
    if (peer.machineVersion < logVersion) {
      return {
        admit: false,
        reason: `the log of this cluster needs machine version ${logVersion}, and node ${name} runs ${peer.machineVersion}: upgrade ${name} to the release of the other members`,
      };
    }
    if (isWitness(this.#self.incarnation) && peer.machineVersion < WITNESS_SINCE) {
      return {
        admit: false,
        reason: `a member with the log only needs machine version ${WITNESS_SINCE} on all members, and node ${name} runs ${peer.machineVersion}: upgrade ${name}`,
      };
    }
    if (peer.rejoining) return { admit: true, muted: true };
    const pin = this.pin(peer.nodeId);
    if (pin === undefined || pin === peer.incarnation || this.logged(peer.nodeId) === peer.incarnation) {
      return { admit: true, muted: false };
    }
    return {
      admit: false,
      reason:
        `node ${name} is known with data directory ${pin}, but this one is ${peer.incarnation}: it was wiped, replaced or ` +
        `restored from a copy. A voter that forgot its votes could lose acknowledged writes, so it is not let in. ` +
        `Put the old directory back, or take the node in again as a replaced member: empty the directory and run ` +
        `"holdfast init --rejoin yes" with its configuration, then start it`,
    };
  }

  /** Returns the values to store to pin `peer`, or undefined if it is pinned. Call `pinned` once they are on disk. */
  pinMeta(peer: PeerIdentity): ReadonlyMap<string, Uint8Array> | undefined {
    if (peer.rejoining || this.#pins.get(peer.nodeId) === peer.incarnation) return undefined;
    return new Map([[pinName(peer.nodeId), encoder.encode(peer.incarnation)]]);
  }

  pinned(node: number, incarnation: string): void {
    this.#pins.set(node, incarnation);
  }

  /** Records a membership entry that is being appended; returns the values to store with it. */
  appended(entry: Uint8Array): ReadonlyMap<string, Uint8Array> | undefined {
    const change = decodeIncarnationChange(entry);
    if (change === undefined) return undefined;
    this.#load(change.node);
    return this.#setLogged(change.node, change.incarnation, entryIndex(entry));
  }

  #setLogged(node: number, incarnation: string, index: number): Map<string, Uint8Array> {
    this.#logged.set(node, incarnation);
    this.#loggedAt.set(node, index);
    return new Map([
      [loggedName(node), encoder.encode(incarnation)],
      [loggedAtName(node), encoder.encode(String(index))],
    ]);
  }

  /**
   * Handles a committed membership entry, after a restart also old ones. Returns the change and the values to store.
   */
  committed(
    entry: Uint8Array,
  ): { change: IncarnationChange; meta: ReadonlyMap<string, Uint8Array>; self: boolean } | undefined {
    const change = decodeIncarnationChange(entry);
    if (change === undefined) return undefined;
    return {
      change,
      meta: this.attested(change.node, change.incarnation, entryIndex(entry)) ?? new Map<string, Uint8Array>(),
      self: change.node === this.#self.id && change.incarnation === this.#self.incarnation,
    };
  }

  /**
   * Pins the data directory that a committed entry, here or at a peer, names for this member. Returns the values to
   * store, or undefined if that was known.
   */
  attested(node: number, incarnation: string, index: number): ReadonlyMap<string, Uint8Array> | undefined {
    this.#load(node);
    if (index <= (this.#pinnedAt.get(node) ?? 0)) return undefined;
    this.#pins.set(node, incarnation);
    this.#pinnedAt.set(node, index);
    // Our log lacks this entry, perhaps because of a snapshot, and says less.
    const meta =
      index > (this.#loggedAt.get(node) ?? 0)
        ? this.#setLogged(node, incarnation, index)
        : new Map<string, Uint8Array>();
    meta.set(pinName(node), encoder.encode(incarnation));
    meta.set(pinnedAtName(node), encoder.encode(String(index)));
    return meta;
  }

  /** Returns the content of all known committed membership entries. */
  known(): { node: number; incarnation: string; index: number }[] {
    const reported: { node: number; incarnation: string; index: number }[] = [];
    for (const [node, index] of this.#pinnedAt) {
      const incarnation = this.#pins.get(node);
      if (incarnation !== undefined) reported.push({ node, incarnation, index });
    }
    return reported;
  }
}

const REMOVED = 'removed from the cluster:';

/** Returns the text at which a removed peer stops. */
function removalText(name: string, index: number): string {
  return `${REMOVED} node ${name} is no member any more, by entry ${index} of the log`;
}

/** Returns true when a peer refuses this node because it was removed. */
export function saysRemoved(reason: string): boolean {
  return reason.startsWith(REMOVED);
}

export function encodeIncarnationChange(change: IncarnationChange): Uint8Array {
  return makeEntry(EntryKind.membership, 0, 1, 0, encoder.encode(JSON.stringify(change)));
}

export function decodeIncarnationChange(entry: Uint8Array): IncarnationChange | undefined {
  const parsed = JSON.parse(decoder.decode(entry.subarray(ENTRY_HEADER_BYTES))) as Partial<IncarnationChange>;
  const { op, node, incarnation, wasLogOnly } = parsed;
  if ((op !== 'pin' && op !== 'replace') || typeof node !== 'number' || typeof incarnation !== 'string')
    return undefined;
  return { op, node, incarnation, ...(wasLogOnly === true ? { wasLogOnly } : {}) };
}
