// Connects a node to the cluster that it follows, or that follows it.
import { OperationalError } from '../base/errors.ts';
import type { Config } from '../server/config/config.ts';
import type { Dial } from '../server/follow/remote.ts';
import type { NodeTls } from './node-tls.ts';
import { parseAddress, RespClient } from './resp-client.ts';

const CONNECT_MS_MAX = 3000;
/** Longest time without a byte. A link asks many times a second, and a node answers within a few elections. */
const SILENCE_MS_MAX = 15_000;

export function followDial(config: Config, tls: NodeTls | undefined): Dial {
  return async (address, isTls) => {
    if (isTls && tls === undefined)
      throw new OperationalError(
        'CONFIG',
        `this node needs TLS itself to reach ${address} by TLS (directive tls-port)`,
      );
    const { 'follow-user': user, 'follow-password': password } = config.values;
    const client = await RespClient.connect(
      {
        ...parseAddress(address, password),
        user: user === '' ? undefined : user,
        passwordFrom: 'the directive follow-password',
        tls: isTls ? () => tls!.identity : undefined,
      },
      CONNECT_MS_MAX,
    );
    client.limitSilence(SILENCE_MS_MAX);
    return {
      address,
      localHost: client.localHost,
      ask: (words) => {
        const reply = client.send(words);
        client.flush();
        return reply;
      },
      close: () => client.close(),
    };
  };
}
