// An empty node founds a cluster with other empty nodes.
import { describe, expect, test } from 'vitest';
import type { EmptyAnswer } from '../../../src/base/inquiry.ts';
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
  NAMES,
  node,
  recorded,
  SILENT,
} from './answers.ts';
import { EmptyNode, made, outcomeOf, type Script } from './empty-node.ts';

const FOUNDS = { way: 'founds' };
const OVERTAKEN = 'another member is founding the cluster';
const WITH_N4 = [...NAMES, 'n4'];
const WITNESS = incarnation('w');

describe('[empty-twice] a cluster is founded only after all founders have answered twice that they are empty', () => {
  test('the first founder reads the store between the questions, and records the cluster before it has a directory', () => {
    const n1 = new EmptyNode();
    const member = made(n1.round());
    expect(n1.events).toEqual(['look n2', 'look n3', 'list', 'found n2', 'found n3', 'record', 'create']);
    const founding = foundingOf(member.clusterId, '123');
    const { clusterId, founders } = founding;
    expect(member).toEqual({ way: 'founds', clusterId, members: founders, isLate: false, founding });
    expect(n1.records).toEqual([{ ...LABEL, clusterId, founders: incarnations('123'), serial: n1.nextSerial }]);
    expect(n1.inquiries[2]).toEqual({ from: node('n1'), incarnation: incarnation('1'), wish: 'found' });
  });

  test('the founders are asked twice without a store too', () => {
    const n1 = new EmptyNode({ hasStore: false });
    expect(n1.round()).toMatchObject(FOUNDS);
    expect(n1.events).toEqual(['look n2', 'look n3', 'found n2', 'found n3', 'create']);
  });

  describe.each(['look', 'found'] as const)('the answer to "%s"', (wish) => {
    const outcomeIf = (name: string, answer: EmptyAnswer | string, script?: Script): unknown => {
      const n1 = new EmptyNode(script);
      const outcome = n1.at(`${wish} ${name}`, () => (n1.answers[name] = answer)).round();
      return n1.records.length > 0 ? 'the cluster is recorded' : outcome;
    };

    test.each(['n2', 'n3'])('silence of %s is no yes', (name) => {
      expect(outcomeIf(name, SILENT)).toMatch(`this node is empty, and gets no answer from ${name} (${SILENT}).`);
    });

    test.each<[Partial<EmptyAnswer>, string]>([
      [{ name: 'n3' }, 'n3 answers at its address'],
      [{ founders: ['n1', 'n2'] }, 'its founders are n1, n2, not n1, n2, n3'],
      [{ founders: ['n1', 'n2', 'n4'] }, 'its founders are n1, n2, n4, not n1, n2, n3'],
      [{ label: { name: '', shard: '' } }, 'it has another cluster-name or shard'],
      [{ label: { name: 'shop', shard: 's2' } }, 'it has another cluster-name or shard'],
      [{ store: 'another' }, 'it has another object-store'],
      [{ store: '' }, 'it has another object-store'],
      [{ objection: 'it was removed' }, 'it was removed'],
    ])('a founder with %j prevents the founding', (fields, reason) => {
      expect(outcomeIf('n2', emptyAnswer('n2', fields))).toMatch(`no cluster is founded because of n2: ${reason}`);
    });

    test('a node that is no founder prevents the founding by an objection', () => {
      const n4 = emptyAnswer('n4', { objection: 'it was removed' });
      expect(outcomeIf('n4', n4, { peers: WITH_N4 })).toMatch('because of n4: it was removed');
    });
  });

  test.each(['n2', 'n3', 'n4'])('a directory that %s has at the second question prevents the founding', (name) => {
    const n1 = new EmptyNode({ peers: WITH_N4 });
    n1.at('list', () => (n1.answers[name] = follower(name, 'old')));
    expect(n1.round()).toBe(OVERTAKEN);
    expect(n1.records).toEqual([]);
  });

  test.each([
    ['n2', '1a3'],
    ['n3', '12a'],
  ])('the founding begins again if %s has a new incarnation, since it may have had data', (name, founders) => {
    const n1 = new EmptyNode();
    n1.at('list', () => (n1.answers[name] = emptyAnswer(name, { incarnation: incarnation('a') })));
    expect(n1.round()).toMatch('a founder has lost its directory during the founding');
    expect(n1.records).toEqual([]);
    expect(made(n1.round()).members).toEqual(foundingOf('', founders).founders);
  });

  test('a node heeds its own objection, also one that arises between the questions', () => {
    let objection = '';
    const n1 = new EmptyNode({ objection: () => objection }).at('list', () => (objection = 'a member connects'));
    expect(n1.round()).toMatch('because of n1: a member connects');
  });

  test('a node without a store does not found with a node that has one', () => {
    expect(outcomeOf({ hasStore: false, answers: { n2: emptyAnswer('n2') } })).toMatch('it has another object-store');
  });

  test.each(['list', 'record', 'create'] as const)('a failure of "%s" ends the round without a directory', (step) => {
    const n1 = new EmptyNode().fails(step);
    expect(n1.round()).toBe(`${step} failed`);
    expect(n1.events.at(-1)).toBe(step);
    expect(n1.roundAfter(10_000)).toMatchObject(FOUNDS);
    expect(n1.events).toEqual(['look n2', 'look n3', 'list', 'found n2', 'found n3', 'record', 'create']);
  });
});

describe('the rounds', () => {
  test('a node that waits pauses between its rounds, so that it does not flood the others', () => {
    const n1 = new EmptyNode({ answers: { n2: SILENT } });
    n1.round();
    expect(n1.clock.nowMs).toBeGreaterThan(50);
  });

  test('the rounds end once the node has its directory', () => {
    const n1 = new EmptyNode();
    n1.round();
    expect(n1.clock.timers).toEqual([]);
  });
});

describe('[overtaken-drops-round] a node that answers the second question drops its round', () => {
  const founding = foundingOf('old', '123');
  const ROUNDS: [string, Script][] = [
    ['founds a cluster', {}],
    ['finishes a founding', { answers: { n2: follower('n2', 'old', { founding }) } }],
    ['rejoins', { answers: { n2: leader('n2', 'old') } }],
  ];

  test.each(ROUNDS)('a node that %s makes its directory only in the next round', (_, script) => {
    const n1 = new EmptyNode(script);
    expect(n1.at('look n3', () => n1.asked('found')).round()).toBe(OVERTAKEN);
    expect(n1.round()).toHaveProperty('way');
  });

  test.each(ROUNDS)('a node that %s goes on after other questions', (_, script) => {
    const n1 = new EmptyNode(script);
    expect(n1.at('look n3', () => [n1.asked('look'), n1.asked('join')]).round()).toHaveProperty('way');
  });

  test('the question counts although a later one only looks', () => {
    const n1 = new EmptyNode();
    expect(n1.at('look n3', () => [n1.asked('found'), n1.asked('look')]).round()).toBe(OVERTAKEN);
  });

  test('the question counts until the last moment', () => {
    const n1 = new EmptyNode();
    expect(n1.at('record', () => n1.asked('found')).round()).toBe(OVERTAKEN);
  });

  test.each([
    ['look n3', 0],
    ['restore', 1],
  ] as const)('a founder with a backup to restore is asked at "%s", after %i restores', (step, restores) => {
    const n2 = leader('n2', 'new', { founding: foundingOf('new', '123', { backup: backupOf('old') }) });
    const n1 = new EmptyNode({ answers: { n2 } });
    expect(n1.at(step, () => n1.asked('found')).round()).toBe(OVERTAKEN);
    expect(n1.restores).toHaveLength(restores);
  });
});

describe('the founders', () => {
  test('the founders are the first peers as people count, and the other peers need not answer or agree', () => {
    for (const n10 of [SILENT, emptyAnswer('n10', { founders: ['n10'], store: '' })]) {
      const { members } = made(outcomeOf({ peers: ['n10', 'n2', 'n1'], size: 2, answers: { n10 } }));
      expect(members).toEqual(foundingOf('', '123').founders.slice(0, 2));
    }
  });

  test('a single node founds alone', () => {
    expect(outcomeOf({ peers: ['n1'], size: 1 })).toMatchObject({ way: 'founds', members: [{ name: 'n1' }] });
  });

  test.each(['n2', 'n4'])('%s leaves the founding to the first founder, and passes its obstacle on', (name) => {
    const other = new EmptyNode({ name, peers: WITH_N4 });
    expect(other.round()).toBe('n1 is founding the cluster');
    expect(other.events.filter((event) => !event.startsWith('look'))).toEqual([]);
    other.answers['n1'] = emptyAnswer('n1', { obstacle: 'the store is down' });
    expect(other.round()).toBe('the store is down');
  });

  test('a witness needs no store, and leaves the founding to the first founder with data', () => {
    const n1 = emptyAnswer('n1', { incarnation: WITNESS, store: '' });
    expect(made(outcomeOf({ name: 'n2', answers: { n1 } })).members).toEqual(foundingOf('', 'w23').founders);
    const answers = { n2: emptyAnswer('n2'), n3: emptyAnswer('n3') };
    expect(outcomeOf({ incarnation: WITNESS, hasStore: false, answers })).toBe('n2 is founding the cluster');
  });

  test('witnesses alone found no cluster', () => {
    const answers = { n2: emptyAnswer('n2', { incarnation: WITNESS, founders: ['n1', 'n2'] }) };
    expect(outcomeOf({ size: 2, incarnation: WITNESS, answers })).toMatch('all founders have member-data no');
  });
});

describe('the id of a new cluster', () => {
  const idOf = (script: Script): string => made(outcomeOf({ mayRestore: true, ...script })).clusterId;

  test('a repeated founding has the same id, so that its record replaces the earlier one', () => {
    const id = idOf({});
    expect(id).toMatch(/^[0-9a-f]{16}$/);
    expect(idOf({ stored: [recorded(id, 1, { founders: '123' })] })).toBe(id);
  });

  test('other incarnations, another predecessor or another backup give another id', () => {
    const old = recorded('old', 1, { founders: 'abc' });
    const scripts: Script[] = [
      {},
      { answers: { n3: emptyAnswer('n3', { incarnation: incarnation('d') }) } },
      { stored: [old] },
      { stored: [archived('old', 1, 2, { founders: 'abc' })] },
    ];
    expect(new Set(scripts.map(idOf)).size).toBe(scripts.length);
  });
});

describe('the answer of an empty node', () => {
  test('the answer has all that the founders compare', () => {
    expect(new EmptyNode({ name: 'n2' }).asked('look')).toEqual(emptyAnswer('n2'));
    const restored = { clusterId: 'new', backup: backupOf('old') };
    const n1 = new EmptyNode({ size: 2, hasStore: false, mayRestore: true, restored, objection: () => 'no' });
    expect(n1.asked('found')).toEqual(
      emptyAnswer('n1', {
        founders: ['n1', 'n2'],
        store: '',
        mayRestore: true,
        restoredAs: 'new',
        mayReplace: ['old'],
        objection: 'no',
      }),
    );
  });

  test('a node with a cluster-id objects to a founding, unless its restore has that id', () => {
    const objectionOf = (script: Script): string =>
      new EmptyNode({ clusterId: 'mine', ...script }).asked('look').objection;
    const restoredAs = (clusterId: string): Script => ({ restored: { clusterId, backup: backupOf('old') } });
    expect(objectionOf({})).toMatch('it has cluster-id mine');
    expect(objectionOf(restoredAs('other'))).toMatch('it has cluster-id mine');
    expect(objectionOf(restoredAs('mine'))).toBe('');
  });
});

describe("[not-beside-redis] no cluster begins empty while a node has Redis's files", () => {
  const FILES = 'Redis has left its data';
  const holder = (name: string, more: Partial<EmptyAnswer> = {}): EmptyAnswer =>
    emptyAnswer(name, { redisFiles: FILES, ...more });

  test.each([true, false])('the founding waits until all files are gone; with a store: %s', (hasStore) => {
    let own = FILES;
    const n1 = new EmptyNode({ hasStore, redisFiles: () => own });
    const clean = n1.answers['n3'] as EmptyAnswer;
    n1.answers['n3'] = { ...clean, redisFiles: FILES };
    expect(n1.round()).toBe(`no cluster is founded because of n1, n3: ${FILES}`);
    expect(n1.asked('look').redisFiles).toBe(FILES);
    own = '';
    expect(n1.roundAfter(10_000)).toBe(`no cluster is founded because of n3: ${FILES}`);
    expect(n1.asked('look').obstacle, 'the other founders repeat it').toMatch('because of n3');
    expect(n1.records).toEqual([]);
    n1.answers['n3'] = clean;
    expect(n1.roundAfter(10_000)).toMatchObject(FOUNDS);
  });

  test('the files of a witness count, and those of a node that is no founder', () => {
    expect(outcomeOf({ answers: { n2: holder('n2', { incarnation: WITNESS }) } })).toMatch('because of n2');
    expect(outcomeOf({ peers: WITH_N4, answers: { n4: holder('n4') } })).toMatch('because of n4');
  });

  test.each<[string, Script]>([
    ['a rejoin', { answers: { n2: leader('n2', 'c') } }],
    ["an operator's restore", { restored: { clusterId: 'new', backup: backupOf('old') } }],
    ['restore-if-empty', { mayRestore: true, stored: [archived('old', 1, 2)], answers: { n2: holder('n2') } }],
  ])('%s is not refused', (_, script) => {
    const member = made(outcomeOf({ ...script, redisFiles: () => FILES }));
    expect(member.way === 'rejoins' || member.founding?.backup?.clusterId === 'old').toBe(true);
  });
});
