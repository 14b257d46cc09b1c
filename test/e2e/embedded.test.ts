// A cluster inside a program: several at once, kept data, and nothing left behind however the program ends.
// Tier: all
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';
import type { Cluster, startCluster as Start } from '../../src/cli/embedded/index.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { has } from '../lib/needs.ts';
import { tempDir } from './lib/cluster.ts';
import { MAIN } from './lib/node-process.ts';
import { RespClient } from './lib/resp.ts';
import { until } from './lib/until.ts';

const ENTRY = pathToFileURL(path.join(path.dirname(MAIN), '../embedded/index.js')).href;
const { startCluster } = (await import(ENTRY)) as { startCluster: typeof Start };

const isAlive = (pid: number): boolean => {
  try {
    if (!has('procfs')) return process.kill(pid, 0);
    // A zombie that its parent has not waited for runs no more.
    return !/^State:\s+Z/m.test(fs.readFileSync(`/proc/${pid}/status`, 'utf8'));
  } catch {
    return false;
  }
};

async function start(...options: Parameters<typeof Start>): Promise<Cluster> {
  const cluster = await startCluster(...options);
  onTestFinished(() => cluster.close());
  return cluster;
}

async function ask({ port }: { port: number }, ...args: (string | number)[]): Promise<unknown> {
  const client = await RespClient.connect(port);
  try {
    return await client.ask(...args);
  } finally {
    client.close();
  }
}

test('clusters side by side, each with its own data, and gone without a trace', async () => {
  const [one, three] = await Promise.all([
    start(),
    start({ nodes: 3, directives: { maxmemory: '100mb', 'enable-debug-command': true } }),
  ]);
  expect(one.nodes).toHaveLength(1);
  expect(new Set([one, three].flatMap(({ nodes }) => nodes.map(({ port }) => port))).size).toBe(4);
  expect(await ask(one, 'SET', 'who', 'one')).toBe('OK');
  expect(await ask(three.nodes[2]!, 'SET', 'who', 'three')).toBe('OK');
  expect(await Promise.all([one, ...three.nodes].map((node) => ask(node, 'GET', 'who')))).toEqual([
    'one',
    'three',
    'three',
    'three',
  ]);
  expect(await ask(three, 'CONFIG', 'GET', 'maxmemory')).toEqual(['maxmemory', String(100 * 1024 * 1024)]);
  expect(await ask(three, 'EVAL', "redis.call('SET', 'p', 19.99) return redis.call('GET', 'p')", '0')).toBe('19.99');
  expect(await ask(three, 'CONFIG', 'GET', 'admin-scope')).toEqual(['admin-scope', 'cluster']);
  const pids = [one, three].flatMap(({ nodes }) => nodes.map(({ pid }) => pid));
  expect(pids.every(isAlive)).toBe(true);
  await Promise.all([one.close(), three.close(), one.close()]);
  expect(pids.filter(isAlive)).toEqual([]);
  expect([one, three].filter(({ directory }) => fs.existsSync(directory))).toEqual([]);
});

test('a directory of its own keeps the data, on other ports too', async () => {
  const directory = path.join(tempDir(), 'data');
  onTestFinished(() => removeWhole(path.dirname(directory)));
  const password = 'p "w" \\x41 #ä';
  const first = await startCluster({ directory, directives: { requirepass: password } });
  const client = await RespClient.connect(first.port);
  await client.ask('AUTH', Buffer.from(password, 'utf8').toString('latin1'));
  await client.ask('SET', 'kept', 'yes');
  client.close();
  expect(decodeURIComponent(new URL(first.url).password)).toBe(password);
  await first.close();
  const second = await start({ directory });
  await expect(ask(second, 'GET', 'kept'), 'a missing password opens nothing').rejects.toThrow(/NOAUTH/);
  const again = await RespClient.connect(second.port);
  await again.ask('AUTH', Buffer.from(password, 'utf8').toString('latin1'));
  expect(await again.ask('GET', 'kept')).toBe('yes');
  again.close();
  await expect(startCluster({ directory, nodes: 3 })).rejects.toThrow(/holds a cluster of 1 node, not 3/);
});

test('a mistake is reported, and leaves nothing behind', async () => {
  await expect(startCluster({ nodes: 9 })).rejects.toThrow('nodes must be a whole number from 1 to 7, not 9');
  const untyped = startCluster as (options: unknown) => Promise<Cluster>;
  await expect(untyped({ node: 3 })).rejects.toThrow(
    'unknown option node; the options are nodes, directory and directives',
  );
  await expect(untyped(3)).rejects.toThrow('the options must be an object, not 3');
  await expect(untyped({ directory: '' })).rejects.toThrow('directory must be the path of a folder, not ""');
  await expect(untyped({ directives: 'maxmemory 1' })).rejects.toThrow(
    'directives must be an object of names and values, not "maxmemory 1"',
  );
  await expect(startCluster({ directives: { port: 1 } })).rejects.toThrow('the cluster sets the directive port itself');
  await expect(startCluster({ directives: { maxmemory: 'lots' } })).rejects.toThrow(
    /holdfast\.conf:2: maxmemory: .*lots/,
  );
});

test('killed with -9, the program takes its cluster along, files and all', async () => {
  const program = `const { startCluster } = await import(${JSON.stringify(ENTRY)});
    const { nodes, directory } = await startCluster({ nodes: 3 });
    console.log(JSON.stringify({ pids: nodes.map(({ pid }) => pid), directory }));
    setInterval(() => {}, 1000);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  let text = '';
  child.stdout.on('data', (data: Buffer) => (text += data.toString()));
  const { pids, directory } = await until(
    'the cluster',
    () => text.includes('\n') && (JSON.parse(text) as { pids: number[]; directory: string }),
  );
  expect(pids.map(isAlive)).toEqual([true, true, true]);
  child.kill('SIGKILL');
  await until('its processes and files to be gone', () => !pids.some(isAlive) && !fs.existsSync(directory));
});

test('a program that forgets to close its cluster ends all the same', async () => {
  const program = `const { startCluster } = await import(${JSON.stringify(ENTRY)}); console.log((await startCluster()).directory);`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let text = '';
  child.stdout.on('data', (data: Buffer) => (text += data.toString()));
  expect(await new Promise((resolve) => child.once('close', resolve))).toBe(0);
  expect(text).toMatch(/^\/.*\n$/);
  await until('its files to be gone', () => !fs.existsSync(text.trim()));
});
