// Small programs over the libraries that people use with Redis (test/programs), in several languages, each through a
// follower of three nodes.
import fs from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { Cluster } from '../e2e/lib/cluster.ts';
import { freePorts } from '../e2e/lib/ports.ts';
import { expectToWork, PROGRAMS, programsIn } from './lib/programs.ts';

const PARTS = new Set(['lib.mjs', 'pylib.py']);

const programs = programsIn('.').filter((file) => !PARTS.has(file));
/** Two ports for each. */
const serving = programs.filter((file) => fs.readFileSync(path.join(PROGRAMS, file), 'utf8').includes('webPort'));
let cluster: Cluster;
let port = 0;
let firstWebPort = 0;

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
  test.for(programs)('%s', (file, context) =>
    expectToWork(file, { PORT: String(port), WEBPORT: String(firstWebPort + 2 * serving.indexOf(file)) }, context),
  );
});
