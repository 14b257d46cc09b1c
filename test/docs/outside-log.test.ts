// Keeps the documentation's lists of commands outside the log equal to their declarations.
import { expect, test } from 'vitest';
import type { OutsideLog } from '../../src/commands/declaration.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { codeSpans, page, table } from './markdown.ts';

const commands = DEFINITION.table;
const guarantees = page('docs/guarantees.md');

/** Returns the names of such commands. A container stands for its subcommands if all but HELP are such. */
function declared(isSuch: (declaration: OutsideLog) => boolean): string[] {
  return commands.specs
    .filter(({ group }) => group !== 'memcached')
    .flatMap(({ alone, name, outsideLog, subcommands }) => {
      const own = alone?.outsideLog ?? outsideLog;
      if (subcommands === undefined) return own !== undefined && isSuch(own) ? [name] : [];
      const all = subcommands.filter((sub) => sub.name !== 'help');
      const such = all.filter((sub) => sub.outsideLog !== undefined && isSuch(sub.outsideLog));
      return such.length === all.length ? [name] : such.map((sub) => `${name} ${sub.name}`);
    })
    .map((name) => name.toUpperCase())
    .sort();
}

const listed = (...head: string[]): string[] =>
  table(guarantees, ...head)
    .flatMap(([names = '']) => codeSpans(names))
    .sort();

test('the commands that catch up are those that declare it', () => {
  expect(listed('Commands', 'Catch up')).toEqual(declared(({ catchesUp }) => catchesUp !== false));
});

test('the commands that concern one node are those that declare it', () => {
  expect(listed('Commands', 'Part of the node')).toEqual(declared(({ concerns }) => concerns === 'node'));
});
