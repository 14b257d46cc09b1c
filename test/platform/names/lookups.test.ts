// Real sockets, threads and the AWS SDK, whose look-ups are routed to a resolver of the test's own. These tests also
// notice a release of Node.js whose sockets no longer call dns.lookup.
import dns, { type LookupAddress } from 'node:dns';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import http from 'node:http';
import net from 'node:net';
import tls from 'node:tls';
import { Worker } from 'node:worker_threads';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { importInWorker } from '../../lib/native-sources.ts';
import { ThrowawayCa } from '../../lib/throwaway-ca.ts';

type Done = (error: Error | null, addresses?: LookupAddress[]) => void;

/** Address or error code of each name. The look-up of any other name is held. */
const names = new Map<string, string>();
const held: { readonly name: string; readonly done: Done }[] = [];
const HERE = [{ address: '127.0.0.1', family: 4 }];

// This must come before the routing is loaded, which keeps the function that it finds as the system's.
Object.assign(dns, {
  lookup(name: string, options: dns.LookupOptions, done: Done): void {
    const answer = net.isIP(name) === 0 ? names.get(name) : name;
    if (answer === undefined) held.push({ name, done });
    else if (net.isIP(answer) === 0) process.nextTick(done, Object.assign(new Error(answer), { code: answer }));
    else if (options.all === true) process.nextTick(done, null, [{ address: answer, family: 4 }]);
    else process.nextTick(done, null, answer, 4);
  },
});
const { addressesOf, lookupThreadData, routeLookups } = await import('../../../src/platform/names/lookups.ts');
const { dialPeer } = await import('../../../src/log/peers/peer-dial.ts');
const { migrate } = await import('../../../src/client/migration.ts');
const { RespClient } = await import('../../../src/client/resp-client.ts');
const { openS3Store, PART_BYTES_MIN } = await import('../../../src/snapshots/stores/s3-store.ts');
routeLookups();

beforeEach(() => {
  names.clear();
  for (const { done } of held.splice(0)) done(Object.assign(new Error('gone'), { code: 'ENOTFOUND' }));
});

async function listen(server: net.Server, host = '127.0.0.1'): Promise<number> {
  await once(server.listen(0, host), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as net.AddressInfo).port;
}

/** Lets the name resolve once. Later look-ups fail with this code, or are held without one. */
async function resolveOnce(name: string, code?: string): Promise<void> {
  names.set(name, '127.0.0.1');
  await addressesOf(name);
  if (code === undefined) names.delete(name);
  else names.set(name, code);
}

/** Returns "connected", or the dial's fault. */
const dial = (host: string, port: number): Promise<string> =>
  new Promise((resolve) =>
    dialPeer({ host, port, keepAliveMs: 1000, tls: undefined }, (outcome) => {
      if ('socket' in outcome) outcome.socket.destroy();
      resolve('fault' in outcome ? outcome.fault : 'connected');
    }),
  );

test('dials that give up leave one look-up behind, whose answer serves peers and clients later', async () => {
  const port = await listen(net.createServer());
  for (let i = 0; i < 3; i++) dialPeer({ host: 'slow.test', port, keepAliveMs: 1000, tls: undefined }, () => {})();
  await expect(RespClient.connect({ host: 'slow.test', port, password: '' }, 1)).rejects.toThrow(/no answer/);
  expect(held.map(({ name }) => name)).toEqual(['slow.test']);
  held.pop()!.done(null, HERE);
  await addressesOf('slow.test');
  expect(await dial('slow.test', port)).toBe('connected');
  (await RespClient.connect({ host: 'slow.test', port, password: '' })).close();
  expect(held.map(({ name }) => name)).toEqual(['slow.test']);
});

test('the fault of a dial says that the name does not resolve, also if its last address was tried', async () => {
  await resolveOnce('down.test', 'EAI_AGAIN');
  // Only a server's port 0 means "any": a connection to it is always refused.
  expect(await dial('down.test', 0)).toMatch(/^the name down.test does not resolve, and its last address fails: /);
  names.set('down.test', 'ENOTFOUND');
  expect(await dial('down.test', 0)).toBe('the name down.test does not resolve');
});

test('a server listens on a name, and learns by the usual code that one does not exist', async () => {
  names.set('own.test', '127.0.0.1').set('none.test', 'ENOTFOUND');
  expect(await dial('127.0.0.1', await listen(net.createServer(), 'own.test'))).toBe('connected');
  await expect(listen(net.createServer(), 'none.test')).rejects.toMatchObject({ code: 'ENOTFOUND' });
});

test('TLS verifies the name that was dialled, not the last address in its place', async () => {
  const ca = new ThrowawayCa();
  onTestFinished(() => ca.dispose());
  // The certificate is valid for localhost and for 127.0.0.1.
  const { cert, key } = ca.sign('server');
  const port = await listen(tls.createServer({ cert: readFileSync(cert), key: readFileSync(key) }));
  const connect = async (host: string): Promise<void> => {
    await resolveOnce(host, 'EAI_AGAIN');
    const socket = tls.connect({ host, port, ca: readFileSync(ca.cert) });
    await once(socket, 'secureConnect');
    socket.end();
  };
  await connect('localhost');
  await expect(connect('other.test')).rejects.toMatchObject({ code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
});

test('the S3 store and the source of its credentials are reached while the resolver is down', async () => {
  const credentials = {
    AccessKeyId: 'key',
    SecretAccessKey: 'secret',
    Token: 'token',
    Expiration: '2999-01-01T00:00:00Z',
  };
  const port = await listen(
    http.createServer(({ url }, response) => response.end(url === '/role' ? JSON.stringify(credentials) : '<R></R>')),
  );
  // The SDK must find no credentials but those of this server.
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) vi.stubEnv(name, undefined);
  vi.stubEnv('AWS_CONFIG_FILE', '/dev/null').stubEnv('AWS_SHARED_CREDENTIALS_FILE', '/dev/null');
  vi.stubEnv('AWS_EC2_METADATA_DISABLED', 'true');
  vi.stubEnv('AWS_CONTAINER_CREDENTIALS_FULL_URI', `http://localhost:${port}/role`);
  for (const name of ['localhost', 'store.test']) await resolveOnce(name, 'EAI_AGAIN');
  const store = await openS3Store({
    bucket: 'bucket',
    prefix: '',
    endpoint: `http://store.test:${port}`,
    pathStyle: true,
    checksum: 'none',
    partBytes: PART_BYTES_MIN,
  });
  onTestFinished(() => store.close());
  expect(await store.list('')).toEqual({ objects: [], next: undefined });
});

test('MIGRATE sends no key to the last address of a name that does not resolve', async () => {
  let targetConnections = 0;
  const targetPort = await listen(net.createServer((socket) => void (targetConnections++, socket.destroy())));
  // The source says 1 to every command: the key exists.
  const source = net.createServer((socket) =>
    socket.on('data', (bytes) => socket.write(':1\r\n'.repeat(bytes.toString().split('*').length - 1))),
  );
  await resolveOnce('target.test', 'EAI_AGAIN');
  const reply = await migrate(
    {
      ...{ host: 'target.test', port: String(targetPort), db: 0, targetDb: '0', timeoutMs: 60_000 },
      ...{ keys: [Buffer.from('key')], copies: false, replaces: false, credentials: [] },
    },
    { host: '127.0.0.1', port: await listen(source), password: '' },
  );
  expect([reply, targetConnections]).toEqual(['IOERR error or timeout connecting to the client', 0]);
});

test('a worker thread joins the look-up of the main thread, and ends by itself after its answers', async () => {
  // A worker that asked the system itself would reach no name server with these names, which have an empty label.
  const here = addressesOf('shared..test');
  const workerData = lookupThreadData();
  const worker = new Worker(
    `${importInWorker('src/platform/names/lookups.ts')}.then(async ({ addressesOf }) => {
      const codeOf = (error) => error.code;
      const answers = await Promise.all([addressesOf('shared..test').catch(codeOf), addressesOf('later..test').catch(codeOf)]);
      require('node:worker_threads').parentPort.postMessage(answers);
    })`,
    { eval: true, workerData, transferList: [workerData.lookupPort] },
  );
  const ended = Promise.all([once(worker, 'message'), once(worker, 'exit')]);
  // Requests arrive in their order, so the first has arrived before the second is held.
  await expect.poll(() => held.map(({ name }) => name)).toEqual(['shared..test', 'later..test']);
  held.pop()!.done(Object.assign(new Error('down'), { code: 'EAI_AGAIN' }));
  held.pop()!.done(null, HERE);
  expect(await here).toEqual(['127.0.0.1']);
  expect(await ended).toEqual([[[['127.0.0.1'], 'EAI_AGAIN']], [0]]);
});
