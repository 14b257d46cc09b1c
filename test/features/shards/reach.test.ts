// Finding the shards, against stand-ins for members.
import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { askReports } from '../../../src/features/shards/cli/reach.ts';
import { freePort } from '../../e2e/lib/ports.ts';

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

async function member(reply: (request: string) => string): Promise<number> {
  const server = net.createServer((socket) => socket.on('data', (data) => socket.write(reply(String(data)))));
  onTestFinished(() => void server.close());
  const port = await freePort();
  await once(server.listen(port, '127.0.0.1'), 'listening');
  return port;
}

test.each([
  ['LOADING the data are too old', []],
  ['NOPERM no', 'refused'],
])('the leader is asked only in place of a member that serves no data: %s', async (error, outcome) => {
  const leader = await member(() => bulk('[]'));
  const status = `*4\r\n${['state', 'follower', 'leader-address', `127.0.0.1:${leader}`].map(bulk).join('')}`;
  const port = await member((request) => (request.includes('STATUS') ? status : `-${error}\r\n`));
  expect(await askReports({ host: '127.0.0.1', port, password: '' }).catch(() => 'refused')).toEqual(outcome);
});
