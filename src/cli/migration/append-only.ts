// Files of Redis's append-only file: from 7.0 on a folder with a manifest, which names a base and later files; before
// that a single file. Each may begin with an RDB file, followed by commands as RESP, and by lines with # that are not
// data.
//
// Line of the manifest: file NAME seq NUMBER type b|i|h, and more pairs in later versions. Files of type h are no
// longer used.
import fs from 'node:fs';
import path from 'node:path';
import { OperationalError } from '../../base/errors.ts';
import { Args } from '../../resp/args.ts';
import { InlineStatus, rewriteInline } from '../../resp/inline.ts';

export interface FileParts {
  /** In reading order. */
  readonly files: readonly string[];
  readonly hasCommands: boolean;
}

const MANIFEST = '.manifest';
/** Part of a file that tells whether it has commands: it ends before the first key. */
const HEAD_BYTES = 1024;
/** AUX field, with the value 1, of an RDB file that is followed by commands. */
const IS_BASE = /aof-(?:base|preamble)\xc0\x01/;

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', text);

/** Accepts a folder, a manifest or a file. */
export function partsOf(name: string): FileParts {
  if (fs.statSync(name).isDirectory()) return { files: filesOf(manifestIn(name)), hasCommands: true };
  if (name.endsWith(MANIFEST)) return { files: filesOf(name), hasCommands: true };
  if (/\.\d+\.incr\.aof$/.test(name))
    throw wrong(`${name} is only an incremental part of an append-only file: name its folder, which also has the base`);
  const head = headOf(name);
  return { files: [name], hasCommands: /^[*#]/.test(head) || IS_BASE.test(head) };
}

export function headOf(file: string): string {
  const bytes = Buffer.alloc(HEAD_BYTES);
  const fd = fs.openSync(file, 'r');
  try {
    return bytes.toString('latin1', 0, fs.readSync(fd, bytes));
  } finally {
    fs.closeSync(fd);
  }
}

function manifestIn(folder: string): string {
  const found = fs.readdirSync(folder).filter((each) => each.endsWith(MANIFEST) && !each.startsWith('temp-'));
  if (found.length === 1) return path.join(folder, found[0]!);
  if (found.length === 0)
    throw wrong(`${folder} has no manifest of an append-only file: name the server's appendonlydir, or a file`);
  throw wrong(`${folder} has several append-only files: name one of the manifests ${found.join(', ')}`);
}

function filesOf(manifest: string): string[] {
  const bases: string[] = [];
  const later: string[] = [];
  fs.readFileSync(manifest, 'latin1')
    .split('\n')
    .forEach((line, i) => {
      if (line === '' || line.startsWith('#')) return;
      const { file, type } = pairsOf(line);
      if (file === undefined || path.basename(file) !== file || !/^[bih]$/.test(type ?? ''))
        throw wrong(`${manifest}: line ${i + 1} does not name a file and its type: ${line.slice(0, 200)}`);
      if (type !== 'h') (type === 'b' ? bases : later).push(path.join(path.dirname(manifest), file));
    });
  if (bases.length > 1) throw wrong(`${manifest} names ${bases.length} bases`);
  if (bases.length + later.length === 0) throw wrong(`${manifest} names no file`);
  return [...bases, ...later];
}

function pairsOf(line: string): { readonly file?: string; readonly type?: string } {
  const bytes = Buffer.from(line, 'latin1');
  const args = new Args();
  if (rewriteInline(args, bytes, bytes.length) !== InlineStatus.command) return {};
  const words = Array.from({ length: args.count }, (_, i) => Buffer.from(args.view(i)).toString());
  return Object.fromEntries(words.flatMap((word, i) => (i % 2 === 0 ? [[word.toLowerCase(), words[i + 1]]] : [])));
}
