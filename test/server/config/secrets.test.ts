// No secret directive leaves by CONFIG GET, the slow log or a message about the configuration. The tests take the
// directives from their declarations, so they cover later ones.
import { expect, test } from 'vitest';
import { loadConfig } from '../../../src/node/load-config.ts';
import { directive, DIRECTIVE_NAMES, directiveNamed } from '../../../src/server/config/directives.ts';
import { Client } from '../../features/memcached/cache-node.ts';
import { ManualNode } from '../manual-node.ts';
import { MemoryFiles } from '../memory-files.ts';

const SECRET = 'hunter2-hunter2';
const NAMES = DIRECTIVE_NAMES.flatMap((name) => [name, ...directive(name).aliases]);
const SECRETS = NAMES.filter((name) => directive(directiveNamed(name)!).sensitive);

test('a directive whose name sounds like a secret is declared one', () => {
  expect(NAMES.filter((name) => /pass(word)?$|secret|auth$/.test(name))).toEqual(SECRETS);
  expect(SECRETS).toEqual(expect.arrayContaining(['cluster-secret', 'requirepass', 'masterauth', 'tls-key-file-pass']));
});

test.each(SECRETS)('CONFIG GET gives %s only by name, to a user with all rights', (name) => {
  const admin = new Client(ManualNode.leader(`--${name}`, SECRET));
  admin.ask(`AUTH default ${SECRET}`);
  for (const pattern of ['*', `${name}*`, `${name.slice(0, -1)}?`, `[${name[0]}]${name.slice(1)}`])
    expect(admin.ask(`CONFIG GET ${pattern}`)).not.toContain(SECRET);
  expect(admin.ask(`CONFIG GET ${name.toUpperCase()}`)).toContain(SECRET);
  admin.ask('ACL SETUSER exporter on >pw ~* &* +@all -acl', 'AUTH exporter pw');
  expect(admin.ask(`CONFIG GET ${name} databases`)).toBe('*2 | $9 | databases | $2 | 16');
  expect(admin.ask('MULTI', `CONFIG GET ${name}`, 'EXEC')).toBe('+OK | +QUEUED | *1 | *0');
});

test.each([
  ['on >pw ~* allcomands', "operation 'allcomands': Syntax error"],
  ['on %X~key', "operation '%X~key': Syntax error"],
  ['on allkeys ~key', "operation '~key': Adding a pattern"],
  [`on #${SECRET}`, 'operation 2 (not shown'],
  [`on <${SECRET}`, 'operation 2 (not shown'],
  [`on ${SECRET} ~*`, 'operation 2 (not shown'],
  [`on >two more ${SECRET}`, 'operation 4 (not shown'],
  [`on nopass (~a >${SECRET})`, 'operation 3 (not shown'],
  [`on (>${SECRET}`, 'at rule 2'],
])('the message about the rules %s in an aclfile names the wrong one, and no password', (rules, named) => {
  const files = new MemoryFiles({ '/users.acl': `user app ${rules}\n` });
  const load = (): unknown => loadConfig(files, undefined, ['--aclfile', '/users.acl']);
  expect(load).toThrow(named);
  expect(load).not.toThrow(SECRET);
});

test.each([
  ...SECRETS,
  'primaryauth',
  'tls-client-key-file-pass',
  'masterauht',
  'masterauth two',
  'timeout masterauth',
])('the slow log hides the value of CONFIG SET %s', (name) => {
  const client = new Client(ManualNode.leader('--slowlog-log-slower-than', '0'));
  client.ask(`CONFIG SET ${name} ${SECRET}`, 'CONFIG SET timeout 777');
  const log = client.ask('SLOWLOG GET');
  expect(log).toContain('777');
  expect(log).not.toContain(SECRET);
});

test.each([
  ...SECRETS.flatMap((name) => [`${name} "${SECRET}`, `${name} one #${SECRET}`, `${name} one ${SECRET}`]),
  `cluster-secret=${SECRET}`,
  `cluster-secret="${SECRET} '`,
  `cluster-secert '${SECRET}`,
  `user app on ">${SECRET}`,
])('the message about the line %s names its place, and not the secret', (line) => {
  const load = (): unknown => loadConfig(new MemoryFiles({ '/h.conf': `port 1\n${line}\n` }), '/h.conf', []);
  expect(load).toThrow('/h.conf:2');
  expect(load).not.toThrow(SECRET);
});
