// Reads passwords in ways that the list of processes doesn't show.
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { errorText, OperationalError } from '../base/errors.ts';
import { takeFlag, takeOption } from '../platform/options.ts';
import { savedText } from '../platform/text-file.ts';

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

/** Takes `--password-file FILE` and `--askpass`, with `prefix` before their names, out of the arguments. */
export async function takeSecret(args: string[], prefix: '' | 'source-' | 'target-'): Promise<string | undefined> {
  const file = takeOption(args, `${prefix}password-file`);
  const isAsked = takeFlag(args, `${prefix}askpass`);
  if (file !== undefined && isAsked)
    throw wrong(`--${prefix}password-file and --${prefix}askpass cannot be used together`);
  if (file !== undefined) return firstLineOf(file, `--${prefix}password-file`);
  return isAsked ? askSecret(prefix === '' ? 'Password: ' : `Password of the ${prefix.slice(0, -1)}: `) : undefined;
}

function firstLineOf(file: string, option: string): string {
  let text: string;
  try {
    text = savedText(readFileSync(file));
  } catch (thrown) {
    throw new OperationalError('CONFIG', `command line: ${option}: ${file} cannot be read: ${errorText(thrown)}`, {
      cause: thrown,
    });
  }
  const [line = ''] = text.split('\n');
  if (line === '') throw wrong(`${option}: the first line of ${file} must be the password, but is empty`);
  return line;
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
