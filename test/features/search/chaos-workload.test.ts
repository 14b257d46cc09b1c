// The chaos workload of searches finds nothing on a node, and sees what a careless server would do.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { Caller } from '../../../src/cli/chaos/client.ts';
import type { Answer } from '../../../src/cli/chaos/models.ts';
import { Searches } from '../../../src/features/search/cli/chaos-workload.ts';
import type { ReplyValue } from '../../commands/recorded-reply.ts';
import { Asker, type Arg } from './asker.ts';

const STEPS = 200;

/** Returns the violations of a run in which `answer` stands between the workload and a node. */
async function findingsOf(answer: (asker: Asker, args: readonly Arg[]) => ReplyValue): Promise<string[]> {
  const asker = new Asker();
  const found: string[] = [];
  let nowMs = 0;
  const client: Caller = {
    id: 1,
    call: (...args) => {
      const reply = answer(asker, args);
      const times = { calledMs: ++nowMs, returnedMs: ++nowMs, node: 0 };
      return Promise.resolve(
        typeof reply === 'object' && reply !== null && 'error' in reply
          ? { ...times, kind: 'wrong', reply: undefined, error: reply.error }
          : { ...times, kind: 'answered', reply: reply as Answer, error: undefined },
      );
    },
    onOneConnection: (steps) => steps(client),
  };
  const workload = new Searches({
    command: (_workload, _client, args, { kind, error }) => {
      // Otherwise `prepare` would repeat it for ever.
      if (kind === 'wrong' && args[0] === 'EVAL') throw new Error(error);
    },
    violated: ({ text }) => found.push(text),
    undecided: () => found.push('undecided'),
  });
  const random = new Prng(7);
  await workload.prepare(client);
  for (let i = 0; i < STEPS; i++) await workload.act(client, random);
  await workload.finish(client);
  return found;
}

test('a node keeps the promise', async () => {
  expect(await findingsOf((asker, args) => asker.ask(...args))).toEqual([]);
});

test('searches that miss acknowledged deletions are seen', async () => {
  const found = await findingsOf((asker, args) => (args[0] === 'DEL' ? 1 : asker.ask(...args)));
  expect(found[0]).toMatch(/^the history of search:\d+ is not linearizable$/);
});
