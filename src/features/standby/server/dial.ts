// Connection to a node of another cluster, as the platform or the simulation provides it.
import type { OperationalError } from '../../../base/errors.ts';
import type { RespValue } from '../../../resp/reply-parser.ts';

export interface Remote {
  readonly address: string;
  /** This machine's address on the connection; known once a reply has come. */
  readonly localHost: string;
  /**
   * Calls back once, later, and in the order of the calls: with the reply, which may be an error reply, or with the
   * reason why the connection could not be made, was lost, or was silent for too long.
   */
  ask(words: ReadonlyArray<string | number>, done: (reply: RespValue | OperationalError) => void): void;
  /** Lets the other node be silent this much longer than usual, from now on. */
  allowSilence?(moreMs: number): void;
  close(): void;
}

/** Begins to connect, and to log in as follow-user. Questions wait for that. */
export type Dial = (address: string, isTls: boolean) => Remote;
