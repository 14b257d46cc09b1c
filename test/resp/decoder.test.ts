import { describe, expect, test } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { Args } from '../../src/resp/args.ts';
import { RequestDecoder } from '../../src/resp/decoder.ts';
import { parseRequestInto } from '../../src/resp/multibulk.ts';
import { freshSeed } from '../lib/seeds.ts';
import { bytesOf, cutAt, cutRandomly, decodeEveryWay, decodeChunks, encode, LIMITS } from './decode-helper.ts';

describe('multibulk', () => {
  test('commands, one and many, whole and cut', () => {
    const stream = encode('PING') + encode('SET', 'key', 'a\r\nb\0c') + encode('ECHO', '') + encode('GET', 'key');
    const decoded = decodeEveryWay(stream);
    expect(decoded.commands).toEqual([['PING'], ['SET', 'key', 'a\r\nb\0c'], ['ECHO', ''], ['GET', 'key']]);
    expect(decoded.inline).toEqual([false, false, false, false]);
    expect(decoded.end).toBe('incomplete');
    expect(decoded.bufferedBytes).toBe(0);
  });

  test('empty and negative multibulks are skipped', () => {
    const decoded = decodeEveryWay(`*0\r\n*-1\r\n*-10\r\n*-9223372036854775808\r\n${encode('PING')}*0\r\n`);
    expect(decoded.commands).toEqual([['PING']]);
    expect(decoded.end).toBe('incomplete');
    expect(decoded.bufferedBytes).toBe(0);
  });

  test('a partial command is counted as buffered', () => {
    expect(decodeEveryWay('*2\r\n$3\r\nGET\r\n$3\r\nke').bufferedBytes).toBe(19);
    expect(decodeEveryWay('*').bufferedBytes).toBe(1);
    expect(decodeEveryWay('*1\r').bufferedBytes).toBe(3);
  });

  test('the bytes behind a header’s CR and behind a bulk are ignored, as in Redis', () => {
    const decoded = decodeEveryWay(`*2\rX$3\r\rGETab$1\r\nk\n\n${encode('PING')}`);
    expect(decoded.commands).toEqual([['GET', 'k'], ['PING']]);
  });

  test('more arguments than an Args begins with', () => {
    const args = Array.from({ length: 1000 }, (_, i) => `word${i}`);
    const stream = bytesOf(encode(...args) + encode('PING'));
    for (const chunks of [[stream], cutAt(stream, 1), cutAt(stream, 1000)]) {
      expect(decodeChunks(chunks).commands).toEqual([args, ['PING']]);
    }
  });

  test('the raw bytes of a command are given out as they came', () => {
    const decoder = new RequestDecoder(LIMITS);
    const args = new Args();
    const first = encode('SET', 'k', 'v');
    const second = encode('GET', 'k');
    decoder.feed(bytesOf(first + second));
    expect(decoder.next(args)).toBe('command');
    expect(Buffer.from(args.bytes.subarray(decoder.commandStart, decoder.commandEnd)).toString()).toBe(first);
    expect(decoder.bufferedBytes).toBe(second.length);
    expect(decoder.next(args)).toBe('command');
    expect(Buffer.from(args.bytes.subarray(decoder.commandStart, decoder.commandEnd)).toString()).toBe(second);
    expect(decoder.next(args)).toBe('incomplete');
  });

  test('a whole command is decoded in the fed bytes themselves', () => {
    const decoder = new RequestDecoder(LIMITS);
    const args = new Args();
    const chunk = bytesOf(encode('SET', 'k', 'v') + encode('GET', 'k'));
    decoder.feed(chunk);
    expect(decoder.next(args)).toBe('command');
    expect(args.bytes).toBe(chunk);
    expect(decoder.next(args)).toBe('command');
    expect(args.bytes).toBe(chunk);
    expect(decoder.memoryBytes).toBe(0);
  });
});

describe('protocol errors, in Redis’s words', () => {
  const cases: [name: string, input: string, error: string][] = [
    ['count over the limit', '*3000000000\r\n', 'invalid multibulk length'],
    ['count over ours', `*${LIMITS.multibulkMax + 1}\r\n`, 'invalid multibulk length'],
    ['count not a number', '*abc\r\n', 'invalid multibulk length'],
    ['count with a plus', '*+1\r\n$4\r\nPING\r\n', 'invalid multibulk length'],
    ['count with a leading zero', '*01\r\n$4\r\nPING\r\n', 'invalid multibulk length'],
    ['count with a space', '*1 \r\n$4\r\nPING\r\n', 'invalid multibulk length'],
    ['count empty', '*\r\n', 'invalid multibulk length'],
    ['count minus zero', '*-0\r\n', 'invalid multibulk length'],
    ['count below 64 bits', '*-9223372036854775809\r\n', 'invalid multibulk length'],
    ['count of many digits', `*${'1'.repeat(40)}\r\n`, 'invalid multibulk length'],
    ['no dollar', '*3\r\n$3\r\nSET\r\n$1\r\nx\r\nfooz\r\n', "expected '$', got 'f'"],
    ['no dollar at once', '*1\r\nfoo\r\n', "expected '$', got 'f'"],
    ['an empty line for a bulk', '*1\r\n\r\n', "expected '$', got '\r'"],
    ['a high byte for a dollar', '*1\r\n\xff\r\n', "expected '$', got '\xff'"],
    ['length negative', '*1\r\n$-10\r\n', 'invalid bulk length'],
    ['length minus one', '*1\r\n$-1\r\n', 'invalid bulk length'],
    ['length over the limit', `*1\r\n$${LIMITS.bulkBytesMax + 1}\r\n`, 'invalid bulk length'],
    ['length far over', '*1\r\n$9223372036854775807\r\n', 'invalid bulk length'],
    ['length not a number', '*1\r\n$blabla\r\n', 'invalid bulk length'],
    ['length with a leading zero', '*1\r\n$04\r\nPING\r\n', 'invalid bulk length'],
    ['length empty', '*1\r\n$\r\n', 'invalid bulk length'],
    ['count line too long', `*${'1'.repeat(LIMITS.inlineMax)}`, 'too big mbulk count string'],
    ['length line too long', `*1\r\n$${'1'.repeat(LIMITS.inlineMax)}`, 'too big bulk count string'],
    ['a NUL in a count', '*1\0\r\n', 'invalid multibulk length'],
    ['a NUL in a length', '*1\r\n$4\0\r\n', 'invalid bulk length'],
    ['inline too long', 'x'.repeat(LIMITS.inlineMax + 1), 'too big inline request'],
    ['inline too long, with its end', `${'x'.repeat(LIMITS.inlineMax + 1)}\r\n`, 'too big inline request'],
    ['a NUL in an inline command', 'SET k v\0 EX 9\r\n', 'embedded NUL byte in inline request'],
    ['unbalanced', 'set """test-key""" test-value\r\n', 'unbalanced quotes in request'],
    ['unclosed', 'set "abc\r\n', 'unbalanced quotes in request'],
    ['unclosed apostrophe', "set 'abc\r\n", 'unbalanced quotes in request'],
    ['backslash last', 'set "abc\\\r\n', 'unbalanced quotes in request'],
    ['escaped closing quote', 'set "abc\\"\r\n', 'unbalanced quotes in request'],
    ['text behind a closing apostrophe', "'a'b\r\n", 'unbalanced quotes in request'],
  ];
  test.each(cases)('%s', (_name, input, error) => {
    // A command before it is still decoded, and what comes after it is not.
    const decoded = decodeEveryWay(`${encode('PING')}${input}`);
    expect(decoded.commands).toEqual([['PING']]);
    expect(decoded.end).toBe('error');
    expect(decoded.error).toBe(`Protocol error: ${error}`);
    const more = decodeChunks([bytesOf(input), bytesOf(`\r\n${encode('PING')}`)]);
    expect(more.commands).toEqual([]);
    expect(more.end).toBe('error');
  });

  test('narrow limits before authentication', () => {
    const anonymous = { authenticated: false };
    expect(decodeEveryWay('*11\r\n', anonymous).error).toBe('Protocol error: unauthenticated multibulk length');
    const ten = Array.from({ length: 10 }, () => 'x');
    expect(decodeEveryWay(encode(...ten), anonymous).commands).toEqual([ten]);
    const long = 'y'.repeat(16384);
    const chunks = (text: string): Uint8Array[][] => [
      [bytesOf(text)],
      cutAt(bytesOf(text), 1),
      cutAt(bytesOf(text), 999),
    ];
    for (const way of chunks(encode('AUTH', long)))
      expect(decodeChunks(way, anonymous).commands).toEqual([['AUTH', long]]);
    for (const way of chunks(encode('AUTH', `${long}y`))) {
      expect(decodeChunks(way, anonymous).error).toBe('Protocol error: unauthenticated bulk length');
    }
    // Beyond both limits the general error comes first, as in Redis.
    expect(decodeEveryWay('*3000000000\r\n', anonymous).error).toBe('Protocol error: invalid multibulk length');
  });

  test('limits can change under way', () => {
    const decoder = new RequestDecoder({ ...LIMITS, bulkBytesMax: 4 });
    const args = new Args();
    decoder.feed(bytesOf(encode('ECHO', 'four')));
    expect(decoder.next(args)).toBe('command');
    decoder.bulkBytesMax = 5;
    decoder.feed(bytesOf(encode('ECHO', 'fives')));
    expect(decoder.next(args)).toBe('command');
    decoder.feed(bytesOf(encode('ECHO', 'sixsix')));
    expect(decoder.next(args)).toBe('error');
    expect(decoder.error).toBe('Protocol error: invalid bulk length');
    expect(decoder.errorKind).toBe('protocol');
  });
});

describe('inline', () => {
  const cases: [line: string, args: string[]][] = [
    ['PING', ['PING']],
    ['  SET \t key   value  ', ['SET', 'key', 'value']],
    ['\v\fPING', ['PING']],
    ['a\vb', ['a\vb']],
    ['SET k "hello world"', ['SET', 'k', 'hello world']],
    ['SET k "\\x41\\xfF\\n\\r\\t\\b\\a\\\\\\"\\q"', ['SET', 'k', 'A\xff\n\r\t\b\x07\\"q']],
    ['SET k "\\x4g\\x"', ['SET', 'k', 'x4gx']],
    ["SET k 'it\\'s \\n \"'", ['SET', 'k', 'it\'s \\n "']],
    ['SET k ""', ['SET', 'k', '']],
    ["'' ''", ['', '']],
    ['a"b c" d', ['ab c', 'd']],
    ["a'b c' d", ['ab c', 'd']],
    ['a\\nb', ['a\\nb']],
    ['GET $3', ['GET', '$3']],
    ['\xff\xfe', ['\xff\xfe']],
    ['a\rb', ['a', 'b']],
  ];
  test.each(cases)('%j', (line, args) => {
    for (const end of ['\n', '\r\n']) {
      const decoded = decodeEveryWay(`${line}${end}${encode('PING')}${line}${end}`);
      expect(decoded.commands).toEqual([args, ['PING'], args]);
      expect(decoded.inline).toEqual([true, false, true]);
      expect(decoded.bufferedBytes).toBe(0);
    }
  });

  test('is rewritten as RESP', () => {
    const decoder = new RequestDecoder(LIMITS);
    const args = new Args();
    decoder.feed(bytesOf('SET key "a b"\r\n'));
    expect(decoder.next(args)).toBe('command');
    const raw = Buffer.from(args.bytes.subarray(decoder.commandStart, decoder.commandEnd)).toString();
    expect(raw).toBe(encode('SET', 'key', 'a b'));
  });

  test('empty lines are skipped', () => {
    expect(decodeEveryWay('\r\n\n\n \t \r\nPING\r\n\r\n').commands).toEqual([['PING']]);
  });

  test('a line of exactly the limit', () => {
    const line = 'x'.repeat(LIMITS.inlineMax);
    expect(decodeEveryWay(`${line}\n`).commands).toEqual([[line]]);
    expect(decodeEveryWay(`${line}\r\n`).error).toBe('Protocol error: too big inline request');
  });

  test('many arguments', () => {
    const limits = { inlineMax: 65536 };
    const args = Array.from({ length: 30_000 }, (_, i) => String(i % 10));
    const line = bytesOf(`${args.join(' ')}\r\n`);
    expect(decodeChunks([line], { limits }).commands).toEqual([args]);
    expect(decodeChunks(cutAt(line, 1000), { limits }).commands).toEqual([args]);
  });
});

describe('memory', () => {
  test('a big bulk in chunks: bounded, and given back', () => {
    const decoder = new RequestDecoder({ ...LIMITS, bulkBytesMax: 1 << 26 });
    const args = new Args();
    const head = bytesOf('*2\r\n$4\r\nECHO\r\n$33554432\r\n');
    decoder.feed(head);
    expect(decoder.next(args)).toBe('incomplete');
    expect(decoder.memoryBytes).toBeLessThan(4096);
    const chunk = new Uint8Array(65536).fill(0x61);
    let fed = head.length;
    for (let i = 0; i < 512; i++) {
      decoder.feed(chunk);
      expect(decoder.next(args)).toBe('incomplete');
      fed += chunk.length;
      expect(decoder.bufferedBytes).toBe(fed);
      expect(decoder.memoryBytes).toBeLessThan(4 * fed + 4096);
    }
    expect(decoder.memoryBytes).toBeLessThan(33554432 + 4096);
    decoder.feed(bytesOf(`\r\n${encode('PING')}`));
    expect(decoder.next(args)).toBe('command');
    expect(args.length(1)).toBe(33554432);
    expect(args.view(1).every((byte) => byte === 0x61)).toBe(true);
    expect(decoder.next(args)).toBe('command');
    expect(args.latin1(0)).toBe('PING');
    expect(decoder.next(args)).toBe('incomplete');
    expect(decoder.memoryBytes).toBeLessThan(4096);
  });

  test('a command of very many bulks in chunks takes linear time', { tags: 'timed' }, () => {
    const bulks = Array.from({ length: 200_000 }, (_, i) => `$${String(i).length + 1}\r\nk${i}\r\n`);
    const stream = bytesOf(`*200001\r\n$4\r\nMSET\r\n${bulks.join('')}`);
    const started = performance.now();
    const decoder = new RequestDecoder(LIMITS);
    const args = new Args();
    let result: string = 'incomplete';
    for (const chunk of cutAt(stream, 100)) {
      decoder.feed(chunk);
      result = decoder.next(args);
    }
    expect(result).toBe('command');
    expect(args.count).toBe(200_001);
    expect(args.latin1(200_000)).toBe('k199999');
    expect(performance.now() - started).toBeLessThan(5000);
  });

  test.each([
    [512, 65_536],
    [24, 1 << 20],
    [4096, 5000],
  ])('%i bulks of %i bytes are copied less than three times over', (count, bytes) => {
    // Each buffer that is outgrown was copied.
    let copied = 0;
    const discard = (buffer: Uint8Array): void => void (copied += buffer.length);
    const decoder = new RequestDecoder({ ...LIMITS, bulkBytesMax: 1 << 26, queryBufferBytesMax: 1 << 30, discard });
    const args = new Args();
    const bulk = bytesOf(`$${bytes}\r\n${'x'.repeat(bytes)}\r\n`);
    let result = '';
    for (const chunk of [bytesOf(`*${count}\r\n`), ...Array.from({ length: count }, () => cutAt(bulk, 4000)).flat()]) {
      decoder.feed(chunk);
      result = decoder.next(args);
    }
    expect([result, args.count, args.length(count - 1)]).toEqual(['command', count, bytes]);
    expect(copied).toBeLessThan(3 * count * bytes);
  });

  test('a million arguments and more: the offsets grow with what came, and are given back with the next command', () => {
    const count = 1_300_000;
    const decoder = new RequestDecoder({ ...LIMITS, multibulkMax: 0x7fff_ffff });
    const args = new Args();
    const chunk = bytesOf('$4\r\nabcd\r\n'.repeat(5000));
    let fed = 0;
    const feed = (bytes: Uint8Array): string => {
      decoder.feed(bytes);
      fed += bytes.length;
      return decoder.next(args);
    };
    let result = feed(bytesOf(`*${count}\r\n`));
    for (let given = 0; given < count; given += 5000) {
      expect(result).toBe('incomplete');
      result = feed(chunk);
      expect(decoder.memoryBytes).toBeLessThan(5 * fed + 4096);
    }
    expect(result).toBe('command');
    expect([args.count, args.latin1(0), args.latin1(count - 1)]).toEqual([count, 'abcd', 'abcd']);
    expect(feed(bytesOf(encode('PING')))).toBe('command');
    expect(args.starts.length).toBe(32);
    expect(decoder.next(args)).toBe('incomplete');
    expect(decoder.memoryBytes).toBeLessThan(4096);
  });

  test('a command wants its announced length at once, and nothing when it is whole', () => {
    const decoder = new RequestDecoder(LIMITS);
    const args = new Args();
    const stream = bytesOf(encode('SET', 'key', 'x'.repeat(50_000)));
    decoder.feed(stream.subarray(0, 40));
    expect(decoder.next(args)).toBe('incomplete');
    expect(decoder.wantedBytes).toBe(stream.length + 3 * 8);
    decoder.feed(stream.subarray(40));
    expect([decoder.next(args), decoder.wantedBytes]).toEqual(['command', 0]);
  });

  test('a command that is skipped from any byte on takes no memory, and the next one is whole', () => {
    const skipped = encode('MSET', 'a', 'x'.repeat(30), 'bb', '*1\r\n$4\r\nQUIT\r\n', 'c', 'y'.repeat(5000));
    const stream = bytesOf(skipped + encode('ECHO', 'next'));
    for (let cut = '*7\r\n'.length; cut < 120; cut++)
      for (const step of [1, 7, stream.length]) {
        const decoder = new RequestDecoder(LIMITS);
        const args = new Args();
        decoder.feed(stream.subarray(0, cut));
        expect([decoder.next(args), decoder.skipCommand(), decoder.wantedBytes]).toEqual(['incomplete', true, 0]);
        const commands: string[] = [];
        let mostBytes = 0;
        for (const chunk of cutAt(stream.subarray(cut), step)) {
          decoder.feed(chunk);
          while (decoder.next(args) === 'command') commands.push(`${args.latin1(0)} ${args.latin1(1)}`);
          mostBytes = Math.max(mostBytes, decoder.memoryBytes);
        }
        expect([commands, decoder.error, mostBytes < 2048]).toEqual([['ECHO next'], '', true]);
      }
  });

  test('a huge announced count allocates nothing', () => {
    const decoder = new RequestDecoder(LIMITS);
    const args = new Args();
    decoder.feed(bytesOf('*1048576\r\n$4\r\nMSET\r\n'));
    expect(decoder.next(args)).toBe('incomplete');
    expect(decoder.memoryBytes).toBeLessThan(4096);
    expect(args.starts.length).toBe(32);
  });

  test('a caller that takes no commands: what is fed is kept, up to the query buffer limit', () => {
    const decoder = new RequestDecoder({ ...LIMITS, queryBufferBytesMax: 100_000 });
    const args = new Args();
    const command = encode('SET', 'key', 'x'.repeat(900));
    const chunk = bytesOf(command);
    let fed = 0;
    for (; fed + chunk.length <= 100_000; fed += chunk.length) {
      const copy = chunk.slice();
      decoder.feed(copy);
      decoder.detach();
      copy.fill(0);
      expect(decoder.bufferedBytes).toBe(fed + chunk.length);
    }
    expect(decoder.next(args)).toBe('command');
    expect(args.latin1(2)).toBe('x'.repeat(900));
    decoder.feed(chunk);
    decoder.detach();
    for (let i = 0; i < fed / chunk.length; i++) {
      expect(decoder.next(args)).toBe('command');
      expect(args.latin1(2)).toBe('x'.repeat(900));
    }
    expect(decoder.next(args)).toBe('incomplete');
    expect(decoder.memoryBytes).toBe(0);
    for (let i = 0; i < 200; i++) decoder.feed(chunk);
    expect(decoder.next(args)).toBe('error');
    expect(decoder.errorKind).toBe('queryBufferLimit');
    expect(decoder.memoryBytes).toBeLessThan(4096);
  });

  test('a single command beyond the query buffer limit', () => {
    const limits = { queryBufferBytesMax: 50_000 };
    const stream = bytesOf(encode('SET', 'k', 'x'.repeat(60_000)));
    for (const step of [1, 4096]) {
      const decoded = decodeChunks(cutAt(stream, step), { limits });
      expect(decoded.end).toBe('error');
      expect(decoded.error).toBe('query buffer limit exceeded');
    }
  });
});

describe('random streams', () => {
  test('commands of all kinds decode to what was sent, however cut', () => {
    const seed = freshSeed();
    const prng = new Prng(seed);
    for (let round = 0; round < 150; round++) {
      const commands: string[][] = [];
      let stream = '';
      for (let i = prng.below(20); i >= 0; i--) {
        const args = Array.from({ length: prng.between(1, 6) }, () => randomArg(prng));
        if (prng.chance(0.2)) {
          const line = args.map((arg) => quote(arg.slice(0, 3), prng)).join(' ');
          stream += `${line}\r\n`;
          commands.push(args.map((arg) => arg.slice(0, 3)));
        } else {
          stream += encode(...args);
          commands.push(args);
        }
        if (prng.chance(0.1)) stream += prng.pick(['*0\r\n', '*-1\r\n', '\r\n']);
      }
      const limits = { inlineMax: 1024 };
      const bytes = bytesOf(stream);
      const ways = [[bytes], cutAt(bytes, 1), cutRandomly(bytes, prng, 10), cutRandomly(bytes, prng, 1000)];
      for (const chunks of ways) {
        for (const detach of [false, true]) {
          const decoded = decodeChunks(chunks, { limits, detach });
          expect(decoded.commands, `seed ${seed} round ${round}`).toEqual(commands);
          expect(decoded.end).toBe('incomplete');
          expect(decoded.bufferedBytes).toBe(0);
        }
      }
    }
  });

  test('garbage never throws or hangs, and means the same however cut', () => {
    const seed = freshSeed();
    const prng = new Prng(seed);
    const scraps = [
      '*',
      '$',
      '\r\n',
      '\n',
      '\r',
      '\0',
      '"',
      "'",
      '\\',
      '-',
      '0',
      '1',
      '2',
      '3',
      '9',
      ' ',
      'a',
      '*1\r\n',
      '*2\r\n',
      '$1\r\n',
      '$3\r\n',
      'GET',
      encode('PING'),
      encode('SET', 'a', 'b'),
    ];
    for (let round = 0; round < 3000; round++) {
      let stream = '';
      for (let i = prng.below(30); i >= 0; i--)
        stream += prng.chance(0.1) ? String.fromCharCode(prng.below(256)) : prng.pick(scraps);
      const bytes = bytesOf(stream);
      const limits = { inlineMax: 20, bulkBytesMax: 50, multibulkMax: 30 };
      const authenticated = prng.chance(0.5);
      const whole = decodeChunks([bytes], { limits, authenticated });
      for (const chunks of [cutAt(bytes, 1), cutRandomly(bytes, prng, 9)]) {
        for (const detach of [false, true]) {
          const decoded = decodeChunks(chunks, { limits, authenticated, detach });
          expect(decoded, `seed ${seed} round ${round}: ${JSON.stringify(stream)}`).toEqual(whole);
        }
      }
    }
  });

  test('a flipped byte never makes parseRequestInto throw or read past the end', () => {
    const seed = freshSeed();
    const prng = new Prng(seed);
    const args = new Args();
    const clean = bytesOf(encode('SET', 'key:000000000012', 'x'.repeat(70)));
    for (let round = 0; round < 20_000; round++) {
      const bytes = new Uint8Array(clean.length + 20);
      bytes.fill(0x24);
      bytes.set(clean, 10);
      bytes[10 + prng.below(clean.length)] = prng.chance(0.5) ? prng.below(256) : prng.between(0x30, 0x39);
      if (!parseRequestInto(args, bytes, 10, 10 + clean.length)) continue;
      for (let i = 0; i < args.count; i++) {
        expect(
          args.start(i) >= 10 && args.start(i) <= args.end(i) && args.end(i) <= 10 + clean.length,
          `seed ${seed}`,
        ).toBe(true);
      }
    }
  });

  test('parseRequestInto takes exactly one command', () => {
    const args = new Args();
    const one = bytesOf(encode('GET', 'k'));
    expect(parseRequestInto(args, one, 0, one.length)).toBe(true);
    for (let end = 0; end < one.length; end++) expect(parseRequestInto(args, one, 0, end)).toBe(false);
    const two = bytesOf(encode('GET', 'k') + encode('GET', 'k'));
    expect(parseRequestInto(args, two, 0, two.length)).toBe(false);
    expect(parseRequestInto(args, two, one.length, two.length)).toBe(true);
    expect(args.latin1(1)).toBe('k');
    expect(parseRequestInto(args, bytesOf('*0\r\n'), 0, 4)).toBe(false);
    expect(parseRequestInto(args, bytesOf('PING\r\n'), 0, 6)).toBe(false);
  });
});

function randomArg(prng: Prng): string {
  const length = prng.chance(0.05) ? prng.below(5000) : prng.below(20);
  return Array.from({ length }, () => String.fromCharCode(prng.below(256))).join('');
}

function quote(arg: string, prng: Prng): string {
  const plain = /^[a-zA-Z0-9]+$/.test(arg);
  if (plain && prng.chance(0.5)) return arg;
  // Apostrophes cannot carry line ends, NULs, or a backslash before an apostrophe.
  if (/^[^\n\r\0'\\]*$/.test(arg) && prng.chance(0.5)) return `'${arg}'`;
  return `"${Array.from(arg, (c) => `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`).join('')}"`;
}
