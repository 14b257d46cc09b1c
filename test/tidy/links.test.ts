// Holds that a node and its children reach a client port only through src/client/link.ts, which encrypts.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

const SOURCES = path.join(import.meta.dirname, '../../src');

test('outside the command line, only the known files connect to a client port', () => {
  const connecting = fs
    .readdirSync(SOURCES, { recursive: true, encoding: 'utf8' })
    .filter((file) => file.endsWith('.ts') && !/(^|\/)cli\//.test(file))
    .filter((file) => /\bRespClient\.(connect|during)\(/.test(fs.readFileSync(path.join(SOURCES, file), 'utf8')));
  // MIGRATE speaks to any Redis. A snapshotter connects so only in a cluster without a secret.
  expect(connecting.sort()).toEqual([
    'client/link.ts',
    'client/migration.ts',
    'client/resp-client.ts',
    'client/resp-publisher.ts',
  ]);
});
