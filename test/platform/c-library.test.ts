// Functions of the C library, and the kernel's queues of a socket.
import { once } from 'node:events';
import net from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MiB } from '../../src/base/limits.ts';
import { cFunction } from '../../src/platform/c-library.ts';
import { descriptorOf } from '../../src/platform/direct-write.ts';
import { kernelQueuesOf } from '../../src/platform/socket-queues.ts';
import { needs } from '../lib/needs.ts';

test('only a function that the library lacks is no error', (context) => {
  needs(context, 'Linux');
  expect(cFunction('getpid', { arguments: [], return: 'i32' })!()).toBe(process.pid);
  expect(cFunction('no_such_function', { arguments: [], return: 'i32' })).toBeUndefined();
  expect(() => cFunction('getpid', { arguments: [], return: 'no such type' as 'i32' })).toThrow();
});

test('the kernel shows the input that is not read, and the output that is not taken', async (context) => {
  needs(context, 'Linux');
  const server = net.createServer({ pauseOnConnect: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = net.connect((server.address() as net.AddressInfo).port, '127.0.0.1').pause();
  const [socket] = (await once(server, 'connection')) as [net.Socket];
  onTestFinished(() => {
    for (const each of [client, socket]) each.destroy();
    server.close();
  });
  const fd = descriptorOf(socket);
  expect(kernelQueuesOf(fd)).toEqual({ inputBytes: 0, outputBytes: 0 });
  client.write('12345');
  await vi.waitFor(() => expect(kernelQueuesOf(fd)).toEqual({ inputBytes: 5, outputBytes: 0 }), 30_000);
  socket.write(Buffer.alloc(64 * MiB));
  await vi.waitFor(() => expect(kernelQueuesOf(fd)!.outputBytes).toBeGreaterThan(0), 30_000);
  expect(kernelQueuesOf(-1)).toBeUndefined();
});
