// Checks tokens (JWT) that clients send instead of passwords: signature, audience, issuer and user.
//
// Invariants:
// - Keys in force have passed every check. If a changed file fails one, the earlier keys stay, and `problem` says
//   why. The log does so once for each change.
// - A token without an end is refused, and so is an expired one, to the second.
// - A token that names audiences is refused unless token-audience is one of them (RFC 7519, 4.1.3).
import { readFileSync } from 'node:fs';
import type { JWTPayload, JWTVerifyOptions, ProtectedHeaderParameters } from 'jose';
import { errorText, OperationalError } from '../base/errors.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { TokenVerifier, TokenVerdict } from '../base/interfaces/tokens.ts';
import type { ConfigMistake, ConfigValues } from '../server/config/directives.ts';
import { KeyFileError, readTokenKeys, type TokenKey } from './token-key-file.ts';
import { pollRegularly, WatchedFiles } from './watched-files.ts';

/** Possible lead of the issuer's clock, for tokens that are valid from their signing on. */
const AHEAD_SECONDS_MAX = 30;
/** Interval of the checks of the file. A removed key works for up to two of them. */
const POLL_MS = 1000;
const NAME_BYTES_MAX = 1024;
const EXPIRED = 'it has expired';
const NO_AUDIENCE = 'it names an audience (aud), but this node has none: set token-audience';
const DAMAGED = 'it is damaged';

const isError = (found: readonly TokenKey[] | ConfigMistake): found is ConfigMistake => 'problem' in found;

/** Returns no keys without a file. */
export function tokenKeysOf({ 'token-key-file': file }: Readonly<ConfigValues>): readonly TokenKey[] | ConfigMistake {
  if (file === '') return [];
  try {
    return readTokenKeys(file, readFileSync(file));
  } catch (thrown) {
    return {
      directive: 'token-key-file',
      problem: thrown instanceof KeyFileError ? thrown.message : `${file} cannot be read: ${errorText(thrown)}`,
    };
  }
}

export class TokenKeys implements TokenVerifier {
  revision = 0;
  problem: string | undefined;
  readonly #clock: Clock;
  #values: Readonly<ConfigValues>;
  #keys: readonly TokenKey[];
  readonly #files = new WatchedFiles();

  /** Throws if the file has a fault. */
  constructor(values: Readonly<ConfigValues>, clock: Clock) {
    const keys = tokenKeysOf(values);
    if (isError(keys)) throw new OperationalError('CONFIG', `${keys.directive}: ${keys.problem}`);
    this.#clock = clock;
    this.#values = values;
    this.#keys = keys;
  }

  get isOn(): boolean {
    return this.#values['token-key-file'] !== '';
  }

  /** Text of all that a verdict depends on, except the time. */
  get #basis(): string {
    const { 'token-issuer': issuer, 'token-audience': audience, 'token-user-claim': claim } = this.#values;
    const keys = this.#keys.map(({ key, id, algorithms }) => [key.export({ format: 'jwk' }), id, algorithms]);
    return JSON.stringify([issuer, audience, claim, keys]);
  }

  /** Returns the mistake in values that CONFIG SET would set. */
  verify(values: Readonly<ConfigValues>): ConfigMistake | undefined {
    const keys = tokenKeysOf(values);
    return isError(keys) ? keys : undefined;
  }

  read(values: Readonly<ConfigValues>, logger: Logger): void {
    const before = this.#basis;
    this.#values = values;
    const keys = tokenKeysOf(values);
    if (isError(keys)) {
      this.problem = keys.problem;
      logger.warn(
        { problem: keys.problem },
        'the token key file has changed but cannot be used; the previous keys stay in use',
      );
    } else {
      this.problem = undefined;
      this.#keys = keys;
      logger.info({ keys: keys.length }, 'the token keys were loaded');
    }
    if (this.#basis !== before) this.revision++;
  }

  watch(logger: Logger): void {
    pollRegularly(this.#clock, () => this.reloadIfChanged(logger), POLL_MS);
  }

  async reloadIfChanged(logger: Logger): Promise<void> {
    if (await this.#files.haveChanged([this.#values['token-key-file']])) this.read(this.#values, logger);
  }

  check(token: string, done: (verdict: TokenVerdict) => void): void {
    void this.#check(token).then(done);
  }

  async #check(token: string): Promise<TokenVerdict> {
    const { 'token-issuer': issuer, 'token-audience': audience, 'token-user-claim': claim } = this.#values;
    const nowMs = this.#clock.wallMs();
    const payload = await this.#payloadOf(token, {
      ...(issuer === '' ? {} : { issuer }),
      ...(audience === '' ? {} : { audience }),
      requiredClaims: ['exp'],
      clockTolerance: AHEAD_SECONDS_MAX,
      currentDate: new Date(nowMs),
    });
    if (typeof payload === 'string') return { fault: payload };
    if (audience === '' && payload.aud !== undefined) return { fault: NO_AUDIENCE };
    const expiresMs = payload.exp! * 1000;
    if (expiresMs <= nowMs) return { fault: EXPIRED };
    const name = Object.hasOwn(payload, claim) ? payload[claim] : undefined;
    const user = typeof name === 'string' ? Buffer.from(name, 'utf8').toString('latin1') : '';
    if (user === '' || user.length > NAME_BYTES_MAX) return { fault: `its claim ${claim} names no user` };
    return { user, expiresMs };
  }

  /** Returns the payload if a known key has signed it, or the fault. */
  async #payloadOf(token: string, options: JWTVerifyOptions): Promise<JWTPayload | string> {
    const { decodeProtectedHeader, errors, jwtVerify } = await import('jose');
    let header: ProtectedHeaderParameters;
    try {
      header = decodeProtectedHeader(token);
    } catch {
      return DAMAGED;
    }
    const { alg = '', kid } = header;
    const fitting = this.#keys.filter(
      ({ algorithms, id }) => algorithms.includes(alg) && (kid === undefined || id === undefined || kid === id),
    );
    for (const { algorithms, key } of fitting) {
      try {
        return (await jwtVerify(token, key, { ...options, algorithms: [...algorithms] })).payload;
      } catch (thrown) {
        if (thrown instanceof errors.JWSSignatureVerificationFailed) continue;
        if (thrown instanceof errors.JWTExpired) return EXPIRED;
        if (thrown instanceof errors.JWTClaimValidationFailed)
          return CLAIM_ERRORS[`${thrown.claim} ${thrown.reason}`] ?? CLAIM_ERRORS[thrown.claim] ?? DAMAGED;
        return thrown instanceof errors.JOSEError ? DAMAGED : `it could not be checked: ${errorText(thrown)}`;
      }
    }
    return 'it is not signed by a key that this node knows';
  }
}

const CLAIM_ERRORS: Readonly<Record<string, string>> = {
  aud: 'it is for another audience',
  'exp missing': 'it has no expiry (exp)',
  iss: 'it is from another issuer',
  nbf: 'it is not valid yet',
};
