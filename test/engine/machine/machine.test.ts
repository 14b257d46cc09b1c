// Apply on records that no gateway of this release makes: whatever is in the log, every node goes on, and all alike.
import { expect, test } from 'vitest';
import { LocalFault } from '../../../src/base/assert.ts';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { SERVING, withRefused } from '../../../src/base/record-envelope.ts';
import type { CommandSpec } from '../../../src/commands/spec.ts';
import { type ApplySink, NO_CLIENTS } from '../../../src/engine/machine/apply-sink.ts';
import { makeBootstrapEntry } from '../../../src/engine/machine/bootstrap.ts';
import { defineMachine } from '../../../src/engine/machine/definition.ts';
import { digestText, Machine, MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { fullSequence, NO_WATCH, RecordBuilder, RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { DEFINITION, FEATURES } from '../../../src/features/all.ts';
import { ReplyWriter } from '../../../src/resp/reply-writer.ts';
import { Memory } from '../../../src/store/memory/allocator.ts';

const HEADROOM = 40;

function bootstrapped(moreCommands: readonly CommandSpec[] = []): {
  machine: Machine;
  threw: string[];
  diverged: number[];
} {
  const threw: string[] = [];
  const diverged: number[] = [];
  const machine = new Machine(
    defineMachine([...FEATURES, { commands: moreCommands }]),
    { handlerThrew: (command) => threw.push(command), diverged: (index) => diverged.push(index) },
    () => 0,
  );
  machine.apply(
    makeBootstrapEntry({ databases: 2, hashKey: new Uint8Array(16), settings: [] }, 1000),
    1,
    1,
    1000,
    NO_CLIENTS,
  );
  return { machine, threw, diverged };
}

function applyRecords(machine: Machine, builder: RecordBuilder, sink: ApplySink = NO_CLIENTS): void {
  const entry = makeEntry(
    EntryKind.commands,
    MACHINE_VERSION,
    builder.count,
    2000,
    builder.bytes.slice(HEADROOM, builder.length),
  );
  machine.apply(entry, machine.appliedIndex + 1, 1, 2000, sink);
}

function put(builder: RecordBuilder, text: string): void {
  const bytes = Buffer.from(text, 'latin1');
  builder.put(bytes, 0, bytes.length);
}

const SET_A = '*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n';

test('an entry that is applied bit by bit leaves the same state as one that is applied at once', () => {
  const builder = new RecordBuilder(HEADROOM, 256);
  for (let number = 1; number <= 20; number++) {
    builder.begin(RecordKind.command, 2, number % 2, { node: 1, boot: 1 }, 1, number);
    put(
      builder,
      number % 3 === 0
        ? '*2\r\n$4\r\nINCR\r\n$1\r\na\r\n'
        : SET_A.replace('\na\r', `\n${String.fromCharCode(96 + number)}\r`),
    );
    builder.end();
  }
  const entry = makeEntry(
    EntryKind.commands,
    MACHINE_VERSION,
    builder.count,
    2000,
    builder.bytes.slice(HEADROOM, builder.length),
  );
  const { machine: whole } = bootstrapped();
  whole.apply(entry, 2, 1, 2000, NO_CLIENTS);
  for (const bytes of [1, 50, 100, 1000]) {
    const { machine } = bootstrapped();
    machine.begin(entry, 2, 1, 2000);
    let steps = 1;
    for (; !machine.proceed(NO_CLIENTS, bytes); steps++)
      expect([machine.appliedIndex, machine.seenIndex]).toEqual([1, 2]);
    expect(steps > 1).toBe(bytes < 1000);
    expect([machine.appliedIndex, machine.isOpen, machine.dirty]).toEqual([2, false, whole.dirty]);
    expect(digestText(machine.digest())).toBe(digestText(whole.digest()));
  }
});

test('an entry that says more records than it has, as builds up to 1eb260c could write, is applied as far as its bytes go', () => {
  const builder = new RecordBuilder(HEADROOM, 256);
  for (const number of [1, 2]) {
    builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, number);
    put(builder, '*2\r\n$4\r\nINCR\r\n$1\r\na\r\n');
    builder.end();
  }
  const entry = makeEntry(
    EntryKind.commands,
    3,
    builder.count + 1,
    2000,
    builder.bytes.slice(HEADROOM, builder.length),
  );
  for (const bytes of [1, Infinity]) {
    const { machine } = bootstrapped();
    machine.begin(entry, 2, 1, 2000);
    for (let steps = 0; !machine.proceed(NO_CLIENTS, bytes); steps++) expect(steps).toBeLessThan(2);
    expect([machine.appliedIndex, machine.dirty]).toEqual([2, 2]);
  }
});

test('a record that another one was written over cannot be closed', () => {
  const builder = new RecordBuilder(HEADROOM, 256);
  builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
  builder.begin(RecordKind.evict, 2, 0, { node: 1, boot: 1 }, 0, 1);
  builder.end();
  expect(() => builder.end()).toThrow('no record begins inside another');
  expect(builder.count).toBe(1);
});

test("a node whose data differ from the leader's at a checkpoint hears of it at the next", () => {
  const [leader, same, other] = [bootstrapped(), bootstrapped(), bootstrapped()];
  const checkpoint = (): RecordBuilder => {
    const { index, digest } = leader.machine.checkpoint;
    const builder = new RecordBuilder(HEADROOM, 256);
    builder.begin(RecordKind.checkpoint, 2, 0, { node: 1, boot: 1 }, 0, 1);
    builder.uint53(index);
    builder.uint32(digest.low);
    builder.uint32(digest.high);
    builder.end();
    return builder;
  };
  for (const { machine } of [leader, same, other]) {
    const builder = new RecordBuilder(HEADROOM, 256);
    builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
    put(builder, machine === other.machine ? SET_A.replace('\n1\r', '\n2\r') : SET_A);
    builder.end();
    applyRecords(machine, builder);
  }
  for (let i = 0; i < 2; i++) {
    const builder = checkpoint();
    for (const { machine } of [leader, same, other]) applyRecords(machine, builder);
    expect([leader.diverged, same.diverged, other.diverged]).toEqual([[], [], i === 0 ? [] : [3]]);
  }
  expect([same.machine.confirmedIndex, other.machine.confirmedIndex]).toEqual([3, 0]);
});

test.each([
  ['a command that is no multibulk', 0, RecordKind.command, (b: RecordBuilder) => put(b, 'rubbish')],
  ['a command for a database that is not', 9, RecordKind.command, (b: RecordBuilder) => put(b, SET_A)],
  [
    'an EXEC that promises more commands than it has',
    0,
    RecordKind.exec,
    (b: RecordBuilder) => {
      b.uint53(NO_WATCH);
      b.uint32(0);
      b.uint32(3);
      put(b, SET_A);
    },
  ],
  ['an expiry that is cut short', 0, RecordKind.expire, (b: RecordBuilder) => b.uint32(1)],
] as const)('%s is an error on every node, and the records behind it are applied', (_name, db, kind, fill) => {
  const { machine, threw } = bootstrapped();
  const builder = new RecordBuilder(HEADROOM, 256);
  builder.begin(kind, 2, db, { node: 1, boot: 1 }, 1, 1);
  fill(builder);
  builder.end();
  builder.begin(RecordKind.command, 2, 1, { node: 1, boot: 1 }, 1, 2);
  put(builder, SET_A);
  builder.end();
  applyRecords(machine, builder);
  expect(threw.length).toBe(1);
  expect(machine.appliedIndex).toBe(2);
  expect(machine.keyspace.database(1).size).toBe(1);
});

const overflow = (): number => 1 + overflow();

test.each([
  [
    'the segments are used up',
    () => {
      for (const memory = new Memory(2); ;) memory.allocate(30 * 2 ** 20);
    },
  ],
  [
    'a block is freed twice',
    () => {
      const memory = new Memory();
      const block = memory.allocate(100_000);
      memory.free(block);
      memory.free(block);
    },
  ],
  ['the stack is too short', overflow],
  ['the system gives no memory', () => new ArrayBuffer(Number.MAX_SAFE_INTEGER)],
] as const)('if %s, apply ends without an answer: other nodes have no such fault', (_name, handler) => {
  const set = DEFINITION.table.specs.find(({ name }) => name === 'set')!;
  const { machine, threw } = bootstrapped([{ ...set, name: 'breaks', arity: 1, handler }]);
  const reply = new ReplyWriter();
  const builder = new RecordBuilder(HEADROOM, 256);
  builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
  put(builder, '*1\r\n$6\r\nBREAKS\r\n');
  builder.end();
  expect(() => applyRecords(machine, builder, { ...NO_CLIENTS, begin: () => reply })).toThrow(LocalFault);
  expect([threw, reply.pendingBytes, machine.appliedIndex]).toEqual([[], 0, 1]);
});

test('a setting out of its range is not taken over', () => {
  const { machine } = bootstrapped();
  const before = machine.settings['proto-max-bulk-len'];
  const builder = new RecordBuilder(HEADROOM, 256);
  builder.begin(RecordKind.setting, 2, 0, { node: 1, boot: 1 }, 0, 1);
  builder.uint32(1);
  builder.uint32('proto-max-bulk-len'.length);
  put(builder, 'proto-max-bulk-len');
  builder.uint32(0);
  builder.uint53(0);
  builder.end();
  applyRecords(machine, builder);
  expect(machine.settings['proto-max-bulk-len']).toBe(before);
});

test('a record that was begun and not ended leaves nothing in the batch', () => {
  const { machine, threw } = bootstrapped();
  const builder = new RecordBuilder(HEADROOM, 256);
  builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
  put(builder, 'half a comm');
  builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 2);
  put(builder, SET_A);
  builder.end();
  applyRecords(machine, builder);
  expect(threw).toEqual([]);
  expect(machine.keyspace.database(0).size).toBe(1);
});

test('sequence numbers wrap around at 32 bits', () => {
  const turn = 2 ** 32;
  for (const near of [1, 5, turn - 1, turn, turn + 1, 3 * turn + 7, 2 ** 50]) {
    for (const distance of [-1000, -1, 0, 1, 1000]) {
      const full = near + distance;
      if (full >= 0) expect(fullSequence(near, full % turn)).toBe(full);
    }
  }
});

test('a record that serves nobody is applied, and who waited for what it brings gets an error', () => {
  const { machine } = bootstrapped();
  const replies: string[] = [];
  const writer = new ReplyWriter();
  const sink: ApplySink = {
    ...NO_CLIENTS,
    beginWaiting: () => writer,
    endWaiting: ({ session }) => replies.push(`${session} ${Buffer.concat(writer.take()).toString()}`),
  };
  const builder = new RecordBuilder(HEADROOM, 256);
  builder.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 1, 1);
  put(builder, '*3\r\n$5\r\nBLPOP\r\n$1\r\nl\r\n$1\r\n0\r\n');
  builder.end();
  applyRecords(machine, builder, sink);
  const push = new RecordBuilder(HEADROOM, 256);
  push.begin(RecordKind.command, 2, 0, { node: 1, boot: 1 }, 2, 1);
  put(push, '*3\r\n$5\r\nRPUSH\r\n$1\r\nl\r\n$1\r\nv\r\n');
  push.end();
  const entry = makeEntry(EntryKind.commands, MACHINE_VERSION, 1, 2000, push.bytes.slice(HEADROOM, push.length));
  machine.apply(withRefused(entry, [0 + SERVING]), machine.appliedIndex + 1, 1, 2000, sink);
  expect(replies).toEqual([expect.stringMatching(/^1 -REFUSED /)]);
  expect([machine.waiters.size, machine.keyspace.database(0).size]).toEqual([0, 1]);
});
