// Scripts run where there is no session and no server: a command that looks at either may not be called in one, or has
// something in its place.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { CommandSpec } from '../../../src/commands/spec.ts';
import { DEFINITION } from '../../../src/features/all.ts';
import { OneNode } from '../one-node.ts';

let node: OneNode;
beforeAll(async () => {
  node = await OneNode.start();
});
afterAll(() => node.stop());

/** With as many arguments as it needs, and one more. */
function calls(spec: CommandSpec, container: readonly string[] = []): string[][] {
  const args = [...container, spec.name];
  const fewest = [...args, ...Array<string>(Math.max(0, Math.abs(spec.arity) - args.length)).fill('1')];
  return [fewest, [...fewest, '1'], ...(spec.subcommands ?? []).flatMap((sub) => calls(sub, args))];
}

test('every command answers a script, or is refused', async () => {
  const connection = node.connect();
  const all = DEFINITION.table.specs.flatMap((spec) => calls(spec));
  expect(all.length).toBeGreaterThan(600);
  for (const args of all) {
    const [reply] = await connection.wire([['EVAL', 'redis.pcall(unpack(ARGV)) return "came back"', 0, ...args]]);
    expect(reply, args.join(' ')).toBe('$9\r\ncame back\r\n');
  }
});

test('every read of a value may be called', async () => {
  const connection = node.connect();
  const values = new Set([
    'string',
    'hash',
    'list',
    'set',
    'sorted-set',
    'stream',
    'bitmap',
    'hyperloglog',
    'geo',
    'bf',
  ]);
  const reads = DEFINITION.table.specs
    .filter((spec) => spec.class === 'read' && values.has(spec.group))
    .flatMap((spec) => calls(spec));
  expect(reads.length).toBeGreaterThan(100);
  for (const args of reads) {
    const [reply] = await connection.wire([
      [
        'EVAL',
        'local answer = redis.pcall(unpack(ARGV)) return type(answer) == "table" and answer.err or "no error"',
        0,
        ...args,
      ],
    ]);
    expect(reply, args.join(' ')).not.toContain('not allowed from script');
  }
});
