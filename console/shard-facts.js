// Derives the state of a sharded database from the shards' reports, the reply of HOLDFAST SHARDS.
import { count } from './format.js';

/** @typedef {readonly [first: number, last: number]} Range */
/** @typedef {{ id: number, name: string, host: string, plainPort: number, tlsPort: number, health: string }} Member */
/**
 * The fields of ShardReport in src/features/shards/server/report.ts that the console shows.
 * @typedef {{ name: string, leader: number, members: Member[], slots: Range[], keys: number, usedBytes: number,
 * moves?: { to: string, slots: Range[] }[], closed?: Range[], waiting?: string, standing?: string,
 * clusterId: string, outsiders?: Report[] }} Report
 */

export const SLOTS = 16_384;
const RANGES_SHOWN = 3;
/** @type {Record<string, string>} */
const STANDINGS = {
  copy: "is a restored copy that has not taken its shard's place",
  replaced: 'was replaced by a restored copy',
  removed: 'was removed',
};

/** @param {readonly Range[]} ranges */
export const slotCount = (ranges) => ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);

/** Counts slots exactly: "16.4 k" would hide a missing one. @param {number} slots */
export const slotsText = (slots) => `${slots.toLocaleString('en-US')} ${slots === 1 ? 'slot' : 'slots'}`;

/** @param {readonly Range[]} ranges */
export function rangesText(ranges) {
  const shown = ranges.slice(0, RANGES_SHOWN).map(([first, last]) => (first === last ? first : `${first}–${last}`));
  return `${shown.join(', ')}${ranges.length > RANGES_SHOWN ? ` and ${count(ranges.length - RANGES_SHOWN)} more` : ''}`;
}

/** Leaves out clusters that only have a shard's name. @param {readonly Report[]} reports */
export const inService = (reports) => reports.filter(({ standing }) => standing === undefined);

/** Returns the shard that has the slot. @param {readonly Report[]} reports @param {number} slot */
export const ownerOf = (reports, slot) =>
  inService(reports).find(({ slots }) => slots.some(([first, last]) => first <= slot && slot <= last));

/** @param {(slot: number) => boolean} test @returns {Range[]} */
function rangesWhere(test) {
  /** @type {Range[]} */
  const ranges = [];
  for (let slot = 0; slot < SLOTS; slot++) {
    if (!test(slot)) continue;
    const first = slot;
    while (slot + 1 < SLOTS && test(slot + 1)) slot++;
    ranges.push([first, slot]);
  }
  return ranges;
}

/** Counts how many of the ranges have each slot. @param {readonly Range[]} ranges */
function cover(ranges) {
  const counts = new Uint8Array(SLOTS);
  for (const [first, last] of ranges) for (let slot = first; slot <= last; slot++) counts[slot]++;
  return counts;
}

/** Counts the slots that are open in a shard with a leader. @param {readonly Report[]} reports */
export function servedSlots(reports) {
  const led = inService(reports).filter(({ leader }) => leader !== 0);
  const [owned, closed] = [cover(led.flatMap(({ slots }) => slots)), cover(led.flatMap(({ closed = [] }) => closed))];
  return slotCount(rangesWhere((slot) => owned[slot] > closed[slot]));
}

/**
 * Returns a shard's state in a word or two. The node's alerts say more.
 * @param {Report} report @returns {{ kind: 'good' | 'warn' | 'bad', word: string }}
 */
export function stateOfShard({ standing, leader, closed = [], waiting, members, slots }) {
  if (standing !== undefined) return { kind: 'bad', word: standing };
  if (leader === 0) return { kind: slots.length > 0 ? 'bad' : 'warn', word: 'no leader' };
  if (closed.length > 0) return { kind: 'bad', word: 'closed' };
  if (waiting !== undefined) return { kind: 'warn', word: 'waiting' };
  if (members.some(({ health }) => health === 'fail')) return { kind: 'warn', word: 'degraded' };
  return { kind: 'good', word: slots.length > 0 ? 'serving' : 'no slots' };
}

/** Says why a cluster with a shard's name is none of the shards. @param {Report} report */
export const outsiderText = ({ standing }) =>
  standing === undefined ? 'is not accepted as this shard' : (STANDINGS[standing] ?? `is ${standing}`);
