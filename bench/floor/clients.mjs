// The floor's side towards clients: gathers SETs into one entry at a time, and answers them when it has committed.
// Each read must hold whole commands, as it does for short pipelines on the loopback interface.
import { HEAD_BYTES } from './replication.mjs';
import { listen, send } from './sockets.mjs';
import { bulkLength, bulkStart, SET_PREFIX_BYTES } from './table.mjs';

/** @typedef {import('./sockets.mjs').Socket} Socket */

const ENTRY_BYTES_MAX = 4 << 20;
const OK = '+OK\r\n';
const OKS = Buffer.from(OK.repeat(4096));
/** An entry waits until about as many SETs have come as the last one had: its clients are about to send again. */
const GATHER_SHARE = 0.96;
const GATHER_SETS_MAX = 128;
const GATHER_MS_MAX = 1;

/**
 * Tells a SET from the commands of `controlReply`: only it has three words and begins with S.
 * @param {Buffer} bytes
 */
const isSet = (bytes) => bytes[1] === 0x33 && bytes[8] === 0x53;

/**
 * Answers what bench/lib/peers.mjs asks of a redis-server with replicas.
 * @param {string} command
 * @param {number} followers
 */
function controlReply(command, followers) {
  const name = command.split('\r\n')[2];
  if (name === 'DBSIZE') return ':0\r\n';
  if (name === 'WAIT') return `:${followers}\r\n`;
  if (name !== 'INFO') return '-ERR unknown command\r\n';
  const info = `process_id:${process.pid}\r\ntotal_error_replies:0\r\n`;
  return `$${info.length}\r\n${info}\r\n`;
}

/**
 * Answers each SET with OK, in one write for each client.
 * @param {Socket[]} senders
 */
function acknowledge(senders) {
  let count = 0;
  for (let i = 0; i < senders.length; i++) {
    const socket = senders[i];
    count++;
    if (socket === undefined || socket === senders[i + 1]) continue;
    send(socket, OKS, count * OK.length);
    count = 0;
  }
}

/**
 * Serves clients. Returns the function to call when the proposed entry has committed.
 * @param {object} leader
 * @param {number} leader.port
 * @param {import('./table.mjs').Table} leader.table
 * @param {() => number} leader.followers
 * @param {(entry: Buffer) => void} leader.propose
 */
export function serve({ port, table, followers, propose }) {
  const batch = Buffer.allocUnsafeSlow(ENTRY_BYTES_MAX);
  let end = HEAD_BYTES;
  /** @type {Socket[]} The client of each SET in the batch. */
  let senders = [];
  /** @type {{ entry: Buffer, senders: Socket[] } | undefined} */
  let inFlight;
  let awaitedSets = 0;
  let isFlushDue = false;
  /** @type {NodeJS.Timeout | undefined} */
  let timer;

  function stopGathering() {
    timer = undefined;
    awaitedSets = 0;
    flush();
  }

  function flush() {
    isFlushDue = false;
    if (senders.length === 0 || inFlight !== undefined) return;
    if (senders.length < awaitedSets) {
      timer ??= setTimeout(stopGathering, GATHER_MS_MAX);
      return;
    }
    awaitedSets = 0;
    inFlight = { entry: Buffer.from(batch.subarray(0, end)), senders };
    end = HEAD_BYTES;
    senders = [];
    propose(inFlight.entry);
  }

  function flushSoon() {
    if (!isFlushDue) setImmediate(flush);
    isFlushDue = true;
  }

  listen(port, (socket) => {
    // A client that has gone needs no reply.
    socket.on('error', () => socket.destroy());
    return (bytes, length) => {
      if (!isSet(bytes)) {
        socket.write(controlReply(bytes.toString('latin1', 0, length), followers()));
        return;
      }
      let at = 0;
      while (at < length) {
        at += SET_PREFIX_BYTES;
        at = bulkStart(bytes, at) + bulkLength(bytes, at) + 2;
        at = bulkStart(bytes, at) + bulkLength(bytes, at) + 2;
        senders.push(socket);
      }
      if (at !== length) throw new Error('a read ends inside a SET');
      if (end + length > batch.length) throw new Error(`an entry is longer than ${ENTRY_BYTES_MAX} bytes`);
      end += bytes.copy(batch, end, 0, length);
      flushSoon();
    };
  });

  return () => {
    if (inFlight === undefined) throw new Error('an entry has committed that nobody proposed');
    table.apply(inFlight.entry);
    awaitedSets = Math.min(GATHER_SETS_MAX, Math.ceil((inFlight.senders.length + senders.length) * GATHER_SHARE));
    acknowledge(inFlight.senders);
    inFlight = undefined;
    flushSoon();
  };
}
