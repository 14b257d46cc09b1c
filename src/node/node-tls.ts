// Keeps the TLS identity for clients and other nodes up to date: reads it at the start, after CONFIG SET, and when
// files change.
//
// What must hold: the identity in force has passed every check. If changed files fail one, the earlier identity stays,
// and the log says why, once for each change.
import { readdir } from 'node:fs/promises';
import { isIP } from 'node:net';
import path from 'node:path';
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import type { PeerTls } from '../log/peers/peer-dial.ts';
import type { TlsIdentity } from '../platform/tls-acceptor.ts';
import type { ConfigMistake, ConfigValues } from '../server/config/directives.ts';
import type { TlsFacts } from '../server/info/process-facts.ts';
import { peerTlsOf, readTlsIdentity, tlsIdentityOf } from './tls-identity.ts';
import { pollRegularly, WatchedFiles } from './watched-files.ts';

const DAY_MS = 86_400_000;
/** Days before the certificate's expiry from which the log warns, once a day. */
export const ENDS_SOON_DAYS = 30;

export class NodeTls {
  readonly #clock: Clock;
  #values: Readonly<ConfigValues>;
  #identity: TlsIdentity;
  readonly #files = new WatchedFiles();
  #warnedMs = -Infinity;
  /** Called with each later identity. */
  onChange: (identity: TlsIdentity) => void = () => undefined;

  /** Throws if a directive or file has a fault. */
  constructor(values: Readonly<ConfigValues>, clock: Clock) {
    this.#values = values;
    this.#clock = clock;
    this.#identity = tlsIdentityOf(values, clock.wallMs());
  }

  get identity(): TlsIdentity {
    return this.#identity;
  }

  /** Returns undefined if nodes don't use TLS. */
  forPeers(): PeerTls | undefined {
    return peerTlsOf(this.#values, () => this.#identity);
  }

  get facts(): TlsFacts {
    const { serialNumber } = this.#identity.certificate;
    return {
      serial: serialNumber,
      expiresInSeconds: Math.floor((this.#identity.expiresMs - this.#clock.wallMs()) / 1000),
    };
  }

  /** Returns whether a client that dials this name or address would accept the certificate for it. */
  certifies(host: string): boolean {
    const { certificate } = this.#identity;
    return (isIP(host) === 0 ? certificate.checkHost(host) : certificate.checkIP(host)) !== undefined;
  }

  /** Returns the mistake in values that CONFIG SET would set. */
  check(values: Readonly<ConfigValues>): ConfigMistake | undefined {
    const identity = readTlsIdentity(values, this.#clock.wallMs());
    return 'problem' in identity ? identity : undefined;
  }

  read(values: Readonly<ConfigValues>, logger: Logger): void {
    this.#values = values;
    const identity = readTlsIdentity(values, this.#clock.wallMs());
    if ('problem' in identity) {
      logger.warn(
        { directive: identity.directive, problem: identity.problem },
        'the TLS files have changed but cannot be used; the previous ones stay in use',
      );
      return;
    }
    this.#identity = identity;
    this.onChange(identity);
    this.#warnedMs = -Infinity;
    logger.info(
      { serial: this.facts.serial, expires: identity.certificate.validTo },
      'the TLS certificate was loaded; open connections are not affected',
    );
  }

  watch(logger: Logger): void {
    pollRegularly(this.#clock, () => this.reloadIfChanged(logger));
  }

  async reloadIfChanged(logger: Logger): Promise<void> {
    if (await this.#files.haveChanged(await filesOf(this.#values))) this.read(this.#values, logger);
    this.#warnOfExpiry(logger);
  }

  #warnOfExpiry(logger: Logger): void {
    const now = this.#clock.wallMs();
    const { expiresMs } = this.#identity;
    if (expiresMs - now > ENDS_SOON_DAYS * DAY_MS || now - this.#warnedMs < DAY_MS) return;
    this.#warnedMs = now;
    const fields = { file: this.#values['tls-cert-file'], expires: new Date(expiresMs).toISOString() };
    if (expiresMs > now)
      logger.warn(
        { ...fields, days: Math.floor((expiresMs - now) / DAY_MS) },
        'the TLS certificate expires soon: replace its file',
      );
    else
      logger.error(fields, 'the TLS certificate has expired: clients refuse it, and the node will not start with it');
  }
}

async function filesOf(values: Readonly<ConfigValues>): Promise<string[]> {
  const dir = values['tls-ca-cert-dir'];
  const names = dir === '' ? [] : await readdir(dir).catch(() => []);
  return [
    values['tls-cert-file'],
    values['tls-key-file'],
    values['tls-ca-cert-file'],
    ...names.sort().map((name) => path.join(dir, name)),
  ];
}
