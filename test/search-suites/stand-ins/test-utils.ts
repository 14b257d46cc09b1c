// Replaces node-redis's @redis/test-utils, which starts containers. vitest.config.ts leads the import of the client to
// the fetched sources.
import { createClient, type RedisClientOptions } from 'redis';
import { test } from 'vitest';

type Version = readonly number[];
type Body = (client: unknown) => unknown;
interface Options {
  readonly clientOptions?: RedisClientOptions;
  readonly minimumDockerVersion?: Version;
  readonly skipTest?: boolean;
}

const rankOf = ([major = 0, minor = 0, patch = 0]: Version): number => 1e6 * major + 1e3 * minor + patch;
const SERVER = rankOf([8, 8]);

function testWithClient(title: string, body: Body, options: Options): void {
  const { clientOptions, minimumDockerVersion = [], skipTest = false } = options;
  test.skipIf(skipTest || rankOf(minimumDockerVersion) > SERVER)(`live: ${title}`, async () => {
    const socket = { host: '127.0.0.1', port: Number(process.env['SUITE_PORT']) };
    const client = await createClient({ ...clientOptions, socket }).connect();
    try {
      await client.flushAll();
      await body(client);
    } finally {
      client.destroy();
    }
  });
}

function testWithClientIfVersionWithinRange(
  [first, last]: readonly [Version, Version | 'LATEST'],
  title: string,
  body: Body,
  options: Options,
): void {
  if (rankOf(first) <= SERVER && (last === 'LATEST' || SERVER <= rankOf(last))) testWithClient(title, body, options);
}

// eslint-disable-next-line no-restricted-syntax -- the tests import it so
export default {
  createDefault: () => ({
    testWithClient,
    testWithClientIfVersionWithinRange,
    testWithCluster: (title: string) => test.skip(`live: ${title}`),
  }),
};
