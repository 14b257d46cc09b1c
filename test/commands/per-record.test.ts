// Budgets that the commands of a record share.
import { expect, onTestFinished, test } from 'vitest';
import { OneNode } from './one-node.ts';

test('a script that runs only on its client’s node takes no steps from one that runs on all', async () => {
  const node = await OneNode.start('--script-steps-max', '100000');
  onTestFinished(() => node.stop());
  const client = node.connect();
  const endless = 'while true do end';
  const write = ['EVAL', "return redis.call('INCR', KEYS[1])", 1, 'k'];
  const exec = async (...commands: (string | number)[][]): Promise<string | undefined> =>
    (await client.wire([['MULTI'], ...commands, ['EXEC']])).at(-1);
  // The other nodes skip the read, and so run the write.
  expect(await exec(['EVAL_RO', endless, 0], write)).toMatch(/budget of steps[^\n]*\n:1\r\n$/);
  expect(await exec(['EVAL', endless, 0], write)).toMatch(/-EXECABORT .*budget of steps/);
});
