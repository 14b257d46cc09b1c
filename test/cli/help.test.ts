// Every command explains itself, wherever the question stands.
import { expect, test } from 'vitest';
import { helpAsked, helpOf, overview } from '../../src/cli/help.ts';

const COMMANDS = [
  'local',
  'init',
  'serve',
  'doctor',
  'rescue',
  'snapshotter',
  'addnode',
  'movenode',
  'removenode',
  'members',
  'upgrade',
  'snapshot',
  'restore',
  'log',
  'key',
  'changes',
  'import',
  'export',
  'chaos',
  'version',
];

test('all commands are in the overview, and each has a page of its own', () => {
  for (const name of COMMANDS) {
    expect(overview()).toContain(`  holdfast ${name} `);
    expect(helpOf(name)).toMatch(new RegExp(`^[A-Z].*\\.\\n\\nusage: holdfast ${name}\\b`));
  }
  expect(helpOf('toString')).toBeUndefined();
});

test.each([
  [[], ''],
  [['--help'], ''],
  [['-h'], ''],
  [['help'], ''],
  [['help', 'serve'], 'serve'],
  [['--help', 'serve'], 'serve'],
  [['serve', '--help'], 'serve'],
  [['serve', '-h'], 'serve'],
  [['serve', 'node.conf', '--port', '7000', '--help'], 'serve'],
  [['snapshot', 'list', '--help'], 'snapshot'],
  [['serve', '--requirepass', '-h'], undefined],
  [['serve'], undefined],
])('%j asks for %j', (words, page) => {
  expect(helpAsked(words)).toBe(page);
});
