import { expect, test } from 'vitest';
import { commandFrame, frameOf } from '../../src/resp/frame.ts';

test.each([0, 9, 10, 99, 100, 65_536])('a frame of text, bytes and numbers, with words of %i bytes', (length) => {
  const arg = 'é'.repeat(length);
  const bulk = `$${length}\r\n${arg}\r\n`;
  expect(Buffer.from(frameOf('>', [arg, Buffer.from(arg, 'latin1'), -42])).toString('latin1')).toBe(
    `>3\r\n${bulk}${bulk}$3\r\n-42\r\n`,
  );
});

test('a command of many arguments', () => {
  const args = Array.from({ length: 100_000 }, (_, i) => String(i));
  expect(Buffer.from(commandFrame(args)).toString('latin1')).toBe(
    `*100000\r\n${args.map((arg) => `$${arg.length}\r\n${arg}\r\n`).join('')}`,
  );
});
