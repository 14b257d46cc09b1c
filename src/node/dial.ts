// Connects a node to the nodes of other clusters (src/server/links/connection.ts).
import { errorText, OperationalError } from '../base/errors.ts';
import { RespClient } from '../client/resp-client.ts';
import type { RespValue } from '../resp/reply-parser.ts';
import type { Connection, Dial, Arg } from '../server/links/connection.ts';
import type { NodeTls } from './node-tls.ts';

export function dialWith(tls: Pick<NodeTls, 'identity'> | undefined): Dial {
  return (address, { isTls, login, connectMsMax, silenceMsMax }) => {
    if (isTls && tls === undefined)
      throw new OperationalError(
        'CONFIG',
        `this node needs TLS itself to reach ${address} by TLS (directive tls-port)`,
      );
    const colon = address.lastIndexOf(':');
    const to = { host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(address.slice(colon + 1)) };
    const how = { password: '', ...login, tls: isTls ? () => tls!.identity : undefined };
    const connection = new ClientConnection(address, RespClient.connect({ ...to, ...how }, connectMsMax));
    connection.limitSilence(silenceMsMax);
    return connection;
  };
}

const failureIn = (thrown: unknown): OperationalError =>
  thrown instanceof OperationalError ? thrown : new OperationalError('PEER', errorText(thrown));

type Outcome = RespClient | OperationalError;

class ClientConnection implements Connection {
  readonly address: string;
  localHost = '';
  /** Undefined while connecting. */
  #outcome: Outcome | undefined;
  readonly #early: Array<(outcome: Outcome) => void> = [];

  constructor(address: string, connecting: Promise<RespClient>) {
    this.address = address;
    void connecting.catch(failureIn).then((outcome) => {
      this.#outcome = outcome;
      if (outcome instanceof RespClient) this.localHost = outcome.localHost;
      for (const use of this.#early.splice(0)) use(outcome);
    });
  }

  get closed(): boolean {
    return this.#outcome instanceof RespClient ? this.#outcome.closed : this.#outcome !== undefined;
  }

  #afterConnect(use: (outcome: Outcome) => void): void {
    if (this.#outcome === undefined) this.#early.push(use);
    else use(this.#outcome);
  }

  ask(args: readonly Arg[], done: (reply: RespValue | OperationalError) => void): void {
    this.#afterConnect((outcome) => {
      if (outcome instanceof OperationalError) return queueMicrotask(() => done(outcome));
      void outcome.sendNow(args).then(done, (thrown: unknown) => done(failureIn(thrown)));
    });
  }

  limitSilence(ms: number): void {
    this.#afterConnect((outcome) => outcome instanceof RespClient && outcome.limitSilence(ms));
  }

  close(): void {
    this.#afterConnect((outcome) => outcome instanceof RespClient && outcome.close());
  }
}
