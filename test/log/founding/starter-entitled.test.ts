// Neither a trial nor another cluster takes a cluster's place, or its backup, unless an operator says so.
import { describe, expect, test } from 'vitest';
import type { StoredCluster } from '../../../src/base/cluster-record.ts';
import { descentOf } from '../../../src/log/founding/descent.ts';
import { archived, backupOf, emptyAnswer, LABEL, orderFor, recorded } from './answers.ts';
import { EmptyNode, made, outcomeOf, type Script } from './empty-node.ts';

const OLD = archived('old', 10, 20, { founders: 'abc' });
const ORDER = orderFor('old');

describe('[replaces-by-right] restore-to-moment', () => {
  const script = { order: ORDER, stored: [OLD], replaced: [] };

  test.each<Script>([{}, { replaced: ['other'] }, { mayRestore: true }])(
    'founders without a directory of the cluster restore and record nothing (%j)',
    (more) => {
      const n1 = new EmptyNode({ ...script, ...more });
      expect(n1.round()).toMatch(/no founder has a directory of it.* set replaces-cluster old/);
      expect([n1.restores, n1.records]).toEqual([[], []]);
    },
  );

  test.each<Script>([
    { former: 'old' },
    { replaced: ['old'] },
    { answers: { n3: emptyAnswer('n3', { order: ORDER.text, mayReplace: ['old'] }) } },
  ])('needs only one founder with a directory or with replaces-cluster (%#)', (more) => {
    expect(outcomeOf({ ...script, ...more })).toMatchObject({ replaces: 'old' });
  });
});

describe('[replaces-by-right] holdfast restore', () => {
  const restored = { clusterId: 'new', backup: backupOf('old') };

  /** Returns the store after the restored cluster has made a backup, while the old one was idle. */
  function storeAfter(replaced: readonly string[]): StoredCluster[] {
    const n1 = new EmptyNode({ restored, stored: [OLD], replaced });
    expect(made(n1.round()).founding?.isCopy).toBe(replaced.length === 0 || undefined);
    return [OLD, { ...archived('new', 30, 40), record: n1.records[0] }];
  }

  test('restore-if-empty never takes a trial for the cluster, and takes the cluster once the trial is disowned', () => {
    const n1 = new EmptyNode({ stored: storeAfter([]), mayRestore: true });
    expect(n1.round()).toMatch(/several clusters that may be this one \(old, new\)\. If one was a trial/);
    n1.disown('new');
    expect(made(n1.roundAfter(10_000)).founding?.backup).toEqual(backupOf('old'));
  });

  test('replaces-cluster makes it the successor', () => {
    expect(made(outcomeOf({ stored: storeAfter(['old']), mayRestore: true })).founding?.backup).toEqual(
      backupOf('new'),
    );
  });

  test('a copy that has no backup yet does not pass for a cluster that began empty', () => {
    const { record, ...copy } = recorded('new', 30, { founders: 'def' });
    expect(descentOf([{ ...copy, record: { ...record!, copyOf: 'old' } }], [])).toMatchObject({
      source: { id: 'new' },
    });
  });
});

describe('[replaces-by-right] restore-if-empty', () => {
  function named(name: string, backup: StoredCluster, more?: Script): EmptyNode {
    const label = { ...LABEL, name };
    const answers = { n2: emptyAnswer('n2', { label }), n3: emptyAnswer('n3', { label }) };
    return new EmptyNode({ label, answers, stored: [backup], mayRestore: true, ...more });
  }
  const unnamed = { ...OLD, record: { ...OLD.record!, name: '' } };

  test.each([
    ['', OLD, 'set cluster-name shop on all nodes'],
    ['', unnamed, 'set replaces-cluster old'],
    ['shop', unnamed, 'set replaces-cluster old'],
    ['shop', { ...OLD, record: undefined }, 'set replaces-cluster old'],
  ])('a node named "%s" takes a backup without that very name only by its id (%#)', (name, backup, advice) => {
    const n1 = named(name, backup);
    expect([n1.round(), n1.restores]).toEqual([expect.stringContaining(advice), []]);
    expect(made(named(name, backup, { replaced: ['old'] }).round()).founding?.backup).toEqual(backupOf('old'));
  });
});
