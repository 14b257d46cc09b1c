// A file system on a loop device, which a test can freeze. The test must ask for the need `loop mounts`.
import { execFileSync, spawnSync } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { onTestFinished } from 'vitest';
import { removeWhole } from '../../../src/platform/remove-whole.ts';
import { tempDir } from './cluster.ts';

export class Volume {
  readonly path = path.join(tempDir(), 'volume');

  constructor() {
    onTestFinished(() => removeWhole(path.dirname(this.path)));
    const image = `${this.path}.img`;
    fs.mkdirSync(this.path);
    fs.writeFileSync(image, '');
    fs.truncateSync(image, 4 * 2 ** 30);
    execFileSync('mkfs.ext4', ['-q', image]);
    execFileSync('mount', ['-o', 'loop', image, this.path]);
    onTestFinished(() => void execFileSync('umount', ['--lazy', this.path]));
  }

  freeze(): void {
    execFileSync('fsfreeze', ['--freeze', this.path]);
    // The last hook runs first, so the nodes can be killed. It fails if the test has thawed the volume.
    onTestFinished(() => void spawnSync('fsfreeze', ['--unfreeze', this.path]));
  }

  thaw(): void {
    execFileSync('fsfreeze', ['--unfreeze', this.path]);
  }
}
