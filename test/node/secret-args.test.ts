// The arguments that a command line may show.
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { withoutSecrets } from '../../src/node/secret-args.ts';
import { directive, DIRECTIVE_NAMES } from '../../src/server/config/directives.ts';

test.for(DIRECTIVE_NAMES.filter((name) => directive(name).sensitive))('%s is left out in every spelling', (name) => {
  for (const secret of [[`--${name}`, 'x'], [`--${name}=--x`], [`--${name.toUpperCase()}`, 'x']])
    expect(withoutSecrets(['serve', 'a.conf', ...secret, '--port', '1'])).toEqual(['serve', 'a.conf', '--port', '1']);
});

test.for([
  ['serve --user ann on >x ~* --primaryauth x --dir d', 'serve --dir d'],
  ['status --password x --password-file f --nodes 3', 'status --password-file f --nodes 3'],
  ['import rediss://ann:x@y@host:1 --to=redis://:x@other', 'import rediss://host:1 --to=redis://other'],
])('%s is shown as %s', ([args, shown]) => {
  expect(withoutSecrets(args!.split(' ')).join(' ')).toBe(shown);
});

test('only spawnHoldfast starts the program of a child', () => {
  const found = execFileSync('grep', ['-rlE', String.raw`(\[|, |fork\()MAIN\b`, 'src'], { encoding: 'utf8' });
  expect(found).toBe('src/node/secret-args.ts\n');
});
