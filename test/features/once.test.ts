// HOLDFAST ONCE, from the socket to the machine and through snapshots.
import { describe, expect, test } from 'vitest';
import { makeEntry, EntryKind } from '../../src/base/entry.ts';
import { Prng } from '../../src/base/prng.ts';
import { withRefused } from '../../src/base/record-envelope.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import type { Machine } from '../../src/engine/machine/machine.ts';
import { RecordKind, RecordView } from '../../src/engine/machine/record-codec.ts';
import { withoutGrowth } from '../../src/engine/out-of-memory-filter.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { OnceIds } from '../../src/features/once/machine/ids.ts';
import { onceOf } from '../../src/features/once/machine/records.ts';
import { SnapshotRestore, SnapshotWriter } from '../../src/snapshots/format/machine-snapshot.ts';
import { freshSeed } from '../lib/seeds.ts';
import { ManualNode, type ManualSocket, resp } from '../server/manual-node.ts';
import { READS, WRITES } from '../snapshots/any-command.ts';

class Client {
  readonly node: ManualNode;
  readonly socket: ManualSocket;

  constructor(node: ManualNode) {
    this.node = node;
    this.socket = node.connect();
  }

  /** Sends a command, as arguments or with spaces between them, and returns the reply. */
  ask(command: string | readonly string[]): string {
    this.socket.sendBytes(resp(typeof command === 'string' ? command.split(' ') : command));
    this.node.commitAll();
    return this.socket.take();
  }

  once(id: string, command: string | readonly string[]): string {
    return this.ask(['HOLDFAST', 'ONCE', id, ...(typeof command === 'string' ? command.split(' ') : command)]);
  }

  exec(id: string, ...commands: string[]): string {
    for (const command of ['MULTI', ...commands]) this.ask(command);
    return this.once(id, 'EXEC');
  }
}

function start(...directives: string[]): {
  node: ManualNode;
  a: Client;
  b: Client;
  id: (name: string, aheadMs?: number) => string;
} {
  const node = ManualNode.leader(...directives);
  const startMs = node.clock.wallMs();
  return { node, a: new Client(node), b: new Client(node), id: (name, aheadMs = 0) => `${startMs + aheadMs}-${name}` };
}

function restored(machine: Machine): Machine {
  const writer = new SnapshotWriter(machine, 0);
  const chunks: Uint8Array[] = [];
  for (let chunk = writer.next(); chunk !== undefined; chunk = writer.next()) chunks.push(chunk);
  const fail = (what: unknown): never => expect.fail(String(what));
  const restore = new SnapshotRestore(DEFINITION, { handlerThrew: fail, diverged: fail }, () => 0, writer.sidecar());
  for (const chunk of chunks) restore.feed(chunk);
  return restore.end();
}

describe('a repeated id', () => {
  test('gets the first reply on any connection, and changes nothing', () => {
    const { a, b, id } = start();
    expect(a.once(id('x'), 'INCR n')).toBe(':1\r\n');
    expect(a.once(id('y'), 'INCR n')).toBe(':2\r\n');
    expect(b.once(id('x'), 'INCR n')).toBe(':1\r\n');
    b.socket.send(`HOLDFAST ONCE ${id('z')} INCR n`, `holdfast once ${id('z')} INCR n`);
    expect(b.ask('GET n')).toBe(':3\r\n:3\r\n$1\r\n3\r\n');
  });

  test('keeps its digits when the forms change', () => {
    const { a, b, id } = start('--reply-forms', 'redis-8');
    expect(a.once(id('x'), 'ZINCRBY z 0.1 n')).toBe('$3\r\n0.1\r\n');
    b.ask('CONFIG SET reply-forms redis-7');
    expect(b.once(id('x'), 'ZINCRBY z 0.1 n')).toBe('$3\r\n0.1\r\n');
    expect(b.once(id('y'), 'ZINCRBY z 0.1 m')).toBe('$19\r\n0.10000000000000001\r\n');
  });

  test('is an error with another command or database', () => {
    const { a, id } = start();
    a.once(id('x'), 'INCR n');
    expect(a.once(id('x'), 'INCR m')).toMatch(/^-IDREUSED /);
    expect(a.exec(id('x'), 'INCR n')).toMatch(/^-IDREUSED /);
    a.ask('SELECT 1');
    expect(a.once(id('x'), 'INCR n')).toMatch(/^-IDREUSED /);
    expect(a.ask('DBSIZE')).toBe(':0\r\n');
  });

  test('belongs to the name of its user', () => {
    const { a, b, node, id } = start();
    a.ask('ACL SETUSER ann on nopass ~* +@all');
    b.ask('AUTH ann x');
    expect([a.once(id('x'), 'INCR n'), b.once(id('x'), 'INCR n')]).toEqual([':1\r\n', ':2\r\n']);
    a.ask('ACL DELUSER ann');
    a.ask('ACL SETUSER ann on nopass ~* +@all');
    const again = new Client(node);
    again.ask('AUTH ann x');
    expect(again.once(id('x'), 'INCR n')).toBe(':2\r\n');
  });

  test('gets an error reply again, although the command would work now', () => {
    const { a, id } = start();
    a.ask('SET n text');
    const first = a.once(id('x'), 'INCR n');
    a.ask('DEL n');
    expect([first[0], a.once(id('x'), 'INCR n')]).toEqual(['-', first]);
  });

  test('is answered in the protocol of the second client, unless the shape differs', () => {
    const { a, b, id } = start();
    b.ask('HELLO 3');
    expect(a.once(id('x'), 'ZINCRBY z 1.5 m')).toBe('$3\r\n1.5\r\n');
    expect(b.once(id('x'), 'ZINCRBY z 1.5 m')).toBe(',1.5\r\n');
    const popped = a.once(id('y'), 'ZPOPMIN z 1');
    expect(b.once(id('y'), 'ZPOPMIN z 1')).toMatch(/^-DONE .*RESP2/);
    expect(a.once(id('y'), 'ZPOPMIN z 1')).toBe(popped);
  });

  test('is told DONE if the reply was too long; the first client gets all of it', () => {
    const { a, id } = start();
    const value = 'v'.repeat(100_000);
    a.ask(`RPUSH list ${value} next`);
    expect(a.once(id('x'), 'LPOP list')).toBe(`$100000\r\n${value}\r\n`);
    expect(a.once(id('x'), 'LPOP list')).toMatch(/^-DONE /);
    expect(a.ask('LLEN list')).toBe(':1\r\n');
  });

  test('is answered while maxmemory refuses new writes', () => {
    const { a, id } = start();
    a.once(id('x'), 'INCR n');
    a.ask('CONFIG SET maxmemory 1');
    expect(a.once(id('y'), 'INCR n')).toMatch(/^-OOM /);
    expect(a.once(id('x'), 'INCR n')).toBe(':1\r\n');
    a.ask('CONFIG SET maxmemory 0');
    expect(a.once(id('y'), 'INCR n')).toBe(':2\r\n');
  });
});

describe('transactions and scripts', () => {
  test('a transaction with reads counts once, whatever was watched', () => {
    const { a, b, id } = start();
    a.ask('WATCH n');
    expect(a.exec(id('x'), 'INCR n', 'GET n')).toBe('*2\r\n:1\r\n$1\r\n1\r\n');
    b.ask('WATCH n');
    a.ask('INCR n');
    expect(b.exec(id('x'), 'INCR n', 'GET n')).toBe('*2\r\n:1\r\n$1\r\n1\r\n');
    expect(a.exec(id('y'), 'GET n')).toBe('*1\r\n$1\r\n2\r\n');
    a.ask('INCR n');
    expect(a.exec(id('y'), 'GET n')).toBe('*1\r\n$1\r\n2\r\n');
  });

  test('an EXEC that WATCH aborted leaves its id free', () => {
    const { a, b, id } = start();
    a.ask('WATCH n');
    b.ask('SET n 5');
    expect(a.exec(id('x'), 'SET n 1')).toBe('*-1\r\n');
    expect(a.exec(id('x'), 'SET n 6')).toBe('*1\r\n+OK\r\n');
  });

  test('NOSCRIPT leaves the id free, but not after a script has written', () => {
    const { a, id } = start();
    expect(a.once(id('x'), `EVALSHA ${'0'.repeat(40)} 0`)).toMatch(/^-NOSCRIPT /);
    const script = ['EVAL', "redis.call('INCR', 'n') return redis.error_reply('NOSCRIPT mine')", '0'];
    expect([a.once(id('x'), script), a.once(id('x'), script)]).toEqual(['-NOSCRIPT mine\r\n', '-NOSCRIPT mine\r\n']);
    expect(a.ask('GET n')).toBe('$1\r\n1\r\n');
    expect(a.ask(['EVAL', `return redis.call('HOLDFAST', 'ONCE', '${id('y')}', 'INCR', 'n')`, '0'])).toMatch(
      /not allowed/,
    );
  });

  test('every refusal of ONCE … EXEC ends the transaction', () => {
    const { a, id } = start();
    for (const queued of ['SELECT 1', 'INFO', 'SCAN 0', 'OBJECT IDLETIME n', 'BLPOP list 0'])
      expect(a.exec(id('x'), 'INCR n', queued)).toMatch(/^-EXECABORT .*is not allowed in HOLDFAST ONCE/);
    expect(a.exec('nonsense', 'INCR n')).toMatch(/^-EXECABORT .*an id is/);
    expect(a.exec(id('x'), 'INCR n', `HOLDFAST ONCE ${id('y')} INCR n`)).toMatch(/^-EXECABORT /);
    expect(a.once(id('x'), 'EXEC')).toBe('-ERR EXEC without MULTI\r\n');
    a.ask('ACL SETUSER default -holdfast|once');
    expect(a.exec(id('x'), 'INCR n')).toMatch(/^-EXECABORT .*NOPERM/);
    expect(a.ask('EXISTS n')).toBe(':0\r\n');
  });
});

describe('the gate', () => {
  test('refuses malformed ids, and commands that are no plain writes', () => {
    const { a, node, id } = start();
    for (const bad of ['', '17', '-1-x', 'x-1', '1.5-x', `${'9'.repeat(17)}-x`, id('x'.repeat(255))])
      expect(a.once(bad, 'INCR n')).toMatch(/^-ERR an id is/);
    const nested = `HOLDFAST ONCE ${id('y')} INCR n`;
    for (const command of ['GET n', 'BLPOP list 0', 'SELECT 1', 'MULTI', 'ACL SETUSER u >secret', nested])
      expect(a.once(id('x'), command)).toMatch(/^-ERR '.*' is not allowed in HOLDFAST ONCE/);
    expect(a.once(id('x'), 'NOTHING')).toMatch(/^-ERR unknown command 'NOTHING'/);
    expect(a.once(id('x'), 'INCR')).toMatch(/^-ERR wrong number of arguments for 'incr'/);
    expect(onceOf(node.machine).ids.count).toBe(0);
  });

  test('judges rights, and finds keys, by the inner command', () => {
    const { a, b, id } = start();
    a.ask('ACL SETUSER ann on nopass ~mine +@write -del');
    b.ask('AUTH ann x');
    expect(b.once(id('x'), 'INCR other')).toMatch(/^-NOPERM .*a key/);
    expect(b.once(id('x'), 'DEL mine')).toMatch(/^-NOPERM .*'del'/);
    expect(b.once(id('x'), 'INCR mine')).toBe(':1\r\n');
    expect(a.ask(`ACL DRYRUN ann HOLDFAST ONCE ${id('x')} INCR other`)).toMatch(/'other' key/);
    expect(a.ask(`COMMAND GETKEYS HOLDFAST ONCE ${id('x')} MSET k 1 l 2`)).toBe('*2\r\n$1\r\nk\r\n$1\r\nl\r\n');
  });

  test('a follower redirects to the slot of the inner key', () => {
    const node = ManualNode.follower('--follower-writes', 'moved');
    expect(new Client(node).once(`${node.clock.wallMs()}-x`, 'INCR foo')).toMatch(/^-MOVED 12182 /);
  });

  test('a leader without memory takes a forwarded repeat, and refuses a new id', () => {
    const node = ManualNode.follower();
    const client = node.connect();
    const startMs = node.clock.wallMs();
    const kindOnFullLeader = (name: string): number => {
      client.send(`HOLDFAST ONCE ${startMs}-${name} INCR n`);
      const forward = node.forwards[0]!;
      const view = new RecordView();
      const kept = withoutGrowth(
        forward.records,
        forward.count,
        node.machine,
        node.engine.policy.outOfMemoryError(),
        false,
      );
      view.read(kept, 0, kept.length);
      node.commitForward(forward);
      return view.kind;
    };
    expect(['x', 'x'].map(kindOnFullLeader)).toEqual([RecordKind.refused, RecordKind.command]);
  });

  test('a right that is lost on the way to the log leaves the id free', () => {
    const { a, b, id } = start();
    a.ask('ACL SETUSER ann on nopass ~* +@write');
    b.ask('AUTH ann x');
    a.socket.send('ACL SETUSER ann -incr');
    expect(b.once(id('x'), 'INCR n')).toMatch(/^-NOPERM /);
    a.ask('ACL SETUSER ann +incr');
    expect(b.once(id('x'), 'INCR n')).toBe(':1\r\n');
  });

  test('monitors and subscribers see the inner command, once', () => {
    const { a, b, node, id } = start('--notify-keyspace-events', 'KA');
    const subscriber = new Client(node);
    subscriber.ask('SUBSCRIBE __keyspace@0__:n news');
    b.ask('MONITOR');
    for (let i = 0; i < 2; i++) {
      a.once(id('x'), 'INCR n');
      expect(a.once(id('y'), 'PUBLISH news hello')).toBe(':1\r\n');
    }
    expect(b.socket.take().match(/\] .*/g)).toEqual(['] "INCR" "n"', '] "PUBLISH" "news" "hello"']);
    expect(subscriber.socket.take().match(/incrby|hello/g)).toEqual(['incrby', 'hello']);
  });
});

describe('forgetting', () => {
  test('an old id is refused, also after the retention is raised', () => {
    const { a, node, id } = start('--once-retention', '10');
    a.once(id('x'), 'INCR n');
    node.clock.pass(9000);
    expect(a.once(id('x'), 'INCR n')).toBe(':1\r\n');
    node.clock.pass(6000);
    expect(a.once(id('x'), 'INCR n')).toMatch(/^-IDEXPIRED /);
    expect(onceOf(node.machine).ids).toMatchObject({ count: 0, bytes: 0 });
    a.ask('CONFIG SET once-retention 600');
    expect(a.once(id('x'), 'INCR n')).toMatch(/^-IDEXPIRED /);
    expect(onceOf(restored(node.machine)).ids.forgottenBeforeMs).toBe(onceOf(node.machine).ids.forgottenBeforeMs);
    expect(a.ask('GET n')).toBe('$1\r\n1\r\n');
  });

  test('an id from the future is kept until its own time is old', () => {
    const { a, node, id } = start('--once-retention', '10');
    expect(a.once(id('x', 11_000), 'INCR n')).toMatch(/^-ERR the time in the id/);
    a.once(id('x', 9000), 'INCR n');
    node.clock.pass(18_000);
    expect(a.once(id('x', 9000), 'INCR n')).toBe(':1\r\n');
  });

  test('without room new ids are refused, and none is dropped', () => {
    const { a, node, id } = start('--once-retention', '10', '--once-bytes-max', '64');
    a.once(id('x'), 'INCR n');
    a.once(id('y'), 'INCR n');
    expect(a.once(id('z', 9000), 'INCR n')).toMatch(/^-IDSFULL /);
    expect(a.once(id('x'), 'INCR n')).toBe(':1\r\n');
    node.clock.pass(15_000);
    expect(a.once(id('z', 9000), 'INCR n')).toBe(':3\r\n');
  });

  test('many ids are all found, also in a copy', () => {
    const ids = new OnceIds();
    const keyOf = (i: number): Uint32Array => Uint32Array.of(Math.imul(i >> 1, 0x9e3779b1), i, 0);
    for (let i = 0; i < 20_000; i++) ids.add(i, keyOf(i), i, 0, Uint8Array.of(1), 1);
    ids.forgetBefore(9000);
    const copy = new OnceIds(ids.record);
    expect(copy.text).toBe(ids.text);
    const found = Array.from({ length: 20_000 }, (_, i) => copy.find(i, keyOf(i))?.command);
    expect(found).toEqual(found.map((_, i) => (i < 8000 ? undefined : i)));
  });
});

test('a record that the members refuse leaves its id free', () => {
  const node = ManualNode.follower();
  node.connect().send(`HOLDFAST ONCE ${node.clock.wallMs()}-x INCR n`);
  const { count, records } = node.forwards[0]!;
  const { machine } = node;
  const entry = withRefused(makeEntry(EntryKind.commands, machine.version, count, machine.timeMs, records), [0]);
  const errors: string[] = [];
  const writer = node.server.sessions.values().next().value!.newWriter();
  writer.onError = (text) => errors.push(text);
  machine.apply(entry, machine.appliedIndex + 1, 2, machine.timeMs, { ...NO_CLIENTS, begin: () => writer });
  expect(errors).toEqual([expect.stringMatching(/^REFUSED /)]);
  expect(onceOf(machine).ids.count).toBe(0);
});

test.each([2, 3])(
  'random commands in RESP%i: replies repeat, and a restored node without clients agrees',
  (protocol) => {
    const seed = Number(process.env['SEED'] ?? freshSeed(2 ** 31));
    const random = new Prng(seed);
    const { a, node } = start('--once-reply-bytes-max', '200');
    a.ask(`HELLO ${protocol}`);
    let twin = restored(node.machine);
    const ask = (...commands: (readonly string[])[]): string => {
      for (const args of commands) {
        a.socket.take();
        a.socket.sendBytes(resp(args));
      }
      node.clock.pass(1);
      const entries = node.proposals.map(({ entry }) => entry);
      const copies = entries.map((entry) => entry.slice());
      node.commitAll();
      for (const entry of copies) twin.apply(entry, twin.appliedIndex + 1, 1, node.machine.timeMs, NO_CLIENTS);
      return a.socket.take();
    };
    for (let i = 0; i < Number(process.env['ONCE_COMMANDS'] ?? 150); i++) {
      const make = random.pick(Object.values(random.chance(0.7) ? WRITES : READS));
      const { timeMs, appliedIndex } = node.machine;
      const args = make({ random, timeMs, appliedIndex }).map((arg) =>
        arg instanceof Uint8Array ? Buffer.from(arg).toString('latin1') : String(arg),
      );
      const once = ['HOLDFAST', 'ONCE', `${node.clock.wallMs()}-${i}`];
      const spec = node.machine.table.lookupName(args[0]!);
      const commands =
        spec?.class === 'write' && random.chance(0.5) ? [[...once, ...args]] : [['MULTI'], args, [...once, 'EXEC']];
      const first = ask(...commands);
      const digest = node.machine.digest();
      const second = ask(...commands);
      const where = `SEED=${seed}: ${args.join(' ').slice(0, 200)}`;
      if (!(second.startsWith('-DONE ') && first.length > 50)) expect(second, where).toBe(first);
      expect([node.machine.digest(), twin.digest()], where).toEqual([digest, digest]);
      if (i % 60 === 59) twin = restored(node.machine);
    }
    expect(onceOf(node.machine).ids.count).toBeGreaterThan(50);
    expect(node.threw).toEqual([]);
  },
);
