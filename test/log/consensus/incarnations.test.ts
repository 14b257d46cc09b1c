// Who is known with which data directory, and how a node hears of it that never sees the membership entry: it lies in
// what a snapshot stands for.
import { describe, expect, test } from 'vitest';
import { EntryKind, sealEntry } from '../../../src/base/entry.ts';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import type { PeerIdentity } from '../../../src/base/interfaces/transport.ts';
import { MACHINE_VERSION, MACHINE_VERSION_FLOOR } from '../../../src/base/machine-version.ts';
import { entryOf } from '../../../src/log/consensus/cached-log.ts';
import { Departures } from '../../../src/log/consensus/departures.ts';
import { encodeIncarnationChange, Incarnations, type MemberLookup } from '../../../src/log/consensus/incarnations.ts';
import { type PeerAdmissionOptions } from '../../../src/log/consensus/peer-admission.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';
import type { Entry } from '../../../src/log/raft/types.ts';

const OLD = '0a'.repeat(16);
const NEW = '0b'.repeat(16);
const OWN = '01'.repeat(16);
const MEMBERS = [1, 2, 3].map((id) => ({ id, name: `n${id}`, host: 'h', peerPort: id, clientPort: id }));
const BOOK: MemberLookup = {
  all: MEMBERS,
  find: (id) => MEMBERS[id - 1],
  isRemoved: (id) => id === 4,
  newest: { index: 9, configuration: initialConfiguration(MEMBERS) },
};

const identity = (nodeId: number, incarnation: string): PeerIdentity => ({
  nodeId,
  incarnation,
  rejoining: false,
  machineVersion: MACHINE_VERSION,
});

function entry(node: number, incarnation: string, index: number): Entry {
  const bytes = encodeIncarnationChange({ op: 'replace', node, incarnation });
  sealEntry(bytes, 1, index, 0);
  return entryOf(bytes);
}

class Disk {
  readonly values = new Map<string, Uint8Array>();

  /** The log is compacted beyond all entries of these tests. */
  store(): PeerAdmissionOptions['store'] {
    const meta = (name: string) => this.values.get(name);
    return {
      meta,
      hardState: { term: 1, vote: 0, commit: 99 },
      firstIndex: 100,
      lastIndex: 99,
    } as PeerAdmissionOptions['store'];
  }

  membership(incarnation = OWN): Incarnations {
    const remember = (name: string, value: Uint8Array): void => void this.values.set(name, value);
    return new Incarnations({ id: 1, incarnation, addresses: BOOK, store: this.store(), remember });
  }
}

const admits = (known: Incarnations, incarnation: string): boolean =>
  known.refusal(identity(2, incarnation), 1) === undefined;

describe('a peer’s report of committed entries', () => {
  function replacedUnseen(): { disk: Disk; membership: Incarnations } {
    const disk = new Disk();
    const membership = disk.membership();
    membership.appended([entry(2, OLD, 7)]);
    membership.committed(7);
    expect(admits(membership, NEW)).toBe(false);
    membership.attested({ node: 2, incarnation: NEW, index: 30 });
    return { disk, membership };
  }

  test('lets the new data directory in, and the old one no more, also after a restart', () => {
    const { disk, membership } = replacedUnseen();
    for (const node of [membership, disk.membership()]) {
      expect([admits(node, NEW), node.counts(2, NEW)]).toEqual([true, true]);
      expect(admits(node, OLD)).toBe(false);
      expect(node.logged(2)).toBe(NEW);
      expect(node.report().namings).toEqual([{ node: 2, incarnation: NEW, index: 30 }]);
    }
  });

  test('changes nothing where what is known is newer', () => {
    const { membership } = replacedUnseen();
    membership.attested({ node: 2, incarnation: OLD, index: 7 });
    expect(admits(membership, OLD)).toBe(false);
  });

  test('does not take back what a newer entry in the log says, committed or not', () => {
    const { membership } = replacedUnseen();
    membership.appended([entry(2, OWN, 40)]);
    membership.attested({ node: 2, incarnation: OLD, index: 35 });
    expect(membership.logged(2)).toBe(OWN);
    expect(admits(membership, OWN)).toBe(true);
  });
});

test('a removed member is refused as removed; one that is not known yet is let in', () => {
  const membership = new Disk().membership();
  expect(membership.refusal(identity(4, NEW), 1)?.code).toBe('removed');
  expect(membership.refusal(identity(5, NEW), 1)).toBeUndefined();
  expect([membership.meet(identity(5, NEW)), membership.counts(5, NEW)]).toEqual([true, true]);
});

test('a peer below the floor is refused even while the log is as old, and is told both ways to upgrade', () => {
  const refusalOf = (machineVersion: number) =>
    new Disk().membership().refusal({ ...identity(2, NEW), machineVersion }, 12);
  expect(refusalOf(MACHINE_VERSION_FLOOR)).toBeUndefined();
  expect(refusalOf(MACHINE_VERSION_FLOOR - 1)?.code).toBe('old-release');
  expect(refusalOf(12)?.text).toMatch(/^node n2 runs machine version 12, .* upgrade all nodes to .* or stop them all/);
});

describe('a witness', () => {
  const WITNESS = incarnationFrom(OLD, false);

  test('counts as having data from the moment that an entry may give it some', () => {
    const known = new Disk().membership();
    expect(known.isWitness(2)).toBe(false);
    known.meet(identity(2, WITNESS));
    expect(known.isWitness(2)).toBe(true);
    known.appended([entry(2, NEW, 5)]);
    expect(known.isWitness(2)).toBe(false);
  });

  test('loses no knowledge of applied records with its disk', () => {
    const departures = new Departures({ meta: () => undefined, lastIndex: 0 }, BOOK.newest.configuration);
    const replace = (index: number, wasLogOnly: boolean): boolean => {
      const bytes = encodeIncarnationChange({ op: 'replace', node: 2, incarnation: WITNESS, wasLogOnly });
      departures.appended({ index, term: 1, kind: EntryKind.membership, bytes });
      return departures.since(1);
    };
    expect([replace(5, true), replace(6, false)]).toEqual([false, true]);
  });
});
