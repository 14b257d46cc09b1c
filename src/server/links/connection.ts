// Connection from this node to the client port of another cluster's node. Real: src/node/dial.ts. Replies come by
// callback, so that the simulation decides when a job goes on.
import type { OperationalError } from '../../base/errors.ts';
import type { RespValue } from '../../resp/reply-parser.ts';

/** Argument of a command. */
export type Arg = string | number | Uint8Array;

export interface Connection {
  readonly address: string;
  /** This machine's address on the connection; known once a reply has come. */
  readonly localHost: string;
  /** True if the other node has refused to encrypt; known once a reply has come. */
  readonly isClear?: boolean;
  /** True once the connection has ended, or could not be made. */
  readonly closed: boolean;
  /**
   * Calls back once, later, and in the order of the calls: with the reply, which may be an error reply, or with the
   * reason why the connection could not be made, was lost, or was silent for too long.
   */
  ask(args: readonly Arg[], done: (reply: RespValue | OperationalError) => void): void;
  /** Replaces `silenceMsMax` from now on. */
  limitSilence(ms: number): void;
  close(): void;
}

export interface DialOptions {
  /** With TLS, the node shows its own certificate. Otherwise a shared secret encrypts (src/client/link.ts). */
  readonly isTls: boolean;
  /** Login by AUTH. `passwordFrom` names the password's origin in errors. */
  readonly login?: { readonly user: string | undefined; readonly password: string; readonly passwordFrom: string };
  /** True if the other node may be of release 0.17, which takes the password only in clear. */
  readonly mayBeOlder?: boolean;
  /** Longest wait for the connection, and again for the login. */
  readonly connectMsMax: number;
  /** Time without a byte either way that ends the connection; 0: none. */
  readonly silenceMsMax: number;
}

/** Begins to connect to "host:port"; questions wait for that. Throws an OperationalError if it cannot begin. */
export type Dial = (address: string, options: DialOptions) => Connection;
