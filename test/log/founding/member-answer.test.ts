// A member answers a node that starts.
import { expect, test } from 'vitest';
import type { Inquiry, MemberView } from '../../../src/base/inquiry.ts';
import { memberAnswer } from '../../../src/log/founding/member-answer.ts';
import { committed, foundingOf, incarnation, LABEL, NAMES, node } from './answers.ts';

const SELF = { name: 'n1', label: LABEL, clusterId: 'own', founding: foundingOf('own', 'abc'), replaces: 'old' };
const VIEW: MemberView = { leads: false, committed: committed(5, NAMES), askerIncarnation: '', refusal: 'no room' };
const LOOK: Inquiry = { from: node('n4'), incarnation: incarnation('4'), wish: 'look' };

test('the answer has the member’s directory and the view of consensus', () => {
  expect(memberAnswer(SELF, LOOK, { inquire: () => VIEW })).toEqual({ kind: 'member', ...SELF, ...VIEW });
});

test('a member whose consensus has stopped gives no answer', () => {
  expect(memberAnswer(SELF, LOOK, { inquire: () => undefined })).toBeUndefined();
});

test.each<[Partial<Inquiry>, boolean]>([
  [{ wish: 'join', clusterId: 'own' }, true],
  [{ wish: 'join', clusterId: 'other' }, false],
  [{ wish: 'join' }, false],
  [{ wish: 'look', clusterId: 'own' }, false],
  [{ wish: 'found', clusterId: 'own' }, false],
])('[leader-admits] a node is added only if it asks to join this very cluster: %j', (fields, joins) => {
  const inquiry = { ...LOOK, ...fields };
  const calls: unknown[] = [];
  memberAnswer(SELF, inquiry, { inquire: (...args) => void calls.push(args) });
  expect(calls).toEqual([[inquiry, joins]]);
});
