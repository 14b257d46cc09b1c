// Makes two snapshots of three nodes with a tier while the leadership moves on every ten seconds, and then restarts a
// node from the second.
import fs from 'node:fs';
import path from 'node:path';
import { expectCount } from './lib/datasets.mjs';
import { nowMs } from './lib/load.mjs';
import { ONLY_ASKED_FOR, pause, until, Workplace } from './lib/lone.mjs';
import { fixed, record } from './lib/results.mjs';
import { leaderOf, saved } from './lib/three-nodes.mjs';
import { VALUE_BYTES, writeAll } from './lib/tier-data.mjs';

const MiB = 1024 * 1024;
const DATA_BYTES = 1024 * MiB;
const TIER_BYTES = 128 * MiB;
const HANDOVER_MS = 10_000;
const COMPACTION_MS_MAX = 120_000;
const IDS = ['n1', 'n2', 'n3'];

/** @typedef {import('./lib/three-nodes.mjs').Member} Member */

/** @param {import('./lib/three-nodes.mjs').Options} options */
export async function benchHandovers(options) {
  const keys = Math.ceil((DATA_BYTES * options.scale) / VALUE_BYTES);
  const place = new Workplace(options, 14 * DATA_BYTES * options.scale + 1e9);
  try {
    const tierBytes = Math.max(16 * MiB, Math.round(TIER_BYTES * options.scale));
    const directives = [
      ...ONLY_ASKED_FOR,
      '--log-keep-bytes',
      '0',
      '--election-timeout-ms',
      '5000',
      '--tier-memory',
      String(tierBytes),
    ];
    const tiers = Object.fromEntries(IDS.map((id) => [id, ['--tier-dir', path.join(place.folder, `tier-${id}`)]]));
    const members = place.cluster(IDS, directives, tiers);
    await Promise.all(members.map((member) => member.start({ snapshotter: true })));
    const member = await leaderOf(members);
    process.stderr.write(`loading ${keys} keys\n`);
    await writeAll(member.port, ['strings'], keys);

    const stop = new AbortController();
    const [handovers, seconds] = await Promise.all([
      handOver(members, stop.signal),
      twoSnapshots(member).finally(() => stop.abort()),
    ]);
    const logs = members.map(({ dir }) => fs.readFileSync(path.join(dir, 'out.log'), 'utf8')).join('');
    const abandoned = logs.split('this node has abandoned a snapshot').length - 1;
    const restartSeconds = await restartFromSnapshot(member, keys);
    console.log(
      `snapshots after ${seconds.map((one) => fixed(one, 0)).join(' and ')} s, during ${handovers} handovers; ` +
        `${abandoned} abandoned (to be 0); a node has started from one in ${fixed(restartSeconds, 0)} s\n`,
    );
    record(options, 'handovers', { keys, seconds, handovers, abandoned, restartSeconds });
  } finally {
    await place.close();
  }
}

/**
 * Resolves to the seconds of each, from BGSAVE until it is published.
 * @param {Member} member
 */
async function twoSnapshots(member) {
  const seconds = [];
  while (seconds.length < 2) {
    const beganMs = nowMs();
    await saved(member);
    seconds.push((nowMs() - beganMs) / 1000);
    process.stderr.write(`a snapshot after ${fixed(seconds.at(-1), 0)} s\n`);
  }
  return seconds;
}

/**
 * Hands the leadership to each member in turn, until the signal. Resolves to the number of handovers.
 * @param {Member[]} members
 * @param {AbortSignal} signal
 */
async function handOver(members, signal) {
  for (let count = 0, dueMs = nowMs() + HANDOVER_MS; ; count++, dueMs += HANDOVER_MS) {
    await pause(dueMs - nowMs());
    if (signal.aborted) return count;
    const leader = await leaderOf(members);
    await leader.control.call('HOLDFAST', 'TRANSFER', String(IDS[(members.indexOf(leader) + 1) % IDS.length]));
  }
}

/**
 * Resolves to the seconds until the member answers again.
 * @param {Member} member
 * @param {number} keys
 */
async function restartFromSnapshot(member, keys) {
  await until('the compaction', COMPACTION_MS_MAX, () =>
    member.logged('the log was compacted up to a published snapshot'),
  );
  await member.kill();
  const beganMs = nowMs();
  await member.start({ snapshotter: true });
  const seconds = (nowMs() - beganMs) / 1000;
  await expectCount(member, keys, 'DBSIZE');
  if (member.logged('the snapshot is loaded') === undefined) throw new Error('the node has loaded no snapshot');
  return seconds;
}
