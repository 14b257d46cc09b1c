// Runs `holdfast rescue`, for someone who has a node's machine but no password.
import { existsSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { OperationalError } from '../base/errors.ts';
import { identityPath } from '../log/disk/identity-file.ts';
import { nodeConfigFiles } from '../node/config-files.ts';
import { loadConfig } from '../node/load-config.ts';
import { requestRescue, RESCUE_USER } from '../node/rescue.ts';
import { split } from '../platform/options.ts';
import { clientPortOf } from '../server/config/directives.ts';

const PATIENCE_MS = 30_000;
const POLL_MS = 100;

export async function rescue(args: readonly string[]): Promise<void> {
  const { file, directives } = split(args);
  const { values } = loadConfig(nodeConfigFiles, file, directives);
  const dir = path.resolve(values.dir);
  if (!existsSync(identityPath(dir)))
    throw new OperationalError(
      'CONFIG',
      `${dir} is not a node's data directory: name one with --dir, or give the node's configuration`,
    );
  const request = requestRescue(dir);
  for (let waitedMs = 0; !request.isDone(); waitedMs += POLL_MS) {
    if (waitedMs >= PATIENCE_MS) {
      request.withdraw();
      throw new OperationalError(
        'PEER',
        `no node created the user within ${PATIENCE_MS / 1000} s: a node must be running in ${dir}, and the ` +
          "cluster must have a majority; check the node's log",
      );
    }
    await sleep(POLL_MS);
  }
  process.stdout.write(
    `The user ${RESCUE_USER} has all permissions, on all nodes:\n` +
      `\n  redis-cli -p ${clientPortOf(values)} --user ${RESCUE_USER} --pass ${request.password}\n` +
      "\nSet new passwords for the other users (ACL SETUSER default resetpass '>new'), then ACL DELUSER " +
      `${RESCUE_USER}.\n`,
  );
}
