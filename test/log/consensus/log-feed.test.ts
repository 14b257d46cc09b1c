// The serving side of the log feed on manual time, with observers that are played: who gets what, when, and how much of
// the thread it takes.
import { describe, expect, test } from 'vitest';
import { entryIndex } from '../../../src/base/entry.ts';
import type { ConsensusMessage } from '../../../src/base/interfaces/link.ts';
import { MiB } from '../../../src/base/limits.ts';
import type { FeedAnswer, ObserverEvents, ObserverTransport } from '../../../src/base/interfaces/observers.ts';
import { Prng } from '../../../src/base/prng.ts';
import { NO_DATA } from '../../../src/base/refusals/handshake.ts';
import {
  FEED_ANSWER_BYTES_MAX,
  FEED_GATHER_MS,
  FEED_SHARE,
  FEED_WAIT_MS,
  LogFeedServer,
} from '../../../src/log/consensus/log-feed.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MemoryFeedLog } from './feed-log.ts';

class Served implements ObserverTransport {
  readonly clock = new StepClock();
  readonly log = new MemoryFeedLog();
  readonly answers: { observer: number; atMs: number; indexes: number[]; answer: FeedAnswer }[] = [];
  readonly dropped: string[] = [];
  readonly toEngine: ConsensusMessage[] = [];
  /** Observers that were sent a chunk. */
  readonly chunks: number[] = [];
  readonly server: LogFeedServer;
  events!: ObserverEvents;
  commit = 0;
  leadership = { leads: true, hasLeader: true };
  halted = false;
  /** What reading an answer takes. */
  readMs = 0;
  onAnswer: (observer: number, answer: FeedAnswer) => void = () => undefined;

  constructor(hasData = true) {
    const { log, clock } = this;
    const silent = (): void => undefined;
    this.server = new LogFeedServer({
      log: {
        get firstIndex() {
          return log.firstIndex;
        },
        entries: (from, to, bytesMax) => {
          clock.nowMs += this.readMs;
          return log.entries(from, to, bytesMax);
        },
      },
      observers: this,
      link: { send: (message) => void this.toEngine.push(message), onMessage: silent },
      clock,
      logger: { debug: silent, info: silent, warn: silent, error: silent },
      commit: () => this.commit,
      leadership: () => this.leadership,
      isHalted: () => this.halted,
      hasData,
    });
    this.server.start();
  }

  observe(events: ObserverEvents): void {
    this.events = events;
  }
  answer(observer: number, answer: FeedAnswer): void {
    this.answers.push({ observer, atMs: this.clock.nowMs, indexes: answer.entries.map(entryIndex), answer });
    this.onAnswer(observer, answer);
  }
  answerChunk(observer: number): void {
    this.chunks.push(observer);
  }
  dropObserver(observer: number, reason: string): void {
    this.dropped.push(`${observer} ${reason}`);
    this.events.gone(observer);
  }
  commitTo(index: number): void {
    this.commit = index;
    this.server.committed();
  }
}

describe('the serving side of a log feed', () => {
  test('[feed-committed] gives committed entries only, and new ones as they are committed', () => {
    const node = new Served();
    node.log.grow(5);
    node.commit = 3;
    node.events.fetch(1, 1);
    node.clock.pass(1);
    expect(node.answers).toMatchObject([
      { observer: 1, indexes: [1, 2, 3], answer: { commitIndex: 3, firstIndex: 1, leads: true, hasLeader: true } },
    ]);
    node.events.fetch(1, 4);
    node.clock.pass(FEED_GATHER_MS * 2);
    expect(node.answers).toHaveLength(1);
    node.commitTo(4);
    node.clock.pass(1);
    expect(node.answers.at(-1)).toMatchObject({ indexes: [4] });
  });

  test('small commits gather for a moment, once the end was reached', () => {
    const node = new Served();
    node.log.grow(1000);
    node.onAnswer = (observer, { entries }) => node.events.fetch(observer, entryIndex(entries.at(-1)!) + 1);
    node.commit = 1;
    node.events.fetch(1, 1);
    for (let index = 2; index <= 1000; index++) {
      node.commitTo(index);
      node.clock.pass(1);
    }
    node.clock.pass(FEED_GATHER_MS);
    expect(node.answers.flatMap(({ indexes }) => indexes)).toEqual(Array.from({ length: 1000 }, (_, i) => i + 1));
    expect(node.answers.length).toBeLessThanOrEqual(1000 / FEED_GATHER_MS + 2);
  });

  test('commits gather no longer than until they fill an answer, since the cache of entries is small', () => {
    const node = new Served();
    node.log.grow(200, MiB / 8);
    let fetched = 0;
    node.onAnswer = (observer, { entries }) => {
      fetched = entryIndex(entries.at(-1)!);
      node.events.fetch(observer, fetched + 1);
    };
    node.events.fetch(1, 1);
    for (let index = 1; index <= 200; index++) {
      node.commitTo(index);
      node.clock.pass(1);
      expect((index - fetched) * (MiB / 8)).toBeLessThanOrEqual(FEED_ANSWER_BYTES_MAX);
    }
  });

  test('[feed-committed] an answer has at most its bytes, but for an entry that is larger alone', () => {
    const node = new Served();
    node.log
      .grow(3, 400 * 1024)
      .grow(1, 3 * MiB)
      .grow(1);
    node.commit = 5;
    node.onAnswer = (observer, { entries }) => node.events.fetch(observer, entryIndex(entries.at(-1)!) + 1);
    node.events.fetch(1, 1);
    node.clock.pass(FEED_WAIT_MS / 2);
    expect(node.answers.map(({ indexes }) => indexes)).toEqual([[1, 2], [3], [4], [5]]);
    for (const {
      answer: { entries },
    } of node.answers) {
      if (entries.length > 1)
        expect(entries.reduce((sum, entry) => sum + entry.length, 0)).toBeLessThanOrEqual(FEED_ANSWER_BYTES_MAX);
    }
  });

  test('with nothing to give it answers after a while all the same, with how this node stands', () => {
    const node = new Served();
    node.leadership = { leads: false, hasLeader: false };
    node.events.fetch(1, 1);
    node.clock.pass(FEED_WAIT_MS - 1);
    expect(node.answers).toEqual([]);
    node.clock.pass(1);
    expect(node.answers).toMatchObject([{ indexes: [], answer: { commitIndex: 0, leads: false, hasLeader: false } }]);
    // One that is ahead of this node, a follower that lags, is not sent away.
    node.events.fetch(1, 900);
    node.clock.pass(FEED_WAIT_MS);
    expect(node.answers.at(-1)).toMatchObject({ indexes: [], answer: { commitIndex: 0 } });
  });

  test('entries that the log has lost are reported at once, and nothing is read for them', () => {
    const node = new Served();
    node.log.grow(9).firstIndex = 5;
    node.commit = 9;
    node.events.fetch(1, 4);
    node.clock.pass(1);
    expect(node.answers).toMatchObject([{ indexes: [], answer: { firstIndex: 5, commitIndex: 9 } }]);
    expect(node.log.reads).toBe(0);
    node.events.fetch(1, 5);
    node.clock.pass(FEED_GATHER_MS);
    expect(node.answers.at(-1)).toMatchObject({ indexes: [5, 6, 7, 8, 9] });
  });

  test('a log that is cut while an observer waits says so when it is looked at', () => {
    const node = new Served();
    node.log.grow(3);
    node.commit = 3;
    node.events.fetch(1, 4);
    node.clock.pass(10);
    node.log.grow(6).firstIndex = 8;
    node.commitTo(9);
    node.clock.pass(1);
    expect(node.answers).toMatchObject([{ indexes: [], answer: { firstIndex: 8 } }]);
  });

  test('[feed-share] many observers share what one may take of the thread, and none of them starves', () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    const node = new Served();
    node.log.grow(4000, 1000);
    node.commit = 4000;
    node.readMs = 2;
    const next = new Map<number, number>();
    node.onAnswer = (observer, { entries }) => {
      // From the start again: nobody ever runs out.
      const from = entries.length === 0 ? 1 : (entryIndex(entries.at(-1)!) % 4000) + 1;
      next.set(observer, from);
      node.events.fetch(observer, from);
    };
    for (let observer = 1; observer <= 8; observer++) node.events.fetch(observer, random.between(1, 4000));
    const busy = (): number => node.log.reads * node.readMs;
    node.clock.pass(10_000);
    expect(busy() / 10_000, `seed ${seed}`).toBeLessThanOrEqual(FEED_SHARE + 0.01);
    expect(busy() / 10_000, `seed ${seed}`).toBeGreaterThan(FEED_SHARE / 2);
    const counts = [1, 2, 3, 4, 5, 6, 7, 8].map(
      (observer) => node.answers.filter((one) => one.observer === observer).length,
    );
    expect(Math.min(...counts) / Math.max(...counts), `seed ${seed}: ${counts.join(' ')}`).toBeGreaterThan(0.7);
  });

  test('a log that cannot be read sends the observer away, and the node goes on', () => {
    const node = new Served();
    node.log.grow(9).damagedIndex = 3;
    node.commit = 9;
    node.events.fetch(1, 1);
    node.events.fetch(2, 5);
    node.clock.pass(FEED_GATHER_MS);
    expect(node.dropped).toEqual(['1 the log cannot be read here']);
    expect(node.answers).toMatchObject([{ observer: 2, indexes: [5, 6, 7, 8, 9] }]);
  });

  test('[feed-one-answer] a fetch is answered once, however much is committed later', () => {
    const node = new Served();
    node.log.grow(9);
    node.events.fetch(1, 1);
    for (let index = 1; index <= 9; index++) {
      node.commitTo(index);
      node.clock.pass(FEED_WAIT_MS);
    }
    expect([node.answers.length, node.log.reads]).toEqual([1, 1]);
  });

  test('an observer that waits for a later entry does not get the turn of one whose entry is committed', () => {
    const node = new Served();
    node.log.grow(9);
    node.events.fetch(1, 2);
    node.events.fetch(2, 1);
    node.events.fetch(3, 5);
    node.commitTo(1);
    node.clock.pass(1);
    expect(node.answers).toMatchObject([{ observer: 2, indexes: [1] }]);
  });

  test('a witness admits no observer, since it cannot know that an entry can be applied', () => {
    expect(new Served(false).events.admit()).toBe(NO_DATA);
  });

  test("a request for a chunk goes to the engine, and the engine's answer to an observer that is still there", () => {
    const node = new Served();
    const request = { manifestKey: 'k', manifestSha256: '', part: 'data', from: 0, bytesMax: 1 } as const;
    for (const observer of [1, 2]) node.events.chunk(observer, request);
    node.clock.pass(1);
    expect(node.toEngine).toEqual([1, 2].map((id) => ({ type: 'chunk-asked', id, request })));
    node.events.gone(1);
    for (const observer of [1, 2, 2]) node.server.chunkRead(observer, { absent: 'deleted' });
    expect(node.chunks).toEqual([2]);
  });

  test('an observer that goes is forgotten; a node that stops answers nothing', () => {
    const node = new Served();
    node.log.grow(1);
    node.events.fetch(1, 1);
    node.events.fetch(2, 1);
    node.events.gone(1);
    node.commitTo(1);
    node.clock.pass(1);
    expect(node.answers.map(({ observer }) => observer)).toEqual([2]);
    expect(node.events.admit()).toBeUndefined();
    node.halted = true;
    expect(node.events.admit()?.code).toBe('stopping');
    node.events.fetch(2, 1);
    node.clock.pass(FEED_WAIT_MS);
    expect(node.answers).toHaveLength(1);
  });
});
