// Compares GET and SET over TLS with redis-server.
import { redisBenchmark } from './lib/redis-benchmark.mjs';
import { TLS_PEERS, TLS_PORT_OFFSET } from './lib/peers.mjs';
import { compareThroughput } from './throughput.mjs';

export async function benchTls(options, peers) {
  await compareThroughput(options, peers, {
    bench: 'tls',
    names: TLS_PEERS,
    run: (peer, args) => redisBenchmark(peer.port + TLS_PORT_OFFSET, ['--tls', '--insecure', ...args]),
  });
}
