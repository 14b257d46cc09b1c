// Attributes stalls to their cause. An event loop stalls because of its own work, because another thread has the CPU,
// or because the machine stops the CPU. `StallProbe` tells these apart by comparing the server's own timers
// (stall-probe.cjs) with a metronome on each CPU.
import { spawn } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { nowMs } from './load.mjs';
import { kill } from './processes.mjs';

const here = path.dirname(fileURLToPath(import.meta.url));
const EVERY_MS = 5;
const PRIORITY = '10';

const linesOf = (file) => fs.readFileSync(file, 'utf8').split('\n').slice(0, -1);

export class StallProbe {
  #rounds;
  #metronomes;
  #sinceMs = 0;

  /** Starts the metronomes. The probe's files go into `folder`. */
  constructor(folder) {
    this.#rounds = path.join(folder, 'stall-rounds');
    fs.writeFileSync(this.#rounds, '');
    this.#metronomes = os.cpus().map((_, cpu) => {
      const file = path.join(folder, `metronome-${cpu}`);
      fs.writeFileSync(file, '');
      const command = [
        '-c',
        String(cpu),
        'chrt',
        '-f',
        PRIORITY,
        process.execPath,
        path.join(here, 'metronome.mjs'),
        file,
      ];
      return { file, child: spawn('taskset', command, { stdio: ['ignore', 'ignore', 'inherit'] }) };
    });
  }

  /** Environment variables that load the probe into a server. */
  get environment() {
    return { NODE_OPTIONS: `--require ${path.join(here, 'stall-probe.cjs')}`, HOLDFAST_STALL_PROBE: this.#rounds };
  }

  reset() {
    this.#sinceMs = nowMs();
  }

  /**
   * Returns the longest own stall of a thread of `pid` (by default the engine) and the machine's longest stop, in ms
   * since `reset`. An own stall excludes queueing for a CPU and stops of the machine. If these overlap, only the longer
   * is subtracted, so `own` errs on the high side.
   */
  longest(pid, threadId = 0) {
    const gaps = this.#metronomes.map(({ file, child }) => {
      if (child.exitCode !== null)
        throw new Error(
          'a metronome has ended: are taskset and chrt there (Debian package util-linux), and may this user ask for a real-time priority?',
        );
      return linesOf(file)
        .map((line) => line.split(' ').map(Number))
        .filter(([fromMs]) => fromMs >= this.#sinceMs);
    });
    let ownMsMax = 0;
    for (const line of linesOf(this.#rounds)) {
      const round = JSON.parse(line);
      if (round.pid !== pid || round.threadId !== threadId || round.fromMs < this.#sinceMs) continue;
      const stallMs = round.toMs - round.fromMs - EVERY_MS;
      const stoppedMs = gaps[round.processor].reduce(
        (sum, [fromMs, toMs]) => sum + Math.max(0, Math.min(toMs, round.toMs) - Math.max(fromMs, round.fromMs)),
        0,
      );
      ownMsMax = Math.max(ownMsMax, stallMs - Math.max(round.queuedMs, stoppedMs));
    }
    return { ownMsMax, machineMsMax: Math.max(0, ...gaps.flat().map(([fromMs, toMs]) => toMs - fromMs - 1)) };
  }

  stop() {
    for (const { child } of this.#metronomes) kill(child.pid, 'SIGKILL');
  }
}
