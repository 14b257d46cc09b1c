// The floor: the least that three Node.js processes must do for a durable SET. They parse, batch, checksum,
// authenticate, send, sync, count acknowledgements, apply and answer, with two threads each as Holdfast has. There are
// no elections, no recovery and no reads: this is a yardstick for the write path, not a database.
//
//   node main.mjs --port PORT [--replicaof HOST LEADER_PORT]
//
// Each process keeps its log in its working directory. The leader serves clients on PORT, and followers on PORT + 1.
import { parseArgs } from 'node:util';
import { parentPort, Worker, workerData } from 'node:worker_threads';
import { serve } from './clients.mjs';
import { follow, lead } from './replication.mjs';
import { Table } from './table.mjs';

const PEER_PORT_OFFSET = 1;

/**
 * @typedef {object} Role
 * @property {boolean} leads
 * @property {number} leaderPort
 * @property {Int32Array} followers Shared count of the followers that have connected.
 */

/**
 * Returns a copy that can be transferred to the other thread.
 * @param {Uint8Array} bytes
 */
const transferable = (bytes) => new Uint8Array(bytes).buffer;

function runEngine() {
  const { values, positionals } = parseArgs({
    options: { port: { type: 'string' }, replicaof: { type: 'string' } },
    allowPositionals: true,
  });
  const leads = values.replicaof === undefined;
  /** @type {Role} */
  const role = {
    leads,
    leaderPort: Number(leads ? values.port : positionals[0]),
    followers: new Int32Array(new SharedArrayBuffer(4)),
  };
  const table = new Table();
  const consensus = new Worker(new URL(import.meta.url), { workerData: role });
  if (!leads) {
    consensus.on('message', (/** @type {ArrayBuffer[]} */ entries) => {
      for (const entry of entries) table.apply(Buffer.from(entry));
    });
    return;
  }
  // The first message says that the leader's log is ready and followers may connect.
  consensus.once('message', () => {
    const onCommit = serve({
      port: role.leaderPort,
      table,
      followers: () => Atomics.load(role.followers, 0),
      propose(entry) {
        const copy = transferable(entry);
        consensus.postMessage(copy, [copy]);
      },
    });
    consensus.on('message', onCommit);
  });
}

/**
 * @param {Role} role
 * @param {import('node:worker_threads').MessagePort} engine
 */
async function runConsensus({ leads, leaderPort, followers }, engine) {
  const port = leaderPort + PEER_PORT_OFFSET;
  if (!leads) {
    follow(port, (entries) => {
      const copies = entries.map(transferable);
      engine.postMessage(copies, copies);
    });
    return;
  }
  const propose = await lead({
    port,
    onFollower: () => Atomics.add(followers, 0, 1),
    onCommit: () => engine.postMessage(0),
  });
  engine.on('message', (/** @type {ArrayBuffer} */ entry) => propose(Buffer.from(entry)));
  engine.postMessage('ready');
}

/** @type {unknown} */
const role = workerData;
if (parentPort === null) runEngine();
else await runConsensus(/** @type {Role} */ (role), parentPort);
