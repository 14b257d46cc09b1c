// Connects a node to the cluster that it follows, or that follows it.
import { errorText, OperationalError } from '../base/errors.ts';
import type { Dial } from '../features/standby/server/dial.ts';
import type { Config } from '../server/config/config.ts';
import type { NodeTls } from './node-tls.ts';
import { parseAddress, RespClient } from './resp-client.ts';

const CONNECT_MS_MAX = 3000;
/** Longest time without a byte. A link asks many times a second, and a node answers within a few elections. */
const SILENCE_MS_MAX = 15_000;

export function followDial(config: Config, tls: NodeTls | undefined): Dial {
  return (address, isTls) => {
    if (isTls && tls === undefined)
      throw new OperationalError(
        'CONFIG',
        `this node needs TLS itself to reach ${address} by TLS (directive tls-port)`,
      );
    const { 'follow-user': user, 'follow-password': password } = config.values;
    const connecting = RespClient.connect(
      {
        ...parseAddress(address, password),
        user: user === '' ? undefined : user,
        passwordFrom: 'the directive follow-password',
        tls: isTls ? () => tls!.identity : undefined,
      },
      CONNECT_MS_MAX,
    );
    let localHost = '';
    const connected = connecting.then((client) => {
      client.limitSilence(SILENCE_MS_MAX);
      localHost = client.localHost;
      return client;
    });
    // A failure to connect is the answer to each question, and needs no other handling.
    const close = (): void => void connected.then((client) => client.close()).catch(() => undefined);
    connected.catch(() => undefined);
    return {
      address,
      get localHost() {
        return localHost;
      },
      ask: (words, done) => {
        const asked = connected.then((client) => {
          const reply = client.send(words);
          client.flush();
          return reply;
        });
        void asked.then(done, (thrown: unknown) =>
          done(thrown instanceof OperationalError ? thrown : new OperationalError('PEER', errorText(thrown))),
        );
      },
      allowSilence: (moreMs) =>
        void connected.then((client) => client.limitSilence(SILENCE_MS_MAX + Math.ceil(moreMs))).catch(() => undefined),
      close,
    };
  };
}
