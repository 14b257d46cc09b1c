// A node with a data directory finds out whether that directory has a future. The node is n1 of cluster "own".
import { describe, expect, test } from 'vitest';
import type { ConfigurationAt } from '../../../src/base/configuration.ts';
import type { InquiryAnswer } from '../../../src/base/inquiry.ts';
import { begun, type Job } from '../../../src/base/job.ts';
import { type Fate, fateAtStart, fateByPeers, type OwnDirectory } from '../../../src/log/founding/own-directory.ts';
import { committed, emptyAnswer, follower, leader, NAMES, orderFor, SILENT } from './answers.ts';

type Answers = ReadonlyArray<InquiryAnswer | string>;

const atOnce = <Result>(result: Result): Job<Result> => begun((done) => done(result));

const directory = (answers: Answers, nodeId = 1): OwnDirectory => ({
  clusterId: 'own',
  nodeId,
  askAll: () => atOnce(answers),
});

const resultOf = (job: Job<Fate>): unknown => job.next().value;

function noPause(reason: string): never {
  throw new Error(`the node waits: ${reason}`);
}

function withoutN1(index: number): { committed: ConfigurationAt } {
  const { configuration } = committed(index, NAMES);
  return { committed: { index, configuration: { ...configuration, members: configuration.members.slice(1) } } };
}

const SUCCESSOR = leader('n3', 'next', { replaces: 'own' });

describe('[successor-has-begun] a node gives up its cluster only on an order, or for a successor that has begun', () => {
  test.each<[string, Answers, Fate]>([
    ['silence and empty nodes tell nothing', [SILENT, emptyAnswer('n3', { order: orderFor('own').text })], 'unknown'],
    ['a follower tells nothing', [follower('n2', 'own')], 'unknown'],
    ['a leader shows that the cluster is current', [follower('n2', 'own'), leader('n3', 'own')], 'current'],
    ['the leader of another cluster tells nothing', [leader('n2', 'other')], 'unknown'],
    ['the successor of another cluster tells nothing', [leader('n2', 'next', { replaces: 'other' })], 'unknown'],
    ['a successor with a leader replaces the cluster', [SILENT, SUCCESSOR], 'replaced'],
    ['a successor with a leader replaces a cluster that still has one', [leader('n2', 'own'), SUCCESSOR], 'replaced'],
    ['a successor with a leader counts before a removal', [leader('n2', 'own', withoutN1(5)), SUCCESSOR], 'replaced'],
    ['a successor without a leader may have been called off', [{ ...SUCCESSOR, leads: false }], 'unknown'],
  ])('%s', (_, answers, fate) => {
    expect(resultOf(fateByPeers(directory(answers), undefined))).toBe(fate);
    expect(resultOf(fateAtStart(directory(answers), undefined, undefined, noPause))).toBe(fate);
  });

  test.each([
    ['own', 'replaced'],
    ['other', 'current'],
  ])('an order for cluster "%s" leaves a running cluster %s', (clusterId, fate) => {
    expect(resultOf(fateAtStart(directory([leader('n2', 'own')]), orderFor(clusterId), undefined, noPause))).toBe(fate);
  });

  test.each<[string, Answers, string, Fate]>([
    ['the store shows the successor if no node answers', [SILENT], 'own', 'replaced'],
    [
      'the store shows the successor if old directories have returned together',
      [follower('n2', 'own')],
      'own',
      'replaced',
    ],
    ['the successor of another cluster in the store tells nothing', [SILENT], 'other', 'unknown'],
    ['the store is not asked if a leader answers', [leader('n2', 'own')], 'own', 'current'],
    ['the store is not asked about a removed member', [follower('n2', 'own', withoutN1(5))], 'own', 'removed'],
  ])('%s', (_, answers, replaced, fate) => {
    const backups = {
      successorsOf: (id: string) => atOnce(id === replaced ? ['next'] : []),
      isDisowned: () => atOnce(false),
      hasArchived: () => atOnce(true),
    };
    expect(resultOf(fateAtStart(directory(answers), undefined, backups, noPause))).toBe(fate);
  });
});

describe('[silence-is-no-answer] a node that has read the record of a successor waits for an answer', () => {
  const LATE = 'no answer within 5000 ms';

  /** Each round has the answers of the peers, and those of the store about each successor. */
  function outcome(rounds: ReadonlyArray<[Answers, Record<string, boolean | string>]>): [unknown, string[]] {
    const reasons: string[] = [];
    const round = () => rounds[reasons.length]!;
    const own = { ...directory([]), askAll: () => atOnce(round()[0]) };
    const backups = {
      successorsOf: () => atOnce(Object.keys(round()[1])),
      isDisowned: () => atOnce(false),
      hasArchived: (id: string) => atOnce(round()[1][id]!),
    };
    return [resultOf(fateAtStart(own, undefined, backups, (reason) => atOnce(void reasons.push(reason)))), reasons];
  }

  test.each<[string, Answers, boolean | string, Fate]>([
    ['the store shows an archive', [SILENT], true, 'replaced'],
    ['the store shows that there is no archive', [SILENT], false, 'unknown'],
    ['its own leader answers', [leader('n2', 'own')], LATE, 'current'],
    ['the leader of the successor answers', [SUCCESSOR], LATE, 'replaced'],
  ])('until %s', (_, answers, answer, fate) => {
    const reason: unknown = expect.stringMatching(/^cluster next was to replace this one, .*: no answer within/);
    expect(
      outcome([
        [[SILENT], { next: LATE }],
        [[follower('n2', 'own')], { next: LATE }],
        [answers, { next: answer }],
      ]),
    ).toEqual([fate, [reason, reason]]);
  });

  test('a founding that was called off does not answer for another', () => {
    const [fate, reasons] = outcome([
      [[SILENT], { first: LATE, second: false }],
      [[SILENT], { first: LATE, second: true }],
    ]);
    expect([fate, reasons.length]).toEqual(['replaced', 1]);
  });
});

describe('a node gives up its directory only for a removal that its own cluster has committed', () => {
  test.each<[string, Answers, Fate]>([
    ['any member can tell of the removal', [leader('n2', 'own'), follower('n3', 'own', withoutN1(1))], 'removed'],
    [
      'a configuration that has the node is no removal',
      [leader('n2', 'own', { committed: committed(5, NAMES) })],
      'current',
    ],
    ['the members that a node was created with are no removal', [follower('n2', 'own', withoutN1(0))], 'unknown'],
    ['the configuration of another cluster is no removal', [leader('n2', 'other', withoutN1(5))], 'unknown'],
  ])('%s', (_, answers, fate) => {
    expect(resultOf(fateByPeers(directory(answers), undefined))).toBe(fate);
  });

  test('a configuration from before the node joined is no removal', () => {
    const lagging = follower('n2', 'own', { committed: committed(5, NAMES) });
    expect(resultOf(fateByPeers(directory([lagging], 4), undefined))).toBe('unknown');
  });
});

describe('[disowned-not-entered] a disowned successor replaces nothing', () => {
  test.each<[string, Answers, boolean | string, Fate]>([
    ['its record and archive do not count', [SILENT], true, 'unknown'],
    ['its leader does not count', [SUCCESSOR, leader('n2', 'own')], true, 'current'],
    ['its archive counts while the store does not say', [SILENT], 'no answer', 'replaced'],
    ['its leader counts while the store does not say', [SUCCESSOR], 'no answer', 'replaced'],
  ])('%s', (_, answers, isDisowned, fate) => {
    const named: string[] = [];
    const own = { ...directory(answers), replacedBy: (id: string) => void named.push(id) };
    const backups = {
      successorsOf: () => atOnce(['next']),
      hasArchived: () => atOnce(true),
      isDisowned: () => atOnce(isDisowned),
    };
    expect(resultOf(fateAtStart(own, undefined, backups, noPause))).toBe(fate);
    expect(named).toEqual(fate === 'replaced' ? ['next'] : []);
  });
});
