// Opens the store that the operator has named in `object-store`:
//
//   /var/lib/holdfast/objects, ./objects, file:///mnt/objects
//   s3://bucket/prefix?endpoint=http://10.0.0.9:9000&region=eu-central-1&path-style=yes&checksum=crc32&part-size=8mb
//   s3://bucket/prefix?sse=aws:kms&sse-kms-key-id=alias/backups&sse-bucket-key=yes&acl=bucket-owner-full-control
//
// The URL never contains credentials: the SDK finds them (environment, profile, the machine's role).
import { isAbsolute, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { OperationalError, errorText } from '../../base/errors.ts';
import { KiB, MiB } from '../../base/limits.ts';
import type { Logger } from '../../base/interfaces/logger.ts';
import { objectKeyError } from '../../base/interfaces/object-store.ts';
import type { ObjectStore } from '../../base/interfaces/object-store.ts';
import { OBJECT_PARAMETERS } from '../../base/store-address.ts';
import { withoutEnd } from '../../base/trim-end.ts';
import { readEncryptionKeys } from '../../platform/encryption-keys.ts';
import { warningsTo } from '../../platform/terminal.ts';
import { openDirectoryStore, type DirectoryStoreOptions } from './directory-store.ts';
import { EncryptedStore } from './encrypted-store.ts';
import type { S3Checksum } from './s3-checksums.ts';
import { PART_BYTES_DEFAULT, PART_BYTES_MAX, PART_BYTES_MIN, openS3Store } from './s3-store.ts';
import type { S3ObjectSettings, S3StoreOptions } from './s3-store.ts';

export type ObjectStoreUrl =
  { readonly kind: 'directory'; readonly path: string } | ({ readonly kind: 's3' } & S3StoreOptions);

const BUCKET = /^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$/;
const PARAMETERS = ['endpoint', 'region', 'path-style', 'checksum', 'part-size', ...OBJECT_PARAMETERS];
const CHECKSUMS: readonly S3Checksum[] = ['crc32', 'sha256', 'none'];
/** Google refuses uploads with checksums, in errors that do not say so. */
const GOOGLE_HOST = 'storage.googleapis.com';

/** Throws OperationalError CONFIG with what is wrong. `base`: directory for relative paths. */
export function parseObjectStoreUrl(text: string, base = process.cwd()): ObjectStoreUrl {
  if (text.trim() === '') throw refuse(text, 'it is empty; give a directory or s3://bucket/prefix');
  const scheme = /^([A-Za-z][A-Za-z0-9+.-]*):\/\//.exec(text)?.[1]?.toLowerCase();
  if (scheme === undefined) {
    if (/^(s3|file):/i.test(text)) throw refuse(text, 'two slashes are missing after the colon');
    return { kind: 'directory', path: isAbsolute(text) ? text : resolve(base, text) };
  }
  if (scheme === 'file') {
    try {
      return { kind: 'directory', path: fileURLToPath(text) };
    } catch (thrown) {
      throw refuse(text, `${errorText(thrown)}; write file:///absolute/path, or the path alone`);
    }
  }
  if (scheme !== 's3')
    throw refuse(text, `${scheme}:// is not known; give a directory, file:///directory or s3://bucket/prefix`);
  return parseS3(text);
}

function parseS3(text: string): ObjectStoreUrl {
  const url = new URL(text.replace(/^s3:/i, 'http:').replace(/^http:\/\/([^/?#]*)/, 'http://placeholder'));
  const bucket = /^s3:\/\/([^/?#]*)/i.exec(text)?.[1] ?? '';
  if (bucket.includes('@'))
    throw refuse(text, 'credentials do not belong here; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile');
  if (bucket.includes(':'))
    throw refuse(text, 's3:// must be followed by a bucket; give the server as ?endpoint=http://host:port');
  if (!BUCKET.test(bucket))
    throw refuse(
      text,
      `${JSON.stringify(bucket)} is not a valid bucket name: 3 to 63 lower-case letters, digits, dots and hyphens`,
    );
  if (url.hash !== '') throw refuse(text, 'a # is not allowed');
  const prefix = withoutEnd(decodePath(text, url.pathname).replace(/^\/+/, ''), '/');
  const error = prefix === '' ? undefined : objectKeyError(prefix);
  if (error !== undefined) throw refuse(text, `prefix: ${error}`);
  for (const name of url.searchParams.keys()) {
    if (!PARAMETERS.includes(name))
      throw refuse(text, `${name} is not a parameter; the parameters are ${PARAMETERS.join(', ')}`);
    if (url.searchParams.getAll(name).length > 1) throw refuse(text, `${name} appears twice`);
  }
  const parameter = (name: string): string | undefined => url.searchParams.get(name) ?? undefined;
  const given = parameter('endpoint');
  const endpoint = given === undefined ? undefined : parseEndpoint(text, given);
  const isGoogle = endpoint !== undefined && new URL(endpoint).hostname === GOOGLE_HOST;
  return {
    kind: 's3',
    bucket,
    prefix,
    endpoint,
    region: parseRegion(text, parameter('region')),
    pathStyle: parseYesNo(text, 'path-style', parameter('path-style') ?? (endpoint === undefined ? 'no' : 'yes')),
    checksum: parseChoice(text, 'checksum', parameter('checksum') ?? (isGoogle ? 'none' : 'crc32'), CHECKSUMS),
    partBytes: parsePartBytes(text, parameter('part-size')),
    objectSettings: parseObjectSettings(text, parameter),
  };
}

function parseObjectSettings(
  text: string,
  parameter: (name: string) => string | undefined,
): S3ObjectSettings | undefined {
  const [sse, keyId, bucketKey, acl] = OBJECT_PARAMETERS.map(parameter);
  const settings: S3ObjectSettings = {};
  if (sse !== undefined)
    settings.ServerSideEncryption = parseChoice(text, 'sse', sse, ['AES256', 'aws:kms', 'aws:kms:dsse']);
  if (keyId !== undefined) {
    if (sse === undefined || sse === 'AES256')
      throw refuse(text, 'sse-kms-key-id needs sse=aws:kms or sse=aws:kms:dsse');
    if (!/^[!-~]{1,2048}$/.test(keyId))
      throw refuse(text, `sse-kms-key-id ${JSON.stringify(keyId)} is not the id, ARN or alias of a key`);
    settings.SSEKMSKeyId = keyId;
  }
  if (bucketKey !== undefined) {
    if (sse !== 'aws:kms') throw refuse(text, 'sse-bucket-key needs sse=aws:kms');
    settings.BucketKeyEnabled = parseYesNo(text, 'sse-bucket-key', bucketKey);
  }
  if (acl !== undefined) settings.ACL = parseChoice(text, 'acl', acl, ['private', 'bucket-owner-full-control']);
  return Object.keys(settings).length === 0 ? undefined : settings;
}

function decodePath(text: string, path: string): string {
  try {
    return decodeURIComponent(path);
  } catch {
    throw refuse(text, 'a % in the prefix is not followed by two hex digits');
  }
}

function parseEndpoint(text: string, endpoint: string): string {
  if (endpoint.includes('@'))
    throw refuse(text, 'credentials do not belong here; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or a profile');
  let url: URL;
  try {
    url = new URL(endpoint);
  } catch {
    throw refuse(text, `endpoint ${JSON.stringify(endpoint)} is not a URL; write http://host:port or https://host`);
  }
  if (!['http:', 'https:'].includes(url.protocol))
    throw refuse(text, `endpoint ${JSON.stringify(endpoint)} is neither http:// nor https://`);
  if (url.search !== '' || url.hash !== '')
    throw refuse(text, `endpoint ${JSON.stringify(endpoint)} must be a server with an optional path, without ? and #`);
  return withoutEnd(endpoint, '/');
}

function parseRegion(text: string, region: string | undefined): string | undefined {
  if (region !== undefined && !/^[a-z0-9-]{1,63}$/i.test(region))
    throw refuse(text, `region ${JSON.stringify(region)} is not a region name, such as eu-central-1`);
  return region;
}

function parseChoice<const Choice extends string>(
  text: string,
  name: string,
  value: string,
  choices: readonly Choice[],
): Choice {
  const choice = choices.find((one) => one === value);
  if (choice !== undefined) return choice;
  throw refuse(
    text,
    `${name} must be ${choices.slice(0, -1).join(', ')} or ${choices.at(-1)}, not ${JSON.stringify(value)}`,
  );
}

const parseYesNo = (text: string, name: string, value: string): boolean =>
  parseChoice(text, name, value, ['yes', 'no']) === 'yes';

function parsePartBytes(text: string, value: string | undefined): number {
  if (value === undefined) return PART_BYTES_DEFAULT;
  const [, number = '', unit = ''] = /^(\d+)(|b|kb|mb|gb)$/i.exec(value) ?? [];
  const factor = { '': 1, b: 1, kb: KiB, mb: MiB, gb: KiB * MiB }[unit.toLowerCase()] ?? 1;
  const bytes = Number(number) * factor;
  if (number === '' || bytes < PART_BYTES_MIN || bytes > PART_BYTES_MAX) {
    throw refuse(
      text,
      `part-size must be from ${PART_BYTES_MIN / MiB}mb to ${PART_BYTES_MAX / MiB}mb, not ${JSON.stringify(value)}`,
    );
  }
  return bytes;
}

function refuse(text: string, why: string): OperationalError {
  return new OperationalError('CONFIG', `object store ${JSON.stringify(withoutSecrets(text))}: ${why}`);
}

/** Removes possible passwords and unknown parameters' values, since the text is logged. */
function withoutSecrets(text: string): string {
  const known = new Set<string>(PARAMETERS);
  return text.replace(/(\/\/|%2f%2f)[^/?#&]*(?:@|%40)/gi, '$1…@').replace(/[?&][^&#]*/g, (all) => {
    const equals = all.indexOf('=');
    return equals < 0 || (known.has(all.slice(1, equals)) && !/@|%40/.test(all.slice(equals)))
      ? all
      : `${all.slice(0, equals)}=…`;
  });
}

export interface OpenObjectStoreOptions {
  /** File with encryption keys; undefined: nothing is encrypted. */
  readonly keyFile?: string;
  /** True if only this node writes here: unencrypted objects are then read whatever the key file says. */
  readonly isOwn?: boolean;
  /** Log for the store's warnings; by default they go to standard error. */
  readonly logger?: Logger | undefined;
  readonly directory?: Pick<DirectoryStoreOptions, 'leave' | 'mustExist' | 'isGuest'>;
  /** Options that a URL cannot give. All but `profile` are for tests. */
  readonly s3?: Pick<S3StoreOptions, 'profile' | 'attempts' | 'stallMs' | 'credentials'>;
}

export async function openObjectStore(url: ObjectStoreUrl, options: OpenObjectStoreOptions = {}): Promise<ObjectStore> {
  const keys = options.keyFile === undefined ? undefined : readEncryptionKeys(options.keyFile);
  const logger = options.logger ?? warningsTo((line) => process.stderr.write(`${line}\n`));
  const store =
    url.kind === 'directory'
      ? await openDirectoryStore(url.path, options.directory)
      : await openS3Store({ ...url, logger, ...options.s3 });
  return keys === undefined ? store : new EncryptedStore(store, keys, options.isOwn === true ? 'readable' : keys.plain);
}
