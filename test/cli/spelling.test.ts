// Every command reads `--name=value`, and answers a mistyped word with the one that was probably meant.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { helpOf, overview, unknownCommand } from '../../src/cli/help.ts';
import { keyOrderOf } from '../../src/cli/key/key-order.ts';
import { demandNoTypos } from '../../src/cli/typos.ts';
import { filesWithoutEnvironment } from '../../src/node/config-files.ts';
import { hasOption, takeFlag, takeOption } from '../../src/platform/options.ts';
import { readConfig } from '../../src/server/config/config-file.ts';

const SRC = path.join(import.meta.dirname, '../../src');
const COMMANDS = Array.from(overview().matchAll(/^ {2}holdfast (\S+)/gm), ([, name]) => name!);
const SOURCES = fs
  .readdirSync(SRC, { recursive: true, encoding: 'utf8' })
  .filter((file) => /^(cli\/|features\/\w+\/cli\/|node\/store-options).*\.ts$/.test(file))
  .map((file) => ({ file, code: fs.readFileSync(path.join(SRC, file), 'utf8') }));

function check(line: string): void {
  const [command = '', ...args] = line.split(' ');
  demandNoTypos(command, args);
}

const valuesOf = (...args: string[]) => readConfig(filesWithoutEnvironment, undefined, args, () => []).values;

test.each([
  [['a', '--key=k', 'b'], 'k', ['a', 'b']],
  [['--key=a=b'], 'a=b', []],
  [['--key=', 'b'], '', ['b']],
  [['--key=--force'], '--force', []],
  [['--key', 'a=b'], 'a=b', []],
  [['--key=1', '--key', '2'], '1', ['--key', '2']],
  [['--key-file=f', 'key=1'], undefined, ['--key-file=f', 'key=1']],
])('--key in %j is %j', (args, value, rest) => {
  expect(hasOption(args, 'key')).toBe(value !== undefined);
  expect([takeOption(args, 'key'), args]).toEqual([value, rest]);
});

test('an option without a value refuses one, so that --force=no forces nothing', () => {
  expect(() => takeFlag(['--force=no'], 'force')).toThrow('command line: --force takes no value');
});

test('a directive takes its first argument after =', () => {
  expect(valuesOf('--port=7000', '--bind=127.0.0.1', '::1', '--peers=n1=h:1/2')).toEqual(
    valuesOf('--port', '7000', '--bind', '127.0.0.1', '::1', '--peers', 'n1=h:1/2'),
  );
  for (const password of ['a=b', '--port', ''])
    expect(valuesOf(`--requirepass=${password}`).requirepass).toBe(password);
  expect(valuesOf('--requirepass', '--').requirepass).toBe('--');
  expect(() => valuesOf('--requirepas=hunter2')).toThrow(/^(?![^]*hunter2)[^]*did you mean requirepass\?/);
});

test.each(['--user=u', '--any-name'])('holdfast key finds its FILE after %s', async (option) => {
  await expect(keyOrderOf(['show', 'k', '--at=1', option, '/missing.conf'], 0)).rejects.toThrow(
    'cannot read /missing.conf',
  );
});

test('no command searches its arguments for an option by itself, which would miss the form with =', () => {
  const searching = SOURCES.filter(({ code }) => /\.(includes|indexOf)\(['`]--(?!help')/.test(code));
  expect(searching.map(({ file }) => file)).toEqual([]);
});

test.each([
  ['srve', 'serve'],
  ['docter', 'doctor'],
  ['shard', 'shards'],
  ['hlep', 'help'],
  ['--verison', '--version'],
])('the command %s gets the suggestion %s', (given, meant) => {
  expect(unknownCommand(given).message).toBe(`command line: unknown command '${given}'; did you mean ${meant}?`);
});

test('a command that resembles none gets the overview', () => {
  expect(unknownCommand('xyzzy').message).toBe(`command line: unknown command 'xyzzy'\n\n${overview()}`);
});

test.each([
  ['snapshot lsit', 'list'],
  ['log qeury --key k', 'query'],
  ['key restor k', 'restore'],
  ['shards lst', 'list'],
  ['shards rebalence', 'rebalance'],
  ['health votng', 'voting'],
  ['local --node 3', '--nodes'],
  ['local --shrads=2', '--shards'],
  ['local --maxmemroy 1gb', '--maxmemory'],
  ['members --too h:1', '--to'],
  ['members --to h:1 --pasword=hunter2', '--password'],
  ['standby h:1 --flsuh', '--flush'],
  ['restore --dryrun', '--dry-run'],
  ['doctor --JSON', '--json'],
])('holdfast %s gets the suggestion %s', (line, meant) => {
  expect(() => check(line)).toThrow(new RegExp(`^command line: (?!.*hunter2).*; did you mean ${meant}\\?$`));
});

test.each([
  'serve --PORT 1 --rdbcompression yes --failpoint x --Include f --user u on --requirepass --',
  'log query --to 5',
  'shards restore f --dry-run',
  'shards --to h:1',
  'import redis://h',
  'key show --match lsit',
  'health node.conf',
  'members --xyzzy',
  'changes-replay --prot 1',
])('holdfast %s is left to the command', (line) => {
  expect(() => check(line)).not.toThrow();
});

test.each(COMMANDS)('holdfast %s suggests each option of its help', (command) => {
  for (const [option] of `${helpOf(command)} --help`.matchAll(/--(?!directive)[a-z][a-z-]*/g))
    expect(() => check(`${command} ${option}q`)).toThrow(`did you mean ${option}?`);
});

test('no option that the code reads counts as a typo', () => {
  const taken = SOURCES.flatMap(({ code }) =>
    Array.from(code.matchAll(/\btake(?:Option|Flag|Size|Count|Rate|Moment)\(\w+, '([a-z-]+)'\)/g), ([, name]) => name),
  );
  expect(taken).toEqual(expect.arrayContaining(['nodes', 'witnesses', 'json']));
  for (const command of COMMANDS) expect(() => check(`${command} --${taken.join(' --')}`)).not.toThrow();
});
