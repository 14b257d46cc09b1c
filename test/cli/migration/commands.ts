// Commands of a replication stream from lines of text, and back.
import type { StreamCommand } from '../../../src/cli/migration/stream-units.ts';
import { commandFrame } from '../../../src/resp/frame.ts';

export const commandOf = (line: string, db = 0): StreamCommand => ({
  name: line.split(' ')[0]!.toLowerCase(),
  db,
  bytes: commandFrame(line.split(' ')),
});

export const textOfCommand = (bytes: Uint8Array): string =>
  Buffer.from(bytes)
    .toString('latin1')
    .split('\r\n')
    .filter((_, i) => i > 0 && i % 2 === 0)
    .join(' ');
