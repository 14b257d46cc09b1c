// Writes that a standby must take although its step is not the record that they had on the primary.
import { expect, test } from 'vitest';
import { KiB } from '../../../src/base/limits.ts';
import { logStep } from '../../../src/server/links/steps.ts';
import { pair, Regions } from './regions.ts';

test('scripts that the primary has loaded one by one need no common budget', async () => {
  const { regions, a, b } = await pair();
  a.ask('CONFIG SET script-steps-max 100000');
  const shas = Array.from({ length: 100 }, (_, i) =>
    String(a.ask(['SCRIPT', 'LOAD', `return ${i} --${'x'.repeat(99)}`])),
  );
  await regions.caughtUp(b, a);
  expect(b.ask(['SCRIPT', 'EXISTS', ...shas])).toEqual(shas.map(() => 1));
  expect([b.ask(['EVALSHA_RO', shas[7]!, 0]), b.info('follow_copies')]).toEqual([7, '1']);
});

test('libraries that the primary has loaded one by one need no common budget in a copy', async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b')];
  a.ask('CONFIG SET script-steps-max 100000');
  for (let i = 0; i < 100; i++) {
    const source = `#!lua name=l${i}\nredis.register_function{function_name='f${i}', callback=function() return ${i} end, flags={'no-writes'}}`;
    expect(a.ask(['FUNCTION', 'LOAD', source])).toBe(`l${i}`);
  }
  await regions.becomeStandby(b, a);
  await regions.caughtUp(b, a);
  expect([b.ask('FCALL_RO f99 0'), b.info('follow_copies')]).toEqual([99, '1']);
});

test('a field keeps a deadline that is later than any command can set', async () => {
  const { regions, a, b } = await pair();
  // A payload of Valkey may have such a deadline too.
  const writes = ['PART h id 0 HSET f 1', `PART h id 1 DEADLINES f ${2 ** 50}`, 'INSTALL h id 2 -1'];
  for (const write of writes) a.ask(`HOLDFAST ${write}`);
  await regions.caughtUp(b, a);
  expect(a.ask('HINCRBY h f 1')).toBe(2);
  await regions.caughtUp(b, a);
  expect([b.digest, b.info('follow_copies'), b.ask('HPEXPIRETIME h FIELDS 1 f')]).toEqual([a.digest, '1', [2 ** 50]]);
});

test('SET with KEEPTTL keeps the deadline of a collection that the copy has not reached', async () => {
  const regions = new Regions();
  const [a, b] = [regions.add('a'), regions.add('b')];
  for (const write of ['XADD k * f v', 'EXPIRE k 5000']) a.ask(write);
  let hasWritten = false;
  regions.breaksAt = (args, before) => {
    if (args.endsWith('MORE') && before === 'request' && !hasWritten) hasWritten = a.ask('SET k v KEEPTTL') === 'OK';
    return false;
  };
  await regions.becomeStandby(b, a);
  expect([hasWritten, b.ask('GET k'), b.ask('PEXPIRETIME k')]).toEqual([true, 'v', a.ask('PEXPIRETIME k')]);
});

/** Returns a pair on which `LARGE_WRITE` propagates in parts. */
async function pairWithSource(): ReturnType<typeof pair> {
  const made = await pair();
  made.a.ask(['SETRANGE', 'source', 300 * KiB, 'x']);
  await made.regions.caughtUp(made.b, made.a);
  return made;
}
const LARGE_WRITE = 'BITOP NOT large source';

test('a large value arrives although an earlier leader has left a staged copy', async () => {
  const { regions, a, b } = await pairWithSource();
  b.changeLeader();
  const guard = ['HOLDFAST', 'STEP', b.state.steps, JSON.stringify({ kind: 'stage' })];
  logStep(b.node.engine, guard, new Uint8Array(0), () => undefined);
  b.node.clock.endTurn();
  b.commit();
  expect(b.info('follow_link')).toBe('copying');
  a.ask(LARGE_WRITE);
  b.changeLeader();
  await regions.caughtUp(b, a);
  expect([b.ask('STRLEN large'), b.info('follow_copies')]).toEqual([a.ask('STRLEN large'), '2']);
});

test('while parts arrive, a standby does not claim the moment of their write or of a later one', async () => {
  const { regions, a, b } = await pairWithSource();
  regions.cut(a);
  await regions.pass(20);
  a.ask(LARGE_WRITE);
  const { machine } = b.node;
  const largeMs = a.node.machine.timeMs;
  await regions.pass(20);
  a.ask('SET later 1');
  regions.unreachable.clear();
  const claimed: number[] = [];
  const begin = machine.begin.bind(machine);
  machine.begin = (...entry) => {
    const { role } = b.state;
    if (role.kind === 'follower' && machine.keyspace.hidden.parts.size > 0) claimed.push(role.asOfMs);
    begin(...entry);
  };
  await regions.caughtUp(b, a);
  expect(claimed).not.toEqual([]);
  expect(Math.max(...claimed)).toBeLessThan(largeMs);
});
