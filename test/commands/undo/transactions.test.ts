// EXEC keeps Redis's rule unless a budget cuts it, and HOLDFAST ATOMIC EXEC is undone by its first error.
import { afterEach, describe, expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../../src/engine/machine/machine.ts';
import { ManualShards } from '../../features/slots/manual-shards.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { ATOMIC, Client, type Command, ENDLESS, script, UNDONE } from './client.ts';

afterEach(() => {
  ManualNode.othersVersion = MACHINE_VERSION;
});

function start(...directives: string[]): [Client, Client] {
  const node = ManualNode.leader('--script-steps-max', '100000', ...directives);
  return [new Client(node), new Client(node)];
}

const idOf = ({ node }: Client, name: string): string => `HOLDFAST ONCE ${node.clock.wallMs()}-${name}`;
const CUT = /^-EXECABORT Transaction discarded because of: Script used up its budget of steps$/;

describe('EXEC', () => {
  test('goes on after errors, and a script in it is undone alone', () => {
    const [a] = start();
    const reply = a.ask('MULTI', 'INCR n', script(['INCR n']), 'LPOP n', 'INCR n', 'EXEC');
    expect(reply).toEqual([1, expect.stringContaining(UNDONE), expect.stringMatching(/^-WRONGTYPE/), 2]);
  });

  test.each<[string, Command[]]>([
    ['after a write', ['INCR n', script(['INCR n'], 'return 1'), ENDLESS]],
    ['before any write', [ENDLESS, 'INCR n']],
    ['after SELECT and reads', ['SELECT 1', 'INCR n', 'GET n', 'PING', ENDLESS]],
  ])('is undone when a budget cuts it %s, and has one reply', (_, commands) => {
    const [a] = start();
    const replies = a.all('SET here 1', 'MULTI', ...commands, 'EXEC', 'GET here', 'GET n', 'SELECT 1', 'GET n');
    expect(replies.slice(2 + commands.length)).toEqual([expect.stringMatching(CUT), '1', null, 'OK', null]);
    expect(a.count('cut_records')).toBe(0);
  });

  test('is not cut by a read that runs on one node only', () => {
    const [a] = start();
    const reply = a.ask('MULTI', 'INCR n', ['EVAL_RO', 'while true do end', 0], 'INCR n', 'EXEC');
    expect(reply).toEqual([1, expect.stringMatching(/budget of steps script: \w+\.$/), 2]);
  });

  test.each([
    ['FLUSHDB', 'flushdb'],
    ['FT.CREATE i SCHEMA t TAG', 'ft.create'],
    ['CLIENT SETNAME me', 'client|setname'],
  ])('says which writes stay if it is cut after %s', (command, name) => {
    const [a] = start();
    expect(a.ask('SET before 1', 'MULTI', 'DEL before', command, 'SET after 1', ENDLESS, 'EXEC')).toBe(
      `-ERR Transaction stopped: Script used up its budget of steps (the writes up to its '${name}' stay; later ones were undone)`,
    );
    expect([a.ask('DBSIZE'), a.count('cut_records')]).toEqual([0, 1]);
  });

  test('with an id repeats its EXECABORT', () => {
    const [a] = start();
    const commands = ['MULTI', 'INCR n', ENDLESS, `${idOf(a, 'a')} EXEC`];
    expect([a.ask(...commands), a.ask(...commands)]).toEqual([expect.stringMatching(CUT), expect.stringMatching(CUT)]);
    expect(a.count('undone_scripts')).toBe(1);
  });
});

describe('HOLDFAST ATOMIC EXEC', () => {
  test('replies as EXEC does without an error', () => {
    const [a] = start();
    const reply = a.ask('MULTI', 'INCR n', 'GET n', 'BLPOP l 0', script(['INCR n'], "return {'x'}"), ATOMIC);
    expect([reply, a.ask('MULTI', ATOMIC), a.ask('GET n')]).toEqual([[1, '1', null, ['x']], [], '2']);
  });

  const FAILURES: [string, Command, string][] = [
    ['a write', 'LPOP n', '-WRONGTYPE Operation against a key holding the wrong kind of value'],
    ['a read', 'LLEN n', '-WRONGTYPE Operation against a key holding the wrong kind of value'],
    ['a script that returns an error', script(['INCR n'], "return redis.error_reply('SOLD out')"), '-SOLD out'],
    ['a script that returns an error in a table', script([], "return {1, {err = 'SOLD out'}}"), '-SOLD out'],
    ['a script that raises one', script(['INCR n']), '-ERR user_script:1: boom script: '],
    ['a script that flushes', script(['FLUSHALL']), "-ERR 'flushall' is not allowed in HOLDFAST ATOMIC EXEC"],
    ['a budget', ENDLESS, '-ERR Script used up its budget of steps'],
  ];

  test.each(FAILURES)('is undone by %s, whose error is the only reply', (_, command, begin) => {
    const [a] = start();
    const replies = a.all('MULTI', 'INCR n', command, 'INCR m', ATOMIC, 'DBSIZE').slice(4);
    expect(replies).toEqual([expect.stringMatching(/ \(command 2 of the transaction, whose writes were undone\)$/), 0]);
    expect([String(replies[0]).slice(0, begin.length), String(replies[0]).includes(UNDONE)]).toEqual([begin, false]);
    expect(a.count('undone_scripts')).toBe(1);
  });

  test.each(FAILURES)('is undone by %s on a node without the client too', (_, command) => {
    const [a] = start();
    a.ask('MULTI', 'INCR n', command);
    a.socket.send(ATOMIC);
    a.node.engine.flushNow();
    a.socket.destroy();
    a.ask();
    expect([a.count('undone_scripts'), a.node.machine.keyspace.database(0).size]).toEqual([1, 0]);
  });

  test('leaves the next EXEC a plain one', () => {
    const [a] = start();
    expect(a.ask(ATOMIC)).toBe('-ERR EXEC without MULTI');
    a.ask('MULTI', 'INCR n', ATOMIC);
    expect(a.ask('MULTI', 'LPOP n', 'INCR n', 'EXEC')).toEqual([expect.stringMatching(/^-WRONGTYPE/), 2]);
  });

  test.each([
    'FLUSHALL',
    'SWAPDB 0 1',
    'FT.CREATE i SCHEMA t TAG',
    'SCRIPT FLUSH',
    'FUNCTION FLUSH',
    'ACL SETUSER ann',
    'SELECT 1',
    'INFO',
    'SCAN 0',
  ])('refuses %s beforehand, and ends the transaction', (command) => {
    const [a] = start();
    expect(a.all('MULTI', 'INCR n', command, ATOMIC, 'GET n').slice(-2)).toEqual([
      expect.stringMatching(/^-EXECABORT .* is not allowed in HOLDFAST ATOMIC EXEC: /),
      null,
    ]);
  });

  test('says to the EXEC that a library adds that the transaction has run', () => {
    const [a] = start();
    expect(a.all('MULTI', 'INCR n', ATOMIC, 'EXEC', 'MULTI', 'EXEC', 'EXEC').slice(2)).toEqual([
      [1],
      expect.stringMatching(/^-ERR EXEC without MULTI: .* may have applied it/),
      ...['OK', []],
      '-ERR EXEC without MULTI',
    ]);
  });

  test('takes no other command', () => {
    const [a] = start();
    const replies = a.all('HOLDFAST ATOMIC FLUSHALL', `${idOf(a, 'a')} HOLDFAST ATOMIC FLUSHALL`);
    expect(replies).toEqual(replies.map(() => '-ERR HOLDFAST ATOMIC takes only EXEC'));
    expect(a.ask('MULTI', 'INCR n', 'HOLDFAST ATOMIC PING', 'EXEC')).toMatch(/^-EXECABORT/);
  });

  test('works with WATCH', () => {
    const [a, b] = start();
    expect(a.ask('WATCH k', 'MULTI', 'SET k 1', 'LPOP k', ATOMIC)).toMatch(/^-WRONGTYPE/);
    expect(a.ask('WATCH k', 'MULTI', 'SET k 1', ATOMIC)).toEqual(['OK']);
    a.ask('WATCH k');
    b.ask('SET k 2');
    expect(a.all('MULTI', 'SET k 3', ATOMIC, 'GET k').slice(-2)).toEqual([null, '2']);
  });

  test('inside HOLDFAST ONCE repeats its reply or its error, but not a refusal', () => {
    const [a] = start();
    const [first, second, third] = ['a', 'b', 'c'].map((name) => `${idOf(a, name)} ${ATOMIC}`);
    const succeeds = ['MULTI', 'INCR n', first!];
    const fails = ['MULTI', 'INCR m', 'LPOP n', second!];
    const error = a.ask(...succeeds, ...fails);
    expect(error).toMatch(/^-WRONGTYPE/);
    expect([a.ask('DEL n', ...succeeds), a.ask(...fails), a.ask('DBSIZE')]).toEqual([[1], error, 0]);
    expect(a.ask('MULTI', 'INCR n', first!.replace(ATOMIC, 'EXEC'))).toMatch(/^-IDREUSED/);

    const sha = 'e0e1f9fabfc9d4800c877a703b823ac0578ff8db';
    const lacksScript = ['MULTI', script(['INCR n'], 'return 0'), `EVALSHA ${sha} 0`, third!];
    expect(a.ask(...lacksScript)).toMatch(/^-NOSCRIPT/);
    expect(a.ask(['SCRIPT', 'LOAD', 'return 1'], ...lacksScript)).toEqual([0, 1]);
  });

  test.each(['-holdfast|atomic', '-exec'])('is refused for a user with %s, also inside HOLDFAST ONCE', (rule) => {
    const [a, b] = start();
    a.ask(`ACL SETUSER ann on nopass ~* +@all ${rule}`);
    b.ask('AUTH ann x');
    for (const ending of [ATOMIC, `${idOf(b, 'a')} ${ATOMIC}`])
      expect(b.all('MULTI', 'INCR n', ending, 'GET n').slice(-2), ending).toEqual([
        expect.stringMatching(rule === '-exec' ? /^-EXECABORT .*NOPERM .*'exec'/ : /^-EXECABORT .*NOPERM/),
        null,
      ]);
  });

  test('is undone if its user has lost a right since the command was queued', () => {
    const [a, b] = start();
    a.ask('ACL SETUSER ann on nopass ~* +@all');
    b.ask('AUTH ann x', 'MULTI', 'INCR n', 'SET k 1');
    a.ask('ACL SETUSER ann -set');
    expect(b.all(ATOMIC, 'GET n')).toEqual([expect.stringMatching(/^-NOPERM .*command 2/), null]);
  });

  test('keeps to one slot in a shard', () => {
    const shards = new ManualShards({ a: '0-16383' });
    const client = new Client(shards.node('a'));
    expect(client.ask('MULTI', 'INCR {t}a', 'LPOP {t}a', ATOMIC)).toMatch(/^-WRONGTYPE/);
    expect(client.ask('MULTI', 'INCR {t}a', 'INCR {t}b', ATOMIC)).toEqual([1, 1]);
    expect(client.ask('MULTI', 'INCR a', 'INCR b', ATOMIC)).toMatch(/^-CROSSSLOT/);
  });

  test('is refused until the version has risen, and scripts keep their writes until then', () => {
    ManualNode.othersVersion = MACHINE_VERSION - 1;
    const [a] = start();
    for (const ending of [ATOMIC, `${idOf(a, 'a')} ${ATOMIC}`])
      expect(a.all('MULTI', 'INCR n', ending, 'GET n').slice(-2)).toEqual([
        expect.stringMatching(/^-EXECABORT .*holdfast\|atomic/),
        null,
      ]);
    expect(a.all(script(['INCR n']), 'GET n')).toEqual([expect.not.stringContaining(UNDONE), '1']);
  });
});
