// Interface to the redis-servers that replicate this node. Implemented by src/server/replicas/replicas.ts.

export interface ReplicaTraits {
  /** Accepts a file of unknown length. */
  takesMark?: boolean;
  /** Wants the file only, without later changes. */
  isFileOnly?: boolean;
  /** Wants only the functions. */
  isFunctionsOnly?: boolean;
  /** Valkey 9 or later; others do not tell their version. */
  isValkey?: boolean;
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
