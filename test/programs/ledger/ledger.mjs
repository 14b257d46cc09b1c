// The part of the ledger's programs that Bull and BullMQ share. test/ledger/crew.ts describes how they are run.
import fs from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';

const { LEDGER, WHO, PORTS = '', SEED } = process.env;
const ports = PORTS.split(',').map(Number);
const periodMs = 1000 * Number(process.env.PERIOD);
export const host = '127.0.0.1';
export const DAY_MS = 86_400_000;
export const RETRY_MS = 1000;

const oneLine = (text) => String(text).replace(/\s+/g, ' ');

export function note(event, job = '-', detail = '') {
  fs.appendFileSync(LEDGER, `${Date.now()} ${WHO} ${event} ${job} ${oneLine(detail)}\n`);
}

export const logError = (error) => console.error(new Date().toISOString(), oneLine(error));

/** Returns the time until a second after the current period, so that its delayed jobs fall due together. */
export const delayMs = () => 1000 + periodMs - (Date.now() % periodMs);

export function perform({ name, failsOnce }, isFirstTry) {
  note('begun', name);
  if (failsOnce && isFirstTry) throw new Error('the first try fails');
  note('done', name);
}

async function produce(jobs, offer) {
  for (let line = await jobs.next(); !line.done; line = await jobs.next()) {
    const job = JSON.parse(line.value);
    for (;;) {
      note('offered', job.name);
      try {
        await offer(job);
        break;
      } catch (error) {
        note('refused', job.name, error);
        await sleep(RETRY_MS);
      }
    }
    note('acknowledged', job.name);
  }
}

export async function main(library, { open, offer, seed, work }) {
  const role = process.argv[2];
  if (role === 'version') console.log(createRequire(import.meta.url)(`${library}/package.json`).version);
  else if (role === 'seed') {
    const queue = open(ports[0]);
    await seed(queue, SEED);
    await queue.close();
  } else if (role === 'produce') {
    const jobs = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
    await Promise.all(ports.map(open).map((queue) => produce(jobs, (job) => offer(queue, job))));
  } else {
    await work(ports[0]);
    note('ready');
  }
}
