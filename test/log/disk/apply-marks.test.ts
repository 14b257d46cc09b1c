import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import type { LogPlace } from '../../../src/base/log-place.ts';
import {
  type ApplyMarks,
  blameNone,
  type EngineMarks,
  nameCurrent,
  openApplyMarks,
} from '../../../src/log/disk/apply-marks.ts';
import { MarksComputer, MarksFile } from '../../lib/marks-file.ts';

/** The file of one data directory, and the computer that it is on. */
class Computer extends MarksComputer {
  readonly file = new MarksFile();

  losePower(): void {
    this.file.loseCache();
    this.reboot();
  }

  /** A process starts; what it did is over once another one has. */
  start(lastIndex = 100): { history: ApplyMarks; engine: EngineMarks; name: () => void } {
    const history = this.open(this.file, lastIndex);
    const shared = history.forEngine(0);
    return { history, engine: this.engineMarks(history, this.file), name: () => void nameCurrent(shared, this.file) };
  }

  /** Starts a process that this record ends. */
  endAt({ index, record }: LogPlace): void {
    const { engine, name } = this.start();
    engine.begins(index, record);
    name();
  }
}

let computer: Computer;
beforeEach(() => {
  computer = new Computer();
  computer.start(0);
});

const at = (index: number, record = 0): { index: number; record: number } => ({ index, record });

describe('the marks that a process leaves behind', () => {
  test('records count as unanswered behind the furthest mark, and after a reboot only behind a read index', () => {
    const unanswered = (): unknown => computer.start().history.forEngine(0).unanswered;
    computer.start().engine.shown(7, 2);
    computer.start().engine.shown(3, 0);
    expect(unanswered()).toEqual(at(7, 2));
    computer.losePower();
    expect(unanswered()).toEqual(at(Infinity));
    computer.start().history.noteReadIndex(20);
    expect(unanswered()).toEqual(at(21));
  });

  test('[known-is-marked] a node is certain of what earlier processes have shown, and nothing else', () => {
    const { engine, history } = computer.start();
    engine.begins(7, 0);
    engine.shown(7, 2);
    expect([history.appliedIndex, history.isPast(at(7, 1)), history.isPast(at(7, 2))]).toEqual([6, true, false]);
    const next = computer.start().history;
    expect([next.appliedIndex, next.isApplied(at(7, 1)), next.isApplied(at(7, 2)), next.isPast(at(7, 1))]).toEqual([
      6,
      true,
      false,
      false,
    ]);
    expect([next.mayBeKnown(at(7, 1)), next.mayBeKnown(at(7, 2)), next.ended]).toEqual([true, false, undefined]);
  });

  test('[trying-is-blamed] a record that was named is known by its deaths', () => {
    for (const deaths of [1, 2]) {
      const { engine, name } = computer.start();
      engine.shown(7, 0);
      engine.begins(7, 3);
      name();
      expect(computer.start().history.ended).toEqual({ index: 7, record: 3, deaths, mayBeKnown: false });
    }
  });

  test('a record that ended a process without a word is named by the next that it ends, also where that had shown nothing yet', () => {
    computer.losePower();
    computer.start().engine.begins(7, 3);
    const second = computer.start();
    expect(second.history.ended).toBeUndefined();
    second.engine.begins(7, 2);
    second.engine.begins(7, 3);
    expect(computer.start().history.ended).toMatchObject({ index: 7, record: 3, deaths: 1 });
  });

  test.each<[string, (process: ReturnType<Computer['start']>) => void]>([
    ['it was applied', ({ engine }) => engine.shown(7, 4)],
    ['the node has named another cause', ({ history }) => blameNone(history.forEngine(0), computer.file)],
    ['the computer has lost power', () => computer.losePower()],
  ])('[trying-is-blamed] a record that was being applied is not blamed if %s', (_if, happen) => {
    const process = computer.start();
    process.engine.begins(7, 3);
    computer.file.sync();
    happen(process);
    expect(computer.start().history.ended).toBeUndefined();
  });

  test('[trying-is-blamed] an engine that goes on after the node has named another cause notes no record', () => {
    computer.start();
    const { engine, history } = computer.start();
    blameNone(history.forEngine(0), computer.file);
    engine.begins(7, 3);
    expect(computer.start().history.ended).toBeUndefined();
  });

  test('[trying-is-blamed] a process that ends between two records names none', () => {
    const { engine, history } = computer.start();
    engine.begins(7, 3);
    engine.shown(7, 3);
    expect(nameCurrent(history.forEngine(0), computer.file)).toBeUndefined();
  });

  test('[trying-is-blamed] a process that is killed while it replays what was applied before blames no record', () => {
    computer.start().engine.shown(50, 0);
    computer.start().engine.begins(7, 0);
    expect(computer.start().history.ended).toBeUndefined();
  });

  test.each([at(7, 4), at(8, 3)])('[trying-is-blamed] another record, %j, inherits nothing from the last', (other) => {
    computer.endAt(at(7, 3));
    computer.endAt(at(7, 3));
    computer.losePower();
    const { history } = computer.start();
    history.noteReadIndex(6);
    history.retry();
    computer.endAt(at(7, 3));
    computer.endAt(other);
    const next = computer.start().history;
    expect([next.ended, next.retriedIndex]).toEqual([{ ...other, deaths: 1, mayBeKnown: false }, 0]);
  });

  test('[furthest-stays] the furthest place moves forward within an entry, and never back', () => {
    const furthestAfter = (index: number, record: number): unknown => {
      computer.start().engine.shown(index, record);
      return computer.start().history.forEngine(0).furthest;
    };
    expect([furthestAfter(7, 2), furthestAfter(7, 4), furthestAfter(7, 3), furthestAfter(6, 9)]).toEqual([
      at(7, 2),
      at(7, 4),
      at(7, 4),
      at(7, 4),
    ]);
  });

  test('[known-is-marked] clients may know of a record as soon as this process has shown it', () => {
    const { engine, history } = computer.start();
    engine.shown(7, 2);
    expect([history.mayBeKnown(at(7, 1)), history.mayBeKnown(at(7, 2))]).toEqual([true, false]);
  });

  test('a record before the furthest place ends a process that applies its log again', () => {
    computer.start().engine.shown(50, 0);
    const { engine, name } = computer.start();
    engine.begins(7, 0);
    name();
    expect(computer.start().history.ended).toEqual({ index: 7, record: 0, deaths: 1, mayBeKnown: true });
  });

  test('a record that was applied after a retry may be known when it ends a process again', () => {
    const die = (): void => {
      const { engine, name } = computer.start();
      engine.begins(7, 0);
      name();
    };
    die();
    const { history, engine } = computer.start();
    history.retry();
    expect([history.ended?.deaths, history.retriedIndex]).toEqual([0, 7]);
    engine.shown(8, 0);
    die();
    expect(computer.start().history.ended).toMatchObject({ deaths: 1, mayBeKnown: true });
  });
});

describe('[known-is-marked] after the computer has rebooted', () => {
  test.each([0, 40])('clients may know of any entry, also beyond the %i that the log has', (lastIndex) => {
    computer.start().engine.shown(50, 0);
    computer.losePower();
    for (let i = 0; i < 2; i++) {
      const { history } = computer.start(lastIndex);
      expect([history.appliedIndex, history.isApplied(at(7))]).toEqual([0, false]);
      expect([history.needsReadIndex, history.mayBeKnown(at(101))]).toEqual([true, true]);
    }
  });

  test('a read index bounds what clients may know, until the next reboot', () => {
    computer.losePower();
    const { history } = computer.start(40);
    history.noteReadIndex(100);
    for (const each of [history, computer.start().history])
      expect([each.needsReadIndex, each.mayBeKnown(at(100, 5)), each.mayBeKnown(at(101))]).toEqual([
        false,
        true,
        false,
      ]);
    computer.losePower();
    expect(computer.start().history.mayBeKnown(at(101))).toBe(true);
  });

  test('a record that may be known stays so when it ends another process', () => {
    computer.endAt(at(7));
    computer.start();
    computer.losePower();
    computer.start().history.noteReadIndex(6);
    computer.endAt(at(7));
    expect(computer.start().history.ended).toMatchObject({ deaths: 2, mayBeKnown: true });
  });

  test('a system without a boot id takes every start for one', () => {
    computer.boot = 0;
    computer.start().history.noteReadIndex(20);
    expect(computer.start().history.mayBeKnown(at(101))).toBe(true);
  });

  test('a directory that had no log yet is unsure too, since it may have applied entries before it synced them', () => {
    computer.losePower();
    expect(computer.start(0).history.needsReadIndex).toBe(true);
  });

  test('poison records and promises still count, but a later try may have applied the record', () => {
    const { engine, name } = computer.start();
    engine.begins(7, 0);
    name();
    computer.start().history.promise({ ...at(7), round: 3 });
    computer.losePower();
    const { history } = computer.start();
    expect(history.ended).toMatchObject({ index: 7, mayBeKnown: true });
    expect(history.promises).toEqual([{ index: 7, record: 0, round: 3 }]);
  });
});

describe('in the same boot', () => {
  const unanswered = (): LogPlace => computer.start().history.forEngine(0).unanswered;

  test.each([0, 1, 2, 3])('[memo-is-ahead] a disk that has kept %i of three marks doubles nothing', (kept) => {
    const { engine } = computer.start();
    for (const [i, { index, record }] of [at(7), at(8), at(8, 1)].entries()) {
      engine.shown(index, record);
      if (i < kept) computer.file.writeBack();
    }
    computer.file.loseCache();
    expect([unanswered(), unanswered()]).toEqual(Array(2).fill(kept === 3 ? at(8, 1) : at(Infinity)));
  });

  test('[memo-is-ahead] a replay does not take the memo back', () => {
    computer.start().engine.shown(7, 0);
    const older = computer.file.bytes;
    computer.start().engine.shown(9, 0);
    computer.start().engine.shown(3, 0);
    computer.file.bytes = older;
    expect(unanswered()).toEqual(at(Infinity));
  });

  test('[memo-is-ahead] a copy that was doubted once is doubted again', () => {
    const { engine } = computer.start();
    engine.shown(7, 0);
    const copy = computer.file.bytes;
    engine.shown(9, 0);
    for (let i = 0; i < 2; i++) {
      computer.file.bytes = copy;
      expect(unanswered()).toEqual(at(Infinity));
    }
  });

  test('[memo-is-ahead] a memo says nothing of a process that had other shared memory', () => {
    computer.start().engine.shown(7, 0);
    const { memo } = computer;
    computer.loseMemo();
    computer.start().engine.shown(9, 0);
    computer.file.loseCache();
    computer.memo = memo;
    expect(unanswered()).toEqual(at(Infinity));
  });

  test.each([1, 2])('[memo-is-ahead] a kill before write %i of the memo keeps the marks', (write) => {
    computer.start().engine.shown(7, 0);
    let { memo } = computer;
    const { engine } = computer.start();
    if (write === 2) {
      ({ memo } = computer);
      engine.shown(8, 0);
    }
    computer.memo = memo;
    expect(unanswered()).toEqual(at(6 + write));
  });

  test.each<[string, () => void, LogPlace]>([
    ['the same mount', () => undefined, at(7)],
    ['a new mount', () => computer.remount(), at(Infinity)],
    ['an unknown mount', () => [(computer.mount = undefined), computer.start()], at(Infinity)],
  ])('[mount-stands-in] a start without a memo, under %s', (_mount, change, expected) => {
    computer.start().engine.shown(7, 0);
    change();
    computer.loseMemo();
    expect(unanswered()).toEqual(expected);
  });

  test('[mount-stands-in] the memo of another directory counts as none', () => {
    computer.start().engine.shown(7, 0);
    computer.open(new MarksFile(), 0, 2);
    expect(unanswered()).toEqual(at(7));
  });

  test.each([true, false])('the marks of a release up to 0.14.1 are doubted; memo: %s', (hasMemo) => {
    computer.start().engine.shown(7, 0);
    const bootId = new Uint8Array(16).fill(computer.boot);
    expect(computer.file.bytes).toHaveLength(224);
    expect(computer.file.bytes.subarray(8, 24)).not.toEqual(bootId);
    computer.file.write(bootId, 8);
    if (!hasMemo) computer.loseMemo();
    expect(unanswered()).toEqual(at(Infinity));
  });

  test('[known-is-marked] a record that was answered before a page was lost is never promised as unknown', () => {
    const { engine } = computer.start();
    engine.begins(7, 0);
    computer.file.writeBack();
    engine.shown(8, 0);
    computer.file.loseCache();
    const { history } = computer.start();
    expect([history.needsReadIndex, history.mayBeKnown(at(7)), history.ended?.mayBeKnown]).toEqual([true, true, true]);
  });

  test('[known-is-marked] a poison record may have been answered by a retry whose marks are lost', () => {
    computer.endAt(at(7));
    const { history, engine } = computer.start();
    history.retry();
    engine.shown(8, 0);
    computer.file.loseCache();
    expect(computer.start().history.ended).toMatchObject({ index: 7, mayBeKnown: true });
  });

  test('[trying-is-blamed] a node that never has evidence still finds its poison record', () => {
    computer.mount = undefined;
    for (let i = 0; i < 2; i++) {
      computer.endAt(at(7));
      computer.loseMemo();
    }
    expect(computer.start().history.ended).toMatchObject({ index: 7, deaths: 2, mayBeKnown: true });
  });
});

describe('[marks-synced] a power loss right after the call keeps', () => {
  const PROMISE = { ...at(9, 1), round: 5 };

  test.each<[string, (marks: ApplyMarks) => void, Partial<ApplyMarks>]>([
    ['[promise-on-disk] a promise', (marks) => marks.promise(PROMISE), { promises: [PROMISE] }],
    [
      'the end of a promise',
      (marks) => {
        marks.promise(PROMISE);
        marks.release(() => true);
      },
      { promises: [] },
    ],
    ['the record that a start has blamed', () => undefined, { ended: { ...at(7), deaths: 1, mayBeKnown: true } }],
    ['a retry', (marks) => marks.retry(), { retriedIndex: 7 }],
    [
      'that a record and its retry are forgotten',
      (marks) => {
        marks.retry();
        marks.forgetEnded();
      },
      { ended: undefined, retriedIndex: 0 },
    ],
    ['the highest skipped entry', (marks) => [8, 7].forEach((index) => marks.skip(index)), { skippedIndex: 8 }],
  ])('%s', (_what, change, expected) => {
    computer.endAt(at(7));
    change(computer.start().history);
    computer.losePower();
    const { promises, ended, retriedIndex, skippedIndex } = computer.start().history;
    const unchanged = { promises: [], ended: expect.anything() as unknown, retriedIndex: 0, skippedIndex: 0 };
    expect({ promises, ended, retriedIndex, skippedIndex }).toEqual({ ...unchanged, ...expected });
  });
});

test('promises for two records of one entry are both kept, and leave the skipped entry alone', () => {
  const { history } = computer.start();
  history.skip(3);
  for (const record of [0, 1]) history.promise({ ...at(9, record), round: 1 });
  const next = computer.start().history;
  expect([next.promises.map(({ record }) => record), next.skippedIndex]).toEqual([[0, 1], 3]);
});

test('promises are kept one by one, up to four', () => {
  const { history } = computer.start();
  for (const index of [1, 2, 3, 4]) expect(history.promise({ index, record: 0, round: index })).toBe(true);
  expect(history.promise({ index: 5, record: 0, round: 5 })).toBe(false);
  expect(history.promise({ index: 4, record: 0, round: 6 })).toBe(true);
  history.release(({ round }) => round < 3);
  expect(computer.start().history.promises.map(({ index, round }) => [index, round])).toEqual([
    [3, 3],
    [4, 6],
  ]);
});

test('a file of format 2 keeps its promises and its places', () => {
  computer.start().engine.shown(7, 0);
  computer.start().history.promise({ ...at(9, 1), round: 5 });
  computer.file.bytes = computer.file.bytes.slice(0, 216);
  new DataView(computer.file.bytes.buffer).setFloat64(0, 0x4846_0002, true);
  const { history } = computer.start();
  expect([history.promises, history.skippedIndex, history.appliedIndex]).toEqual([[{ ...at(9, 1), round: 5 }], 0, 6]);
});

test('[known-is-marked] a file that is torn or of another format counts as none', () => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'holdfast-marks-'));
  const file = join(dir, 'applying');
  openApplyMarks(dir, dir, 0).marks.promise({ index: 7, record: 0, round: 1 });
  expect(openApplyMarks(dir, dir, 9).marks.promises).toHaveLength(1);
  const whole = fs.readFileSync(file);
  for (const bytes of [whole.subarray(0, 100), Buffer.alloc(whole.length, 7), Buffer.alloc(1000, 7), Buffer.alloc(0)]) {
    fs.writeFileSync(file, bytes);
    const { marks } = openApplyMarks(dir, dir, 9);
    expect([marks.promises, marks.ended, marks.appliedIndex, marks.mayBeKnown(at(9))]).toEqual([
      [],
      undefined,
      0,
      true,
    ]);
    expect(fs.statSync(file).size).toBe(whole.length);
  }
  fs.rmSync(dir, { recursive: true });
});

test('[marks-synced] the real file is synced with each promise, and its name when it is made', () => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'holdfast-marks-'));
  const synced: string[] = [];
  const spy = vi
    .spyOn(fs, 'fsyncSync')
    .mockImplementation((fd) => void synced.push(fs.fstatSync(fd).isDirectory() ? 'directory' : 'file'));
  syncBuiltinESMExports();
  onTestFinished(() => {
    spy.mockRestore();
    syncBuiltinESMExports();
    fs.rmSync(dir, { recursive: true });
  });
  const { marks, forEngine } = openApplyMarks(dir, dir, 0);
  marks.promise({ index: 7, record: 0, round: 1 });
  fs.closeSync(forEngine.fd);
  expect(synced).toEqual(['file', 'directory', 'file']);
});
