// The directives of TLS and their files: what is wrong is found before a client finds it, and what changes is taken.
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { Logger } from '../../src/base/interfaces/logger.ts';
import { NodeTls } from '../../src/node/node-tls.ts';
import { readTlsIdentity } from '../../src/node/tls-identity.ts';
import { removeWhole } from '../../src/platform/remove-whole.ts';
import { defaultValues, type ConfigValues } from '../../src/server/config/directives.ts';
import { StepClock } from '../engine/step-clock.ts';
import { ThrowawayCa } from '../lib/throwaway-ca.ts';

const ca = new ThrowawayCa();
const dir = mkdtempSync(join(tmpdir(), 'holdfast-tls-'));
afterAll(() => {
  ca.dispose();
  removeWhole(dir);
});
const good = ca.sign('good');
const locked = ca.sign('locked', { password: 'secret' });
const over = ca.sign('over', { days: -1 });

const valuesOf = (given: Partial<ConfigValues> = {}): ConfigValues => ({
  ...defaultValues(),
  'tls-port': 6380,
  'tls-cert-file': good.cert,
  'tls-key-file': good.key,
  'tls-ca-cert-file': ca.cert,
  ...given,
});

function file(name: string, content: string | Buffer): string {
  const path = join(dir, name);
  writeFileSync(path, content);
  return path;
}

test('a valid identity, with all that can be set', () => {
  const authorities = join(dir, 'authorities');
  mkdirSync(authorities);
  copyFileSync(ca.cert, join(authorities, 'ca.pem'));
  writeFileSync(join(authorities, 'README'), 'no certificate');
  for (const given of [
    {},
    { 'tls-cert-file': locked.cert, 'tls-key-file': locked.key, 'tls-key-file-pass': 'secret' },
    { 'tls-ca-cert-file': '', 'tls-ca-cert-dir': authorities },
    { 'tls-ca-cert-file': '', 'tls-auth-clients': 'no' },
    { 'tls-protocols': 'TLSv1.2' },
    { 'tls-protocols': 'tlsv1.3 TLSv1.2' },
    { 'tls-ciphers': 'ECDHE-ECDSA-AES128-GCM-SHA256:!MD5', 'tls-ciphersuites': 'TLS_AES_128_GCM_SHA256' },
    { 'tls-prefer-server-ciphers': true, 'tls-session-caching': false },
  ] as Partial<ConfigValues>[])
    expect(readTlsIdentity(valuesOf(given), Date.now()), JSON.stringify(given)).toHaveProperty('options');
});

test('files as editors save them work like clean ones', () => {
  const clean = readTlsIdentity(valuesOf(), Date.now());
  const crlf = (path: string): string => readFileSync(path, 'utf8').replaceAll('\n', '\r\n');
  const saved = valuesOf({
    'tls-cert-file': file('crlf', crlf(good.cert)),
    'tls-key-file': file('bom', `\uFEFF${crlf(good.key)}`),
    'tls-ca-cert-file': file('utf16', Buffer.from(`\uFEFF${crlf(ca.cert)}`, 'utf16le')),
  });
  const identity = readTlsIdentity(saved, Date.now());
  if ('problem' in clean || 'problem' in identity) throw new Error(JSON.stringify(identity));
  expect(identity.options).toEqual(clean.options);
  expect(
    readTlsIdentity(
      valuesOf({ 'tls-cert-file': file('swapped', Buffer.from(`\uFEFF${crlf(good.cert)}`, 'utf16le').swap16()) }),
      Date.now(),
    ),
  ).toHaveProperty('options');
});

test.each<[string, () => Partial<ConfigValues>, keyof ConfigValues, RegExp]>([
  ['no certificate', () => ({ 'tls-cert-file': '' }), 'tls-cert-file', /^is needed for tls-port and tls-cluster$/],
  ['no key', () => ({ 'tls-key-file': '' }), 'tls-key-file', /^is needed for tls-port and tls-cluster$/],
  [
    'a file that is not there',
    () => ({ 'tls-cert-file': '/nowhere/cert.pem' }),
    'tls-cert-file',
    /^\/nowhere\/cert\.pem cannot be read: ENOENT/,
  ],
  [
    'a file of something else',
    () => ({ 'tls-cert-file': file('text', 'hello') }),
    'tls-cert-file',
    /text holds no certificate in PEM form$/,
  ],
  [
    'a damaged one',
    () => ({ 'tls-cert-file': file('damaged', '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n') }),
    'tls-cert-file',
    /damaged: certificate 1 is damaged/,
  ],
  [
    'an expired one',
    () => ({ 'tls-cert-file': over.cert, 'tls-key-file': over.key }),
    'tls-cert-file',
    /over\.pem cannot be used: it expired on /,
  ],
  [
    'an expired one behind a good one',
    () => ({ 'tls-cert-file': file('chain', readFileSync(good.cert, 'utf8') + readFileSync(over.cert, 'utf8')) }),
    'tls-cert-file',
    /chain cannot be used/,
  ],
  [
    'the key of another',
    () => ({ 'tls-key-file': over.key }),
    'tls-key-file',
    /over\.key is not the key of the certificate in .*good\.pem$/,
  ],
  [
    'a certificate for a key',
    () => ({ 'tls-key-file': good.cert }),
    'tls-key-file',
    /good\.pem holds no private key in PEM form/,
  ],
  [
    'no password',
    () => ({ 'tls-cert-file': locked.cert, 'tls-key-file': locked.key }),
    'tls-key-file-pass',
    /^is needed: .*locked\.key is encrypted$/,
  ],
  [
    'a wrong password',
    () => ({ 'tls-cert-file': locked.cert, 'tls-key-file': locked.key, 'tls-key-file-pass': 'wrong' }),
    'tls-key-file-pass',
    /^does not decrypt .*locked\.key$/,
  ],
  ['nobody to trust', () => ({ 'tls-ca-cert-file': '' }), 'tls-ca-cert-file', /tls-auth-clients no$/],
  [
    'no node to trust',
    () => ({ 'tls-ca-cert-file': '', 'tls-auth-clients': 'no', 'tls-cluster': 'yes' }),
    'tls-ca-cert-file',
    /is needed for tls-cluster/,
  ],
  ['no such directory', () => ({ 'tls-ca-cert-dir': '/nowhere' }), 'tls-ca-cert-dir', /^\/nowhere cannot be read/],
  ['unknown ciphers', () => ({ 'tls-ciphers': 'ROT13' }), 'tls-ciphers', /^'ROT13' is not a list of ciphers/],
  [
    'unknown suites',
    () => ({ 'tls-ciphersuites': 'TLS_ROT13' }),
    'tls-ciphersuites',
    /^'TLS_ROT13' is not a list of ciphers/,
  ],
  [
    'suites among the ciphers',
    () => ({ 'tls-ciphers': 'TLS_AES_128_GCM_SHA256' }),
    'tls-ciphers',
    /belong in tls-ciphersuites/,
  ],
])('%s is refused, with the directive and the file', (_, given, directive, problem) => {
  expect(readTlsIdentity(valuesOf(given()), Date.now())).toEqual({
    directive,
    problem: expect.stringMatching(problem) as string,
  });
});

test('a certificate is of use for as long as its authority, which may have been renewed', () => {
  const short = new ThrowawayCa('Short', 40);
  const renewed = short.renewed(80);
  const { cert, key } = short.sign('long', { days: 365 });
  const daysWith = (authorities: string): number => {
    const identity = readTlsIdentity(
      valuesOf({ 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': file('both', authorities) }),
      Date.now(),
    );
    return 'problem' in identity ? NaN : Math.round((identity.expiresMs - Date.now()) / 86_400_000);
  };
  const [first, second] = [readFileSync(short.cert, 'utf8'), readFileSync(renewed, 'utf8')];
  expect([daysWith(first), daysWith(first + second), daysWith(second + first)]).toEqual([40, 80, 80]);
  short.dispose();
});

function clockNow(): StepClock {
  const clock = new StepClock();
  clock.nowMs = Date.now();
  return clock;
}

/** Lines as "level message". */
function notes(): { lines: string[]; logger: Logger } {
  const lines: string[] = [];
  const at = (level: string) => (_fields: object, message: string) => void lines.push(`${level} ${message}`);
  return { lines, logger: { debug: at('debug'), info: at('info'), warn: at('warn'), error: at('error') } };
}

test('files that change are read again once both stand still; bad ones leave the old in force, and are told of once', async () => {
  const [cert, key] = [join(dir, 'live.pem'), join(dir, 'live.key')];
  const put = (pair: { cert: string; key: string }): void => {
    copyFileSync(pair.cert, cert);
    copyFileSync(pair.key, key);
  };
  put(good);
  const tls = new NodeTls(valuesOf({ 'tls-cert-file': cert, 'tls-key-file': key }), clockNow());
  const { lines, logger } = notes();
  const before = tls.identity;
  await tls.reloadIfChanged(logger);
  await tls.reloadIfChanged(logger);
  expect(tls.identity).toBe(before);
  expect(lines).toEqual([]);

  const next = ca.sign('next');
  copyFileSync(next.cert, cert);
  await tls.reloadIfChanged(logger);
  copyFileSync(next.key, key);
  await tls.reloadIfChanged(logger);
  expect([tls.identity === before, lines]).toEqual([true, []]);
  await tls.reloadIfChanged(logger);
  expect(tls.identity.certificate.subject).toBe('CN=next');
  expect(lines).toEqual(['info the TLS certificate was loaded; open connections are not affected']);

  put(over);
  for (let i = 0; i < 4; i++) await tls.reloadIfChanged(logger);
  expect(tls.identity.certificate.subject).toBe('CN=next');
  expect(lines.slice(1)).toEqual(['warn the TLS files have changed but cannot be used; the previous ones stay in use']);
});

test('an end that is near is told of once a day, from 30 days before', async () => {
  const soon = ca.sign('soon', { days: 31 });
  const clock = clockNow();
  const tls = new NodeTls(valuesOf({ 'tls-cert-file': soon.cert, 'tls-key-file': soon.key }), clock);
  const { lines, logger } = notes();
  const day = 86_400_000;
  const after = async (ms: number): Promise<string[]> => {
    clock.pass(ms);
    await tls.reloadIfChanged(logger);
    return lines.splice(0);
  };
  const ending = ['warn the TLS certificate expires soon: replace its file'];
  expect(await after(0)).toEqual([]);
  expect(tls.facts.expiresInSeconds).toBeGreaterThan(30 * 86_400);
  expect(await after(1.5 * day)).toEqual(ending);
  expect(await after(0.5 * day)).toEqual([]);
  expect(await after(0.6 * day)).toEqual(ending);
  expect(await after(30 * day)).toEqual([
    'error the TLS certificate has expired: clients refuse it, and the node will not start with it',
  ]);
  expect(tls.facts.expiresInSeconds).toBeLessThan(0);
});
