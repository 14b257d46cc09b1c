// Signed tokens that replace passwords. Real: src/node/token-keys.ts.

export interface TokenClaims {
  /** User name, in latin1 as everywhere. */
  readonly user: string;
  /** Wall clock time after which the token is invalid. */
  readonly expiresMs: number;
}

export type TokenVerdict = TokenClaims | { readonly fault: string };

export interface TokenVerifier {
  /** True if there are keys to check tokens with. */
  readonly isOn: boolean;
  /** Checks a token. Calls `done` once, never from inside this call. */
  check(token: string, done: (verdict: TokenVerdict) => void): void;
}
