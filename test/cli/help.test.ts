// Every command explains itself, wherever the question stands.
import { expect, test } from 'vitest';
import { helpAsked, helpOf, overview } from '../../src/cli/help.ts';
import { featureCommands } from '../../src/features/all-cli.ts';

const COMMANDS = [
  'local',
  'init',
  'serve',
  'doctor',
  'status',
  'rescue',
  'snapshotter',
  'standby',
  'promote',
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
  'shards',
  'version',
];

test('all commands are in the overview, and each has a page of its own', () => {
  for (const name of COMMANDS) {
    expect(overview()).toContain(`  holdfast ${name} `);
    expect(helpOf(name)).toMatch(new RegExp(`^[A-Z].*\\.\\n\\nusage: holdfast ${name}\\b`));
  }
  expect(helpOf('toString')).toBeUndefined();
});

test("features' commands stand among the others in the overview", () => {
  const listed = [...overview().matchAll(/^ {2}holdfast (\S+)/gm)].map(([, name]) => name!);
  expect(listed.filter((name) => COMMANDS.includes(name))).toEqual(COMMANDS);
  for (const { name, help } of featureCommands) expect(listed.includes(name), name).toBe(help !== undefined);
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
])('%j asks for %j', (args, page) => {
  expect(helpAsked(args)).toBe(page);
});
