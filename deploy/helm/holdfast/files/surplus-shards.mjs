// Reads the output of `holdfast shards --json`, and prints the names of the shards beyond the first SHARDS. Those that
// were removed already, or have never joined, are not in that list.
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
console.log(
  shards
    .map(({ name }) => name)
    .filter(isSurplus)
    .join(' '),
);
