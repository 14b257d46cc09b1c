// Tokens in place of passwords: keys as people save them, and which tokens these know.
import { createHmac, createPublicKey, generateKeyPairSync, randomBytes, type KeyObject } from 'node:crypto';
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { SignJWT, UnsecuredJWT } from 'jose';
import { afterAll, describe, expect, test } from 'vitest';
import type { Logger } from '../../src/base/interfaces/logger.ts';
import type { TokenVerdict } from '../../src/base/interfaces/tokens.ts';
import { readTokenKeys } from '../../src/node/token-key-file.ts';
import { TokenKeys } from '../../src/node/token-keys.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { defaultValues, type ConfigValues } from '../../src/server/config/directives.ts';
import { StepClock } from '../engine/step-clock.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';
import { silentLogger } from '../snapshots/log-model.ts';

const dir = mkdtempSync(join(tmpdir(), 'holdfast-tokens-'));
const ca = new ThrowawayCa();
afterAll(() => {
  ca.dispose();
  removeWhole(dir);
});

const rsa = generateKeyPairSync('rsa', { modulusLength: 2048 });
const ec = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const ed = generateKeyPairSync('ed25519');
const pem = ({ publicKey }: { publicKey: KeyObject }): string =>
  publicKey.export({ type: 'spki', format: 'pem' }).toString();
const jwk = ({ publicKey }: { publicKey: KeyObject }, more: object): object => ({
  ...publicKey.export({ format: 'jwk' }),
  ...more,
});

function file(content: string | Buffer): string {
  const path = join(dir, randomBytes(4).toString('hex'));
  writeFileSync(path, content);
  return path;
}

const clock = new StepClock();
const nowSeconds = (): number => Math.floor(clock.wallMs() / 1000);

/** A token for alice, good for a minute. */
function sign(
  alg: string,
  key: KeyObject | Uint8Array,
  { header = {}, ...claims }: { readonly header?: object; readonly [claim: string]: unknown } = {},
): Promise<string> {
  return new SignJWT({ sub: 'alice', exp: nowSeconds() + 60, ...claims })
    .setProtectedHeader({ alg, ...header })
    .sign(key);
}

const keysOf = (given: Partial<ConfigValues>): TokenKeys => new TokenKeys({ ...defaultValues(), ...given }, clock);
const judge = (keys: TokenKeys, token: string): Promise<TokenVerdict> =>
  new Promise((resolve) => keys.check(token, resolve));

describe('the file', () => {
  const certificate = ca.sign('issuer').cert;
  const pkcs1 = rsa.publicKey.export({ type: 'pkcs1', format: 'pem' }).toString();
  const jwks = JSON.stringify(
    {
      keys: [
        jwk(rsa, { kid: 'one', alg: 'RS256', use: 'sig' }),
        jwk(ec, { kid: 'two' }),
        jwk(rsa, { use: 'enc', alg: 'RSA-OAEP' }),
      ],
    },
    undefined,
    2,
  );
  const cases: [string, string | Buffer, number][] = [
    ['PEM, several with text between', `for the shop\n${pem(rsa)}\nfor the till\n${pem(ec)}${pem(ed)}`, 3],
    ['PEM of PKCS #1', pkcs1, 1],
    ['a certificate', readFileSync(certificate, 'utf8'), 1],
    ['PEM from Windows', `\uFEFF${pem(rsa).replaceAll('\n', '\r\n')}`, 1],
    ['PEM in UTF-16', Buffer.from(`\uFEFF${pem(rsa)}`, 'utf16le'), 1],
    ['PEM out of an environment variable', pem(rsa).replaceAll('\n', '\\n'), 1],
    ['a JWKS, of which one is for encryption', jwks, 2],
    ['a JWKS from Windows', `\uFEFF${jwks.replaceAll('\n', '\r\n')}`, 2],
    ['a list of JWK', JSON.stringify([jwk(rsa, {})]), 1],
    ['an empty JWKS', '{"keys": []}', 0],
    ['a JWKS without a key for signatures', JSON.stringify({ keys: [jwk(rsa, { use: 'enc' })] }), 0],
    ['no certificates by name', '{}', 0],
    ['one JWK', JSON.stringify(jwk(ed, {})), 1],
    ['certificates by name', JSON.stringify({ abc: readFileSync(certificate, 'utf8'), def: pem(rsa) }), 2],
  ];
  test.each(cases)('%s', (_name, content, count) => {
    expect(readTokenKeys('keys', Buffer.from(content))).toHaveLength(count);
  });

  const small = generateKeyPairSync('rsa', { modulusLength: 1024 });
  const faults: [string, string, RegExp][] = [
    ['nothing', '', /^keys has no public key: expected a JWKS, or PEM$/],
    ['broken JSON', `{\n"keys": [\n{]}`, /^keys:3 is not valid JSON$/],
    ['JSON that ends early', jwks.slice(0, -10), /^keys:\d+ is not valid JSON$/],
    [
      'other JSON',
      '{"issuer": "https://example.com"}',
      /^keys is JSON, but not a JWKS: expected \{"keys": \[\.\.\.\]\}$/,
    ],
    ['a torn key', `${pem(rsa)}${pem(ec).slice(0, 60)}`, /^keys:10: this key is truncated$/],
    ['a damaged key', `\n\n${pem(rsa).replace('MII', 'XXX')}`, /^keys:\d is not a public key that OpenSSL can read$/],
    [
      'a private key',
      ec.privateKey.export({ type: 'pkcs8', format: 'pem' }).toString(),
      /^keys:1 is a private key, .*put its public key here/,
    ],
    [
      'a private JWK',
      JSON.stringify({ keys: [jwk(rsa, {}), ec.privateKey.export({ format: 'jwk' })] }),
      /^keys: key 2 is a private key/,
    ],
    [
      'a shared secret',
      JSON.stringify({ keys: [{ kty: 'oct', kid: 'k', k: 'c2VjcmV0' }] }),
      /^keys: key 1 \(kid "k"\) is a shared secret/,
    ],
    ['a short key', pem(small), /^keys:1 is an RSA key of 1024 bits: it needs at least 2048$/],
    [
      'an algorithm of another key',
      JSON.stringify(jwk(ec, { alg: 'RS256' })),
      /^keys: key 1 has an alg that does not match the key: expected ES256$/,
    ],
    ['a curve of no algorithm', pem(generateKeyPairSync('x25519')), /^keys:1 has an unsupported key type \(x25519\)/],
    [
      'an SSH key',
      '\nssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFQ me@here',
      /^keys:2 is an SSH key: convert it to PEM with ssh-keygen/,
    ],
    ['too many keys', pem(ed).repeat(65), /^keys has 65 keys; the maximum is 64$/],
  ];
  test.each(faults)('%s: the error names the place, and nothing that stands there', (_name, content, fault) => {
    expect(() => readTokenKeys('keys', Buffer.from(content))).toThrow(fault);
  });

  test('a mistake of the configuration names directive and file', () => {
    expect(() => keysOf({ 'token-key-file': '/nowhere/keys' })).toThrow(
      /^token-key-file: \/nowhere\/keys cannot be read: .*ENOENT/,
    );
    expect(keysOf({}).isOn).toBe(false);
  });
});

describe('tokens', () => {
  const path = file(
    JSON.stringify({ keys: [jwk(rsa, { kid: 'one', alg: 'RS256' }), jwk(ec, { kid: 'two' }), jwk(ed, {})] }),
  );
  const keys = keysOf({ 'token-key-file': path, 'token-issuer': 'https://issuer', 'token-audience': 'holdfast' });
  const ours = { iss: 'https://issuer', aud: ['other', 'holdfast'] };

  test('without token-audience, only those that name no audience', async () => {
    const plain = keysOf({ 'token-key-file': path });
    expect(await judge(plain, await sign('EdDSA', ed.privateKey))).toHaveProperty('user', 'alice');
    for (const aud of ['mail', ['mail', 'holdfast'], '', []])
      expect(await judge(plain, await sign('EdDSA', ed.privateKey, { aud }))).toEqual({
        fault: 'it names an audience (aud), but this node has none: set token-audience',
      });
  });

  test('signed by any of the keys', async () => {
    const alice = { user: 'alice', expiresMs: (nowSeconds() + 60) * 1000 };
    expect(await judge(keys, await sign('RS256', rsa.privateKey, { ...ours, header: { kid: 'one' } }))).toEqual(alice);
    expect(await judge(keys, await sign('RS256', rsa.privateKey, ours))).toEqual(alice);
    expect(await judge(keys, await sign('ES256', ec.privateKey, { ...ours, header: { kid: 'two' } }))).toEqual(alice);
    expect(await judge(keys, await sign('EdDSA', ed.privateKey, { ...ours, header: { kid: 'whatever' } }))).toEqual(
      alice,
    );
    expect(await judge(keys, await sign('EdDSA', ed.privateKey, { ...ours, sub: 'Zoë' }))).toMatchObject({
      user: 'Zo\xc3\xab',
    });
    expect(await judge(keys, await sign('EdDSA', ed.privateKey, { ...ours, nbf: nowSeconds() + 5 }))).toEqual(alice);
  });

  const unknown = 'it is not signed by a key that this node knows';
  const secret = Buffer.from(pem(rsa));
  const signHmac = (header: object): string => {
    const parts = [header, { sub: 'alice', exp: nowSeconds() + 60, ...ours }]
      .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
      .join('.');
    return `${parts}.${createHmac('sha256', secret).update(parts).digest('base64url')}`;
  };
  const cases: [string, () => Promise<string> | string, string][] = [
    [
      'of a stranger',
      () => sign('ES256', generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey, ours),
      unknown,
    ],
    ['with the name of another key', () => sign('RS256', rsa.privateKey, { ...ours, header: { kid: 'two' } }), unknown],
    ['by an algorithm that its key is not for', () => sign('PS256', rsa.privateKey, ours), unknown],
    [
      'without a signature',
      () => new UnsecuredJWT({ sub: 'alice', exp: nowSeconds() + 60, ...ours }).encode(),
      unknown,
    ],
    ['with the public key as a secret', () => signHmac({ alg: 'HS256', kid: 'one' }), unknown],
    ['that is over', () => sign('EdDSA', ed.privateKey, { ...ours, exp: nowSeconds() }), 'it has expired'],
    ['that is long over', () => sign('EdDSA', ed.privateKey, { ...ours, exp: nowSeconds() - 3600 }), 'it has expired'],
    ['that never ends', () => sign('EdDSA', ed.privateKey, { ...ours, exp: undefined }), 'it has no expiry (exp)'],
    [
      'that does not count yet',
      () => sign('EdDSA', ed.privateKey, { ...ours, nbf: nowSeconds() + 600 }),
      'it is not valid yet',
    ],
    [
      'of another issuer',
      () => sign('EdDSA', ed.privateKey, { ...ours, iss: 'https://other' }),
      'it is from another issuer',
    ],
    ['of no issuer', () => sign('EdDSA', ed.privateKey, { aud: 'holdfast' }), 'it is from another issuer'],
    [
      'for another audience',
      () => sign('EdDSA', ed.privateKey, { ...ours, aud: 'mail' }),
      'it is for another audience',
    ],
    ['of nobody', () => sign('EdDSA', ed.privateKey, { ...ours, sub: '' }), 'its claim sub names no user'],
    ['that is cut', async () => (await sign('EdDSA', ed.privateKey, ours)).slice(0, -30), unknown],
    ['that is no token', () => 'eyJ9.x.y', 'it is damaged'],
  ];
  test.each(cases)('%s are refused', async (_name, make, fault) => {
    expect(await judge(keys, await make())).toEqual({ fault });
  });

  test('another claim may name the user', async () => {
    const other = keysOf({ 'token-key-file': path, 'token-user-claim': 'preferred_username' });
    expect(await judge(other, await sign('EdDSA', ed.privateKey, { preferred_username: 'bob' }))).toMatchObject({
      user: 'bob',
    });
    expect(await judge(other, await sign('EdDSA', ed.privateKey))).toEqual({
      fault: 'its claim preferred_username names no user',
    });
  });
});

test('the file is read again once it has changed and stands still; a bad one is not taken', async () => {
  const said: string[] = [];
  const note = (_: object, message: string): void => void said.push(message);
  const logger: Logger = { debug: note, info: note, warn: note, error: note };
  const path = file(pem(ec));
  const keys = keysOf({ 'token-key-file': path });
  await keys.reloadIfChanged(logger);
  const [old, fresh] = [await sign('ES256', ec.privateKey), await sign('EdDSA', ed.privateKey)];
  writeFileSync(path, createPublicKey(ed.privateKey).export({ type: 'spki', format: 'pem' }));
  await keys.reloadIfChanged(logger);
  expect(await judge(keys, old)).toHaveProperty('user');
  await keys.reloadIfChanged(logger);
  expect(await judge(keys, fresh)).toHaveProperty('user');
  expect(await judge(keys, old)).toHaveProperty('fault');
  writeFileSync(path, 'nothing');
  await keys.reloadIfChanged(logger);
  await keys.reloadIfChanged(logger);
  await keys.reloadIfChanged(logger);
  expect(await judge(keys, fresh)).toHaveProperty('user');
  expect(said).toEqual([
    'the token keys were loaded',
    'the token key file has changed but cannot be used; the previous keys stay in use',
  ]);
});

test('the revision rises only with a change that may alter a verdict', () => {
  const values = { ...defaultValues(), 'token-key-file': file(pem(ec)) };
  const keys = keysOf(values);
  const changes = [{}, { 'token-key-file': file('') }, { 'token-audience': 'other' }, {}, { 'token-key-file': '' }];
  const revisions = changes.map((change) => {
    keys.read({ ...values, ...change }, silentLogger);
    return keys.revision;
  });
  expect(revisions).toEqual([0, 0, 1, 2, 3]);
});
