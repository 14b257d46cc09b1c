// WATCH aborts if and only if a watched key has changed: from the socket through the log, on a follower whose records
// the test delays.
import { describe, expect, test } from 'vitest';
import { EntryKind, makeEntry } from '../../../src/base/entry.ts';
import { Errors } from '../../../src/commands/errors.ts';
import { GATHER_MS_MAX } from '../../../src/engine/forwarder.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { RecordKind } from '../../../src/engine/machine/record-codec.ts';
import { HELD_BYTES_MAX, HELD_MS_MAX } from '../../../src/engine/machine/watches.ts';
import { TRIES_MAX } from '../../../src/server/sessions/watched-exec.ts';
import { VERSION_BUCKETS } from '../../../src/store/keyspace/versions.ts';
import { restored, sinkInto, snapshotOf } from '../../snapshots/twins.ts';
import { ManualNode, type ManualSocket, resp } from '../manual-node.ts';

const [RAN, NIL] = ['*1\r\n:1\r\n', '*-1\r\n'];
const [LOST, BUSY] = [`-${Errors.watchLost}\r\n`, `-${Errors.watchBusy}\r\n`];

/** Follower with a client that watches. The client's records reach the log only in `commit`. */
class Watcher {
  readonly node: ManualNode;
  readonly client: ManualSocket;
  readonly #other: ManualSocket;

  constructor() {
    this.node = ManualNode.follower();
    [this.client, this.#other] = [this.node.connect(), this.node.connect()];
  }

  /** Commits what `send` forwards, ahead of the client's records, as if it came through another node. */
  #overtake(send: () => void): void {
    const { node } = this;
    const waiting = node.forwards;
    send();
    for (const forward of node.forwards.filter((each) => !waiting.includes(each))) {
      const records = forward.records.slice();
      // Another boot, so that this node does not take its earlier forwards for lost.
      for (let at = 0; at < records.length; at += new DataView(records.buffer).getUint32(at, true)) records[at + 12]!++;
      node.commitForward(Object.assign(forward, { records }));
      node.deliver({ type: 'forward-failed', id: forward.id, code: 'queue-full' });
    }
  }

  /** Applies commands of another client, with `;` between them. */
  write(commands: string): this {
    this.#overtake(() => this.#other.send('SELECT 0', ...commands.split('; '))); // at most 8: these tests
    return this;
  }

  checkpoint(): void {
    const nothing = new Uint8Array(16);
    this.#internal(RecordKind.checkpoint, nothing);
  }

  evict(key: string): void {
    this.#internal(RecordKind.evict, Buffer.from(`\x01\0\0\0${String.fromCharCode(key.length)}\0\0\0${key}`, 'latin1'));
  }

  #internal(kind: RecordKind, payload: Uint8Array): void {
    const { clock, engine } = this.node;
    this.#overtake(() => {
      engine.submitInternal(
        kind,
        0,
        (builder) => builder.put(payload, 0, payload.length),
        () => undefined,
      );
      clock.endTurn();
    });
  }

  /** Creates and deletes another key with the version of the missing `key`. */
  disturb(key = 'k'): void {
    const { keyspace } = this.node.machine;
    const bucketOf = (name: string): number => keyspace.hashOfName(Buffer.from(name)) % VERSION_BUCKETS;
    let twin = twins.get(key);
    for (let i = 0; twin === undefined; i++) if (bucketOf(`t${i}`) === bucketOf(key)) twin = `t${i}`;
    twins.set(key, twin);
    this.write(`SET ${twin} 1; DEL ${twin}`);
  }

  watch(keys = 'k'): this {
    this.client.send(`WATCH ${keys}`);
    expect(this.finish()).toBe('+OK\r\n');
    return this;
  }

  /** Sends a transaction whose reply is RAN. */
  exec(queued = 'INCR n', end = 'EXEC', ...behind: string[]): this {
    this.client.send('MULTI', queued);
    this.client.take();
    this.client.send(end, ...behind); // at most 2: these tests
    return this;
  }

  /** Commits the client's record that is on its way. */
  commit(): void {
    expect(this.node.forwards).toHaveLength(1);
    this.node.commitForward(this.node.forwards[0]!);
  }

  /** Answers all reads and commits all records. Returns the client's replies. */
  finish(): string {
    const { node } = this;
    for (;;) {
      if (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
      else if (node.forwards.length > 0) node.commitForward(node.forwards[0]!);
      else return this.client.take();
    }
  }

  /** Installs a snapshot of the node's own state, one entry later. */
  install(): void {
    const { node } = this;
    const machine = restored(snapshotOf(node.machine));
    const index = machine.appliedIndex + 1;
    machine.apply(makeEntry(EntryKind.noop, 0, 0, 0, new Uint8Array(0)), index, 2, 0, sinkInto([]));
    node.deliver({ type: 'restore', snapshot: { index, term: 2, reference: new Uint8Array(3) } });
    node.restores[0]!.done(machine);
    node.install(index);
  }
}

const twins = new Map<string, string>();
const heldOf = (machine: Machine): unknown[] =>
  (machine.watches.save().fields['watches'] as { held: unknown[] } | undefined)?.held ?? [];

type Action = string | ((watcher: Watcher) => void);
const run = (watcher: Watcher, action: Action): void =>
  void (typeof action === 'string' ? watcher.write(action) : action(watcher));

const STREAM = 'XADD k 1 f v; XGROUP CREATE k g 0';
const expire: Action = (watcher) => watcher.node.clock.pass(200);

/** Name, writes before the WATCH of k, and what happens afterwards. */
const CHANGES: ReadonlyArray<readonly [string, string, Action]> = [
  ['a write of the same value', 'SET k 1', 'SET k 1'],
  ['a creation that is undone', 'PING', 'SET k 1; DEL k'],
  ['a creation that is flushed', 'PING', 'SET k 1; FLUSHALL'],
  ['expiry', 'SET k 1 PX 100', expire],
  ['eviction', 'SET k 1', (watcher) => watcher.evict('k')],
  ['a flush', 'SET k 1', 'FLUSHDB'],
  ['SWAPDB that takes the key', 'SET k 1', 'SWAPDB 0 1'],
  ['SWAPDB that brings the key', 'SELECT 1; SET k 1', 'SWAPDB 0 1'],
  ['a new entry of a stream', STREAM, 'XADD k 2 f v'],
];

/** Changes that the versions of machine version 10 do not show. */
const SWAPS: ReadonlyArray<readonly [string, string, Action]> = [
  ['SWAPDB of keys with one version', 'MULTI; SET k 1; SELECT 1; SET k 2; EXEC', 'SWAPDB 0 1'],
  ['SWAPDB that is undone', 'SET k 1', 'SWAPDB 0 1; SWAPDB 0 1'],
];

const NO_CHANGES: ReadonlyArray<readonly [string, string, Action]> = [
  ['a key with the same version', 'PING', (watcher) => watcher.disturb()],
  ['a checkpoint', 'SET k 1', (watcher) => watcher.checkpoint()],
  ['the same name in another database', 'SET k 1', 'SELECT 1; SET k 2; FLUSHDB'],
  ['a flush without the key', 'SET other 1', 'FLUSHALL'],
  ['SWAPDB without the key', 'SET other 1', 'SWAPDB 0 1'],
  ['a delivery and its acknowledgement', STREAM, 'XREADGROUP GROUP g c STREAMS k >; XACK k g 1-0'],
  ["memcached's choice of a winner", 'SET k 1 EX 10', 'MEMCACHED FETCH k W R100'],
];

describe('on a follower', () => {
  // Most tests share a node, since making one takes far longer than they do.
  let shared: Watcher | undefined;
  const emptied = (): Watcher => (shared ??= new Watcher()).write('FLUSHALL');
  const watching = (before: string): Watcher => emptied().write(before).watch();
  const outcomes = (before: string, action: Action): string[] =>
    ['INCR n', 'EXISTS present'].map((queued) => {
      const watcher = watching(before);
      run(watcher, action);
      return watcher.write('SET present 1').exec(queued).finish();
    });

  test.each([...CHANGES, ...SWAPS])('%s before EXEC aborts it', (_, before, action) => {
    expect(outcomes(before, action)).toEqual([NIL, NIL]);
  });

  test.each(NO_CHANGES)('%s before EXEC does not abort it', (_, before, action) => {
    expect(outcomes(before, action)).toEqual([RAN, RAN]);
  });

  test.each([...CHANGES, ...SWAPS])('%s that overtakes the record aborts it', (_, before, action) => {
    const watcher = watching(before).exec();
    run(watcher, action);
    expect(watcher.finish()).toBe(NIL);
  });

  test.each([...CHANGES, ...SWAPS])('%s that overtakes the second try aborts it', (_, before, action) => {
    const watcher = watching(before).exec();
    watcher.checkpoint();
    watcher.commit();
    run(watcher, action);
    expect([watcher.client.take(), watcher.finish()]).toEqual(['', NIL]);
  });

  test.each(NO_CHANGES)('%s that overtakes the record does not abort it', (_, before, action) => {
    const watcher = watching(before).exec();
    run(watcher, action);
    expect(watcher.finish()).toBe(RAN);
  });

  test.each(['DEL k', 'FLUSHDB', 'SWAPDB 0 1'])('%s of a key that had expired at the WATCH is no change', (write) => {
    const watcher = emptied().write('SET k 1 PX 100');
    watcher.node.clock.pass(200);
    expect(watcher.watch().write(write).exec().finish()).toBe(RAN);
  });

  test('a change that the node has applied is answered without a record', () => {
    const watcher = watching('PING').write('SET k 1').exec();
    expect([watcher.client.take(), watcher.node.forwards]).toEqual([NIL, []]);
  });

  test('commands behind the EXEC wait for its last try', () => {
    const watcher = watching('PING').exec('INCR n', 'EXEC', 'INCRBY n 10', 'GET n');
    watcher.disturb();
    expect(watcher.finish()).toBe(`${RAN}:11\r\n$2\r\n11\r\n`);
  });

  test('a needless abort does not use up an id', () => {
    const watcher = watching('PING');
    const once = `HOLDFAST ONCE ${watcher.node.clock.wallMs()}-a EXEC`;
    watcher.exec('INCR n', once).disturb();
    expect([watcher.finish(), watcher.exec('INCR n', once).finish()]).toEqual([RAN, RAN]);
  });

  test('a record is not sent again after UNCERTAIN', () => {
    const watcher = new Watcher().watch().exec();
    watcher.disturb();
    watcher.node.state('follower', 0, 2);
    watcher.node.clock.pass(1100);
    expect(watcher.client.take()).toMatch(/^-UNCERTAIN /);
    watcher.node.state('follower', 2, 2);
    watcher.commit();
    expect([watcher.node.forwards, watcher.client.take()]).toEqual([[], '']);
  });

  test.each(['INCR n', 'GET n'])('a snapshot after the WATCH gives TRYAGAIN for %s', (queued) => {
    const watcher = new Watcher().watch();
    watcher.install();
    expect([watcher.exec(queued).finish(), watcher.watch().exec().finish()]).toEqual([LOST, RAN]);
  });

  test('a snapshot after the WATCH leaves an id free, and a known id its reply', () => {
    const watcher = new Watcher().watch();
    const once = `HOLDFAST ONCE ${watcher.node.clock.wallMs()}-a EXEC`;
    watcher.install();
    expect([watcher.exec('INCR n', once).finish(), watcher.exec('INCR n', once).finish()]).toEqual([LOST, RAN]);
    expect(watcher.watch().write('SET k 1').exec('INCR n', once).finish()).toBe(RAN);
  });
});

test('without room for a held watch, ten needless aborts give TRYAGAIN', () => {
  const watcher = new Watcher().watch(`k ${'x'.repeat(HELD_BYTES_MAX)}`).exec();
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    watcher.node.machine.watches.outdateVersions();
    watcher.commit();
  }
  expect([watcher.client.take(), watcher.node.forwards]).toEqual([BUSY, []]);
});

describe('a held watch', () => {
  function aborted(keys = 'k'): Watcher {
    const watcher = new Watcher().write('SET kept 1').watch(keys).exec();
    watcher.disturb();
    watcher.commit();
    return watcher;
  }

  test('lets the second try run whatever happens to other keys', () => {
    const watcher = aborted();
    watcher.disturb();
    watcher.checkpoint();
    watcher.write('SWAPDB 1 2').commit();
    expect([watcher.client.take(), heldOf(watcher.node.machine)]).toEqual([RAN, []]);
  });

  test.each([
    ['PING', RAN],
    ['DEL kept', NIL],
  ])('is in snapshots, and judges alike there after %s', (write, reply) => {
    const watcher = aborted('k kept');
    const { machine } = watcher.node;
    const [copy, adopting] = [restored(snapshotOf(machine)), new Watcher().node.machine];
    adopting.adopt(restored(snapshotOf(machine)));
    expect([heldOf(copy).length, copy.digest(), adopting.digest()]).toEqual([1, machine.digest(), machine.digest()]);
    const begin = machine.begin.bind(machine);
    machine.begin = (entry, index, term, timeMs) => {
      for (const other of [copy, adopting]) other.apply(entry.slice(), index, term, timeMs, sinkInto([]));
      begin(entry, index, term, timeMs);
    };
    expect(watcher.write(write).finish()).toBe(reply);
    expect([copy.digest(), adopting.digest()]).toEqual([machine.digest(), machine.digest()]);
  });

  test('ends by log time if its client has gone', () => {
    const { client, node } = aborted();
    node.outbox.length = 0;
    client.destroy();
    node.clock.pass(HELD_MS_MAX + 1);
    expect([heldOf(node.machine).length, node.machine.watches.table.size]).toEqual([1, 1]);
    node.connect().send('SET other 1');
    node.commitForward(node.forwards.at(-1)!);
    expect(node.machine.watches.table.size).toBe(0);
  });

  test('is not left by a real conflict, by a second try, nor for keys that are too large', () => {
    const second = aborted().write('SET k 1; DEL k');
    expect([second.finish(), heldOf(second.node.machine)]).toEqual([NIL, []]);
    const conflict = new Watcher().write('SET k 1').watch().exec().write('SET k 2');
    expect([conflict.finish(), heldOf(conflict.node.machine)]).toEqual([NIL, []]);
    const large = aborted(`k ${'x'.repeat(HELD_BYTES_MAX)}`);
    expect([heldOf(large.node.machine), large.finish()]).toEqual([[], RAN]);
  });
});

test('fifty producers of new keys all succeed while thousands of other keys come and go', () => {
  const watcher = new Watcher();
  const { node } = watcher;
  const producers = Array.from({ length: 50 }, () => node.connect());
  for (const [i, producer] of producers.entries()) producer.send(`WATCH job${i}`, 'MULTI', `INCR job${i}`, 'EXEC');
  while (node.outbox.some(({ type }) => type === 'read-index')) node.answerRead();
  const churn = Array.from({ length: 8000 }, (_, i) => `c${i}`);
  for (let tries = 0; tries < 2; tries++) {
    node.clock.pass(GATHER_MS_MAX);
    watcher.write(`MSET ${churn.join(' 1 ')} 1; DEL ${churn.join(' ')}`);
    for (const forward of node.forwards) node.commitForward(forward);
  }
  expect(new Set(producers.map((producer) => producer.take()))).toEqual(new Set([`+OK\r\n+OK\r\n+QUEUED\r\n${RAN}`]));
});

test('a silent EXEC is tried again, and a client that has ended its input gets its reply', () => {
  const silent = new Watcher().watch();
  silent.client.send('CLIENT REPLY OFF', 'MULTI', 'INCR n', 'EXEC', 'CLIENT REPLY ON', 'GET n');
  silent.disturb();
  expect(silent.finish()).toBe('+OK\r\n$1\r\n1\r\n');
  const ended = new Watcher().watch().exec();
  ended.node.server.ended(ended.client);
  ended.disturb();
  expect([ended.finish(), ended.client.closing]).toEqual([RAN, true]);
});

test('a second try that the log has no room for is refused', () => {
  const watcher = new Watcher().watch().exec();
  watcher.disturb();
  watcher.node.engine.logQuota.refusal = () => 'MISCONF full';
  expect(watcher.finish()).toBe('-EXECABORT Transaction discarded because of: MISCONF full\r\n');
});

test.each([
  ['UNWATCH'],
  ['RESET'],
  ['MULTI; DISCARD'],
  ['MULTI; NOSUCH; EXEC'],
  ['MULTI; GET k; EXEC'],
  ['MULTI; SET k 1; EXEC'],
  ['MULTI; SET n 1; EXEC; WATCH k; QUIT'],
])('the node stops listening for changes after %s', (commands) => {
  const watcher = new Watcher().watch();
  const { client, node } = watcher;
  expect(node.machine.watches.table.size).toBe(1);
  client.sendBytes(...commands.split('; ').map((command) => resp(command.split(' ')))); // at most 5: the rows above
  watcher.finish();
  if (client.closing) node.server.closed(client);
  expect(node.machine.watches.table.size).toBe(0);
});
