// Reads the output of `holdfast shards --json`, and prints the names of the shards beyond the first SHARDS: those to drain,
// a colon, and those that have no slots and do not answer. Shards that were removed, or have never joined, are left out.
import process from 'node:process';
import { text } from 'node:stream/consumers';

const input = await text(process.stdin);
// The command has said why it has no list.
if (input === '') process.exit(1);
const shards = JSON.parse(input).shards.filter(({ standing }) => standing === undefined);
const slots = shards.flatMap((shard) => shard.slots).reduce((sum, [first, last]) => sum + last - first + 1, 0);
if (slots < 16384) {
  console.error('Some slots have no shard. A shard that is about to be deleted may have them.');
  process.exit(1);
}
const isSurplus = (name) => /^s\d+$/.test(name) && Number(name.slice(1)) > Number(process.env.SHARDS);
const drained = shards.filter(({ leader, slots }) => leader !== 0 || slots.length > 0).map(({ name }) => name);
// A shard that has long been silent is only on the rosters, where an empty id marks a removal.
const lines = shards.flatMap((shard) => shard.lines ?? []);
const isRemoved = (name) => lines.some((line) => line.name === name && line.ids.at(-1) === '');
const silent = [...new Set([...shards, ...lines].map(({ name }) => name))].filter(
  (name) => !drained.includes(name) && !isRemoved(name),
);
console.log([drained, silent].map((names) => names.filter(isSurplus).join(' ')).join(':'));
