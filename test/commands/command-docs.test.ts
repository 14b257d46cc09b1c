// The arguments and tips that COMMAND tells, and the commands that are missing, beside Redis 8.8 and Valkey 9.1.
import fs from 'node:fs';
import { beforeAll, describe, expect, test } from 'vitest';
import { type NewerServer, REDIS_8, VALKEY_9, whyMissing } from '../../scripts/newer-servers.mjs';
import { REDIS_VERSION } from '../../src/commands/server/redis-version.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { Oracle } from './oracle.ts';
import { parseReply, type ReplyValue } from './recorded-reply.ts';
import { SessionHarness } from './session-harness.ts';

interface Described {
  /** Arguments as one line, with types in place of names, and keys with their key spec: "<key0> [EX <integer>]". */
  readonly grammar: string;
  readonly tips: ReplyValue;
}

const list = (value: ReplyValue | undefined): ReplyValue[] => (value ?? []) as ReplyValue[];

function mapOf(value: ReplyValue | undefined): Map<string, ReplyValue> {
  const flat = list(value);
  return new Map(flat.flatMap((key, i) => (i % 2 === 0 ? [[key as string, flat[i + 1]!] as const] : [])));
}

/** Writes an argument so that trees which allow the same arguments give the same line. */
function grammarOf(argument: ReplyValue): string {
  const fields = mapOf(argument);
  const type = fields.get('type') as string;
  const flags = list(fields.get('flags'));
  const children = list(fields.get('arguments')).map(grammarOf);
  const token = fields.get('token') as string | undefined;
  const withToken = (text: string): string => (token === undefined ? text : `${token || '""'} ${text}`.trim());
  const repeated = (text: string): string => (flags.includes('multiple') ? `{${text}}` : text);
  const body =
    { oneof: `(${children.join('|')})`, block: children.join(' '), 'pure-token': '' }[type] ??
    `<${type}${type === 'key' ? (fields.get('key_spec_index') as number) : ''}>`;
  const whole = flags.includes('multiple_token') ? repeated(withToken(body)) : withToken(repeated(body));
  return flags.includes('optional') ? `[${whole}]` : whole;
}

/** Returns every command and subcommand by its full name, in lower case. */
function describedBy(docs: ReplyValue, info: ReplyValue): Map<string, Described> {
  const infos = list(info).flatMap((one) => [list(one), ...list(list(one)[9]).map(list)]);
  const tips = new Map(infos.map((one) => [one[0], one[7]!]));
  const all = [...mapOf(docs)].flatMap(([name, one]) => [
    [name, one] as const,
    ...mapOf(mapOf(one).get('subcommands')),
  ]);
  return new Map(
    all.map(([name, one]) => [
      name.toLowerCase(),
      { grammar: list(mapOf(one).get('arguments')).map(grammarOf).join(' '), tips: tips.get(name)! },
    ]),
  );
}

async function describedByServer({ program }: NewerServer): Promise<Map<string, Described>> {
  const server = await Oracle.startOf(program, '--bind', '127.0.0.1');
  try {
    return describedBy(parseReply(await server.one('command', 'docs')), parseReply(await server.one('command')));
  } finally {
    await server.stop();
  }
}

/** Commands of both servers for which Holdfast takes Valkey's further options. */
const AS_IN_VALKEY: ReadonlySet<string> = new Set([
  'client|kill',
  'client|list',
  'geosearch',
  'geosearchstore',
  'zscan',
]);

/** Parts of the other server's grammar that Holdfast's has otherwise. */
const DIFFERENCES: ReadonlyArray<readonly [commands: string, theirs: string | RegExp, ours: string, reason: string]> = [
  ['debug', '', '<string> [{<string>}]', 'Redis describes no arguments'],
  ['client|pause', /$/, ' [NODE]', 'a pause may concern one member only'],
  ['replconf', '', '[{<string> <string>}]', 'Redis describes no arguments'],
  ['delex set', /(IFDEQ|IFDNE) <integer>/g, '$1 <string>', 'a digest has hexadecimal digits'],
  [
    'geosearch geosearchstore',
    /\[(\(FROM.*?\))\] (\(BYRADIUS.*)\|BYPOLYGON/,
    '($1 $2)|BYPOLYGON',
    'a circle or a box needs a center, and a polygon takes none',
  ],
  ['zincrby', '<integer>', '<double>', 'scores have fractions'],
  ['zinter zinterstore zunion zunionstore', '{<integer>}', '{<double>}', 'weights have fractions'],
  [
    'xautoclaim xclaim',
    '<key0> <string> <string> <string>',
    '<key0> <string> <string> <integer>',
    'idle time is a number',
  ],
  ['client|kill', /[[\]]/g, '', 'each repetition has one filter, so a filter is not optional itself'],
];

const missing = whyMissing(REDIS_8) ?? whyMissing(VALKEY_9);

describe.skipIf(missing !== undefined)(
  `beside Redis 8.8 and Valkey 9.1${missing ? ` (skipped: ${missing})` : ''}`,
  () => {
    const node = new SessionHarness({ specs: DEFINITION.table.specs });
    const ours = describedBy(node.run('command', 'docs')!, node.run('command')!);
    let redis: Map<string, Described>;
    let valkey: Map<string, Described>;
    beforeAll(async () => {
      [redis, valkey] = await Promise.all([describedByServer(REDIS_8), describedByServer(VALKEY_9)]);
    });

    /**
     * Modules and Redis Sentinel are not installed, HOLDFAST and MEMCACHED are ours, and maintenance is of Redis's
     * hosted servers.
     */
    const shared = [...ours.keys()].filter(
      (name) => !/^((bf|ft|json)\.|holdfast|memcached|sentinel|client\|maint_)/.test(name),
    );

    test('every command has the same arguments, but for the listed differences', () => {
      const expected = new Map(
        shared.map((name) => [name, ((!AS_IN_VALKEY.has(name) && redis.get(name)) || valkey.get(name))?.grammar]),
      );
      for (const [commands, theirs, own, reason] of DIFFERENCES) {
        for (const name of commands.split(' ')) {
          const changed = expected.get(name)?.replace(theirs, own);
          expect(changed, `${name} no longer differs: ${reason}`).not.toBe(expected.get(name));
          expected.set(name, changed);
        }
      }
      const wrong = shared.filter((name) => ours.get(name)!.grammar !== expected.get(name));
      expect(wrong.map((name) => ({ name, ours: ours.get(name)!.grammar, expected: expected.get(name) }))).toEqual([]);
    });

    test('the compatibility page lists exactly the commands that the version in INFO has and Holdfast lacks', () => {
      expect(REDIS_VERSION).toBe(REDIS_8.version);
      const page = fs.readFileSync(new URL('../../docs/compatibility.md', import.meta.url), 'utf8');
      const section = /^#+ Missing commands\n([^]*?)^#/m.exec(page)![1]!;
      const items = section.match(/^- .*(\n {2}.*)*/gm)!.join(' ');
      const listed = Array.from(items.matchAll(/`([A-Z][A-Z -]*)`/g), ([, name]) =>
        name!.toLowerCase().replace(' ', '|'),
      );
      expect(listed.sort()).toEqual([...redis.keys()].filter((name) => !ours.has(name)).sort());
    });

    test('every command has the same tips', () => {
      const tipsBy = (find: (name: string) => Described | undefined): unknown =>
        Object.fromEntries(shared.map((name) => [name, find(name)?.tips]));
      expect(tipsBy((name) => ours.get(name))).toEqual(tipsBy((name) => redis.get(name) ?? valkey.get(name)));
    });
  },
);

test('COMMAND DOCS gives an argument the fields of Redis, and each key its key spec', () => {
  const docs = new SessionHarness({ specs: DEFINITION.table.specs }).run('command', 'docs', 'zunionstore');
  const [destination, , keys, weights] = list(mapOf(mapOf(docs).get('zunionstore')).get('arguments'));
  expect([destination, keys, weights].map((argument) => Object.fromEntries(mapOf(argument)))).toEqual([
    { name: 'destination', type: 'key', display_text: 'destination', key_spec_index: 0 },
    { name: 'key', type: 'key', display_text: 'key', key_spec_index: 1, flags: ['multiple'] },
    { name: 'weight', type: 'double', display_text: 'weight', token: 'WEIGHTS', flags: ['optional', 'multiple'] },
  ]);
});
