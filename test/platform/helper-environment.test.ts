// The environment of the system's programs that Holdfast runs.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { lockDirectory } from '../../src/log/disk/directory-lock.ts';
import { notifyServiceManager } from '../../src/platform/service-manager.ts';
import { PinoLogger } from '../../src/platform/logger.ts';
import { needs } from '../lib/needs.ts';

const logger = new PinoLogger({ level: 'warning', format: 'json', logfile: '', node: 'n1', thread: 'engine' });

test.for([
  ['systemd-notify', (): void => notifyServiceManager(logger)],
  ['flock', (dir: string): void => lockDirectory(dir)()],
] as const)('%s inherits no secret', async ([program, run], context) => {
  needs(context, 'flock');
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-helper-'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    fs.rmSync(dir, { recursive: true });
  });
  const seen = path.join(dir, 'seen');
  fs.writeFileSync(path.join(dir, program), `#!/bin/sh\nenv > '${seen}.new'; mv '${seen}.new' '${seen}'\n`, {
    mode: 0o700,
  });
  vi.stubEnv('PATH', `${dir}:${process.env['PATH']}`);
  vi.stubEnv('NOTIFY_SOCKET', path.join(dir, 'notify'));
  for (const name of ['HOLDFAST_REQUIREPASS', 'AWS_SECRET_ACCESS_KEY', 'REDISCLI_AUTH']) vi.stubEnv(name, 'hidden-1');
  run(dir);
  await vi.waitUntil(() => fs.existsSync(seen), { timeout: 60_000 });
  const lines = fs.readFileSync(seen, 'utf8').split('\n');
  expect(lines.filter((line) => /^NOTIFY_SOCKET=|hidden-1/.test(line))).toEqual([`NOTIFY_SOCKET=${dir}/notify`]);
});
