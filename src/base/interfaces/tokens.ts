// Signed tokens that replace passwords. Real: src/node/token-keys.ts.

/** Three parts in base64url, the first of which is JSON. No password looks like this. */
export const TOKEN_FORM = /^eyJ[\w-]*\.[\w-]+\.[\w-]*$/;

export interface TokenClaims {
  /** User name, in latin1 as everywhere. */
  readonly user: string;
  /** Wall clock time after which the token is invalid. */
  readonly expiresMs: number;
}

export type TokenVerdict = TokenClaims | { readonly fault: string };

export interface TokenVerifier {
  /** True if there is a key file, also one without keys. */
  readonly isOn: boolean;
  /** Number that rises whenever a token may get another verdict than before. */
  readonly revision: number;
  /** Reason why the key file cannot be used, while the previous keys stay in force. */
  readonly problem: string | undefined;
  /** Checks a token. Calls `done` once, never from inside this call. */
  check(token: string, done: (verdict: TokenVerdict) => void): void;
}
