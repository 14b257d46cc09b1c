// Data directory (incarnation) that each member is known by. Owns the registrations, which keep a wiped disk from coming
// back as a voter that forgot its votes, and the membership entries that move them: JSON {op: 'pin' | 'replace', node,
// incarnation, wasLogOnly?}. The log and the store call a registration `pin`. docs/consistency.md has the proof.
//
// A directory is registered at first contact, on disk before anything that the peer says is used. Committed entries move
// the registration. An entry in our log that is not known to be committed is *pending*.
//
// What must hold:
// - [one-directory-counts] A directory's votes and acknowledgements count only while it is registered, and no pending
//   entry names another one. So an old directory stops counting when the replacing entry is appended, and the new one
//   begins when that is committed.
// - [pending-stored] Pending entries are stored with the log, and go when the log overwrites them.
// - [gap-bars] A node whose log a snapshot has replaced may have skipped such entries. It has a *gap*, and does not
//   stand for election until a peer has reported all that was committed up to there.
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
import { releasesRunning, whyTooOld } from '../../base/machine-version.ts';
import { type HandshakeRefusal, otherDirectoryRefusal, removedRefusal } from '../../base/refusals/handshake.ts';
import type { Entry } from '../raft/types.ts';
import { namedValue, storedText } from './named-values.ts';
import type { PeerAddresses } from './peer-addresses.ts';

export interface IncarnationChange {
  readonly op: 'pin' | 'replace';
  readonly node: number;
  readonly incarnation: string;
  /** True if the replaced directory was a witness's: no knowledge of applied records is lost with it. */
  readonly wasLogOnly?: boolean;
}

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
  /** True while the sender has no log, and has not met all founders (first-meeting.ts). */
  readonly isMeeting?: boolean;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();
/** Names of the values beside the log. */
const registeredName = (node: number): string => `pin:${node}`;
const registeredAtName = (node: number): string => `pinned-at:${node}`;
const PENDING = 'pending-directories';
const GAP = 'directories-gap';

export type MemberLookup = Pick<PeerAddresses, 'all' | 'find' | 'isRemoved' | 'newest'>;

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
  /** Registrations by member. `index` is 0 for a first contact, and never goes back. */
  readonly #registrations = new Map<number, Naming>();
  /** Members whose registration was read from the store. */
  readonly #loaded = new Set<number>();
  /** Pending entries, ascending; each lies beyond its member's registration. */
  #pending: readonly Naming[] = [];
  /** Index up to which entries may have been skipped; 0 without a gap. */
  #gapTo: number;
  /** Index up to which the registrations follow all committed entries. */
  #through = 0;

  constructor(options: IncarnationsOptions) {
    this.#options = options;
    this.#own = options.incarnation;
    this.#gapTo = Number(this.#stored(GAP) ?? 0);
    this.#loadPending();
  }

  #stored(name: string): string | undefined {
    return storedText(this.#options.store, name);
  }

  #store(name: string, value: string | number): void {
    this.#options.remember(...namedValue(name, value)); // at most 2: the name and the bytes
  }

  #storedNaming(node: number, name: string, indexName: string): Naming | undefined {
    const incarnation = this.#stored(name);
    return incarnation === undefined ? undefined : { node, incarnation, index: Number(this.#stored(indexName) ?? 0) };
  }

  /** Checks the stored entries against the log, which an older release may have written since. */
  #loadPending(): void {
    const { store, addresses } = this.#options;
    const listed = this.#stored(PENDING);
    // The first builds kept only each member's newest entry, and kept it even if the log overwrote the entry.
    const stored = (
      listed === undefined
        ? addresses.all.flatMap(({ id }) => this.#storedNaming(id, `logged:${id}`, `logged-at:${id}`) ?? [])
        : (JSON.parse(listed) as Naming[])
    ).filter(({ node, index }) => index > this.registeredAt(node));
    // An older release forgets an entry when a second one names the same member, and registers it only when it is applied.
    const hidden = listed === undefined ? stored.map(({ node }) => this.registeredAt(node)) : [];
    const found = this.#namingsAfter(least([store.hardState.commit, ...hidden]));
    for (const naming of stored) {
      const { node, incarnation, index } = naming;
      if (index > store.lastIndex) continue;
      if (index >= store.firstIndex) {
        const change = changeIn(store.read(index, index, 0)[0]!);
        if (change !== undefined) found.set(index, { node: change.node, incarnation: change.incarnation, index });
      } else if (incarnation !== this.registered(node)) {
        // The log no longer shows whether this entry was committed or overwritten.
        found.set(index, naming);
        this.#gapTo = Math.max(this.#gapTo, index);
      }
    }
    this.#pending = [...found.values()].sort((a, b) => a.index - b.index);
    if (hidden.length > 0 || found.size > 0) this.#store(PENDING, JSON.stringify(this.#pending));
  }

  /** Reads the log after `after`, and returns the entries that lie beyond their member's registration, by their index. */
  #namingsAfter(after: number): Map<number, Naming> {
    const { store } = this.#options;
    const found = new Map<number, Naming>();
    for (let index = Math.max(after + 1, store.firstIndex); index <= store.lastIndex;) {
      for (const entry of store.read(index, store.lastIndex, SCAN_BYTES_MAX)) {
        const change = changeIn(entry);
        if (change !== undefined && index > this.registeredAt(change.node))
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

  #registrationOf(node: number): Naming | undefined {
    if (!this.#loaded.has(node)) {
      this.#loaded.add(node);
      const stored = this.#storedNaming(node, registeredName(node), registeredAtName(node));
      if (stored !== undefined) this.#registrations.set(node, stored);
    }
    return this.#registrations.get(node);
  }

  registered(node: number): string | undefined {
    return this.#registrationOf(node)?.incarnation;
  }

  /** Returns the index of the committed entry behind the registration; 0 if there is none. */
  registeredAt(node: number): number {
    return this.#registrationOf(node)?.index ?? 0;
  }

  /** Returns the incarnation in the member's newest entry, committed or not; undefined if no entry names it. */
  logged(node: number): string | undefined {
    return this.#pendingOf(node).at(-1) ?? (this.registeredAt(node) > 0 ? this.registered(node) : undefined);
  }

  #pendingOf(node: number): string[] {
    return this.#pending.flatMap((naming) => (naming.node === node ? [naming.incarnation] : []));
  }

  /** Returns true if the votes and acknowledgements of this directory count. */
  counts(node: number, incarnation: string): boolean {
    const known = this.registered(node) ?? (node === this.#options.id ? this.#own : undefined);
    return known === incarnation && this.#pendingOf(node).every((other) => other === incarnation);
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
    return this.registered(id) === this.#own || this.#pendingOf(id).includes(this.#own) ? 0 : this.registeredAt(id);
  }

  /** Returns true if the member is known to be a witness, and no entry in our log may give it data. */
  isWitness(node: number): boolean {
    return isWitness(this.registered(node)) && this.#pendingOf(node).every(isWitness);
  }

  /** Returns why this peer may not connect, or undefined. A peer that connects need not count. */
  refusal(peer: PeerIdentity, logVersion: number): HandshakeRefusal | undefined {
    const { addresses } = this.#options;
    const { nodeId, incarnation, machineVersion } = peer;
    const name = addresses.find(nodeId)?.name ?? `with id ${nodeId}`;
    if (addresses.isRemoved(nodeId)) return removedRefusal(name, addresses.newest.index);
    const tooOld = whyTooOld(`node ${name}`, machineVersion);
    if (tooOld !== undefined) return { code: 'old-release', text: tooOld };
    if (machineVersion < logVersion)
      return {
        code: 'old-release',
        text: `the log of this cluster needs machine version ${logVersion}, and node ${name} runs ${machineVersion}: upgrade ${name} to ${releasesRunning(logVersion)}`,
      };
    const founder = this.#options.founders?.find(({ id }) => id === nodeId);
    const known =
      this.#registrationOf(nodeId) ?? (founder && { node: nodeId, incarnation: founder.incarnation, index: 0 });
    if (peer.rejoining || known === undefined || [known.incarnation, ...this.#pendingOf(nodeId)].includes(incarnation))
      return undefined;
    return otherDirectoryRefusal(name, known, incarnation);
  }

  /** Registers the directory of a peer that is met for the first time. Returns whether it did. */
  meet({ nodeId: node, incarnation, rejoining }: PeerIdentity): boolean {
    if (rejoining || this.registered(node) !== undefined) return false;
    this.#registrations.set(node, { node, incarnation, index: 0 });
    this.#store(registeredName(node), incarnation);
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
    const mayChange = this.#pending.length + namings.length > 0;
    this.#pending = namings.filter(({ node, index }) => index > this.registeredAt(node));
    if (mayChange) this.#store(PENDING, JSON.stringify(this.#pending));
  }

  /** Records that the log, as `appended` has shown it, is committed up to `commit`. Returns true if a registration moved. */
  committed(commit: number): boolean {
    if (!this.hasGap && commit > this.#through) this.#through = commit;
    if (this.#pending.length === 0) return false;
    const settled = this.#pending.filter(({ index }) => index > this.#gapTo && index <= commit);
    for (const naming of settled) this.attested(naming);
    return settled.length > 0;
  }

  /** Registers the directory that a committed entry names, unless a later one is known. */
  attested({ node, incarnation, index }: Naming): void {
    if (index <= this.registeredAt(node)) return;
    const naming = { node, incarnation, index };
    this.#registrations.set(node, naming);
    this.#store(registeredName(node), incarnation);
    this.#store(registeredAtName(node), index);
    this.#setPending([naming, ...this.#pending]);
  }

  /** Records that a snapshot up to `index` replaces the log. Earlier entries stay pending until the gap is closed. */
  reset(index: number): void {
    this.#setPending(this.#pending.filter((naming) => naming.index <= index));
    this.#gapTo = index;
    this.#store(GAP, index);
    if (index <= this.#through) this.closeGap();
  }

  /** Trusts the registrations as they are: a pending entry in the gap that is not registered by now was never committed. */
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
    for (const id of this.#registrations.keys()) if (id > lastId) ids.add(id);
    const namings = [...ids].flatMap((id) => this.#registrationOf(id) ?? []).filter(({ index }) => index > 0);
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
