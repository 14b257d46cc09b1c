// Libraries of functions beside a live redis-server: what a library may register, what its functions see, and every
// subcommand of FUNCTION.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { besideBoth } from '../beside-redis.ts';
import { OneNode } from '../one-node.ts';
import { parseReply } from '../recorded-reply.ts';

type Arg = string | number | Uint8Array;

const BODY = "redis.register_function('f', function(keys, args) return {keys, args} end)";
const function_ = (body: string, name = 'f'): string =>
  `#!lua name=a\nredis.register_function('${name}', function(keys, args) ${body} end)`;

/** Each is loaded in place of the one before, and its function f called. */
const LIBRARIES: readonly string[] = [
  `#!lua name=a\n${BODY}`,
  `#!LUA name=a\n${BODY}`,
  `#!lua NAME=a\n${BODY}`,
  '#!lua name=a\nreturn 1',
  '#!lua name=a\nif',
  '#!js name=a\nif',
  '#!lua\nif',
  '#!lua name=a-b\nif',
  "#!lua name=''\nif",
  '#!lua name=a foo=b\nif',
  '#!lua name=a name=b\nif',
  '#!lua "name=a\nif',
  'foo',
  '#!lua name=a',
  "#!lua name=a\nlocal x = string.format('x')",
  '#!lua name=a\nlocal x = cjson',
  "#!lua name=a\nredis.call('ping')",
  '#!lua name=a\nfoo()',
  '#!lua name=a\nx = 1',
  '#!lua name=a\nredis.x = 1',
  "#!lua name=a\nredis.log(redis.LOG_DEBUG, 'x') redis.register_function('f', function() return 1 end)",
  "#!lua name=a\nlocal v = redis.REDIS_VERSION redis.register_function('f', function() return v == redis.REDIS_VERSION end)",
  "#!lua name=a\nredis.register_function('f')",
  '#!lua name=a\nredis.register_function()',
  '#!lua name=a\nredis.register_function(1, 2, 3)',
  '#!lua name=a\nredis.register_function({}, 2)',
  "#!lua name=a\nredis.register_function('f', 2)",
  "#!lua name=a\nredis.register_function('f-x', function() end)",
  "#!lua name=a\nredis.register_function('f', function() end) redis.register_function('f', function() end)",
  "#!lua name=a\nredis.register_function{function_name='f', description='what it does', callback=function() return 1 end, flags={'no-writes', 'allow-oom', 'ALLOW-STALE', 'no-cluster', 'allow-cross-slot-keys'}}",
  "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, flags={'bad'}}",
  "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, flags='no-writes'}",
  "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, foo=1}",
  "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, [true]=1}",
  '#!lua name=a\nredis.register_function{function_name={}, callback=function() end}',
  "#!lua name=a\nredis.register_function{function_name='f', callback=1}",
  "#!lua name=a\nredis.register_function{function_name='f', callback=function() end, description={}}",
  '#!lua name=a\nredis.register_function{callback=function() end}',
  "#!lua name=a\nredis.register_function{function_name='f'}",
  function_('return {type(redis.REDIS_VERSION), redis.register_function == nil, redis.breakpoint == nil}'),
  function_('return KEYS'),
  function_('return _G'),
  function_('return redis.nosuch'),
  function_('error("in it")'),
  function_('\n\nerror({err="MY error"})'),
  function_("return redis.call('set', 'x')"),
  function_("return redis.call('lpush', 's', 1)"),
  function_("return redis.pcall('lpush', 's', 1)"),
  function_('x = 5'),
  function_("return {redis.call('incr', 's'), redis.call('get', 's')}"),
  function_('return cjson.encode({1, keys[1]})'),
  function_('redis.setresp(3) return redis.call("hgetall", "h")'),
  function_('return 1', 'F'),
];

const COMMANDS: ReadonlyArray<readonly Arg[]> = [
  ['FUNCTION', 'LOAD', "#!lua name=one\nredis.register_function('f', function(keys, args) return #keys end)"],
  ['FUNCTION', 'LOAD', "#!lua name=one\nredis.register_function('g', function(keys, args) return #keys end)"],
  ['FUNCTION', 'LOAD', "#!lua name=two\nredis.register_function('f', function(keys, args) return #keys end)"],
  ['FUNCTION', 'LOAD', "#!lua name=two\nredis.register_function('F', function(keys, args) return #keys end)"],
  [
    'FUNCTION',
    'LOAD',
    'REPLACE',
    "#!lua name=one\nredis.register_function('f', function(keys, args) return #args end)",
  ],
  ['FUNCTION', 'LOAD', 'REPLACE', '#!lua name=one\nif'],
  ['FUNCTION', 'LOAD', 'nosuch', 'x'],
  ['FUNCTION', 'LOAD'],
  ['FCALL', 'f', 0, 'a', 'b'],
  ['FCALL', 'nosuch', 0],
  ['FCALL', 'nosuch', 'x'],
  ['FCALL', 'f', 'x'],
  ['FCALL', 'f', 5, 'a'],
  ['FCALL', 'f', -1],
  ['FCALL', 'f'],
  ['FCALL_RO', 'f', 0],
  ['FUNCTION', 'LIST'],
  ['FUNCTION', 'LIST', 'WITHCODE'],
  ['FUNCTION', 'LIST', 'LIBRARYNAME', 'O*'],
  ['FUNCTION', 'LIST', 'LIBRARYNAME', 'x*'],
  ['FUNCTION', 'LIST', 'LIBRARYNAME'],
  ['FUNCTION', 'LIST', 'nosuch'],
  ['FUNCTION', 'STATS'],
  ['FUNCTION', 'KILL'],
  ['FUNCTION', 'RESTORE', 'x'],
  ['FUNCTION', 'RESTORE', 'x', 'nosuch'],
  ['FUNCTION', 'RESTORE', 'x', 'FLUSH', 'y'],
  ['FUNCTION', 'DELETE', 'nosuch'],
  ['FUNCTION', 'DELETE', 'one'],
  ['FUNCTION', 'LIST'],
  ['FUNCTION', 'FLUSH', 'x'],
  ['FUNCTION', 'FLUSH', 'ASYNC'],
  ['FUNCTION', 'NOSUCH'],
];

besideBoth('functions', [], (oracle, dialect) => {
  let node: OneNode;
  let holdfast: { wire(commands: ReadonlyArray<readonly Arg[]>): Promise<string[]> };
  const both = async (commands: ReadonlyArray<readonly Arg[]>): Promise<[string[], string[]]> =>
    Promise.all([holdfast.wire(commands), oracle().wire(commands)]);

  beforeAll(async () => {
    node = await OneNode.startAs(dialect);
    holdfast = node.connect();
  });
  afterAll(() => node.stop());

  test('libraries, and what their functions do', async () => {
    for (const library of LIBRARIES) {
      const [ours, theirs] = await both([
        ['FLUSHALL'],
        ['FUNCTION', 'FLUSH'],
        ['SET', 's', 1],
        ['HSET', 'h', 'f', 'v'],
        ['FUNCTION', 'LOAD', library],
        ['FCALL', 'f', 1, 'key', 'argument'],
        ['FCALL_RO', 'f', 0],
        ['FUNCTION', 'LIST', 'WITHCODE'],
        ['GET', 's'],
      ]);
      expect.soft(ours, library).toEqual(theirs);
    }
  });

  test('every subcommand', async () => {
    await both([['FUNCTION', 'FLUSH']]);
    for (const command of COMMANDS) {
      const [ours, theirs] = await both([command]);
      expect.soft(ours, command.join(' ')).toEqual(theirs);
    }
  });

  test('a dump of either is restored by the other', async () => {
    await both([['FUNCTION', 'FLUSH']]);
    const sources = ['one', 'two'].map(
      (name) =>
        `#!lua name=${name}\nredis.register_function('${name}', function() return '${name} ${'x'.repeat(500)}' end)`,
    );
    const dumps = await both([...sources.map((source) => ['FUNCTION', 'LOAD', source]), ['FUNCTION', 'DUMP']]);
    const [ours, theirs] = dumps.map((replies) => Buffer.from(parseReply(replies[2]!) as string, 'latin1')) as [
      Buffer,
      Buffer,
    ];
    for (const policy of ['APPEND', 'REPLACE', 'FLUSH']) {
      const restored = [
        await holdfast.wire([
          ['FUNCTION', 'RESTORE', theirs, policy],
          ['FCALL', 'two', 0],
        ]),
        await oracle().wire([
          ['FUNCTION', 'RESTORE', ours, policy],
          ['FCALL', 'two', 0],
        ]),
      ];
      // Which of the two libraries is named first as being there already is up to the order of a hash table.
      expect(restored[0]!.map((reply) => reply.replace(/Library \w+/, 'Library'))).toEqual(
        restored[1]!.map((reply) => reply.replace(/Library \w+/, 'Library')),
      );
    }
  });
});
