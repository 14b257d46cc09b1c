// A sick leader hands over to a member that is well, and only then.
import { describe, expect, test } from 'vitest';
import { type Health, WELL } from '../../../src/base/health.ts';
import type { EngineActivity } from '../../../src/base/interfaces/apply-marks.ts';
import { DiskHealth } from '../../../src/log/consensus/own-health.ts';
import { encodeSelfReport } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { MarksComputer, MarksFile } from '../../lib/marks-file.ts';
import { acknowledge, elect, ELECTIONS_MS, keepLeading, leading, sentKind, stands } from './situations.ts';

/** Leader n1, whose engine and disk the test plays. */
class Leader {
  activity: EngineActivity = 'blocked';
  readonly #file = new MarksFile();
  readonly #computer = new MarksComputer();
  readonly #marks = this.#computer.open(this.#file, 0);
  readonly engine = this.#computer.engineMarks(this.#marks, this.#file);
  readonly node = leading(3, { marks: this.#marks, engineActivity: () => this.activity });
  readonly raft = this.node.consensus.raft;

  constructor() {
    for (const id of [2, 3]) this.report(id, {});
    this.work(200);
  }

  report(from: number, health: Partial<Health>): void {
    const bytes = encodeSelfReport(this.node.clock.nowMs, true, { through: 0, namings: [] }, { ...WELL, ...health });
    this.node.receiveBytes(from, bytes, []);
  }

  /** Lets time pass in which the followers answer, and `each` runs before every tick. */
  pass(ms: number, each: () => void = () => undefined, followers = [2, 3]): void {
    for (const untilMs = this.node.clock.nowMs + ms; this.node.clock.nowMs < untilMs;) {
      each();
      keepLeading(this.node, 1, followers);
    }
  }

  readonly live = (): void => {
    this.engine.beat();
    this.engine.shown(this.raft.commit + 1, 0);
  };

  work(ms: number): void {
    this.pass(ms, this.live);
  }

  /** Lets each sync take so long. */
  sync(ms: number, delayMs: number): void {
    const { syncs } = this.node.store;
    this.pass(ms, () => {
      this.live();
      Object.assign(syncs, { ended: syncs.ended + 1, delayMs: syncs.delayMs + delayMs });
    });
  }

  get successors(): number[] {
    return [...new Set(this.node.sentOf(MessageType.timeoutNow).map(({ to }) => to))];
  }
}

describe('[sick-leader-hands-over] a leader hands over', () => {
  test('after its engine has waited for two seconds, tells the others, and then stands last', () => {
    const leader = new Leader();
    const { node } = leader;
    leader.pass(1900);
    expect(leader.successors).toEqual([]);
    leader.pass(400);
    expect(leader.successors).toEqual([2]);
    expect(sentKind(node, 'self').at(-1)?.health?.trouble).toBe('stuck-engine');
    node.receive(MessageType.heartbeat, 2, { term: leader.raft.term + 1 });
    leader.live();
    leader.activity = 'starved';
    expect([stands(node), node.consensus.trouble]).toEqual([false, 'none']);
    node.clock.pass(ELECTIONS_MS);
    expect(node.sentOf(MessageType.preVote)).not.toEqual([]);
    expect(node.lines.join()).toMatch(/this node is sick.*stuck-engine.*has handed over/);
  });

  test('if its engine runs, but applies none of the entries that it has', () => {
    const leader = new Leader();
    leader.engine.shown(leader.raft.commit, 0);
    leader.pass(2300, () => leader.engine.beat());
    expect(leader.successors).toEqual([2]);
  });

  test.each(['beside', 'on'])('if its engine waits for a slow tier again and again, %s its thread', (where) => {
    const leader = new Leader();
    let records = 0;
    const wait = (calmMs: number): void => {
      leader.engine.shown(leader.raft.commit, ++records);
      leader.pass(300, () => where === 'beside' && leader.engine.beat());
      leader.work(calmMs);
    };
    for (let times = 0; times < 20; times++) wait(500);
    expect(leader.successors).toEqual([]);
    for (let times = 0; times < 14; times++) wait(0);
    expect(leader.successors).toEqual([2]);
  });

  test('if a sync is pending for two seconds', () => {
    const leader = new Leader();
    leader.node.store.syncs.isPending = true;
    leader.work(1900);
    expect(leader.successors).toEqual([]);
    leader.work(400);
    expect(leader.successors).toEqual([2]);
  });

  test('if its syncs stay slow, although another disk has a slow moment now and then', () => {
    const leader = new Leader();
    for (let times = 0; times < 4; times++) {
      leader.sync(1500, 300);
      leader.report(2, { syncMs: 200 });
      leader.sync(300, 300);
      leader.report(2, {});
    }
    expect(leader.successors).toEqual([2]);
  });

  test('if its syncs stay slow, but not after a few slow syncs', () => {
    const leader = new Leader();
    leader.sync(300, 900);
    leader.work(11_000);
    leader.sync(2800, 300);
    expect(leader.successors).toEqual([]);
    leader.sync(400, 300);
    expect(leader.successors).toEqual([2]);
  });
});

describe('[successor-is-well]', () => {
  test.each([[{ engineMs: 600 }], [{ trouble: 'hung-disk' as const }]])('a member with %j is passed over', (health) => {
    const leader = new Leader();
    leader.report(2, health);
    leader.pass(2300);
    expect(leader.successors).toEqual([3]);
  });

  test('a leader with a slow tier passes over a member whose engine has waited lately', () => {
    const leader = new Leader();
    for (const engineMs of [300, 0]) leader.report(2, { engineMs });
    for (let records = 1; records <= 14; records++) {
      leader.engine.shown(leader.raft.commit, records);
      leader.pass(300, () => leader.engine.beat());
    }
    expect(leader.successors).toEqual([3]);
  });

  test('a member that answers no heartbeat is passed over', () => {
    const leader = new Leader();
    leader.pass(2300, undefined, [3]);
    expect(leader.successors).toEqual([3]);
  });

  test('a slow leader stays unless a majority is much faster', () => {
    const leader = new Leader();
    leader.report(2, { syncMs: 100 });
    leader.sync(5000, 300);
    expect([leader.successors, leader.node.consensus.trouble]).toEqual([[], 'none']);
  });
});

test('[records-may-take-long] a leader that computes a logged record, or waits for the processor, stays', () => {
  const leader = new Leader();
  leader.activity = 'starved';
  leader.pass(5000);
  leader.activity = 'computing';
  leader.engine.begins(leader.raft.commit, 0);
  leader.pass(5000);
  expect([leader.successors, leader.node.consensus.trouble]).toEqual([[], 'none']);
});

describe('[busy-is-not-sick] a leader whose one turn serves command after command', () => {
  test('stays, until one of them takes two seconds', () => {
    const leader = new Leader();
    leader.activity = 'computing';
    for (let commands = 0; commands < 10; commands++) {
      leader.engine.serves();
      leader.pass(1000);
    }
    expect([leader.successors, leader.node.consensus.trouble]).toEqual([[], 'none']);
    leader.pass(1300);
    expect(leader.successors).toEqual([2]);
  });

  test.each([
    ['they wait for its disk', 'blocked', false],
    ['its loop turns, but applies nothing', 'computing', true],
  ] as const)('hands over as soon as an idle one if %s', (_why, activity, beats) => {
    const leader = new Leader();
    leader.activity = activity;
    leader.engine.shown(leader.raft.commit, 0);
    leader.pass(2300, () => {
      leader.engine.serves();
      if (beats) leader.engine.beat();
    });
    expect(leader.successors).toEqual([2]);
  });
});

describe('[one-long-read]', () => {
  test('a second long read within five minutes causes no handover', () => {
    const leader = new Leader();
    leader.activity = 'computing';
    leader.pass(2300);
    expect(leader.successors).toEqual([2]);
    leader.node.receive(MessageType.heartbeat, 2, { term: leader.raft.term + 1 });
    leader.live();
    elect(leader.node);
    acknowledge(leader.node);
    leader.work(200);
    leader.node.sent.length = 0;
    leader.pass(3000);
    expect(leader.successors).toEqual([]);
  });

  test("the former leader's handover counts too", () => {
    const leader = new Leader();
    leader.report(2, { trouble: 'long-read' });
    leader.report(2, {});
    leader.activity = 'computing';
    leader.pass(3000);
    expect(leader.successors).toEqual([]);
  });
});

test('[pause-is-no-hang] the age of a pending sync grows only with the ticks', () => {
  const disk = new DiskHealth({ ended: 0, delayMs: 0, isPending: true }, 50);
  for (let ticks = 0; ticks < 3; ticks++) disk.tick();
  expect([disk.pendingMs, disk.syncMs]).toEqual([100, 100]);
});

describe('[leader-permits] the leader reports a healthy majority without a member that hangs', () => {
  const permits = ({ node }: Pick<Leader, 'node'>): boolean | undefined =>
    node.consensus.inquire(
      { from: { name: 'n3', host: 'h', peerPort: 3, clientPort: 3 }, incarnation: '03'.repeat(16), wish: 'look' },
      false,
    )?.isHealthyWithoutAsker;

  test.each<[Partial<Health>, boolean]>([
    [{}, true],
    [{ trouble: 'hung-disk' }, false],
    [{ trouble: 'stuck-engine' }, false],
    [{ syncMs: 35_000 }, false],
  ])('if the third member reports %j: %s', (health, isHealthy) => {
    const leader = new Leader();
    leader.report(2, health);
    expect(permits(leader)).toBe(isHealthy);
  });

  test('not if the third member is silent, or if the leader is stuck itself', () => {
    const lonely = new Leader();
    lonely.pass(700, lonely.live, [3]);
    const stuck = new Leader();
    for (const id of [2, 3]) stuck.report(id, { engineMs: 600 });
    stuck.pass(2300);
    expect([lonely, stuck].map((one) => [one.raft.role, permits(one)])).toEqual([
      ['leader', false],
      ['leader', false],
    ]);
  });
});
