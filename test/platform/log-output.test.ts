import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { QUEUE_BYTES_MAX } from '../../src/platform/log-output.ts';
import { Total } from '../../src/platform/line-writer.ts';
import { importInWorker } from '../lib/native-sources.ts';

const PAD_BYTES = 5000;
/** Number of lines that overflows a pipe and the queue. */
const FLOOD = Math.ceil((2 * QUEUE_BYTES_MAX) / PAD_BYTES);

function tempFile(): string {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-log-'));
  onTestFinished(() => fs.rmSync(dir, { recursive: true }));
  return path.join(dir, 'log');
}

/** Returns a FIFO that is open, but that is not read. */
function unreadFifo(): { file: string; fd: number } {
  const file = tempFile();
  execFileSync('mkfifo', [file]);
  return { file, fd: fs.openSync(file, fs.constants.O_RDWR) };
}

const prelude = (logfile: string, thread: string): string => `
  const { PinoLogger } = await ${importInWorker('src/platform/logger.ts')};
  const { droppedLogLines, flushLog, logThreadData } = await ${importInWorker('src/platform/log-output.ts')};
  const { die } = await ${importInWorker('src/node/die.ts')};
  const logfile = ${JSON.stringify(logfile)};
  const logger = new PinoLogger({ level: 'notice', format: 'json', logfile, node: 'n1', thread: '${thread}' });
  const log = (count) => {
    for (let i = 0; i < count; i++) logger.info({ i, pad: 'x'.repeat(${PAD_BYTES}) }, 'line');
  };`;

/** Runs code with a logger in a process of its own, since a logger that blocks would stop the test's thread. */
function run(logfile: string, code: string, output: number | 'pipe' = 'pipe'): ChildProcess {
  const child = spawn(process.execPath, ['-e', `(async () => { ${prelude(logfile, 'engine')} ${code} })()`], {
    stdio: ['ignore', output, output, 'ipc'],
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  return child;
}

interface Line {
  readonly msg: string;
  readonly thread: string;
  readonly i?: number;
  readonly lines?: number;
}

const parsed = (output: string): Line[] =>
  output
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line) as Line);
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

test.each(['logfile', 'stdout'])('a full FIFO as %s blocks nothing, and dropped lines are counted', async (kind) => {
  const { file, fd } = unreadFifo();
  const code = `log(${FLOOD}); logger.error({}, 'fatal'); process.send(droppedLogLines()); process.channel.ref();`;
  const child = kind === 'logfile' ? run(file, code) : run('', code, fd);
  const [dropped] = (await once(child, 'message')) as [number];
  expect(dropped).toBeGreaterThan(0);

  let output = '';
  const reader = new net.Socket({ fd, writable: false }).on('data', (bytes) => (output += bytes.toString()));
  onTestFinished(() => void reader.destroy());
  await expect.poll(() => /were dropped.*\n/.test(output)).toBe(true);
  const lines = parsed(output);
  expect(lines.slice(0, -2).map(({ i }) => i)).toEqual(upTo(FLOOD - dropped));
  expect(lines.slice(-2)).toMatchObject([{ msg: 'fatal' }, { lines: dropped }]);
});

test('a process dies with its exit code although its stdout and stderr are full sockets', async () => {
  const child = run('', `process.stderr.write('x'.repeat(${QUEUE_BYTES_MAX})); log(${FLOOD}); die(logger, 'the end');`);
  expect(await once(child, 'exit')).toEqual([1, null]);
});

test('a write that hangs in the kernel does not keep the process from ending', async () => {
  const { file, fd } = unreadFifo();
  onTestFinished(() => fs.closeSync(fd));
  // The FIFO poses as a file, so that its writes block as on a hung disk.
  const child = run(
    '',
    `const fs = require('node:fs');
    fs.Stats.prototype.isFile = () => true;
    const hung = new PinoLogger({ level: 'notice', format: 'json', logfile: ${JSON.stringify(file)} });
    hung.info({}, 'the writer has started');
    while (Atomics.load(logThreadData().logTotals, ${Total.queued}) > 0) flushLog();
    hung.info({}, 'x'.repeat(${QUEUE_BYTES_MAX}));
    process.exit(0);`,
  );
  expect(await once(child, 'exit')).toEqual([null, 'SIGKILL']);
});

test.each([
  ['exits', 'process.exit(0)', ''],
  ['dies', `die(logger, 'the end')`, 'holdfast: the end\n'],
  ['kills itself', `flushLog(); process.kill(process.pid, 'SIGKILL')`, ''],
])('a file has the lines of both threads when the process %s', async (_, end, lastWords) => {
  const file = tempFile();
  const other = `(async () => { ${prelude(file, 'consensus')}
    log(50);
    require('node:worker_threads').parentPort.postMessage('logged');
    for (;;);
  })()`;
  const child = run(
    file,
    `const { Worker } = require('node:worker_threads');
    new Worker(${JSON.stringify(other)}, { eval: true, workerData: logThreadData() }).on('message', () => {
      log(50);
      ${end};
    });`,
  );
  const [errors] = await Promise.all([text(child.stderr!), once(child, 'exit')]);
  expect(errors).toBe(lastWords);
  const lines = parsed(fs.readFileSync(file, 'utf8'));
  for (const name of ['engine', 'consensus'])
    expect(lines.filter(({ thread, msg }) => thread === name && msg === 'line').map(({ i }) => i)).toEqual(upTo(50));
  expect(lines.some(({ msg }) => msg === 'this node is exiting')).toBe(lastWords !== '');
});

test.runIf(fs.existsSync('/dev/full'))('lines whose write fails count as dropped', async () => {
  const child = run('/dev/full', 'log(3); flushLog(); process.send(droppedLogLines());');
  expect((await once(child, 'message'))[0]).toBe(3);
});
