// Holds that no file or directory is created past src/platform/create.ts, which gives other accounts no access.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';
import { filesBelow } from '../../src/platform/changing-files.ts';

const SRC = path.resolve(import.meta.dirname, '../../src');

/** Functions of Node.js and programs that create something at a path. */
const CREATORS =
  '(?:writeFile|appendFile|mkdir|mkdtemp|mkdtempDisposable|copyFile|cp|createWriteStream|WriteStream|Utf8Stream)(?:Sync)?';
const OPENERS = 'open(?:Sync)?';
const FS = String.raw`\bfs(?:\.promises)?\.`;
const WAYS = [
  // Writing to a descriptor, or with the flag r+, creates nothing.
  new RegExp(String.raw`(?:${FS}${CREATORS}|\bappendFileSync)\((?!(?:\w+\.)?fd,|.*flag: 'r\+').*`, 'g'),
  // Only a literal flag shows that opening creates nothing.
  new RegExp(
    String.raw`${FS}${OPENERS}\((?![^,\n]+, (?:'r\+?'|(?:(?:fs\.constants\.)?O_(?!CREAT)\w+(?: \| )?)+)\)).*`,
    'g',
  ),
  // The patterns above know the module only by the name fs.
  new RegExp(
    String.raw`\{[^{}]*\b(?:${CREATORS}|${OPENERS}|promises)\b[^{}]*\} (?:from 'node:fs|= fs\b|= require)`,
    'g',
  ),
  /^import (?!type |\{|(?:\* as )?fs from).*'(?:node:)?fs(?:\/promises)?'/gm,
  /\bDatabaseSync\)?\(|\bwriteHeapSnapshot\(|\.writeReport\(|'mkfifo'/g,
];

const EXCEPTIONS = [
  // Each takes its mode from create.ts.
  "cli/chaos/fault-controls.ts: 'mkfifo'",
  "cli/chaos/history-file.ts: fs.createWriteStream(path, { flags: 'wx', mode: creationMode() });",
  "cli/doctor-machine.ts: fs.openSync(name, 'wx', ${creationMode()});",
  "platform/file-appender.ts: appendFileSync(path, error === undefined ? line : '\\\\n' + line, { mode });",
  'platform/file-appender.ts: { appendFileSync } = require',
  // Each opens a file that exists.
  "log/disk/wal-segment.ts: fs.openSync(path, identity === 'anybody' ? 'r' : 'r+');",
  'platform/log-output.ts: fs.openSync(path, flags);',
  'platform/sqlite.ts: DatabaseSync)(',
];

const creationsIn = (code: string): string[] => WAYS.flatMap((way) => code.match(way) ?? []);

test.each([
  "fs.writeFileSync(file, 'x');",
  'await fs.promises.mkdir(dir);',
  "fs.openSync(file, 'a');",
  "await fs.open(file, 'w', 0o600);",
  'fs.openSync(file, O_RDWR | O_CREAT);',
  'fs.openSync(file, flags);',
  'fs.createWriteStream(\n  file);',
  "import { writeFile as put } from 'node:fs/promises';",
  "import files from 'node:fs';",
  'const { mkdirSync } = fs;',
  'new DatabaseSync(file);',
])('the check finds %j', (code) => {
  expect(creationsIn(code)).toHaveLength(1);
});

test('only create.ts creates files and directories', () => {
  const found = filesBelow(SRC)
    .filter((file) => file.endsWith('.ts') && file !== path.join(SRC, 'platform/create.ts'))
    .flatMap((file) =>
      creationsIn(fs.readFileSync(file, 'utf8')).map((code) => `${path.relative(SRC, file)}: ${code}`),
    );
  expect(new Set(found)).toEqual(new Set(EXCEPTIONS));
});
