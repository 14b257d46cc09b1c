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
 * Returns a shard's state: a word or two, and a sentence about anything wrong.
 * @param {Report} report @returns {{ kind: 'good' | 'warn' | 'bad', word: string, fault?: string }}
 */
export function stateOfShard(report) {
  const { name, standing, leader, closed = [], waiting, members, slots } = report;
  const why = waiting === undefined ? '' : `: ${waiting}`;
  if (standing !== undefined)
    return {
      kind: 'bad',
      word: standing,
      fault: `This cluster of shard ${name} ${outsiderText(report)}${why}`,
    };
  if (leader === 0)
    return {
      kind: slots.length > 0 ? 'bad' : 'warn',
      word: 'no leader',
      fault: `Shard ${name} has no leader that answers`,
    };
  if (closed.length > 0)
    return { kind: 'bad', word: 'closed', fault: `Shard ${name} keeps ${slotsText(slotCount(closed))} closed${why}` };
  if (waiting !== undefined) return { kind: 'warn', word: 'waiting', fault: `Shard ${name} waits${why}` };
  const down = members.filter(({ health }) => health === 'fail').map((member) => member.name);
  if (down.length === 0) return { kind: 'good', word: slots.length > 0 ? 'serving' : 'no slots' };
  const verb = down.length === 1 ? 'does' : 'do';
  return { kind: 'warn', word: 'degraded', fault: `In shard ${name}, ${down.join(', ')} ${verb} not answer` };
}

/** Says why a cluster with a shard's name is none of the shards. @param {Report} report */
export const outsiderText = ({ standing }) =>
  standing === undefined ? 'is not accepted as this shard' : (STANDINGS[standing] ?? `is ${standing}`);

/**
 * Returns the alarms about all shards. The node has its own alarms for the members of `own`.
 * @param {readonly Report[]} reports @param {string} own @param {readonly Report[]} [before] the previous reports
 * @returns {import('./alarms.js').Alarm[]}
 */
export function shardAlarms(reports, own, before = []) {
  const ofShards = reports.flatMap((report) => {
    const { kind, word, fault } = stateOfShard(report);
    const isKnown = report.name === own && (word === 'no leader' || word === 'degraded');
    return kind === 'good' || fault === undefined || isKnown ? [] : [{ kind, text: fault }];
  });
  // A cluster that only has a shard's name does not see all that serve.
  if (inService(reports).length < reports.length) return ofShards;
  const owners = cover(reports.flatMap(({ slots }) => slots));
  // Reports are of different moments, so a moving slot may be in none or two.
  const moving = cover([...before, ...reports].flatMap(({ moves = [] }) => moves.flatMap(({ slots }) => slots)));
  const unowned = rangesWhere((slot) => owners[slot] === 0 && moving[slot] === 0);
  const contested = rangesWhere((slot) => owners[slot] > 1 && moving[slot] === 0);
  /** @param {string} text @param {Range[]} ranges */
  const about = (text, ranges) =>
    ranges.length === 0 ? [] : [{ kind: /** @type {const} */ ('bad'), text: `${text} ${rangesText(ranges)}` }];
  return [
    ...ofShards,
    ...about('No shard has the slots', unowned),
    ...about('Several shards have the slots', contested),
  ];
}
