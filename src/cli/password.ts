// Reads passwords in ways that the list of processes doesn't show.
import { readFileSync, statSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { errorText, OperationalError } from '../base/errors.ts';
import type { RespAddress } from '../client/resp-client.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { fileText, LINE_END, strayByte } from '../server/config/config-text.ts';

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

const warn = (text: string): void => void process.stderr.write(`warning: ${text}\n`);

/** Takes `--password-file FILE` and `--askpass`, with `prefix` before their names, out of the arguments. */
export async function takeSecret(
  args: string[],
  prefix: '' | 'source-' | 'target-',
): Promise<RespAddress['password'] | undefined> {
  const file = takeOption(args, `${prefix}password-file`);
  const isAsked = takeFlag(args, `${prefix}askpass`);
  if (file !== undefined && isAsked)
    throw wrong(`--${prefix}password-file and --${prefix}askpass cannot be used together`);
  if (file !== undefined) return passwordIn(file, `--${prefix}password-file`);
  return isAsked ? askSecret(prefix === '' ? 'Password: ' : `Password of the ${prefix.slice(0, -1)}: `) : undefined;
}

/**
 * Returns a function that reads the file at each login. If the file is missing or empty then, as while it is being
 * replaced, the last password stays. A pipe can be read only once.
 */
function passwordIn(file: string, option: string): RespAddress['password'] {
  const lines = linesOf(file);
  if (typeof lines === 'string') throw wrong(`${option}: ${lines}`);
  let [password] = lines;
  const further = lines.findIndex((line, i) => i > 0 && line !== '');
  if (further > 0) warn(`${option}: line ${further + 1} of ${file} is ignored: only the first line is the password`);
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true) return password;
  let lastFault = '';
  return () => {
    const now = linesOf(file);
    const fault = typeof now === 'string' ? now : '';
    if (typeof now !== 'string') [password] = now;
    else if (fault !== lastFault) warn(`${option}: ${fault}; using the password that it had before`);
    lastFault = fault;
    return password;
  };
}

/** Returns a reason if the file has no password. */
function linesOf(file: string): readonly [string, ...string[]] | string {
  let text: ReturnType<typeof fileText>;
  try {
    text = fileText(readFileSync(file));
  } catch (thrown) {
    return `${file} cannot be read: ${errorText(thrown)}`;
  }
  if (typeof text !== 'string') return `${file}: ${text.error}`;
  if (strayByte(text) !== undefined) return `${file} is not valid UTF-8: save it as UTF-8`;
  const [first = '', ...others] = text.split(LINE_END);
  return first === '' ? `the first line of ${file} must be the password, but is empty` : [first, ...others];
}

/** Hides what is typed on a terminal. Of a pipe, takes the first line. */
export async function askSecret(
  question: string,
  input: NodeJS.ReadableStream = process.stdin,
  output: NodeJS.WritableStream = process.stderr,
): Promise<string> {
  const isTerminal = 'isTTY' in input && input.isTTY === true;
  const unseen = new Writable({ write: (_chunk, _encoding, done) => done() });
  const lines = createInterface({ input, output: unseen, terminal: isTerminal, historySize: 0 });
  if (isTerminal) output.write(question);
  try {
    // Ctrl-C and the end of the input close `lines`.
    return await Promise.race([
      lines.question(''),
      new Promise<never>((_, reject) => lines.once('close', () => reject(wrong('no password was given')))),
    ]);
  } finally {
    lines.close();
    if (isTerminal) output.write('\n');
  }
}
