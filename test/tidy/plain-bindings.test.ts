// The build's rewrites keep the meaning of the code, and the numbers of its lines.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { requireNoCycle, withConstantBindings, withPlainFields } from '../../scripts/plain-bindings.mjs';
import { tempDir } from '../lib/temp-dir.ts';

const MANY_FIELDS = Array.from({ length: 20 }, (_, n) => `#f${n} = ${n};`).join('\n');

test.each([
  ['a public field of the same name', 'class A { x = 1; #x = 2; get() { return this.x + 10 * this.#x; } }', 21],
  [
    'the same name in a chain of classes',
    `class C { #x = 1; get() { return this.#x; } }
     class B extends C { #x = 20; get() { return super.get() + this.#x; } }
     class A extends B { #x = 300; get() { return super.get() + this.#x; } }`,
    321,
  ],
  [
    'a class inside a class',
    'class A { #x = 5; get() { return new (class extends Object { of(a) { return a?.#x; } })().of(this); } }',
    5,
  ],
  ['text beyond ASCII', 'class A { #x = "µ😀#x"; #m() { return this.#x; } get() { return this.#m(); } }', 'µ😀#x'],
  ['a large class', `class A { ${MANY_FIELDS} sum = this.#f3 + this.#f19; get() { return this.sum; } }`, 22],
])('private fields become plain with %s', (_, code, result) => {
  const plain = withPlainFields(code);
  expect(plain).not.toContain('.#');
  expect(plain.split('\n')).toHaveLength(code.split('\n').length);
  expect(runInNewContext(`${plain}; new A().get()`)).toBe(result);
});

test('a check for a private field stops the build', () => {
  expect(() => withPlainFields('class A { #x; has(a) { return #x in a; } }')).toThrow("'#x in'");
});

test('imports and exports keep their names as constants', () => {
  const dir = tempDir();
  const write = (name: string, code: string): void =>
    fs.writeFileSync(path.join(dir, name), withConstantBindings(code));
  write('a.mjs', 'var A = class { n = 1 };\nconst b$1 = 2;\nexport { A, b$1 as t, b$1 as u };');
  write('b.mjs', 'import { A, t as b, u } from "./a.mjs";\nconsole.log(`${new A().n}${b}${u}`);');
  expect(fs.readFileSync(path.join(dir, 'b.mjs'), 'utf8')).toContain('const A =');
  expect(spawnSync(process.execPath, [path.join(dir, 'b.mjs')], { encoding: 'utf8' }).stdout).toBe('122\n');
});

test('chunks may share an import, but not import each other', () => {
  const chunks = new Map(Object.entries({ a: ['b', 'c'], b: ['c'], c: ['node:fs'] }));
  requireNoCycle(chunks);
  expect(() => requireNoCycle(chunks.set('c', ['b']))).toThrow('a > b > c > b');
});
