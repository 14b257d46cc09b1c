// The setting reliable-pops: its patterns from each source, and its absence from the logs of older machine versions.
import { expect, test } from 'vitest';
import { MACHINE_VERSION } from '../../../src/base/machine-version.ts';
import { RELIABLE_POPS_BYTES_MAX, ReplicatedSettings } from '../../../src/base/replicated-settings.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { commandFrame } from '../../../src/resp/frame.ts';
import { Config } from '../../../src/server/config/config.ts';
import type { Variables } from '../../../src/server/config/environment.ts';
import { restored, snapshotOf } from '../../snapshots/twins.ts';
import { ManualNode } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const NAME = 'reliable-pops';
const FILE = '/etc/holdfast.conf';
const OK = '+OK\r\n';
/** The last byte of à is a space in latin1. */
const TEXT = 'queue:* voilà:[a-c]? 😀\\*\x06';
const BYTES = Buffer.from(TEXT).toString('latin1');

/** Returns the reply, a character for each byte. */
function ask(node: ManualNode, ...args: readonly string[]): string {
  const client = node.connect();
  client.sendBytes(commandFrame(args.map((arg) => Buffer.from(arg))));
  node.commitAll();
  return client.take();
}

const shown = (node: ManualNode): string | undefined => ask(node, 'CONFIG', 'GET', NAME).split('\r\n')[4];

const filesWith = (text: string, variables: Variables = {}): MemoryFiles =>
  Object.assign(new MemoryFiles({ [FILE]: text }), { variables });

const seedOf = (files: MemoryFiles, args: readonly string[] = []): string =>
  new Config(loadConfig(files, FILE, args), files).seed()[NAME];

test('the patterns are the same bytes from every source', () => {
  const node = ManualNode.leader();
  expect(ask(node, 'CONFIG', 'SET', NAME, ` ${TEXT.replace(' ', '  ')} `)).toBe(OK);
  expect([
    node.machine.settings[NAME],
    shown(node),
    seedOf(filesWith(`${NAME} ${TEXT}`)),
    seedOf(filesWith(`${NAME} 'queue:*'\t"voil\\xc3\\xa0:[a-c]?" "😀\\\\*\\x06"`)),
    seedOf(filesWith('', { HOLDFAST_RELIABLE_POPS: TEXT })),
    seedOf(filesWith(''), [`--${NAME}`, ...TEXT.split(' ')]),
    ManualNode.leader(`--${NAME}`, ...TEXT.split(' ')).machine.settings[NAME], // at most 3: the patterns above
  ]).toEqual(Array(7).fill(BYTES));
});

test('the default is auto', () => {
  const node = ManualNode.leader(`--${NAME}`, 'a');
  expect(ask(node, 'CONFIG', 'SET', NAME, 'AUTO')).toBe(OK);
  expect([shown(ManualNode.leader()), shown(node)]).toEqual(['auto', 'auto']);
  expect([
    node.machine.settings[NAME],
    seedOf(filesWith(`${NAME} auto\n${NAME} auto`)),
    seedOf(filesWith('', { HOLDFAST_RELIABLE_POPS: '' })),
  ]).toEqual(Array(3).fill(new ReplicatedSettings()[NAME]));
});

test.each(['None', '""'])('%s turns the setting off, from every source', (text) => {
  const node = ManualNode.leader(`--${NAME}`, 'a');
  expect(ask(node, 'CONFIG', 'SET', NAME, text.replace('""', ''))).toBe(OK);
  expect([
    shown(node),
    seedOf(filesWith(`${NAME} a\n${NAME} ${text}`)),
    seedOf(filesWith(`${NAME} a`, { HOLDFAST_RELIABLE_POPS: text })),
  ]).toEqual(Array(3).fill('none'));
});

test.each([
  ['auto|a', 'auto a'],
  ['a|auto', 'a auto'],
  ['auto a|none', 'none'],
  ['none|a', 'a'],
  ['""|a', 'a'],
])('the lines %s give %s', (lines, value) => {
  expect(seedOf(filesWith(`${NAME} ${lines.replace('|', `\n${NAME} `)}`))).toBe(value);
});

test.each([
  ['"a b"', /cannot contain a space/],
  ['a\\ b', /cannot contain a space/],
  ['"a\\tb"', /cannot contain a space/],
  ['a ""', /cannot be empty/],
  ['"\\xff*"', /valid UTF-8/],
  ['\uFFFD*', /valid UTF-8/],
  ['yes', /\* for all keys/],
  ['OFF', /none for no key/],
  ['none a', /beside none/],
  ['queue:*,celery*', /separated by spaces/],
  ['# nothing', /cannot begin with #/],
  [`a ${'ä'.repeat(RELIABLE_POPS_BYTES_MAX / 2)}`, /longer than 4096 bytes/],
])('a file, the environment and CONFIG SET refuse mistake %#', (text, error) => {
  expect(() => seedOf(filesWith(`${NAME} ${text}`))).toThrow(error);
  expect(() => seedOf(filesWith('', { HOLDFAST_RELIABLE_POPS: text }))).toThrow(error);
  const node = ManualNode.leader(`--${NAME}`, 'kept');
  expect(ask(node, 'CONFIG', 'SET', NAME, text)).toMatch(/^-ERR CONFIG SET failed .* - (a|the) pattern/);
  expect(node.machine.settings[NAME]).toBe('kept');
});

test('lines of a file add up, and the environment replaces them', () => {
  const files = filesWith(`${NAME} a* [y]es\n${NAME} b[,]c\n`);
  expect(seedOf(files)).toBe('a* [y]es b[,]c');
  expect(seedOf(Object.assign(files, { variables: { HOLDFAST_RELIABLE_POPS: 'd' } }))).toBe('d');
});

test('the longest value shares a record with integers and a password', () => {
  const node = ManualNode.leader('--admin-scope', 'cluster');
  const longest = 'x'.repeat(RELIABLE_POPS_BYTES_MAX);
  expect(ask(node, 'CONFIG', 'SET', NAME, longest, 'list-max-listpack-size', '-3', 'requirepass', 'p')).toBe(OK);
  expect(node.machine.settings).toMatchObject({ [NAME]: longest, 'list-max-listpack-size': -3 });
  expect(node.machine.users.default.state.passwords).toHaveLength(1);
});

test('the patterns are in the digest and in snapshots, apart from the integers that older releases check', () => {
  const { machine } = ManualNode.leader(`--${NAME}`, ...TEXT.split(' ')); // at most 3: the patterns above
  const snapshot = snapshotOf(machine);
  const copy = restored(snapshot);
  expect([copy.settings[NAME], copy.digest()]).toEqual([BYTES, machine.digest()]);
  copy.settings[NAME] = 'other';
  expect(copy.digest()).not.toEqual(machine.digest());
  expect(Buffer.from(snapshot.sidecar).toString()).toMatch(/"settings":\[(\["[\w-]+",-?\d+\],?)+\],"textSettings"/);
});

test.each([
  ['the patterns of the cluster', MACHINE_VERSION, BYTES, BYTES],
  ['that the cluster has the default', MACHINE_VERSION, '', ''],
  ['nothing over patterns that are not in force yet', 14, '', 'given'],
])('CONFIG REWRITE writes %s', (_, version, inForce, written) => {
  const files = filesWith(written === 'given' ? `${NAME} given\n` : `${NAME} given\n${NAME} too\n`);
  const settings = Object.assign(new ReplicatedSettings(), { [NAME]: inForce });
  expect(new Config(loadConfig(files, FILE, []), files, { settings, version }).rewrite()).toBeUndefined();
  expect(seedOf(files)).toBe(written);
});

test('a node warns if the cluster has other patterns than its configuration', () => {
  const node = ManualNode.leader(`--${NAME}`, 'ä');
  expect(node.server.options.config.overruled()).toEqual([]);
  ask(node, 'CONFIG', 'SET', NAME, 'ö');
  expect(node.server.options.config.overruled()).toEqual([{ directive: NAME, given: 'ä', inForce: 'ö' }]);
});
