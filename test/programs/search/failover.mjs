// Runs uses of libraries over a failover. A use is a function of a node's URL and a name for its data, which returns:
//
//   write(n)  writes note n, and expects a search to find it at once
//   check()   expects exactly what all rounds must have left
//   drop()    deletes the data, and expects a search to find none
//
// With LEADER_PID, each use writes through both followers in PORTS, and the leader is killed meanwhile. Without it,
// each use checks and drops that data through the one node in PORTS. Nothing is retried: any error fails the program.
import { ports } from './offline.mjs';
import { format } from 'node:util';
import { assert, host, program } from '../lib.mjs';
import { langchain } from './langchain.mjs';
import { langgraph } from './langgraph.mjs';
import { mem0 } from './mem0.mjs';
import { ROUNDS } from './notes.mjs';
import { redisOm } from './redis-om.mjs';

const USES = { ...langgraph, ...langchain, ...redisOm, ...mem0 };
const ROUNDS_BEFORE_KILL_MIN = 7;
const ROUNDS_BEFORE_KILL_MAX = 10;
/** Ends of the names of the data, one for each follower. */
const WRITERS = ['one', 'two'];

const urlOf = (port) => `redis://${host}:${port}`;

/** Prints the whole error with the name of the data, since `program` keeps only its first line. */
const naming = (name, promise) =>
  promise.catch((error) => {
    console.log(name, error);
    throw error;
  });

async function writeOverFailover(leaderPid) {
  const writers = [];
  for (const [kind, open] of Object.entries(USES))
    for (const [i, port] of ports.entries()) {
      const name = kind + WRITERS[i];
      writers.push({ name, use: await naming(name, open(urlOf(port), name)) });
    }
  const inAll = (work) => Promise.all(writers.map(({ name, use }) => naming(name, work(use))));
  await inAll(async (use) => {
    for (let n = 0; n < ROUNDS_BEFORE_KILL_MIN; n++) await use.write(n);
  });
  // The fastest writer kills the leader, while the others are in the middle of their writes.
  let isKilled = false;
  await inAll(async (use) => {
    for (let n = ROUNDS_BEFORE_KILL_MIN; n < ROUNDS; n++) {
      if (n === ROUNDS_BEFORE_KILL_MAX && !isKilled) isKilled = process.kill(leaderPid, 'SIGKILL');
      await use.write(n);
    }
  });
  await inAll((use) => use.check());
}

async function checkAndDrop() {
  // The uses go side by side. Each drops the first follower's data before it checks the second's, which must stay.
  const run = async (open, name) => {
    const use = await open(urlOf(ports[0]), name);
    await use.check();
    await use.drop();
  };
  for (const writer of WRITERS)
    await Promise.all(Object.entries(USES).map(([kind, open]) => naming(kind + writer, run(open, kind + writer))));
}

// These libraries log many errors instead of throwing them.
const complaints = [];
console.error =
  console.warn =
  console.debug =
    (...args) => {
      complaints.push(format(...args));
      console.log(...args);
    };

await program('libraries with JSON and search', async () => {
  const { LEADER_PID } = process.env;
  await (LEADER_PID === undefined ? checkAndDrop() : writeOverFailover(Number(LEADER_PID)));
  assert.deepEqual(complaints, []);
  return Object.keys(USES).join(', ');
});
