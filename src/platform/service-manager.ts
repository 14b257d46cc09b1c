// Notifies systemd that this node serves, if it waits for that (Type=notify). Node.js can't write to such a socket, so
// systemd's own program does.
import { spawn } from 'node:child_process';
import type { Logger } from '../base/interfaces/logger.ts';
import { helperEnvironment } from './helper-environment.ts';

export function notifyServiceManager(logger: Logger): void {
  if (process.env['NOTIFY_SOCKET'] === undefined) return;
  const child = spawn('systemd-notify', ['--ready'], { stdio: 'ignore', env: helperEnvironment() });
  const failed = (reason: string): void =>
    logger.warn({ reason }, 'systemd could not be notified that this node is ready, and may keep waiting for it');
  child.once('error', (error) => failed(error.message));
  child.once('exit', (code, signal) => {
    if (code !== 0) failed(signal ?? `systemd-notify exited with code ${code}`);
  });
}
