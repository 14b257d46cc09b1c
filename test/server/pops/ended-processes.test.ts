// Kept pops whose process has ended, is silent, or has skipped them; and their place in snapshots and the digest.
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { loadParts } from '../../../src/engine/machine/parts.ts';
import { PopVerdict, putClients, type RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { SILENCE_MS } from '../../../src/server/pops/silent-nodes.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { BOOT, ManualNode, sentBy } from '../manual-node.ts';
import { JOBS, pass, queues, RELIABLE } from './workers.ts';

afterEach(() => void (ManualNode.boot = BOOT));

let forwards = 0;

/** Has the leader commit commands of a client of another process. */
function from(leader: ManualNode, node: number, boot: number, ...commands: string[]): void {
  ManualNode.boot = boot;
  const other = ManualNode.follower();
  ManualNode.boot = BOOT;
  other.connect().send(...commands);
  const { count, records } = other.forwards[0]!;
  const term = leader.engine.term;
  leader.deliver({ type: 'forwarded', from: node, id: ++forwards, term, count, records: sentBy(node, records) });
  leader.commitAll();
}

/** Lets time pass while member 2 gives this answer to the question whether it delivers a pop. */
function passAnswering(node: ManualNode, ms: number, answer: '0' | '1'): void {
  for (let left = ms; left > 0; left -= 100) {
    pass(node, 100);
    for (const message of node.outbox.splice(0)) {
      const text = message.type === 'to-engine' ? Buffer.from(message.payload).toString() : '';
      const id = /^\["ask",(\d+),"delivers-pop"/.exec(text)?.[1];
      if (id !== undefined)
        node.deliver({ type: 'from-engine', from: 2, payload: Buffer.from(`["answer",${id},"${answer}"]`) });
    }
  }
}

test('a node returns the pops of its earlier process, each once', () => {
  const { list, node } = queues();
  from(node, 1, BOOT + 1, 'LPOP q', 'BLPOP q 0');
  pass(node, 700);
  expect([node.machine.keptPops.returnedElements, list()]).toEqual([2, JOBS]);
  pass(node, 2000);
  expect(list()).toEqual(JOBS);
});

test('a node logs no return of pops that another member has returned before it', () => {
  const { list, node } = queues();
  from(node, 1, BOOT + 1, 'LPOP q');
  const info = vi.spyOn(node.server.log, 'info');
  onTestFinished(() => info.mockRestore());
  const pops = [...node.machine.keptPops];
  const fill = (builder: RecordBuilder): void => putClients(builder, PopVerdict.returned, pops);
  node.server.engine.submitInternal(RecordKind.pops, 0, fill, () => undefined);
  // The node's own return is logged behind that record, before either is applied.
  const submit = vi.spyOn(node.server.engine, 'submitInternal');
  while (!submit.mock.calls.some(([kind]) => kind === RecordKind.pops)) node.clock.pass(100);
  pass(node, 700);
  expect(list()).toEqual(JOBS);
  expect(JSON.stringify(info.mock.calls)).not.toMatch(/have returned/);
});

describe('the pops of another member', () => {
  test('return after ten seconds of silence', () => {
    const { list, node } = queues();
    from(node, 2, 5, 'LPOP q', 'RPOP q');
    pass(node, SILENCE_MS);
    expect(list()).toEqual(['b', 'c']);
    pass(node, 1100);
    expect(list()).toEqual(JOBS);
  });

  test.each([
    ['stay while it says that it delivers them', '1', ['b', 'c', 'd']],
    ['return if it answers, but does not know them', '0', JOBS],
  ] as const)('%s', (_, answer, left) => {
    const { list, node } = queues();
    from(node, 2, 5, 'LPOP q');
    passAnswering(node, 3 * SILENCE_MS, answer);
    expect(list()).toEqual(left);
  });

  test('stay until ten seconds after its last sign of life', () => {
    const { list, node } = queues();
    from(node, 2, 5, 'LPOP q');
    passAnswering(node, 2400, '1');
    pass(node, SILENCE_MS - 600);
    expect(list()).toEqual(['b', 'c', 'd']);
    pass(node, 1700);
    expect(list()).toEqual(JOBS);
  });

  test('stay through an election, however long it takes', () => {
    const { list, node } = queues();
    from(node, 2, 5, 'LPOP q');
    node.state('follower', 0, 2);
    node.clock.pass(3 * SILENCE_MS);
    node.state('leader', 1, 3);
    node.noop();
    pass(node, 3000);
    expect(list()).toEqual(['b', 'c', 'd']);
  });
});

test('a confirmation that an election has lost is sent again, and nothing returns', () => {
  const { kept, list, node, worker } = queues();
  worker.ask('LPOP q');
  worker.ask('PING');
  node.clock.pass(100);
  const [proposal] = node.outbox.splice(0).filter((message) => message.type === 'propose');
  node.deliver({ type: 'refused', id: proposal!.id, reason: 'transferring' });
  worker.reset();
  pass(node, 3000);
  expect([kept.size, list()]).toEqual([0, ['b', 'c', 'd']]);
});

test('a return that an election has lost is sent again', () => {
  const { list, node, worker } = queues();
  worker.ask('LPOP q');
  node.server.closed(worker.socket, new Error('ECONNRESET'));
  node.clock.pass(100);
  const [proposal] = node.outbox.splice(0).filter((message) => message.type === 'propose');
  node.deliver({ type: 'refused', id: proposal!.id, reason: 'transferring' });
  pass(node, 1000);
  expect(list()).toEqual(JOBS);
});

describe('a snapshot', () => {
  function withKeptPops(): Machine {
    const { node, other, worker } = queues();
    other.ask('PEXPIREAT q 1800000000000');
    worker.socket.send('LPOP q', 'RPOP q 3', 'ZPOPMIN qz 2');
    node.commitAll();
    expect(node.machine.keptPops.size).toBe(3);
    return node.machine;
  }

  test('has the kept pops, which a node returns if it has never seen them applied', () => {
    const machine = withKeptPops();
    const copy = restored(snapshotOf(machine));
    expect([copy.digest(), copy.keptPops.bytes]).toEqual([machine.digest(), machine.keptPops.bytes]);
    const node = ManualNode.follower(...RELIABLE);
    node.machine.adopt(copy);
    node.server.flush();
    node.clock.pass(600);
    expect(node.forwards).toHaveLength(1);
    const { count, records } = node.forwards[0]!;
    for (const one of [machine, node.machine]) {
      const entry = makeEntry(EntryKind.commands, one.version, count, one.timeMs, records);
      one.apply(entry, one.appliedIndex + 1, one.appliedTerm, one.timeMs, NO_CLIENTS);
    }
    expect([node.machine.keptPops.size, node.machine.keptPops.returnedElements]).toEqual([0, 6]);
    expect(node.machine.digest()).toEqual(machine.digest());
  });

  test('with other kept elements has another digest', () => {
    const machine = withKeptPops();
    const before = machine.digest();
    [...machine.keptPops][1]!.blocks[0]![4]! ^= 1;
    expect(machine.digest()).not.toEqual(before);
  });

  test.each([
    ['a pop without elements', [1, 1, 1, 1, 0, -1, 'LPUSH', [1]], 'k'],
    ['an unknown command', [1, 1, 1, 1, 0, -1, 'SET', [1, 5]], 'k\x01\0\0\0e'],
    ['a block that ends within an element', [1, 1, 1, 1, 0, -1, 'LPUSH', [1, 5]], 'k\x02\0\0\0e'],
    ['a member without a score', [1, 1, 1, 1, 0, -1, 'ZADD', [1, 5]], 'k\x01\0\0\0e'],
    ['missing bytes', [1, 1, 1, 1, 0, -1, 'LPUSH', [1, 6]], 'k\x01\0\0\0e'],
  ])('with %s is refused', (_, saved, bytes) => {
    const parts = { fields: { keptPops: [saved] }, bytes: [Buffer.from(bytes, 'latin1')] };
    expect(() => loadParts([queues().kept], parts)).toThrow(/its kept pops are damaged/);
  });
});
