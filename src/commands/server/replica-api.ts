// Interface to the redis-servers that replicate this node. Implemented by src/server/replicas/replicas.ts.

export interface ReplicaTraits {
  /** The replica sent `REPLCONF capa eof`: it accepts an RDB file with a random delimiter instead of a length. */
  hasCapaEof?: boolean;
  /** The replica sent `REPLCONF rdb-only 1`: it wants the RDB file, and no later changes. */
  isFileOnly?: boolean;
  /** The replica sent `REPLCONF rdb-filter-only`: it wants the functions, and no keys. */
  isFunctionsOnly?: boolean;
  /** The replica is Valkey 9 or later. Other servers do not send their version. */
  isValkey?: boolean;
  /**
   * The replica may read only short backlens (src/store/memory/ambiguous-entries.ts). Valkey names its release. Redis does
   * not, but only its releases from 8.0 on send `REPLCONF capa rdb-channel-repl`.
   */
  mayLackLongBacklens?: boolean;
  port?: number;
}

/** Stock redis-server that replicates from this node. */
export interface StockReplica {
  readonly address: string;
  /** 0 if unknown. */
  readonly port: number;
  /** Has all data, and gets the changes. */
  readonly isOnline: boolean;
  /** Bytes sent but not acknowledged. */
  readonly behindBytes: number;
}

export interface ReplicaApi<S> {
  say(session: S, traits: ReplicaTraits): void;
  acknowledged(session: S, offset: number): void;
  /** Sends all data, and then every change. The replica counts the bytes of the changes from `offset` on. */
  begin(session: S, offset: number): void;
}
