// The stand-in for the engine on a witness, and the start of a new log that a leader sends to it.
import { describe, expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { ITEM_BYTES } from '../../../src/base/held-bytes.ts';
import type { CommittedEntry, EngineMessage } from '../../../src/base/interfaces/link.ts';
import { decodeLogStart, encodeLogStart } from '../../../src/log/consensus/log-start.ts';
import { WitnessEngine } from '../../../src/log/consensus/witness-engine.ts';
import { StepClock } from '../../engine/step-clock.ts';
import { entry, Follower } from './one-consensus.ts';
import { configurationOf, following, members } from './situations.ts';

const REFERENCE = Buffer.from('snapshot');

function witness() {
  const turn: (() => void)[] = [];
  const heard: EngineMessage[] = [];
  const stops: string[] = [];
  const silent = (): void => undefined;
  const engine = new WitnessEngine({
    clock: Object.assign(new StepClock(), { endOfTurn: (callback: () => void) => void turn.push(callback) }),
    logger: { debug: silent, info: silent, warn: silent, error: silent },
    onStopped: (reason) => void stops.push(reason),
  });
  engine.onMessage((message) => void heard.push(message));
  /** Ends the turn, and returns what consensus has heard since the last one. */
  const endTurn = (): EngineMessage[] => {
    for (const callback of turn.splice(0)) callback();
    return heard.splice(0);
  };
  return { engine, heard, stops, endTurn };
}

function committed(index: number, machineVersion = 1): CommittedEntry {
  const bytes = makeEntry(EntryKind.commands, machineVersion, 0, 0, new Uint8Array(60));
  return { index, term: 1, timeMs: 0, proposal: 0, bytes, takenMs: 0, persistedMs: 0, committedMs: 0 };
}

describe('the stand-in for the engine', () => {
  test('[witness-answers-later] answers in order, and only at the end of the turn', () => {
    const { engine, heard, endTurn } = witness();
    engine.send({ type: 'committed', entries: [committed(1), committed(2)] });
    engine.send({ type: 'committed', entries: [committed(3)] });
    engine.stop();
    expect(heard).toEqual([]);
    expect(endTurn()).toEqual([
      { type: 'applied', index: 2, bytes: 2 * (100 + ITEM_BYTES) },
      { type: 'applied', index: 3, bytes: 100 + ITEM_BYTES },
      { type: 'shutdown' },
    ]);
    engine.stop();
    expect(endTurn()).toEqual([{ type: 'shutdown' }]);
  });

  test('[witness-never-ready] reports no readiness and proposes nothing, even when its node has caught up and leads', () => {
    const { engine, endTurn } = witness();
    engine.send({ type: 'state', role: 'leader', leader: 1, term: 1 });
    engine.send({ type: 'committed', entries: [committed(1)] });
    const question = engine.readIndex();
    engine.send({ type: 'read-state', id: 1, index: 1, timeMs: 0 });
    engine.send({ type: 'forwarded', from: 2, id: 1, term: 1, count: 1, records: new Uint8Array(24) });
    expect([engine.state.role, question.index]).toEqual(['leader', 1]);
    expect(endTurn().map(({ type }) => type)).toEqual(['applied', 'read-index']);
  });

  test("reports each rise of the log's machine version, so that older peers are refused", () => {
    const { engine, endTurn } = witness();
    for (const version of [5, 5, 0, 6])
      engine.send({ type: 'committed', entries: [committed(1, version), committed(2)] });
    expect(endTurn().flatMap((message) => (message.type === 'log-version' ? message.version : []))).toEqual([5, 6]);
  });

  test('shows a failure of the log until it is mended, and reports the stop', () => {
    const { engine, stops } = witness();
    engine.send({ type: 'log-failed', reason: 'ENOSPC', isLasting: false });
    expect(engine.logFailure).toMatchObject({ reason: 'ENOSPC' });
    engine.send({ type: 'log-mended' });
    engine.send({ type: 'log-room', isFull: false });
    engine.send({ type: 'stopped', reason: 'removed' });
    expect([engine.logFailure, stops]).toEqual([undefined, ['removed']]);
  });

  test("begins the log anew with the leader's time and configuration, and then keeps the snapshot's own reference", () => {
    const { engine, endTurn } = witness();
    const { raft } = following([members(2, [1, 2], 3), entry(3, 1, 'b')]).consensus;
    raft.restored({ index: 3, term: 1, timeMs: 0 });
    engine.send({ type: 'restore', snapshot: { index: 3, term: 1, reference: encodeLogStart(raft, 3, REFERENCE) } });
    expect(endTurn()).toEqual([
      {
        type: 'restored',
        base: { index: 3, term: 1, timeMs: 1003 },
        configuration: { index: 2, configuration: configurationOf([1, 2], 3) },
      },
      { type: 'published', snapshot: { index: 3, term: 1, reference: REFERENCE } },
    ]);
  });

  test.each([
    'snapshot',
    'null',
    '{"reference":"00"}',
    '{"timeMs":1}',
    '{"timeMs":1,"reference":"00","configuration":{"index":1}}',
  ])('keeps its log if the start is %s', (text) => {
    const { engine, endTurn } = witness();
    engine.send({ type: 'restore', snapshot: { index: 3, term: 1, reference: Buffer.from(text) } });
    expect(endTurn()).toEqual([{ type: 'restore-failed', index: 3 }]);
  });
});

describe('the start of a new log', () => {
  const startAt = (node: Follower, index: number) =>
    decodeLogStart(encodeLogStart(node.consensus.raft, index, REFERENCE));

  test('has no configuration that is not committed', () => {
    const node = following([members(2, [1, 2], 3)]);
    expect(startAt(node, 1)).toEqual({ timeMs: 1001, configuration: undefined, reference: REFERENCE });
  });

  test("dates a configuration from after the snapshot back to the snapshot's last entry", () => {
    const node = following([members(2, [1, 2], 3)]);
    node.append(2, 1, 2, 1, [], 2);
    expect(startAt(node, 1)?.configuration).toEqual({ index: 1, configuration: configurationOf([1, 2], 3) });
  });

  test("has the time of the leader's base if the snapshot ends there", () => {
    const node = new Follower(undefined, (store) =>
      Object.assign(store, { base: { index: 5, term: 1, timeMs: 77 }, hardState: { term: 1, vote: 0, commit: 5 } }),
    );
    expect(startAt(node, 5)?.timeMs).toBe(77);
  });
});
