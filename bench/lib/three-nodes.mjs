// Three members with a shared object store and the default snapshotters, for the benches of snapshots in a cluster.
import { ONLY_ASKED_FOR, until } from './lone.mjs';

const LEADER_MS_MAX = 30_000;
const SNAPSHOT_MS_MAX = 900_000;

/**
 * @typedef {object} Server
 * @property {number} port
 * @property {number} pid
 * @property {import('./resp.mjs').Client} control
 *
 * @typedef {object} Holdfast
 * @property {(options: { snapshotter: boolean, askEveryMs?: number }) => Promise<unknown>} start
 * @property {() => Promise<void>} kill
 * @property {string} dir
 * @property {(text: string) => Record<string, number> | undefined} logged
 *
 * @typedef {Server & Holdfast} Member
 * @typedef {{ scale: number, case: string, members: number, repeats: number, share: number }} Options
 */

/**
 * Starts the members; with `hasWitness` the third is one. Resolves to all of them, and the leader.
 * @param {import('./lone.mjs').Workplace} place
 * @param {boolean} hasWitness
 * @returns {Promise<{ members: Member[], leader: Member }>}
 */
export async function startMembers(place, hasWitness) {
  // A loaded machine must not change the leader in the middle of a window.
  const directives = [...ONLY_ASKED_FOR, '--election-timeout-ms', '5000'];
  const members = place.cluster(['n1', 'n2', 'n3'], directives, hasWitness ? { n3: ['--member-data', 'no'] } : {});
  await Promise.all(members.map((member) => member.start({ snapshotter: true })));
  return { members, leader: await leaderOf(members.slice(0, hasWitness ? 2 : 3)) };
}

/**
 * Resolves to the leader, once it is one of these members.
 * @param {Member[]} members
 */
export const leaderOf = (members) =>
  until('a leader with data', LEADER_MS_MAX, async () => {
    for (const member of members) if ((await field(member, 'raft', 'raft_state')) === 'leader') return member;
    return undefined;
  });

/**
 * Asks for a snapshot, and resolves once it is published; for a redis-server, once it is saved.
 * @param {Server} server
 */
export async function saved(server) {
  await server.control.call('BGSAVE');
  await until(
    'BGSAVE',
    SNAPSHOT_MS_MAX,
    async () => (await field(server, 'persistence', 'rdb_bgsave_in_progress')) === '0',
  );
  const status = await field(server, 'persistence', 'rdb_last_bgsave_status');
  if (status !== 'ok') throw new Error(`BGSAVE has ended with the status ${status}`);
}

/**
 * @param {Server} server
 * @param {string} section
 * @param {string} name
 */
export const field = async ({ control }, section, name) => String((await control.info(section)).get(name));
