// Retries of `holdfast standby` and `holdfast promote`, against a stand-in for a member.
import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { AnyMember } from '../../../src/features/standby/cli/any-member.ts';
import { freePort } from '../../e2e/lib/ports.ts';

/** Sends an order to a member that refuses the first login with `error`. Returns the number of logins. */
async function loginsAfter(error: string): Promise<number> {
  let logins = 0;
  const server = net.createServer((socket) =>
    socket.on('data', (data) => socket.write(data.includes('AUTH') && ++logins === 1 ? `-${error}\r\n` : '+OK\r\n')),
  );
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

test('a login is tried again if the member does not know its users yet', async () => {
  expect(await loginsAfter('LOADING Redis is loading the dataset in memory')).toBe(2);
});

test('a wrong password ends the command at once', async () => {
  await expect(loginsAfter('WRONGPASS invalid username-password pair')).rejects.toThrow(/WRONGPASS/);
});
