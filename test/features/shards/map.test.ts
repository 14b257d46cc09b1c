// What a node believes of other shards: which reports it takes, whom it asks, and the map that follows.
import { expect, test } from 'vitest';
import type { Endpoint } from '../../../src/base/endpoint.ts';
import { begun } from '../../../src/base/job.ts';
import { parseSlotRanges, slotRangesText } from '../../../src/base/slot-ranges.ts';
import { idOf, parseReports, type ShardReport } from '../../../src/features/shards/server/report.ts';
import { ShardLink } from '../../../src/features/shards/server/shard-link.ts';
import { SlotMap } from '../../../src/features/shards/server/slot-map.ts';
import { seenAt } from '../../../src/server/cluster-report.ts';
import type { Connection } from '../../../src/server/links/connection.ts';
import { ManualJobs } from '../../lib/manual-jobs.ts';

const FIRST: ShardReport = {
  ...{ name: 'b', clusterId: 'c1', reporter: 1, leader: 1, term: 5, index: 100, items: '', keys: 0, usedBytes: 0 },
  slots: [[0, 99]],
  members: [1, 2, 3].map((id) => ({
    ...{ id, name: `n${id}`, host: '127.0.0.1', role: 'voter', health: 'online', matchIndex: 0, silentMs: 0 },
    ...{ plainPort: id, tlsPort: 0, peerPort: 10 + id },
  })),
};

function answering(): Connection {
  const nothing = (): void => undefined;
  return {
    ...{ address: '', localHost: '', closed: false, limitSilence: nothing, close: nothing },
    ask: (_, done) => done({ kind: 'simple', text: 'OK' }),
  };
}

const jobs = new ManualJobs();

/** Returns a link whose members all answer; the one at `strangerPort` belongs to another shard. */
const linkOf = (strangerPort = 0): ShardLink =>
  new ShardLink(FIRST, {
    server: jobs,
    isTls: false,
    monotonicMs: () => 0,
    open: (at) =>
      begun((done) =>
        done({ connection: answering(), at, id: idOf(FIRST), shard: at.port === strangerPort ? 'z' : 'b' }),
      ),
  });

test.each<[string, Partial<ShardReport>, isDirect: boolean, isTaken: boolean]>([
  ["the leader's", {}, true, true],
  ["a deposed leader's", { reporter: 2, leader: 2, term: 4, index: 200 }, true, false],
  ["a follower's that is behind", { reporter: 2, index: 99 }, true, false],
  ["a follower's that is ahead", { reporter: 2, index: 101 }, true, true],
  ["the leader's, told by a third shard", {}, false, false],
  ['a later one, told by a third shard', { term: 6 }, false, true],
])('a report: %s', (_, changes, isDirect, isTaken) => {
  const link = linkOf();
  link.take({ ...FIRST, ...changes, keys: 7 }, isDirect);
  expect(link.report.keys).toBe(isTaken ? 7 : 0);
});

test('a new leader that has applied less does not turn the slots back', () => {
  const link = linkOf();
  link.take({ ...FIRST, reporter: 2, leader: 2, term: 6, index: 90, slots: [[0, 199]] }, true);
  expect(link.report).toMatchObject({ leader: 2, slots: [[0, 99]] });
});

test('members that do not lead are passed over in turn, and a stranger at an old address is never asked', () => {
  const link = linkOf(2);
  const askedPort = (): number => (jobs.start(link.ask(['PING']))() as { at: Endpoint }).at.port;
  const ports: number[] = [];
  for (let i = 0; i < 3; i++) {
    ports.push(askedPort());
    link.lose();
  }
  expect(ports).toEqual([1, 3, 1]);
  link.take({ ...FIRST, reporter: 3, leader: 3, term: 6 }, true);
  expect(askedPort()).toBe(3);
});

test('the map has no gap while slots are in no report, and the later claim wins', () => {
  const map = new SlotMap();
  const update = (a: string, b: string): string[] => {
    map.update([a, b].map((text, i) => ({ name: 'ab'[i]!, slots: parseSlotRanges(text)! })));
    return ['a', 'b'].map((name) => slotRangesText(map.slotsOf(name)));
  };
  expect(update('0-9', '10-19')).toEqual(['0-9', '10-19']);
  expect(update('0-4', '10-19')).toEqual(['0-9', '10-19']);
  expect(update('0-4', '3 5-19')).toEqual(['0-2 4', '3 5-19']);
  expect(map.ownerOf(20)).toBeUndefined();
});

test('loopback addresses become those at which the shard was reached', () => {
  expect(seenAt(FIRST, '10.0.0.7').members.map(({ host }) => host)).toEqual(Array(3).fill('10.0.0.7'));
});

test('a malformed list of reports is refused', () => {
  expect(parseReports(JSON.stringify([{ ...FIRST, unknown: 1 }]), 'x')).toHaveLength(1);
  const wrong = [{ name: 'a b' }, { members: [] }, { members: [null] }, { slots: [[5, 16_384]] }, { term: -1 }];
  for (const json of ['', '{}', '[null]', ...wrong.map((fields) => JSON.stringify([{ ...FIRST, ...fields }]))])
    expect(() => parseReports(json, 'x'), json).toThrow('x has no valid list of shards');
});
