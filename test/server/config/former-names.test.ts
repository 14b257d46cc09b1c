// The former names of directives are refused wherever they stand. A node that ignored one would lose its login at the
// primary, and its cluster would stop replicating.
import { describe, expect, test } from 'vitest';
import { loadConfig } from '../../../src/node/load-config.ts';
import { Config } from '../../../src/server/config/config.ts';
import { variableOf, type Variables } from '../../../src/server/config/environment.ts';
import { MemoryFiles } from '../memory-files.ts';

const FILE = '/etc/holdfast.conf';

function load(text: string, args: readonly string[] = [], variables: Variables = {}): Config {
  const files = Object.assign(new MemoryFiles({ [FILE]: text }), { variables });
  return new Config(loadConfig(files, FILE, args), files);
}

describe.each(['user', 'password', 'backlog-bytes'])('follow-%s', (rest) => {
  const [former, name] = [`follow-${rest}`, `standby-${rest}`];

  test('is refused in a file, on the command line, and by CONFIG SET', () => {
    const reason = `${former}: unknown directive; did you mean ${name}?`;
    expect(() => load(`${former} 2000001\n`)).toThrow(reason);
    expect(() => load('', [`--${former}`, '2000001'])).toThrow(reason);
    expect(load('').check([[former, '2000001']])).toContain('Unknown option');
  });

  test.each(['', '_FILE'])('is refused as the variable HOLDFAST_…%s', (suffix) => {
    const variable = variableOf(former) + suffix;
    expect(() => load('', [], { [variable]: '2000001' })).toThrow(
      `${variable}: rename it to ${variableOf(name)}${suffix}`,
    );
  });
});
