// Small programs over the libraries that people use with Redis (test/programs), in several languages, each through a
// follower of three nodes.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { Cluster } from './lib/cluster.ts';
import { freePorts } from './lib/ports.ts';

const FOLDER = path.join(import.meta.dirname, '../programs');
const LIBRARIES = path.join(FOLDER, 'node_modules');
const PARTS = new Set(['lib.mjs', 'pylib.py']);
/** By the ending of a program's name. */
const COMMANDS: Readonly<Record<string, readonly string[]>> = {
  '.mjs': [process.execPath],
  '.py': ['/usr/bin/python3'],
  '.php': ['php', '-d', 'zend.assertions=1', '-d', 'assert.exception=1'],
  '.rb': ['ruby', '-W0'],
  '.pl': ['perl'],
  '.lua': ['lua5.1'],
};

const programs = fs.readdirSync(FOLDER).filter((file) => path.extname(file) in COMMANDS && !PARTS.has(file));
/** Two ports for each. */
const serving = programs.filter((file) => fs.readFileSync(path.join(FOLDER, file), 'utf8').includes('webPort'));
let cluster: Cluster;
let port = 0;
let firstWebPort = 0;

interface Outcome {
  readonly code: number | null;
  readonly output: string;
}

function run(file: string): Promise<Outcome> {
  const [command, ...options] = COMMANDS[path.extname(file)]!;
  const env = {
    ...process.env,
    HOST: '127.0.0.1',
    PORT: String(port),
    WEBPORT: String(firstWebPort + 2 * serving.indexOf(file)),
  };
  const child = spawn(command!, [...options, file], { cwd: FOLDER, env, stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (data: Buffer) => (output += data.toString()));
  return new Promise((resolve, reject) =>
    child.once('error', reject).once('close', (code) => resolve({ code, output: output.trim() })),
  );
}

beforeAll(async () => {
  cluster = await Cluster.make();
  await cluster.initAndStart();
  const [follower] = await cluster.followers();
  port = (follower ?? (await cluster.leader())).port;
  firstWebPort = await freePorts(2 * serving.length);
});

afterAll(async () => {
  await cluster?.dispose();
});

describe.concurrent('a program over', () => {
  test.for(programs)('%s', async (file, context) => {
    if (file.endsWith('.mjs') && !fs.existsSync(LIBRARIES))
      context.skip('its libraries are not installed: npm test does it, or npm ci in test/programs');
    const outcome = await run(file).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? { code: 0, output: `skipped: ${error.message}` } : Promise.reject(error),
    );
    // Its library or its language is not on this machine.
    if (outcome.output.startsWith('skipped')) context.skip(outcome.output);
    expect(outcome).toEqual({ code: 0, output: expect.stringMatching(/^ok /m) as string });
  });
});
