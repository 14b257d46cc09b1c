// Holds the folder plan: who may import whom (docs/architecture.md), and which folders may touch the outside world.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { describe, expect, test } from 'vitest';

const src = fileURLToPath(new URL('../../src', import.meta.url));

/**
 * Folder → folders that it may import besides its own. A subfolder without a line of its own follows the folder above
 * it.
 */
const MAY_IMPORT: Readonly<Record<string, readonly string[]>> = {
  old: [],
  'old/bodies': ['commands', 'store', 'resp', 'base'],
  base: [],
  'base/interfaces': ['base'],
  platform: ['base'],
  resp: ['base'],
  'store/memory': ['base'],
  'store/tier': ['store/memory', 'base'],
  'store/keyspace': ['store/memory', 'store/tier', 'base'],
  'store/rdb': ['store/memory', 'store/tier', 'store/keyspace', 'base'],
  commands: ['commands/lua', 'store', 'resp', 'base'],
  'commands/lua': ['base'],
  engine: ['engine/machine', 'commands', 'resp', 'base'],
  'engine/machine': ['commands', 'store', 'resp', 'base'],
  'log/raft': ['base'],
  'log/consensus': ['log/raft', 'base'],
  'log/founding': ['base'],
  'log/disk': ['platform', 'base'],
  'log/peers': ['platform', 'base'],
  'snapshots/format': ['engine/machine', 'commands', 'store', 'base'],
  'snapshots/archive': ['snapshots/format', 'engine/machine', 'store', 'base'],
  'snapshots/restore': ['snapshots/archive', 'snapshots/format', 'engine', 'commands', 'resp', 'base'],
  'snapshots/live': ['snapshots/archive', 'snapshots/format', 'engine', 'commands', 'store', 'resp', 'base'],
  'snapshots/snapshotter': [
    'snapshots/live',
    'snapshots/restore',
    'snapshots/archive',
    'snapshots/format',
    'engine/machine',
    'base',
  ],
  'snapshots/stores': ['platform', 'base'],
  'snapshots/install': [
    'snapshots/live',
    'snapshots/restore',
    'snapshots/archive',
    'snapshots/format',
    'engine',
    'log/disk',
    'commands',
    'store',
    'platform',
    'base',
  ],
  server: ['engine', 'commands', 'store', 'resp', 'base'],
  'server/sockets': ['platform', 'base'],
  client: ['server', 'commands', 'resp', 'platform', 'base'],
  node: ['client', 'server', 'snapshots', 'log', 'engine', 'commands', 'store', 'resp', 'platform', 'base'],
  'features/NAME/machine': ['engine/machine', 'commands', 'store', 'resp', 'base'],
  'features/NAME': ['server', 'engine', 'commands', 'store', 'resp', 'base'],
  'features/NAME/node': ['node', 'server', 'snapshots', 'log', 'engine', 'commands', 'platform', 'base'],
  'features/NAME/cli': [
    'cli',
    'node',
    'client',
    'server',
    'snapshots',
    'log',
    'engine',
    'commands',
    'resp',
    'platform',
    'base',
  ],
  features: ['features', 'cli', 'server', 'engine'],
  cli: [
    'features',
    'node',
    'client',
    'server',
    'snapshots',
    'log',
    'engine',
    'commands',
    'store',
    'resp',
    'platform',
    'base',
  ],
};

/** Folders of the core that read a list of features. No folder of the core imports a feature itself. */
const LIST_READERS: Readonly<Record<string, readonly string[]>> = {
  'features/all.ts': ['node', 'features/NAME/node', 'features/NAME/cli'],
  'features/feature.ts': ['node', 'features/NAME'],
  'features/all-directives.ts': ['server'],
};

/**
 * Feature → features whose `machine` it may import. The ids of HOLDFAST ONCE travel with their writes, a standby takes
 * the slots of its primary, and indexes read documents.
 */
const BUILDS_ON: Readonly<Record<string, readonly string[]>> = {
  shards: ['once'],
  standby: ['once', 'shards'],
  search: ['json'],
};

/** Folder → packages that it may import. */
const PACKAGES: Readonly<Record<string, readonly string[]>> = {
  platform: ['pino'],
  'log/consensus': ['msgpackr'],
  'log/peers': ['msgpackr'],
  'snapshots/stores': ['@aws-sdk/client-s3'],
  server: ['msgpackr'],
  node: ['jose'],
  'features/NAME': ['porter2'],
};

/** Only these touch node:*, timers, clocks and the process. */
const OUTSIDE = new Set([
  'platform',
  'log/disk',
  'log/peers',
  'snapshots/stores',
  'snapshots/install',
  'server/sockets',
  'client',
  'node',
  'cli',
  'features/NAME/node',
  'features/NAME/cli',
]);
/** What others import of node:*: functions of their arguments alone. */
const PURE: Readonly<Record<string, string>> = {
  'base/crc32.ts': 'node:zlib',
  'base/sha.ts': 'node:crypto',
  'features/search/server/index/stems.ts': 'node:module',
};
/** Replicated code has no promises and no timers (style: consensus is a function of its inputs). */
const SYNCHRONOUS = new Set([
  'old',
  'old/bodies',
  'base',
  'resp',
  'store/memory',
  'store/keyspace',
  'store/rdb',
  'commands',
  'commands/lua',
  'engine/machine',
  'log/raft',
  'features/NAME/machine',
]);

/** Folders and files whose jobs are generators (base/job.ts). */
const JOBS = [
  'log/founding',
  'server/links',
  'server/topology.ts',
  'features/standby/server',
  'features/shards/server',
  'features/search/server',
];

const FEATURE = /^features\/([^/]+)\//;
const featureOf = (file: string): string | undefined => FEATURE.exec(file)?.[1];

/** Returns the folder of the tables above that `file` (a path under src) follows. */
function folderOf(file: string): string {
  for (
    let folder = path.dirname(file.replace(FEATURE, 'features/NAME/'));
    folder !== '.';
    folder = path.dirname(folder)
  )
    if (folder in MAY_IMPORT) return folder;
  return path.dirname(file);
}

const isWithin = (folder: string, other: string): boolean => folder === other || folder.startsWith(`${other}/`);

/** Both files are paths under src. */
function mayImport(file: string, target: string): boolean {
  const [from, to] = [folderOf(file), folderOf(target)];
  const [own, other] = [featureOf(file), featureOf(target)];
  if (own !== undefined && other !== undefined) {
    if (own !== other) return to === 'features/NAME/machine' && BUILDS_ON[own]?.includes(other) === true;
    // Within a feature, each layer may import those before it.
    const layers = ['features/NAME/machine', 'features/NAME', 'features/NAME/node', 'features/NAME/cli'];
    return layers.indexOf(to) <= layers.indexOf(from);
  }
  if (to === 'old' || (to === 'old/bodies' && SYNCHRONOUS.has(from))) return true;
  if (to === from || target.startsWith('../scripts/') || LIST_READERS[target]?.includes(from) === true) return true;
  return MAY_IMPORT[from]?.some((folder) => isWithin(to, folder)) === true;
}

function files(dir: string): string[] {
  return fs.readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
    const full = path.join(dir, entry.name);
    return entry.isDirectory() ? files(full) : full.endsWith('.ts') ? [full] : [];
  });
}

function tree(text: string): ts.SourceFile {
  return ts.createSourceFile('a.ts', text, ts.ScriptTarget.Latest, true);
}

function importsOf(text: string): string[] {
  return ts.preProcessFile(text, true, true).importedFiles.map((file) => file.fileName);
}

/** Every node of the code that `pick` says something about. */
function findings(text: string, pick: (node: ts.Node) => string | undefined): string[] {
  const found: string[] = [];
  const visit = (node: ts.Node): void => {
    const finding = pick(node);
    if (finding !== undefined) found.push(finding);
    ts.forEachChild(node, visit);
  };
  visit(tree(text));
  return found;
}

const TIMERS = new Set([
  'setTimeout',
  'setInterval',
  'setImmediate',
  'queueMicrotask',
  'clearTimeout',
  'clearInterval',
  'fetch',
]);
const GLOBALS = new Set(['Date', 'process', 'performance']);

/** A use of the clock, a timer, the process or ambient randomness. */
function outsideUse(node: ts.Node): string | undefined {
  if (ts.isCallExpression(node) && ts.isIdentifier(node.expression) && TIMERS.has(node.expression.text))
    return node.expression.text;
  if (ts.isNewExpression(node) && ts.isIdentifier(node.expression) && node.expression.text === 'Date')
    return 'new Date';
  if (ts.isPropertyAccessExpression(node) && ts.isIdentifier(node.expression)) {
    const { text } = node.expression;
    if (GLOBALS.has(text) || (text === 'Math' && node.name.text === 'random')) return node.getText();
  }
  return undefined;
}

/** All that ECMAScript defines of their results; the others may change with the release of Node.js. */
const EXACT_MATH = new Set([
  'abs',
  'ceil',
  'clz32',
  'floor',
  'fround',
  'imul',
  'max',
  'min',
  'round',
  'sign',
  'sqrt',
  'trunc',
  'PI',
  'SQRT2',
]);

function inexactUse(node: ts.Node): string | undefined {
  if (!ts.isPropertyAccessExpression(node) || !ts.isIdentifier(node.expression) || node.expression.text !== 'Math')
    return undefined;
  return EXACT_MATH.has(node.name.text) ? undefined : node.getText();
}

function promiseUse(node: ts.Node): string | undefined {
  if (node.kind === ts.SyntaxKind.AsyncKeyword || ts.isAwaitExpression(node)) return 'async';
  if (ts.isPropertyAccessExpression(node) && ['then', 'catch'].includes(node.name.text)) return node.name.text;
  return ts.isIdentifier(node) && node.text === 'Promise' ? 'Promise' : undefined;
}

function styleError(node: ts.Node): string | undefined {
  if (node.kind === ts.SyntaxKind.AnyKeyword) return 'any';
  if (ts.isExportAssignment(node) || (node.kind === ts.SyntaxKind.DefaultKeyword && !ts.isDefaultClause(node.parent)))
    return 'default export';
  if (ts.isExportDeclaration(node) && node.exportClause === undefined) return 'barrel';
  return ts.isEnumDeclaration(node) ? 'enum' : undefined;
}

/** Returns the strongly connected components: the groups of files of which each imports all others, directly or not. */
function circles(imports: ReadonlyMap<string, readonly string[]>): string[][] {
  const reached = new Map<string, ReadonlySet<string>>();
  for (const [file, targets] of imports) {
    const found = new Set(targets);
    // The loop also visits what it adds.
    for (const target of found) for (const next of imports.get(target) ?? []) found.add(next);
    reached.set(file, found);
  }
  return [...reached]
    .flatMap(([file, found]) => {
      const group = [...found].filter((other) => reached.get(other)?.has(file)).sort();
      return group[0] === file ? [group] : [];
    })
    .sort();
}

/** The circles that docs/architecture.md names. No file may join one. */
const IN_CIRCLES = [
  // A handler takes the context, by which scripts and the server offer the table of handlers.
  ['api', 'context', 'scripting/state', 'spec', 'table'].map((name) => `commands/${name}.ts`),
  // A function of Lua takes the state that runs it, whose tables hold functions.
  ['arguments', 'fields', 'operations', 'state', 'values'].map((name) => `commands/lua/${name}.ts`),
  // A script's run holds its calls and registrations, which act on the run.
  ['calls', 'registrations', 'run'].map((name) => `commands/scripting/${name}.ts`),
];

const all = files(src).map((file) => ({
  file: path.relative(src, file),
  folder: folderOf(path.relative(src, file)),
  text: fs.readFileSync(file, 'utf8'),
}));

describe('the import table', () => {
  test('every folder of src is in it', () => {
    expect([...new Set(all.map(({ folder }) => folder))].filter((folder) => MAY_IMPORT[folder] === undefined)).toEqual(
      [],
    );
  });

  test('no file imports what its folder may not', () => {
    const wrong: string[] = [];
    for (const { file, folder, text } of all) {
      for (const specifier of importsOf(text)) {
        if (specifier.startsWith('.')) {
          if (!mayImport(file, path.join(path.dirname(file), specifier))) wrong.push(`${file} imports ${specifier}`);
        } else if (specifier.startsWith('node:')) {
          if (!OUTSIDE.has(folder) && PURE[file] !== specifier) wrong.push(`${file} imports ${specifier}`);
        } else if (!(PACKAGES[folder] ?? []).includes(specifier)) {
          wrong.push(`${file} imports the package ${specifier}`);
        }
      }
    }
    expect(wrong).toEqual([]);
  });

  test.each([
    ['server/server.ts', 'features/shards/feature.ts'],
    ['node/node.ts', 'features/once/machine/ids.ts'],
    ['engine/machine/machine.ts', 'features/all.ts'],
    ['features/once/machine/ids.ts', 'features/shards/machine/state.ts'],
    ['features/shards/machine/state.ts', 'features/shards/server/report.ts'],
  ])('%s may not import %s', (file, target) => {
    expect(mayImport(file, target)).toBe(false);
  });

  test('only the named files import one another in a circle, types included', () => {
    const targets = ({ file, text }: (typeof all)[number]): string[] =>
      importsOf(text)
        .filter((specifier) => specifier.startsWith('.'))
        .map((specifier) => path.join(path.dirname(file), specifier));
    expect(circles(new Map(all.map((one) => [one.file, targets(one)])))).toEqual(IN_CIRCLES);
  });

  const check = (folders: (folder: string) => boolean, pick: (node: ts.Node) => string | undefined): string[] =>
    all
      .filter(({ folder }) => folders(folder))
      .flatMap(({ file, text }) => findings(text, pick).map((what) => `${file}: ${what}`));

  test('only the folders of OUTSIDE touch clocks, timers, randomness and the process', () => {
    expect(check((folder) => !OUTSIDE.has(folder), outsideUse)).toEqual([]);
  });

  test('replicated code has no promises', () => {
    expect(check((folder) => SYNCHRONOUS.has(folder), promiseUse)).toEqual([]);
  });

  test('jobs between clusters have no promises, so that the simulation decides when each goes on', () => {
    const jobs = all.filter(({ file }) => JOBS.some((folder) => isWithin(file, folder)));
    expect(JOBS.filter((folder) => !jobs.some(({ file }) => isWithin(file, folder)))).toEqual([]);
    expect(jobs.flatMap(({ file, text }) => findings(text, promiseUse).map((what) => `${file}: ${what}`))).toEqual([]);
  });

  test('replicated code computes the same on every node: sines and the like are in base/trigonometry.ts', () => {
    expect(check((folder) => SYNCHRONOUS.has(folder), inexactUse)).toEqual([]);
  });

  test('no default exports, no barrels, no enums, no any', () => {
    expect(check(() => true, styleError)).toEqual([]);
  });

  test('the checks themselves find what they look for', () => {
    expect(findings('const t = Date.now(); setTimeout(f, 1); Math.random(); new Date();', outsideUse)).toHaveLength(4);
    expect(findings('// Date.now()\nconst a = "setTimeout()"; Math.floor(1);', outsideUse)).toEqual([]);
    expect(findings('Math.sin(1) + Math.log2(2) + Math.sqrt(2) * Math.PI', inexactUse)).toEqual([
      'Math.sin',
      'Math.log2',
    ]);
    expect(findings('async function f() { await g(); }', promiseUse).length).toBeGreaterThan(0);
    expect(findings('g().then(h).catch(i);', promiseUse)).toEqual(['catch', 'then']);
    expect(findings('let a: any; export * from "x"; export default 1; enum A {}', styleError)).toHaveLength(4);
    expect(
      circles(
        new Map([
          ['a', ['b']],
          ['b', ['c', 'd']],
          ['c', ['b']],
          ['d', ['e']],
          ['e', ['f']],
          ['f', ['g', 'outside']],
          ['g', ['e']],
        ]),
      ),
    ).toEqual([
      ['b', 'c'],
      ['e', 'f', 'g'],
    ]);
    expect(importsOf("import type { A } from '../raft/types.ts';\nexport { b } from './b.ts';")).toEqual([
      '../raft/types.ts',
      './b.ts',
    ]);
  });
});
