import { describe, expect, test } from 'vitest';
import { REDIS_8 } from '../../scripts/newer-servers.mjs';
import type { CommandSpec } from '../../src/commands/spec.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { besideNewer } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { isNotInRedis8 } from './newer-than-redis.ts';
import { parseReply, type ReplyValue } from './recorded-reply.ts';
import { sessionCommands, SessionHarness } from './session-harness.ts';

const everything: readonly CommandSpec[] = [
  ...DEFINITION.table.specs,
  ...sessionCommands.filter(({ name }) => !DEFINITION.table.specs.some((one) => one.name === name)),
];

const node = (): SessionHarness => new SessionHarness({ specs: everything });
const list = (value: ReplyValue | undefined): ReplyValue[] => {
  if (!Array.isArray(value)) throw new Error(`not an array: ${JSON.stringify(value)}`);
  return value;
};

describe('COMMAND', () => {
  test('bare, INFO and COUNT agree on how many there are', () => {
    expect(list(node().run('command'))).toHaveLength(everything.length);
    expect(list(node().run('command', 'info'))).toHaveLength(everything.length);
    expect(node().run('command', 'count')).toBe(everything.length);
    // LIST alone names the subcommands too.
    const names = list(node().run('command', 'list')).map(String);
    expect(names.filter((name) => !name.includes('|'))).toHaveLength(everything.length);
    expect(names).toContain('config|get');
  });

  test('INFO finds commands and subcommands in either case, and says nil for others', () => {
    const [get, sub, nothing, half] = list(
      node().run('command', 'info', 'GET', 'Config|Get', 'nonsense', 'config|nonsense'),
    );
    expect(list(get).slice(0, 6)).toEqual(['get', 2, ['readonly', 'fast'], 1, 1, 1]);
    expect(list(sub)[0]).toBe('config|get');
    expect(nothing).toBeNull();
    expect(half).toBeNull();
  });

  test('LIST filters by category, pattern and module', () => {
    expect(node().run('command', 'list', 'filterby', 'aclcat', 'transaction')).toEqual([
      'multi',
      'exec',
      'discard',
      'watch',
      'unwatch',
    ]);
    expect(node().run('command', 'list', 'filterby', 'pattern', 'CONFIG*')).toEqual([
      'config',
      'config|get',
      'config|help',
      'config|resetstat',
      'config|rewrite',
      'config|set',
    ]);
    expect(node().run('command', 'list', 'filterby', 'module', 'x')).toEqual([]);
    expect(node().run('command', 'list', 'filterby', 'aclcat', 'nonsense')).toEqual([]);
  });

  test('GETKEYS of commands with fixed, with all and with counted keys', () => {
    expect(node().run('command', 'getkeys', 'get', 'k')).toEqual(['k']);
    expect(node().run('command', 'getkeys', 'mset', 'a', '1', 'b', '2')).toEqual(['a', 'b']);
    expect(node().run('command', 'getkeys', 'del', 'a', 'b', 'c')).toEqual(['a', 'b', 'c']);
    expect(node().run('command', 'getkeys', 'object', 'encoding', 'k')).toEqual(['k']);
  });

  test('every documented command has all fields', () => {
    for (const spec of everything) {
      for (const one of [spec, ...(spec.subcommands ?? [])]) {
        expect(
          [one.summary, one.since, one.group, one.complexity].every((text) => text.length > 0),
          one.name,
        ).toBe(true);
      }
    }
    const docs = list(node().run('command', 'docs', 'get', 'nonsense', 'client|id'));
    expect([docs[0], docs[2]]).toEqual(['get', 'client|id']);
    expect(docs).toHaveLength(4);
  });
});

/** Flags of Redis 8.8 that would be untrue here. test/redis-suite/README.md has the reasons. */
const LACKED_FLAGS: ReadonlyArray<readonly [commands: RegExp, flag: string]> = [
  [/^cluster\|(?:info|links|nodes|replicas|shards|slaves|slots)$/, 'loading'],
  [/^[ps]?subscribe$/, 'denyoom'],
];

besideNewer(REDIS_8, 'COMMAND', [], (redis) => {
  const resp2 = new SessionHarness({ specs: everything, dialect: AS_REDIS_8 });
  const resp3 = new SessionHarness({ specs: everything, dialect: AS_REDIS_8, protocol: 3 });

  /** What must be the same: name, arity, flags, key positions, categories, key specs. command-docs.test.ts has the tips. */
  function comparable(info: ReplyValue): unknown {
    if (info === null) return null;
    const [name, arity, flags, first, last, step, categories, , keySpecs] = list(info);
    const withoutNotes = list(keySpecs).map((keySpec) =>
      list(keySpec)[0] === 'notes' ? list(keySpec).slice(2) : keySpec,
    );
    const sorted = (values: ReplyValue | undefined): ReplyValue[] => [...list(values)].sort();
    return {
      name,
      arity,
      flags: sorted(flags),
      first,
      last,
      step,
      categories: sorted(categories),
      keySpecs: withoutNotes,
    };
  }

  const names = everything
    .flatMap((spec) => [spec.name, ...(spec.subcommands ?? []).map((sub) => `${spec.name}|${sub.name}`)])
    .filter((name) => !isNotInRedis8(name));
  test.each(names)('COMMAND INFO %s', async (name) => {
    const [ours] = list(resp2.run('command', 'info', name));
    const [theirs] = list(parseReply(await redis().one('command', 'info', name)));
    const flags = list(list(theirs)[2]);
    // A field's TTL takes memory here: it turns a packed hash into a table.
    if (/^hp?expire(?:at)?$/.test(name)) flags.push('denyoom');
    const lacked = LACKED_FLAGS.find(([commands]) => commands.test(name))?.[1];
    list(theirs)[2] = flags.filter((flag) => flag !== lacked);
    expect(comparable(ours!)).toEqual(comparable(theirs!));
  });

  test.each(names)('COMMAND DOCS %s: since, group', async (name) => {
    const fields = (docs: ReplyValue): Map<ReplyValue, ReplyValue> => {
      const flat = list(list(docs)[1]);
      return new Map(flat.flatMap((field, i) => (i % 2 === 0 ? [[field, flat[i + 1]!] as const] : [])));
    };
    const ours = fields(resp2.run('command', 'docs', name)!);
    const theirs = fields(parseReply(await redis().one('command', 'docs', name)));
    for (const field of ['since', 'group']) expect(ours.get(field), field).toEqual(theirs.get(field));
  });

  test.each(['string', 'hash', 'sortedset', 'set', 'list', 'bitmap', 'hyperloglog', 'geo', 'stream', 'blocking'])(
    'every command of the category %s is there',
    async (category) => {
      const of = (reply: ReplyValue): string[] => list(reply).map(String).sort();
      const theirs = of(parseReply(await redis().one('command', 'list', 'filterby', 'aclcat', category)));
      expect(theirs.length).toBeGreaterThan(3);
      expect(
        of(resp2.run('command', 'list', 'filterby', 'aclcat', category)!).filter((name) => !isNotInRedis8(name)),
      ).toEqual(theirs);
    },
  );

  const same: ReadonlyArray<readonly string[]> = [
    ['command', 'getkeys', 'nonsense', 'x'],
    ['command', 'getkeys', 'ping', 'x'],
    ['command', 'getkeys', 'get', 'x', 'y'],
    ['command', 'getkeys', 'mset', 'a', 'b', 'c', 'd'],
    ['command', 'getkeys', 'get'],
    ['command', 'getkeys', 'config', 'get', 'x'],
    ['command', 'getkeys', 'config', 'nonsense'],
    ['command', 'getkeysandflags', 'mset', 'k', 'v', 'l', 'w'],
    ['command', 'getkeys', 'ping'],
    ['command', 'getkeysandflags', 'get'],
    ['command', 'getkeysandflags', 'sinterstore', 'a', 'b'],
    ['command', 'getkeysandflags', 'copy', 'a', 'b'],
    ['command', 'list', 'filterby'],
    ['command', 'list', 'filterby', 'x', 'y'],
    ['command', 'list', 'nonsense'],
    ['command', 'list', 'filterby', 'aclcat', 'nonsense'],
    ['command', 'docs', 'nonsense'],
    ['command', 'info', 'nonsense'],
    // These ask for what is so already.
    ['replicaof', 'no', 'one'],
    ['script', 'debug', 'no'],
  ];
  test.each(same.map((args) => [args.join(' '), args] as const))('%s', async (_name, args) => {
    expect(resp2.wire(...args)).toBe(await redis().one(...args));
  });

  test('in RESP3, too, the shapes are the same', async () => {
    await redis().one('hello', '3');
    for (const name of ['get', 'mget', 'copy', 'watch', 'ping']) {
      const [theirs, ours] = [await redis().one('command', 'info', name), resp3.wire('command', 'info', name)];
      const kinds = (wire: string): string => wire.replace(/^\+.*\r\n/gm, '+\r\n');
      // Redis gives a set for no subcommands, and an array otherwise. Valkey has mended that.
      expect(kinds(ours), name).toBe(kinds(theirs).replace(/~0\r\n$/, '*0\r\n'));
    }
    await redis().one('hello', '2');
  });
});
