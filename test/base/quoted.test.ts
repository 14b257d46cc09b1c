import { expect, test } from 'vitest';
import { escapedBytes, printable } from '../../src/base/quoted.ts';

test('every byte is escaped as redis-cli prints it', () => {
  const named: Record<string, string> = {
    '\\': '\\\\',
    '"': '\\"',
    '\n': '\\n',
    '\r': '\\r',
    '\t': '\\t',
    '\x07': '\\a',
    '\b': '\\b',
  };
  for (let byte = 0; byte < 256; byte++) {
    const char = String.fromCharCode(byte);
    const isPlain = byte >= 32 && byte < 127;
    expect(escapedBytes(`a${char}b`)).toBe(
      `a${named[char] ?? (isPlain ? char : `\\x${byte.toString(16).padStart(2, '0')}`)}b`,
    );
  }
  expect(escapedBytes('')).toBe('');
});

test('a printable text has a question mark for each other UTF-16 unit, and ends at its limit', () => {
  expect(printable(' ~\r\n\x1f\x7fé😀 and more', 11)).toBe(' ~??????? a');
});
