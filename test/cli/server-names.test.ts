// A command sends its password only to a server whose certificate has the name that was dialled.
import { once } from 'node:events';
import fs from 'node:fs';
import type { AddressInfo } from 'node:net';
import tls from 'node:tls';
import { afterAll, describe, expect, onTestFinished, test } from 'vitest';
import { serverOf } from '../../src/cli/live-server.ts';
import { takeTarget } from '../../src/cli/target.ts';
import { type RespAddress, RespClient } from '../../src/client/resp-client.ts';
import { type Pair, ThrowawayCa } from '../lib/throwaway-ca.ts';

const ca = new ThrowawayCa();
afterAll(() => ca.dispose());
const ours = ca.sign('ours', { names: 'DNS:localhost' });
const stranger = ca.sign('stranger', { names: 'DNS:stranger.example' });

/** Starts a server that answers OK to everything. */
async function serverWith({ cert, key }: Pair): Promise<{ readonly port: number; readonly heard: string[] }> {
  const heard: string[] = [];
  const server = tls.createServer({ cert: fs.readFileSync(cert), key: fs.readFileSync(key) }, (socket) => {
    socket.on('error', () => socket.destroy());
    socket.on('data', (data) => {
      heard.push(String(data));
      socket.write('+OK\r\n');
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return { port: (server.address() as AddressInfo).port, heard };
}

const logIn = async (address: RespAddress): Promise<void> => (await RespClient.connect(address)).close();

describe.each(['source-', 'target-', ''] as const)('with --%scacert', (prefix) => {
  async function addressOf(host: string, port: number, ...more: readonly string[]): Promise<RespAddress> {
    const args = [`--${prefix}cacert`, ca.cert, ...more];
    return prefix === ''
      ? (await takeTarget(['--to', `${host}:${port}`, '--tls', '--password', 'sesame', ...args]))!
      : serverOf(`rediss://:sesame@${host}:${port}`, prefix, args);
  }

  test.each(['localhost', '127.0.0.1'])("another site's certificate at %s gets no password", async (host) => {
    const { port, heard } = await serverWith(stranger);
    await expect(logIn(await addressOf(host, port))).rejects.toThrow(
      new RegExp(`not trusted: ERR_TLS_CERT_ALTNAME_INVALID; .* add --${prefix}any-name`),
    );
    expect(heard).toEqual([]);
    await logIn(await addressOf(host, port, `--${prefix}any-name`));
    expect(heard.join('')).toContain('sesame');
  });

  test('the given name is trusted, also at an address that the cluster announces', async () => {
    const { port, heard } = await serverWith(ours);
    const named = await addressOf('localhost', port);
    await logIn(named);
    await logIn({ ...named, host: '127.0.0.1' });
    expect(heard.join('').match(/sesame/g)).toHaveLength(2);
  });
});

test('any name is refused under the public CAs', async () => {
  await expect(serverOf('rediss://old', 'source-', ['--source-any-name'])).rejects.toThrow(
    '--source-any-name needs --source-cacert',
  );
});
