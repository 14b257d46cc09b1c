// Order that MIGRATE gives to the node, which carries it out (src/client/migration.ts).

export interface Migration {
  readonly host: string;
  readonly port: string;
  readonly db: number;
  readonly targetDb: string;
  /** Limit for each reply of the other server. */
  readonly timeoutMs: number;
  readonly keys: readonly Uint8Array[];
  /** Keeps the keys here as well. */
  readonly copies: boolean;
  readonly replaces: boolean;
  /** Arguments of AUTH; empty: none is sent. */
  readonly credentials: readonly Uint8Array[];
}
