// Everything that a client can read of a machine's data, by the commands that read it. Keys and fields past their
// deadlines are included, so the result depends on no clock.
import { Prng } from '../../../src/base/prng.ts';
import { CommandContext } from '../../../src/commands/context.ts';
import type { Machine } from '../../../src/engine/machine/machine.ts';
import { Args } from '../../../src/resp/args.ts';
import { frameInto } from '../../../src/resp/frame.ts';
import { parseReply, RecordedReply } from '../../commands/recorded-reply.ts';

type Read = (...args: string[]) => unknown;

const sorted = (reply: unknown): string[] => (reply as string[]).sort();

/** Reads by type. Sets and hashes promise no order. */
const READERS: Readonly<Record<string, (read: Read, key: string) => unknown>> = {
  string: (read, key) => read('MEMCACHED', 'READ', key, 'v', 'c', 'u'),
  list: (read, key) => read('LRANGE', key, '0', '-1'),
  set: (read, key) => sorted(read('SMEMBERS', key)),
  zset: (read, key) => read('ZRANGE', key, '0', '-1', 'WITHSCORES'),
  hash: (read, key) =>
    sorted(read('HKEYS', key)).map((field) => [
      field,
      read('HGET', key, field),
      read('HPEXPIRETIME', key, 'FIELDS', '1', field),
    ]),
  stream: (read, key) => read('XINFO', 'STREAM', key, 'FULL', 'COUNT', '0'),
  'MBbloom--': (read, key) => [read('BF.INFO', key), read('DUMP', key)],
  trietype0: (read, key) => read('DUMP', key),
  'ReJSON-RL': (read, key) => read('JSON.GET', key),
};

/** Returns the replies for each key, by database and name. */
export function observed(machine: Machine): Map<string, string> {
  const { keyspace, settings, table } = machine;
  const [args, reply] = [new Args(), new RecordedReply(2)];
  const context = new CommandContext(keyspace, settings, args, reply, new Prng(1));
  context.old = machine.old;
  context.touch = false;
  const read: Read = (...command) => {
    frameInto(args, command);
    context.command = table.lookup(args);
    table.lookup(args)!.handler(context);
    const text = reply.take();
    if (text.startsWith('-')) throw new Error(`${command.join(' ')}: ${text}`);
    return parseReply(text);
  };
  const all = new Map<string, string>();
  for (let number = 0; number < keyspace.databases; number++) {
    const db = (context.db = keyspace.database(number));
    for (let position = 0; position < db.size; position++) {
      const key = keyspace.keyText(db.at(position));
      const type = keyspace.typeName(db.at(position));
      const replies = [type, read('PEXPIRETIME', key), READERS[type]!(read, key)];
      all.set(
        `${number} ${key}`,
        JSON.stringify(replies, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value)),
      );
    }
  }
  all.set('functions', JSON.stringify(machine.scripting.libraries.records.map(({ source }) => source).sort()));
  const scripts = machine.scripting.scripts.records.filter(({ isLoaded }) => isLoaded);
  all.set('scripts', JSON.stringify(scripts.map(({ sha }) => sha).sort()));
  return all;
}

/** Returns the first difference between two machines' data, with its surroundings; undefined if there is none. */
export function differenceOf(expected: Map<string, string>, found: Map<string, string>): string | undefined {
  for (const key of new Set([...expected.keys(), ...found.keys()])) {
    const [a = 'missing', b = 'missing'] = [expected.get(key), found.get(key)];
    if (a === b) continue;
    let at = 0;
    while (a[at] === b[at]) at++;
    const around = (text: string): string => text.slice(Math.max(0, at - 200), at + 100);
    return `${key}\n  expected ${around(a)}\n  found    ${around(b)}`;
  }
  return undefined;
}
