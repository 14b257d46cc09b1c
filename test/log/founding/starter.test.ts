// What an empty node decides in cases that the simulation does not make: mistakes in the configuration, and what other
// clusters have left in the object store.
import { describe, expect, test } from 'vitest';
import type { StoredCluster } from '../../../src/base/cluster-record.ts';
import { byName, type Founding, type InquiryAnswer } from '../../../src/base/inquiry.ts';
import { Prng } from '../../../src/base/prng.ts';
import { descentOf } from '../../../src/log/founding/descent.ts';
import type { NewMember, StartOptions } from '../../../src/log/founding/start-options.ts';
import { Starter } from '../../../src/log/founding/starter.ts';
import { initialConfiguration } from '../../../src/log/raft/membership.ts';
import { NodeTime, SimThread } from '../../simulation/clock.ts';
import { ARCHIVE_MS, SimStore } from '../../simulation/founding/store.ts';
import { Scheduler } from '../../simulation/scheduler.ts';

const node = (name: string) => ({ name, host: name, peerPort: 1, clientPort: 2 });

function world() {
  const scheduler = new Scheduler();
  const prng = new Prng(1, 1);
  const thread = new SimThread('main', scheduler, prng, new NodeTime(scheduler, 1, 0, 0));
  const store = new SimStore(scheduler, prng);
  const starters = new Map<string, Starter>();
  const outcomes = new Map<string, NewMember | string>();
  const start = (name: string, options: Partial<StartOptions> = {}): void => {
    const starter = new Starter({
      self: node(name),
      peers: ['n10', 'n1', 'n2'].map(node),
      size: 3,
      label: { name: 'shop', shard: '' },
      clusterId: '',
      mayRestore: false,
      restored: undefined,
      incarnation: name.slice(1).padStart(32, 'a'),
      objection: () => '',
      backups: store.backupsFor(thread),
      clock: thread.clock,
      ask: (to, inquiry, done) => void thread.post(1, () => done(starters.get(to.host)?.answer(inquiry) ?? 'down')),
      create: (member) => outcomes.set(name, member),
      waits: (reason) => outcomes.set(name, reason),
      ...options,
    });
    starters.set(name, starter);
    starter.start();
  };
  const after = (ms: number): NewMember | string | undefined => {
    for (const untilMs = scheduler.nowMs + ms; scheduler.step(untilMs););
    return outcomes.get('n1');
  };
  return { store, start, after, starters };
}

describe('an empty node', () => {
  test('founds with the first of peers by their names, whether the others answer or not', () => {
    const { start, after } = world();
    for (const name of ['n1', 'n2']) start(name, { size: 2 });
    expect(after(5000)).toMatchObject({ way: 'founds', members: [{ name: 'n1' }, { name: 'n2' }] });
    expect(['n10', 'n9', 'm'].map(node).sort(byName)).toEqual(['m', 'n9', 'n10'].map(node));
  });

  test.each<[Partial<StartOptions>, RegExp]>([
    [{ size: 2 }, /n2: its founders are n1, n2, not n1, n2, n10/],
    [{ label: { name: '', shard: '' } }, /n2: it has another cluster-name or shard/],
    [{ self: node('n10') }, /n2: n10 answers at its address/],
    [{ backups: undefined }, /n2: it has another object-store/],
    [
      { restored: { clusterId: 'new', backup: { clusterId: '', index: 1, term: 1, timeMs: 0, digest: '' } } },
      /n1 lacks the restore/,
    ],
    [{ clusterId: 'old' }, /n2: it has cluster-id old/],
    [{ objection: () => 'it was removed' }, /n2: it was removed/],
  ])('does not found with a member that has %o', (options, reason) => {
    const { start, after } = world();
    for (const name of ['n1', 'n10']) start(name);
    start('n2', options);
    expect(after(600_000)).toMatch(reason);
  });

  test.each([
    ['look', { way: 'founds', clusterId: 'old' }],
    ['found', 'another member is founding the cluster'],
  ] as const)('is asked with the wish "%s" while word of an earlier founding is on its way', (wish, outcome) => {
    const { start, after, starters } = world();
    const incarnation = '1'.padStart(32, 'a');
    const founders = [{ ...node('n1'), id: 1, incarnation }];
    const committed = { index: 0, configuration: initialConfiguration(founders) };
    const late: ((answer: InquiryAnswer | string) => void)[] = [];
    start('n1', { backups: undefined, ask: (_to, _inquiry, done) => late.push(done) });
    after(10);
    starters.get('n1')!.answer({ from: node('n2'), incarnation: 'b'.repeat(32), wish });
    const view = { leads: false, committed, askerIncarnation: '', refusal: '' };
    const [clusterId, label] = ['old', { name: 'shop', shard: '' }];
    for (const done of late)
      done({ kind: 'member', name: 'n2', label, clusterId, founding: { clusterId, founders }, ...view });
    expect({ outcome: after(10) }).toMatchObject({ outcome });
  });

  test.each([false, true])('refuses an archive that grows, even after that has stopped (successor: %s)', (has) => {
    const { store, start, after } = world();
    store.archive('old', 1, false);
    const record = { clusterId: 'next', name: '', shard: '', predecessor: 'old', founders: ['f'] };
    if (has) store.clusters.set('next', { ...store.clusters.get('old')!, id: 'next', record, isRestorable: false });
    for (const name of ['n1', 'n2', 'n10']) start(name, { mayRestore: true });
    for (let index = 2; index < 20; index++) {
      after(ARCHIVE_MS);
      store.archive('old', index, false);
    }
    expect(after(600_000)).toMatch(/the archive of cluster old in the store still grows/);
  });
});

describe('a founder that is still empty when it hears of its founding', () => {
  const OWN = '1'.padStart(32, 'a');
  /** Returns a founding by n2, of n2, n1 and n10. Each letter stands for an incarnation; "1" is that of n1. */
  const foundingOf = (clusterId: string, letters: string): Founding => ({
    clusterId,
    founders: ['n2', 'n1', 'n10'].map((name, i) => ({
      ...node(name),
      id: i + 1,
      incarnation: letters[i]!.padStart(32, 'a'),
    })),
  });
  const MINE = foundingOf('mine', 'b1c');
  const label = { name: 'shop', shard: '' };
  const member = (name: string, founding: Founding, leads = false): InquiryAnswer => ({
    kind: 'member',
    name,
    label,
    clusterId: founding.clusterId,
    founding,
    leads,
    committed: { index: 0, configuration: initialConfiguration(founding.founders) },
    askerIncarnation: '',
    refusal: '',
  });

  /** Returns what n1 does if n2 has the founding MINE. `recorded`: the store's records, oldest first. */
  function outcome(n10: InquiryAnswer | string, recorded?: readonly Founding[], n2 = member('n2', MINE)) {
    const { store, start, after } = world();
    for (const [recordedMs, { clusterId: id, founders }] of (recorded ?? []).entries()) {
      const record = { ...label, clusterId: id, founders: founders.map(({ incarnation }) => incarnation) };
      store.clusters.set(id, {
        id,
        record,
        recordedMs,
        hasData: false,
        isRestorable: false,
        lastIndex: 0,
        modifiedMs: 0,
      });
    }
    start('n1', {
      incarnation: OWN,
      ask: (to, _inquiry, done) => done(to.name === 'n2' ? n2 : n10),
      ...(recorded === undefined ? { backups: undefined } : {}),
    });
    return after(5000);
  }

  test.each([
    ['other founders', foundingOf('later', 'def')],
    ['this node among its founders', foundingOf('later', 'd1c')],
    ['the same id, by an operator’s restore', foundingOf('mine', 'd1c')],
  ])('does not revive it beside a later cluster with %s', (_, later) => {
    expect(outcome('down', [MINE, later])).toMatch(/the store shows that cluster \w+ was founded later/);
    expect(outcome(member('n10', later))).toMatch(/n10 has a directory from another founding/);
    expect(outcome('down')).toMatch(/gets no answer from n10/);
  });

  test('enters the cluster that has a leader', () => {
    const later = foundingOf('later', 'def');
    expect(outcome(member('n10', later, true), [MINE])).toMatchObject({ way: 'rejoins', clusterId: 'later' });
    expect(outcome('down', undefined, member('n2', MINE, true))).toMatchObject({ way: 'founds', clusterId: 'mine' });
  });

  test('finishes the newest founding in the store, whoever else answers', () => {
    const earlier = foundingOf('earlier', 'def');
    for (const n10 of ['down', member('n10', earlier)])
      expect(outcome(n10, [earlier, MINE])).toMatchObject({ way: 'founds', clusterId: 'mine' });
  });

  test('ignores the record of an earlier attempt that has reached the store late', () => {
    expect(outcome('down', [MINE, foundingOf('attempt', 'bde')])).toMatchObject({ way: 'founds' });
  });
});

describe('the line of descent', () => {
  const stored = (
    id: string,
    atMs: number,
    predecessor?: string,
    more: Partial<StoredCluster> = {},
  ): StoredCluster => ({
    id,
    record: predecessor === undefined ? undefined : { clusterId: id, name: '', shard: '', predecessor },
    recordedMs: atMs,
    hasData: true,
    isRestorable: true,
    lastIndex: 9,
    modifiedMs: atMs + 5,
    ...more,
  });

  test('ends at the cluster that nothing has replaced', () => {
    expect(descentOf([stored('b', 10, 'a'), stored('c', 20, 'b'), stored('a', 0)], [])).toMatchObject({
      source: { id: 'c' },
    });
  });

  test.each([
    ['two unnamed backups', [stored('a', 0), stored('b', 10)]],
    ['two restores of one cluster', [stored('z', 0), stored('a', 10, 'z'), stored('b', 20, 'z')]],
    [
      'a cluster that went on after a trial restore',
      [stored('a', 0, undefined, { modifiedMs: 99 }), stored('b', 10, 'a')],
    ],
  ])('is not chosen between %s', (_, clusters) => {
    expect(descentOf(clusters, [])).toEqual({ kind: 'several', ids: ['a', 'b'] });
  });

  test('goes on through a successor without a backup, although a returned volume has added to the archive', () => {
    const record = { clusterId: 'b', name: '', shard: '', predecessor: 'a', founders: ['f'] };
    const clusters = [
      stored('a', 0, undefined, { modifiedMs: 50 }),
      stored('b', 10, 'a', { record, isRestorable: false }),
    ];
    expect(descentOf(clusters, [])).toMatchObject({ last: { id: 'b' }, source: { id: 'a' } });
    expect(descentOf([...clusters, stored('c', 60, 'b')], [])).toMatchObject({ source: { id: 'c' } });
    expect(descentOf([...clusters, stored('c', 40, 'b')], [])).toEqual({ kind: 'several', ids: ['a', 'c'] });
  });

  test("does not go behind an operator's restore, which may have undone writes", () => {
    const clusters = [stored('a', 0), stored('b', 10, 'a', { isRestorable: false })];
    expect(descentOf(clusters, [])).toMatchObject({ source: { id: 'b' } });
  });
});
