// Turns errors of the S3 client into operational errors: by the server's code, else by HTTP status, else by Node's
// error.
import { OperationalError, errorText } from '../../base/errors.ts';
import type { OperationalCode } from '../../base/errors.ts';

interface SdkError {
  readonly name?: string;
  readonly Code?: string;
  readonly code?: string;
  readonly message?: string;
  /** Fields in which Google, Amazon and their imitators name the header that they refuse. */
  readonly Details?: string;
  readonly ArgumentName?: string;
  readonly Header?: string;
  readonly $metadata?: { readonly httpStatusCode?: number; readonly attempts?: number };
}

const CREDENTIALS =
  'check the access key and its secret (AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, the profile, or the role of this machine)';
const PERMISSIONS =
  'let this access key list the bucket, and read, write and delete objects in it, and abort multipart uploads';
const ROOM = 'free space there, raise the quota, or keep fewer snapshots';
const AGAIN = 'check the endpoint, the network and the server, and any proxy in HTTPS_PROXY or HTTP_PROXY';
const CLOCK = 'set the clock of this machine';
const REGION = "set region (and endpoint) in the object store's URL to those of the bucket";
const KMS =
  "check sse and sse-kms-key-id in the object store's URL, and let this access key use that key (kms:GenerateDataKey, kms:Decrypt)";
const CHECKSUM = "check the parameter checksum in the object store's URL; a bucket with Object Lock needs one";
const CA = 'if a private CA has signed the certificate, name its file in NODE_EXTRA_CA_CERTS';
const PROXY = 'check the proxy in HTTPS_PROXY, or list the endpoint in NO_PROXY';

const BY_NAME: Readonly<Record<string, readonly [OperationalCode, string]>> = {
  AccessDenied: ['OBJECT_STORE_REFUSED', PERMISSIONS],
  AllAccessDisabled: ['OBJECT_STORE_REFUSED', PERMISSIONS],
  AccountProblem: ['OBJECT_STORE_REFUSED', PERMISSIONS],
  InvalidAccessKeyId: ['OBJECT_STORE_REFUSED', CREDENTIALS],
  SignatureDoesNotMatch: ['OBJECT_STORE_REFUSED', CREDENTIALS],
  ExpiredToken: ['OBJECT_STORE_REFUSED', CREDENTIALS],
  InvalidToken: ['OBJECT_STORE_REFUSED', CREDENTIALS],
  TokenRefreshRequired: ['OBJECT_STORE_REFUSED', CREDENTIALS],
  CredentialsProviderError: ['OBJECT_STORE_REFUSED', CREDENTIALS],
  RequestTimeTooSkewed: ['OBJECT_STORE_REFUSED', CLOCK],
  InvalidObjectState: [
    'OBJECT_STORE_REFUSED',
    'the object is in an archive class (Glacier, say): restore it from there first, and exclude this prefix ' +
      'from the lifecycle rule that moves objects to it',
  ],
  NoSuchBucket: ['OBJECT_STORE_REFUSED', 'create the bucket, or correct its name'],
  InvalidBucketName: ['OBJECT_STORE_REFUSED', 'correct the name of the bucket'],
  PermanentRedirect: ['OBJECT_STORE_REFUSED', REGION],
  AuthorizationHeaderMalformed: ['OBJECT_STORE_REFUSED', REGION],
  IllegalLocationConstraintException: ['OBJECT_STORE_REFUSED', REGION],
  NotImplemented: [
    'OBJECT_STORE_REFUSED',
    "this server lacks a required S3 feature; checksum=none in the object store's URL may help",
  ],
  NoSuchKey: ['OBJECT_NOT_FOUND', 'check bucket and prefix, and whether the object was deleted'],
  NotFound: ['OBJECT_NOT_FOUND', 'check bucket and prefix, and whether the object was deleted'],
  NoSuchUpload: ['OBJECT_STORE_UNREACHABLE', 'the server has dropped the upload; it will be retried'],
  PreconditionFailed: ['OBJECT_DAMAGED', 'the object was replaced while it was read; read it again'],
  BadDigest: ['OBJECT_DAMAGED', 'data is corrupted on its way to the server; check the network and any proxy'],
  InvalidDigest: ['OBJECT_DAMAGED', 'data is corrupted on its way to the server; check the network and any proxy'],
  XAmzContentSHA256Mismatch: [
    'OBJECT_DAMAGED',
    'data is corrupted on its way to the server; check the network and any proxy',
  ],
  XAmzContentChecksumMismatch: [
    'OBJECT_DAMAGED',
    'data is corrupted on its way to the server; check the network and any proxy',
  ],
  InsufficientStorage: ['OBJECT_STORE_FULL', ROOM],
  QuotaExceeded: ['OBJECT_STORE_FULL', ROOM],
  XMinioStorageFull: ['OBJECT_STORE_FULL', ROOM],
  XMinioAdminBucketQuotaExceeded: ['OBJECT_STORE_FULL', ROOM],
  StorageFull: ['OBJECT_STORE_FULL', ROOM],
};

const BY_STATUS: Readonly<Record<number, readonly [OperationalCode, string]>> = {
  301: ['OBJECT_STORE_REFUSED', REGION],
  401: ['OBJECT_STORE_REFUSED', CREDENTIALS],
  403: ['OBJECT_STORE_REFUSED', `${CREDENTIALS}; and ${PERMISSIONS}`],
  404: ['OBJECT_NOT_FOUND', 'check bucket and prefix, and whether the object was deleted'],
  412: ['OBJECT_DAMAGED', 'the object was replaced while it was read; read it again'],
  413: ['OBJECT_STORE_FULL', ROOM],
  507: ['OBJECT_STORE_FULL', ROOM],
};

/** Returns an OperationalError for a failed request, other errors unchanged. `what`: such as "writing s3://…". */
export function s3Error(thrown: unknown, what: string): unknown {
  if (thrown instanceof OperationalError || !(thrown instanceof Error)) return thrown;
  if (thrown instanceof TypeError || thrown.name === 'AssertionError') return thrown;
  const error = thrown as SdkError;
  const name = error.Code ?? error.name ?? '';
  const status = error.$metadata?.httpStatusCode;
  const isChecksum = status === undefined && /checksum mismatch/i.test(errorText(thrown));
  const [code, advice] =
    (isChecksum
      ? ([
          'OBJECT_DAMAGED',
          'data was corrupted in the store or in transit; read again, and verify the snapshots',
        ] as const)
      : undefined) ??
    byText(thrown, name) ??
    BY_NAME[name] ??
    (/credential/i.test(errorText(thrown)) && status === undefined ? BY_NAME['CredentialsProviderError'] : undefined) ??
    (status === undefined ? undefined : BY_STATUS[status]) ??
    (/region is missing/i.test(errorText(thrown)) ? (['OBJECT_STORE_REFUSED', REGION] as const) : undefined) ??
    (['OBJECT_STORE_UNREACHABLE', AGAIN] as const);
  return new OperationalError(code, `${what}: ${reason(thrown, name, status, error)}; ${advice}`, { cause: thrown });
}

/** Classifies the errors that have no code of their own, or many. */
function byText(thrown: Error, name: string): readonly [OperationalCode, string] | undefined {
  const { code = '', message = '' } = thrown as SdkError;
  if (code === 'ERR_PROXY_TUNNEL') return ['OBJECT_STORE_UNREACHABLE', PROXY];
  if (/SELF_SIGNED|^UNABLE_TO_(?:VERIFY|GET_ISSUER)/.test(code)) return ['OBJECT_STORE_UNREACHABLE', CA];
  if (isRefusal(thrown) && (name.startsWith('KMS.') || /\bkms:|server.side.encryption/i.test(message)))
    return ['OBJECT_STORE_REFUSED', KMS];
  return namesChecksum(thrown) ? ['OBJECT_STORE_REFUSED', CHECKSUM] : undefined;
}

export const statusOf = (thrown: unknown): number | undefined =>
  (thrown as SdkError | undefined)?.$metadata?.httpStatusCode;

/** Returns true if the server rejects the request as it is. Damage on the way to it does not count. */
export function isRefusal(thrown: unknown): boolean {
  const { name = '', Code = name } = thrown as SdkError;
  return [400, 403, 501].includes(statusOf(thrown) ?? 0) && BY_NAME[Code]?.[0] !== 'OBJECT_DAMAGED';
}

/** Returns true if the server rejects the request because it has a checksum, or because it has none. */
export function namesChecksum(thrown: unknown): boolean {
  const { Code, message, Details, ArgumentName, Header } = thrown as SdkError;
  // The text of a 403 is about rights, and may quote a key or a role with any name.
  if (!isRefusal(thrown) || statusOf(thrown) === 403) return false;
  return /checksum|content-md5/i.test([Code, message, Details, ArgumentName, Header].join());
}

/** Returns true if the request's object is gone, such as an upload that was completed or dropped. */
export function isGone(thrown: unknown): boolean {
  const { name, Code, $metadata } = thrown as SdkError;
  if ([name, Code].includes('NoSuchBucket')) return false;
  return [name, Code].includes('NoSuchUpload') || $metadata?.httpStatusCode === 404;
}

function reason(thrown: Error, name: string, status: number | undefined, { code, $metadata }: SdkError): string {
  const parts = [
    errorText(thrown) === '' || errorText(thrown) === 'UnknownError' ? '' : errorText(thrown).replace(/\.$/, ''),
  ];
  const known = name === 'Error' || name === 'AggregateError' ? '' : name;
  parts.push(
    [known, code ?? '', status === undefined ? '' : `HTTP ${status}`].filter((part) => part !== '').join(', '),
  );
  const attempts = ($metadata?.attempts ?? 1) > 1 ? `${$metadata?.attempts} attempts: ` : '';
  const [text = '', detail = ''] = parts;
  if (text === '') return attempts + (detail === '' ? 'no reason given' : detail);
  return attempts + text + (detail === '' ? '' : ` (${detail})`);
}
