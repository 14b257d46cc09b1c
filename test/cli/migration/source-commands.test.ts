// Commands that an import could not replicate are known by what the source says that its clients have sent.
import net from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { unknownWrites, unportableKey } from '../../../src/cli/migration/source-commands.ts';
import { RespClient } from '../../../src/client/resp-client.ts';
import { commandFrame } from '../../../src/resp/frame.ts';

const bulk = (text: string): string => `$${text.length}\r\n${text}\r\n`;

/** A server that answers each command by its name and first argument. */
async function connect(answers: Readonly<Record<string, string>>): Promise<RespClient> {
  const server = net.createServer((socket) =>
    socket.on('data', (bytes) => {
      const [, , first = '', , second = ''] = bytes.toString('latin1').split('\r\n');
      socket.write(answers[`${first} ${second}`] ?? '-ERR unknown command\r\n');
    }),
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  const client = await RespClient.connect({
    host: '127.0.0.1',
    port: (server.address() as net.AddressInfo).port,
    password: '',
  });
  onTestFinished(() => {
    client.close();
    server.close();
  });
  return client;
}

const stats = [
  'set:calls=9',
  'arset:calls=2,usec=1,failed_calls=1',
  'arget:calls=2',
  'xnack:calls=3,usec=1,failed_calls=3',
  'himport:calls=1',
  'restore-asking:calls=1',
  'xgroup|create:calls=1',
  'json.set:calls=1',
];
const STATS = bulk(`# Commandstats\r\n${stats.map((line) => `cmdstat_${line}\r\n`).join('')}`);
const about = (name: string, flag: string): string => `*3\r\n${bulk(name)}:-2\r\n*2\r\n+${flag}\r\n+fast\r\n`;

test('writes that are not known, and have been done', async () => {
  const source = await connect({
    'INFO commandstats': STATS,
    'COMMAND INFO': `*3\r\n${about('arset', 'write')}${about('arget', 'readonly')}${about('json.set', 'write')}`,
  });
  expect(await unknownWrites(source, new Set(['set', 'xgroup']))).toEqual(['arset', 'json.set']);
  expect(
    await unknownWrites(
      await connect({
        'INFO commandstats': bulk('cmdstat_JSON.SET:calls=1\r\n'),
        'COMMAND INFO': `*1\r\n${about('JSON.SET', 'write')}`,
      }),
      new Set(['json.set']),
    ),
  ).toEqual([]);
});

test('a source that does not say what its commands do', async () => {
  const source = await connect({ 'INFO commandstats': STATS, 'COMMAND INFO': '-NOPERM no permissions\r\n' });
  expect(await unknownWrites(source, new Set(['set', 'xgroup']))).toEqual([]);
});

test.each([
  [undefined, 'SET k ..'],
  [undefined, 'JSON.SET k $["a:b"][*].c[1:2] [1]'],
  [undefined, 'JSON.ARRTRIM k . 0 5'],
  [undefined, 'JSON.STRAPPEND k "[x"'],
  ['"k"', 'JSON.ARRTRIM k . 0 -1'],
  ['"k"', 'JSON.CLEAR k'],
  ['"k"', 'JSON.DEL k $.a[::-2]'],
  ['"k"', 'JSON.MSET k $ 1 other $[?(@.a)] 2'],
])('%s may differ from Valkey after %s', (key, command) => {
  const args = command.split(' ');
  expect(unportableKey({ name: args[0]!.toLowerCase(), db: 0, bytes: commandFrame(args) })).toBe(key);
});
