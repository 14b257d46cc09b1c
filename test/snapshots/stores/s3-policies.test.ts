// The S3 store before servers with rules of their own, about checksums and encryption, and behind a proxy. The server is
// scripted, since the tests' real one has no such rules.
import { createServer, type IncomingHttpHeaders } from 'node:http';
import { type AddressInfo, createServer as createTcpServer, type Socket } from 'node:net';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type ObjectStore, readObject } from '../../../src/base/interfaces/object-store.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { filesWithoutEnvironment } from '../../../src/node/config-files.ts';
import { StoreBackups } from '../../../src/node/start/store-backups.ts';
import { openObjectStore, parseObjectStoreUrl } from '../../../src/snapshots/stores/object-store-url.ts';
import { PART_BYTES_MIN } from '../../../src/snapshots/stores/s3-store.ts';
import { silentLogger } from '../log-model.ts';
import { refusal } from './content.ts';
import { ownKey } from './foreign-names.ts';

const KEY = ownKey();
const SMALL = [Buffer.from('small')];
const LARGE = [new Uint8Array(PART_BYTES_MIN + 1)];

interface Request {
  readonly kind: 'put' | 'begin' | 'part' | 'complete' | 'get' | 'other';
  readonly url: string;
  readonly headers: IncomingHttpHeaders;
  readonly hasChecksum: boolean;
}
type Refusal = readonly [status: number, code: string, message: string];

const UNSUPPORTED: Refusal = [400, 'InvalidArgument', "Unsupported header 'x-amz-checksum-crc32'"];
const LOCKED: Refusal = [400, 'InvalidRequest', 'Object Lock needs Content-MD5 or x-amz-checksum-'];
const UNRELATED: Refusal = [400, 'InvalidArgument', 'Try again'];

function kindOf(method: string, url: string): Request['kind'] {
  if (method === 'PUT') return url.includes('partNumber') ? 'part' : 'put';
  if (method === 'POST') return url.includes('uploadId') ? 'complete' : 'begin';
  return method === 'GET' ? 'get' : 'other';
}

class Server {
  readonly seen: Request[] = [];
  readonly warnings: string[] = [];
  rule: (request: Request) => Refusal | undefined = () => undefined;
  encrypts = true;
  endpoint = '';

  static async start(): Promise<Server> {
    const own = new Server();
    const server = createServer((incoming, response) => {
      const { method = '', url = '', headers } = incoming;
      const hasChecksum = Object.keys(headers).some((name) => name.includes('checksum'));
      const request = { kind: kindOf(method, url), url, headers, hasChecksum };
      own.seen.push(request);
      const [status, code, message] = own.rule(request) ?? [200];
      if (own.encrypts) response.setHeader('x-amz-server-side-encryption', 'aws:kms');
      // Under KMS an ETag is not the MD5 of the content.
      response.setHeader('etag', '"opaque"').statusCode = status;
      const error = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
      incoming.resume().on('end', () => response.end(status === 200 ? '<R><UploadId>u</UploadId></R>' : error));
    });
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void server.close());
    own.endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return own;
  }

  async open(parameters = ''): Promise<ObjectStore> {
    const url = parseObjectStoreUrl(`s3://bucket?endpoint=${this.endpoint}&part-size=5mb${parameters}`);
    const store = await openObjectStore(url, {
      logger: { ...silentLogger, warn: (_, message) => void this.warnings.push(message) },
      s3: { attempts: 1, credentials: { accessKeyId: 'key', secretAccessKey: 'secret' } },
    });
    onTestFinished(() => store.close());
    return store;
  }

  refuseOnce(answer: Refusal): void {
    const answers = [answer];
    this.rule = () => answers.pop();
  }

  /** Returns the requests since the last call. A plus marks those with a checksum. */
  taken(): string[] {
    return this.seen.splice(0).map(({ kind, hasChecksum }) => kind + (hasChecksum ? '+' : ''));
  }
}

describe('checksums', () => {
  test.each<Refusal>([
    UNRELATED,
    [501, 'NotImplemented', 'Not now'],
    [400, 'XAmzContentChecksumMismatch', 'The checksum does not match'],
    [403, 'AccessDenied', 'The role checksum-service may not do that'],
  ])('stay after HTTP %i %s, on a read or a write', async (...answer) => {
    const server = await Server.start();
    const store = await server.open();
    for (const request of [() => readObject(store, KEY), () => store.put(KEY, SMALL)]) {
      server.refuseOnce(answer);
      await expect(request()).rejects.toThrow(answer[1]);
    }
    await store.put(KEY, SMALL);
    expect([server.taken(), server.warnings]).toEqual([['get+', 'put+', 'put+'], []]);
  });

  test('stay on writes if only reads refuse them', async () => {
    const server = await Server.start();
    const store = await server.open();
    server.rule = ({ kind, hasChecksum }) => (kind === 'get' && hasChecksum ? UNSUPPORTED : undefined);
    await readObject(store, KEY);
    await store.put(KEY, SMALL);
    await readObject(store, KEY);
    expect(server.taken()).toEqual(['get+', 'get', 'put+', 'get']);
    expect(server.warnings).toEqual([expect.stringContaining('refuses checksums')]);
  });

  test.each<Refusal>([LOCKED, [403, 'AccessDenied', 'Denied by a policy']])(
    'return when a write without one gets HTTP %i %s',
    async (...answer) => {
      const server = await Server.start();
      const store = await server.open();
      server.refuseOnce(UNSUPPORTED);
      await store.put(KEY, SMALL);
      await store.put(KEY, SMALL);
      server.rule = ({ hasChecksum }) => (hasChecksum ? undefined : answer);
      await store.put(KEY, SMALL);
      await store.put(KEY, SMALL);
      expect(server.taken()).toEqual(['put+', 'put', 'put', 'put', 'put+', 'put+']);
      expect(server.warnings).toEqual([
        expect.stringContaining('refuses checksums'),
        expect.stringContaining('have checksums again'),
      ]);
    },
  );

  test('return for the next upload, if one that has begun without them can take none', async () => {
    const server = await Server.start();
    const store = await server.open();
    server.refuseOnce(UNSUPPORTED);
    await store.put(KEY, SMALL);
    let beganWith = false;
    server.rule = ({ kind, hasChecksum }) => {
      if (kind === 'begin') beganWith = hasChecksum;
      if (kind !== 'part' || (beganWith && hasChecksum)) return undefined;
      return hasChecksum ? [400, 'InvalidRequest', 'Checksum Type mismatch'] : LOCKED;
    };
    expect(await refusal(store.put(KEY, LARGE), 'OBJECT_STORE_REFUSED')).toContain('Object Lock needs');
    server.taken();
    await store.put(KEY, LARGE);
    expect(server.taken()).toEqual(['begin+', 'part+', 'part+', 'complete']);
  });

  test('stay away from a server that refuses them, and its other errors are reported as they are', async () => {
    const server = await Server.start();
    const store = await server.open();
    server.rule = ({ kind, hasChecksum }) => (kind === 'part' && hasChecksum ? UNSUPPORTED : undefined);
    await store.put(KEY, LARGE);
    server.taken();
    server.rule = ({ hasChecksum }) => (hasChecksum ? UNSUPPORTED : UNRELATED);
    await expect(store.put(KEY, SMALL)).rejects.toThrow('Try again');
    server.rule = () => undefined;
    await store.put(KEY, SMALL);
    expect(server.taken()).toEqual(['put', 'put+', 'put']);
    expect(server.warnings).toHaveLength(1);
  });

  test('are never sent with checksum=none, which is the default at Google', async () => {
    const server = await Server.start();
    server.rule = () => LOCKED;
    const text = await refusal((await server.open('&checksum=none')).put(KEY, SMALL), 'OBJECT_STORE_REFUSED');
    expect(text).toContain('check the parameter checksum');
    expect(server.taken()).toEqual(['put']);
    const google = 's3://bucket?endpoint=https://storage.googleapis.com&region=auto';
    expect(parseObjectStoreUrl(google)).toMatchObject({ checksum: 'none' });
    expect(parseObjectStoreUrl(`${google}&checksum=crc32`)).toMatchObject({ checksum: 'crc32' });
  });
});

describe('server-side encryption', () => {
  const ARN = 'arn:aws:kms:eu-central-1:111122223333:key/1234abcd';
  const KMS = `&sse=aws:kms&sse-kms-key-id=${ARN}&sse-bucket-key=yes&acl=bucket-owner-full-control`;
  const settingsOf = ({ headers }: Request): object =>
    Object.fromEntries(Object.entries(headers).filter(([name]) => /encryption|acl/.test(name)));

  test('is asked for with each new object, and with no other request', async () => {
    const server = await Server.start();
    const store = await server.open(KMS);
    await store.put(KEY, SMALL);
    await store.put(KEY, LARGE);
    await readObject(store, KEY);
    const settings = {
      'x-amz-server-side-encryption': 'aws:kms',
      'x-amz-server-side-encryption-aws-kms-key-id': ARN,
      'x-amz-server-side-encryption-bucket-key-enabled': 'true',
      'x-amz-acl': 'bucket-owner-full-control',
    };
    expect(server.seen.map(settingsOf)).toEqual([settings, settings, {}, {}, {}, {}]);
    expect([server.taken(), server.warnings]).toEqual([['put+', 'begin+', 'part+', 'part+', 'complete', 'get+'], []]);
  });

  test('is logged once if the server ignores it', async () => {
    const server = await Server.start();
    server.encrypts = false;
    const store = await server.open('&sse=AES256');
    await store.put(KEY, SMALL);
    await store.put(KEY, SMALL);
    expect(settingsOf(server.seen[0]!)).toEqual({ 'x-amz-server-side-encryption': 'AES256' });
    expect(server.warnings).toEqual([expect.stringContaining('does not confirm')]);
  });

  test.each<Refusal>([
    [400, 'KMS.DisabledException', 'The key is disabled'],
    [403, 'AccessDenied', 'Not authorized to perform: kms:GenerateDataKey'],
  ])('names the rights for the key after HTTP %i %s', async (...answer) => {
    const server = await Server.start();
    server.refuseOnce(answer);
    expect(await refusal((await server.open(KMS)).put(KEY, SMALL), 'OBJECT_STORE_REFUSED')).toContain('kms:Decrypt');
  });

  test.each([
    ['sse=kms', 'sse must be AES256, aws:kms or aws:kms:dsse, not "kms"'],
    ['sse-kms-key-id=k', 'sse-kms-key-id needs sse=aws:kms'],
    ['sse=AES256&sse-kms-key-id=k', 'sse-kms-key-id needs sse=aws:kms'],
    ['sse=aws:kms&sse-kms-key-id=a%0Ab', 'is not the id, ARN or alias of a key'],
    ['sse=aws:kms:dsse&sse-bucket-key=yes', 'sse-bucket-key needs sse=aws:kms'],
    ['acl=public-read', 'acl must be private or bucket-owner-full-control'],
  ])('refuses %s', (parameters, reason) => {
    expect(() => parseObjectStoreUrl(`s3://bucket?${parameters}`)).toThrow(reason);
  });

  test('does not make a store another one for the founders of a cluster', () => {
    const compared = (url: string): string =>
      new StoreBackups(loadConfig(filesWithoutEnvironment, undefined, ['--object-store', url]).values, silentLogger)
        .location;
    expect(compared(`s3://bucket/a?region=x${KMS}&checksum=none`)).toBe('s3://bucket/a?region=x&checksum=none');
    expect(compared('s3://bucket/a?sse=AES256')).toBe('s3://bucket/a');
    expect(compared('/mnt/a?sse=AES256')).toBe('/mnt/a?sse=AES256');
  });
});

describe('a proxy', () => {
  beforeEach(() => {
    for (const name of Object.keys(process.env)) if (/_proxy$/i.test(name)) setVariable(name, '');
  });

  function setVariable(name: string, value: string): void {
    vi.stubEnv(name, value);
    onTestFinished(() => void vi.unstubAllEnvs());
  }

  test('in HTTP_PROXY gets the requests, unless NO_PROXY lists the server', async () => {
    const [server, proxy] = [await Server.start(), await Server.start()];
    setVariable('HTTP_PROXY', proxy.endpoint);
    await (await server.open()).put(KEY, SMALL);
    expect(proxy.seen[0]?.url).toContain(`${server.endpoint}/bucket/${KEY}`);
    expect([server.taken(), proxy.taken()]).toEqual([[], ['put+']]);
    setVariable('NO_PROXY', '127.0.0.1');
    await (await server.open()).put(KEY, SMALL);
    expect([server.taken(), proxy.taken()]).toEqual([['put+'], []]);
  });

  test.each(['', 'HTTP://'])('is used with "%s" before its address', async (scheme) => {
    const [server, proxy] = [await Server.start(), await Server.start()];
    setVariable('HTTP_PROXY', proxy.endpoint.replace('http://', `${scheme}user:s3cr3t@`));
    await (await server.open()).put(KEY, SMALL);
    expect([server.taken(), proxy.taken()]).toEqual([[], ['put+']]);
  });

  test.each(['https_proxy', 'HTTP_PROXY'])('SOCKS in %s is refused, without its password', async (name) => {
    setVariable(name, 'socks5://user:s3cr3t@127.0.0.1:1080');
    const text = await refusal((await Server.start()).open(), 'CONFIG');
    expect(text).toMatch(new RegExp(`${name}.*socks5`));
    expect(text).not.toContain('s3cr3t');
  });

  test('silence after CONNECT closes the connection, and the error names the proxy', async () => {
    const open = new Set<Socket>();
    const proxy = createTcpServer((socket) => {
      open.add(socket.resume());
      socket.on('error', () => {}).on('close', () => open.delete(socket));
    });
    await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
    onTestFinished(() => void proxy.close());
    setVariable('HTTPS_PROXY', `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`);
    const endpoint = (await Server.start()).endpoint.replace('http:', 'https:');
    const s3 = { attempts: 1, stallMs: 200, credentials: { accessKeyId: 'a', secretAccessKey: 'b' } };
    const store = await openObjectStore(parseObjectStoreUrl(`s3://bucket?endpoint=${endpoint}`), { s3 });
    expect(await refusal(store.head(KEY), 'OBJECT_STORE_UNREACHABLE')).toContain('HTTPS_PROXY');
    await expect.poll(() => open.size, { timeout: 10_000 }).toBe(0);
  });

  test('whose URL is invalid is refused, without its password', async () => {
    setVariable('HTTPS_PROXY', 'http://user:s3cr3t@[127.0.0.1');
    const text = await refusal((await Server.start()).open(), 'CONFIG');
    expect(text).toContain('HTTPS_PROXY');
    expect(text).not.toContain('s3cr3t');
  });
});
