// Removes objects, their versions and unfinished uploads from an S3 bucket that others may use too.
//
// What must hold:
// - Only `#remove` sends a request that destroys something, and only for a name of our own (src/base/store-layout.ts).
// - In a bucket with versions, deleted objects take space until their versions go: removeLeftovers deletes these, or
//   says why it can't.
import type * as Sdk from '@aws-sdk/client-s3';
import { OperationalError } from '../../base/errors.ts';
import { greatest } from '../../base/extremes.ts';
import { OWN_PREFIXES, type OwnName, ownName } from '../../base/store-layout.ts';
import { isGone } from './s3-errors.ts';
import { pagesOf } from './s3-pages.ts';

type OwnKey = OwnName<'object'>;

/** Access to the store's part of the bucket. Keys are relative to `folder`. */
export interface S3Access {
  readonly sdk: typeof Sdk;
  readonly client: Sdk.S3Client;
  readonly bucket: string;
  /** Prefix with a slash at the end; empty: the whole bucket. */
  readonly folder: string;
  readonly isAmazon: boolean;
  /** Returns the place of a key, for messages. */
  readonly name: (key: string) => string;
  /** Runs a request; errors become OperationalErrors about `key`. */
  readonly request: <T>(what: string, key: string, f: () => Promise<T>) => Promise<T>;
}

interface Version {
  readonly key: OwnKey;
  readonly VersionId: string;
}

export class S3Removal {
  readonly #s3: S3Access;
  /** True once a deletion has shown that the bucket keeps versions. */
  #hasMarkers = false;

  constructor(s3: S3Access) {
    this.#s3 = s3;
  }

  /** Removes an object, or only the named version or upload of it. Resolves also if that is gone already. */
  async #remove(key: OwnKey, which: { VersionId?: string } | { UploadId: string }): Promise<void> {
    const { sdk, client, bucket, folder } = this.#s3;
    const target = { Bucket: bucket, Key: folder + key };
    try {
      if ('UploadId' in which) await client.send(new sdk.AbortMultipartUploadCommand({ ...target, ...which }));
      else if ((await client.send(new sdk.DeleteObjectCommand({ ...target, ...which }))).DeleteMarker === true)
        this.#hasMarkers = true;
    } catch (thrown) {
      if (!isGone(thrown)) throw thrown;
    }
  }

  /** Returns the key of a listed entry; undefined if it is not ours. */
  #ownKey(listed = ''): OwnKey | undefined {
    const { folder } = this.#s3;
    return listed.startsWith(folder) ? ownName('object', listed.slice(folder.length)) : undefined;
  }

  delete(key: OwnKey): Promise<void> {
    return this.#s3.request('deleting', key, () => this.#remove(key, {}));
  }

  abort(key: OwnKey, UploadId: string): Promise<void> {
    return this.#s3.request('aborting the unfinished upload of', key, () => this.#remove(key, { UploadId }));
  }

  /** Removes the uploads that began, and the versions of the objects that were deleted, before this time. */
  async removeLeftovers(beforeMs: number): Promise<number> {
    let removed = await this.#removeUploads(beforeMs);
    if (await this.#keepsVersions())
      for (const prefix of OWN_PREFIXES) removed += await this.#removeVersions(prefix, beforeMs);
    return removed;
  }

  /** Returns true if the bucket keeps versions, or once did. Without the right to ask, earlier deletions decide. */
  async #keepsVersions(): Promise<boolean> {
    const { sdk, client, bucket } = this.#s3;
    if (this.#hasMarkers) return true;
    try {
      const { Status } = await client.send(new sdk.GetBucketVersioningCommand({ Bucket: bucket }));
      return Status !== undefined;
    } catch {
      return false;
    }
  }

  /** The marker that hides an object goes last, so that an interrupted run can be continued. */
  async #removeVersions(prefix: string, beforeMs: number): Promise<number> {
    const { sdk, client, bucket, folder, name } = this.#s3;
    let removed = 0;
    let hidden: Version | undefined;
    const remove = async ({ key, VersionId }: Version): Promise<void> => {
      await this.#ofVersions(() => this.#remove(key, { VersionId }));
      removed++;
    };
    const own = (listed: readonly Sdk.DeleteMarkerEntry[]): Version[] =>
      listed.flatMap(({ Key, VersionId = '' }) => {
        const key = this.#ownKey(Key);
        return key?.startsWith(prefix) === true ? [{ key, VersionId }] : [];
      });
    const pages = pagesOf(
      `listing the versions under ${name('')}`,
      (marker) =>
        this.#ofVersions(() =>
          client.send(new sdk.ListObjectVersionsCommand({ Bucket: bucket, Prefix: folder + prefix, ...marker })),
        ),
      (page) => ({ KeyMarker: page.NextKeyMarker, VersionIdMarker: page.NextVersionIdMarker }),
    );
    for await (const { Versions = [], DeleteMarkers = [] } of pages) {
      const old = DeleteMarkers.filter(
        ({ IsLatest, LastModified }) => IsLatest === true && (LastModified?.getTime() ?? Infinity) <= beforeMs,
      );
      const markers = new Map(own(old).map((marker) => [marker.key, marker]));
      const all = own([...Versions, ...DeleteMarkers]);
      for (const one of all.sort((a, b) => (a.key < b.key ? -1 : Number(a.key > b.key)))) {
        if (hidden !== undefined && hidden.key !== one.key) await remove(hidden);
        // The next page may have more versions of the object.
        hidden = markers.get(one.key) ?? (hidden?.key === one.key ? hidden : undefined);
        if (hidden !== undefined && one.VersionId !== hidden.VersionId) await remove(one);
      }
    }
    if (hidden !== undefined) await remove(hidden);
    return removed;
  }

  /** Runs a request about versions; if it is refused, the error says how to free the space. */
  async #ofVersions<T>(f: () => Promise<T>): Promise<T> {
    try {
      return await this.#s3.request('removing the versions of deleted objects under', '', f);
    } catch (thrown) {
      if (!(thrown instanceof OperationalError) || thrown.code !== 'OBJECT_STORE_REFUSED') throw thrown;
      const advice =
        'the bucket keeps versions, so deleted objects still take space: let this access key list and delete ' +
        'versions (s3:ListBucketVersions, s3:DeleteObjectVersion), or add a lifecycle rule that expires ' +
        'noncurrent versions';
      throw new OperationalError(thrown.code, `${thrown.message.replace(/; [^;]*$/, '')}; ${advice}`, {
        cause: thrown,
      });
    }
  }

  async #removeUploads(beforeMs: number): Promise<number> {
    const { folder, isAmazon } = this.#s3;
    const { listed, removed } = await this.#removeUploadsUnder(folder, beforeMs);
    if (listed > 0 || folder === '' || isAmazon) return removed;
    try {
      // MinIO lists uploads only for an exact key, or all of them without a prefix.
      return (await this.#removeUploadsUnder('', beforeMs)).removed;
    } catch (thrown) {
      // Access rights may end at the prefix. Servers other than MinIO have already said that there is nothing.
      if (thrown instanceof OperationalError && thrown.code === 'OBJECT_STORE_REFUSED') return 0;
      throw thrown;
    }
  }

  /** Removes this store's old uploads among those listed for a prefix. */
  async #removeUploadsUnder(
    prefix: string,
    beforeMs: number,
  ): Promise<{ readonly listed: number; readonly removed: number }> {
    const { sdk, client, bucket, name, request } = this.#s3;
    let listed = 0;
    let removed = 0;
    const pages = pagesOf(
      `listing the unfinished uploads under ${name('')}`,
      (marker) =>
        request('listing the unfinished uploads under', '', () =>
          client.send(
            new sdk.ListMultipartUploadsCommand({
              Bucket: bucket,
              ...(prefix === '' ? {} : { Prefix: prefix }),
              ...marker,
            }),
          ),
        ),
      (page) => ({ KeyMarker: page.NextKeyMarker, UploadIdMarker: page.NextUploadIdMarker }),
    );
    for await (const { Uploads = [] } of pages) {
      listed += Uploads.length;
      for (const { Key, UploadId = '', Initiated } of Uploads) {
        const key = this.#ownKey(Key);
        if (key === undefined || (Initiated?.getTime() ?? (await this.#lastPartMs(key, UploadId))) > beforeMs) continue;
        await this.abort(key, UploadId);
        removed++;
      }
    }
    return { listed, removed };
  }

  /**
   * Returns when an upload's last part came, for servers that don't report its start (SeaweedFS). Infinity without
   * parts: it takes no space.
   */
  async #lastPartMs(key: string, UploadId: string): Promise<number> {
    const { sdk, client, bucket, folder, name, request } = this.#s3;
    const pages = pagesOf(
      `checking the unfinished upload of ${name(key)}`,
      (marker) =>
        request('checking the unfinished upload of', key, () =>
          client.send(new sdk.ListPartsCommand({ Bucket: bucket, Key: folder + key, UploadId, ...marker })),
        ),
      (page) => ({ PartNumberMarker: page.NextPartNumberMarker }),
    );
    const timesMs: number[] = [];
    for await (const { Parts = [] } of pages)
      for (const { LastModified } of Parts) timesMs.push(LastModified?.getTime() ?? Infinity);
    return timesMs.length === 0 ? Infinity : greatest(timesMs);
  }
}
