import { describe, expect, test } from 'vitest';
import { keySpecCount } from '../../src/commands/key-positions.ts';
import { type Argument, parseUsage } from '../../src/commands/usage.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { Harness } from './harness.ts';

describe('the notation of usages', () => {
  test('has values with types, and tokens that introduce them or stand alone', () => {
    expect(parseUsage('key by:double [EX seconds] [GET]')).toEqual([
      { name: 'key', type: 'key' },
      { name: 'by', type: 'double' },
      { name: 'seconds', type: 'integer', token: 'EX', optional: true },
      { name: 'get', type: 'pure-token', token: 'GET', optional: true },
    ]);
  });

  test('has choices and blocks', () => {
    expect(parseUsage('(*|id) [LIMIT offset:int count]')).toMatchObject([
      { type: 'oneof', arguments: [{ token: '*' }, { name: 'id', type: 'string' }] },
      { type: 'block', token: 'LIMIT', optional: true, arguments: [{ name: 'offset' }, { name: 'count' }] },
    ]);
  });

  test('repeats a value with its token or without it', () => {
    expect(parseUsage('[GET pattern]... [WEIGHTS weight...] (field value)...')).toMatchObject([
      { token: 'GET', optional: true, multiple: true, multipleToken: true },
      { token: 'WEIGHTS', optional: true, multiple: true, multipleToken: false },
      { type: 'block', multiple: true, multipleToken: false },
    ]);
  });

  test.each(['[key', 'key]', '(a|)', '[a)', 'a|b', '... a', 'a:number'])('refuses %s', (usage) => {
    expect(() => parseUsage(usage)).toThrow(/bad usage|unknown type/);
  });
});

/**
 * Returns the shortest arguments for these arguments first, and then enough others to use every option and choice once.
 */
function callsOf(tree: readonly Argument[]): string[][] {
  const each = tree.map(argsOf);
  const shortest = each.map(([first]) => first!);
  const others = each.flatMap(([, ...more], i) => more.map((args) => shortest.with(i, args).flat()));
  return [shortest.flat(), ...others];
}

function argsOf({ type, token, optional, arguments: children = [] }: Argument): string[][] {
  const value = type === 'pure-token' ? [] : [type === 'key' ? 'k' : '1'];
  const bodies = type === 'oneof' ? children.flatMap(argsOf) : type === 'block' ? callsOf(children) : [value];
  const calls = bodies.map((body) => (token === undefined ? body : [token, ...body]));
  return optional === true ? [[], ...calls] : calls;
}

/** Commands that create the key, by group: some options are only read if the key exists. */
const CREATE: Readonly<Record<string, string>> = {
  hash: 'hset k 1 1',
  set: 'sadd k 1',
  'sorted-set': 'zadd k 1 1',
  geo: 'geoadd k 1 1 1',
  stream: 'xgroup create k 1 0 mkstream',
};

describe('the usages in the table', () => {
  const commands = DEFINITION.table.specs
    .flatMap(
      (spec) =>
        spec.subcommands?.map((sub) => ({ spec: sub, name: [spec.name, sub.name] })) ?? { spec, name: [spec.name] },
    )
    .map(({ spec, name }) => ({
      spec,
      name: name.join(' '),
      // A polygon needs three vertices, which a usage cannot say.
      calls: callsOf(parseUsage(spec.usage))
        .filter((args) => !args.includes('BYPOLYGON'))
        .map((args) => [...name, ...args]),
    }));

  test('are missing only where a command has no arguments', () => {
    const undescribed = commands.filter(({ spec, calls }) => spec.usage === '' && spec.arity !== calls[0]!.length);
    // QUIT ignores its arguments.
    expect(undescribed.map(({ name }) => name)).toEqual(['quit']);
  });

  test('fit the arity', () => {
    const unfit = commands.flatMap(({ spec: { arity }, calls }) =>
      calls.filter(({ length }) => (arity > 0 ? length !== arity : length < -arity)),
    );
    expect(unfit).toEqual([]);
  });

  test('have only options that reads and writes take', () => {
    const harness = new Harness();
    const refused = commands
      .filter(
        ({ spec }) =>
          spec.class !== 'session' &&
          spec.keys.first + (spec.keysCountedAt ?? 0) > 0 &&
          !['scripting', 'pubsub', 'memcached'].includes(spec.group),
      )
      .flatMap(({ spec: { group }, calls }) => calls.map((args) => ({ group, args })))
      .filter(({ group, args }) => {
        harness.run('del', 'k');
        const create = CREATE[group];
        if (create !== undefined) harness.run(...create.split(' '));
        return /^-ERR (syntax error\r|wrong number of arg|unknown|Unsupported option|Invalid stream ID)/.test(
          harness.wire(...args),
        );
      });
    expect(refused.map(({ args }) => args.join(' '))).toEqual([]);
  });

  test('have keys where the command has', () => {
    const unfit = commands.filter(
      ({ spec, calls }) =>
        calls.flat().includes('k') !== (keySpecCount(spec) > 0 && !spec.keyFlags?.includes('not_key')),
    );
    expect(unfit.map(({ name }) => name)).toEqual([]);
  });
});
