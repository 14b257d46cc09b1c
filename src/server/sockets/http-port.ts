// HTTP port: a few read-only pages for machines, and an app, the console. Shares its thread with the database's
// clients.
//
// What must hold:
// - A request has limited time and length, and a refusal says why.
// - A page costs no more than its text, however often it is requested (src/node/http-pages.ts).
// - Idle connections, and requests that the app answers slowly, never keep others from a page.
import { createServer, STATUS_CODES, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { OperationalError } from '../../base/errors.ts';
import {
  HTTP_BODY_BYTES_MAX,
  HTTP_CONNECTIONS_MAX,
  HTTP_HEAD_BYTES_MAX,
  HTTP_PROBES_MAX,
  HTTP_REQUEST_MS_MAX,
} from '../../base/limits.ts';
import type { HttpApp } from '../../base/interfaces/http.ts';
import { bindAddress, isMissingAddress } from '../../platform/bind-address.ts';

export interface HttpPage {
  readonly status: 200 | 503;
  readonly type: string;
  readonly body: string | Uint8Array;
}

export interface HttpPortOptions {
  readonly bind: readonly string[];
  /** TCP port; 0: any free one. */
  readonly port: number;
  /** Pages by their paths. */
  readonly pages: ReadonlyMap<string, () => HttpPage>;
  readonly app?: HttpApp;
  /** Called before each request is answered. */
  readonly requested?: () => void;
  /** Called with the error if the app throws. */
  readonly failed?: (thrown: unknown) => void;
  readonly requestMsMax?: number;
}

const TEXT = 'text/plain; charset=utf-8';
export const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8';

export const textPage = (status: HttpPage['status'], line: string): HttpPage => ({
  status,
  type: TEXT,
  body: `${line}\n`,
});

export class HttpPort {
  readonly #options: HttpPortOptions;
  readonly #servers: Server[] = [];
  /** Open connections, the least recently used first; true while one waits for the app. */
  readonly #connections = new Map<Socket, boolean>();

  constructor(options: HttpPortOptions) {
    this.#options = options;
  }

  /** Resolves with the port, which is the same at all addresses. */
  async listen(): Promise<number> {
    let port = 0;
    for (const entry of this.#options.bind) port = (await this.#open(entry, port || this.#options.port)) ?? port;
    if (port === 0)
      throw new OperationalError(
        'LISTEN',
        `none of the addresses ${this.#options.bind.join(' ')} can be bound; check http-bind and http-port`,
      );
    return port;
  }

  async #open(entry: string, port: number): Promise<number | undefined> {
    const { host, shown, isOptional } = bindAddress(entry);
    const requestMsMax = this.#options.requestMsMax ?? HTTP_REQUEST_MS_MAX;
    const server = createServer(
      {
        maxHeaderSize: HTTP_HEAD_BYTES_MAX,
        headersTimeout: requestMsMax,
        requestTimeout: requestMsMax,
        connectionsCheckingInterval: Math.ceil(requestMsMax / 5),
      },
      (request, response) => this.#answer(request, response),
    );
    server.on('connection', (socket) => this.#admit(socket));
    server.on('clientError', refuse);
    try {
      await new Promise<void>((resolve, reject) => {
        server.once('error', reject);
        server.listen({ host, port, ipv6Only: true }, resolve);
      });
    } catch (thrown) {
      if (isOptional && isMissingAddress(thrown as NodeJS.ErrnoException)) return undefined;
      await this.close();
      throw new OperationalError(
        'LISTEN',
        `cannot listen on ${shown} http-port ${port}: ${(thrown as Error).message}`,
        { cause: thrown },
      );
    }
    this.#servers.push(server);
    const address = server.address();
    return typeof address === 'object' ? address?.port : undefined;
  }

  #admit(socket: Socket): void {
    const connections = this.#connections;
    if (connections.size >= HTTP_CONNECTIONS_MAX) {
      const [idle] = [...connections].find(([, waits]) => !waits) ?? [];
      if (idle === undefined && connections.size >= HTTP_CONNECTIONS_MAX + HTTP_PROBES_MAX) {
        socket.end(plain(503, `no more than ${HTTP_CONNECTIONS_MAX} connections at one time`));
        return;
      }
      if (idle !== undefined) {
        connections.delete(idle);
        idle.destroy();
      }
    }
    connections.set(socket, false);
    socket.once('close', () => connections.delete(socket));
  }

  /** Marks the connection as just used; `waits`: for the app. */
  #use(socket: Socket, waits: boolean): void {
    if (this.#connections.delete(socket)) this.#connections.set(socket, waits);
  }

  #answer(request: IncomingMessage, response: ServerResponse): void {
    const { method = '', url = '' } = request;
    const { app, pages, requested } = this.#options;
    requested?.();
    const path = url.replace(/\?.*/, '');
    const page = pages.get(path);
    this.#use(request.socket, false);
    if (app?.owns(path) === true) {
      if (this.#connections.size > HTTP_CONNECTIONS_MAX) {
        response.setHeader('connection', 'close');
        return send(response, 503, TEXT, `no more than ${HTTP_CONNECTIONS_MAX} requests at one time\n`);
      }
      void this.#ask(app, path, request, response);
    } else if (method !== 'GET' && method !== 'HEAD') {
      // The request's body is not read.
      response.setHeader('connection', 'close').setHeader('allow', 'GET, HEAD');
      send(response, 405, TEXT, 'only GET and HEAD\n');
    } else if (page === undefined) {
      send(response, 404, TEXT, `not found; the pages are ${[...pages.keys()].join(', ')}\n`);
    } else {
      const { status, type, body } = page();
      send(response, status, type, body);
    }
  }

  /** Lets the app answer once the whole request has arrived. */
  async #ask(app: HttpApp, path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      const body = await bodyOf(request);
      if (body === undefined) {
        response.setHeader('connection', 'close');
        send(response, 413, TEXT, `a request may have at most ${HTTP_BODY_BYTES_MAX} bytes\n`);
        return;
      }
      const { socket, method = '', url = '', headers } = request;
      this.#use(socket, true);
      const answer = await app.answer({
        method: method === 'HEAD' ? 'GET' : method,
        path,
        query: new URLSearchParams(url.slice(path.length + 1)),
        headers: Object.fromEntries(
          Object.entries(headers).map(([name, value]) => [name, Array.isArray(value) ? value.join(', ') : value]),
        ),
        body,
        remoteAddr: addressText(socket.remoteAddress, socket.remotePort),
        localAddr: addressText(socket.localAddress, socket.localPort),
        isLoopback: LOOPBACK.test(socket.remoteAddress ?? ''),
      });
      response
        .writeHead(answer.status, { 'content-length': Buffer.byteLength(answer.body), ...answer.headers })
        .end(answer.body);
    } catch (thrown) {
      // A client may disconnect while it sends.
      if (request.destroyed && !request.complete) return;
      this.#options.failed?.(thrown);
      if (response.headersSent) response.destroy();
      else send(response, 500, TEXT, 'internal error: see the log of the node\n');
    } finally {
      this.#use(request.socket, false);
    }
  }

  async close(): Promise<void> {
    await Promise.all(
      this.#servers.splice(0).map((server) => {
        const closed = new Promise((resolve) => server.close(resolve));
        server.closeAllConnections();
        return closed;
      }),
    );
  }
}

const LOOPBACK = /^(127(\.\d+){3}|::1|::ffff:127(\.\d+){3})$/;

function addressText(host = '?', port = 0): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;
}

/** Returns undefined if the body is too long; the rest is not read. */
async function bodyOf(request: IncomingMessage): Promise<Uint8Array | undefined> {
  if (Number(request.headers['content-length'] ?? 0) > HTTP_BODY_BYTES_MAX) return undefined;
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes > HTTP_BODY_BYTES_MAX) return undefined;
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}

/** Sends a response. Node.js omits the body for HEAD. */
function send(response: ServerResponse, status: number, type: string, body: string | Uint8Array): void {
  response
    .writeHead(status, { 'content-type': type, 'content-length': Buffer.byteLength(body), 'cache-control': 'no-store' })
    .end(body);
}

function plain(status: number, text: string): string {
  return `HTTP/1.1 ${status} ${STATUS_CODES[status]}\r\ncontent-type: ${TEXT}\r\ncontent-length: ${Buffer.byteLength(text) + 1}\r\nconnection: close\r\n\r\n${text}\n`;
}

/** Refuses an unreadable request: too long, too slow, or not HTTP. */
function refuse(error: NodeJS.ErrnoException, socket: Duplex): void {
  if (!socket.writable || error.code === 'ECONNRESET') {
    socket.destroy();
    return;
  }
  if (error.code === 'HPE_HEADER_OVERFLOW')
    socket.end(plain(431, `the headers of a request may have at most ${HTTP_HEAD_BYTES_MAX} bytes`));
  else if (error.code === 'ERR_HTTP_REQUEST_TIMEOUT') socket.end(plain(408, 'the request took too long to arrive'));
  else socket.end(plain(400, "this is not HTTP; Redis clients connect to 'port'"));
}
