// The entry at which the group last lost a member's knowledge. No earlier record is refused without an operator.
import { describe, expect, test } from 'vitest';
import { Departures, removesMember } from '../../../src/log/consensus/departures.ts';
import { encodeIncarnationChange } from '../../../src/log/consensus/incarnations.ts';
import type { Entry } from '../../../src/log/raft/types.ts';
import { entry, type Follower } from './one-consensus.ts';
import { configurationOf, following, members, NEW, replacing, sealed } from './situations.ts';

const LAST_INDEX = 20;

/** Departures of a node whose first configuration has these of the members 1 to 3. */
class Node {
  readonly #meta = new Map<string, Uint8Array>();
  #departures: Departures;

  constructor(ids = [1, 2, 3], lastIndex = LAST_INDEX) {
    this.#departures = this.#start(ids, lastIndex);
  }

  #start(ids: readonly number[], lastIndex: number): Departures {
    return new Departures({ meta: (name) => this.#meta.get(name), lastIndex }, configurationOf(ids, 3));
  }

  restart(): this {
    this.#departures = this.#start([1, 2, 3], LAST_INDEX);
    return this;
  }

  append(...entries: Entry[]): this {
    for (const entry of entries)
      for (const [name, value] of this.#departures.appended(entry)) this.#meta.set(name, value);
    return this;
  }

  /** First index since which no member has been lost. */
  get index(): number {
    let index = 0;
    while (index <= LAST_INDEX && this.#departures.since(index)) index++;
    return index;
  }
}

describe('[departure-remembered] the last departure', () => {
  const removal = members(5, [1, 2], 3);

  test.each<[string, number, Entry[]]>([
    ['a removal', 5, [removal]],
    ['a replaced directory', 5, [replacing(3, NEW, 5)]],
    ['a new member', 0, [members(5, [1, 2, 3, 4], 4)]],
    ["a member's first directory", 0, [sealed(encodeIncarnationChange({ op: 'pin', node: 3, incarnation: NEW }), 5)]],
    ['a removal, and then a new member', 5, [removal, members(7, [1, 2, 4], 4)]],
    ['a removal, a new member, and another removal', 9, [removal, members(7, [1, 2, 4], 4), members(9, [1, 4], 4)]],
    ['a removal that another leader has overwritten', 5, [removal, members(4, [1, 2, 3, 4], 4, 2)]],
    ['a removal that is overwritten by an earlier replacement', 5, [removal, replacing(3, NEW, 4)]],
  ])('after %s is at entry %i, also after restarts', (_what, index, entries) => {
    expect(new Node().append(...entries).index).toBe(index);
    expect(entries.reduce((node, entry) => node.append(entry).restart(), new Node()).index).toBe(index);
  });

  test('is found in the log by a new member, whose first configuration lacks the removed one already', () => {
    expect(new Node([1, 3], 0).append(members(5, [1], 2)).index).toBe(5);
  });

  test('is taken to be at the end of the log if a member has left, and nothing says when', () => {
    expect([new Node([1, 2]).index, new Node().index]).toEqual([LAST_INDEX, 0]);
  });
});

describe('[departure-remembered] a removal that the log loses', () => {
  /** Returns true if the node would know after a restart that a member has left since this entry. */
  const knowsOfDepartureSince = (node: Follower, index: number): boolean =>
    new Departures(node.store, node.consensus.raft.configuration).since(index);

  test.each<[string, (node: Follower) => void]>([
    ["a new leader's entries", (node) => node.append(2, 2, 1, 1, [entry(2, 2, 'b'), entry(3, 2, 'c')], 3)],
    [
      'a snapshot',
      (node) => node.fromEngine({ type: 'restored', base: { index: 3, term: 2, timeMs: 0 }, configuration: undefined }),
    ],
  ])('to %s does not hide a later removal', (_what, lose) => {
    const node = following([members(2, [1, 2], 3)]);
    lose(node);
    expect([knowsOfDepartureSince(node, 1), knowsOfDepartureSince(node, 2)]).toEqual([true, false]);
    // n3 is a member again, and may answer a client of entry 4 before it leaves.
    node.append(2, 2, 3, 2, [entry(4, 2, 'd'), members(5, [1, 2], 3, 2)], 5);
    expect(knowsOfDepartureSince(node, 4)).toBe(true);
  });

  test('is told from one that stays: a new member after that one is no departure', () => {
    const node = following([members(2, [1, 2], 3)]);
    node.append(2, 1, 2, 1, [], 2);
    node.append(2, 1, 2, 1, [members(3, [1, 2, 4], 4)], 2);
    expect([node.store.lastIndex, knowsOfDepartureSince(node, 2)]).toEqual([3, false]);
  });
});

test('an entry removes a member only if the member had its id by then, and is missing', () => {
  expect([1, 2, 3].map((id) => removesMember(members(5, [1], 2), id))).toEqual([false, true, false]);
  expect(removesMember(replacing(2, NEW, 5), 2)).toBe(false);
});
