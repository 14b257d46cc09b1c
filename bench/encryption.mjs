// Measures the CPU time per SET on one node with `disk-encryption` and on one without, in alternating rounds.
import { costOf } from './cost.mjs';
import { ENCRYPTED_PEER } from './lib/peers.mjs';
import { alternate, fixed, median, printTable, record } from './lib/results.mjs';

/** A later redis-benchmark option overrides an earlier one. */
const LOADS = [
  { name: 'SET 64 B, P1', args: ['-t', 'set', '-P', '1'], requests: 100_000 },
  { name: 'SET 64 B, P16', args: ['-t', 'set', '-P', '16'], requests: 1_000_000 },
  { name: 'SET 16 kB, P1', args: ['-t', 'set', '-P', '1', '-d', '16384', '-r', '1000'], requests: 30_000 },
];

export async function benchEncryption(options, peers) {
  const running = [];
  try {
    for (const name of ['holdfast-1', ENCRYPTED_PEER]) running.push(await peers.start(name));
    const [plain, encrypted] = running;
    for (const peer of running) for (const load of LOADS) await costOf(peer, load, options.scale / 4);
    const samples = await alternate({
      rounds: options.rounds,
      loads: LOADS,
      peers: running,
      measure: (peer, load) => costOf(peer, load, options.scale),
    });
    const rows = LOADS.map(({ name }) => {
      const [off, on] = [plain, encrypted].map((peer) => samples(name, peer.name).map(({ all }) => all));
      // Subtract samples of the same round, so that background load on the machine cancels out.
      return { name, off: median(off), on: median(on), more: median(on.map((us, round) => us - off[round])) };
    });
    console.log(
      `µs of processor time a SET, all threads of the node; medians of ${options.rounds} alternating pairs\n`,
    );
    printTable(
      ['load', 'in the clear', 'encrypted', 'more, by pairs'],
      rows.map(({ name, off, on, more }) => [name, ...[off, on, more].map((us) => fixed(us, 1))]),
    );
    record(options, 'encryption', {
      rounds: options.rounds,
      loads: Object.fromEntries(rows.map(({ name, ...row }) => [name, row])),
    });
  } finally {
    for (const peer of running) await peers.stop(peer);
  }
}
