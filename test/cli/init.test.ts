// holdfast init in a directory that holdfast restore has made, or left half made; and of a new member.
import { once } from 'node:events';
import fs from 'node:fs';
import net from 'node:net';
import path from 'node:path';
import { expect, test } from 'vitest';
import { linkProof, secretOfPassword } from '../../src/base/link-keys.ts';
import { init, join } from '../../src/cli/init.ts';
import { encodeRestoreMeta, RestoreFile } from '../../src/snapshots/format/restore-files.ts';
import { tempDir } from '../lib/temp-dir.ts';

const make = (dir: string) => init(undefined, ['--dir', dir, '--node-id', 'n1'], false);

test('a directory where the restore did not finish is refused: the node would begin empty', () => {
  const dir = tempDir();
  fs.mkdirSync(path.join(dir, RestoreFile.folder));
  fs.writeFileSync(path.join(dir, RestoreFile.rdb), 'REDIS0010');
  expect(() => make(dir)).toThrow(/the restore, or its copy, did not finish/);
  expect(fs.existsSync(path.join(dir, 'log.db'))).toBe(false);
  fs.writeFileSync(
    path.join(dir, RestoreFile.meta),
    encodeRestoreMeta({ clusterId: 'ab12', index: 77, term: 3, timeMs: 9, digest: '0'.repeat(16) }),
  );
  expect(make(dir).clusterId).toBe('ab12');
});

test('a new member asks the cluster as masteruser: default may be shut out', async () => {
  let asked = '';
  const member = net
    .createServer((socket) => {
      socket.on('data', (chunk) => {
        asked += chunk.toString();
        socket.end('-WRONGPASS no\r\n');
      });
    })
    .listen(0, '127.0.0.1');
  await once(member, 'listening');
  const { port } = member.address() as net.AddressInfo;
  await expect(
    join(
      undefined,
      [
        '--dir',
        tempDir(),
        '--node-id',
        'n4',
        '--masteruser',
        'node',
        '--masterauth',
        'secret',
        '--requirepass',
        'other',
      ],
      `127.0.0.1:${port}`,
      false,
    ),
  ).rejects.toThrow(/WRONGPASS/);
  member.close();
  const [command, nonce, ...rest] = asked.split('\r\n').filter((line) => /^[^*$]/.test(line));
  expect([command, ...rest]).toEqual(['STARTTLS', linkProof(secretOfPassword('secret'), nonce!), 'node']);
});
