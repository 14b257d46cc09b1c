// Lets an operator in who has no password: a process that can write to a node's data directory leaves a request there,
// and the node creates a user who may do everything, on all nodes.
//
// What must hold: the request has only the password's hash. It is removed once the user exists, or when nobody waits
// any more.
import { createHash, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { join } from 'node:path';
import { errorText } from '../base/errors.ts';
import type { Clock } from '../base/interfaces/clock.ts';
import type { Logger } from '../base/interfaces/logger.ts';
import { identityPath } from '../log/disk/identity-file.ts';
import { replaceSynced } from '../platform/fsync.ts';

export const RESCUE_USER = 'rescue';
const POLL_MS = 1000;
const HASH = /^[0-9a-f]{64}\n$/;

const requestIn = (dir: string): string => join(dir, 'rescue-request');

export interface RescueRequest {
  readonly password: string;
  /** The node has created the user. */
  isDone(): boolean;
  withdraw(): void;
}

/** `dir`: a data directory. */
export function requestRescue(dir: string): RescueRequest {
  const path = requestIn(dir);
  const password = randomBytes(24).toString('base64url');
  const temporary = `${path}.tmp`;
  replaceSynced(path, temporary, `${createHash('sha256').update(password).digest('hex')}\n`);
  // The node must be able to read and remove the file even if root has made it. The directory does not tell the node's
  // user, since a volume may belong to root.
  const { uid, gid } = fs.statSync(identityPath(dir));
  if (process.getuid?.() === 0) fs.chownSync(path, uid, gid);
  return { password, isDone: () => !fs.existsSync(path), withdraw: () => fs.rmSync(path, { force: true }) };
}

export interface RescueOptions {
  readonly dir: string;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Creates the user through the log; `error`: not yet. */
  readonly make: (name: string, hash: string, done: (error: string | undefined) => void) => void;
}

/** Runs as long as the node does. */
export function watchForRescue(options: RescueOptions): void {
  const { clock, dir, logger, make } = options;
  const again = (): void => void clock.after(POLL_MS, () => watchForRescue(options));
  const path = requestIn(dir);
  if (!fs.existsSync(path)) return again();
  try {
    const text = fs.readFileSync(path, 'latin1');
    if (!HASH.test(text)) throw new Error('it is not a request from holdfast rescue');
    make(RESCUE_USER, text.trim(), (error) => {
      if (error === undefined) {
        fs.rmSync(path, { force: true });
        logger.warn(
          { user: RESCUE_USER },
          'a user with all permissions was created, as requested by holdfast rescue on this machine',
        );
      } else {
        logger.warn({ error }, 'holdfast rescue is waiting: the user cannot be created yet');
      }
      again();
    });
  } catch (thrown) {
    logger.warn({ file: path, error: errorText(thrown) }, 'a rescue request was rejected');
    fs.rmSync(path, { force: true });
    again();
  }
}
