// Where the tools get a password from that no list of processes is to show, and what they do with it.
import { execFileSync, spawn } from 'node:child_process';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { PassThrough } from 'node:stream';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { OperationalError } from '../../src/base/errors.ts';
import { serverOf } from '../../src/cli/live-server.ts';
import { askSecret } from '../../src/cli/password.ts';
import { takeTarget } from '../../src/cli/target.ts';
import { passwordOf, RespClient } from '../../src/client/resp-client.ts';

function file(text: string | Uint8Array): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-target-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  fs.writeFileSync(path.join(dir, 'file'), text);
  return path.join(dir, 'file');
}

function warningsOfTest(): () => string {
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  return () => write.mock.calls.map(([text]) => String(text)).join('');
}

afterEach(() => vi.unstubAllEnvs());

describe('the login', () => {
  const login = async (...args: string[]): Promise<unknown[]> => {
    const target = await takeTarget(args);
    expect(args).toEqual([]);
    return [target?.host, target?.port, target?.user, target && passwordOf(target)];
  };

  test("comes from a file, the environment or the node's configuration; what the command line says wins", async () => {
    const config = file('port 7001\nbind 10.0.0.1\nrequirepass "of the node"\n');
    const secret = file('of a file\r\nof nobody\n');
    expect(await login('--to', 'db:1')).toEqual(['db', 1, undefined, '']);
    expect(await login('--to', 'db:1', '--password-file', secret)).toEqual(['db', 1, undefined, 'of a file']);
    expect(await login('--config', config)).toEqual(['10.0.0.1', 7001, undefined, 'of the node']);
    expect(await login('--config', config, '--to', 'db:1')).toEqual(['db', 1, undefined, 'of the node']);
    vi.stubEnv('REDISCLI_AUTH', 'of the environment');
    expect(await login('--to', 'db:1', '--user', 'ann')).toEqual(['db', 1, 'ann', 'of the environment']);
    expect(await login('--to', 'db:1', '--user', 'ann', '--password-file', secret)).toEqual([
      'db',
      1,
      'ann',
      'of a file',
    ]);
    expect(await login('--to', 'db:1', '--password', 'shown')).toEqual(['db', 1, undefined, 'shown']);
    expect(await login('--config', config)).toEqual(['10.0.0.1', 7001, undefined, 'of the node']);
    expect(await login('--config', config, '--user', 'ann', '--password-file', secret)).toEqual([
      '10.0.0.1',
      7001,
      'ann',
      'of a file',
    ]);
  });

  test('can be given for a live server, whose URL needs none then', async () => {
    const args = ['--source-password-file', file('of a file')];
    const server = await serverOf('redis://ann@old', 'source-', args);
    expect([server.host, server.port, server.user, passwordOf(server)]).toEqual(['old', 6379, 'ann', 'of a file']);
    expect(args).toEqual([]);
    await expect(serverOf('redis://:p@old', 'target-', ['--target-password-file', file('q')])).rejects.toThrow(
      'the password is given both in the URL and by an option',
    );
  });

  test('reads a password file again at each login, and keeps the last password while the file has none', async () => {
    const warnings = warningsOfTest();
    const token = file('first\n');
    const server = await serverOf('redis://ann@old', 'source-', ['--source-password-file', token]);
    fs.writeFileSync(token, '\ufeffsecond\r\n');
    expect([passwordOf(server), warnings()]).toEqual(['second', '']);
    fs.writeFileSync(token, '');
    expect([passwordOf(server), passwordOf(server)]).toEqual(['second', 'second']);
    expect(warnings()).toMatch(
      /^warning: --source-password-file: .* is empty; using the password that it had before\n$/,
    );
    fs.writeFileSync(token, 'third');
    expect(passwordOf(server)).toBe('third');
  });

  test.each([
    ['latin1', 'pässword\n', 'is not valid UTF-8'],
    ['utf16le', 'password\n', 'it is in UTF-16'],
    ['utf16le', '\ufeffpassword\n', 'it is in UTF-16'],
  ] as const)('refuses a password file in %s with %j', async (encoding, text, reason) => {
    await expect(login('--to', 'db:1', '--password-file', file(Buffer.from(text, encoding)))).rejects.toThrow(
      new RegExp(`--password-file: \\S+ ${reason}`),
    );
  });

  test('reads a pipe only once', async () => {
    const pipe = path.join(path.dirname(file('')), 'pipe');
    execFileSync('mkfifo', [pipe]);
    spawn('sh', ['-c', 'echo sesame > "$0"', pipe]);
    const target = (await takeTarget(['--to', 'db:1', '--password-file', pipe]))!;
    expect([passwordOf(target), passwordOf(target)]).toEqual(['sesame', 'sesame']);
  });

  test('warns of a second line of blanks, and keeps the blanks of the first', async () => {
    const warnings = warningsOfTest();
    expect(await login('--to', 'db:1', '--password-file', file('sesame \n\n'))).toContain('sesame ');
    expect(warnings()).toBe('');
    expect(await login('--to', 'db:1', '--password-file', file('sesame \n  \n'))).toContain('sesame ');
    expect(warnings()).toMatch(/^warning: --password-file: line 2 of \S+ is ignored/);
  });

  test.each([
    ['redis://ann:100%sure@old', 'password'],
    ['redis://ann:sure%ff@old', 'password'],
    ['redis://a%n:sure@old', 'user'],
  ])('refuses the stray %% in %s without showing the password', async (url, what) => {
    const thrown: unknown = await serverOf(url, 'source-', []).catch((error: unknown) => error);
    expect(thrown).toBeInstanceOf(OperationalError);
    expect(String(thrown)).toMatch(new RegExp(`the ${what} in the URL has a %.*write %25`));
    expect(String(thrown)).not.toContain('sure');
  });

  test('mistakes name the option', async () => {
    await expect(login('--to', 'db:1', '--password-file', '/none')).rejects.toThrow(
      '--password-file: /none cannot be read: ENOENT',
    );
    await expect(login('--to', 'db:1', '--password-file', file('\nx'))).rejects.toThrow(
      /--password-file: the first line of \S+ must be the password, but is empty/,
    );
    await expect(login('--to', 'db:1', '--password-file', file('x'), '--password', 'y')).rejects.toThrow(
      '--password: another option also gives the password',
    );
    await expect(login('--to', 'db:1', '--password-file', file('x'), '--askpass')).rejects.toThrow(
      '--password-file and --askpass cannot be used together',
    );
  });
});

describe('the question', () => {
  function ask(isTTY: boolean): { input: PassThrough; shown: () => string; answer: Promise<string> } {
    const input = Object.assign(new PassThrough(), { isTTY });
    const output = new PassThrough();
    // A read without a size returns only the first chunk.
    const shown = (): string => String(output.read(output.readableLength) ?? '');
    return { input, shown, answer: askSecret('Password: ', input, output) };
  }

  test('shows nothing of what is typed', async () => {
    const { input, shown, answer } = ask(true);
    input.write('sesamo\x7fe\r');
    expect([await answer, shown()]).toEqual(['sesame', 'Password: \n']);
  });

  test('takes a line from a pipe, and fails where there is none', async () => {
    const piped = ask(false);
    piped.input.end('sesame\n');
    expect([await piped.answer, piped.shown()]).toEqual(['sesame', '']);
    const empty = ask(false);
    empty.input.end();
    await expect(empty.answer).rejects.toThrow('no password was given');
    const left = ask(true);
    left.input.write('ses\x03');
    await expect(left.answer).rejects.toThrow('no password was given');
  });
});

test('a password of the environment, which may be meant for others, does not keep anybody from a server without passwords', async () => {
  const replies = [
    '-ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?',
    '-WRONGPASS invalid username-password pair or user is disabled.',
  ];
  const server = net.createServer((socket) =>
    socket.on('error', () => {}).once('data', () => socket.write(`${replies.shift()}\r\n`)),
  );
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close());
  vi.stubEnv('REDISCLI_AUTH', 'of another');
  const target = (await takeTarget(['--to', String((server.address() as net.AddressInfo).port)]))!;
  const client = await RespClient.connect(target);
  expect([client.closed, client.isLoggedIn]).toEqual([false, false]);
  client.close();
  await expect(RespClient.connect(target)).rejects.toThrow(/WRONGPASS.* \(the password came from REDISCLI_AUTH\)/);
});
