// Connects a node to the nodes of other clusters (src/server/links/connection.ts).
import type { Alert } from '../base/alert.ts';
import { clusterSecretsOf } from '../base/cluster-secrets.ts';
import { errorText, OperationalError } from '../base/errors.ts';
import { type Link, openLink } from '../client/link.ts';
import { RespClient } from '../client/resp-client.ts';
import type { RespValue } from '../resp/reply-parser.ts';
import type { ConfigValues } from '../server/config/directives.ts';
import { clearLinkAlert } from '../server/links/clear-links.ts';
import type { Connection, Dial, Arg } from '../server/links/connection.ts';
import type { NodeTls } from './node-tls.ts';

type Values = Pick<ConfigValues, 'cluster-secret' | 'cluster-secret-previous' | 'node-id'>;

/** Opens this node's links, and raises an alert while one is in clear. */
export class Dialler {
  readonly #values: Values;
  readonly #tls: Pick<NodeTls, 'identity'> | undefined;
  /** Links in clear; some may have closed since. */
  #clear: Link[] = [];

  constructor(values: Values, tls: Pick<NodeTls, 'identity'> | undefined) {
    this.#values = values;
    this.#tls = tls;
  }

  readonly dial: Dial = (address, { isTls, login, mayBeOlder = false, connectMsMax, silenceMsMax }) => {
    const tls = this.#tls;
    if (isTls && tls === undefined)
      throw new OperationalError(
        'CONFIG',
        `this node needs TLS itself to reach ${address} by TLS (directive tls-port)`,
      );
    const colon = address.lastIndexOf(':');
    const to = { host: address.slice(0, colon).replace(/^\[(.*)\]$/, '$1'), port: Number(address.slice(colon + 1)) };
    const how = { password: '', ...login, tls: isTls ? () => tls!.identity : undefined };
    const options = { secrets: clusterSecretsOf(this.#values), mayBeOlder, msMax: connectMsMax };
    const opening = openLink({ ...to, ...how }, options).then((link) => {
      if (link.whyClear !== undefined) this.#clear = [...this.#openInClear, link];
      return link;
    });
    const connection = new ClientConnection(address, opening);
    connection.limitSilence(silenceMsMax);
    return connection;
  };

  get #openInClear(): Link[] {
    return this.#clear.filter(({ client }) => !client.closed);
  }

  ownAlerts(): Alert[] {
    const [link] = this.#openInClear;
    return link === undefined ? [] : [clearLinkAlert(this.#values['node-id'], link.client.address, link.whyClear)];
  }
}

const failureIn = (thrown: unknown): OperationalError =>
  thrown instanceof OperationalError ? thrown : new OperationalError('PEER', errorText(thrown));

type Outcome = RespClient | OperationalError;

class ClientConnection implements Connection {
  readonly address: string;
  localHost = '';
  isClear = false;
  /** Undefined while connecting. */
  #outcome: Outcome | undefined;
  readonly #early: Array<(outcome: Outcome) => void> = [];

  constructor(address: string, opening: Promise<Link>) {
    this.address = address;
    const opened = ({ client, whyClear }: Link): RespClient => {
      this.localHost = client.localHost;
      this.isClear = whyClear !== undefined;
      return client;
    };
    void opening.then(opened, failureIn).then((outcome) => {
      this.#outcome = outcome;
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
