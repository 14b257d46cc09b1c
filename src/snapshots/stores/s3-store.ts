// Object store in an S3 bucket, through @aws-sdk/client-s3. Other programs may share the bucket and the prefix.
//
// Writing: one part is a PutObject; more are a multipart upload, a few parts at a time. A part is a whole buffer, never
// a stream. So it can be sent again, its SHA-256 is in the signature, its checksum is an ordinary header, and no chunk
// framing (aws-chunked) is needed, which several servers refuse or store as content.
// Reading: one GET. If the connection breaks, another continues behind the last byte, with the same ETag.
//
// What must hold:
// - A failed put leaves no object, and asks the server to drop its parts. removeLeftovers removes any that remain.
// - A put needs at most PARTS_UNDER_WAY_MAX + 1 part buffers.
// - The SDK is loaded with the first store: nodes without one don't pay for it.
import { randomBytes } from 'node:crypto';
import * as http from 'node:http';
import * as https from 'node:https';
import type { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import type * as Sdk from '@aws-sdk/client-s3';
import { assert, must } from '../../base/assert.ts';
import { errorText, OperationalError } from '../../base/errors.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { MiB } from '../../base/limits.ts';
import { objectKeyError } from '../../base/interfaces/object-store.ts';
import type {
  ByteSource,
  GetOptions,
  ListOptions,
  ListPage,
  ObjectBody,
  ObjectInfo,
  ObjectStore,
  PutOptions,
  PutResult,
} from '../../base/interfaces/object-store.ts';
import { keyToDelete, ownName } from '../../base/store-layout.ts';
import { ContentCheck, SOURCE_ADVICE, assertGet, assertKey, checked } from './object-check.ts';
import { type S3Checksum, S3Checksums } from './s3-checksums.ts';
import { isGone, s3Error, statusOf } from './s3-errors.ts';
import { brokenListing, pagesOf } from './s3-pages.ts';
import { S3Removal } from './s3-removal.ts';

export const PART_BYTES_DEFAULT = 8 * MiB;
/** Smallest part in S3, except for the last one. */
export const PART_BYTES_MIN = 5 * MiB;
export const PART_BYTES_MAX = 1024 * MiB;
/** Most parts of an upload in S3. */
const PARTS_MAX = 10_000;
const PARTS_UNDER_WAY_MAX = 2;
const PAGE_OBJECTS_MAX = 1000;
const ATTEMPTS_DEFAULT = 6;
const STALL_MS_DEFAULT = 30_000;
const CONNECT_MS = 5000;
/** Longest wait for a proxy's tunnel. The SDK gives up after CONNECT_MS, but cannot close a connection it never got. */
const TUNNEL_MS = CONNECT_MS - 1000;
const RESUME_DELAY_MS = 200;
const PUT_ID_METADATA = 'holdfast-put';

const ALGORITHMS = {
  crc32: { ChecksumAlgorithm: 'CRC32' },
  sha256: { ChecksumAlgorithm: 'SHA256' },
  none: {},
} as const;

/** Settings that the server gets with each new object. Reads need none of them. */
export type S3ObjectSettings = Pick<
  Sdk.PutObjectCommandInput,
  'ServerSideEncryption' | 'SSEKMSKeyId' | 'BucketKeyEnabled' | 'ACL'
>;

export interface S3StoreOptions {
  readonly bucket: string;
  /** Folder in the bucket, without slashes at its ends; empty: the whole bucket. */
  readonly prefix: string;
  /** Server URL, such as "http://127.0.0.1:9000"; undefined: Amazon's for the region. */
  readonly endpoint?: string | undefined;
  /** Region; undefined: the SDK finds it (AWS_REGION, the profile). Default with an endpoint: "us-east-1". */
  readonly region?: string | undefined;
  /** True if the bucket is in the URL's path, not in the host name. */
  readonly pathStyle: boolean;
  /** Checksum of every part, besides the signed SHA-256 of a plain HTTP request. */
  readonly checksum: S3Checksum;
  readonly partBytes: number;
  readonly objectSettings?: S3ObjectSettings | undefined;
  /** Log for what the store does differently than configured, because of its server. */
  readonly logger?: Logger | undefined;
  /** Profile in AWS's files that has the credentials, in place of the environment's. */
  readonly profile?: string;
  /** Credentials for tests, in place of those that the SDK finds. */
  readonly credentials?: { readonly accessKeyId: string; readonly secretAccessKey: string };
  /** Attempts per request, with growing pauses between them. */
  readonly attempts?: number;
  /** Time without progress after which a request or download is tried again. */
  readonly stallMs?: number;
}

interface Upload {
  readonly key: string;
  readonly uploadId: string;
  readonly putId: string;
  /** Checksum of the last request that the server has accepted for this upload. */
  checksum: S3Checksum;
}

export async function openS3Store(options: S3StoreOptions): Promise<S3Store> {
  // This warning about future Node.js versions is for us, not for operators: package.json fixes the SDK's version.
  process.env['AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED'] ??= 'true';
  return new S3Store(options, await import('@aws-sdk/client-s3'));
}

/** Returns the URL in one of the variables. Node.js would ignore one with another scheme or none, and connect directly. */
function proxyIn(variable: 'http_proxy' | 'https_proxy'): string | undefined {
  const name = [variable, variable.toUpperCase()].find((one) => (process.env[one] ?? '').trim() !== '');
  if (name === undefined) return undefined;
  const value = process.env[name]!.trim();
  const [prefix = '', scheme = 'http'] = /^([a-z][a-z\d+.-]*):\/\//i.exec(value) ?? [];
  if (/^https?$/i.test(scheme)) return `${scheme.toLowerCase()}://${value.slice(prefix.length)}`;
  throw new OperationalError(
    'CONFIG',
    `${name}: the object store cannot use a ${scheme} proxy; write http://host:port, or unset the variable`,
  );
}

interface Agents {
  readonly httpAgent: http.Agent;
  readonly httpsAgent: https.Agent;
}

/** Returns the connection pools, which go through the proxies that the environment names. */
function makeAgents(stallMs: number): Agents {
  const proxyEnv = { ...process.env, http_proxy: proxyIn('http_proxy'), https_proxy: proxyIn('https_proxy') };
  const options = { keepAlive: true, maxSockets: 16, proxyEnv };
  // This timeout ends no request that has its connection. It does close idle connections, so only tunnels get it.
  const tunnel = proxyEnv.https_proxy === undefined ? {} : { timeout: Math.min(TUNNEL_MS, stallMs) };
  try {
    return { httpAgent: new http.Agent(options), httpsAgent: new https.Agent({ ...options, ...tunnel }) };
  } catch (thrown) {
    throw new OperationalError('CONFIG', `HTTPS_PROXY or HTTP_PROXY: ${errorText(thrown)}; write http://host:port`, {
      cause: thrown,
    });
  }
}

export class S3Store implements ObjectStore {
  readonly location: string;
  readonly #sdk: typeof Sdk;
  readonly #agents: Agents;
  /** Client that adds no checksum by itself. */
  readonly #client: Sdk.S3Client;
  readonly #checkingClient: Sdk.S3Client;
  readonly #options: S3StoreOptions;
  readonly #folder: string;
  readonly #where: string;
  readonly #attempts: number;
  readonly #stallMs: number;
  readonly #checksums: S3Checksums;
  readonly #removal: S3Removal;
  #hasWarnedOfEncryption = false;

  constructor(options: S3StoreOptions, sdk: typeof Sdk) {
    assert(
      options.partBytes >= PART_BYTES_MIN && options.partBytes <= PART_BYTES_MAX,
      () => `parts of ${options.partBytes} bytes`,
    );
    const { endpoint, region, checksum } = options;
    this.#options = options;
    this.#sdk = sdk;
    this.#folder = options.prefix === '' ? '' : `${options.prefix}/`;
    this.#where = endpoint ?? (region === undefined ? "Amazon's endpoint" : `Amazon's endpoint of ${region}`);
    this.location = `s3://${options.bucket}/${options.prefix} at ${this.#where}`;
    this.#attempts = options.attempts ?? ATTEMPTS_DEFAULT;
    this.#stallMs = options.stallMs ?? STALL_MS_DEFAULT;
    this.#agents = makeAgents(this.#stallMs);
    this.#client = this.#connect('WHEN_REQUIRED');
    this.#checkingClient = this.#connect('WHEN_SUPPORTED');
    this.#checksums = new S3Checksums(checksum, this.location, options.logger);
    this.#removal = new S3Removal({
      sdk,
      client: this.#client,
      bucket: options.bucket,
      folder: this.#folder,
      isAmazon: endpoint === undefined,
      name: (key) => this.#name(key),
      request: (what, key, f) => this.#request(what, key, f),
    });
  }

  #clientFor(checksum: S3Checksum): Sdk.S3Client {
    return checksum === 'none' ? this.#client : this.#checkingClient;
  }

  #connect(whenChecked: 'WHEN_SUPPORTED' | 'WHEN_REQUIRED'): Sdk.S3Client {
    const { endpoint, region, credentials, profile, pathStyle } = this.#options;
    return new this.#sdk.S3Client({
      forcePathStyle: pathStyle,
      maxAttempts: this.#attempts,
      // This header costs six seconds per part with servers that don't support it, and saves nothing.
      expectContinueHeader: false,
      retryMode: 'standard',
      requestChecksumCalculation: whenChecked,
      responseChecksumValidation: whenChecked,
      requestHandler: { connectionTimeout: CONNECT_MS, socketTimeout: this.#stallMs, ...this.#agents },
      ...(endpoint === undefined ? {} : { endpoint }),
      ...(region === undefined
        ? endpoint === undefined
          ? {}
          : { region: process.env['AWS_REGION'] ?? 'us-east-1' }
        : { region }),
      ...(profile === undefined ? {} : { profile }),
      ...(credentials === undefined ? {} : { credentials }),
    });
  }

  #name(key: string): string {
    return `s3://${this.#options.bucket}/${this.#folder}${key} at ${this.#where}`;
  }

  #target(key: string): { Bucket: string; Key: string } {
    return { Bucket: this.#options.bucket, Key: this.#folder + key };
  }

  /**
   * Runs a request; errors become OperationalErrors about `key`. Bytes damaged on the way to the server are sent again.
   */
  async #request<T>(what: string, key: string, f: () => Promise<T>): Promise<T> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await f();
      } catch (thrown) {
        const error = s3Error(thrown, `${what} ${this.#name(key)}`);
        if (!(error instanceof OperationalError) || error.code !== 'OBJECT_DAMAGED' || attempt >= this.#attempts)
          throw error;
        await delay(RESUME_DELAY_MS * attempt);
      }
    }
  }

  async put(key: string, source: ByteSource, options: PutOptions = {}): Promise<PutResult> {
    assertKey(key);
    const check = new ContentCheck(options, options.wantsHash);
    const what = `the data for ${this.#name(key)}`;
    // Content of unknown length has room for PARTS_MAX usual parts.
    const partBytes = Math.max(this.#options.partBytes, Math.ceil((options.bytes ?? 0) / PARTS_MAX / MiB) * MiB);
    const parts = new Parts(source, check, partBytes);
    const first = (await parts.next()) ?? new Uint8Array(0);
    if (parts.ended) {
      const sha256 = check.finish(what, SOURCE_ADVICE);
      return { bytes: check.bytes, sha256, etag: await this.#putWhole(key, first) };
    }
    const upload = await this.#begin(key);
    try {
      const sent = await this.#sendParts(upload, first, parts);
      const sha256 = check.finish(what, SOURCE_ADVICE);
      return { bytes: check.bytes, sha256, etag: await this.#complete(upload, sent, check.bytes) };
    } catch (thrown) {
      const own = ownName('object', key);
      if (own !== undefined) await this.#removal.abort(own, upload.uploadId).catch(() => {}); // throw the first error
      throw thrown;
    } finally {
      await parts.stop();
    }
  }

  /** Returns what both ways of writing say about the new object. */
  #newObject(key: string, checksum: S3Checksum): Sdk.CreateMultipartUploadCommandInput {
    return { ...this.#target(key), ...this.#options.objectSettings, ...ALGORITHMS[checksum] };
  }

  /** Returns the ETag. */
  async #putWhole(key: string, body: Uint8Array): Promise<string> {
    const answer = await this.#request('writing', key, () =>
      this.#checksums.write((checksum) =>
        this.#clientFor(checksum).send(
          new this.#sdk.PutObjectCommand({ ...this.#newObject(key, checksum), Body: body }),
        ),
      ),
    );
    this.#checkEncryption(answer.ServerSideEncryption);
    return answer.ETag ?? '';
  }

  /** Warns once of a server that ignores the request to encrypt. */
  #checkEncryption(confirmed: string | undefined): void {
    const sse = this.#options.objectSettings?.ServerSideEncryption;
    if (sse === undefined || sse === confirmed || this.#hasWarnedOfEncryption) return;
    this.#hasWarnedOfEncryption = true;
    this.#options.logger?.warn(
      { store: this.location, sse, confirmed: confirmed ?? 'none' },
      'the object store does not confirm the server-side encryption',
    );
  }

  #begin(key: string): Promise<Upload> {
    const putId = randomBytes(16).toString('hex');
    return this.#request('beginning the upload of', key, () =>
      this.#checksums.write(async (checksum) => {
        const { UploadId } = await this.#clientFor(checksum).send(
          new this.#sdk.CreateMultipartUploadCommand({
            ...this.#newObject(key, checksum),
            Metadata: { [PUT_ID_METADATA]: putId },
          }),
        );
        return { key, uploadId: must(UploadId, 'an upload must have an id'), putId, checksum };
      }),
    );
  }

  /**
   * Sends a few parts at a time. After a failure it begins none, and waits for those in progress: an abort must come
   * last.
   */
  async #sendParts(upload: Upload, first: Uint8Array, parts: Parts): Promise<Sdk.CompletedPart[]> {
    const done: Sdk.CompletedPart[] = [];
    const underWay = new Set<Promise<void>>();
    let failure: { thrown: unknown } | undefined;
    let next: Uint8Array | undefined = first;
    try {
      for (let number = 1; next !== undefined && failure === undefined; number++) {
        if (number > PARTS_MAX) throw this.#tooLarge(upload.key);
        const body: Uint8Array = next;
        const job: Promise<void> = this.#sendPart(upload, number, body)
          .then(
            (part) => {
              done.push(part);
              parts.giveBack(body);
            },
            (thrown: unknown) => {
              failure ??= { thrown };
            },
          )
          .finally(() => underWay.delete(job));
        underWay.add(job);
        if (underWay.size >= PARTS_UNDER_WAY_MAX) await Promise.race(underWay);
        next = await parts.next();
      }
    } finally {
      await Promise.all(underWay);
    }
    if (failure !== undefined) throw failure.thrown;
    return done.sort((a, b) => (a.PartNumber ?? 0) - (b.PartNumber ?? 0));
  }

  #tooLarge(key: string): OperationalError {
    const text = `writing ${this.#name(key)}: it has more than ${PARTS_MAX} parts of ${this.#options.partBytes} bytes; set a larger part-size in the object store's URL`;
    return new OperationalError('OBJECT_STORE_FULL', text);
  }

  async #sendPart(upload: Upload, number: number, body: Uint8Array): Promise<Sdk.CompletedPart> {
    const part = { ...this.#target(upload.key), UploadId: upload.uploadId, PartNumber: number, Body: body };
    const send = async (checksum: S3Checksum): Promise<Sdk.UploadPartCommandOutput> => {
      const command = new this.#sdk.UploadPartCommand({ ...part, ...ALGORITHMS[checksum] });
      const accepted = await this.#clientFor(checksum).send(command);
      upload.checksum = checksum;
      return accepted;
    };
    const answer = await this.#request(`writing part ${number} of`, upload.key, () =>
      this.#checksums.write(send, upload.checksum),
    );
    const { ETag, ChecksumCRC32, ChecksumSHA256 } = answer;
    return { PartNumber: number, ETag, ChecksumCRC32, ChecksumSHA256 };
  }

  async #complete(
    { key, uploadId, putId, checksum }: Upload,
    parts: Sdk.CompletedPart[],
    bytes: number,
  ): Promise<string> {
    const command = new this.#sdk.CompleteMultipartUploadCommand({
      ...this.#target(key),
      UploadId: uploadId,
      MultipartUpload: { Parts: parts },
    });
    try {
      const { ETag } = await this.#client.send(command);
      return ETag ?? '';
    } catch (thrown) {
      // If a first attempt succeeded but its answer was lost, the upload is gone, and the object has our put id.
      const found = isGone(thrown)
        ? await this.#client.send(new this.#sdk.HeadObjectCommand(this.#target(key))).catch(() => undefined)
        : undefined;
      if (found?.Metadata?.[PUT_ID_METADATA] === putId && found.ContentLength === bytes) return found.ETag ?? '';
      const what = `completing the upload of ${this.#name(key)}`;
      if (statusOf(thrown) !== 412 || checksum === 'none') throw s3Error(thrown, what);
      // The parts' checksums are the only precondition of this request, and Google refuses them this way. The source
      // can't be read again here, but the caller's next attempt succeeds.
      this.#checksums.giveUp(thrown);
      throw new OperationalError(
        'OBJECT_STORE_REFUSED',
        `${what}: the server rejects its checksums (HTTP 412); the next upload is sent without them. Set ` +
          "checksum=none in the object store's URL to avoid this",
        { cause: thrown },
      );
    }
  }

  async get(key: string, options: GetOptions = {}): Promise<ObjectBody> {
    assertGet(key, options);
    const { range } = options;
    const first = await this.#open(
      key,
      range === undefined ? undefined : `bytes=${range.from}-${range.to - 1}`,
      undefined,
    );
    if (first === undefined) {
      // S3 answers 416 to a range beyond the end, which is empty here.
      const info = await this.head(key);
      if (info === undefined)
        throw s3Error(Object.assign(new Error('no such object'), { name: 'NoSuchKey' }), `reading ${this.#name(key)}`);
      return { info, [Symbol.asyncIterator]: () => checked(nothing(), options, this.#name(key)) };
    }
    const whole = Number(/\/(\d+)$/.exec(first.ContentRange ?? '')?.[1] ?? first.ContentLength ?? 0);
    const info = infoOf(key, whole, first.ETag, first.LastModified);
    const from = range?.from ?? 0;
    const chunks = this.#download(key, first, from, Math.min(range?.to ?? whole, whole));
    const bytes = range === undefined ? { bytes: whole, ...options } : {};
    return { info, [Symbol.asyncIterator]: () => checked(chunks, bytes, this.#name(key)) };
  }

  /** Returns undefined if the range is beyond the end. */
  async #open(
    key: string,
    range: string | undefined,
    etag: string | undefined,
  ): Promise<Sdk.GetObjectCommandOutput | undefined> {
    const command = (): Sdk.GetObjectCommand =>
      new this.#sdk.GetObjectCommand({
        ...this.#target(key),
        ...(range === undefined ? {} : { Range: range }),
        ...(etag === undefined ? {} : { IfMatch: etag }),
      });
    try {
      const answer = await this.#checksums.read((checksum) => this.#clientFor(checksum).send(command()));
      const from = /^bytes=(\d+)-/.exec(range ?? '')?.[1];
      if (from === undefined || answer.ContentRange?.startsWith(`bytes ${from}-`) === true) return answer;
      (answer.Body as Readable | undefined)?.destroy();
      throw new OperationalError(
        'OBJECT_STORE_REFUSED',
        `reading ${this.#name(key)}: the range from byte ${from} was requested, but the server sent ` +
          `${answer.ContentRange ?? 'the object from its beginning'}; it must support range requests`,
      );
    } catch (thrown) {
      if (range !== undefined && statusOf(thrown) === 416) return undefined;
      throw s3Error(thrown, `reading ${this.#name(key)}`);
    }
  }

  /** Yields bytes [from, to). Replaces connections that break or stall; only attempts without progress count. */
  async *#download(
    key: string,
    first: Sdk.GetObjectCommandOutput,
    from: number,
    to: number,
  ): AsyncGenerator<Uint8Array> {
    let at = from;
    let answer: Sdk.GetObjectCommandOutput | undefined = first;
    for (let attempt = 1; ; attempt++) {
      const body = answer?.Body as Readable | undefined;
      try {
        for await (const chunk of unstalled(must(body, 'a response must have a body'), this.#stallMs)) {
          at += chunk.length;
          attempt = 1;
          yield chunk;
        }
        if (at >= to) return; // longer than announced: ContentCheck finds that
        throw new Error(`the connection ended at byte ${at} of ${to}`);
      } catch (thrown) {
        const error = s3Error(thrown, `reading ${this.#name(key)}`);
        const isWorthIt = error instanceof OperationalError && error.code === 'OBJECT_STORE_UNREACHABLE';
        if (!isWorthIt || attempt >= this.#attempts || at >= to) throw error;
      } finally {
        body?.destroy();
      }
      await delay(RESUME_DELAY_MS * attempt);
      answer = await this.#open(key, `bytes=${at}-${to - 1}`, first.ETag);
    }
  }

  async head(key: string): Promise<ObjectInfo | undefined> {
    assertKey(key);
    try {
      const answer = await this.#client.send(new this.#sdk.HeadObjectCommand(this.#target(key)));
      return infoOf(key, answer.ContentLength ?? 0, answer.ETag, answer.LastModified);
    } catch (thrown) {
      const error = s3Error(thrown, `checking ${this.#name(key)}`);
      if (error instanceof OperationalError && error.code === 'OBJECT_NOT_FOUND') return undefined;
      throw error;
    }
  }

  async list(prefix: string, options: ListOptions = {}): Promise<ListPage> {
    const limit = Math.min(options.limit ?? PAGE_OBJECTS_MAX, PAGE_OBJECTS_MAX);
    const { after } = options;
    const what = `listing ${this.#name(prefix)}`;
    const request = {
      Bucket: this.#options.bucket,
      Prefix: this.#folder + prefix,
      MaxKeys: limit,
      // SeaweedFS lists keys outside the prefix if a start-after lies before it, where it has no effect anyway.
      ...(after === undefined || Buffer.compare(Buffer.from(after), Buffer.from(prefix)) < 0
        ? {}
        : { StartAfter: this.#folder + after }),
    };
    const pages = pagesOf(
      what,
      (marker) =>
        this.#request('listing', prefix, () =>
          this.#client.send(new this.#sdk.ListObjectsV2Command({ ...request, ...marker })),
        ),
      (page) => ({ ContinuationToken: page.NextContinuationToken }),
    );
    for await (const { Contents = [], IsTruncated, NextContinuationToken = '' } of pages) {
      const found = Contents.map(({ Key = '', Size = 0, LastModified }) => ({
        key: Key.slice(this.#folder.length),
        storedBytes: Size,
        modifiedMs: LastModified?.getTime() ?? 0,
      }));
      const last = found.at(-1)?.key;
      // Callers go on after a key. An empty page has none, so only its token leads further.
      if (last === undefined) continue;
      if (after !== undefined && after !== '' && Buffer.compare(Buffer.from(last), Buffer.from(after)) <= 0)
        throw brokenListing(what, `the server lists ${last} after ${after}, but it must support start-after`);
      return {
        objects: found.filter(({ key }) => objectKeyError(key) === undefined),
        next: (IsTruncated ?? NextContinuationToken !== '') ? last : undefined,
      };
    }
    return { objects: [], next: undefined };
  }

  async delete(key: string): Promise<void> {
    await this.#removal.delete(keyToDelete(key));
  }

  removeLeftovers(olderThanMs: number): Promise<number> {
    return this.#removal.removeLeftovers(Date.now() - olderThanMs);
  }

  close(): void {
    this.#agents.httpAgent.destroy();
    this.#agents.httpsAgent.destroy();
  }
}

function infoOf(key: string, bytes: number, etag: string | undefined, modified: Date | undefined): ObjectInfo {
  return { key, bytes, storedBytes: bytes, modifiedMs: modified?.getTime() ?? 0, etag: etag ?? '' };
}

async function* nothing(): AsyncGenerator<Uint8Array> {}

/** Splits the source into parts of `partBytes`. Reuses returned buffers. */
class Parts {
  readonly #iterator: AsyncIterator<Uint8Array> | Iterator<Uint8Array>;
  readonly #check: ContentCheck;
  readonly #partBytes: number;
  readonly #free: Uint8Array[] = [];
  #rest: Uint8Array = new Uint8Array(0);
  /** True once the source has ended. */
  ended = false;

  constructor(source: ByteSource, check: ContentCheck, partBytes: number) {
    this.#iterator = Symbol.asyncIterator in source ? source[Symbol.asyncIterator]() : source[Symbol.iterator]();
    this.#check = check;
    this.#partBytes = partBytes;
  }

  /** Closes an unfinished source. */
  async stop(): Promise<void> {
    if (!this.ended) await this.#iterator.return?.();
  }

  giveBack(part: Uint8Array): void {
    if (part.length === this.#partBytes) this.#free.push(part);
  }

  async next(): Promise<Uint8Array | undefined> {
    if (this.ended) return undefined;
    const part = this.#free.pop() ?? new Uint8Array(this.#partBytes);
    let filled = 0;
    for (;;) {
      const taken = this.#rest.subarray(0, part.length - filled);
      part.set(taken, filled);
      filled += taken.length;
      this.#rest = this.#rest.subarray(taken.length);
      // Return a full part only when the next byte is there, so that the last one is known to be the last.
      if (this.#rest.length > 0) return part;
      const next: IteratorResult<Uint8Array, unknown> = await this.#iterator.next();
      if (next.done === true) break;
      this.#check.update(next.value);
      this.#rest = next.value;
    }
    this.ended = true;
    return part.subarray(0, filled);
  }
}

/** Yields the body's chunks; throws if one takes longer than `stallMs`, without the reader's own time. */
async function* unstalled(body: Readable, stallMs: number): AsyncGenerator<Uint8Array> {
  let isWaiting = true;
  const watch = setTimeout(() => {
    if (isWaiting) body.destroy(new Error(`nothing received for ${stallMs} ms`));
  }, stallMs);
  try {
    for await (const chunk of body as AsyncIterable<Uint8Array>) {
      isWaiting = false;
      yield chunk;
      isWaiting = true;
      watch.refresh();
    }
  } finally {
    clearTimeout(watch);
  }
}
