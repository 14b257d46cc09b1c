// Moves between lists pass at the memory limit, so that a full queue can be worked off. Only full segments stop them.
import { afterEach, describe, expect, test } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { commandFrame } from '../../src/resp/frame.ts';
import { Memory } from '../../src/store/memory/allocator.ts';
import { ManualNode, sentBy } from './manual-node.ts';

const MOVES = [
  'LMOVE wait active RIGHT LEFT',
  'RPOPLPUSH wait active',
  'BLMOVE wait active RIGHT LEFT 0',
  'BRPOPLPUSH wait active 0',
];

const inScript = (...commands: string[]): string[] => [
  'EVAL',
  commands.map((command) => `redis.call('${command.replaceAll(' ', "','")}')`).join('\n'),
  '0',
];

type Commands = ReadonlyArray<string | readonly string[]>;

/** Ways to send a write. */
const WAYS: ReadonlyArray<(command: string) => Commands> = [
  (command) => [command],
  (command) => ['MULTI', command, 'DEL other', 'EXEC'],
  (command) => [inScript(command)],
  (command) => ['MULTI', inScript(command), 'EXEC'],
];

const framesOf = (commands: Commands): Uint8Array =>
  Buffer.concat(commands.map((args) => commandFrame(typeof args === 'string' ? args.split(' ') : args)));

function ask(node: ManualNode, commands: Commands): string {
  const client = node.connect();
  client.sendBytes(framesOf(commands));
  while (node.commitAll().length > 0);
  return client.take();
}

let forwards = 0;

/** Sends the commands through a follower that does not know of the lack of memory. */
function forward(leader: ManualNode, commands: Commands): void {
  const follower = ManualNode.follower();
  follower.connect().sendBytes(framesOf(commands));
  const { count, records } = follower.forwards[0]!;
  leader.deliver({ type: 'forwarded', from: 2, id: ++forwards, term: 1, count, records: sentBy(2, records) });
  while (leader.commitAll().length > 0);
}

const activeJobs = (node: ManualNode): number => Number(ask(node, ['LLEN active']).slice(1));

/** Returns a leader with 100 waiting jobs, and then strings of these sizes. */
function filled(sizes: readonly number[], ...directives: string[]): ManualNode {
  const node = ManualNode.leader(...directives); // at most 2: one directive
  ask(node, [['RPUSH', 'wait', ...Array.from({ length: 100 }, (_, i) => `job${i}`)]]);
  // Only a script that has written already can make a value that does not fit below the ceiling.
  for (const [i, size] of sizes.entries()) ask(node, [inScript('DEL none', `SETRANGE big${i} ${size} x`)]);
  expect(ask(node, ['SET k v'])).toMatch(/^-OOM /);
  return node;
}

afterEach(() => {
  ManualNode.memory = {};
});

describe.each([
  ['maxmemory', ['--maxmemory', '1mb']],
  ['the ceiling', ['--memory-limit', '16mb']],
])('above %s', (_, directives) => {
  const full = (): ManualNode => filled([2 * MiB], ...directives); // at most 2: one directive

  test.each([ask, forward])('moves pass, also in transactions and scripts: %o', (send) => {
    const node = full();
    for (const move of MOVES) for (const way of WAYS) send(node, way(move));
    expect(activeJobs(node)).toBe(MOVES.length * WAYS.length);
  });

  test.each([ask, forward])('a push is refused, and so is a transaction that also moves: %o', (send) => {
    const node = full();
    for (const way of WAYS) send(node, way('LPUSH active job'));
    send(node, ['MULTI', MOVES[0]!, 'LPUSH active job', 'EXEC']);
    expect(activeJobs(node)).toBe(0);
  });

  test('a script that has moved a job may lock it', () => {
    const node = full();
    expect(ask(node, [inScript(MOVES[1]!, 'SET lock worker'), 'GET lock'])).toBe('$-1\r\n$6\r\nworker\r\n');
  });
});

test.each([ask, forward])('full segments refuse moves and pushes, but no pop: %o', (send) => {
  // One segment of 64 MiB.
  ManualNode.memory = { memory: new Memory(2) };
  const node = filled([13 * MiB, 13 * MiB, 13 * MiB, 13 * MiB]);
  ManualNode.memory = {};
  for (const command of [...MOVES, 'LPUSH active job']) for (const way of WAYS) send(node, way(command));
  expect(activeJobs(node)).toBe(0);
  for (const way of WAYS) send(node, way('RPOP wait'));
  expect(ask(node, ['LLEN wait'])).toBe(`:${100 - WAYS.length}\r\n`);
  expect(ask(node, [inScript(MOVES[0]!)])).toMatch(/^-OOM command not allowed: keys and values /);
});

test('COMMAND INFO shows the flags of Redis', () => {
  expect(ask(ManualNode.leader(), ['COMMAND INFO lmove'])).toContain('denyoom');
});
