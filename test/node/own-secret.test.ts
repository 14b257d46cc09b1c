// The secret that a single node makes for itself, and the clusters that are not founded without one.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { clusterSecretsOf } from '../../src/base/cluster-secrets.ts';
import { init } from '../../src/cli/init.ts';
import { filesWithoutEnvironment } from '../../src/node/config-files.ts';
import { loadConfig } from '../../src/node/load-config.ts';
import { OWN_SECRET_FILE, settleOwnSecret } from '../../src/node/own-secret.ts';
import { Config } from '../../src/server/config/config.ts';

const PEERS = ['--peers', 'n1=127.0.0.1:1,n2=127.0.0.1:2'];
const PASSWORD = ['--requirepass', 'sesame'];
const RANDOM = /^[\da-f]{64}$/;

function newDir(): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-own-secret-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  return dir;
}

const load = (dir: string, ...args: string[]) =>
  loadConfig(filesWithoutEnvironment, undefined, ['--dir', dir, ...args]);
const secretIn = (dir: string, ...args: string[]): string => load(dir, ...args).values['cluster-secret'];
const settle = (dir: string, members: number | undefined, ...args: string[]): string =>
  settleOwnSecret(load(dir, ...args), members, (error) => expect.fail(error)).values['cluster-secret'];

test('a single node keeps a random secret that only its user reads, and a given secret wins', () => {
  const [dir, other] = [newDir(), newDir()];
  init(undefined, ['--dir', dir], false);
  const secret = secretIn(dir);
  expect(secret).toMatch(RANDOM);
  expect(fs.statSync(path.join(dir, OWN_SECRET_FILE)).mode & 0o077).toBe(0);
  expect([settle(dir, 1), secretIn(dir, '--cluster-secret', '')]).toEqual([secret, secret]);
  expect(settle(other, 1)).not.toBe(secret);
  expect(settle(dir, 1, '--cluster-secret', 'given')).toBe('given');
  expect(() => load(dir, '--peer-bind', '0.0.0.0')).toThrow('needs a cluster-secret');
});

test.for([undefined, 3])('a directory that names %s members gets no secret', (members) => {
  const dir = newDir();
  expect(settle(dir, members, ...PASSWORD)).toBe('');
  expect(fs.readdirSync(dir)).toEqual([]);
});

test('a single node that gets peers drops its secret only if it has no password', () => {
  const dir = newDir();
  const secret = settle(dir, 1);
  expect(settle(dir, 1, ...PEERS, ...PASSWORD)).toBe(secret);
  expect(settle(dir, 2, ...PEERS)).toBe(secret);
  expect([settle(dir, 1, ...PEERS), secretIn(dir)]).toEqual(['', '']);
});

test('a node that cannot save its secret has one all the same', () => {
  const errors: string[] = [];
  const { values } = settleOwnSecret(load(path.join(newDir(), 'missing')), 1, (error) => errors.push(error));
  expect(values['cluster-secret']).toMatch(RANDOM);
  expect(errors).toEqual([expect.stringContaining('ENOENT')]);
});

test("CONFIG REWRITE leaves the node's own secret out of the file", () => {
  const dir = newDir();
  const file = path.join(dir, 'holdfast.conf');
  fs.writeFileSync(file, `dir ${dir}\n`);
  const secret = settle(dir, 1);
  const config = new Config(loadConfig(filesWithoutEnvironment, file, ['--timeout', '7']), filesWithoutEnvironment);
  expect([config.values['cluster-secret'], config.rewrite()]).toEqual([secret, undefined]);
  expect(fs.readFileSync(file, 'utf8')).toContain('timeout 7');
  expect(fs.readFileSync(file, 'utf8')).not.toContain(secret);
});

test.for([[PASSWORD], [['--user', 'default', 'on', '>sesame', '+@all']]])(
  'init founds no cluster of several nodes with %j and no secret, but replaces a member of one',
  ([password]) => {
    const args = (): string[] => ['--dir', newDir(), ...PEERS, ...password!];
    expect(() => init(undefined, args(), false)).toThrow('set the same long random cluster-secret on every node');
    expect(init(undefined, [...args(), '--cluster-secret', 'given'], false).members).toHaveLength(2);
    expect(init(undefined, args(), true).rejoining).not.toBeNull();
  },
);

test('cluster-secret-previous none lets peers without a secret in, but only on loopback and without shards', () => {
  const dir = newDir();
  const args = ['--cluster-secret', 'new', '--cluster-secret-previous', 'none'];
  expect(clusterSecretsOf(load(dir, ...args).values)).toEqual(['new', '']);
  expect(() => load(dir, ...args, '--peer-bind', '0.0.0.0')).toThrow('none lets in peers without a secret');
  expect(() => load(dir, ...args, '--shard', 's1')).toThrow('none lets in peers without a secret');
});
