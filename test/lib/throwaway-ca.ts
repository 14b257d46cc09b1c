// A throwaway CA for tests, and the certificates that it signs, made with openssl.
import { execFileSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export interface Pair {
  readonly cert: string;
  readonly key: string;
}

export interface Wish {
  readonly days?: number;
  /** Passphrase of the key. */
  readonly password?: string;
  /** extendedKeyUsage */
  readonly use?: 'serverAuth' | 'clientAuth';
}

export class ThrowawayCa {
  readonly dir = mkdtempSync(join(tmpdir(), 'holdfast-ca-'));
  readonly cert = join(this.dir, 'ca.pem');
  readonly #key = join(this.dir, 'ca.key');

  readonly #name: string;

  constructor(name = 'Throwaway CA', days = 3650) {
    this.#name = name;
    openssl(
      'req',
      '-x509',
      ...NEW_KEY,
      '-nodes',
      '-keyout',
      this.#key,
      '-out',
      this.cert,
      '-days',
      String(days),
      '-subj',
      `/CN=${name}`,
    );
  }

  /** Another certificate of this authority, for the same key. */
  renewed(days: number): string {
    const cert = join(this.dir, 'ca-renewed.pem');
    openssl(
      'req',
      '-x509',
      '-new',
      '-key',
      this.#key,
      '-out',
      cert,
      '-days',
      String(days),
      '-subj',
      `/CN=${this.#name}`,
    );
    return cert;
  }

  /** Signs a certificate for this machine, in new files. With `days` −1 it has already expired. */
  sign(name: string, { days = 365, password, use }: Wish = {}): Pair {
    const [cert, key, request, extensions] = ['pem', 'key', 'csr', 'ext'].map((end) =>
      join(this.dir, `${name}.${end}`),
    ) as [string, string, string, string];
    openssl(
      'req',
      '-new',
      ...NEW_KEY,
      ...(password === undefined ? ['-nodes'] : ['-passout', `pass:${password}`]),
      '-keyout',
      key,
      '-out',
      request,
      '-subj',
      `/CN=${name}`,
    );
    writeFileSync(
      extensions,
      `subjectAltName=DNS:localhost,IP:127.0.0.1\n${use === undefined ? '' : `extendedKeyUsage=${use}\n`}`,
    );
    openssl(
      'x509',
      '-req',
      '-in',
      request,
      '-CA',
      this.cert,
      '-CAkey',
      this.#key,
      '-set_serial',
      String(++serial),
      '-days',
      String(days),
      '-extfile',
      extensions,
      '-out',
      cert,
    );
    return { cert, key };
  }

  dispose(): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

let serial = 1000;
const NEW_KEY = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1'];

function openssl(...args: readonly string[]): void {
  execFileSync('openssl', args, { stdio: 'pipe' });
}
