// Bounds on what other clusters and imports add to the hidden databases.
import { RECORD_BYTES_MAX } from '../../base/limits.ts';
import { Args } from '../../resp/args.ts';
import { parseMultibulk } from '../../resp/multibulk.ts';
import type { Gauge } from '../growth/gauge.ts';

/**
 * Bounds commands in RESP for the staged databases (`runStaged`). Each is measured on the data before the first, so one
 * that copies what an earlier one has made is counted too low.
 */
export function staging(gauge: Gauge, commands: Uint8Array): number {
  const { databases, hidden } = gauge.keyspace;
  const args = new Args();
  let [bytes, db] = [0, hidden.staged(0)];
  for (let at = 0; at < commands.length;) {
    at = parseMultibulk(args, commands, at, commands.length, 0x7fff_ffff, RECORD_BYTES_MAX);
    if (at < 0) break;
    const number = args.count === 2 && args.is(0, 'SELECT') ? args.integer(1) : -1;
    if (number >= 0 && number < databases) db = hidden.staged(number);
    else bytes += gauge.measureInner(args, db);
  }
  return bytes;
}
