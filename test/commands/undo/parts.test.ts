// The undo takes back only the keyspace. So no command that counts as undoable may change another part of the machine.
// Both lists come from the machine, so a new command or part is tested without being named here.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { isUndoable } from '../../../src/commands/undo.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { ManualNode } from '../../server/manual-node.ts';
import { WRITES } from '../../snapshots/any-command.ts';
import { Client, ENDLESS } from './client.ts';

const CALLS_EACH = 6;

test('an undone transaction leaves every part as it was, but for the known scripts and the counter of TIME', () => {
  const seed = freshSeed();
  const random = new Prng(seed);
  const node = ManualNode.leader('--script-steps-max', '20000', '--reliable-pops', '*');
  const client = new Client(node);
  const { machine } = node;
  const parts = machine.parts.all.filter((part) => part !== machine.scripting && part !== machine.clock);
  const state = (): unknown => [
    parts.map(({ digestText }) => digestText),
    machine.scripting.libraries.text,
    machine.keyspace.digest(),
    { ...machine.settings },
  ];
  client.ask('FT.CREATE i SCHEMA f TAG');
  let undone = 0;
  for (let round = 0; round < CALLS_EACH; round++)
    for (const [name, make] of Object.entries(WRITES)) {
      if (!isUndoable(machine.table.lookupName(name)!)) continue;
      const args = make({ random, timeMs: machine.timeMs, appliedIndex: machine.appliedIndex });
      const before = state();
      const reply = String(client.ask('MULTI', args, ENDLESS, 'EXEC'));
      // A script's flush, and a form of the command that deletes an index, say that they stay.
      if (reply.startsWith('-EXECABORT')) expect(state(), `seed ${seed}: ${args.join(' ')}`).toEqual(before);
      if (reply.includes('EXECABORT Transaction discarded because of: Script')) undone++;
      client.ask('MULTI', args, 'EXEC');
    }
  expect(undone).toBeGreaterThan(100 * CALLS_EACH);
});

test('a script can call no write that is not undoable, but for flushes and SWAPDB', () => {
  const { table } = ManualNode.leader().machine;
  const names = table.specs
    .flatMap((spec) => spec.subcommands ?? [spec])
    .filter((spec) => spec.class === 'write' && !spec.flags.includes('noscript') && !isUndoable(spec))
    .map((spec) => table.fullName(spec));
  expect(names.sort()).toEqual(['flushall', 'flushdb', 'swapdb']);
});
