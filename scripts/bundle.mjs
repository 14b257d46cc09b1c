// `node scripts/bundle.mjs DIST`: bundles src into the few files that a node loads, because finding and reading four
// hundred modules is a third of the cost of a first start. The bundles replace the compiler's entry files; its other
// files stay for code that loads single modules (bench/rdb.mjs). The package contains only these bundles and the
// declarations of `embedded/index`.
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';
import ts from 'typescript';
import { requireNoCycle, withConstantBindings, withPlainFields } from './plain-bindings.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
/** Entry points: the name under DIST, and the name under src. */
const ENTRIES = {
  'cli/main': 'cli/main',
  'cli/sick-disk': 'cli/chaos/sick-disk',
  'cli/stopped-clocks': 'cli/stopped-clocks',
  'node/consensus-thread': 'node/consensus-thread',
  'node/snapshot-list-thread': 'node/snapshot-list-thread',
  'node/snapshot-sums-thread': 'node/snapshot-sums-thread',
  'node/restore-thread': 'node/restore-thread',
  'node/io-thread': 'node/io-thread',
  'node/log-write-thread': 'node/log-write-thread',
  'node/hang-watch-thread': 'node/hang-watch-thread',
  'embedded/index': 'cli/embedded/index',
};

const dist = path.resolve(process.argv[2]);

const joined = await rolldown({
  cwd: root,
  platform: 'node',
  input: Object.fromEntries(
    Object.entries(ENTRIES).map(([name, source]) => [name, path.join(root, 'src', `${source}.ts`)]),
  ),
  // The global Buffer is an accessor, which even optimized code calls at each use.
  transform: { inject: { Buffer: ['node:buffer', 'Buffer'] } },
  // Keep packages external, and node-version.mjs, which must load on Node versions that cannot parse the rest.
  external: (id) => !/^[./]/.test(id) || id.endsWith('/node-version.mjs'),
  checks: { bundlerTimings: false },
  plugins: [
    {
      name: 'plain-bindings',
      renderChunk: (code) => ({ code: withConstantBindings(withPlainFields(code)), map: null }),
    },
  ],
});
// Shared chunks go into a sibling folder of cli, as in src, because modules locate each other by relative paths.
const { output } = await joined.write({
  dir: dist,
  format: 'esm',
  sourcemap: true,
  entryFileNames: '[name].js',
  chunkFileNames: 'node/shared-[name].js',
});
await joined.close();
requireNoCycle(new Map(output.map((file) => [file.fileName, file.type === 'chunk' ? file.imports : []])));

const { outputText, diagnostics = [] } = ts.transpileDeclaration(
  fs.readFileSync(path.join(root, 'src/cli/embedded/index.ts'), 'utf8'),
  {
    fileName: 'index.ts',
    reportDiagnostics: true,
    compilerOptions: {
      declaration: true,
      isolatedDeclarations: true,
      target: ts.ScriptTarget.ESNext,
      module: ts.ModuleKind.NodeNext,
    },
  },
);
if (diagnostics.length > 0)
  throw new Error(
    ts.formatDiagnostics(diagnostics, {
      getCanonicalFileName: (name) => name,
      getCurrentDirectory: () => root,
      getNewLine: () => '\n',
    }),
  );
for (const name of ['index.d.ts', 'index.d.cts']) fs.writeFileSync(path.join(dist, 'embedded', name), outputText);

// The bundle for `require('holdfast')`. It is a single file, because Jest's sandbox has no `import()`.
const required = await rolldown({
  cwd: root,
  platform: 'node',
  input: path.join(root, 'src/cli/embedded/index.ts'),
  external: /^[^./]/,
  // This bundle is one folder deeper than node-version.mjs, so adjust the path to package.json.
  plugins: [
    {
      name: 'manifest',
      transform: (code, id) =>
        id.endsWith('/node-version.mjs') ? code.replace('../package.json', '../../package.json') : undefined,
    },
  ],
});
await required.write({ file: path.join(dist, 'embedded/index.cjs'), format: 'cjs', codeSplitting: false });
await required.close();
