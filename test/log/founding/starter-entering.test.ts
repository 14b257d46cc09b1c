// An empty node finds members of a cluster: it finishes their founding, rejoins, joins, or waits.
import { describe, expect, test } from 'vitest';
import type { ConfigurationAt } from '../../../src/base/configuration.ts';
import type { Founding, MemberAnswer } from '../../../src/base/inquiry.ts';
import {
  backupOf,
  committed,
  emptyAnswer,
  follower,
  foundingOf,
  incarnation,
  leader,
  membersOf,
  NAMES,
  node,
  orderFor,
  recorded,
  SILENT,
} from './answers.ts';
import { EmptyNode, LONG_MS, outcomeOf, type Script } from './empty-node.ts';

const NO_LEADER = 'but has no leader that could take this node in';
/** Founding by n1 that names the incarnation of n3, which is the empty node in most of these tests. */
const MINE = foundingOf('mine', 'ab3');
const FINISHES = { way: 'founds', clusterId: 'mine' };

const founder = (name: string, founding: Founding, more: Partial<MemberAnswer> = {}): MemberAnswer =>
  follower(name, founding.clusterId, { founding, ...more });

function atOldAddresses(): ConfigurationAt {
  const { configuration } = committed(1, NAMES);
  const members = configuration.members.map((member) => ({ ...member, host: 'old' }));
  return { index: 1, configuration: { ...configuration, members } };
}

describe('[founder-named] a node votes from the start only under an incarnation that the founding names', () => {
  const outcomeWith = (founding: Founding, leads: boolean): unknown =>
    outcomeOf({ name: 'n3', answers: { n1: founder('n1', founding, { leads }) } });

  test.each([false, true])('a named node becomes a founder (the cluster has a leader: %s)', (leads) => {
    const founding = { ...MINE, replaces: 'old' };
    const members = MINE.founders;
    expect(outcomeWith(founding, leads)).toEqual({ ...FINISHES, members, isLate: false, founding, replaces: 'old' });
  });

  test.each([
    ['an earlier directory of this node', 'abc'],
    ['this incarnation for another node', 'a3c'],
  ])('a founding that names %s gives no vote', (_, founders) => {
    expect(outcomeWith(foundingOf('mine', founders), true)).toMatchObject({ way: 'rejoins' });
    expect(outcomeWith(foundingOf('mine', founders), false)).toMatch(NO_LEADER);
  });

  test('a member that has joined later, and so does not know the founding, does not hide it', () => {
    for (const leads of [false, true]) {
      const n1 = follower('n1', 'mine', { leads, committed: committed(5, NAMES) });
      expect(outcomeOf({ name: 'n3', answers: { n1, n2: founder('n2', MINE) } })).toMatchObject(FINISHES);
    }
  });
});

describe('[newest-founding] a founding without a leader is finished only if it is the newest', () => {
  const OWN_RECORD = recorded('mine', 10, { founders: 'ab3' });
  const script = (more: Script): Script => ({
    name: 'n3',
    ...more,
    answers: { n1: founder('n1', MINE), n2: SILENT, ...more.answers },
  });
  const outcome = (more: Script): unknown => outcomeOf(script(more));

  const LATER: [string, string, string][] = [
    ['other founders', 'later', 'def'],
    ['this node among its founders', 'later', 'de3'],
    ['the same id, by an operator’s restore', 'mine', 'de3'],
  ];

  test.each(LATER)('the store shows a later cluster with %s', (_, id, founders) => {
    const later = recorded(id, 20, { founders });
    const stored = id === 'mine' ? [later] : [OWN_RECORD, later];
    for (const n2 of [SILENT, emptyAnswer('n2')])
      expect(outcome({ stored, answers: { n2 } })).toMatch(`the store shows that cluster ${id} was founded later`);
  });

  test.each(LATER)('a leader of a cluster with %s is followed instead', (_, clusterId, founders) => {
    const founding = foundingOf(clusterId, founders);
    const member = outcome({ stored: [OWN_RECORD], answers: { n2: founder('n2', founding, { leads: true }) } });
    expect(member).toMatchObject(founders.includes('3') ? { way: 'founds', founding } : { way: 'rejoins', clusterId });
  });

  test('the newest founding in the store is finished, whoever else answers', () => {
    const stored = [recorded('earlier', 5, { founders: 'def' }), OWN_RECORD];
    for (const n2 of [SILENT, founder('n2', foundingOf('earlier', 'def'))])
      expect(outcome({ stored, answers: { n2 } })).toMatchObject(FINISHES);
  });

  test('a later founding does not count if most of its founders answer that they are still empty', () => {
    const stored = [OWN_RECORD, recorded('later', 20, { founders: 'd23' })];
    expect(outcome({ stored, answers: { n2: emptyAnswer('n2') } })).toMatchObject(FINISHES);
    expect(outcome({ stored })).toMatch('cluster later was founded later');
  });

  test.each<[string, string, Partial<Founding>, string, string]>([
    ['the first founder', 'ab3', {}, 'ade', 'dbe'],
    ['the first founder with data', 'wb3', {}, 'dbe', 'wde'],
    ['the founder that an order names', 'ab3', { by: 'n2' }, 'dbe', 'ade'],
  ])('a record that names %s is of an earlier attempt, however late it came', (_, named, more, earlier, later) => {
    const founding = foundingOf('mine', named, more);
    const own = recorded('mine', 10, { founders: named });
    const beside = (founders: string): unknown =>
      outcome({ stored: [own, recorded('other', 20, { founders })], answers: { n1: founder('n1', founding) } });
    expect(beside(earlier)).toMatchObject(FINISHES);
    expect(beside(later)).toMatch('cluster other was founded later');
  });

  test('a store that fails is no yes, although all founders answer', () => {
    const n3 = new EmptyNode(script({ answers: { n2: emptyAnswer('n2') } })).fails('list');
    expect(n3.round()).toBe('list failed');
  });

  describe.each<[string, Script]>([
    ['without a store', { hasStore: false }],
    ['if the store has only other clusters', { stored: [recorded('earlier', 5, { founders: 'def' })] }],
    ['if the store lacks the record', { stored: [{ ...OWN_RECORD, record: undefined }] }],
  ])('%s', (_, store) => {
    test('all founders must answer', () => {
      expect(outcome(store)).toMatch('gets no answer from n2');
      for (const n2 of [emptyAnswer('n2'), founder('n2', MINE)])
        expect(outcome({ ...store, answers: { n2 } })).toMatchObject(FINISHES);
    });

    test.each([
      ['another founding', founder('n2', foundingOf('later', 'def'))],
      ['another founding of the same restore', founder('n2', foundingOf('mine', 'de3'))],
      ['a cluster that it has joined', follower('n2', 'later')],
    ])('no node may have a directory from %s', (_, n2) => {
      expect(outcome({ ...store, answers: { n2 } })).toMatch('n2 has a directory from another founding');
    });
  });

  test('a founding with a leader is finished without the store and the other founders', () => {
    const n3 = new EmptyNode(script({ answers: { n1: founder('n1', MINE, { leads: true }) } }));
    expect(n3.round()).toMatchObject(FINISHES);
    expect(n3.events).toEqual(['look n1', 'look n2', 'create']);
  });

  test('a founding is not finished while another cluster has a leader too', () => {
    const answers = { n1: founder('n1', MINE, { leads: true }), n2: leader('n2', 'later') };
    expect(outcome({ answers })).toMatch('n1 and n2 lead different clusters');
  });
});

describe('a late founder of a cluster that begins with a backup', () => {
  const backup = backupOf('old');
  const late = (more: Partial<Founding> = {}, script: Script = {}, leads = false): EmptyNode =>
    new EmptyNode({ name: 'n3', answers: { n1: founder('n1', { ...MINE, backup, ...more }, { leads }) }, ...script });

  test('the founder restores the same entry before it makes its directory', () => {
    const n3 = late();
    expect(n3.round()).toMatchObject({ ...FINISHES, founding: { backup } });
    expect(n3.events.slice(-2)).toEqual(['restore', 'create']);
    expect(n3.restores).toEqual([['old', { kind: 'index', index: backup.index }, false, {}]]);
    expect(n3.reasons).toEqual(['the backup of cluster old is being restored']);
  });

  const FAILURES: [string, (leads: boolean) => EmptyNode][] = [
    ['differs from the one that the other members', (leads) => late({ backup: { ...backup, digest: 'x' } }, {}, leads)],
    ['this node has no object-store', (leads) => late({}, { hasStore: false }, leads)],
    ['restore failed', (leads) => late({}, {}, leads).fails('restore')],
  ];

  test.each(FAILURES)('the founder waits without the others’ state, or rejoins if they lead: %s', (reason, make) => {
    expect(make(false).round()).toMatch(reason);
    expect(make(true).round()).toMatchObject({ way: 'rejoins', clusterId: 'mine' });
  });

  test('a failed restore is repeated only after a pause', () => {
    const n3 = late().fails('restore');
    expect([n3.round(), n3.roundAfter(10_000)]).toEqual(['restore failed', 'restore failed']);
    expect(n3.roundAfter(LONG_MS)).toMatchObject(FINISHES);
  });

  test('a backup that differs is not restored again at once', () => {
    const n3 = late({ backup: { ...backup, digest: 'x' } });
    expect(n3.round()).toBe(n3.roundAfter(10_000));
    expect(n3.restores).toHaveLength(1);
  });

  test('the pause after a failed restore does not keep the node from rejoining', () => {
    const n3 = late().fails('restore');
    n3.round();
    n3.answers['n1'] = founder('n1', { ...MINE, backup }, { leads: true });
    expect(n3.round()).toMatchObject({ way: 'rejoins' });
    expect(n3.restores).toHaveLength(1);
  });

  test('an earlier failure of the store does not delay the first restore', () => {
    const n3 = late().fails('list');
    n3.round();
    n3.answers['n1'] = founder('n1', { ...MINE, backup }, { leads: true });
    expect(n3.round()).toMatchObject(FINISHES);
  });

  test('a broken invariant in the restore ends the process, although the node could rejoin', () => {
    const n3 = late({}, {}, true).fails('restore', new TypeError('a bug'));
    expect(() => n3.round()).toThrow('a bug');
    expect(n3.reasons).not.toContain('a bug');
  });

  test.each<[string, Partial<Founding>, Script]>([
    ['a witness', foundingOf('mine', 'abw'), { incarnation: incarnation('w') }],
    ['a node that fetches the state from the survivor', { isFromSurvivor: true }, {}],
    ['a node that has the operator’s restore', {}, { restored: { clusterId: 'mine', backup } }],
  ])('%s restores nothing', (_, founding, script) => {
    const n3 = late(founding, script);
    expect(n3.round()).toMatchObject(FINISHES);
    expect(n3.restores).toEqual([]);
  });

  test.each([
    ['old', true, true],
    ['old', false, false],
    ['older', true, false],
  ])('an order for cluster %s with ignore-checkpoints %s makes the restore ignore them: %s', (id, given, ignores) => {
    const n3 = late({ replaces: 'old' }, { order: orderFor(id, { ignoresCheckpoints: given }) });
    n3.round();
    expect(n3.restores.map((args) => args[2])).toEqual([ignores]);
  });
});

describe('[leader-admits] a node enters a running cluster only if its leader answers', () => {
  test('followers admit no node, even if they are a majority', () => {
    const n1 = new EmptyNode({ answers: { n2: follower('n2', 'c'), n3: follower('n3', 'c') } });
    expect(n1.round()).toMatch(`cluster c exists on n2, n3, ${NO_LEADER}`);
    expect(n1.events).toEqual(['look n2', 'look n3']);
  });

  test('a node is told to run holdfast init if the founders from that command may be waiting for it', () => {
    const beside = (more: Partial<MemberAnswer>): unknown => outcomeOf({ answers: { n2: follower('n2', 'c', more) } });
    expect(beside({ committed: committed(0, NAMES) })).toMatch('run holdfast init for this node too');
    expect(beside({ committed: committed(0, NAMES), founding: foundingOf('c', 'abc') })).not.toMatch('holdfast init');
    expect(beside({ committed: committed(5, NAMES) })).not.toMatch('holdfast init');
  });

  test('a single member that is no founder keeps the empty founders from founding', () => {
    expect(outcomeOf({ peers: [...NAMES, 'n4'], answers: { n4: follower('n4', 'c') } })).toMatch(NO_LEADER);
  });

  test.each([
    ['', 0, 'rejoins', false],
    [incarnation('a'), 1, 'rejoins', true],
    [incarnation('1'), 8, 'joins', true],
  ])('a member whom the log knows as "%s" at entry %i %s', (askerIncarnation, index, way, isLate) => {
    const n3 = leader('n3', 'c', { askerIncarnation, committed: committed(index, ['n3', 'n1']), replaces: 'old' });
    // Only the leader's answer counts.
    const n2 = follower('n2', 'c', { askerIncarnation: incarnation('1'), committed: committed(9, NAMES) });
    const members = membersOf(['n3', 'n1']);
    expect(outcomeOf({ answers: { n2, n3 } })).toEqual({ way, clusterId: 'c', members, isLate, replaces: 'old' });
  });

  test('the newer configuration counts if a deposed leader answers too', () => {
    const [old, newer] = [committed(3, NAMES), committed(8, [...NAMES, 'n4'])];
    const answers = { n2: leader('n2', 'c', { committed: old }), n3: leader('n3', 'c', { committed: newer }) };
    expect(outcomeOf({ answers })).toMatchObject({ members: newer.configuration.members });
  });

  test('leaders of two clusters admit no node', () => {
    const answers = { n2: leader('n2', 'c'), n3: leader('n3', 'd') };
    expect(outcomeOf({ answers })).toMatch('n2 and n3 lead different clusters');
  });

  test('the node finds a leader that only the newest configuration names', () => {
    const n3 = follower('n3', 'c', { committed: committed(8, [...NAMES, 'n4']) });
    const n1 = new EmptyNode({ answers: { n2: follower('n2', 'c'), n3, n4: leader('n4', 'c') } });
    expect(n1.round()).toMatch(NO_LEADER);
    expect(n1.round()).toMatchObject({ way: 'rejoins' });
  });

  test('a member is asked at its address in peers, which the operator may have corrected', () => {
    const n2 = leader('n2', 'c', { committed: atOldAddresses() });
    const n1 = new EmptyNode({ answers: { n2 } }).fails('create');
    n1.round();
    expect(n1.round()).toMatchObject({ way: 'rejoins' });
  });

  test.each<[Script, boolean]>([
    [{ label: { name: 'blog', shard: 's1' } }, false],
    [{ label: { name: 'shop', shard: 's2' } }, false],
    [{ clusterId: 'other' }, false],
    [{ label: { name: '', shard: '' } }, true],
    [{ clusterId: 'c' }, true],
  ])('a node with %j enters cluster c of shop, shard s1: %s', (script, enters) => {
    const outcome = outcomeOf({
      ...script,
      answers: { n2: leader('n2', 'c', { label: { name: 'shop', shard: 's1' } }) },
    });
    if (enters) expect(outcome).toMatchObject({ way: 'rejoins' });
    else expect(outcome).toMatch('n2 belongs to cluster c, which has another cluster-name, shard or cluster-id');
  });

  test('a follower of a foreign cluster among the peers keeps the node waiting too', () => {
    const answers = { n2: leader('n2', 'c'), n3: follower('n3', 'd') };
    expect(outcomeOf({ clusterId: 'c', answers })).toMatch('n3 belongs to cluster d');
  });
});

describe('[leader-admits] a node that is no member asks the leader to add it', () => {
  const joiner = (name: string, size: number | undefined, more: Partial<MemberAnswer> = {}): EmptyNode => {
    const view = { committed: committed(4, NAMES, size) };
    const answers = { n1: follower('n1', 'c', view), n2: leader('n2', 'c', { ...view, ...more }) };
    return new EmptyNode({ name, peers: ['n10', 'n4', ...NAMES], answers });
  };
  const joinsOf = ({ events }: EmptyNode): string[] => events.filter((event) => event.startsWith('join'));

  test('the node stays empty until the committed configuration has it', () => {
    const n4 = joiner('n4', 5);
    expect(n4.round()).toBe('cluster c is adding this node');
    expect(joinsOf(n4)).toEqual(['join n2']);
    const own = incarnation('4');
    expect(n4.inquiries.at(-1)).toEqual({ from: node('n4'), incarnation: own, wish: 'join', clusterId: 'c' });
    n4.answers['n2'] = leader('n2', 'c', { committed: committed(5, [...NAMES, 'n4']), askerIncarnation: own });
    expect(n4.round()).toMatchObject({ way: 'joins', isLate: true });
  });

  test('the next node asks even if there is no room, and reports the refusal', () => {
    expect(joiner('n4', 3, { refusal: 'it is full' }).round()).toBe('cluster c does not add this node: it is full');
  });

  test('a lost answer is no refusal', () => {
    const n4 = joiner('n4', 5);
    expect(n4.at('join n2', () => (n4.answers['n2'] = SILENT)).round()).toBe('cluster c is adding this node');
  });

  test('a leader whose name has no address is not asked', () => {
    const n4 = joiner('n4', 5, { name: 'n7' });
    expect(n4.round()).toBe('cluster c is adding this node');
    expect(joinsOf(n4)).toEqual([]);
  });

  test('the leader is asked at its address in peers, which the operator may have corrected', () => {
    const n4 = joiner('n4', 5, { committed: atOldAddresses() });
    n4.round();
    expect(joinsOf(n4)).toEqual(['join n2']);
  });

  test('a leader that peers lacks is asked at its address in the log', () => {
    const view = { committed: committed(4, ['n1', 'n7'], 3) };
    const answers = { n1: follower('n1', 'c', view), n7: leader('n7', 'c', view) };
    const n2 = new EmptyNode({ name: 'n2', answers });
    n2.round();
    n2.round();
    expect(joinsOf(n2)).toEqual(['join n7']);
  });

  test.each([
    [5, 'nodes join in the order of their names, and n4 comes first'],
    [3, 'it has no room, since its size is 3'],
    [undefined, 'it has no room, since its size is 3'],
  ])('a later node does not ask, since it would leave a gap (size %s)', (size, reason) => {
    const n10 = joiner('n10', size);
    expect(n10.round()).toMatch(reason);
    expect(joinsOf(n10)).toEqual([]);
  });
});
