// Empty founders begin a cluster with earlier data: by restore-if-empty, an operator's restore, or a recovery order.
import { describe, expect, test } from 'vitest';
import type { StoredCluster } from '../../../src/base/cluster-record.ts';
import type { EmptyAnswer, MemberAnswer } from '../../../src/base/inquiry.ts';
import {
  archived,
  backupOf,
  emptyAnswer,
  follower,
  foundingOf,
  incarnation,
  incarnations,
  LABEL,
  leader,
  MOMENT,
  orderFor,
  recorded,
  SILENT,
  withoutBackup,
} from './answers.ts';
import { EmptyNode, LONG_MS, made, outcomeOf, QUIET_MS, type Script } from './empty-node.ts';

const FOUNDS = { way: 'founds' };
const OLD = archived('old', 10, 20, { founders: 'abc' });
/** Successor of OLD that has ended before it archived anything. */
const NEXT = recorded('next', 30, { founders: 'def', predecessor: 'old' });
const RESTORED = { clusterId: 'new', backup: backupOf('old') };
const ORDER = orderFor('old');
const SURVIVOR = orderFor('old', { survivor: 'n2', moment: undefined });

/** Returns the fields by which a record comes after a predecessor with a backup, or without any archive. */
const placedAfter = (id: string, { stored, nextSerial }: EmptyNode): object => ({
  serial: nextSerial,
  predecessorIndexes: Object.fromEntries(
    stored.flatMap((one) => (one.id === id && one.hasData ? [[id, one.lastIndex]] : [])),
  ),
});

const grown = (cluster: StoredCluster): StoredCluster => ({ ...cluster, lastIndex: cluster.lastIndex + 1 });

describe('[none-overlooked] empty founders begin no cluster beside an earlier one in the store', () => {
  test.each([
    ['the store has a backup of cluster old. Bring', [OLD]],
    ['the store has a backup of cluster old. Bring', [OLD, NEXT]],
    [
      'a backup of cluster old, which may or may not be this one, since it has no name',
      [{ ...OLD, record: undefined }],
    ],
    ['cluster old has run, and may have taken writes', [recorded('old', 10, { founders: 'abc' })]],
  ])('the founders wait without restore-if-empty: %s', (reason, stored) => {
    const n1 = new EmptyNode({ stored });
    expect(n1.round()).toMatch(reason);
    expect(n1.events).toEqual(['look n2', 'look n3', 'list']);
  });

  test('restore-if-empty does not choose between two clusters', () => {
    const stored = [OLD, archived('other', 30, 40)];
    expect(outcomeOf({ stored, mayRestore: true })).toMatch('several clusters that may be this one (old, other)');
  });

  test.each<[string, Script]>([
    ['the first founder', { mayRestore: true }],
    ['another founder', { answers: { n3: emptyAnswer('n3', { mayRestore: true }) } }],
  ])('restore-if-empty on %s restores the backup to its end', (_, script) => {
    const n1 = new EmptyNode({ stored: [OLD], ...script });
    const { clusterId, founding } = made(n1.round());
    expect(n1.events.slice(2)).toEqual(['list', 'restore', 'list', 'found n2', 'found n3', 'record', 'create']);
    expect(n1.restores).toEqual([['old', undefined, false]]);
    expect(n1.reasons).toEqual(['the backup of cluster old is being restored']);
    expect(founding).toEqual(foundingOf(clusterId, '123', { backup: backupOf('old') }));
    expect(n1.records).toEqual([
      { ...LABEL, clusterId, predecessor: 'old', founders: incarnations('123'), ...placedAfter('old', n1) },
    ]);
  });

  test('restore-if-empty on a node that is no founder does not count', () => {
    const answers = { n4: emptyAnswer('n4', { mayRestore: true }) };
    expect(outcomeOf({ stored: [OLD], peers: ['n1', 'n2', 'n3', 'n4'], answers })).toMatch('has a backup');
  });

  test.each([
    ['the backup before it', [OLD, NEXT], backupOf('old')],
    ['no data', [recorded('next', 30, { founders: 'def' })], undefined],
  ])('the successor of a cluster without a backup begins with %s', (_, stored, backup) => {
    const n1 = new EmptyNode({ stored, mayRestore: true });
    expect(made(n1.round()).founding?.backup).toEqual(backup);
    expect(n1.records).toMatchObject([{ predecessor: 'next' }]);
    expect(n1.reasons).toEqual([`the backup of cluster ${backup?.clusterId ?? 'next'} is being restored`]);
  });

  test('the record of the founders’ own interrupted attempt is no earlier cluster', () => {
    const attempt = recorded('attempt', 30, { founders: '123', predecessor: 'old' });
    const n1 = new EmptyNode({ stored: [OLD, attempt], mayRestore: true });
    expect(n1.round()).toMatchObject(FOUNDS);
    expect(n1.records).toMatchObject([{ predecessor: 'old' }]);
  });

  test.each([
    ['the last cluster has grown', [OLD, grown(NEXT)], 'next'],
    ['the cluster with the backup has grown', [grown(OLD), NEXT], 'old'],
    ['a successor has appeared', [OLD, NEXT, recorded('new', 40, { founders: 'ghi', predecessor: 'next' })], 'next'],
    ['a second line has appeared', [OLD, NEXT, archived('other', 40, 50)], 'old'],
  ])('nothing is founded if %s during the restore', (_, stored, id) => {
    const n1 = new EmptyNode({ stored: [OLD, NEXT], mayRestore: true }).listsNext(stored);
    expect(n1.round()).toMatch(`the archive of cluster ${id} in the store still grows`);
  });

  test.each([
    ['gets its first one', [OLD]],
    ['gets a rival', [recorded('old', 10, { founders: 'abc' }), archived('other', 40, 50)]],
  ])('nothing is founded if a cluster without a backup %s meanwhile', (_, stored) => {
    const n1 = new EmptyNode({ stored: [recorded('old', 10, { founders: 'abc' })], mayRestore: true });
    expect(n1.listsNext(stored).round()).toMatch('the archive of cluster old in the store still grows');
  });

  test('restore-if-empty acts at once when it is set, without the pause after a refusal', () => {
    const n1 = new EmptyNode({ stored: [OLD] });
    expect(n1.round()).toMatch('has a backup');
    n1.answers['n2'] = emptyAnswer('n2', { mayRestore: true });
    expect(n1.round()).toMatchObject(FOUNDS);
  });
});

describe.each<[string, Script]>([
  ['restore-if-empty', { mayRestore: true }],
  ['a recovery order', { order: ORDER }],
  ['a recovery order beside restore-if-empty', { order: ORDER, mayRestore: true }],
])('%s replaces only a cluster that has stopped', (_, script) => {
  const restoring = (): EmptyNode => new EmptyNode({ stored: [OLD], ...script });

  test.each([0, QUIET_MS / 2, 2 * QUIET_MS])('the archive is watched for the quiet time (restore of %i ms)', (ms) => {
    const n1 = restoring();
    const listedMs: number[] = [];
    const note = (): unknown => listedMs.push(n1.clock.nowMs);
    n1.at('list', note).at('list', note);
    n1.at('restore', () => (n1.clock.nowMs += ms));
    expect(n1.roundAfter(LONG_MS)).toMatchObject(FOUNDS);
    expect(listedMs[1]! - listedMs[0]!).toBeGreaterThanOrEqual(QUIET_MS);
    expect(listedMs[1]! - listedMs[0]!).toBeLessThan(Math.max(QUIET_MS, ms) + 10);
  });

  test('an archive that has grown is refused for good, since its cluster may only be idle later', () => {
    const n1 = restoring().listsNext([grown(OLD)]);
    const reason = n1.round();
    expect(reason).toMatch('the archive of cluster old in the store still grows');
    expect(n1.roundAfter(1000 * LONG_MS)).toBe(reason);
    n1.answers['n2'] = { ...(n1.answers['n2'] as EmptyAnswer), mayRestore: true };
    expect(n1.round()).toBe(reason);
    expect(n1.asked('look').obstacle).toBe(reason);
  });

  test('a store that fails at the second look is no sign of quiet, and is read again soon', () => {
    const n1 = restoring().at('list').fails('list');
    expect([n1.round(), n1.round()]).toEqual(['list failed', 'list failed']);
    expect(n1.roundAfter(10_000)).toMatchObject(FOUNDS);
  });

  test('a failed restore founds nothing, and is repeated only after a long pause', () => {
    const n1 = restoring().fails('restore');
    expect([n1.round(), n1.roundAfter(10_000)]).toEqual(['restore failed', 'restore failed']);
    expect(n1.roundAfter(LONG_MS)).toMatchObject(FOUNDS);
  });
});

describe('[restore-once] an operator’s restore begins a cluster by the same rules, and only once', () => {
  const restoring = (script: Script = {}): EmptyNode => new EmptyNode({ restored: RESTORED, stored: [OLD], ...script });

  test('the cluster has the id and the state of the restore', () => {
    const n1 = restoring();
    const founding = foundingOf('new', '123', { backup: RESTORED.backup });
    expect(n1.round()).toEqual({ ...FOUNDS, clusterId: 'new', members: founding.founders, isLate: false, founding });
    expect(n1.events).toEqual(['look n2', 'look n3', 'list', 'found n2', 'found n3', 'record', 'create']);
    expect(n1.records).toEqual([
      { ...LABEL, clusterId: 'new', predecessor: 'old', founders: incarnations('123'), ...placedAfter('old', n1) },
    ]);
  });

  test('a node that waits for the others does not call itself empty', () => {
    const n1 = restoring();
    n1.answers['n2'] = 'no answer';
    expect(n1.round()).toMatch(/^this node has restored data, .* answer that they have the same restore/);
  });

  test('a restore needs no store', () => {
    expect(restoring({ hasStore: false }).round()).toMatchObject({ clusterId: 'new' });
  });

  test('an imported file has no predecessor', () => {
    const n1 = restoring({ restored: { clusterId: 'new', backup: backupOf('') } });
    n1.round();
    expect(n1.records).toEqual([{ ...LABEL, clusterId: 'new', founders: incarnations('123'), serial: n1.nextSerial }]);
  });

  test.each([
    ['an archive', archived('new', 30, 40, { founders: 'def' })],
    ['only a record', recorded('new', 30, { founders: 'def' })],
    ['a record that names a minority of these founders', recorded('new', 30, { founders: 'de3' })],
  ])('a restore whose cluster has %s in the store does not begin it again', (_, cluster) => {
    const n1 = restoring({ stored: [OLD, cluster], mayRestore: true });
    expect(n1.round()).toMatch('cluster new has run already');
    expect(n1.records).toEqual([]);
  });

  test.each([
    ['are still empty', [OLD, recorded('new', 30, { founders: 'd23' })]],
    ['went into another cluster', [recorded('new', 5, { founders: 'abd' }), OLD]],
  ])('a founding whose founders %s does not use the restore up', (_, stored) => {
    expect(restoring({ stored }).round()).toMatchObject({ clusterId: 'new' });
  });

  test.each<[string, Partial<EmptyAnswer>]>([
    ['a founder with data has none', {}],
    ['a founder with data has another', { restoredAs: 'other' }],
    ['a witness has another', { restoredAs: 'other', incarnation: incarnation('w') }],
  ])('the restore waits if %s', (_, fields) => {
    const answers = { n3: emptyAnswer('n3', fields) };
    expect(restoring({ answers }).round()).toMatch('n3 lacks the restore for cluster new');
  });

  test('a first founder without the restore founds nothing', () => {
    const answers = { n3: emptyAnswer('n3', { restoredAs: 'new' }) };
    expect(outcomeOf({ answers })).toMatch('n1 lacks the restore for cluster new');
  });

  test('a witness needs no restore', () => {
    const answers = { n3: emptyAnswer('n3', { incarnation: incarnation('w') }) };
    expect(restoring({ answers }).round()).toMatchObject({ clusterId: 'new' });
  });

  test('a node with a restore enters only the cluster of that restore', () => {
    const beside = (n3: MemberAnswer | string): unknown =>
      restoring({ answers: { n2: leader('n2', 'old'), n3 } }).round();
    expect(beside(SILENT)).toMatch('this node has a restore for cluster new, but n2 has data of cluster old');
    expect(beside(follower('n3', 'new'))).toMatch('has no leader');
    expect(beside(leader('n3', 'new'))).toMatchObject({ way: 'rejoins', clusterId: 'new' });
  });
});

describe('[order-unanimous] a recovery order acts only if all founders have it', () => {
  test('the new cluster begins at the moment, and its record says which cluster it replaces', () => {
    const n1 = new EmptyNode({ order: ORDER, stored: [OLD] });
    const member = made(n1.round());
    const { clusterId } = member;
    const founding = foundingOf(clusterId, '123', { backup: backupOf('old'), replaces: 'old', isFromSurvivor: false });
    expect(member).toEqual({
      ...FOUNDS,
      clusterId,
      members: founding.founders,
      isLate: false,
      founding,
      replaces: 'old',
    });
    expect(n1.events.slice(2)).toEqual(['list', 'restore', 'list', 'found n2', 'found n3', 'record', 'create']);
    expect(n1.restores).toEqual([['old', MOMENT, false]]);
    expect(n1.reasons).toEqual([`n1 is carrying out ${ORDER.text}`]);
    const founders = incarnations('123');
    expect(n1.records).toEqual([
      { ...LABEL, clusterId, predecessor: 'old', founders, isOrdered: true, ...placedAfter('old', n1) },
    ]);
  });

  test.each<[string, Script, Partial<EmptyAnswer>, string]>([
    ['lacks the order', { order: ORDER }, {}, 'neither restore-to-moment nor restore-from-survivor'],
    ['has another order', { order: ORDER }, { order: 'another order' }, 'another order'],
    ['alone has the order', {}, { order: ORDER.text }, ORDER.text],
  ])('nothing is founded if a founder %s at either question', (_, script, fields, text) => {
    for (const wish of ['look', 'found'] as const) {
      const n1 = new EmptyNode({ stored: [OLD], mayRestore: true, ...script });
      n1.at(`${wish} n3`, () => (n1.answers['n3'] = emptyAnswer('n3', fields)));
      expect(n1.round()).toMatch(`because of n3: it has ${text};`);
    }
  });

  test('a silent founder does not have the order', () => {
    const reason = outcomeOf({ order: ORDER, former: 'old', answers: { n3: SILENT } });
    expect(reason).toMatch('this node keeps its old data, and gets no answer from n3');
    expect(reason).toMatch(`answer that they have ${ORDER.text}`);
  });

  test('a node tells its order in every question and answer', () => {
    const n1 = new EmptyNode({ order: ORDER, stored: [OLD] });
    expect(n1.asked('look', { order: ORDER.text })).toEqual(
      emptyAnswer('n1', { order: ORDER.text, mayReplace: ['old'] }),
    );
    n1.round();
    expect(n1.inquiries.map(({ order }) => order)).toEqual(Array(4).fill(ORDER.text));
  });

  test('a node objects if the asker has no order, since an older release would overlook the field', () => {
    expect(new EmptyNode({ order: ORDER }).asked('look').objection).toMatch(`it has ${ORDER.text}`);
  });

  test('a time before the named cluster restores its predecessor, and still replaces the named one', () => {
    const order = orderFor('next', { moment: { kind: 'time', timeMs: 15 }, ignoresCheckpoints: true });
    const n1 = new EmptyNode({ order, stored: [OLD, NEXT] });
    expect(n1.round()).toMatchObject({ replaces: 'next', founding: { backup: backupOf('old') } });
    expect(n1.restores).toEqual([['old', order.moment, true]]);
    expect(n1.records).toMatchObject([{ predecessor: 'next' }]);
  });

  test('only the archive of the named cluster must be quiet', () => {
    const outcomeIf = (stored: readonly StoredCluster[]): unknown =>
      new EmptyNode({ order: orderFor('next'), stored: [OLD, NEXT] }).listsNext(stored).round();
    expect(outcomeIf([grown(OLD), NEXT])).toMatchObject(FOUNDS);
    expect(outcomeIf([OLD, grown(NEXT)])).toMatch('cluster next in the store still grows');
  });

  test.each<Script>([{ stored: [archived('other', 1, 2)] }, { hasStore: false }])(
    'an order for a cluster that no store has founds nothing (%#)',
    (script) => {
      expect(outcomeOf({ order: ORDER, ...script })).toMatch('the object store has none with that id');
    },
  );
});

describe('[order-unanimous] a recovery order acts only once', () => {
  const successor = { founders: 'def', predecessor: 'old', isOrdered: true };

  test.each([
    ['a backup', archived('next', 30, 40, successor)],
    ['only some segments', withoutBackup(archived('next', 30, 40, successor))],
    ['only its record', recorded('next', 30, successor)],
  ])('an order that stays set does not undo its own cluster, which has %s', (_, next) => {
    const n1 = new EmptyNode({ order: ORDER, stored: [OLD, next] });
    expect(n1.round()).toMatch('the store has a backup of cluster next');
    expect(n1.restores).toEqual([]);
  });

  test('restore-if-empty then restores the successor, as if there were no order', () => {
    const n1 = new EmptyNode({ order: ORDER, mayRestore: true, stored: [OLD, archived('next', 30, 40, successor)] });
    const { clusterId, founding, replaces } = made(n1.round());
    expect([founding, replaces]).toEqual([foundingOf(clusterId, '123', { backup: backupOf('next') }), undefined]);
    expect(n1.records).toEqual([
      { ...LABEL, clusterId, predecessor: 'next', founders: incarnations('123'), ...placedAfter('next', n1) },
    ]);
  });

  test('the other founders fetch a state that has later users, which they could not restore alike', () => {
    const n1 = new EmptyNode({ order: ORDER, stored: [OLD] });
    n1.restoredWith = { hasLaterUsers: true };
    expect(made(n1.round()).founding).toMatchObject({ by: 'n1', isFromSurvivor: true });
  });

  test('an interrupted attempt does not use the order up', () => {
    const stored = [OLD, recorded('attempt', 30, { ...successor, founders: '123' })];
    expect(outcomeOf({ order: ORDER, stored })).toMatchObject({ replaces: 'old' });
  });
});

describe('[order-unanimous] restore-from-survivor', () => {
  const survivor = (script: Script = {}): EmptyNode =>
    new EmptyNode({ name: 'n2', order: SURVIVOR, former: 'old', stored: [OLD], ...script });

  test.each([true, false])('the survivor founds from its own directory (with a store: %s)', (hasStore) => {
    const n2 = survivor({ hasStore });
    const { clusterId, founding } = made(n2.round());
    const fields = { backup: backupOf('old'), by: 'n2', replaces: 'old', isFromSurvivor: true };
    expect(founding).toEqual(foundingOf(clusterId, '123', fields));
    expect(n2.events.filter((event) => event.startsWith('restore'))).toEqual(['restore former']);
    expect(n2.restores).toEqual([[undefined, false]]);
  });

  test('the survivor stops at the moment of the order', () => {
    const n2 = survivor({ order: { ...SURVIVOR, moment: MOMENT, ignoresCheckpoints: true } });
    n2.round();
    expect(n2.restores).toEqual([[MOMENT, true]]);
  });

  test('the first founder leaves the founding to the survivor', () => {
    expect(survivor({ name: 'n1' }).round()).toBe('n2 is founding the cluster');
  });

  test.each<[string, Script]>([
    ['a witness', { incarnation: incarnation('w') }],
    ['no founder', { order: { ...SURVIVOR, survivor: 'n4' } }],
  ])('a survivor that is %s founds nothing', (_, script) => {
    expect(survivor(script).round()).toMatch(/names n\d, which is no founder with data/);
  });

  test.each<Script>([{}, { former: 'other' }])('a survivor without that directory founds nothing (%j)', (script) => {
    const order = { ...SURVIVOR, moment: MOMENT };
    expect(outcomeOf({ name: 'n2', order, stored: [OLD], ...script })).toMatch('has no directory of cluster old');
  });

  test.each([[[OLD]], [[]]])('the survivor founds nothing while the others still archive (%#)', (stored) => {
    const n2 = survivor({ stored }).listsNext([grown(OLD)]);
    expect(n2.round()).toMatch('the archive of cluster old in the store still grows');
  });
});

describe('[order-unanimous] a node does not enter a cluster that is being replaced', () => {
  test.each<[string, Script, string]>([
    ['its order names', { order: ORDER }, `restart them by holdfast start with ${ORDER.text}`],
    ['it has given up', { former: 'old' }, 'restart them, since another cluster has replaced it'],
  ])('a node waits while the cluster that %s still runs', (_, script, advice) => {
    const answers = { n2: leader('n2', 'old') };
    expect(outcomeOf({ ...script, stored: [OLD], answers })).toMatch(`cluster old still runs on n2: ${advice}`);
  });

  test.each<Script>([{ order: ORDER }, { former: 'old' }, {}])(
    'a node enters the successor beside it (%#)',
    (script) => {
      const answers = { n2: leader('n2', 'old'), n3: leader('n3', 'new', { replaces: 'old' }) };
      expect(outcomeOf({ ...script, answers })).toMatchObject({ way: 'rejoins', clusterId: 'new', replaces: 'old' });
    },
  );

  test('a successor without a leader replaces nothing, since it may have been called off', () => {
    const answers = { n2: leader('n2', 'old'), n3: follower('n3', 'new', { replaces: 'old' }) };
    expect(outcomeOf({ answers })).toMatchObject({ way: 'rejoins', clusterId: 'old' });
  });
});

describe.each<[string, Script]>([
  ['a founding', {}],
  ['restore-if-empty', { mayRestore: true, stored: [OLD] }],
  ['an operator’s restore', { restored: RESTORED }],
  ['a recovery order', { order: ORDER, stored: [OLD] }],
  ['a late founder', { answers: { n2: follower('n2', 'c', { founding: foundingOf('c', '123') }) } }],
])('a failure of the store during %s', (_, script) => {
  test('the node waits, tells the others why, and reads the store again only after a pause', () => {
    const n1 = new EmptyNode(script).fails('list');
    expect([n1.roundAfter(LONG_MS), n1.round()]).toEqual(['list failed', 'list failed']);
    expect(n1.events).toEqual(['look n2', 'look n3']);
    expect(n1.asked('look').obstacle).toBe('list failed');
    expect(n1.roundAfter(10_000)).toMatchObject(FOUNDS);
  });

  test('a broken invariant ends the process, and is no reason to wait', () => {
    const n1 = new EmptyNode(script).fails('list', new TypeError('a bug'));
    expect(() => n1.round()).toThrow('a bug');
    expect(n1.reasons).toEqual([]);
  });
});

test.each<[string, Script]>([
  ['has a backup', { stored: [OLD] }],
  ['several clusters', { stored: [OLD, archived('other', 30, 40)], mayRestore: true }],
  ['has run already', { restored: RESTORED, stored: [archived('new', 30, 40)] }],
  [
    'was founded later',
    { stored: [archived('c', 30, 40)], answers: { n2: follower('n2', 'c', { founding: foundingOf('c', '123') }) } },
  ],
])('the refusal "%s" stands for a pause, and ends once the operator has cleared the store', (text, script) => {
  const n1 = new EmptyNode(script);
  expect(n1.round()).toMatch(text);
  expect(n1.asked('look').obstacle).toMatch(text);
  n1.stored = [];
  expect(n1.round()).toMatch(text);
  expect(n1.roundAfter(10_000)).toMatchObject(FOUNDS);
});

test('restore-if-empty goes back over a predecessor that returned volumes show to be abandoned', () => {
  // The second founding took the first for a cluster that may have run. Now two founders of the first are empty again.
  const stored = [
    recorded('first', 1, { founders: 'a23' }),
    recorded('second', 2, { founders: 'bcd', predecessor: 'first' }),
  ];
  const n1 = new EmptyNode({ stored, mayRestore: true });
  expect(made(n1.round()).founding?.backup).toBeUndefined();
  expect(n1.restores).toEqual([]);
});
