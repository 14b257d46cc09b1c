// Keeps five words to one meaning each: a name in src may have one of them only in the places that own its meaning.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { expect, test } from 'vitest';

const src = fileURLToPath(new URL('../../src', import.meta.url));

interface Use {
  /** Beginnings of paths below src; '' is everywhere. */
  readonly places: readonly string[];
  /** Limits the use to these names. */
  readonly names?: RegExp;
}

/** Uses of each word, by their meaning. The first is ours. The others are idioms of the field, or stored names. */
const USES: Readonly<Record<string, Readonly<Record<string, Use>>>> = {
  standing: {
    "a shard's place in the roster": { places: ['features/shards/'] },
  },
  pin: {
    'a value held for a snapshot or a copy': {
      places: ['store/keyspace/', 'store/rdb/', 'server/replicas/', 'features/shards/server/slots/large-keys.ts'],
    },
  },
  mark: {
    'the apply marks': { places: ['log/disk/apply-marks.ts', 'node/', 'log/consensus/'], names: /marks/i },
    'the verb': { places: [''], names: /^#?mark[A-Z]/ },
    "an option of Node.js's streams": { places: [''], names: /highWaterMark$/i },
  },
  word: {
    'a unit of memory of 32 or 64 bits': {
      places: [
        ...['base/byte-ranges.ts', 'base/crc64.ts', 'base/interfaces/entropy.ts', 'base/xxh3.ts'],
        ...['store/', 'log/disk/apply-marks.ts', 'platform/frame-ring.ts', 'platform/shared-cell.ts'],
        ...['resp/decoder.ts', 'resp/frame-buffer.ts', 'resp/reply-writer.ts'],
        ...['commands/hash/hashes.ts', 'commands/list/', 'commands/set/', 'commands/stream/', 'commands/zset/'],
        ...['commands/effects/bookkeeping.ts', 'commands/scripting/libraries/struct.ts'],
        ...['commands/server/debug-digest.ts', 'features/bloom/machine/', 'features/json/machine/matches.ts'],
        ...['features/once/machine/records.ts', 'features/suggestions/machine/'],
        ...['cells/', 'index/', 'query/', 'tag-values.ts'].map((place) => `features/search/server/${place}`),
      ],
    },
    "a field of the console's JSON": { places: ['server/console/slow-commands.ts'], names: /^words$/ },
  },
  step: {
    "the unit of a script's budget": {
      places: [
        ...['base/record-budgets.ts', 'base/replicated-settings.ts', 'store/keyspace/value-type.ts', 'commands/'],
        ...['old/', 'server/config/core-directives.ts', 'server/record-cuts.ts'],
        ...['bloom', 'json', 'suggestions'].map((name) => `features/${name}/machine/`),
      ],
      names: /steps|(_A_|per_?)step|^StepCounter$/i,
    },
    'a transaction that another cluster sends, and the log applies once; HOLDFAST STEP stores the name': {
      places: [
        ...['features/shards/machine/', 'features/shards/server/', 'features/standby/', 'server/links/steps.ts'],
        ...['base/refusals/', 'cli/migration/', 'commands/context.ts', 'engine/machine/transactions.ts'],
        ...['engine/machine/machine.ts', 'engine/machine/own-records.ts'],
      ],
    },
    'the distance between the keys of a command, the turns of a loop, or the values of a table': {
      places: [
        ...['commands/', 'features/json/machine/', 'features/memcached/machine/', 'server/tier-ceiling.ts'],
        ...['base/circular.ts', 'base/exponential.ts', 'base/shortest-double.ts', 'base/trigonometry.ts'],
        ...['features/search/server/cells/space.ts', 'features/search/server/index/posting-lists.ts'],
      ],
    },
    "a state machine's transition, as Raft and checkers of linearizability call it": {
      places: ['log/raft/', 'log/consensus/', 'log/peers/', 'cli/chaos/', 'features/search/cli/chaos-model.ts'],
      names: /^(#?step|stepDown|mayStep)$/,
    },
    "a round of background work, as in Redis's dictRehashStep": {
      places: [''],
      names: /^(rehash|defrag|free|cool)Step$/,
    },
    "a part of FT.AGGREGATE's pipeline, as Redis calls it": {
      places: ['features/search/server/aggregate/', 'features/search/server/hybrid/'],
    },
    "the label of a write's timings in the metrics": { places: ['engine/write-timings.ts', 'server/info/'] },
  },
};

const FORMS = /^(?:un)?(standing|pin|mark|word|step)(?:s|[np]?ed|[np]?ing)?$/;
/** Most files have none of the words outside their comments, and need not be parsed. */
const MAY_HAVE_ONE = /^(?! *(?:\/\/|\/\*|\* )).*(?:standing|pin|mark|(?<!pass|key|stop)word|step)/im;

/** Returns those of the five words that are parts of a name. */
const wordsIn = (name: string): string[] =>
  (name.match(/[A-Z]?[a-z]+|[A-Z]+(?![a-z])/g) ?? []).flatMap((part) => FORMS.exec(part.toLowerCase())?.[1] ?? []);

interface Found {
  readonly file: string;
  readonly name: string;
  readonly word: string;
  /** Set where the name declares a type. */
  readonly type: 'exported' | 'local' | undefined;
}

function typeDeclaredBy({ parent }: ts.Node): Found['type'] {
  if (!ts.isTypeAliasDeclaration(parent) && !ts.isInterfaceDeclaration(parent) && !ts.isClassDeclaration(parent))
    return undefined;
  return (ts.getCombinedModifierFlags(parent) & ts.ModifierFlags.Export) === 0 ? 'local' : 'exported';
}

function namesIn(file: string, text: string): Found[] {
  const found: Found[] = [];
  const visit = (node: ts.Node): void => {
    if (ts.isMemberName(node))
      for (const word of wordsIn(node.text)) found.push({ file, name: node.text, word, type: typeDeclaredBy(node) });
    ts.forEachChild(node, visit);
  };
  if (MAY_HAVE_ONE.test(text)) visit(ts.createSourceFile(file, text, ts.ScriptTarget.Latest, true));
  return found;
}

const covers = (place: string, { names }: Use, { file, name }: Found): boolean =>
  file.startsWith(place) && (names?.test(name) ?? true);

const isAllowed = (found: Found): boolean =>
  Object.values(USES[found.word]!).some((use) => use.places.some((place) => covers(place, use, found)));

const strays = (all: readonly Found[]): string[] => [
  ...new Set(all.filter((found) => !isAllowed(found)).map(({ file, name }) => `${file}: ${name}`)),
];

const ALL = fs
  .readdirSync(src, { recursive: true, encoding: 'utf8' })
  .filter((file) => file.endsWith('.ts'))
  .flatMap((file) => namesIn(file, fs.readFileSync(path.join(src, file), 'utf8')));

test('the check finds each word in any part of a name, and nowhere else', () => {
  const code = `// A word in a comment.
    class OwnStanding { #isPinned = 'a mark'; markDirty(password, keyword, mapping, remarks) {} }
    const [WORDS_MAX, nextStep, { unmarked }] = all;`;
  const names = ['OwnStanding', '#isPinned', 'WORDS_MAX', 'nextStep', 'unmarked'];
  expect(strays(namesIn('client/a.ts', code))).toEqual(names.map((name) => `client/a.ts: ${name}`));
});

test('standing, pin, mark, word and step are in names only where they have their meaning', () => {
  expect(strays(ALL)).toEqual([]);
});

test('each listed place still has its word', () => {
  const idle = Object.entries(USES).flatMap(([word, uses]) =>
    Object.values(uses).flatMap((use) =>
      use.places
        .filter((place) => !ALL.some((found) => found.word === word && covers(place, use, found)))
        .map((place) => `${word}: ${place}`),
    ),
  );
  expect(idle).toEqual([]);
});

test('no type is called just Step, and no two exported types with one of the words share a name', () => {
  expect(ALL.filter(({ name, type }) => type !== undefined && /^Steps?$/.test(name))).toEqual([]);
  const exported = ALL.filter(({ type }) => type === 'exported');
  expect(exported.map(({ name }) => name)).toContain('Standing');
  const twins = exported.filter((one) => exported.some(({ file, name }) => name === one.name && file !== one.file));
  expect(twins).toEqual([]);
});
