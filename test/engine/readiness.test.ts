// When a node says that it could serve if it led.
import { expect, test } from 'vitest';
import { Readiness, type ReadinessOptions } from '../../src/engine/readiness.ts';

class OneNode {
  readonly machine = { appliedIndex: 0 };
  readonly cell = { commit: 0, load: () => undefined };
  isLoading = false;
  nowMs = 50_000;
  readonly said: boolean[] = [];
  readonly #readiness: Readiness;

  constructor() {
    const link = { send: ({ isReady }: { isReady: boolean }) => void this.said.push(isReady) };
    this.#readiness = new Readiness({ machine: this.machine, cell: this.cell, link } as unknown as ReadinessOptions);
  }

  /** Time in which `commits` entries are committed and `applies` are applied each 50 ms. */
  pass(ms: number, commits = 0, applies = 0): void {
    for (const endMs = this.nowMs + ms; this.nowMs < endMs; this.nowMs += 50) {
      this.cell.commit += commits;
      this.machine.appliedIndex = Math.min(this.cell.commit, this.machine.appliedIndex + applies);
      this.#readiness.tick(this.isLoading, this.nowMs);
    }
  }
}

test('a node is ready once it has applied what is committed', () => {
  const node = new OneNode();
  node.cell.commit = 10_000;
  node.pass(2000, 10, 50);
  expect(node.said).toEqual([]);
  node.pass(20_000, 10, 50);
  expect(node.said).toEqual([true]);
});

test('under load it is ready although it never has quite all', () => {
  const node = new OneNode();
  node.cell.commit = 10;
  node.pass(5000, 10, 10);
  expect(node.machine.appliedIndex).toBeLessThan(node.cell.commit);
  expect(node.said).toEqual([true]);
});

test('while it loads it is not, whatever it has applied', () => {
  const node = new OneNode();
  node.isLoading = true;
  node.pass(1000);
  expect(node.said).toEqual([]);
  node.isLoading = false;
  node.pass(50);
  expect(node.said).toEqual([true]);
});

test('a busy moment changes nothing; far behind it is ready no more, until it has caught up', () => {
  const node = new OneNode();
  node.pass(100);
  node.cell.commit += 3000;
  node.pass(4000, 0, 40);
  expect(node.said).toEqual([true]);
  node.cell.commit += 10_000;
  node.pass(8000, 0, 10);
  expect(node.said).toEqual([true, false]);
  node.pass(60_000, 0, 100);
  expect(node.said).toEqual([true, false, true]);
});
