// The states of a node: which transitions exist, and what a real Consensus does in each state.
import { describe, expect, test } from 'vitest';
import { AssertionError } from '../../../src/base/assert.ts';
import { incarnationFrom } from '../../../src/base/incarnation.ts';
import { NodeState } from '../../../src/log/consensus/node-state.ts';
import { encodeMember } from '../../../src/log/consensus/peer-message.ts';
import { MessageType } from '../../../src/log/raft/types.ts';
import { entry, Follower } from './one-consensus.ts';
import {
  acknowledge,
  delivered,
  elect,
  following,
  hasStopped,
  keepLeading,
  leading,
  NEW,
  OWN,
  propose,
  replacing,
  sentKind,
  stands,
  statusOf,
  told,
  votes,
} from './situations.ts';

type Transition = Extract<keyof NodeState, `transitionTo${string}`>;

const go = (state: NodeState, to: string): void =>
  state[`transitionTo${to[0]!.toUpperCase()}${to.slice(1)}` as Transition]('');

test.each<['phase' | 'membership' | 'data', Record<string, string[]>]>([
  [
    'phase',
    {
      running: ['handingOver', 'closing', 'failed'],
      handingOver: ['closing', 'failed'],
      closing: ['failed', 'stopped'],
      failed: ['stopped'],
      stopped: [],
    },
  ],
  [
    'membership',
    {
      member: ['barred', 'rejoining'],
      barred: ['member', 'rejoining', 'replaced'],
      rejoining: ['readmitting'],
      readmitting: ['member', 'rejoining'],
      replaced: [],
    },
  ],
  ['data', { loaded: ['loading', 'unloaded'], loading: ['loaded'], unloaded: ['loaded'] }],
])('the %s of a node changes only by the listed transitions', (part, expected) => {
  const targets = [...new Set(Object.values(expected).flat())];
  const found: Record<string, string[]> = {};
  const explore = (path: readonly string[]): void => {
    const reach = (): NodeState =>
      path.reduce((state, to) => (go(state, to), state), new NodeState('member', 'loaded'));
    const from = reach()[part];
    if (from in found) return;
    const next = (found[from] = targets.filter((to) => {
      const state = reach();
      try {
        go(state, to);
      } catch (thrown) {
        expect(thrown).toBeInstanceOf(AssertionError);
        return false;
      }
      return state[part] === to;
    }));
    for (const to of next) explore([...path, to]);
  };
  explore([]);
  for (const [from, next] of Object.entries(expected)) expect(found[from]?.sort(), from).toEqual(next.sort());
});

test.each([{ rejoining: true }, { loading: true }, { isMuted: () => true }])(
  '[core-agrees] a Raft core with %o beside a full member ends the process',
  (flag) => {
    const core = { id: 1, role: 'leader', rejoining: false, loading: false, isMuted: () => false } as const;
    const state = new NodeState('member', 'loaded');
    state.assertCoreAgrees(core);
    expect(() => state.assertCoreAgrees({ ...core, ...flag })).toThrow(AssertionError);
  },
);

const after = (node: Follower, change: (node: Follower) => void): Follower => (change(node), node);

function loseEntries(node: Follower): void {
  node.receive(MessageType.heartbeat, 2, { term: 1, commit: 50, index: 50, logTerm: 1 });
}

function dropData(node: Follower): void {
  node.receive(MessageType.snapshot, 2, { term: 1, index: 90, logTerm: 1, reference: new Uint8Array(1) });
  node.fromEngine({ type: 'drop', index: 90 });
}

function unload(node: Follower): void {
  node.fromEngine({ type: 'out', isOut: true });
  node.fromEngine({ type: 'unload' });
}

function failLog(node: Follower): void {
  node.store.stall();
  if (node.consensus.raft.role === 'leader') propose(node, 1);
  else node.append(2, 1, 1, 1, [entry(2, 1, 'b')], 1);
  node.store.syncOne(new Error('EIO'));
}

function fillDisk(node: Follower): void {
  node.store.waitsForRoom = 'ENOSPC';
  node.clock.pass(50);
}

/** A node that comes last lets six election timeouts pass. */
function standsInTheEnd(node: Follower): boolean {
  return Array.from({ length: 3 }, () => stands(node)).includes(true);
}

function isGivenEntries(node: Follower): boolean {
  node.append(2, 1, 1, 1, [entry(2, 1, 'b')], 2);
  return delivered(node).includes(2);
}

const WITNESS = { incarnation: incarnationFrom(OWN, false) };

describe.each<[string, () => Follower, string]>([
  ['a member', () => following(), 'votes stands applies'],
  ['a witness', () => following([], WITNESS), 'votes stands applies'],
  ['a node that starts as rejoining', () => following([], { rejoining: true }), 'applies'],
  ['a node that has lost entries', () => after(following(), loseEntries), 'applies'],
  ['a barred node', () => following([entry(2, 1, 'b'), replacing(1, NEW, 3)]), 'votes applies'],
  ['a node that loads', () => after(following(), dropData), 'votes'],
  ['a node that has unloaded its data', () => after(following(), unload), 'votes stands'],
  ['a node with a full disk', () => after(following(), fillDisk), ''],
  ['a node whose log has failed', () => after(following(), failLog), ''],
  ['a node that has stopped', () => after(following(), (node) => node.fromEngine({ type: 'shutdown' })), ''],
])('%s', (_, make, allowed) => {
  test(`does only this: ${allowed || 'nothing'}`, () => {
    const does = { votes: votes(make()), stands: standsInTheEnd(make()), applies: isGivenEntries(make()) };
    expect(
      Object.keys(does)
        .filter((name) => does[name as keyof typeof does])
        .join(' '),
    ).toBe(allowed);
  });
});

describe('a leader', () => {
  const shown = (node: Follower) => ({
    hasLease: node.cell.leaseUntilMs > node.clock.nowMs,
    leads: node.cell.leads,
    engineKnows: told(node, 'state').at(-1)!.leader,
  });

  test('serves under its lease, and only until the time that the core allows', () => {
    const node = leading();
    expect(shown(node)).toEqual({ hasLease: true, leads: true, engineKnows: 1 });
    expect(node.cell).toMatchObject({ leaseUntilMs: node.consensus.raft.leaseUntilMs(), term: 1, leader: 1 });
  });

  test('has no lease with read-consistency quorum', () => {
    expect(leading(3, { readConsistency: 'quorum' }).cell).toMatchObject({ leaseUntilMs: 0, leads: true });
  });

  test('needs no round as the only voter, also with read-consistency quorum', () => {
    const node = new Follower(['n1'], undefined, { readConsistency: 'quorum' });
    node.clock.pass(100);
    expect(shown(node)).toEqual({ hasLease: true, leads: true, engineKnows: 1 });
  });

  test.each([
    ['[halted-is-silent] its log has failed', failLog],
    ['[full-is-paused] its disk is full', fillDisk],
    ['it has unloaded its data', unload],
  ])('serves no client, and feeds no observer as the leader, once %s', (_, happens) => {
    const node = after(leading(), happens);
    expect(shown(node)).toEqual({ hasLease: false, leads: false, engineKnows: 0 });
    const news = node.reported.findLast(({ message }) => message.type === 'state');
    expect(news, '[cell-first]').toMatchObject({
      message: { role: 'follower' },
      cell: { leaseUntilMs: 0, leads: false },
    });
    node.fetch(1);
    expect(node.answers.filter(({ leads, hasLeader }) => leads || hasLeader)).toEqual([]);
  });

  test('gives up its lease as soon as it is asked to stop, and stops once its successor has begun', () => {
    const node = leading();
    propose(node, 1);
    for (let i = 0; i < 2; i++) node.fromEngine({ type: 'shutdown' });
    expect([shown(node).hasLease, hasStopped(node)]).toEqual([false, false]);
    acknowledge(node);
    const { to } = node.sentOf(MessageType.timeoutNow)[0]!;
    node.receive(MessageType.vote, to, { term: 2, index: 99, logTerm: 1, transfer: true });
    node.clock.pass(10);
    expect(node.sentOf(MessageType.voteResponse)).toMatchObject([{ to, reject: false }]);
    expect(told(node, 'stopped')).toEqual([{ type: 'stopped', reason: '' }]);
  });

  test('stops after a while although no successor begins', () => {
    const node = leading();
    node.fromEngine({ type: 'shutdown' });
    keepLeading(node, 1100);
    expect([hasStopped(node), node.cell.leaseUntilMs]).toEqual([true, 0]);
  });

  test('stops at once if its disk is full', () => {
    const node = leading();
    node.store.stall();
    propose(node, 1);
    fillDisk(node);
    node.fromEngine({ type: 'shutdown' });
    expect(hasStopped(node)).toBe(true);
  });

  test('leaves no lease behind when it stops as the only member', () => {
    const node = leading(1);
    expect(shown(node).hasLease).toBe(true);
    node.fromEngine({ type: 'shutdown' });
    expect([hasStopped(node), node.cell.leaseUntilMs]).toEqual([true, 0]);
  });

  test('serves again once it has the data of the others', () => {
    const node = after(following(), unload);
    elect(node);
    node.fromEngine({ type: 'restored', base: { index: 1, term: 1, timeMs: 0 }, configuration: undefined });
    expect(shown(node)).toMatchObject({ leads: true, engineKnows: 1 });
  });
});

describe('a node that stops', () => {
  test('waits for its writes, and then closes its log and its connections', () => {
    const node = following();
    node.store.stall();
    node.append(2, 1, 1, 1, [entry(2, 1, 'b')], 1);
    for (let i = 0; i < 2; i++) node.fromEngine({ type: 'shutdown' });
    node.clock.pass(100);
    expect([hasStopped(node), node.store.isClosed]).toEqual([false, false]);
    node.store.resume();
    node.clock.pass(1);
    expect([told(node, 'stopped').length, node.store.isClosed, node.isTransportClosed]).toEqual([1, true, true]);
    expect(node.meet(3, NEW)?.code).toBe('stopping');
  });

  test('for a replaced directory keeps that reason, and takes no new incarnation meanwhile', () => {
    const node = following([], { onReplaced: () => undefined });
    node.store.stall();
    node.receiveBytes(2, encodeMember(1, NEW, 9), []);
    loseEntries(node);
    expect(node.consensus.state).toMatchObject({ phase: 'closing', membership: 'replaced' });
    node.store.syncOne(new Error('EIO'));
    node.fromEngine({ type: 'shutdown' });
    node.clock.pass(10);
    expect(told(node, 'stopped')).toEqual([{ type: 'stopped', reason: 'its data directory was replaced' }]);
  });
});

describe('[halted-is-silent] a node whose log has failed', () => {
  test('acknowledges nothing, even if a later write is reported as done', () => {
    const node = following();
    node.store.stall();
    for (const index of [2, 3]) node.append(2, 1, index - 1, 1, [entry(index, 1, 'b')], 1);
    node.sent.length = 0;
    node.store.syncOne(new Error('EIO'));
    node.store.syncOne(new Error('EIO'));
    node.append(2, 1, 3, 1, [entry(4, 1, 'c')], 4);
    node.clock.pass(2000);
    expect([node.sent, node.isTransportClosed, delivered(node), node.cell.leader]).toEqual([[], true, [1], 0]);
    expect(told(node, 'log-failed')).toEqual([{ type: 'log-failed', reason: 'EIO', isLasting: true }]);
  });

  test('refuses requests at once, and still reports its status and stops', () => {
    const node = leading();
    node.store.stall();
    node.fromEngine({ type: 'change-members', id: 5, change: { kind: 'resize', size: 4 } });
    node.store.syncOne(new Error('EIO'));
    expect(told(node, 'members-changed')).toMatchObject([{ id: 5, error: expect.stringMatching(/unknown/) as string }]);
    propose(node, 1);
    node.fromEngine({ type: 'read-index', id: 2 });
    node.fromEngine({ type: 'to-engine', to: 2, payload: new Uint8Array(1) });
    expect([told(node, 'refused').length, told(node, 'read-failed').length]).toEqual([1, 1]);
    expect([sentKind(node, 'engine'), statusOf(node).members.length]).toEqual([[], 3]);
    const from = { name: 'n9', host: 'h', peerPort: 9, clientPort: 9 };
    expect(node.consensus.inquire({ from, incarnation: NEW, wish: 'look' }, false)).toBeUndefined();
    node.fromEngine({ type: 'shutdown' });
    expect(hasStopped(node)).toBe(true);
  });
});

test.each<[string, () => Follower, boolean]>([
  ['a member', () => following(), true],
  ['a barred node', () => following([replacing(1, NEW, 2)]), false],
])('%s tells its peers whether a leader may hand over to it', (_, make, isReady) => {
  expect(sentKind(make(), 'self').at(-1)).toMatchObject({ isReady });
});
