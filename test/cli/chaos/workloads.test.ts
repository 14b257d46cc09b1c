// The harness sees what it is there to see: workloads on stores that keep their promises, and on such as do not.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import type { Answer, KeyCall } from '../../../src/cli/chaos/models.ts';
import { WORKLOADS, type WorkloadName } from '../../../src/cli/chaos/run.ts';
import type { Finding, Notes, Workload } from '../../../src/cli/chaos/workload.ts';
import { Store } from './store.ts';

const STEPS = 3000;

async function findingsOn(name: WorkloadName, store: Store): Promise<Finding[]> {
  const found: Finding[] = [];
  const notes: Notes = {
    command: () => undefined,
    violated: (finding) => found.push(finding),
    undecided: () => found.push({ workload: name, text: 'undecided' }),
  };
  const workload: Workload = WORKLOADS[name](notes);
  const random = new Prng(7);
  await workload.prepare?.(store.caller);
  for (let i = 0; i < STEPS; i++) await workload.act(store.caller, random);
  await workload.finish(store.caller);
  return found;
}

// The store has no indexes: test/features/search/chaos-workload.test.ts tries that workload on a node.
const names = (Object.keys(WORKLOADS) as WorkloadName[]).filter((name) => name !== 'search');

test.each(names)('%s finds nothing where every promise is kept', async (name) => {
  expect(await findingsOn(name, new Store())).toEqual([]);
});

describe('a write in a hundred is acknowledged and lost:', () => {
  class Forgetful extends Store {
    #writes = 0;
    override answer(args: readonly string[]): Answer {
      const isRead = [
        'GET',
        'MGET',
        'LRANGE',
        'MSET',
        'SISMEMBER',
        'SMEMBERS',
        'HGET',
        'HGETALL',
        'ZSCORE',
        'ZRANGE',
      ].includes(args[0]!);
      if (isRead || ++this.#writes % 100 !== 0) return super.answer(args);
      const forget = this.remember();
      const reply = super.answer(args);
      // Half of a transfer or an order is lost.
      const kept = args[0] === 'EVAL' ? args[3]! : undefined;
      const value = kept === undefined ? undefined : this.strings.get(kept);
      forget();
      if (value !== undefined) this.strings.set(kept!, value);
      return reply;
    }
  }

  test.each(names.filter((name) => name !== 'queue' && name !== 'changes'))('%s sees it', async (name) => {
    const [first] = await findingsOn(name, new Forgetful());
    expect(first?.text).toMatch(
      /is not linearizable|two ids were answered|in total, expected 800|are left, but the stock was 200|was gone after/,
    );
  });

  test('a key workload shows the shortest history that cannot be', async () => {
    const [first] = await findingsOn('counter', new Forgetful());
    const calls = first!.calls as readonly KeyCall[];
    // The lost increment, and the answer that does not know of it.
    expect(calls.at(-1)!.reply).not.toBe(undefined);
    expect(calls.length).toBeLessThan(200);
  });
});

describe.each(['bank', 'inventory'] as const)('%s', (name) => {
  test.each(['scripts', 'transactions'])('sees the half that %s leave', async (kind) => {
    const store = new Store();
    store.undoes = { ...store.undoes, [kind]: false };
    const [first] = await findingsOn(name, store);
    expect(first?.text).toMatch(/in total, expected 800|orders refused or failed, but stored/);
  });

  test('sends nothing that fails, but its probe, to a server that does not undo', async () => {
    const store = new Store();
    store.undoes = { says: false, scripts: false, transactions: false };
    expect([await findingsOn(name, store), store.failures]).toEqual([[], 1]);
  });
});

test('transactions sees a nil that no write has caused', async () => {
  const store = new Store();
  const call = store.caller.call.bind(store.caller);
  store.caller.call = async (...args) => {
    const outcome = await call(...args); // at most 8: a script with two keys
    return outcome && args[0] === 'EXEC' ? { ...outcome, reply: null } : outcome;
  };
  const [first] = await findingsOn('transactions', store);
  expect(first?.text).toMatch(/^EXEC got nil, but nobody has written /);
});

test('queue sees a job that is lost, and one that is given twice', async () => {
  class Careless extends Store {
    #moves = 0;
    override answer(args: readonly string[]): Answer {
      const reply = super.answer(args);
      if (args[0] === 'BLMOVE' && typeof reply === 'string') {
        const taken = this.lists.get(args[2]!)!;
        if (++this.#moves === 100) taken.pop();
        if (this.#moves === 200) taken.push(reply);
      }
      return reply;
    }
  }
  expect((await findingsOn('queue', new Careless())).map(({ text }) => text)).toEqual([
    expect.stringMatching(/^jobs acknowledged and lost: 1 \(job:\d+\)$/),
    expect.stringMatching(/^jobs stored more than once: 1 \(job:\d+\)$/),
  ]);
});

test.each([
  ['missed', -1],
  ['repeated', 1],
])('changes sees a change that is %s', async (_, back) => {
  class Careless extends Store {
    #reads = 0;
    override answer(args: readonly string[]): Answer {
      const reply = super.answer(args);
      if (args[0] !== 'HOLDFAST' || ++this.#reads % 20 !== 0) return reply;
      const [next, ...rest] = reply as readonly Answer[];
      return [String(Number(next) - back), ...rest];
    }
  }
  const [first] = await findingsOn('changes', new Careless());
  expect(first?.text).toMatch(/^change \d+ of the list is \d+, but the change stream has \d+$/);
});
