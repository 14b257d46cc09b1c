// The rights of a restored user: never more than either of its versions had, and all of a version that only lost rights.
import { expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { CommandNames } from '../../src/commands/acl/command-names.ts';
import { applyRules, User, UserState } from '../../src/commands/acl/user.ts';
import { splitRules } from '../../src/commands/acl/users.ts';
import { TODAY } from '../../src/old/old.ts';
import { Args } from '../../src/resp/args.ts';
import { parseRequestInto } from '../../src/resp/multibulk.ts';
import { commonSelectors } from '../../src/snapshots/restore/common-rights.ts';
import { resp, table } from './log-model.ts';

function stateOf(rules: string): UserState {
  const state = new UserState();
  expect(applyRules(state, splitRules(rules))).toBeUndefined();
  return state;
}

function common(a: string, b: string): string {
  const selectors = commonSelectors(stateOf(a).selectors, stateOf(b).selectors, CommandNames.of(table));
  return Object.assign(new UserState(), { selectors }).rightsText();
}

test.each([
  ['~* &* +@all', '~app:* &news +@all -@dangerous'],
  ['~app:* +@read +@write', '%R~app:1* +@read'],
  ['~* +@all', '~* +config|get +select|0'],
  ['~* +@all', '~* +@all -failover'],
  ['~* db=1,2 +get', '~* db=2 +get'],
  ['~a +get (~b +set) (~c +del)', '~a +get (~c +del)'],
])('the rights %s have all of %s in common with them, as written', (wide, narrow) => {
  expect([common(wide, narrow), common(narrow, wide)]).toEqual(Array(2).fill(stateOf(narrow).rightsText()));
});

const RULES = [
  ...[
    '~a*',
    '~ab*',
    '~abc',
    '%R~a*',
    '%W~ab*',
    '~?b*',
    '~a\\*',
    '~*',
    'resetkeys',
    '&n*',
    '&news',
    '&*',
    'resetchannels',
  ],
  ...['+@all', '+@all', '+@read', '+@write', '-@write', '-@dangerous', '+get', '+set', '-set', '+getset', '-del'],
  ...[
    '+config',
    '-config',
    '+config|get',
    '-config|set',
    '+select|1',
    '-select',
    '+memcached',
    '+publish',
    'db=0',
    'db=1',
  ],
];
const PROBES = [
  ...['a', 'a*', 'ab', 'abc', 'xb', 'z'].flatMap((key) => [
    `GET ${key}`,
    `SET ${key} v`,
    `GETSET ${key} v`,
    `DEL ${key}`,
  ]),
  ...[
    'FLUSHALL',
    'CONFIG GET x',
    'CONFIG SET x y',
    'SELECT 0',
    'SELECT 1',
    'PUBLISH news x',
    'PUBLISH no x',
    'PUBLISH z x',
  ],
  'MEMCACHED REMOVE abc 0',
].map((text) => {
  const [args, bytes] = [new Args(), resp(text.split(' '))];
  parseRequestInto(args, bytes, 0, bytes.length);
  return { text, args };
});

function allowed(rules: string): string[] {
  const user = new User('u', 1, stateOf(rules));
  const scope = { db: 0, databases: 16, old: TODAY, hasRedis8Forms: true };
  return PROBES.filter(({ args }) => user.denial(table, table.lookup(args)!, args, scope) === undefined).map(
    ({ text }) => text,
  );
}

test('the common rights of random users allow nothing that either forbids', () => {
  const random = new Prng(129);
  const selector = (): string => {
    const state = new UserState();
    for (let i = 0; i < 10; i++) state.set(RULES[random.below(RULES.length)]!);
    return state.rightsText();
  };
  const rules = (): string => (random.chance(0.3) ? `${selector()} (${selector()})` : selector());
  let [kept, possible] = [0, 0];
  for (let round = 0; round < 1000; round++) {
    const [a, b] = [rules(), rules()];
    const [ofB, result] = [allowed(b), allowed(common(a, b))];
    const both = allowed(a).filter((text) => ofB.includes(text));
    expect(both, `${a}\n${b}`).toEqual(expect.arrayContaining(result));
    [kept, possible] = [kept + result.length, possible + both.length];
  }
  expect(kept).toBeGreaterThan(0.9 * possible);
});
