// Connections of clients, as src/server sees them. Real: src/server/sockets/client-listener.ts. Built for the hot path:
// one event a read, one call a write, no promises, no streams.
//
// What must hold:
// - Each connection begins with one `connected`, then has any number of `data`, `ended` and `drained`, and ends with
//   one `closed`, whoever closed it. `closed` is never called from inside a call on the socket.
// - A chunk is valid only during the call: the next read of any connection overwrites it.
// - Buffers given to `write` belong to the socket until `done`. `done` is called exactly once, never from inside
//   `write`, also if the connection has failed or is closed; then perhaps after `closed`.
// - No `data` comes after `end` or `destroy`.

/** Address of a client that has reset its connection before the node accepted it. */
export const UNKNOWN_ADDRESS = '?:0';

/** Bytes that the kernel holds for a connection. */
export interface KernelQueues {
  /** Bytes that have arrived, and that this process has not read. */
  readonly inputBytes: number;
  /** Bytes that were written, and that the client's side has not taken. */
  readonly outputBytes: number;
}

export interface ClientSocket {
  /** Number for CLIENT ID, ascending and unique in this process. */
  readonly id: number;
  /** Address as in CLIENT LIST: "127.0.0.1:50000", "[::1]:50000", or "/path:0" for a unix socket. */
  readonly remoteAddr: string;
  readonly localAddr: string;
  /** File descriptor; −1 if the platform has none. */
  readonly fd: number;
  readonly isUnix: boolean;
  /** True if the client is on this machine (127.0.0.0/8, ::1 or a unix socket), so that protected mode admits it. */
  readonly isLoopback: boolean;
  /** True if the connection came through a port for TLS. */
  readonly isTls: boolean;
  /** True for a TCP connection that neither its port nor `encrypt` has encrypted. */
  readonly isClear?: boolean;
  /** True for the console's connections, which come through no port. */
  readonly isInProcess?: boolean;
  /** True if the last read was as long as it could be, so that the client has probably sent more. */
  readonly isEager?: boolean;
  /** Number of the I/O thread that owns the socket, from 1; absent on the engine thread. */
  readonly ioThread?: number;
  /** Bytes given to `write` that the kernel has not taken yet. */
  readonly bufferedBytes: number;
  /** Bytes of the current write that the kernel has not taken yet; falls while the client reads. */
  readonly sendingBytes: number;
  /** True if the buffers of all writes are free, even if their `done` has not been called yet. */
  readonly hasSentAll?: boolean;
  /** Costs two system calls. Returns undefined if the system does not tell. */
  kernelQueues?(): KernelQueues | undefined;
  /** True once `end` or `destroy` was called or the connection failed: further writes are dropped. */
  readonly closing: boolean;
  /** Sends bytes[0, end), which may be reused at once: what the kernel does not take is copied. For short replies. */
  writeShort(bytes: Uint8Array, end: number): void;
  write(buffers: readonly Uint8Array[], done: () => void): void;
  /**
   * Replies OK, and goes on in TLS with this pre-shared key. Only for a socket that `isClear`. Closes the connection
   * instead if more than `inputBytes` have come, or if the handshake fails.
   */
  encrypt?(key: Uint8Array, inputBytes: number): void;
  /** Stops reading, so that TCP holds the client back. With I/O threads, a read that is under way still arrives. */
  pause(): void;
  resume(): void;
  /**
   * Sends what was written, then closes. What the client still sends is discarded, and causes a reset that may lose the
   * last reply. With `lingers` the client gets a moment to close first, which avoids that.
   */
  end(lingers?: boolean): void;
  /** Closes at once; unsent bytes are lost. */
  destroy(): void;
}

export interface ClientEvents {
  /** Memory for all connections together, which decides how much one read takes. Absent: no limit. */
  readonly budgetBytes?: number;
  connected(socket: ClientSocket): void;
  /** The chunk is valid only during the call: other sockets are read into the same memory. */
  data(socket: ClientSocket, chunk: Uint8Array): void;
  /**
   * The client will send no more, but may still read. Answer its commands, then call `end`, or the connection stays
   * open. `printf 'SET a 1\r\n' | nc` needs its reply; a blocked client that ends counts as gone.
   */
  ended(socket: ClientSocket): void;
  /** Called when bufferedBytes is 0 again after having been large. */
  drained(socket: ClientSocket): void;
  /**
   * `error`: set if the connection failed (ECONNRESET, EPIPE, ETIMEDOUT…). That includes a reset which came between
   * `ended` and `end`: the client had gone, and has not read what was written.
   */
  closed(socket: ClientSocket, error: Error | undefined): void;
  /**
   * Text for the log: a connection could not be accepted (EMFILE…), or an optional address not bound. The listener goes
   * on.
   */
  trouble(text: string): void;
}

export interface ClientListenerOptions {
  /** Addresses as in redis.conf: "127.0.0.1", "*" (all IPv4), "::*" (all IPv6); a leading "-" marks an optional one. */
  readonly bind: readonly string[];
  /** TCP port, the same for all addresses; 0: any free port; undefined: no TCP. */
  readonly port: number | undefined;
  /** Path of a unix socket; replaces an existing one. */
  readonly unixSocket?: string;
  /** Mode bits of the unix socket, for example 0o700. */
  readonly unixSocketPermissions?: number;
  /** tcp-backlog */
  readonly backlog: number;
  /** Further ports for clients; used for TLS if `port` is undefined and there is a TLS port. */
  readonly morePorts?: readonly number[];
  /** tcp-keepalive; 0: off. */
  readonly keepAliveSeconds: number;
  /**
   * Source of connection ids; by default they count from 1. Give the same function to a listener that replaces another.
   */
  readonly nextId?: () => number;
}

export interface ClientListener {
  /** TCP port once listening; undefined without TCP. */
  readonly port: number | undefined;
  /** TLS port once listening; undefined without TLS. */
  readonly tlsPort: number | undefined;
  readonly connections: number;
  /** Setting tcp-keepalive for new connections. */
  keepAliveSeconds: number;
  /** Tries to bind all addresses, fails if `listen` would, and leaves everything closed. */
  check(): Promise<void>;
  /** Binds all addresses or none. Rejects with OperationalError LISTEN, which names the address. */
  listen(): Promise<void>;
  /** Closes the TCP ports or opens them again, also before `listen`. Connections and the unix socket stay. */
  setPortsOpen(areOpen: boolean): void;
  /** Stops accepting; existing connections stay. */
  stopAccepting(): Promise<void>;
  /** Stops accepting and destroys every connection. Resolves when all are closed. */
  close(): Promise<void>;
}
