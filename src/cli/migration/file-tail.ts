// Judges the bytes behind the last whole command, or behind a dump. A crash cuts off one command, and some file systems
// then leave zeros up to the end. Anything with further commands in it is damage in the middle of the file.
import fs from 'node:fs';
import { OperationalError } from '../../base/errors.ts';

/** Number of arguments, and the name of a command. */
const COMMAND_HEAD = /\*\d{1,10}\r\n\$\d{1,2}\r\n[a-z][\w.-]{0,62}\r\n/i;
const HEAD_BYTES_MAX = 128;

/** Returns the offset of the first command that begins at `from` or later, if there is one. */
export async function findCommand(file: string, from: number): Promise<number | undefined> {
  let kept = '';
  let offset = from;
  for await (const chunk of fs.createReadStream(file, { start: from, encoding: 'latin1' })) {
    const text = kept + (chunk as string);
    const found = COMMAND_HEAD.exec(text);
    if (found !== null) return offset + found.index;
    kept = text.slice(-HEAD_BYTES_MAX);
    offset += text.length - kept.length;
  }
  return undefined;
}

/** Throws if commands follow the unfinished one that begins at `from`. */
export async function checkTail(file: string, from: number): Promise<void> {
  const next = await findCommand(file, from + 1);
  if (next === undefined) return;
  throw new OperationalError(
    'CONFIG',
    `${file}: the data after byte ${from} is damaged, and more commands follow from byte ${next} on: take a whole ` +
      'copy, or drop all from the damage on with redis-check-aof --fix',
  );
}
