// The ballast finds nothing on a node, and sees a value that is lost, damaged or stale.
import { expect, test } from 'vitest';
import { MiB } from '../../../src/base/limits.ts';
import { Prng } from '../../../src/base/prng.ts';
import { Ballast } from '../../../src/cli/chaos/ballast.ts';
import { Bank } from '../../../src/cli/chaos/bank.ts';
import type { Caller } from '../../../src/cli/chaos/client.ts';
import type { Answer } from '../../../src/cli/chaos/models.ts';
import { Asker, type Arg } from '../../features/search/asker.ts';

const ignore = (): undefined => undefined;

async function findingsOf(beforeFinish: readonly Arg[], dropped = ''): Promise<string[]> {
  const asker = new Asker();
  const found = new Set<string>();
  const client: Caller = {
    id: 1,
    call: (...args) => {
      const reply = (args[0] === dropped ? 1 : asker.ask(...args)) as Answer;
      return Promise.resolve({ calledMs: 0, returnedMs: 0, node: 0, kind: 'answered', reply, error: undefined });
    },
    onOneConnection: (steps) => steps(client),
  };
  const ballast = new Ballast({ command: ignore, violated: ({ text }) => found.add(text), undecided: ignore }, 2 * MiB);
  const random = new Prng(7);
  await ballast.prepare(client);
  for (let i = 0; i < 300; i++) await ballast.act(client, random);
  asker.ask(...beforeFinish);
  await ballast.finish(client);
  return [...found];
}

test('a node keeps the promise', async () => {
  expect(await findingsOf(['DBSIZE'])).toEqual([]);
});

test.each([[['DEL', 'ballast:{1}:200']], [['SETRANGE', 'ballast:{1}:200', 8000, 'x']]])('%j is seen', async (args) => {
  expect(await findingsOf(args)).toEqual(['ballast:{1}:200 is missing or damaged']);
});

test('lost writes are seen', async () => {
  expect((await findingsOf(['DBSIZE'], 'SETRANGE'))[0]).toMatch(/has lost an acknowledged write$/);
});

test.for(['ballast', 'bank'])('a %s that does not fit ends the run with the error of the node', async (name) => {
  const errors = ['LOADING soon', 'OOM at the ceiling'];
  const client: Caller = {
    id: 1,
    call: () =>
      Promise.resolve({
        calledMs: 0,
        returnedMs: 0,
        node: 0,
        kind: 'refused',
        reply: undefined,
        error: errors.shift(),
      }),
    onOneConnection: (steps) => steps(client),
  };
  const notes = { command: ignore, violated: ignore, undecided: ignore };
  const workload = name === 'bank' ? new Bank(notes) : new Ballast(notes, MiB);
  await expect(workload.prepare(client)).rejects.toThrow(new RegExp(`${name} do not fit .*: OOM at the ceiling`));
});
