// The HTTP port: whatever is sent, it gets an answer in words, and the port serves on.
import { get } from 'node:http';
import net from 'node:net';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { HTTP_CONNECTIONS_MAX, HTTP_HEAD_BYTES_MAX, HTTP_PROBES_MAX } from '../../../src/base/limits.ts';
import type { HttpAnswer } from '../../../src/base/interfaces/http.ts';
import { HttpPort, type HttpPage } from '../../../src/server/sockets/http-port.ts';
import { until } from '../../e2e/lib/until.ts';

let http: HttpPort;
let port: number;
let made = 0;
/** Number of pages made before each request. */
let requests: number[] = [];
/** Answer the requests that the app has. */
let answers: ((answer: HttpAnswer) => void)[] = [];

beforeEach(async () => {
  made = 0;
  requests = [];
  answers = [];
  http = new HttpPort({
    bind: ['127.0.0.1', '-::1'],
    port: 0,
    requestMsMax: 200,
    requested: () => void requests.push(made),
    pages: new Map<string, () => HttpPage>([
      ['/page', () => ({ status: 200, type: 'text/plain', body: `page ${++made}\n` })],
      ['/no', () => ({ status: 503, type: 'text/plain', body: 'not now\n' })],
    ]),
    app: { owns: (path) => path === '/slow', answer: () => new Promise((resolve) => answers.push(resolve)) },
  });
  port = await http.listen();
});
afterEach(() => http.close());

/** All that comes until the other side closes; `bytes` are sent first, and the connection is left open. */
function sent(bytes: string): Promise<string> {
  return new Promise((resolve, reject) => {
    let text = '';
    const socket = net.connect(port, '127.0.0.1', () => socket.write(bytes, 'latin1'));
    socket
      .on('data', (chunk: Buffer) => (text += chunk.toString('latin1')))
      .on('close', () => resolve(text))
      .on('error', reject);
  });
}

const page = (path: string): Promise<number | undefined> =>
  new Promise((resolve, reject) => {
    get({ port, path, agent: false }, (response) => response.resume().on('end', () => resolve(response.statusCode))).on(
      'error',
      reject,
    );
  });
const closing = (line: string): string => `${line} HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n`;

test('pages, their heads alone, and what there is instead of others', async () => {
  expect(await sent(closing('GET /page?x=1'))).toMatch(/^HTTP\/1\.1 200 OK\r\n[^]*\r\n\r\npage 1\n$/);
  expect(await sent(closing('HEAD /page'))).toMatch(/^HTTP\/1\.1 200 OK\r\n[^]*content-length: 7\r\n[^]*\r\n\r\n$/);
  expect(await sent(closing('GET /no'))).toMatch(/^HTTP\/1\.1 503 [^]*not now\n$/);
  expect(await sent(closing('GET /../etc/passwd'))).toMatch(/^HTTP\/1\.1 404 [^]*the pages are \/page, \/no\n$/);
});

test('each request is announced before its page is made, so that a follower can catch up', async () => {
  await page('/page');
  await page('/page');
  expect(requests).toEqual([0, 1]);
});

test('garbage, heads that are long or slow, and other methods are refused in words, and cost no page', async () => {
  expect(await sent('*1\r\n$4\r\nPING\r\n')).toMatch(/^HTTP\/1\.1 400 [^]*this is not HTTP/);
  expect(await sent('\x16\x03\x01\x02\x00\x01\x00')).toMatch(/^HTTP\/1\.1 400 /);
  expect(await sent(`GET /page HTTP/1.1\r\nHost: a\r\nX: ${'x'.repeat(HTTP_HEAD_BYTES_MAX)}\r\n\r\n`)).toMatch(
    /^HTTP\/1\.1 431 [^]*8192 bytes/,
  );
  expect(await sent('GET /page HTTP/1.1\r\nHost:')).toMatch(/^HTTP\/1\.1 408 [^]*too long/);
  expect(await sent('')).toMatch(/^HTTP\/1\.1 408 /);
  expect(await sent('POST /page HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\nabc')).toMatch(
    /^HTTP\/1\.1 405 [^]*only GET and HEAD/,
  );
  expect(made).toBe(0);
  expect(await page('/page')).toBe(200);
});

/** Connections that have sent this, and stay open. */
const hold = (count: number, bytes: string): Promise<net.Socket[]> =>
  Promise.all(
    Array.from(
      { length: count },
      () =>
        new Promise<net.Socket>((resolve) => {
          const socket = net.connect(port, '127.0.0.1', () => socket.write(bytes, () => resolve(socket)));
          socket.on('error', () => {}).resume();
        }),
    ),
  );

test('idle connections make room for others', async () => {
  await hold(HTTP_CONNECTIONS_MAX, 'GET /page HTTP/1.1\r\nHost: a\r\n\r\n');
  expect(await page('/page')).toBe(200);
  await hold(HTTP_CONNECTIONS_MAX, 'GET /page HTTP/1.1\r\nHo');
  expect(await page('/page')).toBe(200);
});

test('while the app is busy with as many requests as it may have, pages are served, and another request is told so', async () => {
  await hold(HTTP_CONNECTIONS_MAX, 'GET /slow HTTP/1.1\r\nHost: a\r\n\r\n');
  await until('all to be asked', () => answers.length === HTTP_CONNECTIONS_MAX);
  expect(await page('/page')).toBe(200);
  expect(await sent(closing('GET /slow'))).toMatch(/^HTTP\/1\.1 503 [^]*no more than 32 requests/);
  await hold(HTTP_PROBES_MAX, '');
  expect(await page('/page')).toBe(200);
  for (const answer of answers) answer({ status: 200, headers: {}, body: '' });
  const again = page('/slow');
  await until('one more to be asked', () => answers.length === HTTP_CONNECTIONS_MAX + 1);
  answers.at(-1)!({ status: 200, headers: {}, body: '' });
  expect(await again).toBe(200);
});
