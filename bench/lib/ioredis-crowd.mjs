// `node ioredis-crowd.mjs PORT CLIENTS MS_MAX`: connects ioredis clients with default options, all at once. Prints as
// JSON the time until all were ready or MS_MAX had passed, the clients that were not ready, and the failed attempts.
import { Redis } from 'ioredis';

const [port = 0, clients = 0, msMax = 0] = process.argv.slice(2).map(Number);
const beganMs = performance.now();
let unready = clients;
let failures = 0;

function end() {
  console.log(JSON.stringify({ readyMs: performance.now() - beganMs, unready, failures }));
  process.exit(0);
}

setTimeout(end, msMax);
for (let i = 0; i < clients; i++)
  new Redis(port, '127.0.0.1')
    .on('error', () => failures++)
    .once('ready', () => {
      if (--unready === 0) end();
    });
