// Variables that nothing has replaced, and curly quotes, are refused wherever a directive can be given.
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { loadConfig } from '../../../src/node/load-config.ts';
import { quoteArg, type LoadedConfig } from '../../../src/server/config/config-file.ts';
import { Config } from '../../../src/server/config/config.ts';
import { directive } from '../../../src/server/config/directives.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { MemoryFiles } from '../memory-files.ts';

const fromFile = (line: string): LoadedConfig =>
  loadConfig(new MemoryFiles({ '/h.conf': `# a node\n${line}\n` }), '/h.conf', []);

function fromVariables(variables: Record<string, string>, contents: Record<string, string> = {}): LoadedConfig {
  const files = Object.assign(new MemoryFiles(contents), { environment: () => ({ variables, hostName: 'host' }) });
  return loadConfig(files, undefined, []);
}

const fromAclFile = (line: string): LoadedConfig =>
  loadConfig(new MemoryFiles({ '/users': line }), undefined, ['--aclfile', '/users']);

const VARIABLE = 'the value has a variable that nothing has replaced';
const CURLY = 'the value begins with a curly quote';

describe('a file', () => {
  test.each([
    ['requirepass ${PASSWORD}', VARIABLE],
    ['requirepass "${PASSWORD}"', VARIABLE],
    ["requirepass '${PASSWORD}'", VARIABLE],
    ['requirepass \\${PASSWORD}', VARIABLE],
    ['requirepass prod-${PASSWORD:-x}', VARIABLE],
    ['requirepass $PASSWORD', VARIABLE],
    ['requirepass "$(cat /run/secrets/PASSWORD)"', VARIABLE],
    ['requirepass "{{ PASSWORD }}"', VARIABLE],
    ['masterauth $REDIS_PASSWORD', VARIABLE],
    ['cluster-secret $(PASSWORD)', VARIABLE],
    ['standby-password ${PASSWORD}', VARIABLE],
    ['dir /data/${HOSTNAME}', VARIABLE],
    ['dir $HOME/data', VARIABLE],
    ['include ${DIR}/*.conf', VARIABLE],
    ['user app on >$PASSWORD +@all', VARIABLE],
    ['user app on >pw ~${STAGE}:*', VARIABLE],
    ['requirepass “PASSWORD”', CURLY],
    ['cluster-secret ‘PASSWORD’', CURLY],
    ['reliable-pops “jobs:* mail:*”', CURLY],
    ['user app on >„PASSWORD“', CURLY],
  ])('with %s is refused, with the place and without the value', (line, reason) => {
    expect(() => fromFile(line)).toThrow(`/h.conf:2: ${line.split(' ')[0]}: ${reason}`);
    expect(() => fromFile(line)).not.toThrow('PASSWORD');
  });

  test.each(['pa$$word', '$ecret', '$ECRET1', '$2a$10$N9qo8uLO', 'x$HOME', 'a${b', 'k$(9)z', '{tag}', 'it’s'])(
    'may have the password %s',
    (password) => {
      expect(fromFile(`requirepass ${password}`).values.requirepass).toBe(password);
      expect(fromVariables({ HOLDFAST_REQUIREPASS: password }).values.requirepass).toBe(password);
      expect(fromAclFile(`user app on >${password}`).users).toHaveLength(1);
    },
  );

  test.each([
    ['"\\$\\{PASSWORD}"', '${PASSWORD}'],
    ['"\\{\\{x}}"', '{{x}}'],
    ['"“x”"', '“x”'],
  ])('may have %s for a password that is meant so', (written, password) => {
    expect(fromFile(`requirepass ${written}`).values.requirepass).toBe(password);
  });

  test("may have Redis's own dollar signs and braces, and anything in a directive without effect", () => {
    const lines = [
      'notify-keyspace-events $KE',
      'proc-title-template "{title} {listen-addr}"',
      'dbfilename ${NAME}.rdb',
    ];
    expect(fromFile(lines.join('\n')).passedOver).toContain('dbfilename');
  });
});

test('the environment and the command line are refused too, but not the file of a secret', () => {
  expect(() => fromVariables({ HOLDFAST_REQUIREPASS: '${PASSWORD}' })).toThrow(
    `HOLDFAST_REQUIREPASS: requirepass: ${VARIABLE}`,
  );
  expect(() => fromVariables({ HOLDFAST_INCLUDE: '${DIR}/*.conf' })).toThrow(`HOLDFAST_INCLUDE: include: ${VARIABLE}`);
  expect(() => loadConfig(new MemoryFiles({}), undefined, ['--requirepass', '“pw”'])).toThrow(
    `command line: requirepass: ${CURLY}`,
  );
  expect(fromVariables({ HOLDFAST_REQUIREPASS_FILE: '/pw' }, { '/pw': '${X}' }).values.requirepass).toBe('${X}');
});

test('only the reason for a variable speaks of escapes', () => {
  expect(() => fromFile('requirepass “pw”')).toThrow(/straight double quotes$/);
  expect(() => fromFile('requirepass ${PW}')).toThrow(/before each \$ and \{$/);
});

test('an aclfile is refused for such a password, but may have any pattern that ACL SAVE writes', () => {
  expect(() => fromAclFile('user app on >${PASSWORD}')).toThrow(`/users:1: ${VARIABLE}`);
  expect(() => fromAclFile('user app on >“pw”')).toThrow(`/users:1: ${CURLY}`);
  expect(fromAclFile('user app on ~${tag}:*').users).toHaveLength(1);
});

test('CONFIG SET refuses curly quotes around the patterns of reliable-pops', () => {
  expect(directive('reliable-pops').parse(['“jobs:*”'], undefined)).toMatchObject({ ok: false });
});

test.each(['${PASSWORD}', '$REDIS_PASSWORD', '{{ x }}', '“x”'])(
  'CONFIG REWRITE writes %s so that it loads',
  (value) => {
    const files = new MemoryFiles({ '/h.conf': 'masterauth old\n' });
    const config = new Config(loadConfig(files, '/h.conf', []), files);
    config.apply({ local: { masterauth: value }, replicated: [], passedOver: [] });
    expect(config.rewrite()).toBeUndefined();
    expect(loadConfig(files, '/h.conf', []).values.masterauth).toBe(value);
  },
);

test('every text can be quoted so that it loads', () => {
  const seed = freshSeed(2 ** 31);
  const prng = new Prng(seed);
  const pieces = ['$', '${', '$(', '{{', '}}', '}', ')', 'PASS', '_', '/', '\\', '"', "'", '“', ' ', '\n', ':-'];
  for (let round = 0; round < 500; round++) {
    const text = Array.from({ length: prng.between(1, 5) }, () => prng.pick(pieces)).join('');
    expect(fromFile(`masterauth ${quoteArg(text)}`).values.masterauth, `seed ${seed}`).toBe(text);
  }
});
