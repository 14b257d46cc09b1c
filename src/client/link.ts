// Opens the links: all connections from a node or its snapshotter to the client port of another node. A link without TLS
// is encrypted by a secret that both sides have (src/base/link-keys.ts), before anything else is sent.
//
// What must hold: anybody on the network can forge a refusal to encrypt. So the caller's own knowledge decides whether
// a password may be sent in clear, and never the answer alone.
import { randomUUID } from 'node:crypto';
import { errorText, OperationalError } from '../base/errors.ts';
import { linkKey, linkProof, secretOfPassword, STARTTLS } from '../base/link-keys.ts';
import { connectByKey } from '../platform/tls-by-key.ts';
import { CommandRefused, CONNECT_MS_MAX, errorOf, passwordOf, type RespAddress, RespClient } from './resp-client.ts';

export interface LinkOptions {
  /** Cluster-secrets, in the order in which they are offered. */
  readonly secrets: ReadonlyArray<string | undefined>;
  /** True if the password may be sent in clear to a node that does not know STARTTLS, as one of release 0.17. */
  readonly mayBeOlder?: boolean;
  /** Longest wait for each of the connection, its encryption and the login. */
  readonly msMax?: number;
}

export interface Link {
  readonly client: RespClient;
  /** Reason why the link is in clear: the other node cannot encrypt, or has none of the secrets. */
  readonly whyClear?: 'older' | 'no-secret';
}

interface Offer {
  readonly secret: string;
  /** Set for a password. */
  readonly user?: string;
}

export const isWrong = (reply: string): boolean => reply.startsWith('WRONGPASS');

/** Connects, encrypts and logs in. A link without a password is opened in clear if the other node does not encrypt. */
export async function openLink(to: RespAddress, options: LinkOptions): Promise<Link> {
  const { secrets, mayBeOlder = false, msMax = CONNECT_MS_MAX } = options;
  if (to.tls !== undefined || to.path !== undefined) return { client: await RespClient.connect(to, msMax) };
  const password = passwordOf(to);
  const offers: Offer[] = secrets.flatMap((secret) => (secret ? { secret } : []));
  if (password !== '') offers.push({ secret: secretOfPassword(password), user: to.user ?? 'default' });
  const outcome = offers.length === 0 ? undefined : await encrypted(to, offers, msMax);
  if (outcome instanceof RespClient) return { client: await outcome.logIn(to, msMax) };
  const isOlder = outcome?.startsWith('ERR unknown command') === true;
  if (outcome !== undefined && password !== '' && !(isOlder && mayBeOlder))
    throw refusal(to, outcome, isOlder, secrets.length > 0);
  const whyClear = outcome === undefined || isWrong(outcome) ? 'no-secret' : 'older';
  // The first connection is not used, since an older node with too many clients closes it.
  return { client: await RespClient.connect(to, msMax), whyClear };
}

/** Returns the encrypted connection, or the other node's last refusal. */
async function encrypted(to: RespAddress, offers: readonly Offer[], msMax: number): Promise<RespClient | string> {
  const plain = await RespClient.connect({ ...to, user: undefined, password: '' }, msMax);
  plain.limitSilence(msMax);
  let error = '';
  for (const { secret, user } of offers) {
    const nonce = randomUUID();
    const request = [STARTTLS, nonce, linkProof(secret, nonce), ...(user === undefined ? [] : [user])];
    const reply = await plain.sendNow(request);
    if (reply.kind === 'simple' && reply.text === 'OK') {
      plain.limitSilence(0);
      try {
        return new RespClient(await connectByKey(plain.handOver(), linkKey(secret, nonce), msMax), plain);
      } catch (thrown) {
        const message = `the link to ${plain.address} could not be encrypted: ${errorText(thrown)}`;
        throw new OperationalError('PEER', message, { cause: thrown });
      }
    }
    error = errorOf(reply) ?? 'an unknown reply';
    if (!isWrong(error)) break;
  }
  plain.close();
  return error;
}

function refusal(
  { host, port, passwordFrom }: RespAddress,
  reply: string,
  isOlder: boolean,
  takesSecrets: boolean,
): CommandRefused {
  const from = passwordFrom === undefined ? '' : ` (the password came from ${passwordFrom})`;
  // The reply of an older node repeats the nonce, so it differs each time.
  const why = isOlder
    ? 'answers like a node of release 0.17, which its cluster cannot have: check what is between the two, or use TLS'
    : `answered ${STARTTLS} with: ${reply}${from}`;
  const advice = takesSecrets && isWrong(reply) ? '; correct it, or give both sides the same cluster-secret' : '';
  return new CommandRefused(`no password is sent in clear, and ${host}:${port} ${why}${advice}`, reply);
}
