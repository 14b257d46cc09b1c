// Events of the audit log (src/server/sockets/audit-file.ts).
//
// What must hold: no event contains a password or a client's data.

/** Client that caused the event. */
export interface AuditedClient {
  readonly user: string;
  readonly address: string;
  /** Id in CLIENT LIST. */
  readonly client: number;
}

export type AuditedEvent =
  | { readonly event: 'login'; readonly by: 'password' | 'token' | 'cluster-secret' }
  | { readonly event: 'login-failed'; readonly by: 'password' | 'token' | 'cluster-secret'; readonly reason: string }
  | { readonly event: 'token-over' }
  // `boot`, `client` and `sequence` are those of the connection's first record under this name.
  | { readonly event: 'writer'; readonly name: string; readonly boot: number; readonly sequence: number }
  | {
      readonly event: 'users';
      readonly command: string;
      readonly names: readonly string[];
      readonly rules?: readonly string[];
    }
  | { readonly event: 'clients'; readonly command: string; readonly filter: readonly string[] }
  | { readonly event: 'config'; readonly directives: readonly string[] }
  | { readonly event: 'members'; readonly change: string; readonly member: string; readonly at?: string };

export type Audit = (event: AuditedEvent & AuditedClient) => void;
