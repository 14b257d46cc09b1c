// Login of one shard's node at another's, by the cluster-secret. It does not depend on users, since shards must reach
// each other while their users differ: that is how a shard that was down learns a new password.
//
//   HOLDFAST SHARDLOGIN                  → the server's nonce
//   HOLDFAST SHARDLOGIN <nonce> <proof>  → "<server's shard> <proof>"
//
// What must hold: the secret is never sent, a nonce counts once, and the server proves nothing before the client has.
import { OperationalError } from '../../../base/errors.ts';
import { type Entropy, randomHex } from '../../../base/interfaces/entropy.ts';
import type { Job } from '../../../base/job.ts';
import { hmacHex, sha256Hex } from '../../../base/sha.ts';
import type { Connection } from '../../../server/links/connection.ts';
import { askNow, bulkTextOf } from './replies.ts';

const NONCE_DIGITS = 32;

const proofOf = (secret: string, ...parts: readonly string[]): string =>
  hmacHex(secret, ['holdfast shard', ...parts].join('\n'));

/** Compares hashes, so that the time taken tells nothing about the proof. */
const isSame = (given: string, expected: string): boolean => sha256Hex(given) === sha256Hex(expected);

export class ShardLogins {
  readonly #shard: string;
  readonly #secret: string;
  readonly #entropy: Entropy;
  readonly #challenges = new WeakMap<object, string>();

  constructor(shard: string, secret: string, entropy: Entropy) {
    this.#shard = shard;
    this.#secret = secret;
    this.#entropy = entropy;
  }

  challenge(session: object): string {
    const nonce = randomHex(this.#entropy, NONCE_DIGITS);
    this.#challenges.set(session, nonce);
    return nonce;
  }

  /** Returns the server's answer, or undefined if the proof is wrong. */
  verify(session: object, nonce: string, proof: string): string | undefined {
    const challenge = this.#challenges.get(session);
    this.#challenges.delete(session);
    if (challenge === undefined || !isSame(proof, proofOf(this.#secret, 'client', challenge, nonce))) return undefined;
    return `${this.#shard} ${proofOf(this.#secret, 'server', challenge, nonce, this.#shard)}`;
  }

  /** Logs in as a client. Returns the name of the server's shard. */
  *logIn(connection: Connection): Job<string> {
    function* ask(...words: readonly string[]): Job<string> {
      return bulkTextOf(yield* askNow(connection, ['HOLDFAST', 'SHARDLOGIN', ...words]), connection.address);
    }
    const challenge = yield* ask();
    const nonce = randomHex(this.#entropy, NONCE_DIGITS);
    const [shard = '', proof = ''] = (yield* ask(nonce, proofOf(this.#secret, 'client', challenge, nonce))).split(' ');
    if (isSame(proof, proofOf(this.#secret, 'server', challenge, nonce, shard))) return shard;
    throw new OperationalError('PEER', `${connection.address} does not know this node's cluster-secret`);
  }
}
