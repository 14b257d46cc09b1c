// The output of the nodes goes to pipes that are full, as when a log collector has stopped.
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { tempDir } from '../lib/temp-dir.ts';
import { startCluster } from './lib/cluster.ts';
import { HoldfastProcess } from './lib/node-process.ts';
import { until } from './lib/until.ts';

/** Makes a FIFO without room for another byte, and returns a blocking descriptor, as a shell would give to a node. */
function fullPipe(file: string): number {
  execFileSync('mkfifo', [file]);
  const fd = fs.openSync(file, fs.constants.O_RDWR);
  onTestFinished(() => fs.closeSync(fd));
  const filler = fs.openSync(file, fs.constants.O_WRONLY | fs.constants.O_NONBLOCK);
  expect(() => {
    for (;;) fs.writeSync(filler, Buffer.alloc(512, '\n'));
  }).toThrow('EAGAIN');
  fs.closeSync(filler);
  return fd;
}

test('three nodes whose output is not read elect a new leader, and take a write', async () => {
  const cluster = await startCluster({ cold: true });
  for (const node of cluster.nodes) {
    await node.init();
    const pipe = fullPipe(`${node.dir}.output`);
    node.process = new HoldfastProcess(['serve', ...node.directives], { stdio: ['ignore', pipe, pipe] });
  }
  await cluster.waitReady();
  await (await cluster.leader()).kill9();
  const leader = await cluster.leader();
  await until('a write to succeed', async () => (await leader.ask('SET', 'key', 'value')) === 'OK');
  // The queues still have room.
  expect((await leader.info('server')).get('dropped_log_lines')).toBe('0');
});

test('holdfast local stops on SIGTERM although its output is not read', { tags: ['long'] }, async () => {
  const dir = tempDir();
  const pipe = fullPipe(`${dir}/output`);
  const args = ['local', '--nodes', '1', '--port', '0', '--dir', dir];
  const local = new HoldfastProcess(args, { stdio: ['ignore', pipe, pipe] });
  onTestFinished(() => local.kill('SIGKILL'));
  await until('the cluster to be ready', () => fs.existsSync(`${dir}/local.json`));
  local.kill('SIGTERM');
  expect(await until('local to exit', () => local.exit)).toEqual({ code: 0, signal: null });
});
