import fs from 'node:fs';
import tseslint from 'typescript-eslint';
import { plainComments, plainTitles } from './scripts/lint/comment-subject.mjs';
import { linear } from './scripts/lint/linear.mjs';
import { versions } from './scripts/lint/versions.mjs';

/** JavaScript in scripts, bench and examples is linted like TypeScript, except for the files this project excludes. */
const SCRIPTS = './tsconfig.scripts.json';
const scripts = JSON.parse(fs.readFileSync(new URL(SCRIPTS, import.meta.url), 'utf8'));

const NO_DEFAULT_EXPORT = { selector: 'ExportDefaultDeclaration', message: 'No default exports (style.md).' };
const NO_RECURSIVE_READDIR = {
  selector:
    'CallExpression:matches([callee.name=/^readdir/], [callee.property.name=/^readdir/]) > ObjectExpression > ' +
    'Property[key.name="recursive"]',
  message:
    'This throws if a node removes a folder meanwhile: use filesBelow (src/platform/changing-files.ts), or readFiles ' +
    '(test/lib/read-files.ts) for the contents.',
};

export default tseslint.config(
  { ignores: ['dist*/**', '**/node_modules/**', 'data/**', '.scratch/**', ...scripts.exclude] },
  {
    files: ['**/*.{ts,mts,cts}', ...scripts.include],
    extends: [tseslint.configs.recommendedTypeChecked],
    languageOptions: { parserOptions: { project: './tsconfig.json', tsconfigRootDir: import.meta.dirname } },
    rules: {
      '@typescript-eslint/no-explicit-any': 'error',
      '@typescript-eslint/no-floating-promises': 'error',
      '@typescript-eslint/no-misused-promises': 'error',
      '@typescript-eslint/no-non-null-assertion': 'off', // hot paths index typed arrays directly; style.md
      '@typescript-eslint/no-unused-vars': ['error', { argsIgnorePattern: '^_', varsIgnorePattern: '^_' }],
      '@typescript-eslint/consistent-type-imports': 'error',
      '@typescript-eslint/switch-exhaustiveness-check': ['error', { considerDefaultExhaustiveForUnions: true }],
      'no-restricted-syntax': ['error', NO_DEFAULT_EXPORT],
      eqeqeq: 'error',
      'prefer-const': 'error',
    },
  },
  { files: scripts.include, languageOptions: { parserOptions: { project: SCRIPTS } } },
  { files: ['**/*.cjs'], rules: { '@typescript-eslint/no-require-imports': 'off' } },
  {
    files: ['test/**/*.ts'],
    rules: {
      'no-restricted-properties': [
        'error',
        {
          object: 'Math',
          property: 'random',
          message: 'Use freshSeed (test/lib/seeds.ts), so that a run can be repeated.',
        },
      ],
    },
  },
  {
    files: ['test/{e2e,ecosystem}/**/*.ts'],
    rules: { 'no-restricted-syntax': ['error', NO_DEFAULT_EXPORT, NO_RECURSIVE_READDIR] },
  },
  {
    files: ['src/**/*.ts'],
    rules: {
      // The build makes private fields enumerable (scripts/plain-bindings.mjs), so a spread instance would show them.
      '@typescript-eslint/no-misused-spread': ['error', { allow: ['string'] }],
      'no-restricted-syntax': [
        'error',
        NO_DEFAULT_EXPORT,
        NO_RECURSIVE_READDIR,
        {
          selector: 'ExportNamedDeclaration > VariableDeclaration[kind!="const"]',
          message: 'The build copies each import into a constant (scripts/plain-bindings.mjs): export a function.',
        },
        {
          selector: 'ObjectExpression > Property[kind!="init"]',
          message:
            'V8 keeps a literal with an accessor as a hash table, which slows every field: use a class or a function.',
        },
      ],
    },
  },
  { files: ['src/**/*.ts'], ...linear },
  { files: ['src/**/*.ts'], ...versions },
  { files: ['src/**/*.ts'], ...plainComments },
  { files: ['test/**/*.ts'], ...plainTitles },
  {
    files: ['vitest.config.ts'],
    extends: [tseslint.configs.disableTypeChecked],
    rules: { 'no-restricted-syntax': 'off' },
  },
);
