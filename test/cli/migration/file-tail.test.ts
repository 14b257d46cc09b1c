// An append-only file that a crash has cut gives exactly its whole commands. One that is damaged gives nothing.
// Tier: ci
import { spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { describe, expect, test } from 'vitest';
import { Prng } from '../../../src/base/prng.ts';
import { loadFile } from '../../../src/cli/migration/load-file.ts';
import { Oracle, oracleMissing } from '../../commands/oracle.ts';
import { freshSeed } from '../../lib/seeds.ts';
import { tempDir } from '../../lib/temp-dir.ts';
import { contents, FileBuilder } from '../../snapshots/files.ts';

// Files are latin1 text here.
const frame = (...args: string[]): string =>
  `*${args.length}\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`;
const push = (...elements: string[]): string => frame('RPUSH', 'list', ...elements);

const PREAMBLE = new FileBuilder().raw(250).string('aof-base').raw(0xc0, 1).end().toString('latin1');
const DUMP = new FileBuilder().end().toString('latin1');
const ELEMENTS = ['', 'a', '\r\n', '\n', '\0\0\0', '*1', 'word', '#TS:1', '$3\r\n', '\xff'.repeat(11), frame('PING')];

/** A command, a transaction or an annotation, with the elements that it appends to the list. */
interface Unit {
  readonly text: string;
  readonly elements: readonly string[];
}

function unitsOf(random: Prng): Unit[] {
  const command = (): Unit => {
    const elements = Array.from({ length: random.between(1, 3) }, () => ELEMENTS[random.below(ELEMENTS.length)]!);
    return { text: push(...elements), elements };
  };
  const [one, other] = [command(), command()];
  const units = [
    command(),
    { text: '#TS:1700000000\r\n', elements: [] },
    { text: frame('MULTI') + one.text + other.text + frame('EXEC'), elements: [...one.elements, ...other.elements] },
  ];
  const first = random.below(units.length);
  return [...units.slice(first), ...units.slice(0, first), command()];
}

const textOf = (units: readonly Unit[]): string => units.map(({ text }) => text).join('');

function write(dir: string, text: string, name = 'appendonly.aof'): string {
  fs.writeFileSync(path.join(dir, name), text, 'latin1');
  return path.join(dir, name);
}

async function load(name: string): Promise<{ elements: string[]; remarks: readonly string[]; leftOut: number }> {
  const { keyspace, leftOut, remarks } = await loadFile(name, 1, () => {});
  const elements = contents(keyspace).flatMap((line) => (JSON.parse(line) as string[][])[4]!);
  keyspace.abandon();
  return { elements, remarks, leftOut: leftOut.length };
}

test('every cut of a valid file gives its whole commands, also behind a dump and before zeros', async () => {
  const [dir, seed] = [tempDir(), freshSeed()];
  const random = new Prng(seed);
  const units = unitsOf(random);
  const whole = textOf(units);
  for (let cut = 1; cut <= whole.length; cut++) {
    const kept = units.filter((_, i) => textOf(units.slice(0, i + 1)).length <= cut);
    const head = random.below(2) === 0 ? PREAMBLE : '';
    const text = head + whole.slice(0, cut) + '\0'.repeat([0, 0, 1, 40, 70_000][random.below(5)]!);
    const end = head.length + textOf(kept).length;
    const remark = `a truncated last command or transaction: ${text.length - end} bytes after byte ${end} of appendonly.aof`;
    expect(await load(write(dir, text)).catch(String), `seed ${seed}, cut at ${cut}`).toEqual({
      elements: kept.flatMap(({ elements }) => elements),
      remarks: end < text.length ? [remark] : [],
      leftOut: 0,
    });
  }
});

test('a byte that is changed, added or removed never drops a later command unnoticed', async () => {
  const [dir, seed] = [tempDir(), freshSeed()];
  const random = new Prng(seed);
  const body = textOf(unitsOf(random));
  // The last value is longer than any damaged length, which therefore can't end exactly where the file does.
  const last = ['x', 'y', 'z'.repeat(1000)];
  for (let at = 0; at < body.length; at++) {
    const byte = '\0\n\r #$*09x'[random.below(10)]!;
    const [added, removed] = (
      [
        [byte, 1],
        [byte, 0],
        ['', 1],
      ] as const
    )[random.below(3)]!;
    const text = body.slice(0, at) + added + body.slice(at + removed) + last.map((each) => push(each)).join('');
    const outcome = await load(write(dir, text)).catch((error: Error) => error.message);
    const why = `seed ${seed}, at byte ${at}`;
    if (typeof outcome === 'string') expect(outcome, why).toMatch(/appendonly\.aof: .*byte \d+/);
    else expect([outcome.elements.includes(last.at(-1)!), outcome.remarks], why).toEqual([true, []]);
  }
});

const THREE = push('a') + push('b') + push('c');
const ONE = push('a').length;

/** Damaged files, and what the error says. */
const DAMAGED: ReadonlyArray<readonly [string, string, RegExp]> = [
  ['LF for CR LF', THREE.replaceAll('\r\n', '\n'), /byte 2 is LF, where a digit or CR must be.*binary/],
  ['LF for CR LF in its later part', push('a') + THREE.replaceAll('\r\n', '\n'), /after byte 32 .*byte 34 is LF/],
  ['LF for CR LF behind a preamble', PREAMBLE + THREE.replaceAll('\r\n', '\n'), /byte 32 is LF/],
  ['LF for CR LF behind a plain dump', DUMP + THREE.replaceAll('\r\n', '\n'), /byte 20 is LF/],
  ['CR CR LF for CR LF', THREE.replaceAll('\n', '\r\n'), /byte 3 is CR, where LF must be.*binary/],
  ['a byte-order mark', `\xef\xbb\xbf${THREE}`, /byte-order mark at byte 0.*binary/],
  ['UTF-16', `\xff\xfe${Buffer.from(THREE, 'utf16le').toString('latin1')}`, /byte-order mark at byte 0/],
  ['text at its end', `${THREE}rubbish`, /after byte 96 is not a command: byte 96 is "r"/],
  ['an empty line at its end', `${THREE}\n`, /byte 96 is LF/],
  ['an empty line between commands', `${push('a')}\r\n${THREE}`, /byte 32 is CR/],
  ['a command without arguments', `${push('a')}*0\r\n${THREE}`, /byte 33 is "0"/],
  ['an escape sequence after the start of a command', `${THREE}*3\r\n\x1b[2J`, /byte 100 is 0x1b/],
  ['a damaged EXEC', frame('MULTI') + push('a') + frame('EXEX') + THREE, /transaction after byte 0 .*"exex"/],
];

/** Damaged files that redis-server takes for cut ones, or whose fault it skips. */
const SUBTLE: typeof DAMAGED = [
  ['a length that swallows later commands', THREE.replace('$1', '$999'), /after byte 0 .*follow from byte 34 on/],
  [
    'a length that swallows an EXEC',
    frame('MULTI') + push('a').replace('$1', '$15') + frame('EXEC') + THREE,
    /transaction after byte 0 .*"rpush"/,
  ],
  ['a length that no value can have', `${THREE}*1\r\n$99999999999`, /byte 110 is "9"/],
  ['a last value that is longer than it says', `${THREE}*1\r\n$3\r\nPING`, /byte 107 is "G"/],
  ['text behind zeros', `${THREE}\0\0\0x`, /after byte 96 is damaged.*byte 99/],
  ['another byte for LF', THREE.replace('\r\n', '\rx'), /byte 3 is "x"/],
  ['a last line that is no annotation', `${THREE}#\x01\x02`, /byte 97 is 0x01/],
  ['nothing', '', /is empty/],
  ['the comments of a configuration', '# Redis configuration\r\n# port 6379\r\n', /neither .* at byte 0/],
];

test.each([...DAMAGED, ...SUBTLE])('a file with %s is refused', async (_, text, error) => {
  const file = write(tempDir(), text);
  const message = await load(file).then(JSON.stringify, (thrown: Error) => thrown.message);
  expect(message).toMatch(error);
  expect(message).toContain(file);
});

test('damage is found on both sides of the boundary between two reads', async () => {
  const dir = tempDir();
  for (let shift = 0; shift < 40; shift += 3) {
    const large = push('v'.repeat(2 ** 20 - 60 + shift));
    expect((await load(write(dir, large + THREE))).elements).toHaveLength(4);
    const swallowing = push('v'.repeat(2 ** 16 - 60 + shift)).replace('$65', '$95');
    await expect(load(write(dir, swallowing + push('a')))).rejects.toThrow(`from byte ${swallowing.length} on`);
  }
});

test('only the last file of a manifest may be cut, however the files are named', async () => {
  const dir = tempDir();
  write(dir, 'file x.1.base.aof seq 1 type b\r\nfile x.1.incr.aof seq 1 type i\r\n', 'x.manifest');
  write(dir, '', 'x.1.incr.aof');
  for (const tail of ['*3\r', '\0\0', frame('MULTI') + push('b')]) {
    const base = write(dir, push('a') + tail, 'x.1.base.aof');
    for (const name of [dir, base])
      await expect(load(name)).rejects.toThrow(`x.1.base.aof: a command is truncated after byte ${ONE}, but another`);
  }
});

describe.skipIf(oracleMissing !== undefined)('redis-server', () => {
  const optionsFor = (text: string): string[] => {
    const dir = tempDir();
    write(dir, text);
    return ['--dir', dir, '--appendonly', 'yes', '--appendfsync', 'no'];
  };

  test.each(DAMAGED)('refuses a file with %s too', (_, text) => {
    const socket = ['--port', '0', '--unixsocket', path.join(tempDir(), 's')];
    const { status, stdout } = spawnSync('redis-server', [...optionsFor(text), ...socket], { timeout: 20_000 });
    expect([status, String(stdout)]).toEqual([1, expect.stringMatching(/Bad file format|Unknown command/)]);
  });

  test('loads the same from a cut file', async () => {
    const seed = freshSeed();
    const random = new Prng(seed);
    for (let round = 0; round < 4; round++) {
      const whole = textOf(unitsOf(random));
      const text = whole.slice(0, random.between(1, whole.length));
      const { elements } = await load(write(tempDir(), text));
      const server = await Oracle.start(...optionsFor(text));
      try {
        expect(await server.one('LRANGE', 'list', 0, -1), `seed ${seed}`).toBe(frame(...elements));
      } finally {
        await server.stop();
      }
    }
  });
});
