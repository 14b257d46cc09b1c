// Keys that encrypt a link: a connection from a node or its snapshotter to a client port without TLS.
//
//   STARTTLS <nonce> <proof>          by a cluster-secret
//   STARTTLS <nonce> <proof> <user>   by a password of that user
//
// After WRONGPASS the caller may offer another secret. After OK both sides speak TLS 1.3 with a pre-shared key, which
// proves the secret to each. That is no login: the caller logs in afterwards. STARTTLS is no command either: no table,
// rule or script knows it, so a node answers it at every machine version, and while it loads.
//
// What must hold: the secret is never sent, an empty one gives no key, and a proof tells nothing about the key. A
// recorded proof lets an attacker test guesses of its secret, so a password is offered last.
import { hmacHex, sha256Hex } from './sha.ts';

export const STARTTLS = 'STARTTLS';

export const STARTTLS_MISPLACED = `ERR ${STARTTLS} must come first and alone, on a TCP connection without TLS`;
export const OTHER_SECRET = 'WRONGPASS this node has another cluster-secret';

export const linkProof = (secret: string, nonce: string): string => hmacHex(secret, `holdfast link proof\n${nonce}`);

export const linkKey = (secret: string, nonce: string): Uint8Array =>
  Buffer.from(hmacHex(secret, `holdfast link key\n${nonce}`), 'hex');

/** Returns the key of the secret that the proof fits. Compares hashes, so that the time taken tells nothing. */
export function provenKey(
  secrets: ReadonlyArray<string | undefined>,
  nonce: string,
  proof: string,
): Uint8Array | undefined {
  const given = sha256Hex(proof);
  const secret = secrets.find((one) => one && sha256Hex(linkProof(one, nonce)) === given);
  return secret === undefined ? undefined : linkKey(secret, nonce);
}

/** Returns the secret that stands for a password: its hash, which is all that a cluster keeps of it. */
export const secretOfPassword = (password: string): string => sha256Hex(Buffer.from(password).toString('latin1'));
