// Login of one shard's node at another's, by the cluster-secret. It does not depend on users, since shards must reach
// each other while their users differ: that is how a shard that was down learns a new password.
//
//   HOLDFAST SHARDLOGIN                  → the server's nonce
//   HOLDFAST SHARDLOGIN <nonce> <proof>  → "<server's shard> <proof>"
//
// What must hold:
// - The secret is never sent, a nonce counts once, and the server proves nothing before the client has.
// - Two nodes that can encrypt never talk in clear, whatever an attacker between them answers to STARTTLS. A client
//   that has fallen back to clear says so in its nonce, which its proof covers. Only release 0.17 accepts that.
import { afterRefusal, type ClusterSecrets } from '../../../base/cluster-secrets.ts';
import { OperationalError } from '../../../base/errors.ts';
import { type Entropy, randomHex } from '../../../base/interfaces/entropy.ts';
import type { Job } from '../../../base/job.ts';
import { hmacHex, sha256Hex } from '../../../base/sha.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';
import type { Connection } from '../../../server/links/connection.ts';
import type { TextOrError } from '../machine/api.ts';
import { askNow, bulkTextOf } from './replies.ts';

const NONCE_DIGITS = 32;
const FALLEN_BACK = 'clear-';
const WRONG_PROOF = { error: 'WRONGPASS the shards do not have the same cluster-secret' };
const DOWNGRADED = { error: 'ERR both shards can encrypt, but something between them has prevented it' };

const proofOf = (secret: string, ...parts: readonly string[]): string =>
  hmacHex(secret, ['holdfast shard', ...parts].join('\n'));

/** Compares hashes, so that the time taken tells nothing about the proof. */
const isSame = (given: string, expected: string): boolean => sha256Hex(given) === sha256Hex(expected);

export class ShardLogins {
  readonly #shard: string;
  readonly #secrets: ClusterSecrets;
  readonly #entropy: Entropy;
  readonly #challenges = new WeakMap<object, string>();
  readonly #byPreviousSecret = new WeakSet<object>();

  constructor(shard: string, secrets: ClusterSecrets, entropy: Entropy) {
    this.#shard = shard;
    this.#secrets = secrets;
    this.#entropy = entropy;
  }

  challenge(session: object): string {
    const nonce = randomHex(this.#entropy, NONCE_DIGITS);
    this.#challenges.set(session, nonce);
    return nonce;
  }

  /** Returns the server's answer, or the error if the login is refused. */
  verify(session: object, nonce: string, proof: string): TextOrError {
    const challenge = this.#challenges.get(session);
    this.#challenges.delete(session);
    if (challenge === undefined) return WRONG_PROOF;
    const secret = this.#secrets.find(
      (one) => one !== undefined && isSame(proof, proofOf(one, 'client', challenge, nonce)),
    );
    if (secret === undefined) return WRONG_PROOF;
    if (nonce.startsWith(FALLEN_BACK)) return DOWNGRADED;
    if (secret !== this.#secrets[0]) this.#byPreviousSecret.add(session);
    return `${this.#shard} ${proofOf(secret, 'server', challenge, nonce, this.#shard)}`;
  }

  /** Returns those of the sessions that have logged in with the previous secret. */
  byPreviousSecret<Session extends object>(sessions: Iterable<Session>): Session[] {
    return this.#secrets[1] === undefined ? [] : [...sessions].filter((one) => this.#byPreviousSecret.has(one));
  }

  /** Logs in as a client. Returns the name of the server's shard. */
  *logIn(connection: Connection, secrets = this.#secrets): Job<string> {
    const { address } = connection;
    const ask = (...args: readonly string[]): Job<RespValue> => askNow(connection, ['HOLDFAST', 'SHARDLOGIN', ...args]);
    const [secret] = secrets;
    const challenge = bulkTextOf(yield* ask(), address);
    const nonce = (connection.isClear === true ? FALLEN_BACK : '') + randomHex(this.#entropy, NONCE_DIGITS);
    const reply = yield* ask(nonce, proofOf(secret, 'client', challenge, nonce));
    const fallback = reply.kind === 'error' && reply.text.startsWith('WRONGPASS') ? afterRefusal(secrets) : undefined;
    if (fallback !== undefined) return yield* this.logIn(connection, fallback);
    const [shard = '', proof = ''] = bulkTextOf(reply, address).split(' ');
    if (isSame(proof, proofOf(secret, 'server', challenge, nonce, shard))) return shard;
    throw new OperationalError('PEER', `${address} does not know this node's cluster-secret`);
  }
}
