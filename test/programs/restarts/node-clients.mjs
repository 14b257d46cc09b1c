// Keeps node-redis and ioredis busy, with their default settings, while nodes restart. Answers each line of input with
// the failures so far, once every worker has done some more rounds.
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { createClient } from 'redis';

const ROUNDS = 10;
const failures = [];
const workers = [];

async function work(key, client, incrementInTransaction) {
  const worker = { rounds: 0 };
  workers.push(worker);
  for (; ; await sleep(10)) {
    const round = ++worker.rounds;
    try {
      await client.set(key, String(round));
      const seen = [Number(await client.get(key)), await incrementInTransaction(`${key}:count`)];
      if (seen.some((value) => value !== round)) failures.push(`${key}: ${seen.join(', ')} in round ${round}`);
    } catch (error) {
      failures.push(`${key}: ${error}`);
    }
  }
}

const url = `redis://${process.env.HOST}:${process.env.PORT}`;
const nodeRedis = await createClient({ url })
  .on('error', (error) => failures.push(`node-redis: ${error}`))
  .connect();
for (const key of ['node-redis:1', 'node-redis:2'])
  void work(key, nodeRedis, async (counter) => (await nodeRedis.multi().incr(counter).exec())[0]);
const ioredis = new Redis(url).on('error', (error) => failures.push(`ioredis: ${error}`));
void work('ioredis', ioredis, async (counter) => (await ioredis.multi().incr(counter).exec())[0][1]);

for await (const _ of createInterface({ input: process.stdin })) {
  const goals = workers.map(({ rounds }) => rounds + ROUNDS);
  while (failures.length === 0 && workers.some(({ rounds }, i) => rounds < goals[i])) await sleep(10);
  console.log(JSON.stringify(failures));
}
process.exit(0);
