// The S3 store against the real server with a proxy between them that does harm, and proof that the server is fit to
// test with: it stores the bytes that the SDK sends, and refuses what is signed wrongly.
import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { readObject } from '../../../src/base/interfaces/object-store.ts';
import { PART_BYTES_MIN, openS3Store } from '../../../src/snapshots/stores/s3-store.ts';
import type { S3Store, S3StoreOptions } from '../../../src/snapshots/stores/s3-store.ts';
import { collectGarbage } from '../../lib/garbage.ts';
import { content, inChunks, keysOf, refusal, sha256 } from './content.ts';
import { FaultProxy } from './fault-proxy.ts';
import type { Fault, SeenRequest } from './fault-proxy.ts';
import { ownKey } from './foreign-names.ts';
import { CREDENTIALS, makeBucket, rawClient, startSwift, swiftMissing } from './swift-server.ts';
import type { SwiftServer } from './swift-server.ts';

const LARGE = content(PART_BYTES_MIN + 1000, 7);
const LARGER = content(2 * PART_BYTES_MIN + 1000, 7);
const SMALL = content(300_000, 8);
/** Only for tests of stalls: on a busy machine the server itself may be silent for so long. */
const IMPATIENT = { stallMs: 1500, attempts: 8 };

let swift: SwiftServer;
let proxy: FaultProxy;
let bucket: string;
beforeAll(async () => {
  if (swiftMissing !== undefined) return;
  swift = await startSwift();
  proxy = new FaultProxy(swift.port);
  await proxy.start();
  bucket = await makeBucket(swift.endpoint);
});
afterAll(async () => {
  if (swiftMissing !== undefined) return;
  await proxy.stop();
  await swift.stop();
});
const opened: S3Store[] = [];
afterEach(() => {
  for (const store of opened.splice(0)) store.close();
  if (swiftMissing !== undefined) return;
  expect(proxy.wrong).toEqual([]);
  proxy.fault = () => undefined;
  proxy.seen.length = 0;
});

let prefixes = 0;
async function open(options: Partial<S3StoreOptions> = {}): Promise<S3Store> {
  const store = await openS3Store({
    bucket,
    prefix: `p${++prefixes}`,
    endpoint: proxy.endpoint,
    pathStyle: true,
    checksum: 'crc32',
    partBytes: PART_BYTES_MIN,
    credentials: CREDENTIALS,
    attempts: 4,
    ...options,
  });
  opened.push(store);
  return store;
}

/** The fault for the first `times` requests that match. */
function once(matches: (request: SeenRequest) => boolean, fault: Fault, times = 1): () => number {
  let done = 0;
  proxy.fault = (request) => (matches(request) && done < times ? (done++, fault) : undefined);
  return () => done;
}
const isPut = ({ method }: SeenRequest): boolean => method === 'PUT';
const isPart =
  (number: number) =>
  ({ method, query }: SeenRequest): boolean =>
    method === 'PUT' && query.get('partNumber') === String(number);
const isGet = ({ method, query }: SeenRequest): boolean =>
  method === 'GET' && !query.has('list-type') && !query.has('uploads');
const isBegin = ({ method, query }: SeenRequest): boolean => method === 'POST' && query.has('uploads');
const isComplete = ({ method, query }: SeenRequest): boolean => method === 'POST' && query.has('uploadId');
const all = (): boolean => true;

/** Uploads that are under way in the bucket, as the server tells. */
async function uploads(prefix = ''): Promise<string[]> {
  const { sdk, client } = await rawClient(swift.endpoint);
  const { Uploads = [] } = await client.send(new sdk.ListMultipartUploadsCommand({ Bucket: bucket, Prefix: prefix }));
  client.destroy();
  return Uploads.map(({ Key = '' }) => Key);
}

describe.skipIf(swiftMissing !== undefined)(
  `the S3 store${swiftMissing === undefined ? '' : ` (skipped: ${swiftMissing})`}`,
  () => {
    test('the server: what it proves, and what it cannot', async () => {
      const { sdk, client } = await rawClient(swift.endpoint);
      const target = { Bucket: bucket, Key: 'proof' };
      await client.send(new sdk.PutObjectCommand({ ...target, Body: SMALL }));
      const back = await client.send(new sdk.GetObjectCommand(target));
      expect(sha256((await back.Body?.transformToByteArray()) ?? new Uint8Array())).toBe(sha256(SMALL));
      expect(back.ETag).toBe(`"${createHash('md5').update(SMALL).digest('hex')}"`);
      // A stream goes with a trailing checksum in aws-chunked framing: refused, and not stored as if it were content.
      const stream = new sdk.PutObjectCommand({ ...target, Body: Readable.from([SMALL]), ContentLength: SMALL.length });
      await expect(client.send(stream)).rejects.toMatchObject({ name: 'NotImplemented' });
      // It checks signatures and Content-MD5, and does not know checksum headers (the proxy checks those).
      const liar = await rawClient(swift.endpoint, { credentials: { ...CREDENTIALS, secretAccessKey: 'wrong' } });
      await expect(liar.client.send(new sdk.PutObjectCommand({ ...target, Body: SMALL }))).rejects.toMatchObject({
        name: 'SignatureDoesNotMatch',
      });
      const md5 = new sdk.PutObjectCommand({
        ...target,
        Body: SMALL,
        ContentMD5: createHash('md5').update('other').digest('base64'),
      });
      await expect(client.send(md5)).rejects.toMatchObject({ name: 'BadDigest' });
      await client.send(new sdk.PutObjectCommand({ ...target, Body: SMALL, ChecksumCRC32: 'AAAAAA==' }));
      await client.send(new sdk.DeleteObjectCommand(target));
      client.destroy();
      liar.client.destroy();
    });

    test('on the wire: whole buffers with checksums, under the prefix, a few parts at a time', async () => {
      for (const checksum of ['crc32', 'sha256', 'none'] as const) {
        const store = await open({ checksum });
        proxy.seen.length = 0;
        await store.put('small', [SMALL]);
        await store.put('large', inChunks(LARGER, 200_000), { bytes: LARGER.length });
        // A part that took long is sent again.
        const bodies = [
          ...new Map(
            proxy.seen.filter(isPut).map((request) => [`${request.path}?${request.query.toString()}`, request]),
          ).values(),
        ];
        expect(bodies.map(({ bytes }) => bytes)).toEqual([SMALL.length, PART_BYTES_MIN, PART_BYTES_MIN, 1000]);
        expect(bodies.every(({ path }) => path.startsWith(`/${bucket}/p${prefixes}/`))).toBe(true);
        for (const { headers } of bodies) {
          // A server that does not answer it would be waited for at each part.
          expect(headers['expect']).toBeUndefined();
          expect(headers['x-amz-content-sha256']).toMatch(/^[0-9a-f]{64}$/);
          expect([
            headers['x-amz-checksum-crc32'] !== undefined,
            headers['x-amz-checksum-sha256'] !== undefined,
          ]).toEqual([checksum === 'crc32', checksum === 'sha256']);
        }
        expect(sha256(await readObject(store, 'large'))).toBe(sha256(LARGER));
        expect(await uploads()).toEqual([]);
      }
    });

    const hasChecksum = ({ headers }: SeenRequest): boolean =>
      Object.keys(headers).some((name) => /^x-amz-(sdk-)?checksum/.test(name));

    test('a server that refuses the headers of checksums with 400, as Backblaze B2, is sent none', async () => {
      const store = await open();
      const message = 'Unsupported header x-amz-checksum-crc32';
      const refused = once(hasChecksum, { do: 'answer', status: 400, code: 'InvalidArgument', message }, 1000);
      await store.put('large', inChunks(LARGE, 200_000));
      await store.put('small', [SMALL]);
      expect(sha256(await readObject(store, 'large'))).toBe(sha256(LARGE));
      expect(refused()).toBe(1);
      // Who restores a backup reads first.
      const reader = await open({ prefix: `p${prefixes}` });
      expect(sha256(await readObject(reader, 'small'))).toBe(sha256(SMALL));
      expect(refused()).toBe(2);
    });

    test('a server that answers 412 at the end of an upload with checksums, as Google, fails once and says why', async () => {
      const store = await open();
      let hasSums = false;
      proxy.fault = (request) => {
        if (isBegin(request)) hasSums = hasChecksum(request);
        return isComplete(request) && hasSums ? { do: 'answer', status: 412, code: 'PreconditionFailed' } : undefined;
      };
      expect(await refusal(store.put(ownKey(), inChunks(LARGE, 200_000)), 'OBJECT_STORE_REFUSED')).toMatch(
        /rejects its checksums.*Set checksum=none in the object store's URL/,
      );
      await store.put(ownKey(), inChunks(LARGE, 200_000));
      expect(sha256(await readObject(store, ownKey()))).toBe(sha256(LARGE));
      expect(await uploads(`p${prefixes}`)).toEqual([]);
    });

    test('a request that is wrong for another reason costs nobody the checksums', async () => {
      const store = await open();
      once(isPut, { do: 'answer', status: 400, code: 'Unheard' });
      await refusal(store.put('k', [SMALL]), 'OBJECT_STORE_UNREACHABLE');
      proxy.seen.length = 0;
      await store.put('k', [SMALL]);
      expect(proxy.seen.every(hasChecksum)).toBe(true);
    });

    test('unfinished uploads are found on MinIO, which lists none by a folder, and on SeaweedFS, which does not say how old they are', async () => {
      const isList = ({ query }: SeenRequest): boolean => query.has('uploads');
      const without =
        (element: string) =>
        (text: string): string =>
          text.replace(new RegExp(`<${element}>.*?</${element}>`, 'gs'), '');
      const servers: [string, (request: SeenRequest) => Fault | undefined][] = [
        [
          'MinIO',
          (request) =>
            isList(request) && (request.query.get('prefix') ?? '') !== ''
              ? { do: 'edit-answer', edit: without('Upload') }
              : undefined,
        ],
        ['SeaweedFS', (request) => (isList(request) ? { do: 'edit-answer', edit: without('Initiated') } : undefined)],
      ];
      const { sdk, client } = await rawClient(swift.endpoint);
      for (const [what, fault] of servers) {
        const store = await open();
        const begin = async (Key: string): Promise<void> => {
          const { UploadId = '' } = await client.send(new sdk.CreateMultipartUploadCommand({ Bucket: bucket, Key }));
          await client.send(new sdk.UploadPartCommand({ Bucket: bucket, Key, UploadId, PartNumber: 1, Body: SMALL }));
          onTestFinished(
            async () =>
              void (await client
                .send(new sdk.AbortMultipartUploadCommand({ Bucket: bucket, Key, UploadId }))
                .catch(() => {})),
          );
        };
        const others = `other${prefixes}/${ownKey()}`;
        for (const key of [`p${prefixes}/${ownKey()}`, others]) await begin(key);
        proxy.fault = fault;
        expect(await store.removeLeftovers(3_600_000), what).toBe(0);
        expect(await store.removeLeftovers(-60_000), what).toBe(1);
        expect(await uploads('other'), what).toContain(others);
      }
    });

    test('a bucket that keeps versions: the space of what was deleted is given back later, or it is said why not', async () => {
      const server = await startSwift('versions');
      const between = new FaultProxy(server.port);
      await between.start();
      onTestFinished(async () => {
        await between.stop();
        await server.stop();
      });
      const versioned = await makeBucket(server.endpoint);
      const { sdk, client } = await rawClient(server.endpoint);
      await client.send(
        new sdk.PutBucketVersioningCommand({ Bucket: versioned, VersioningConfiguration: { Status: 'Enabled' } }),
      );
      const store = await open({ bucket: versioned, endpoint: between.endpoint });
      const left = async (): Promise<string[]> => {
        const { Versions = [], DeleteMarkers = [] } = await client.send(
          new sdk.ListObjectVersionsCommand({ Bucket: versioned }),
        );
        return [...Versions.map(({ Key = '' }) => Key), ...DeleteMarkers.map(({ Key = '' }) => `${Key} deleted`)]
          .map((key) => key.slice(key.indexOf('/') + 1))
          .sort();
      };
      const [a, b, c, stays] = [ownKey(1), ownKey(2), ownKey(3), ownKey(4)];
      for (const key of [a, b, b, c, stays, stays]) await store.put(key, [SMALL.subarray(0, 100)]);
      for (const key of [a, b, c]) await store.delete(key);
      expect(await left()).toEqual([a, `${a} deleted`, b, b, `${b} deleted`, c, `${c} deleted`, stays, stays]);
      // What was deleted just now may have been a mistake.
      expect(await store.removeLeftovers(3_600_000)).toBe(0);
      between.fault = ({ query }) =>
        query.has('versions') ? { do: 'answer', status: 403, code: 'AccessDenied' } : undefined;
      expect(await refusal(store.removeLeftovers(-60_000), 'OBJECT_STORE_REFUSED')).toMatch(
        /AccessDenied.*the bucket keeps versions, so deleted objects still take space: let this access key .*or add a lifecycle rule/,
      );
      between.fault = () => undefined;
      // As after a restart, which has seen nothing deleted.
      const later = await open({ bucket: versioned, endpoint: between.endpoint, prefix: `p${prefixes}` });
      expect(await later.removeLeftovers(-60_000)).toBe(7);
      expect(await left()).toEqual([stays, stays]);
      client.destroy();
    });

    test('an object in an archive class is no matter of credentials', async () => {
      const store = await open();
      await store.put('k', [SMALL]);
      once(isGet, { do: 'answer', status: 403, code: 'InvalidObjectState' });
      const text = await refusal(readObject(store, 'k'), 'OBJECT_STORE_REFUSED');
      expect(text).toMatch(/InvalidObjectState.*restore it from there first/);
      expect(text).not.toMatch(/access key/);
    });

    test('memory stays at a few parts, up and down', async () => {
      const store = await open({ endpoint: swift.endpoint });
      const chunk = content(1_000_000);
      const peak = { bytes: 0 };
      // Garbage is collected before each look: that of earlier tests would otherwise count, with either sign.
      const liveBytes = (): number => {
        collectGarbage();
        return process.memoryUsage().arrayBuffers;
      };
      const before = liveBytes();
      const check = (): void => void (peak.bytes = Math.max(peak.bytes, liveBytes() - before));
      await store.put(
        'k',
        (function* () {
          for (let i = 0; i < 64; i++) {
            yield chunk;
            check();
          }
        })(),
      );
      expect(peak.bytes).toBeGreaterThan(PART_BYTES_MIN / 2);
      // Three parts, and what a connection has copied of one.
      expect(peak.bytes).toBeLessThan(5 * PART_BYTES_MIN);
      peak.bytes = 0;
      let bytes = 0;
      for await (const part of await store.get('k')) {
        if (Math.floor(bytes / chunk.length) !== Math.floor((bytes += part.length) / chunk.length)) check();
      }
      expect(bytes).toBe(64_000_000);
      expect(peak.bytes).toBeLessThan(9 * PART_BYTES_MIN);
    });

    test('passing trouble is ridden out: 503, 500, connections that break, answers that are lost, damage on the way', async () => {
      const cases: [string, (request: SeenRequest) => boolean, Fault, number][] = [
        ['SlowDown', isPut, { do: 'answer', status: 503, code: 'SlowDown' }, 2],
        ['500', isPut, { do: 'answer', status: 500, code: 'InternalError' }, 2],
        ['reset at once', isPut, { do: 'reset' }, 2],
        ['reset in the middle of a part', isPart(1), { do: 'reset', afterBytes: 1_000_000 }, 2],
        ['answer to a part lost', isPart(1), { do: 'lose-answer' }, 1],
        ['answer to the beginning lost', isBegin, { do: 'lose-answer' }, 1],
        ['answer to the end lost', isComplete, { do: 'lose-answer' }, 1],
        ['503 at the end', isComplete, { do: 'answer', status: 503, code: 'ServiceUnavailable' }, 2],
        ['no answer', isPart(1), { do: 'stall' }, 1],
        ['damage on the way up', isPart(2), { do: 'damage-request' }, 1],
      ];
      for (const [what, matches, fault, times] of cases) {
        const store = await open(fault.do === 'stall' ? IMPATIENT : {});
        const done = once(matches, fault, times);
        const { sha256: stored } = await store.put(ownKey(), inChunks(LARGE, 300_000));
        expect(done(), what).toBe(times);
        expect(stored).toBe(sha256(LARGE));
        proxy.fault = () => undefined;
        expect(sha256(await readObject(store, ownKey(), { sha256: stored, bytes: LARGE.length })), what).toBe(
          sha256(LARGE),
        );
        // An upload that was begun twice because nobody heard of the first is the one thing that stays, until it is
        // cleared up.
        expect(await store.removeLeftovers(-60_000), what).toBe(matches === isBegin ? 1 : 0);
      }
    });

    test('downloads go on where they broke off or stalled', async () => {
      const store = await open(IMPATIENT);
      await store.put('k', [LARGE]);
      for (const [fault, times] of [
        [{ do: 'cut-answer', afterBytes: 700_000 }, 2],
        [{ do: 'stall-answer', afterBytes: 400_000 }, 1],
        [{ do: 'cut-answer', afterBytes: 0 }, 1],
      ] as const) {
        const done = once(isGet, fault, times);
        expect(sha256(await readObject(store, 'k')), fault.do).toBe(sha256(LARGE));
        expect(done()).toBe(times);
        proxy.fault = () => undefined;
        once(isGet, fault, 1);
        const range = { from: 100_000, to: 2_000_000 };
        expect(sha256(await readObject(store, 'k', { range })), fault.do).toBe(
          sha256(LARGE.subarray(range.from, range.to)),
        );
      }
      expect(proxy.seen.filter(isGet).map(({ headers }) => headers['range'])).toContain(
        `bytes=700000-${LARGE.length - 1}`,
      );
    });

    test('wrong bytes on the way down do not pass the checksum', async () => {
      const store = await open();
      const { sha256: stored } = await store.put('k', [SMALL]);
      once(isGet, { do: 'damage-answer' });
      expect(await refusal(readObject(store, 'k', { sha256: stored }), 'OBJECT_DAMAGED')).toMatch(
        /s3:\/\/.*\/k at http.*has SHA-256/,
      );
      expect(await readObject(store, 'k', { sha256: stored })).toHaveLength(SMALL.length);
    });

    test('a server that ignores ranges gives no wrong bytes', async () => {
      const store = await open();
      await store.put('k', [LARGE]);
      once(isGet, { do: 'no-range' });
      expect(
        await refusal(readObject(store, 'k', { range: { from: 1000, to: 2000 } }), 'OBJECT_STORE_REFUSED'),
      ).toContain('must support range requests');
      // Also where a download that broke off is to go on.
      let gets = 0;
      proxy.fault = (request) =>
        !isGet(request) ? undefined : gets++ === 0 ? { do: 'cut-answer', afterBytes: 300_000 } : { do: 'no-range' };
      await refusal(readObject(store, 'k'), 'OBJECT_STORE_REFUSED');
    });

    test('an object replaced while it is read is not mixed', async () => {
      const store = await open();
      await store.put('k', [LARGE]);
      once(isGet, { do: 'cut-answer', afterBytes: 300_000 });
      const body = await store.get('k');
      await store.put('k', [content(LARGE.length, 99)]);
      const text = await refusal(
        (async () => {
          for await (const chunk of body) expect(chunk.length).toBeGreaterThan(0);
        })(),
        'OBJECT_DAMAGED',
      );
      expect(text).toContain('replaced while it was read');
    });

    test('lasting trouble says what, where and what to do, and leaves no upload behind', async () => {
      const cases: [string, (request: SeenRequest) => boolean, Fault, Parameters<typeof refusal>[1], RegExp][] = [
        [
          '503',
          isPut,
          { do: 'answer', status: 503, code: 'SlowDown' },
          'OBJECT_STORE_UNREACHABLE',
          /4 attempts: said by the proxy \(SlowDown, HTTP 503\); check the endpoint/,
        ],
        [
          '403',
          isPart(2),
          { do: 'answer', status: 403, code: 'AccessDenied' },
          'OBJECT_STORE_REFUSED',
          /AccessDenied, HTTP 403.*let this access key list/,
        ],
        [
          '403 without a body',
          isPut,
          { do: 'answer', status: 403 },
          'OBJECT_STORE_REFUSED',
          /HTTP 403.*check the access key/,
        ],
        [
          '507',
          isPart(2),
          { do: 'answer', status: 507, code: 'InsufficientStorage' },
          'OBJECT_STORE_FULL',
          /HTTP 507.*free space there/,
        ],
        [
          'quota',
          isComplete,
          { do: 'answer', status: 403, code: 'QuotaExceeded' },
          'OBJECT_STORE_FULL',
          /QuotaExceeded.*keep fewer snapshots/,
        ],
        [
          'MinIO full',
          isPut,
          { do: 'answer', status: 507, code: 'XMinioStorageFull' },
          'OBJECT_STORE_FULL',
          /XMinioStorageFull/,
        ],
        [
          'reset',
          isPart(1),
          { do: 'reset', afterBytes: 100_000 },
          'OBJECT_STORE_UNREACHABLE',
          /ECONNRESET|EPIPE|socket hang up/,
        ],
        ['damage', isPart(1), { do: 'damage-request' }, 'OBJECT_DAMAGED', /data is corrupted on its way/],
      ];
      for (const [what, matches, fault, code, expected] of cases) {
        const store = await open();
        await store.put('old', [SMALL]);
        once(matches, fault, 1000);
        const text = await refusal(store.put(ownKey(), inChunks(LARGE, 300_000)), code);
        expect(text, what).toContain(`s3://${bucket}/p${prefixes}/${ownKey()} at ${proxy.endpoint}`);
        expect(text, what).toMatch(expected);
        proxy.fault = () => undefined;
        expect(await uploads(), what).toEqual([]);
        expect(await keysOf(store), what).toEqual(['old']);
      }
    });

    test('every operation reports trouble of its own', async () => {
      const store = await open({ attempts: 1 });
      await store.put('k', [SMALL]);
      once(all, { do: 'answer', status: 403, code: 'AccessDenied' }, 1000);
      for (const [name, f] of Object.entries({
        reading: () => store.get('k'),
        listing: () => store.list(''),
        deleting: () => store.delete(ownKey()),
        checking: () => store.head('k'),
        'listing the unfinished': () => store.removeLeftovers(0),
      })) {
        expect(await refusal(f(), 'OBJECT_STORE_REFUSED')).toMatch(new RegExp(`^${name} .*s3://`));
      }
    });

    test('no server, wrong bucket, wrong secret, no credentials', async () => {
      const nobody = await open({ endpoint: 'http://127.0.0.1:9', attempts: 2 });
      expect(await refusal(nobody.put('k', [SMALL]), 'OBJECT_STORE_UNREACHABLE')).toMatch(
        /s3:\/\/.* at http:\/\/127.0.0.1:9: .*ECONNREFUSED/,
      );
      const elsewhere = await open({ bucket: 'no-such-bucket' });
      for (const f of [
        () => elsewhere.put('k', [SMALL]),
        () => elsewhere.put('k', [LARGE]),
        () => elsewhere.get('k'),
        () => elsewhere.list(''),
      ]) {
        expect(await refusal(f(), 'OBJECT_STORE_REFUSED')).toContain('create the bucket, or correct its name');
      }
      const liar = await open({ credentials: { ...CREDENTIALS, secretAccessKey: 'wrong' } });
      const text = await refusal(liar.put('k', [SMALL]), 'OBJECT_STORE_REFUSED');
      expect(text).toContain('check the access key and its secret');
      expect(text).not.toContain('wrong');
      const stranger = await open({ credentials: { accessKeyId: 'nobody', secretAccessKey: 'x' } });
      await refusal(stranger.head('k'), 'OBJECT_STORE_REFUSED');
    });

    test('uploads that a dead process left are listed and dropped; those of other prefixes and young ones stay', async () => {
      const store = await open({ prefix: 'mine' });
      const { sdk, client } = await rawClient(swift.endpoint);
      const begin = async (key: string): Promise<void> => {
        const { UploadId = '' } = await client.send(new sdk.CreateMultipartUploadCommand({ Bucket: bucket, Key: key }));
        await client.send(
          new sdk.UploadPartCommand({ Bucket: bucket, Key: key, UploadId, PartNumber: 1, Body: SMALL }),
        );
      };
      const nested = `minefield/${ownKey()}`;
      for (const key of [`mine/${ownKey(1)}`, `mine/${ownKey(2)}`, 'mine/x', nested, ownKey()]) await begin(key);
      expect(await store.removeLeftovers(3_600_000)).toBe(0);
      expect(await store.removeLeftovers(-60_000)).toBe(2); // as if a minute had passed: the server's clock counts in seconds
      expect(await uploads()).toEqual([ownKey(), 'mine/x', nested]);
      const everything = await open({ prefix: '' });
      expect(await everything.removeLeftovers(-60_000)).toBe(1);
      expect(await uploads()).toEqual(['mine/x', nested]);
      client.destroy();
    });

    test('foreign names in the bucket are passed over', async () => {
      const store = await open({ prefix: 'shared' });
      const { sdk, client } = await rawClient(swift.endpoint);
      for (const Key of ['shared/.hidden', 'shared/a b', 'shared/folder/', 'sharedx/k'])
        await client.send(new sdk.PutObjectCommand({ Bucket: bucket, Key, Body: SMALL }));
      await store.put('k', [SMALL]);
      expect(await keysOf(store)).toEqual(['k']);
      const pages: string[][] = [];
      for (let after: string | undefined = ''; after !== undefined;) {
        const page: Awaited<ReturnType<S3Store['list']>> = await store.list('', { limit: 1, after });
        pages.push(page.objects.map(({ key }) => key));
        after = page.next;
      }
      expect(pages.flat()).toEqual(['k']);
      client.destroy();
    });
  },
);

test('without credentials the chain says where they may be', async () => {
  const names = [
    'AWS_ACCESS_KEY_ID',
    'AWS_SECRET_ACCESS_KEY',
    'AWS_PROFILE',
    'HOME',
    'AWS_EC2_METADATA_DISABLED',
  ] as const;
  const saved = names.map((name) => [name, process.env[name]] as const);
  for (const name of names) delete process.env[name];
  process.env['HOME'] = '/nonexistent';
  process.env['AWS_EC2_METADATA_DISABLED'] = 'true';
  try {
    const store = await openS3Store({
      bucket: 'some-bucket',
      prefix: '',
      endpoint: 'http://127.0.0.1:9',
      pathStyle: true,
      checksum: 'crc32',
      partBytes: PART_BYTES_MIN,
    });
    expect(await refusal(store.head('k'), 'OBJECT_STORE_REFUSED')).toMatch(/AWS_ACCESS_KEY_ID.*profile.*role/);
    store.close();
  } finally {
    for (const [name, value] of saved) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
  }
});
