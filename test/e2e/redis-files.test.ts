// `holdfast start` with Redis's configuration and volume, on real processes.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { doctorSays } from './lib/doctor.ts';
import { runHoldfast } from './lib/node-process.ts';
import { StatefulSet } from './lib/stateful-set.ts';

const STEPS =
  /Redis has left its data in \S+shop\.rdb.*move these files away or set another dir, start Holdfast, and load/;

/** Returns a set whose pod has Redis's dump under a name that the configuration gives. */
async function setWithDump(replicas: number, pod: number): Promise<{ set: StatefulSet; dump: string }> {
  const set = await StatefulSet.make(replicas);
  set.directives = () => ['--object-store', '', '--dbfilename', 'shop.rdb'];
  const dump = path.join(set.volume(pod), 'shop.rdb');
  fs.mkdirSync(set.volume(pod));
  fs.writeFileSync(dump, 'REDIS0011');
  return { set, dump };
}

test('a single node fails and writes nothing, and doctor gives the same steps', async () => {
  const { set } = await setWithDump(1, 0);
  expect((await doctorSays(set.argsOf(0), new RegExp(`^problem .*${STEPS.source}`, 'm'))).exit.code).toBe(1);
  const { exit, output } = await runHoldfast(['start', ...set.argsOf(0)]);
  expect([exit.code, output]).toEqual([1, expect.stringMatching(STEPS)]);
  expect(fs.readdirSync(set.volume(0))).toEqual(['shop.rdb']);
});

test('all founders wait for the files of one; a restart and a rejoin beside them only warn', async () => {
  const { set, dump } = await setWithDump(3, 1);
  set.start(0, 1, 2);
  await set.shows('ready', new RegExp(`^200|^503 no cluster is founded because of hf-1: ${STEPS.source}`), 0, 1, 2);
  expect(await set.probe(0, 'ready')).toMatch(STEPS);
  const moved = path.join(set.dir, 'shop.rdb');
  fs.renameSync(dump, moved);
  await set.voting(0, 1, 2);
  await set.answers(0, 'SET k 1', 'OK');
  expect(await set.send(1, 'CONFIG', 'GET', 'dbfilename')).toEqual(['dbfilename', 'shop.rdb']);

  await set.lose(1);
  fs.mkdirSync(set.volume(1));
  fs.copyFileSync(moved, dump);
  for (const way of ['rejoin', 'restart']) {
    await set.kill(1);
    const from = set.log(1).length;
    set.start(1);
    await set.voting(1);
    await set.answers(1, 'GET k', '1');
    await expect.poll(() => set.log(1).slice(from), { message: way }).toMatch(/ignored data files of Redis.*shop\.rdb/);
  }
});
