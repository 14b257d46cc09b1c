// Listings of an S3 server whose pages are empty, short, or lead nowhere. The server's pages are scripted, since the
// tests' real one always fills them.
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { listAll } from '../../../src/base/interfaces/object-store.ts';
import { listClusters } from '../../../src/snapshots/archive/catalog.ts';
import { hasBackup } from '../../../src/snapshots/archive/cluster-records.ts';
import { LISTING_PAGES_MAX, pagesOf } from '../../../src/snapshots/stores/s3-pages.ts';
import { openS3Store, PART_BYTES_MIN, type S3Store } from '../../../src/snapshots/stores/s3-store.ts';
import { refusal } from './content.ts';
import { ownKey } from './foreign-names.ts';

const LONG_AGO = '2001-01-01T00:00:00.000Z';
const HOUR_MS = 3_600_000;

const xml = (fields: Readonly<Record<string, string | number | boolean>>): string =>
  Object.entries(fields)
    .map(([name, value]) => `<${name}>${value}</${name}>`)
    .join('');
const contents = (keys: readonly string[]): string => keys.map((Key) => xml({ Contents: xml({ Key }) })).join('');

/** Opens a store whose server answers each GET with `page`. `deleted` has the path and query of each DELETE. */
async function storeWith(page: (query: URLSearchParams) => string): Promise<{ store: S3Store; deleted: string[] }> {
  const deleted: string[] = [];
  const server = createServer(({ method, url = '' }, response) => {
    if (method === 'DELETE') {
      deleted.push(url);
      response.writeHead(204).end();
    } else response.end(xml({ Result: page(new URL(url, 'http://127.0.0.1').searchParams) }));
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const store = await openS3Store({
    bucket: 'bucket',
    prefix: '',
    endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    pathStyle: true,
    checksum: 'none',
    partBytes: PART_BYTES_MIN,
    credentials: { accessKeyId: 'key', secretAccessKey: 'secret' },
  });
  onTestFinished(() => {
    store.close();
    server.close();
  });
  return { store, deleted };
}

/**
 * Returns a store whose server looks at one slot for each page, as AWS looks at a limited number of entries. A slot is
 * a key, and a key in brackets is that of a deleted object, which gives an empty page.
 */
async function storeOfSlots(slots: readonly string[]): Promise<S3Store> {
  const { store } = await storeWith((query) => {
    const token = query.get('continuation-token');
    const left = slots.filter((slot) => {
      const key = slot.replace(/[[\]]/g, '');
      return key.startsWith(query.get('prefix') ?? '') && key > (token ?? query.get('start-after') ?? '');
    });
    const found = contents(left.slice(0, 1).filter((slot) => !slot.startsWith('[')));
    if (left.length <= 1) return found + xml({ IsTruncated: false });
    return found + xml({ IsTruncated: true, NextContinuationToken: left[0]!.replace(/[[\]]/g, '') });
  });
  return store;
}

async function allKeys(store: S3Store): Promise<string[]> {
  const keys: string[] = [];
  for await (const { key } of listAll(store, '')) keys.push(key);
  return keys;
}

describe('a listing of objects', () => {
  test('goes on behind empty pages at its start, in its middle and at its end', async () => {
    const store = await storeOfSlots(['[a]', '[b]', 'c', '[d]', '[e]', 'f', '[g]', '[h]']);
    expect(await allKeys(store)).toEqual(['c', 'f']);
  });

  test('names no start before its prefix, from which SeaweedFS would list foreign keys', async () => {
    const { store } = await storeWith(
      (query) => contents(query.has('start-after') ? ['README.txt'] : ['cluster-a/x']) + xml({ IsTruncated: false }),
    );
    expect((await store.list('cluster-', { after: '' })).objects.map(({ key }) => key)).toEqual(['cluster-a/x']);
  });

  test('follows a token although the server does not say IsTruncated', async () => {
    const { store } = await storeWith((query) =>
      query.has('continuation-token') ? contents(['a']) : xml({ NextContinuationToken: 'more' }),
    );
    expect(await allKeys(store)).toEqual(['a']);
  });

  test.each<[string, (query: URLSearchParams) => string, RegExp]>([
    ['repeats a token', () => xml({ IsTruncated: true, NextContinuationToken: 'a' }), /repeats/],
    [
      'alternates between two tokens',
      (query) => xml({ IsTruncated: true, NextContinuationToken: query.get('continuation-token') === 'a' ? 'b' : 'a' }),
      /repeats/,
    ],
    ['sends an empty page without a token', () => xml({ IsTruncated: true }), /does not say where it goes on/],
    ['ignores start-after', () => contents(['a']) + xml({ IsTruncated: true }), /must support start-after/],
  ])('fails if the server %s', async (_, page, reason) => {
    const { store } = await storeWith(page);
    expect(await refusal(allKeys(store), 'OBJECT_STORE_UNREACHABLE')).toMatch(reason);
  });

  test('fails if new tokens never end', async () => {
    let asked = 0;
    const pages = pagesOf(
      'listing',
      () => Promise.resolve({ IsTruncated: true }),
      () => ({ ContinuationToken: String(++asked) }),
    );
    const readAll = async (): Promise<void> => {
      for await (const page of pages) void page;
    };
    expect(await refusal(readAll(), 'OBJECT_STORE_UNREACHABLE')).toMatch(/has not ended/);
    expect(asked).toBe(LISTING_PAGES_MAX);
  });
});

describe('the search for backups', () => {
  test('finds clusters behind empty pages, and behind the marker that a console makes for a folder', async () => {
    const store = await storeOfSlots(['[cluster-a/log/1]', 'cluster-b/', 'cluster-b/log/1', 'cluster-c/log/1']);
    expect(await listClusters(store)).toEqual(['b', 'c']);
  });

  test('ends although a foreign name sorts behind all keys of a cluster', async () => {
    const store = await storeOfSlots(['cluster-a/log/1', 'cluster-a/~lock', 'cluster-b/log/1']);
    expect(await listClusters(store)).toEqual(['a', 'b']);
  });

  test('does not take a further page for a backup, since it may be empty', async () => {
    const store = await storeOfSlots([
      ...['cluster-a/cluster.json', '[cluster-a/log/1]'],
      ...['cluster-b/cluster.json', '[cluster-b/log/1]', 'cluster-b/log/2'],
    ]);
    expect([await hasBackup(store, 'a'), await hasBackup(store, 'b')]).toEqual([false, true]);
  });
});

describe('the removal of leftovers', () => {
  /** Answers as a bucket with versions and without unfinished uploads. */
  const versions =
    (page: (query: URLSearchParams) => string) =>
    (query: URLSearchParams): string =>
      query.has('versions') ? page(query) : query.has('versioning') ? xml({ Status: 'Enabled' }) : '';
  const marker = xml({
    DeleteMarker: xml({ Key: ownKey(), VersionId: 'mark', IsLatest: true, LastModified: LONG_AGO }),
  });

  test('deletes the marker of a deleted object last, also with an empty page before its version', async () => {
    const pages: Readonly<Record<string, string>> = {
      '': marker + xml({ IsTruncated: true, NextKeyMarker: 'a', NextVersionIdMarker: 'mark' }),
      mark: xml({ IsTruncated: true, NextKeyMarker: 'a', NextVersionIdMarker: 'gap' }),
      gap: xml({ Version: xml({ Key: ownKey(), VersionId: 'old' }), IsTruncated: false }),
    };
    const { store, deleted } = await storeWith(versions((query) => pages[query.get('version-id-marker') ?? '']!));
    expect(await store.removeLeftovers(HOUR_MS)).toBe(2);
    expect(deleted.map((url) => /versionId=(\w+)/.exec(url)?.[1])).toEqual(['old', 'mark']);
  });

  test('keeps that marker if the listing breaks off, since an unlisted version would come back', async () => {
    const { store, deleted } = await storeWith(versions(() => marker + xml({ IsTruncated: true })));
    expect(await refusal(store.removeLeftovers(HOUR_MS), 'OBJECT_STORE_UNREACHABLE')).toMatch(/where it goes on/);
    expect(deleted).toEqual([]);
  });

  test.each(['versions', 'uploads'])('fails if the server repeats a marker of %s', async (listed) => {
    const { store } = await storeWith((query) =>
      query.has(listed) ? xml({ IsTruncated: true, NextKeyMarker: 'a' }) : xml({ Status: 'Enabled' }),
    );
    expect(await refusal(store.removeLeftovers(HOUR_MS), 'OBJECT_STORE_UNREACHABLE')).toMatch(/repeats/);
  });

  test('keeps an upload whose newest part is on a later page', async () => {
    const part = (LastModified: string): string => xml({ Part: xml({ LastModified }) });
    const { store, deleted } = await storeWith((query) => {
      if (query.has('uploads')) return xml({ Upload: xml({ Key: ownKey(), UploadId: 'id' }) });
      if (query.has('part-number-marker')) return part(new Date().toISOString());
      return query.has('uploadId') ? part(LONG_AGO) + xml({ IsTruncated: true, NextPartNumberMarker: 1000 }) : '';
    });
    expect(await store.removeLeftovers(HOUR_MS)).toBe(0);
    expect(deleted).toEqual([]);
  });
});
