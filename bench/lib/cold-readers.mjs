// Reads strings all over the data at a fixed rate, until it is killed. It is a process of its own, since its start and
// its replies would delay the generator of the clients that are measured.
//
//   node cold-readers.mjs PORT COUNT
import { PacedLoad } from './paced.mjs';
import { encode } from './resp.mjs';
import { stringKey } from './tier-data.mjs';

const LOAD = { clients: 50, perSecond: 5000 };

const [port, count = 0] = process.argv.slice(2).map(Number);
const command = (/** @type {import('./load.mjs').Random} */ random) => encode(['GET', stringKey(random.below(count))]);
const readers = await PacedLoad.start({ port, ...LOAD, command });
// This fails if the node cannot hold the rate.
await readers.during(() => new Promise(() => undefined));
