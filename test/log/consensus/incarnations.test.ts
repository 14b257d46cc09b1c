// Who is known with which data directory, and how a node hears of it that never sees the membership entry: it lies in
// what a snapshot stands for.
import { describe, expect, test } from 'vitest';
import { EntryKind, sealEntry } from '../../../src/base/entry.ts';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import type { PeerIdentity } from '../../../src/base/interfaces/transport.ts';
import { Departures } from '../../../src/log/consensus/departures.ts';
import {
  encodeIncarnationChange,
  Incarnations,
  saysRemoved,
  type MemberLookup,
} from '../../../src/log/consensus/incarnations.ts';
import {
  PeerAdmission,
  type PeerAdmissionHost,
  type PeerAdmissionOptions,
} from '../../../src/log/consensus/peer-admission.ts';
import { decodePeerMessage } from '../../../src/log/consensus/peer-message.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';

const OLD = '0a'.repeat(16);
const NEW = '0b'.repeat(16);
const OWN = '01'.repeat(16);
const MEMBERS = [1, 2, 3].map((id) => ({ id, name: `n${id}`, host: 'h', peerPort: id, clientPort: id }));
const BOOK: MemberLookup = {
  all: MEMBERS,
  find: (id) => MEMBERS[id - 1],
  standing: (id) => (id === 4 ? 'removed' : id > 4 ? 'unknown' : 'member'),
  newest: { index: 9, configuration: initialConfiguration(MEMBERS) },
};
const silent = (): void => undefined;

const identity = (nodeId: number, incarnation: string): PeerIdentity => ({
  nodeId,
  incarnation,
  rejoining: false,
  machineVersion: 1,
});

function entry(node: number, incarnation: string, index: number): Uint8Array {
  const bytes = encodeIncarnationChange({ op: 'replace', node, incarnation });
  sealEntry(bytes, 1, index, 0);
  return bytes;
}

class Disk {
  readonly values = new Map<string, Uint8Array>();

  store(): PeerAdmissionOptions['store'] {
    return { meta: (name: string) => this.values.get(name) } as PeerAdmissionOptions['store'];
  }

  keep(meta: Iterable<readonly [string, Uint8Array]> | undefined): void {
    for (const [name, value] of meta ?? []) this.values.set(name, value);
  }

  membership(): Incarnations {
    return new Incarnations({ id: 1, incarnation: OWN }, BOOK, this.store());
  }
}

describe('a peer’s report of committed entries', () => {
  function replacedUnseen(): { disk: Disk; membership: Incarnations } {
    const disk = new Disk();
    const membership = disk.membership();
    disk.keep(membership.appended(entry(2, OLD, 7)));
    disk.keep(membership.committed(entry(2, OLD, 7))?.meta);
    expect(membership.admit(identity(2, NEW), 1).admit).toBe(false);
    disk.keep(membership.attested(2, NEW, 30));
    return { disk, membership };
  }

  test('lets the new data directory in, and the old one no more, also after a restart', () => {
    const { disk, membership } = replacedUnseen();
    for (const node of [membership, disk.membership()]) {
      expect(node.admit(identity(2, NEW), 1)).toEqual({ admit: true, muted: false });
      expect(node.admit(identity(2, OLD), 1).admit).toBe(false);
      expect(node.logged(2)).toBe(NEW);
      expect(node.known()).toEqual([{ node: 2, incarnation: NEW, index: 30 }]);
    }
  });

  test('changes nothing where what is known is newer', () => {
    const { membership } = replacedUnseen();
    expect(membership.attested(2, OLD, 7)).toBeUndefined();
    expect(membership.admit(identity(2, OLD), 1).admit).toBe(false);
  });

  test('does not take back what a newer entry in the log says, committed or not', () => {
    const { membership } = replacedUnseen();
    membership.appended(entry(2, OWN, 40));
    membership.attested(2, OLD, 35);
    expect(membership.logged(2)).toBe(OWN);
    expect(membership.admit(identity(2, OWN), 1).admit).toBe(true);
  });
});

test('a removed member is refused in words that it knows; one that is not known yet is let in', () => {
  const membership = new Disk().membership();
  const removed = membership.admit(identity(4, NEW), 1);
  expect(removed).toMatchObject({ admit: false });
  expect('reason' in removed && saysRemoved(removed.reason)).toBe(true);
  expect(membership.admit(identity(5, NEW), 1)).toEqual({ admit: true, muted: false });
});

test('a peer that connects is told what committed entries say of the members', () => {
  const sent: { to: number; head: Uint8Array }[] = [];
  const host = {
    raft: { status: () => ({ role: 'follower' }), commit: 50, setReady: silent },
    memberNews: { addresses: BOOK, members: [], meet: silent },
    persist: silent,
    remember: silent,
  } as unknown as PeerAdmissionHost;
  const options = {
    id: 1,
    incarnation: OWN,
    rejoining: false,
    store: new Disk().store(),
    transport: { send: (to: number, head: Uint8Array) => void sent.push({ to, head }) },
    link: { send: silent },
    clock: { monotonicMs: () => 0 },
    logger: { debug: silent, info: silent, warn: silent, error: silent },
    onRejoined: silent,
  } as unknown as PeerAdmissionOptions;
  const members = new PeerAdmission(options, host);
  members.attested(2, NEW, 30);
  members.connected(identity(3, OLD));
  expect(sent.map(({ to, head }) => ({ to, message: decodePeerMessage(1, to, head, []) }))).toEqual([
    { to: 3, message: { kind: 'member', node: 2, incarnation: NEW, index: 30 } },
  ]);
});

describe('a witness', () => {
  const WITNESS = incarnationFrom(OLD, false);

  test('refuses builds that would take it for a member with data', () => {
    const own = new Incarnations({ id: 1, incarnation: WITNESS }, BOOK, new Disk().store());
    expect(own.admit({ ...identity(2, NEW), machineVersion: 5 }, 1)).toEqual({
      admit: false,
      reason: expect.stringMatching(/needs machine version 6 on all members, and node n2 runs 5/) as string,
    });
    expect(own.admit({ ...identity(2, NEW), machineVersion: 6 }, 1).admit).toBe(true);
  });

  test('counts as having data from the moment that an entry may give it some', () => {
    const known = new Disk().membership();
    expect(known.isWitness(2)).toBe(false);
    known.pinned(2, WITNESS);
    expect(known.isWitness(2)).toBe(true);
    known.appended(entry(2, NEW, 5));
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
