// A node starts with the directory of a cluster whose successor has a record in a store that is slow to list its log.
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { segmentKey } from '../../../src/snapshots/archive/catalog.ts';
import { StatefulSet } from '../lib/stateful-set.ts';

const NEXT = '0123456789abcdef';
const RECORD_KEY = `cluster-${NEXT}/cluster.json`;

/** Starts a bucket with the record of a successor. Listings of the successor's log hang until `release` is called. */
async function slowBucket(predecessor: string): Promise<{ url: string; release: () => void }> {
  const record = JSON.stringify({ format: 1, clusterId: NEXT, name: '', shard: '', predecessor, isOrdered: true });
  const keys = [RECORD_KEY, segmentKey(NEXT, 1, 9)];
  let release = (): void => undefined;
  const released = new Promise<void>((resolve) => (release = resolve));
  const list = (query: URLSearchParams, response: ServerResponse): void => {
    const found = keys.filter((key) => key.startsWith(query.get('prefix')!) && key > (query.get('start-after') ?? ''));
    response.end(`<Result>${found.map((key) => `<Contents><Key>${key}</Key></Contents>`).join('')}</Result>`);
  };
  const server = createServer(({ url = '' }, response) => {
    const { pathname, searchParams: query } = new URL(url, 'http://127.0.0.1');
    if (query.get('prefix') === `cluster-${NEXT}/log/`) void released.then(() => list(query, response));
    else if (query.has('list-type')) list(query, response);
    else if (pathname.endsWith(RECORD_KEY))
      response.writeHead(200, { 'content-length': record.length, etag: '"1"' }).end(record);
    else response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  vi.stubEnv('AWS_ACCESS_KEY_ID', 'made-up');
  vi.stubEnv('AWS_SECRET_ACCESS_KEY', 'made-up');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  onTestFinished(() => {
    vi.unstubAllEnvs();
    server.close().closeAllConnections();
  });
  return { url: `s3://bucket?endpoint=http://127.0.0.1:${(server.address() as AddressInfo).port}`, release };
}

test('a node that has read the record of a successor takes no writes while the store is slow', async () => {
  const set = await StatefulSet.make(1);
  set.start(0);
  await set.answers(0, 'SET k old', 'OK');
  const { url, release } = await slowBucket(set.clusterId(0));
  set.directives = () => ['--object-store', url, '--snapshotter', 'no'];
  // On a busy machine the record itself may come too late, and the node then rightly starts.
  for (let starts = 0, seen = 0; starts === 0 || (starts < 3 && set.log(0).includes('cannot tell', seen)); starts++) {
    await set.kill(0);
    seen = set.log(0).length;
    set.start(0);
    await set.shows('ready', /^200|does not say whether it has begun/, 0);
  }
  expect(await set.probe(0, 'ready')).toMatch(new RegExp(`^503 cluster ${NEXT} was to replace this one`));
  expect(JSON.stringify(await set.send(0, 'SET', 'k', 'stray'))).toContain('CLUSTERDOWN');
  release();
  await set.shows('ready', /^503 this node's data of cluster \w+ are whole/, 0);
});
