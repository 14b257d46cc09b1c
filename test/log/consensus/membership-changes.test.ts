// What an operator may ask of the members, when a learner is promoted, and what is answered when the leader changes:
// the driver over a leader that is played here.
import { describe, expect, test } from 'vitest';
import {
  decodeConfiguration,
  encodeConfiguration,
  type Configuration,
  type ConfigurationAt,
} from '../../../src/base/configuration.ts';
import { EntryKind } from '../../../src/base/entry.ts';
import { isReply } from '../../../src/base/refusals/frozen-replies.ts';
import { MembershipChanges } from '../../../src/log/consensus/membership-changes.ts';
import { entering, initialConfiguration } from '../../../src/log/raft/membership.ts';
import type { RaftNode } from '../../../src/log/raft/raft.ts';
import type { ConfigurationChange, PeerStatus } from '../../../src/log/raft/types.ts';

const address = (id: number) => ({ id, name: `n${id}`, host: `h${id}`, peerPort: 16_379, clientPort: 6379 });
const silent = (): void => undefined;
const ELECTION_MS = 1000;
const LEAVE_MS = 5000;

class Leader {
  role: 'leader' | 'follower' = 'leader';
  term = 3;
  lastIndex = 100;
  index = 0;
  commit = 100;
  configuration: Configuration = initialConfiguration([1, 2, 3].map(address));
  committedConfiguration: ConfigurationAt = { index: 0, configuration: this.configuration };
  readonly matches = new Map<number, number>();
  readonly away = new Set<number>();
  readonly witness = new Set<number>();
  readonly proposed: ConfigurationChange[] = [];
  readonly answers: (readonly [number, string | undefined])[] = [];
  nowMs = 0;
  isLogged = true;
  readonly changes: MembershipChanges;

  constructor(unreachable?: string) {
    this.changes = new MembershipChanges({
      id: 1,
      raft: this as unknown as RaftNode,
      clock: { monotonicMs: () => this.nowMs } as never,
      logger: { debug: silent, info: silent, warn: silent, error: silent },
      electionMs: ELECTION_MS,
      leaveMs: LEAVE_MS,
      surplusChanged: silent,
      unreachable,
      isConnected: (node) => !this.away.has(node),
      isLogged: () => this.isLogged,
      done: (request, error) => void this.answers.push([request, error]),
    });
  }

  get configurationSettled(): boolean {
    return this.index <= this.commit && this.configuration.outgoing.length === 0;
  }

  hasData(id: number): boolean {
    return !this.witness.has(id);
  }

  isReady(): boolean {
    return true;
  }

  entryTerm(): number {
    return this.term;
  }

  status(): { peers: PeerStatus[] } {
    const { members, voters } = this.configuration;
    return {
      peers: members
        .filter(({ id }) => id !== 1)
        .map(({ id }) => ({
          id,
          voter: voters.includes(id),
          match: this.matches.get(id) ?? 0,
          next: 1,
          state: 'replicate',
          pendingSnapshot: 0,
          muted: false,
          recentActive: true,
        })),
    };
  }

  proposeChange(change: ConfigurationChange): { ok: boolean; term?: number; index?: number; reason?: string } {
    if (!this.configurationSettled) return { ok: false, reason: 'change-under-way' };
    this.proposed.push(change);
    this.configuration = entering(this.configuration, change);
    this.index = ++this.lastIndex;
    return { ok: true, term: this.term, index: this.index };
  }

  /** The change is committed, and where it was joint, its end too. */
  commits(): void {
    this.configuration = { ...this.configuration, outgoing: [] };
    this.commit = this.lastIndex;
    this.committedConfiguration = { index: this.index, configuration: this.configuration };
    this.changes.settle();
  }

  add(id: number): string | undefined {
    const before = this.answers.length;
    this.changes.request(id, { kind: 'add', name: `n${id}`, host: `h${id}`, peerPort: 16_379, clientPort: 6379 });
    return this.answers[before]?.[1];
  }

  remove(name: string, isForced = false): string | undefined {
    const before = this.answers.length;
    this.changes.request(7, { kind: 'remove', name, isForced });
    return this.answers[before]?.[1];
  }

  tick(ms: number): void {
    this.nowMs += ms;
    this.changes.tick();
  }
}

describe('a member comes', () => {
  test('first as a learner, under an id that was never given; answered when it is committed', () => {
    const leader = new Leader();
    leader.configuration = { ...leader.configuration, lastId: 8 };
    expect(leader.add(4)).toBeUndefined();
    expect(leader.proposed).toEqual([{ voters: [1, 2, 3], learners: [9], added: { ...address(4), id: 9 } }]);
    leader.changes.settle();
    expect(leader.answers).toEqual([]);
    leader.commits();
    expect(leader.answers).toEqual([[4, undefined]]);
  });

  test('not twice, not at another’s address, not beside one that learns, not where nobody can reach this node', () => {
    const leader = new Leader();
    expect(leader.add(3)).toMatch(/n3 is a member already/);
    leader.changes.request(1, { kind: 'add', name: 'n4', host: 'h2', peerPort: 16_379, clientPort: 1 });
    expect(leader.answers.at(-1)?.[1]).toMatch(/is the address of n2/);
    leader.add(4);
    expect(leader.add(5)).toMatch(/n4 is still a learner/);
    expect(new Leader('the port is closed').add(4)).toBe('the port is closed');
  });

  test('[learner-caught-up] and votes once it has received, within an election timeout, all that was there at its beginning', () => {
    const leader = new Leader();
    leader.add(4);
    leader.commits();
    leader.tick(10);
    leader.tick(ELECTION_MS + 1); // the round was too long
    leader.matches.set(4, leader.lastIndex);
    leader.tick(10);
    expect(leader.proposed).toHaveLength(1);
    leader.lastIndex += 50; // the next round is over with what was there when it began
    leader.tick(10);
    expect(leader.proposed.at(-1)).toEqual({ voters: [1, 2, 3, 4], learners: [] });
  });

  test.each<[string, (leader: Leader) => void]>([
    ['it is away', (leader) => leader.away.add(4)],
    ['the log does not name its directory', (leader) => void (leader.isLogged = false)],
    ['this node does not lead', (leader) => void (leader.role = 'follower')],
    ['it lags', (leader) => leader.matches.set(4, 50)],
  ])('and does not vote while %s', (_what, happens) => {
    const leader = new Leader();
    leader.add(4);
    leader.commits();
    leader.matches.set(4, leader.lastIndex);
    happens(leader);
    for (let i = 0; i < 50; i++) leader.tick(10);
    expect(leader.proposed).toHaveLength(1);
  });
});

test('a member has another address: the same one, who votes as before', () => {
  const leader = new Leader();
  const move = (id: number, name: string, host: string): void =>
    leader.changes.request(id, { kind: 'move', name, host, peerPort: 16_379, clientPort: 6379 });
  move(1, 'n9', 'h9');
  move(2, 'n2', 'h3');
  expect(leader.answers).toEqual([
    [1, "no member is named 'n9'; the members are n1, n2, n3"],
    [2, 'h3:16379 is the address of n3'],
  ]);
  move(3, 'n2', 'elsewhere');
  expect(leader.configuration).toEqual({
    lastId: 3,
    voters: [1, 2, 3],
    outgoing: [],
    learners: [],
    members: [address(1), { ...address(2), host: 'elsewhere', moved: true }, address(3)],
  });
  leader.commits();
  expect(leader.answers.at(-1)).toEqual([3, undefined]);
  expect(decodeConfiguration(EntryKind.membership, encodeConfiguration(leader.configuration))).toEqual(
    leader.configuration,
  );
});

describe('a member goes', () => {
  test('this leader too; answered when the last entry is committed, whoever leads then', () => {
    const leader = new Leader();
    expect(leader.remove('n1')).toBeUndefined();
    leader.changes.settle();
    expect(leader.answers).toEqual([]);
    leader.role = 'follower';
    leader.commits();
    expect(leader.answers).toEqual([[7, undefined]]);
  });

  test('[change-keeps-majority] not one that is none, not the last that votes, not where no majority would be left', () => {
    const leader = new Leader();
    expect(leader.remove('n9')).toMatch(/no member is named 'n9'; the members are n1, n2, n3/);
    leader.away.add(3);
    expect(leader.remove('n2')).toMatch(
      /without n2 there would be no majority: of the other members only n1 can be reached/,
    );
    expect(leader.remove('n3')).toBeUndefined();
    leader.commits();
    leader.remove('n2');
    leader.commits();
    expect(leader.remove('n1')).toMatch(/n1 is the only member that votes/);
  });

  test('not while its replacement learns and the rest could bear one failure less, unless forced', () => {
    const leader = new Leader();
    leader.add(4);
    leader.commits();
    expect(leader.remove('n3')).toMatch(
      /^n4 is still a learner: without n3 the cluster would tolerate one failure less until it votes/,
    );
    // The learner itself, and who cannot be reached anyway.
    leader.away.add(3);
    expect(leader.remove('n3')).toBeUndefined();
    const other = new Leader();
    other.add(4);
    other.commits();
    expect(other.remove('n4')).toBeUndefined();
    const forced = new Leader();
    forced.add(4);
    forced.commits();
    forced.changes.request(7, { kind: 'remove', name: 'n3', isForced: true });
    expect(forced.proposed.at(-1)).toEqual({ voters: [1, 2], learners: [4], size: 4 });
  });

  test('only one at a time', () => {
    const leader = new Leader();
    leader.remove('n3');
    expect(leader.remove('n2')).toMatch(/another membership change or leadership transfer is in progress/);
  });

  test('perhaps, where the leader changes meanwhile', () => {
    const leader = new Leader();
    leader.remove('n3');
    leader.role = 'follower';
    leader.changes.settle();
    expect(leader.answers).toEqual([[7, expect.stringMatching(/its outcome is unknown/)]]);
  });
});

describe('beside a witness', () => {
  function leaderOf(count: number, witnesses: readonly number[]): Leader {
    const leader = new Leader();
    leader.configuration = initialConfiguration(Array.from({ length: count }, (_, i) => address(i + 1)));
    for (const id of witnesses) leader.witness.add(id);
    return leader;
  }

  test('a single member with data is left only by force', () => {
    const leader = leaderOf(3, [3]);
    expect(leader.remove('n2')).toMatch(/only n1 would have the data/);
    expect(leader.remove('n2', true)).toBeUndefined();
    expect(leaderOf(3, [3]).remove('n3')).toBeUndefined();
    expect(leaderOf(4, [3]).remove('n2')).toBeUndefined();
    expect(leaderOf(2, []).remove('n2')).toBeUndefined();
  });

  test('[change-keeps-majority] the last one that can be reached stays, even against force', () => {
    expect(leaderOf(2, [2]).remove('n1', true)).toMatch(/no member with data could be reached/);
    const leader = leaderOf(4, [3, 4]);
    leader.away.add(2);
    expect(leader.remove('n1', true)).toMatch(/no member with data could be reached/);
  });
});

test('a size out of range is refused in the words at which holdfast resize gives up', () => {
  const leader = new Leader();
  leader.changes.request(1, { kind: 'resize', size: 10 });
  expect(leader.answers).toEqual([[1, 'the size must be from 1 to 9']]);
  expect(isReply(leader.answers[0]![1], ['wrong-size'])).toBe(true);
});

describe('a member beyond the size', () => {
  function shrinking(): Leader {
    const leader = new Leader();
    leader.changes.request(1, { kind: 'resize', size: 2 });
    leader.commits();
    leader.tick(0);
    return leader;
  }

  test('is removed only after its clients have had time to leave', () => {
    const leader = shrinking();
    leader.tick(LEAVE_MS - 1);
    expect(leader.configuration.voters).toEqual([1, 2, 3]);
    leader.tick(1);
    expect(leader.configuration.voters).toEqual([1, 2]);
  });

  test('is removed at once if it is down', () => {
    const leader = shrinking();
    leader.away.add(3);
    leader.tick(1);
    expect(leader.configuration.voters).toEqual([1, 2]);
  });
});

test('no member gets an id that does not fit into the 16 bits of a record', () => {
  const add = (lastId: number): Leader => {
    const leader = new Leader();
    leader.configuration = { ...leader.configuration, lastId };
    leader.changes.request(1, { ...address(4), kind: 'add' });
    return leader;
  };
  expect(add(65_534).proposed.map(({ learners }) => learners)).toEqual([[65_535]]);
  const full = add(65_535);
  expect(full.proposed).toEqual([]);
  expect(full.answers).toEqual([[1, expect.stringContaining('has used all 65535 ids')]]);
});
