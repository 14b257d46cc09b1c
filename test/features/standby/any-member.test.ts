// Retries of `holdfast standby` and `holdfast promote`, against a stand-in for a member.
import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { AnyMember } from '../../../src/features/standby/cli/any-member.ts';
import { freePort } from '../../e2e/lib/ports.ts';

/**
 * Sends an order to a member that refuses the first `command` of a login with `error`, and otherwise answers as one that
 * cannot encrypt. Returns the number of logins.
 */
async function loginsAfter(command: string, error: string): Promise<number> {
  let logins = 0;
  const replyTo = (data: Buffer | string): string => {
    if (data.includes(command) && ++logins === 1) return `-${error}`;
    return data.includes('STARTTLS') ? '-ERR unknown command' : '+OK';
  };
  const server = net.createServer((socket) => socket.on('data', (data) => socket.write(`${replyTo(data)}\r\n`)));
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const member = new AnyMember('s1', [{ host: '127.0.0.1', port, user: 'operator', password: 'secret' }]);
  onTestFinished(() => {
    member.close();
    server.close();
  });
  await member.order(['PROMOTE']);
  return logins;
}

const COMMANDS = ['STARTTLS', 'AUTH'];

test.each(COMMANDS)('%s is tried again if the member does not know its users yet', async (command) => {
  expect(await loginsAfter(command, 'LOADING Redis is loading the dataset in memory')).toBe(2);
});

test.each(COMMANDS)('a wrong password at %s ends the command at once', async (command) => {
  await expect(loginsAfter(command, 'WRONGPASS invalid username-password pair')).rejects.toThrow(/WRONGPASS/);
});
