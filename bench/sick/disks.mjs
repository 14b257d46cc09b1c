// Disks that can be made sick beneath any program: ext4 on a loop device, whose image disk.c serves. Needs root.
import { execFile, spawn } from 'node:child_process';
import fs from 'node:fs';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { until, Workplace } from '../lib/lone.mjs';

const SOURCE = fileURLToPath(new URL('disk.c', import.meta.url));
const IMAGE_BYTES = 4 * 2 ** 30;
const MOUNT_MS_MAX = 10_000;
const HANGS = -1;
/** Without a journal, a sync is one flush of the device, and so is delayed once. */
const MKFS_OPTIONS = ['-q', '-O', '^has_journal', '-N', '2048', '-E', 'lazy_itable_init=0,nodiscard'];

const run = promisify(execFile);

export class Disk {
  #dir;
  #device;
  #server;
  #isMounted = false;
  /** @type {Promise<unknown> | undefined} */
  #freezing;

  /**
   * @param {string} program
   * @param {string} dir
   */
  constructor(program, dir) {
    this.#dir = dir;
    this.#device = `${dir}.device`;
    fs.mkdirSync(dir, { recursive: true });
    for (const file of [this.#device, `${dir}.image`]) fs.writeFileSync(file, '');
    fs.truncateSync(`${dir}.image`, IMAGE_BYTES);
    // Ctrl-C must not reach the server: the file system above it is unmounted first.
    this.#server = spawn(program, [`${dir}.image`, this.#device], {
      stdio: ['pipe', 'ignore', 'inherit'],
      detached: true,
    });
  }

  get #isServed() {
    return fs.statSync(this.#device).size > 0;
  }

  async mount() {
    await run('mkfs.ext4', [...MKFS_OPTIONS, `${this.#dir}.image`]);
    await until('the mount of FUSE', MOUNT_MS_MAX, () => this.#isServed);
    await run('mount', ['-o', 'loop,noatime', this.#device, this.#dir]);
    this.#isMounted = true;
    fs.rmdirSync(path.join(this.#dir, 'lost+found'));
  }

  /** @param {number} ms */
  delaySyncs(ms) {
    this.#server.stdin.write(`${ms}\n`);
  }

  hang() {
    this.delaySyncs(HANGS);
  }

  freeze() {
    return (this.#freezing = run('fsfreeze', ['--freeze', this.#dir]));
  }

  async heal() {
    this.delaySyncs(0);
    const freezing = this.#freezing;
    this.#freezing = undefined;
    // The caller of `freeze` has got its error.
    await freezing?.then(
      () => run('fsfreeze', ['--unfreeze', this.#dir]),
      () => undefined,
    );
  }

  /** The server ends by itself once the loop device has let go of its file. */
  async unmount() {
    if (this.#isMounted) await run('umount', [this.#dir]);
    if (this.#isServed) await run('umount', ['--lazy', this.#device]);
    this.#server.stdin.end();
  }
}

/** Workplace with disks. A process that waits for a sick disk can't be killed, so closing first heals them all. */
export class DiskPlace extends Workplace {
  /** @type {Disk[]} */
  #disks = [];
  /** @type {Promise<void> | undefined} */
  #closing;
  /**
   * Ends whatever uses the disks.
   * @type {Array<() => unknown>}
   */
  stops = [];

  /** @param {string} dir */
  async disk(dir) {
    const program = path.join(this.folder, 'disk');
    if (!fs.existsSync(program)) await run('cc', ['-O2', '-Wall', '-o', program, SOURCE, '-lfuse3', '-lpthread']);
    const disk = new Disk(program, dir);
    this.#disks.push(disk);
    await disk.mount();
    return disk;
  }

  /** @override */
  close() {
    return (this.#closing ??= this.#unmount().then(() => super.close()));
  }

  async #unmount() {
    for (const disk of this.#disks) await disk.heal();
    await Promise.all(this.stops.map((stop) => stop()));
    for (const result of await Promise.allSettled(this.#disks.map((disk) => disk.unmount())))
      if (result.status === 'rejected') throw result.reason;
  }
}
