// MIGRATE between a node and redis-server, both ways, with its errors beside redis-server's own; and a key that is
// written while it moves.
// Tier: all
import { once } from 'node:events';
import net from 'node:net';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { Oracle, oracleMissing } from '../commands/oracle.ts';
import { parseReply } from '../commands/recorded-reply.ts';
import { Cluster } from './lib/cluster.ts';
import type { TestNode } from './lib/node-process.ts';
import { ErrorReply } from './lib/resp.ts';
import { until } from './lib/until.ts';

describe.skipIf(oracleMissing !== undefined)(
  `MIGRATE${oracleMissing === undefined ? '' : ` (skipped: ${oracleMissing})`}`,
  () => {
    let cluster: Cluster;
    let node: TestNode;
    let redis: Oracle;
    let other: Oracle;
    beforeAll(async () => {
      [cluster, redis, other] = await Promise.all([
        Cluster.make({ nodes: 1 }),
        Oracle.start(),
        Oracle.start('--requirepass', 'secret'),
      ]);
      await cluster.initAndStart();
      node = cluster.node(0);
    });
    afterAll(async () => {
      await Promise.all([cluster.dispose(), redis.stop(), other.stop()]);
    });

    const ask = async (...args: (string | number)[]): Promise<unknown> => {
      const reply = await node.withClient((client) => client.send(...args));
      return reply instanceof ErrorReply ? { error: reply.text } : reply;
    };
    const atRedis = async (...args: (string | number)[]): Promise<unknown> => parseReply(await redis.one(...args));

    test('values of all types go there and come back whole', async () => {
      await ask('SET', 's', 'text');
      await ask('PEXPIRE', 's', 100_000);
      await ask('RPUSH', 'l', 'a', 'b');
      await ask('HSET', 'h', 'f', 'v');
      await ask('ZADD', 'z', 1.5, 'm');
      expect(await ask('MIGRATE', '127.0.0.1', redis.port, '', 3, 5000, 'KEYS', 's', 'l', 'nothing', 'h', 'z')).toBe(
        'OK',
      );
      expect(await ask('EXISTS', 's', 'l', 'h', 'z')).toBe(0);
      await atRedis('SELECT', 3);
      expect([
        await atRedis('GET', 's'),
        await atRedis('LRANGE', 'l', 0, -1),
        await atRedis('HGETALL', 'h'),
        await atRedis('ZRANGE', 'z', 0, -1, 'WITHSCORES'),
      ]).toEqual(['text', ['a', 'b'], ['f', 'v'], ['m', '1.5']]);
      expect(Number(await atRedis('PTTL', 's'))).toBeGreaterThan(50_000);
      expect(await atRedis('MIGRATE', '127.0.0.1', node.port, '', 0, 5000, 'KEYS', 's', 'l', 'h', 'z')).toBe('OK');
      expect([
        await atRedis('DBSIZE'),
        await ask('LRANGE', 'l', 0, -1),
        await ask('EXISTS', 's', 'l', 'h', 'z'),
      ]).toEqual([0, ['a', 'b'], 4]);
      await atRedis('SELECT', 0);
    });

    test('options and errors are those of redis-server', async () => {
      const to = ['MIGRATE', '127.0.0.1', other.port];
      const commands: (string | number)[][] = [
        [...to, 'none', 0, 1000],
        [...to, '', 0, 1000],
        [...to, '', 0, 1000, 'KEYS'],
        [...to, 'k', 0, 1000, 'KEYS', 'k'],
        [...to, 'k', 0, 1000, 'NOSUCH'],
        [...to, 'k', 0, 1000, 'AUTH'],
        [...to, 'k', 0, 'x'],
        [...to, 'k', 'x', 1000],
        [...to, 'k', 0, 1000],
        [...to, 'k', 0, 1000, 'AUTH', 'wrong'],
        [...to, 'k', 0, 1000, 'AUTH2', 'nobody', 'secret'],
        [...to, 'k', 0, 1000, 'COPY', 'AUTH', 'secret'],
        [...to, 'k', 0, 1000, 'AUTH', 'secret'],
        [...to, 'k', 0, 1000, 'REPLACE', 'AUTH2', 'default', 'secret'],
        ['EXISTS', 'k'],
        [...to, 'k', 0, 1000, 'AUTH', 'secret'],
        [...to, 'k2', 99, 1000, 'AUTH', 'secret'],
      ];
      const outcomes = async (run: (...args: (string | number)[]) => Promise<unknown>): Promise<string[]> => {
        await run('MSET', 'k', 'v', 'k2', 'v');
        const replies: string[] = [];
        for (const args of commands) replies.push(`${args.slice(3).join(' ')}: ${JSON.stringify(await run(...args))}`);
        return replies;
      };
      const theirs = await outcomes(atRedis);
      await other.one('AUTH', 'secret');
      await other.one('DEL', 'k');
      expect(await outcomes(ask)).toEqual(theirs);
      await ask('SET', 'k', 'v');
      expect(await ask('MIGRATE', '127.0.0.1', 1, 'k', 0, 1000)).toEqual({
        error: 'IOERR error or timeout connecting to the client',
      });
    });

    /** A server that has `answer` say what it does with each command. */
    async function target(answer: (args: string[], socket: net.Socket) => void): Promise<number> {
      const sockets: net.Socket[] = [];
      const server = net.createServer((socket) => {
        sockets.push(socket);
        socket.on('error', () => undefined);
        socket.on('data', (bytes) => {
          for (const [command] of bytes.toString('latin1').matchAll(/\*\d+\r\n(\$\d+\r\n[^*]*)+/g))
            answer(
              command.split('\r\n').filter((_, i) => i > 0 && i % 2 === 0),
              socket,
            );
        });
      });
      onTestFinished(() => {
        server.close();
        for (const socket of sockets) socket.destroy();
      });
      server.listen(0, '127.0.0.1');
      await once(server, 'listening');
      return (server.address() as net.AddressInfo).port;
    }

    test('an INCR while the key is on its way is sent after it, and a DEL too', async () => {
      const taken: string[] = [];
      /** What happens here while the target takes the key for the first time. */
      let meanwhile: (() => Promise<unknown>) | undefined;
      const port = await target((args, socket) => {
        taken.push([args[0], args[1], args.at(-1)].join(' '));
        const first = args[0] === 'RESTORE' ? meanwhile : undefined;
        if (first !== undefined) meanwhile = undefined;
        void Promise.resolve(first?.()).then(() => socket.write('+OK\r\n'));
      });

      await ask('SET', 'counter', 1);
      meanwhile = () => ask('INCR', 'counter');
      expect(await ask('MIGRATE', '127.0.0.1', port, 'counter', 0, 5000)).toBe('OK');
      expect(taken.filter((args) => args.startsWith('RESTORE'))).toEqual([
        expect.stringMatching(/^RESTORE counter /),
        'RESTORE counter REPLACE',
      ]);
      expect(await ask('EXISTS', 'counter')).toBe(0);

      taken.length = 0;
      await ask('SET', 'deleted', 1);
      meanwhile = () => ask('DEL', 'deleted');
      expect(await ask('MIGRATE', '127.0.0.1', port, 'deleted', 0, 5000)).toBe('OK');
      expect(taken.at(-1)).toBe('DEL deleted deleted');
    });

    test('a target that hangs or goes ends the command, and nobody else waits for it', async () => {
      await ask('SET', 'kept', 1);
      let isAsked = false;
      const hanging = await target(() => (isAsked = true));
      const going = await target((args, socket) => (args[0] === 'SELECT' ? socket.write('+OK\r\n') : socket.destroy()));
      let ended: unknown;
      const moving = ask('MIGRATE', '127.0.0.1', hanging, 'kept', 0, 1500).then((reply) => (ended = reply));
      await until('the target to be asked', () => isAsked);
      expect([await ask('INCR', 'kept'), ended]).toEqual([2, undefined]);
      const unread = { error: 'IOERR error or timeout reading to target instance' };
      expect(await moving).toEqual(unread);
      expect(await ask('MIGRATE', '127.0.0.1', going, 'kept', 0, 1500)).toEqual(unread);
      expect(await ask('GET', 'kept')).toBe('2');
    });

    test('no INCR is lost while counters move away', async () => {
      const keys = Array.from({ length: 100 }, (_, i) => `count:${i}`);
      let counted = 0;
      let isOver = false;
      const count = async (): Promise<void> => {
        await node.withClient(async (client) => {
          for (let i = 0; !isOver; i++, counted++) await client.ask('INCR', keys[(i * 37) % keys.length]!);
        });
      };
      const clients = [count(), count()];
      await until('all of them to be there', () => counted > 2 * keys.length);
      for (let round = 0; round < 5; round++) {
        expect(
          await ask(
            'MIGRATE',
            '127.0.0.1',
            redis.port,
            '',
            9,
            5000,
            'REPLACE',
            'KEYS',
            ...keys.slice(round * 20, round * 20 + 20),
          ),
        ).toBe('OK');
      }
      isOver = true;
      await Promise.all(clients);
      await atRedis('SELECT', 9);
      const both = [...((await atRedis('MGET', ...keys)) as string[]), ...((await ask('MGET', ...keys)) as string[])];
      await atRedis('SELECT', 0);
      expect(both.reduce((sum, value) => sum + Number(value), 0)).toBe(counted);
    });
  },
);
