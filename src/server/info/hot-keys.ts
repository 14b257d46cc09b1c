// Runs the search of HOTKEYS, one at a time. As in Redis, only commands with keys count, a command's costs are split
// evenly among its keys, and keys of the same name in different databases are one.
import type { Timer } from '../../base/interfaces/clock.ts';
import { Prng } from '../../base/prng.ts';
import { pushKeyPositions } from '../../commands/key-positions.ts';
import type { HotKeysApi, HotKeysOptions, HotKeysReport } from '../../commands/server/watching.ts';
import type { ServerOptions } from '../host.ts';
import { KeyTally, talliedKey } from './key-tally.ts';
import { type CommandUse, slotOfUse, type Usage } from './usage.ts';

type Surroundings = Pick<ServerOptions, 'clock' | 'entropy' | 'process'>;

class Sum {
  us = 0;
  bytes = 0;

  add({ us, requestBytes, replyBytes }: CommandUse): void {
    this.us += us;
    this.bytes += requestBytes + replyBytes;
  }
}

class Search {
  readonly #options: HotKeysOptions;
  readonly #surroundings: Surroundings;
  readonly #random: Prng;
  readonly #sums = { all: new Sum(), selected: new Sum(), sampled: new Sum() };
  readonly #byCpu = new KeyTally();
  readonly #byNet = new KeyTally();
  #keysBytes = 0;
  readonly #startedMs: number;
  readonly #start: Readings;

  constructor(options: HotKeysOptions, surroundings: Surroundings) {
    this.#options = options;
    this.#surroundings = surroundings;
    this.#random = new Prng(surroundings.entropy.uint32());
    this.#startedMs = surroundings.clock.wallMs();
    this.#start = readingsOf(surroundings);
  }

  add(use: CommandUse): void {
    const { byCpu, byNet, sampleRatio, slots } = this.#options;
    const slot = use.isInScript ? undefined : slotOfUse(use);
    if (slot === undefined) return;
    this.#sums.all.add(use);
    if (slots?.has(slot) === false) return;
    this.#sums.selected.add(use);
    if (sampleRatio > 1 && !this.#random.chance(1 / sampleRatio)) return;
    this.#sums.sampled.add(use);
    const { args, command, replyBytes, requestBytes, us } = use;
    let keys = 0;
    pushKeyPositions(command, args, () => keys++);
    const bytesEach = Math.floor((requestBytes + replyBytes) / keys);
    this.#keysBytes += bytesEach * keys;
    pushKeyPositions(command, args, (position) => {
      const key = talliedKey(args, position);
      if (byCpu) this.#byCpu.add(key, us / keys);
      if (byNet) this.#byNet.add(key, bytesEach);
    });
  }

  report(): HotKeysReport {
    const [options, start, now] = [this.#options, this.#start, readingsOf(this.#surroundings)];
    return {
      options,
      ...this.#sums,
      keysBytes: this.#keysBytes,
      startedMs: this.#startedMs,
      durationMs: now.monotonicMs - start.monotonicMs,
      cpu: { userMs: now.userMs - start.userMs, systemMs: now.systemMs - start.systemMs },
      keysByCpu: this.#byCpu.heaviest(options.count),
      keysByNet: this.#byNet.heaviest(options.count),
    };
  }
}

interface Readings {
  readonly monotonicMs: number;
  readonly userMs: number;
  readonly systemMs: number;
}

function readingsOf(surroundings: Surroundings): Readings {
  const { userCpuSeconds, systemCpuSeconds } = surroundings.process();
  return {
    monotonicMs: surroundings.clock.monotonicMs(),
    userMs: userCpuSeconds * 1000,
    systemMs: systemCpuSeconds * 1000,
  };
}

export class HotKeys implements HotKeysApi {
  readonly #usage: Usage;
  readonly #surroundings: Surroundings;
  #running: { readonly search: Search; readonly unobserve: () => void; readonly timer: Timer | undefined } | undefined;
  #last: HotKeysReport | undefined;

  constructor(usage: Usage, surroundings: Surroundings) {
    this.#usage = usage;
    this.#surroundings = surroundings;
  }

  get isActive(): boolean {
    return this.#running !== undefined;
  }

  start(options: HotKeysOptions): void {
    const search = new Search(options, this.#surroundings);
    this.#running = {
      search,
      unobserve: this.#usage.observe((use) => search.add(use)),
      timer:
        options.seconds === 0 ? undefined : this.#surroundings.clock.after(options.seconds * 1000, () => this.#end()),
    };
  }

  stop(): void {
    this.#running?.timer?.cancel();
    this.#end();
  }

  #end(): void {
    this.#last = this.report();
    this.#running?.unobserve();
    this.#running = undefined;
  }

  reset(): void {
    this.#last = undefined;
  }

  report(): HotKeysReport | undefined {
    return this.#running?.search.report() ?? this.#last;
  }
}
