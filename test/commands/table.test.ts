import { describe, expect, test } from 'vitest';
import { keyFlagsOf, keySpecCount, pushKeyPositions } from '../../src/commands/key-positions.ts';
import type { CommandSpec } from '../../src/commands/spec.ts';
import { CommandTable } from '../../src/commands/table.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { Args } from '../../src/resp/args.ts';
import { KEY_BYTES_MAX } from '../../src/store/keyspace/record.ts';
import { besideBoth } from './beside-redis.ts';
import { AS_REDIS_8 } from './dialects.ts';
import { isNotInRedis, isNotInRedis8, NOT_IN_REDIS } from './newer-than-redis.ts';
import { parseReply } from './recorded-reply.ts';

const table = DEFINITION.table;

function argsOf(...command: string[]): Args {
  const args = new Args();
  args.reset(Buffer.from(command.join(''), 'latin1'));
  let at = 0;
  for (const arg of command) args.push(at, (at += arg.length));
  return args;
}

function keysOf(...command: string[]): number[] {
  const args = argsOf(...command);
  const positions: number[] = [];
  pushKeyPositions(table.lookup(args)!, args, (position) => positions.push(position));
  return positions;
}

/** Every declaration with its full name, subcommands too. */
function* everySpec(): Iterable<[string, CommandSpec]> {
  for (const spec of table.specs) {
    yield [spec.name, spec];
    for (const sub of spec.subcommands ?? []) yield [`${spec.name}|${sub.name}`, sub];
  }
}

describe('lookup', () => {
  test('letters in either case, and only whole names', () => {
    expect(table.lookup(argsOf('get', 'k'))?.name).toBe('get');
    expect(table.lookup(argsOf('GeT', 'k'))?.name).toBe('get');
    for (const name of ['ge', 'gett', '', 'get ', 'g\x05t', '\x07et', 'get\0', 'x'.repeat(100_000)]) {
      expect(table.lookup(argsOf(name))).toBe(undefined);
    }
  });

  test('every name is found, under its full name too', () => {
    for (const [name, spec] of everySpec()) {
      const found = table.lookup(argsOf(...name.toUpperCase().split('|'), 'x'));
      expect(found?.written ?? found ?? spec.subcommands).toBe(
        spec.subcommands === undefined ? spec : spec.subcommands,
      );
      expect(table.lookupName(name)).toBe(spec);
      expect(table.fullName(spec)).toBe(name);
    }
  });

  test('a write that only reads with some arguments', () => {
    const store = ['georadius', 'k', '0', '0', '1', 'm', 'STORE', 'other'];
    expect(table.lookup(argsOf(...store))).toBe(table.lookupName('georadius'));
    const reading = table.lookup(argsOf(...store.slice(0, 6)))!;
    expect([reading.class, table.fullName(reading), reading.written]).toEqual([
      'read',
      'georadius',
      table.lookupName('georadius'),
    ]);
  });

  test('subcommands', () => {
    expect(table.lookup(argsOf('object', 'ENCODING', 'k'))?.name).toBe('encoding');
    expect(table.lookup(argsOf('object'))?.name).toBe('object');
    expect(table.lookup(argsOf('object', 'nope'))).toBe(undefined);
    expect(table.unknownError(argsOf('Object', 'nope'))).toBe("ERR unknown subcommand 'nope'. Try OBJECT HELP.");
    expect(table.lookupName('object|nope')).toBe(undefined);
    expect(table.lookupName('get|x')).toBe(undefined);
    expect(table.lookupName('object|encoding|x')).toBe(undefined);
  });

  test('error texts', () => {
    expect(table.unknownError(argsOf('nope', 'a', 'b'))).toBe(
      "ERR unknown command 'nope', with args beginning with: 'a' 'b' ",
    );
    expect(table.unknownError(argsOf('x'.repeat(200)))).toBe(
      `ERR unknown command '${'x'.repeat(128)}', with args beginning with: `,
    );
    const sub = argsOf('object', 'encoding');
    expect(table.argumentsError(table.lookup(sub)!, sub)).toBe(
      "ERR wrong number of arguments for 'object|encoding' command",
    );
    expect(table.argumentsError(table.lookupName('get')!, argsOf('get', 'k'))).toBe(undefined);
    expect(table.argumentsError(table.lookupName('get')!, argsOf('get', 'k', 'k'))).toBe(
      "ERR wrong number of arguments for 'get' command",
    );
    expect(table.argumentsError(table.lookupName('del')!, argsOf('del'))).toBe(
      "ERR wrong number of arguments for 'del' command",
    );
  });

  test('a key that is longer than one may be is refused by its length, wherever it stands; a value is not', () => {
    const long = 'k'.repeat(KEY_BYTES_MAX + 1);
    const fault = `ERR a key of ${long.length} bytes is longer than the ${KEY_BYTES_MAX} that one may have`;
    const check = (...args: string[]): string | undefined =>
      table.argumentsError(table.lookupName(args[0]!)!, argsOf(...args));
    expect(check('get', long)).toBe(fault);
    expect(check('set', long, 'v')).toBe(fault);
    expect(check('mset', 'a', long, 'b', 'v', long, 'v')).toBe(fault);
    expect(check('zunion', '2', 'a', long)).toBe(fault);
    expect(check('set', 'k', long)).toBeUndefined();
    expect(check('get', long.slice(1))).toBeUndefined();
  });

  test('a name twice, or not in lower case, is a mistake', () => {
    const [spec] = DEFINITION.table.specs;
    expect(() => new CommandTable([spec!, spec!])).toThrow('twice');
    expect(() => new CommandTable([{ ...spec!, name: 'Get' }])).toThrow('lower case');
  });
});

describe('keys', () => {
  test('positions', () => {
    expect(keysOf('GET', 'k')).toEqual([1]);
    expect(keysOf('MSET', 'a', '1', 'b', '2')).toEqual([1, 3]);
    expect(keysOf('DEL', 'a', 'b', 'c')).toEqual([1, 2, 3]);
    expect(keysOf('COPY', 'a', 'b', 'DB', '1')).toEqual([1, 2]);
    expect(keysOf('OBJECT', 'ENCODING', 'k')).toEqual([2]);
    expect(keysOf('DBSIZE')).toEqual([]);
    expect(keysOf('DEL')).toEqual([]);
  });

  test('flags by key', () => {
    const copy = table.lookupName('copy')!;
    expect(keySpecCount(copy)).toBe(2);
    expect(keyFlagsOf(copy, 0)).toEqual(['RO', 'access']);
    expect(keyFlagsOf(copy, 1)).toEqual(['OW', 'update']);
    const mget = table.lookupName('mget')!;
    expect(keyFlagsOf(mget, 5)).toEqual(['RO', 'access']);
  });
});

describe('declarations', () => {
  test.each([...everySpec()])('%s agrees with itself', (_name, spec) => {
    if (spec.subcommands === undefined) {
      // Scripts may write, PUBLISH is a write in a transaction, and users are in the log: Redis does not call them so.
      if (
        spec.class === 'write' &&
        spec.group !== 'scripting' &&
        spec.alone === undefined &&
        !spec.flags.includes('admin')
      )
        expect(spec.flags).toContain('write');
      // MIGRATE deletes as a client of its own node.
      if (spec.flags.includes('write') && spec.name !== 'migrate') expect(spec.class).toBe('write');
    }
    expect(spec.summary.length).toBeGreaterThan(10);
    expect(spec.complexity).not.toBe('');
    expect(spec.since).toMatch(/^\d+\.\d+\.\d+$/);
    if (spec.keys.first > 0) expect(spec.keyFlags?.length).toBeGreaterThan(0);
  });
});

// command-info.test.ts compares the declarations of the commands that both have.
besideBoth('COMMAND LIST', [], (oracle, dialect) => {
  test('lacks exactly the commands that are listed as not in Redis', async () => {
    for (const name of NOT_IN_REDIS.keys()) expect(table.lookupName(name), name).toBeDefined();
    const theirs = parseReply(await oracle().one('COMMAND', 'LIST')) as string[];
    const ours = Array.from(everySpec(), ([name]) => name);
    const isListed = dialect === AS_REDIS_8 ? isNotInRedis8 : isNotInRedis;
    expect(ours.filter((name) => !theirs.includes(name))).toEqual(ours.filter(isListed));
  });
});
