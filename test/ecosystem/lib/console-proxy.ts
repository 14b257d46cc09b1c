// A reverse proxy before a console on this machine, set up as the manual says. It can end TLS, and lose replies.
import { once } from 'node:events';
import * as http from 'node:http';
import * as https from 'node:https';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';

/** The proxy's certificate and key, in PEM. */
interface Identity {
  readonly cert: Buffer;
  readonly key: Buffer;
}

/** `cut`: the connection breaks. `bad-gateway`: the proxy sends its own error page. `resend`: it asks the node again. */
type Loss = 'cut' | 'bad-gateway' | 'resend';

export class ConsoleProxy {
  readonly #server: http.Server;
  readonly #scheme: string;
  readonly #nodePort: number;
  #losses: { readonly pattern: RegExp; readonly loss: Loss; left: number } | undefined;
  /** Replies that the node has given and the proxy has lost. */
  lostReplies = 0;

  private constructor(nodePort: number, identity: Identity | undefined) {
    this.#nodePort = nodePort;
    this.#scheme = identity === undefined ? 'http' : 'https';
    this.#server = identity === undefined ? http.createServer() : https.createServer(identity);
    this.#server.on('request', (request: http.IncomingMessage, response: http.ServerResponse) => {
      this.#serve(request, response).catch(() => badGateway(response));
    });
  }

  static async start(nodePort: number, identity?: Identity): Promise<ConsoleProxy> {
    const proxy = new ConsoleProxy(nodePort, identity);
    await once(proxy.#server.listen(0, '127.0.0.1'), 'listening');
    return proxy;
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port;
  }

  get url(): string {
    return `${this.#scheme}://127.0.0.1:${this.port}/`;
  }

  /** Loses the replies to the next requests whose path or body matches, after the node has run them. */
  cutReplyTo(pattern: RegExp, times = 1, loss: Loss = 'cut'): void {
    this.#losses = { pattern, loss, left: times };
  }

  close(): void {
    this.#server.close().closeAllConnections();
  }

  async #serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const body = await buffer(request);
    let answer = await this.#forward(request, body);
    const losses = this.#losses;
    if (losses !== undefined && losses.left > 0 && losses.pattern.test(`${request.url} ${body.toString()}`)) {
      losses.left--;
      this.lostReplies++;
      if (losses.loss === 'cut') return void request.socket.destroy();
      if (losses.loss === 'bad-gateway') return badGateway(response);
      answer = await this.#forward(request, body);
    }
    response.writeHead(answer.status, answer.headers).end(answer.body);
  }

  async #forward({ headers, method, url }: http.IncomingMessage, body: Buffer) {
    const request = http.request({
      host: '127.0.0.1',
      port: this.#nodePort,
      method,
      path: url,
      headers: { ...headers, 'x-forwarded-for': '127.0.0.1', 'x-forwarded-proto': this.#scheme },
    });
    const [answer] = (await once(request.end(body), 'response')) as [http.IncomingMessage];
    return { status: answer.statusCode ?? 502, headers: answer.headers, body: await buffer(answer) };
  }
}

function badGateway(response: http.ServerResponse): void {
  response.writeHead(502, { 'content-type': 'text/html' }).end('<h1>502 Bad Gateway</h1>');
}
