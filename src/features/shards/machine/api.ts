// Part of the server that the commands between shards use.
import { Key } from '../../../base/registry.ts';

export type TextOrError = string | { readonly error: string };

type Done = (answer: TextOrError) => void;

export interface OtherShardsApi {
  readonly logins: {
    challenge(session: object): string;
    /** Returns the server's answer, or undefined if the proof is wrong. */
    verify(session: object, nonce: string, proof: string): TextOrError;
  };
  /** Answers HOLDFAST SHARDASK. */
  answer(topic: string, args: readonly Buffer[], session: number, done: Done): void;
  /** Answers HOLDFAST SHARDS. */
  describe(done: Done): void;
}

export interface ShardsApi {
  /** Undefined unless the directive shard is set. */
  readonly links:
    | {
        readonly others: OtherShardsApi;
        readonly backupBarrier: Readonly<Record<'hold' | 'release', (session: number, done: Done) => void>>;
      }
    | undefined;
}

export const SHARDS_API = new Key<ShardsApi>('the service of shards');
