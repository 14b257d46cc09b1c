// The parts of the examples that an application does not need: find the cluster of `npm start`, kill its leader, and
// check claims. PORTS=7000,7001,7002 names a cluster on other ports. The host is always 127.0.0.1.
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';

const PATIENCE_MS = 120_000;
const RUN_MS_MAX = 240_000;

/** @type {(message: string) => never} */
const fail = (message) => {
  console.error(`example: ${message}`);
  process.exit(1);
};

/** Returns the ports of the three nodes once each serves. Exits if they are not the nodes of `npm start`. */
export async function localCluster() {
  setTimeout(() => fail(`not finished after ${RUN_MS_MAX / 1000} s`), RUN_MS_MAX).unref();
  const text = process.env['PORTS'] ?? '6379,6380,6381';
  const ports = text.split(',').map(Number);
  const isValid = ports.length === 3 && ports.every((port) => Number.isInteger(port) && port > 0 && port < 65_536);
  if (!isValid || new Set(ports).size < 3) fail(`PORTS must be three ports, such as 6379,6380,6381, not '${text}'`);

  // One node may be down, since an earlier example may just have killed it.
  const answers = await Promise.allSettled(ports.map(info));
  const troubles = answers.flatMap((answer) => (answer.status === 'rejected' ? [String(answer.reason)] : []));
  if (troubles.length > 1)
    fail(
      `found no cluster of three on 127.0.0.1:${text} (${troubles[0]}). Run \`npm start\` in another terminal, without a password, and wait until it is ready. PORTS names other ports.`,
    );
  for (const port of ports) {
    pidOf(port, await until(`the node on port ${port}`, () => info(port)));
    await onNode(port, (redis) => redis.exists('example:ready'));
  }
  return ports;
}

/**
 * Finds the leader, and returns a function that kills it. That function is synchronous, so the kill lands exactly where
 * the example calls it. `npm start` restarts the node three seconds later.
 *
 * @param {number[]} ports
 */
export async function leaderKiller(ports) {
  const { port, fields } = await until('a leader', async () => {
    const nodes = await Promise.all(ports.map(async (port) => ({ port, fields: await info(port) })));
    const leaders = nodes.filter(({ fields }) => fields.get('raft_state') === 'leader');
    return leaders.length === 1 ? leaders[0] : undefined;
  });
  return (/** @type {string} */ when) => {
    process.kill(pidOf(port, fields), 'SIGKILL');
    console.log(`kill -9 to the leader on port ${port}, ${when}`);
  };
}

/**
 * Prints a claim. A claim that does not hold makes the exit code 1.
 *
 * @param {boolean} holds
 * @param {string} claim
 */
export function check(holds, claim) {
  console.log(`${holds ? 'ok' : 'FAILED'}: ${claim}`);
  if (!holds) process.exitCode = 1;
}

/**
 * Polls until `attempt` returns something other than undefined or false. Gives up by exiting, with the last error.
 *
 * @template T
 * @param {string} what
 * @param {() => Promise<T | undefined | false>} attempt
 * @returns {Promise<T>}
 */
export async function until(what, attempt) {
  const start = Date.now();
  for (;;) {
    let trouble = '';
    try {
      const result = await attempt();
      if (result !== undefined && result !== false) return result;
    } catch (error) {
      trouble = ` (${String(error)})`;
    }
    if (Date.now() - start > PATIENCE_MS) fail(`waited ${PATIENCE_MS / 1000} s in vain for ${what}${trouble}`);
    await sleep(100);
  }
}

/**
 * Runs commands on one node, and waits for that node if it is down. The commands must be safe to repeat.
 *
 * @template T
 * @param {number} port
 * @param {(redis: Redis) => Promise<T>} commands
 */
export async function onNode(port, commands) {
  const { reply } = await until(`the node on port ${port}`, async () => ({ reply: await connected(port, commands) }));
  return reply;
}

/**
 * @template T
 * @param {number} port
 * @param {(redis: Redis) => Promise<T>} commands
 */
async function connected(port, commands) {
  const options = { retryStrategy: () => null, enableReadyCheck: false, commandTimeout: 30_000 };
  const redis = new Redis(port, '127.0.0.1', options);
  // The event names the cause; the command only fails with "Connection is closed".
  /** @type {Promise<never>} */
  const broken = new Promise((_, reject) => redis.on('error', reject));
  try {
    return await Promise.race([broken, commands(redis)]);
  } finally {
    if (redis.status !== 'end') redis.disconnect();
  }
}

/** @param {number} port */
async function info(port) {
  const text = await connected(port, (redis) => redis.info('server', 'raft'));
  return new Map(Array.from(text.matchAll(/^(\w+):(.*)$/gm), ([, name, value]) => [name, value]));
}

/**
 * Returns the pid in a node's INFO, and exits unless that process is the node. Behind a container's published port or a
 * tunnel, the pid is from another namespace, and here it may belong to any program.
 *
 * @param {number} port
 * @param {Awaited<ReturnType<typeof info>>} fields
 */
function pidOf(port, fields) {
  if (!fields.has('holdfast_version')) fail(`the server on port ${port} is not Holdfast`);
  const pid = Number(fields.get('process_id'));
  if (Number.isInteger(pid) && pid > 1 && /\/cli\/main\.js serve /.test(commandOfListener(pid, port))) return pid;
  return fail(
    `refusing to kill pid ${pid}: on this machine it is not a node of \`npm start\` that listens on port ${port}. ` +
      'The examples do not run against containers or tunnels.',
  );
}

/**
 * Returns the command line of a process if it listens on this port of 127.0.0.1, and otherwise ''.
 *
 * @param {number} pid
 * @param {number} port
 */
function commandOfListener(pid, port) {
  if (process.platform !== 'linux') {
    const sockets = output('lsof', ['-t', '-a', '-p', `${pid}`, `-iTCP@127.0.0.1:${port}`, '-sTCP:LISTEN']);
    return sockets === '' ? '' : output('ps', ['-ww', '-o', 'args=', '-p', `${pid}`]);
  }
  // The columns of /proc/net/tcp: 1 is the local address, 3 the state (0A: listening), 9 the socket's inode.
  const address = `0100007F:${port.toString(16).toUpperCase().padStart(4, '0')}`;
  const rows = fs.readFileSync('/proc/net/tcp', 'latin1').split('\n');
  const inode = rows.map((row) => row.trim().split(/ +/)).find((row) => row[1] === address && row[3] === '0A')?.[9];
  const listens = unlessHidden(() => fs.readdirSync(`/proc/${pid}/fd`))?.some(
    (fd) => unlessHidden(() => fs.readlinkSync(`/proc/${pid}/fd/${fd}`)) === `socket:[${inode}]`,
  );
  return listens === true ? fs.readFileSync(`/proc/${pid}/cmdline`, 'utf8').replaceAll('\0', ' ') : '';
}

/**
 * Returns undefined if the entry of /proc is gone, or belongs to another user.
 *
 * @template T
 * @param {() => T} read
 */
function unlessHidden(read) {
  try {
    return read();
  } catch (error) {
    if (error instanceof Error && 'code' in error && (error.code === 'ENOENT' || error.code === 'EACCES'))
      return undefined;
    throw error;
  }
}

/**
 * @param {string} command
 * @param {string[]} args
 */
function output(command, args) {
  const { error, stdout } = spawnSync(command, args, { encoding: 'utf8' });
  if (error !== undefined) fail(`cannot check the leader's pid with ${command}: ${error.message}`);
  return stdout.trim();
}
