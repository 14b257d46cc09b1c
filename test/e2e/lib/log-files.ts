// Finds the frames in the log files of a stopped node, and damages them.
import fs from 'node:fs';
import path from 'node:path';
import type { TestNode } from './node-process.ts';

export function flipBit(file: string, at: number, bit = 3): void {
  const fd = fs.openSync(file, 'r+');
  try {
    const byte = Buffer.alloc(1);
    fs.readSync(fd, byte, 0, 1, at);
    byte[0] = (byte[0] ?? 0) ^ (1 << bit);
    fs.writeSync(fd, byte, 0, 1, at);
  } finally {
    fs.closeSync(fd);
  }
}

/**
 * Returns the log segments that have frames, and the frames' offsets, found by their salt (src/log/disk/wal-frame.ts).
 */
export function framesOf(node: TestNode): { segment: string; frames: number[] }[] {
  const dir = path.join(node.dir, 'log');
  const segments = fs
    .readdirSync(dir)
    .filter((name) => name.endsWith('.log'))
    .sort();
  return segments
    .map((name) => {
      const bytes = fs.readFileSync(path.join(dir, name));
      const salt = bytes.subarray(24, 32);
      const frames: number[] = [];
      for (let at = bytes.indexOf(salt, 4096); at >= 0; at = bytes.indexOf(salt, at + 1)) frames.push(at - 8);
      return { segment: path.join(dir, name), frames };
    })
    .filter(({ frames }) => frames.length > 0);
}
