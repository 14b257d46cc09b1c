// The verdict on short histories is that of trying every order; long ones, of clients that overlap, get theirs soon.
import { expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { hashModel, transactionModel } from '../../../src/cli/chaos/collection-models.ts';
import { judge, type Model } from '../../../src/cli/chaos/linearizability.ts';
import { growingList, stringModel, type Answer, type KeyCall } from '../../../src/cli/chaos/models.ts';

type AnyModel = (calls: readonly KeyCall[]) => Model<KeyCall, unknown>;

/** Every order that agrees with real time, with and without the unanswered calls. */
function hasOrder(model: Model<KeyCall, unknown>, calls: readonly KeyCall[], state: unknown = model.initial): boolean {
  if (calls.every(({ returnedMs }) => returnedMs === Infinity)) return true;
  const firstReturnMs = Math.min(...calls.map(({ returnedMs }) => returnedMs));
  return calls.some((call) => {
    const after = call.calledMs <= firstReturnMs ? model.step(state, call) : undefined;
    return (
      after !== undefined &&
      hasOrder(
        model,
        calls.filter((other) => other !== call),
        after.state,
      )
    );
  });
}

const value = (random: Prng): string => String(random.below(3));
const COMMANDS: readonly [
  string,
  AnyModel,
  (random: Prng) => string[],
  (random: Prng, args: readonly string[]) => Answer,
][] = [
  [
    'strings',
    () => stringModel,
    (random) =>
      random.pick([
        ['GET', 'k'],
        ['SET', 'k', value(random)],
        ['INCRBY', 'k', value(random)],
      ]),
    (random, [name]) => (name === 'SET' ? 'OK' : name === 'GET' ? value(random) : random.below(5)),
  ],
  [
    'lists',
    growingList,
    (random) =>
      random.pick([
        ['LRANGE', 'k', '0', '-1'],
        ['RPUSH', 'k', value(random)],
      ]),
    (random, [name]) =>
      name === 'RPUSH' ? 1 + random.below(3) : Array.from({ length: random.below(3) }, () => value(random)),
  ],
  [
    'hashes',
    () => hashModel,
    (random) =>
      random.pick([
        ['HGET', 'k', 'a'],
        ['HSET', 'k', 'a', value(random)],
        ['HDEL', 'k', 'a'],
      ]),
    (random, [name]) => (name === 'HGET' ? random.pick([null, value(random)]) : random.below(2)),
  ],
  [
    'transactions',
    () => transactionModel,
    (random) => [
      'EXEC',
      `GET ${random.pick(['a', 'b'])}`,
      ...(random.chance(0.6) ? [`SET ${random.pick(['a', 'b'])} ${value(random)}`] : []),
    ],
    (random) => [random.pick([null, value(random)])],
  ],
];

test.each(COMMANDS)('%s: as every order says', (_, modelOf, commandOf, replyOf) => {
  const random = new Prng(22);
  const verdicts = { linearizable: 0, 'not linearizable': 0 };
  for (let i = 0; i < 4000; i++) {
    const calls = Array.from({ length: 2 + random.below(5) }, (): KeyCall => {
      const args = commandOf(random);
      const calledMs = random.below(12);
      const isUnanswered = random.chance(0.3) && args.length > 2;
      // What a transaction read is known even where it was not answered.
      const reply = isUnanswered && args[0] !== 'EXEC' ? undefined : replyOf(random, args);
      return { args, calledMs, returnedMs: isUnanswered ? Infinity : calledMs + 1 + random.below(8), reply };
    });
    const expected = hasOrder(modelOf(calls), calls) ? 'linearizable' : 'not linearizable';
    expect(judge(modelOf(calls), calls, 100_000), JSON.stringify(calls)).toBe(expected);
    verdicts[expected]++;
  }
  expect(Math.min(...Object.values(verdicts))).toBeGreaterThan(200);
});

const LONG: readonly [string, AnyModel, (random: Prng, unique: number) => string[]][] = [
  [
    'register',
    () => stringModel,
    (random, unique) => (random.chance(0.5) ? ['GET', 'k'] : ['SET', 'k', String(unique)]),
  ],
  [
    'counter',
    () => stringModel,
    (random) => (random.chance(0.3) ? ['GET', 'k'] : ['INCRBY', 'k', String(1 + random.below(9))]),
  ],
  [
    'append',
    growingList,
    (random, unique) => (random.chance(0.3) ? ['LRANGE', 'k', '0', '-1'] : ['RPUSH', 'k', String(unique)]),
  ],
];

test.each(LONG)('%s: 200 calls of ten clients, some unanswered, get a verdict soon', (_, modelOf, commandOf) => {
  const random = new Prng(22);
  for (let i = 0; i < 10; i++) {
    let state = modelOf([]).initial;
    const calls: KeyCall[] = [];
    for (let atMs = 0; atMs < 200; atMs++) {
      const args = commandOf(random, atMs);
      const isUnanswered = args.length > 2 && args[0] !== 'LRANGE' && random.chance(0.03);
      const before = state;
      if (!isUnanswered || random.chance(0.5))
        state = modelOf([]).step(state, { args, reply: undefined, calledMs: 0, returnedMs: 0 })!.state;
      calls.push({
        args,
        reply: isUnanswered ? undefined : answerOf(args, before, state),
        calledMs: atMs - random.below(10),
        returnedMs: isUnanswered ? Infinity : atMs + 1 + random.below(10),
      });
    }
    expect(judge(modelOf(calls), calls, 200_000)).toBe('linearizable');
  }
});

/** Of commands that any state allows. */
function answerOf([name]: readonly string[], before: unknown, after: unknown): Answer {
  switch (name) {
    case 'GET':
      return before as string | null;
    case 'SET':
      return 'OK';
    case 'INCRBY':
      return Number(after);
    case 'LRANGE':
      return before === '' ? [] : (before as string).split(',');
    case 'RPUSH':
      return (after as string).split(',').length;
    default:
      throw new Error(`${name} has no answer here`);
  }
}
