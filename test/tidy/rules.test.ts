// Holds that each rule around Raft has a check. A file of these folders lists its rules under "What must hold:", each
// with a name in brackets, and a test that runs in CI cites that name.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { testFiles, tierOf } from '../lib/tiers.ts';

const ROOT = path.join(import.meta.dirname, '../..');
const FOLDERS = ['src/log/consensus', 'src/log/founding'];
/** A name has a hyphen, which tells it from an index in code. */
const NAME = /\[([a-z]+(?:-[a-z]+)+)\]/g;

const read = (file: string): string => fs.readFileSync(path.join(ROOT, file), 'utf8');
const namesIn = (text: string): string[] => [...text.matchAll(NAME)].map(([, name]) => name!);
const sources = [
  ...FOLDERS.flatMap((folder) => fs.readdirSync(path.join(ROOT, folder)).map((name) => `${folder}/${name}`)),
  'src/log/disk/apply-marks.ts',
];

/** Returns the first line of each rule. */
function rulesOf(file: string): string[] {
  const [, ...lists] = read(file).split(/What must hold:/i);
  return lists.flatMap((rest) => {
    const list = /^(?:\n\/\/ (?:-| ) .*)+/.exec(rest)?.[0];
    return list === undefined ? [`${file} has rules outside a list`] : list.split('\n// - ').slice(1);
  });
}

const rules = sources.flatMap(rulesOf);
const names = rules.flatMap((rule) => (rule.startsWith('[') ? namesIn(rule).slice(0, 1) : []));

test('each rule begins with a name of its own', () => {
  expect(rules.length).toBeGreaterThan(50);
  expect(rules.filter((rule) => !names.some((name) => rule.startsWith(`[${name}] `)))).toEqual([]);
  expect(names.filter((name, i) => names.indexOf(name) !== i)).toEqual([]);
});

test('a test that runs in CI cites each rule, and no test or assertion cites a rule that is gone', () => {
  const tests = testFiles()
    .filter((file) => /^test\/log\/(?:consensus\/|founding\/|disk\/apply-marks)/.test(file))
    .flatMap((file) => (tierOf(file, read(file)) === 'all' ? [] : read(file)));
  const cited = tests.flatMap((text) => namesIn(text.replace(/^\s*(?:\/\/|\/?\*).*$/gm, '')));
  expect(names.filter((name) => !cited.includes(name))).toEqual([]);
  expect([...cited, ...sources.map(read).flatMap(namesIn)].filter((name) => !names.includes(name))).toEqual([]);
});
