// Data directory (incarnation) that each member is known by. Owns the pins, which keep a wiped disk from coming back as
// a voter that forgot its votes, and the membership entries that move them: JSON {op: 'pin' | 'replace', node,
// incarnation, wasLogOnly?}. docs/consistency.md has the proof.
//
// A pin is taken at first contact, on disk before anything that the peer says is used, and moved by committed entries.
// An entry in our log that is not known to be committed is *pending*.
//
// What must hold:
// - A directory's votes and acknowledgements count only while it is pinned, and no pending entry names another one. So
//   an old directory stops counting when the replacing entry is appended, and the new one begins when that is committed.
// - Pending entries are stored with the log, and go when the log overwrites them.
// - A node whose log a snapshot has replaced may have skipped such entries. It has a *gap*, and does not stand for
//   election until a peer has reported all that was committed up to there.
//
// A node that was away during a replacement refuses the new directory, even as its leader. So peers report their
// committed entries: when they connect, regularly, before they send a snapshot, and when asked for a pre-vote.
import { EntryKind, ENTRY_HEADER_BYTES, entryKind, makeEntry } from '../../base/entry.ts';
import { least } from '../../base/extremes.ts';
import { isWitness } from '../../base/incarnation.ts';
import type { Founder } from '../../base/inquiry.ts';
import type { LogStore } from '../../base/interfaces/log-store.ts';
import type { PeerIdentity } from '../../base/interfaces/transport.ts';
import { MiB } from '../../base/limits.ts';
import { releasesRunning } from '../../base/machine-version.ts';
import { otherDirectoryRefusal, removedRefusal } from '../../base/refusals/frozen-handshake.ts';
import type { HandshakeRefusal } from '../../base/refusals/handshake.ts';
import type { Entry } from '../raft/types.ts';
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
/** Newest ids that a report covers even if their members were removed: a peer's older log may still count them. */
const REPORTED_IDS = 100;
const SCAN_BYTES_MAX = MiB;

/** Statement that the entry at `index` names this data directory for member `node`. */
export interface Naming {
  readonly node: number;
  readonly incarnation: string;
  readonly index: number;
}

/** Newest committed naming of each member. None is missing that the log has at or before `through`. */
export interface DirectoryReport {
  readonly through: number;
  readonly namings: readonly Naming[];
  /** Last entry of the sender's gap. It is committed, which a peer that has stored it may not know yet. */
  readonly gap?: { readonly index: number; readonly term: number };
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
/** Names of the values beside the log. */
const pinName = (node: number): string => `pin:${node}`;
const pinnedAtName = (node: number): string => `pinned-at:${node}`;
const PENDING = 'pending-directories';
const GAP = 'directories-gap';
/** Builds that say 0.1.0 keep only each member's newest entry, here, and keep it even if the log overwrites the entry. */
const loggedName = (node: number): string => `logged:${node}`;
const loggedAtName = (node: number): string => `logged-at:${node}`;

export type MemberLookup = Pick<PeerAddresses, 'all' | 'find' | 'standing' | 'newest'>;

export interface IncarnationsOptions {
  readonly id: number;
  readonly incarnation: string;
  /** ConsensusOptions.founders */
  readonly founders?: readonly Pick<Founder, 'id' | 'incarnation'>[] | undefined;
  readonly addresses: MemberLookup;
  readonly store: Pick<LogStore, 'meta' | 'hardState' | 'firstIndex' | 'lastIndex' | 'read'>;
  /** Writes a value beside the log, with the next write to disk. */
  readonly remember: (name: string, value: Uint8Array) => void;
}

export class Incarnations {
  readonly #options: IncarnationsOptions;
  #own: string;
  /** Pins by member. `index` is 0 for a first contact, and never goes back. */
  readonly #pins = new Map<number, Naming>();
  /** Members whose pin was read from the store. */
  readonly #loaded = new Set<number>();
  /** Pending entries, ascending; each lies beyond its member's pin. */
  #pending: readonly Naming[] = [];
  /** Index up to which entries may have been skipped; 0 without a gap. */
  #gapTo: number;
  /** Index up to which the pins follow all committed entries. */
  #through = 0;

  constructor(options: IncarnationsOptions) {
    this.#options = options;
    this.#own = options.incarnation;
    this.#gapTo = Number(this.#stored(GAP) ?? 0);
    this.#loadPending();
  }

  #stored(name: string): string | undefined {
    const bytes = this.#options.store.meta(name);
    return bytes && decoder.decode(bytes);
  }

  #store(name: string, value: string | number): void {
    this.#options.remember(name, encoder.encode(String(value)));
  }

  #storedNaming(node: number, name: string, indexName: string): Naming | undefined {
    const incarnation = this.#stored(name);
    return incarnation === undefined ? undefined : { node, incarnation, index: Number(this.#stored(indexName) ?? 0) };
  }

  /** Checks the stored entries against the log, which an older release may have written since. */
  #loadPending(): void {
    const { store, addresses } = this.#options;
    const listed = this.#stored(PENDING);
    const stored = [
      ...(JSON.parse(listed ?? '[]') as Naming[]),
      ...addresses.all.flatMap(({ id }) => this.#storedNaming(id, loggedName(id), loggedAtName(id)) ?? []),
    ].filter(({ node, index }) => index > this.pinnedAt(node));
    // An older release forgets an entry when a second one names the same member, and pins it only when it is applied.
    const hidden = listed === undefined ? stored.map(({ node }) => this.pinnedAt(node)) : [];
    const found = this.#namingsAfter(least([store.hardState.commit, ...hidden]));
    for (const naming of stored) {
      const { node, incarnation, index } = naming;
      if (index > store.lastIndex) continue;
      if (index >= store.firstIndex) {
        const change = changeIn(store.read(index, index, 0)[0]!);
        if (change !== undefined) found.set(index, { node: change.node, incarnation: change.incarnation, index });
      } else if (incarnation !== this.pin(node)) {
        // The log no longer shows whether this entry was committed or overwritten.
        found.set(index, naming);
        this.#gapTo = Math.max(this.#gapTo, index);
      }
    }
    this.#pending = [...found.values()].sort((a, b) => a.index - b.index);
    if (hidden.length > 0 || found.size > 0) this.#store(PENDING, JSON.stringify(this.#pending));
  }

  /** Reads the log after `after`, and returns the entries that lie beyond their member's pin, by their index. */
  #namingsAfter(after: number): Map<number, Naming> {
    const { store } = this.#options;
    const found = new Map<number, Naming>();
    for (let index = Math.max(after + 1, store.firstIndex); index <= store.lastIndex;) {
      for (const entry of store.read(index, store.lastIndex, SCAN_BYTES_MAX)) {
        const change = changeIn(entry);
        if (change !== undefined && index > this.pinnedAt(change.node))
          found.set(index, { node: change.node, incarnation: change.incarnation, index });
        index++;
      }
    }
    return found;
  }

  /** Gives this node's data directory a new incarnation. */
  renew(incarnation: string): void {
    this.#own = incarnation;
  }

  get ownIncarnation(): string {
    return this.#own;
  }

  #pinOf(node: number): Naming | undefined {
    if (!this.#loaded.has(node)) {
      this.#loaded.add(node);
      const stored = this.#storedNaming(node, pinName(node), pinnedAtName(node));
      if (stored !== undefined) this.#pins.set(node, stored);
    }
    return this.#pins.get(node);
  }

  pin(node: number): string | undefined {
    return this.#pinOf(node)?.incarnation;
  }

  /** Returns the index of the committed entry behind the pin; 0 if there is none. */
  pinnedAt(node: number): number {
    return this.#pinOf(node)?.index ?? 0;
  }

  #newest(node: number): Naming | undefined {
    return (
      this.#pending.findLast((naming) => naming.node === node) ??
      (this.pinnedAt(node) > 0 ? this.#pinOf(node) : undefined)
    );
  }

  /** Returns the incarnation in the member's newest entry, committed or not; undefined if no entry names it. */
  logged(node: number): string | undefined {
    return this.#newest(node)?.incarnation;
  }

  #pendingOf(node: number): string[] {
    return this.#pending.flatMap((naming) => (naming.node === node ? [naming.incarnation] : []));
  }

  /** Returns true if the votes and acknowledgements of this directory count. */
  counts(node: number, incarnation: string): boolean {
    const pin = this.pin(node) ?? (node === this.#options.id ? this.#own : undefined);
    return pin === incarnation && this.#pendingOf(node).every((other) => other === incarnation);
  }

  get hasGap(): boolean {
    return this.#gapTo > 0;
  }

  get gapTo(): number {
    return this.#gapTo;
  }

  /**
   * Index of the committed entry that has replaced this node's own directory, or 0. It is also 0 while a later, pending
   * entry would take this directory in again.
   */
  get ownReplacedAt(): number {
    const { id } = this.#options;
    return this.pin(id) === this.#own || this.#pendingOf(id).includes(this.#own) ? 0 : this.pinnedAt(id);
  }

  /** Returns true if the member is known to be a witness, and no entry in our log may give it data. */
  isWitness(node: number): boolean {
    return isWitness(this.pin(node)) && this.#pendingOf(node).every(isWitness);
  }

  /** Returns why this peer may not connect, or undefined. A peer that connects need not count. */
  refusal(peer: PeerIdentity, logVersion: number): HandshakeRefusal | undefined {
    const { addresses } = this.#options;
    const { nodeId, incarnation, machineVersion } = peer;
    const name = addresses.find(nodeId)?.name ?? `with id ${nodeId}`;
    if (addresses.standing(nodeId) === 'removed') return removedRefusal(name, addresses.newest.index);
    if (machineVersion < logVersion)
      return {
        code: 'old-release',
        text: `the log of this cluster needs machine version ${logVersion}, and node ${name} runs ${machineVersion}: upgrade ${name} to ${releasesRunning(logVersion)}`,
      };
    if (isWitness(this.#own) && machineVersion < WITNESS_SINCE)
      return {
        code: 'old-release',
        text: `a member with the log only needs machine version ${WITNESS_SINCE} on all members, and node ${name} runs ${machineVersion}: upgrade ${name}`,
      };
    const founder = this.#options.founders?.find(({ id }) => id === nodeId);
    const pin = this.#pinOf(nodeId) ?? (founder && { node: nodeId, incarnation: founder.incarnation, index: 0 });
    if (peer.rejoining || pin === undefined || [pin.incarnation, ...this.#pendingOf(nodeId)].includes(incarnation))
      return undefined;
    return otherDirectoryRefusal(name, pin, incarnation);
  }

  /** Pins the directory of a peer that is met for the first time. Returns whether it did. */
  meet({ nodeId: node, incarnation, rejoining }: PeerIdentity): boolean {
    if (rejoining || this.pin(node) !== undefined) return false;
    this.#pins.set(node, { node, incarnation, index: 0 });
    this.#store(pinName(node), incarnation);
    return true;
  }

  /** Records entries that replace all from the first of them on. Returns true if that changed the pending ones. */
  appended(entries: readonly Entry[]): boolean {
    const first = entries[0]?.index ?? Infinity;
    const isOverwritten = (this.#pending.at(-1)?.index ?? 0) >= first;
    if (!isOverwritten && !entries.some(({ kind }) => kind === EntryKind.membership)) return false;
    const added = entries.flatMap(({ bytes, index }) => {
      const change = changeIn(bytes);
      return change === undefined ? [] : [{ node: change.node, incarnation: change.incarnation, index }];
    });
    this.#setPending([...this.#pending.filter(({ index }) => index < first), ...added]);
    return true;
  }

  #setPending(namings: readonly Naming[]): void {
    const nodes = new Set([...this.#pending, ...namings].map(({ node }) => node));
    this.#pending = namings.filter(({ node, index }) => index > this.pinnedAt(node));
    if (nodes.size > 0) this.#store(PENDING, JSON.stringify(this.#pending));
    for (const node of nodes) {
      const newest = this.#newest(node);
      if (newest === undefined) continue;
      this.#store(loggedName(node), newest.incarnation);
      this.#store(loggedAtName(node), newest.index);
    }
  }

  /** Records that the log, as `appended` has shown it, is committed up to `commit`. Returns true if a pin moved. */
  committed(commit: number): boolean {
    if (!this.hasGap && commit > this.#through) this.#through = commit;
    if (this.#pending.length === 0) return false;
    const settled = this.#pending.filter(({ index }) => index > this.#gapTo && index <= commit);
    for (const naming of settled) this.attested(naming);
    return settled.length > 0;
  }

  /** Pins the directory that a committed entry names, unless a later one is known. */
  attested({ node, incarnation, index }: Naming): void {
    if (index <= this.pinnedAt(node)) return;
    const naming = { node, incarnation, index };
    this.#pins.set(node, naming);
    this.#store(pinName(node), incarnation);
    this.#store(pinnedAtName(node), index);
    this.#setPending([naming, ...this.#pending]);
  }

  /** Records that a snapshot up to `index` replaces the log. Earlier entries stay pending until the gap is closed. */
  reset(index: number): void {
    this.#setPending(this.#pending.filter((naming) => naming.index <= index));
    this.#gapTo = index;
    this.#store(GAP, index);
    if (index <= this.#through) this.closeGap();
  }

  /** Trusts the pins as they are: a pending entry in the gap that is not pinned by now was never committed. */
  closeGap(): void {
    if (!this.hasGap) return;
    this.#setPending(this.#pending.filter(({ index }) => index > this.#gapTo));
    this.#gapTo = 0;
    this.#store(GAP, 0);
  }

  report(): DirectoryReport {
    const { all, newest } = this.#options.addresses;
    const { lastId } = newest.configuration;
    const ids = new Set(all.map(({ id }) => id));
    for (let id = Math.max(1, lastId - REPORTED_IDS + 1); id <= lastId; id++) ids.add(id);
    for (const id of this.#pins.keys()) if (id > lastId) ids.add(id);
    const namings = [...ids].flatMap((id) => this.#pinOf(id) ?? []).filter(({ index }) => index > 0);
    return { through: this.#through, namings };
  }

  /** Takes over a peer's report. */
  learn({ through, namings }: DirectoryReport): void {
    for (const naming of namings) this.attested(naming);
    if (through > this.#through) this.#through = through;
    if (this.#through >= this.#gapTo) this.closeGap();
  }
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

const changeIn = (entry: Uint8Array): IncarnationChange | undefined =>
  entryKind(entry) === EntryKind.membership ? decodeIncarnationChange(entry) : undefined;
