import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, describe, expect, test } from 'vitest';
import { ApplyMarks, EngineMarks, nameCurrent, openApplyMarks } from '../../../src/log/disk/apply-marks.ts';
import { MarksFile } from '../../lib/marks-file.ts';

/** The file of one data directory, and the computer that it is on. */
class Computer {
  readonly file = new MarksFile();
  #boot = 1;

  losePower(): void {
    this.file.losePower();
    this.#boot++;
  }

  /** A process starts; what it did is over once another one has. */
  start(lastIndex = 100): { history: ApplyMarks; engine: EngineMarks; name: () => void } {
    const history = new ApplyMarks(this.file, this.file.bytes, new Uint8Array(16).fill(this.#boot), lastIndex);
    const shared = history.forEngine(0);
    return { history, engine: new EngineMarks(shared, this.file), name: () => void nameCurrent(shared, this.file) };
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

  test('a node is certain of what earlier processes have shown, and nothing else', () => {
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

  test('a record that was named is known by its deaths', () => {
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

describe('after the computer has rebooted', () => {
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

test('a file of format 2 keeps its promises', () => {
  computer.start().history.promise({ ...at(9, 1), round: 5 });
  computer.file.bytes = computer.file.bytes.slice(0, 216);
  new DataView(computer.file.bytes.buffer).setFloat64(0, 0x4846_0002, true);
  const { history } = computer.start();
  expect([history.promises, history.skippedIndex]).toEqual([[{ ...at(9, 1), round: 5 }], 0]);
});

test('a file that is torn or of another format counts as none', () => {
  const dir = fs.mkdtempSync(join(tmpdir(), 'holdfast-marks-'));
  const file = join(dir, 'applying');
  openApplyMarks(dir, 0).marks.promise({ index: 7, record: 0, round: 1 });
  expect(openApplyMarks(dir, 9).marks.promises).toHaveLength(1);
  const whole = fs.readFileSync(file);
  for (const bytes of [whole.subarray(0, 100), Buffer.alloc(whole.length, 7), Buffer.alloc(1000, 7), Buffer.alloc(0)]) {
    fs.writeFileSync(file, bytes);
    const { marks } = openApplyMarks(dir, 9);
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
