// Files of Redis's append-only file: from 7.0 on a folder with a manifest, which names a base and later files; before
// that a single file. Each may begin with an RDB file, followed by commands as RESP, and by lines with # that are not
// data.
//
// Line of the manifest: file NAME seq NUMBER type b|i|h, and more pairs in later versions. Files of type h are no
// longer used.
//
// What must hold: a part of an append-only file is never taken for the whole.
import fs from 'node:fs';
import path from 'node:path';
import { OperationalError } from '../../base/errors.ts';
import { Args } from '../../resp/args.ts';
import { InlineStatus, rewriteInline } from '../../resp/inline.ts';
import { bytesOf, fileText, LINE_END } from '../../server/config/config-text.ts';
import { COPY_AS_BINARY } from './file-tail.ts';

export interface FileParts {
  /** In reading order. */
  readonly files: readonly string[];
  readonly hasCommands: boolean;
  /** Data that the files may lack, for the report. */
  readonly remark?: string;
}

interface ManifestLine {
  readonly name: string;
  /** NaN if the line has none. */
  readonly sequence: number;
  readonly type: string;
}

const MANIFEST = '.manifest';
/** Part of a file that tells whether it has commands: it ends before the first key. */
const HEAD_BYTES = 1024;
/** AUX field, with the value 1, of an RDB file that is followed by commands. */
const IS_BASE = /aof-(?:base|preamble)\xc0\x01/;

/** Name that Redis gives a part: the append-only file's own name, a sequence number, and the kind. */
const PART = /\.(\d+)\.(?:(base)\.(?:rdb|aof)|incr\.aof)$/;

export const isDump = (head: string): boolean => /^(REDIS|VALKEY)/.test(head);

/** Azure and Redis Cloud compress the backups that they export. */
const GZIP_MAGIC = '\x1f\x8b';

/** Byte-order marks of UTF-8 and UTF-16, as latin1. */
const BOM = /^(?:\xef\xbb\xbf|\xff\xfe|\xfe\xff)/;

/** Start of the annotation with the time of the commands behind it. */
const TIMESTAMP = '#TS:';

/** Returns whether commands begin here, which may be cut anywhere. Other files begin with # too, as with a comment. */
export function beginsCommands(head: string): boolean {
  const start = head.slice(0, TIMESTAMP.length).replaceAll('\0', '');
  return /^(?:\*|#[^]*\n\*)/.test(head) || (head.startsWith('#') && TIMESTAMP.startsWith(start));
}

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', text);

/** Accepts a folder, a manifest or a file. */
export function partsOf(name: string): FileParts {
  if (fs.statSync(name).isDirectory()) return { files: filesOf(manifestIn(name)), hasCommands: true };
  if (name.endsWith(MANIFEST)) return { files: filesOf(name), hasCommands: true };
  if (/\.\d+\.incr\.aof$/.test(name))
    throw wrong(`${name} is only an incremental part of an append-only file: name its folder, which also has the base`);
  const real = fs.realpathSync(name);
  const inManifest = checkAlone(real);
  // The manifest also decides whether the file may end in a cut.
  if (inManifest.includes(real)) return { files: inManifest, hasCommands: true };
  const head = headOf(name);
  if (head.startsWith(GZIP_MAGIC)) throw wrong(`${name} is compressed by gzip: unpack it with gunzip first`);
  if (BOM.test(head)) throw wrong(`${name}: there is a byte-order mark at byte 0. ${COPY_AS_BINARY}`);
  if (head === '') throw wrong(`${name} is empty`);
  const hasCommands = beginsCommands(head);
  if (!hasCommands && !isDump(head))
    throw wrong(`${name}: neither an RDB file nor an append-only file begins at byte 0`);
  const parts = { files: [name], hasCommands: hasCommands || IS_BASE.test(head) };
  return PART.test(name)
    ? { ...parts, remark: 'all changes after this base, if there were any: they are in the other files of its folder' }
    : parts;
}

/** Throws if the file's folder has more data of the same append-only file. Returns its manifest's files, if any. */
function checkAlone(file: string): readonly string[] {
  const [folder, name] = [path.dirname(file), path.basename(file)];
  const stem = stemOf(name) ?? name;
  const manifest = path.join(folder, `${stem}${MANIFEST}`);
  const isNamed = fs.existsSync(manifest) && linesOf(manifest).some((line) => line.name === name);
  if (!isNamed && !PART.test(name)) return [];
  const all = fs.existsSync(manifest)
    ? filesOf(manifest)
    : partsIn(folder, stem).map((part) => path.join(folder, part));
  const other = all.find((each) => each !== file && fs.statSync(each).size > 0);
  if (other === undefined) return isNamed ? all : [];
  throw wrong(
    `${file} is only a part of an append-only file, which also has ${path.basename(other)}: ` +
      (fs.existsSync(manifest)
        ? `name the folder ${folder}`
        : `put ${path.basename(manifest)} back, and name the folder`),
  );
}

function stemOf(name: string): string | undefined {
  const found = PART.exec(name);
  return found === null ? undefined : name.slice(0, found.index);
}

const partsIn = (folder: string, stem: string): string[] =>
  fs.readdirSync(folder).filter((name) => stemOf(name) === stem);

export function headOf(file: string, from = 0): string {
  const bytes = Buffer.alloc(HEAD_BYTES);
  const fd = fs.openSync(file, 'r');
  try {
    return bytes.toString('latin1', 0, fs.readSync(fd, bytes, { position: from }));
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
  const lines = linesOf(manifest);
  const bases = lines.filter(({ type }) => type === 'b');
  const later = lines.filter(({ type }) => type === 'i');
  if (bases.length > 1) throw wrong(`${manifest} names ${bases.length} bases`);
  if (bases.length + later.length === 0) throw wrong(`${manifest} names no file`);
  const early = later.find(({ sequence }, i) => i > 0 && sequence <= later[i - 1]!.sequence);
  if (early !== undefined) throw wrong(`${manifest} names ${early.name} twice, or out of order`);
  const folder = path.dirname(manifest);
  const forgotten = partsIn(folder, path.basename(manifest, MANIFEST)).find((name) => {
    if (lines.some((line) => line.name === name) || fs.statSync(path.join(folder, name)).size === 0) return false;
    // A crash during a rewrite leaves an unused base, or increments that the base already has.
    const [, sequence, base] = PART.exec(name)!;
    return base === undefined ? !(Number(sequence) < (later[0]?.sequence ?? 0)) : bases.length === 0;
  });
  if (forgotten !== undefined)
    throw wrong(
      `${manifest} does not name ${forgotten}, so it is outdated or cut off: copy the folder again while the server ` +
        'is stopped, or remove that file if it is a leftover',
    );
  const files = [...bases, ...later].map(({ name }) => path.join(folder, name));
  if (bases[0]?.name.endsWith('.rdb') === true && !isDump(headOf(files[0]!)))
    throw wrong(`${files[0]} is empty or damaged: it does not begin as an RDB file`);
  return files;
}

function linesOf(manifest: string): ManifestLine[] {
  const text = fileText(fs.readFileSync(manifest));
  if (typeof text !== 'string') throw wrong(`${manifest}: ${text.error}`);
  return text.split(LINE_END).flatMap((line, i) => {
    if (line.trim() === '' || line.startsWith('#')) return [];
    const { file, seq, type = '' } = pairsOf(line);
    if (file === undefined || path.basename(file) !== file || !/^[bih]$/.test(type))
      throw wrong(`${manifest}: line ${i + 1} does not name a file and its type: ${line.slice(0, 200)}`);
    return [{ name: file, sequence: Number(seq), type }];
  });
}

function pairsOf(line: string): { readonly file?: string; readonly seq?: string; readonly type?: string } {
  const bytes = bytesOf(line);
  const args = new Args();
  if (rewriteInline(args, bytes, bytes.length) !== InlineStatus.command) return {};
  const tokens = Array.from({ length: args.count }, (_, i) => Buffer.from(args.view(i)).toString());
  // Two lines that were joined must not count as the second one.
  if (tokens.filter((token, i) => i % 2 === 0 && token.toLowerCase() === 'file').length > 1) return {};
  return Object.fromEntries(tokens.flatMap((token, i) => (i % 2 === 0 ? [[token.toLowerCase(), tokens[i + 1]]] : [])));
}
