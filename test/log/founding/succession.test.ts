// A trial of a recovery has replaced cluster "own" in the store, and an operator disowns it.
import { describe, expect, test } from 'vitest';
import { archived, backupOf, emptyAnswer, incarnation, leader, orderFor } from './answers.ts';
import { EmptyNode, made, outcomeOf, type Script } from './empty-node.ts';

const OWN = archived('own', 10, 20, { founders: 'abc' });
const TRIAL = archived('trial', 30, 40, { founders: 'def', predecessor: 'own', isOrdered: true });
const DISOWNED = [OWN, { ...TRIAL, isDisowned: true }];
const WAITS: Script = { former: 'own', successor: 'trial', stored: [OWN, TRIAL] };
const TRIAL_LEADS = { n2: leader('n2', 'trial', { replaces: 'own' }) };

describe('[resumes-if-disowned] a node that waits for a successor', () => {
  test('says that its data are whole, and goes back to them once the successor is disowned', () => {
    const n1 = new EmptyNode(WAITS);
    n1.round();
    expect(n1.round()).toMatch(
      /^this node's data of cluster own are whole, .* cluster trial .* write was at 1970-01-01T00:00:00.040Z.* holdfast disown trial/,
    );
    n1.waitFor(10_000);
    expect(n1.hasResumed).toBe(false);
    n1.disown('trial');
    n1.waitFor(4000);
    expect([n1.hasResumed, n1.records, n1.events.includes('create')]).toEqual([true, [], false]);
  });

  test('neither goes back nor enters the successor while the store is silent', () => {
    const n1 = new EmptyNode({ ...WAITS, answers: TRIAL_LEADS });
    n1.silence = 'timed out';
    n1.waitFor(10_000);
    expect(n1.reasons.at(-1)).toMatch(/are whole, .* does not say whether that cluster was disowned: timed out$/);
    expect([n1.hasResumed, n1.events.includes('create')]).toEqual([false, false]);
    n1.silence = undefined;
    n1.waitFor(4000);
    expect(n1.events).toContain('create');
  });

  test('a witness enters the successor although the store is silent', () => {
    const n1 = new EmptyNode({ ...WAITS, answers: TRIAL_LEADS, incarnation: incarnation('w') });
    n1.silence = 'timed out';
    expect(n1.round()).toMatchObject({ clusterId: 'trial' });
  });

  test.each(['look n2', 'record'] as const)(
    'restores no backup over its data if the disowning comes at "%s"',
    (step) => {
      const n1 = new EmptyNode({ ...WAITS, order: orderFor('trial') });
      n1.at(step, () => n1.disown('trial')).waitFor(10_000);
      expect([n1.hasResumed, n1.events.includes('create')]).toEqual([true, false]);
    },
  );
});

describe('[whole-data-stay] restore-if-empty', () => {
  test.each<[string, Script]>([
    ['n1', WAITS],
    ['n3', { stored: [OWN, TRIAL], answers: { n3: emptyAnswer('n3', { waitsFor: 'trial' }) } }],
  ])('does not restore a successor over the whole data of %s', (name, script) => {
    const n1 = new EmptyNode({ ...script, mayRestore: true });
    expect(n1.round()).toMatch(`restore-if-empty does not act while older data are left on ${name}.`);
    expect([n1.restores, n1.asked('look').waitsFor]).toEqual([[], script.successor]);
  });
});

test.each<[string, Script]>([
  ['n1', WAITS],
  ['n3', { answers: { n3: emptyAnswer('n3', { waitsFor: 'trial' }) } }],
])('a store with several clusters does not invite a rollback while %s has whole data', (name, script) => {
  const reason = outcomeOf({ ...script, stored: [OWN, TRIAL, archived('other', 50, 60)] });
  expect(reason).toMatch(`data are left on ${name}, and no member has a newer directory`);
  expect(reason).not.toMatch(/all members are empty|Choose one|To begin empty/);
});

describe('[disowned-not-entered] a disowned cluster', () => {
  test('is not entered, although it has a leader', () => {
    expect(outcomeOf({ stored: DISOWNED, answers: TRIAL_LEADS })).toMatch('n2 runs cluster trial, which was disowned');
  });

  test('does not keep a node from entering the cluster that it was to replace', () => {
    const answers = { ...TRIAL_LEADS, n3: leader('n3', 'own') };
    expect(outcomeOf({ stored: DISOWNED, answers })).toMatchObject({ clusterId: 'own' });
    expect(outcomeOf({ stored: [OWN, TRIAL], answers })).toMatchObject({ clusterId: 'trial' });
  });

  test('an empty node enters a successor although the store is silent', () => {
    const n1 = new EmptyNode({ stored: [OWN, TRIAL], answers: TRIAL_LEADS });
    n1.silence = 'timed out';
    expect(n1.round()).toMatchObject({ clusterId: 'trial' });
  });

  test('is not continued when all directories are lost', () => {
    expect(made(outcomeOf({ stored: DISOWNED, mayRestore: true })).founding?.backup).toEqual(backupOf('own'));
  });

  test('does not use up the recovery of the cluster that it was to replace', () => {
    expect(outcomeOf({ stored: DISOWNED, order: orderFor('own') })).toMatchObject({ replaces: 'own' });
  });
});
