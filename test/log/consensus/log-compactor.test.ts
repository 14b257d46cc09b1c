// What of the log may go: nothing behind the published snapshot, nothing that is not on disk, and what connected
// followers need stays within its limit.
import { describe, expect, test } from 'vitest';
import { LOG_DISK_BYTES_MIN } from '../../../src/base/limits.ts';
import type { CachedLog } from '../../../src/log/consensus/cached-log.ts';
import { LogCompactor } from '../../../src/log/consensus/log-compactor.ts';
import type { RaftNode } from '../../../src/log/raft/raft.ts';
import type { PeerStatus } from '../../../src/log/raft/types.ts';

const quiet = { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined };
const peer = (id: number, match: number, more: Partial<PeerStatus> = {}): PeerStatus => ({
  id,
  voter: true,
  match,
  next: match + 1,
  state: 'replicate',
  pendingSnapshot: 0,
  muted: false,
  recentActive: true,
  ...more,
});

/** A log of [1, 1000], each entry of one byte. */
function make(options: {
  peers?: PeerStatus[];
  connected?: number[];
  persisted?: number;
  keep?: number;
  keepMax?: number;
  diskMax?: number;
  room?: number;
  stuck?: number[];
}) {
  const cuts: number[] = [];
  const offers: number[] = [];
  const lines: string[] = [];
  const note = (fields: object, message: string): void => void lines.push(`${message} ${JSON.stringify(fields)}`);
  const state = {
    base: 0,
    last: 1000,
    loading: false,
    peers: options.peers ?? [],
    persisted: options.persisted ?? 1000,
    connected: options.connected ?? [2, 3],
  };
  const keeper = new LogCompactor({
    log: {
      get base() {
        return { index: state.base, term: 1, timeMs: 0 };
      },
      get firstIndex() {
        return state.base + 1;
      },
      get lastIndex() {
        return state.last;
      },
      term: (index: number) => (index < state.base || index > state.last ? undefined : 1),
      cut: (to: number) => {
        cuts.push(to);
        state.base = to;
      },
      cutKeeping: (bytes: number) => Math.max(state.base, state.last - bytes),
      behind: (index: number) => state.last - index,
    } as unknown as CachedLog,
    raft: {
      get loading() {
        return state.loading;
      },
      get commit() {
        return state.last;
      },
      get persistedIndex() {
        return state.persisted;
      },
      status: () => ({ peers: state.peers, persistedIndex: state.persisted }),
      offerSnapshot: ({ index }: { index: number }) => offers.push(index),
    } as unknown as RaftNode,
    logger: { ...quiet, warn: note, error: note },
    isConnected: (id) => state.connected.includes(id),
    keepBytes: options.keep ?? 100,
    keepBytesMax: options.keepMax ?? 400,
    memberName: (id) => `n${id}`,
    diskBytesMax: () => options.diskMax ?? 0,
    roomBytes: () => options.room ?? Infinity,
    stuckIndexes: () => options.stuck ?? [],
  });
  const published = (index: number, term = 1): void => keeper.published({ index, term, reference: new Uint8Array(1) });
  const check = (): void => {
    for (let i = 0; i < 20; i++) keeper.tick();
  };
  return { cuts, offers, state, lines, published, check, keeper };
}

describe('the log is cut', () => {
  test('[cut-behind-snapshot] not without a published snapshot, and never beyond the newest', () => {
    const { cuts, offers, published, check } = make({});
    check();
    expect(cuts).toEqual([]);
    published(500);
    published(400);
    check();
    expect(cuts).toEqual([500]);
    expect(offers).toEqual([500]);
    published(950);
    expect(cuts).toEqual([500, 900]);
  });

  test('[cut-behind-snapshot] not for a snapshot that was only loaded, which is offered until the log continues a published one', () => {
    const { cuts, offers, state, published, check, keeper } = make({});
    state.base = 300;
    keeper.loaded({ index: 500, term: 1, reference: new Uint8Array(1) });
    published(200);
    check();
    expect([cuts, offers]).toEqual([[], [500, 500]]);
    published(400);
    expect(offers.at(-1)).toBe(400);
  });

  test('[cut-behind-snapshot] not beyond what is on this disk', () => {
    const { cuts, state, published, check } = make({ persisted: 300 });
    published(500);
    expect(cuts).toEqual([300]);
    state.persisted = 1000;
    check();
    expect(cuts).toEqual([300, 500]);
  });

  test('not beyond what a connected follower needs, up to a limit', () => {
    const { cuts, state, published, check } = make({ peers: [peer(2, 700), peer(3, 990)] });
    published(950);
    expect(cuts).toEqual([700]);
    state.peers = [peer(2, 990), peer(3, 990)];
    check();
    expect(cuts).toEqual([700, 900]);
    const far = make({ peers: [peer(2, 10), peer(3, 990)] });
    far.published(950);
    expect(far.cuts).toEqual([600]);
  });

  test('[kept-within-limit] to within half of the limit on disk, where more than that was to be kept: else a full log would stay full', () => {
    const { cuts, published } = make({
      peers: [peer(2, 10)],
      keep: 900,
      keepMax: 900,
      diskMax: LOG_DISK_BYTES_MIN + 600,
    });
    published(950);
    expect(cuts).toEqual([700]);
    const least = make({ keep: 900, keepMax: 900, diskMax: LOG_DISK_BYTES_MIN });
    least.published(950);
    expect(least.cuts).toEqual([950]);
  });

  test('[no-cut-while-loading] not while this node has no data', () => {
    const { cuts, state, published, check } = make({});
    state.loading = true;
    published(500);
    check();
    expect(cuts).toEqual([]);
    state.loading = false;
    check();
    expect(cuts).toEqual([500]);
  });

  test('up to the newest snapshot, even if an older one is published after it', () => {
    const { cuts, offers, state, published, check } = make({ persisted: 300 });
    published(500);
    published(400);
    state.persisted = 1000;
    check();
    expect([cuts, offers]).toEqual([[300, 500], [500]]);
  });

  test.each([
    [5000, 700],
    [50, 800],
    [0, 950],
  ])('[kept-within-limit] so that followers get half of the space at most: room %i, up to entry %i', (room, to) => {
    const { state, published } = make({ peers: [peer(2, 700)], room });
    state.base = 700;
    published(950);
    expect(state.base).toBe(to);
  });

  test('[not-kept-for-full] beyond the last entry of each follower whose disk is full, but not beyond the snapshot', () => {
    const cutsFor = (stuck: number[]): number[] => {
      const { cuts, published } = make({ peers: [peer(2, 700), peer(3, 750)], stuck });
      published(950);
      return cuts;
    };
    expect([cutsFor([700, 750]), cutsFor([990])]).toEqual([[751], [950]]);
  });

  test('without regard to a follower that is not connected or not known', () => {
    const away = make({ peers: [peer(2, 10)], connected: [3] });
    away.published(950);
    expect(away.cuts).toEqual([900]);
    const following = make({ peers: [peer(2, 0, { state: 'unknown' })] });
    following.published(950);
    expect(following.cuts).toEqual([900]);
  });

  test('with what stands behind the snapshot that a follower restores kept for it', () => {
    const { cuts, published } = make({ peers: [peer(2, 10, { state: 'snapshot', pendingSnapshot: 750 })] });
    published(950);
    expect(cuts).toEqual([750]);
  });

  test('[cut-behind-snapshot] not behind a snapshot of another log', () => {
    const { cuts, offers, lines, published } = make({});
    published(500, 2);
    expect([cuts, offers]).toEqual([[], []]);
    expect(lines.join()).toMatch(/not belong to this log.*"index":500,"term":2,"own":1/);
    published(600);
    expect(cuts).toEqual([600]);
  });
});

test('a log that grows is told of each time that it has doubled, and anew once it was cut', () => {
  const { lines, state, published, check } = make({ keepMax: 400 });
  const reported = (): number => lines.splice(0).filter((line) => line.startsWith('the log is growing')).length;
  state.last = 800;
  check();
  expect(reported()).toBe(0);
  state.last = 801;
  check();
  check();
  expect(reported()).toBe(1);
  state.last = 7000;
  for (let i = 0; i < 5; i++) check();
  expect(reported()).toBe(3);
  state.persisted = 7000;
  published(6950);
  check();
  expect([state.base, reported()]).toEqual([6900, 0]);
  state.last = 8000;
  check();
  expect(reported()).toBe(1);
});

describe('[kept-for-starter] the log for a follower that starts from a snapshot', () => {
  const loading = (at: number): PeerStatus => peer(2, 10, { state: 'snapshot', pendingSnapshot: at });
  const grown = (state: { last: number; persisted: number }, last: number): void =>
    void Object.assign(state, { last, persisted: last });

  test('is kept while it loads and until it has caught up, however much that is, and then no longer', () => {
    const { state, published, check } = make({ peers: [loading(900), peer(3, 1000)] });
    published(900);
    grown(state, 3000);
    published(2900);
    check();
    expect(state.base).toBe(900);
    // It is there, and far behind: what it asks for next is there as well.
    state.peers = [peer(2, 900), peer(3, 3000)];
    check();
    expect(state.base).toBe(900);
    state.peers = [peer(2, 2000), peer(3, 3000)];
    check();
    expect(state.base).toBe(2000);
    // Near the end it is a follower like others: slow again, it is left behind.
    state.peers = [peer(2, 2800), peer(3, 3000)];
    check();
    expect(state.base).toBe(2800);
    grown(state, 4000);
    state.peers = [peer(2, 2800), peer(3, 4000)];
    published(3900);
    expect(state.base).toBe(3600);
  });

  test('is kept up to a bound: eight times as much as for others, or half of the limit on disk', () => {
    for (const [diskMax, kept] of [
      [0, 3200],
      [LOG_DISK_BYTES_MIN + 10_000, 5000],
      [LOG_DISK_BYTES_MIN + 200, 100],
    ] as const) {
      const { state, published } = make({ peers: [loading(900), peer(3, 1000)], diskMax });
      published(900);
      grown(state, 9000);
      published(8900);
      expect(state.base).toBe(9000 - kept);
    }
  });

  test('is no longer kept for one that has lost its connection and comes back', () => {
    const { state, published, check } = make({ peers: [loading(900), peer(3, 1000)] });
    published(900);
    state.connected = [3];
    check();
    Object.assign(state, { connected: [2, 3], peers: [peer(2, 900), peer(3, 3000)] });
    grown(state, 3000);
    published(2900);
    expect(state.base).toBe(2600);
  });

  test('is not kept for one that could not use it, or is gone', () => {
    const failed = make({ peers: [loading(900)] });
    failed.published(900);
    failed.state.peers = [loading(0)];
    grown(failed.state, 3000);
    failed.published(2900);
    expect(failed.state.base).toBe(2600);
    const gone = make({ peers: [loading(900)] });
    gone.published(900);
    gone.state.connected = [3];
    grown(gone.state, 3000);
    gone.published(2900);
    expect(gone.state.base).toBe(2900);
  });
});

test('the compactor reports what the log waits for', () => {
  const { state, published, keeper } = make({ peers: [peer(2, 700), peer(3, 990)] });
  expect(keeper.held()).toEqual({ heldBy: 0, heldAt: 0, heldEntries: 1000, heldBytes: 1000 });
  published(950);
  expect(keeper.held()).toEqual({ heldBy: 2, heldAt: 700, heldEntries: 300, heldBytes: 300 });
  state.peers = [peer(2, 990), peer(3, 990)];
  expect(keeper.held()).toEqual({ heldBy: 0, heldAt: 950, heldEntries: 50, heldBytes: 50 });
});
