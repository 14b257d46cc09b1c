// Keeps the other shards' reports in the data directory, so that a restarted node finds them although its seeds are
// gone. The file is a hint: a node starts without it, and its loss costs no data.
import { errorText } from '../../../base/errors.ts';
import type { Logger } from '../../../base/interfaces/logger.ts';
import type { Config } from '../../../server/config/config.ts';
import { parseReports, type ShardReport } from './report.ts';

const FILE = 'shards.json';

interface Options {
  readonly config: Config;
  readonly logger: Logger;
}

/** Returns the part of the reports whose change is worth a write. */
const addressesOf = (reports: readonly ShardReport[]): string =>
  reports
    .map(({ name, clusterId, rosterId, members, slots }) => [
      [name, clusterId, rosterId, slots.length > 0],
      members.map(({ host, plainPort, tlsPort, announced }) => [host, plainPort, tlsPort, JSON.stringify(announced)]),
    ])
    .join(';');

/** Longest time for which the file may lack a move of slots. Writing it holds up the node's clients. */
const SLOTS_SAVED_MS = 60_000;

export class ShardsFile {
  readonly #options: Options;
  readonly #dir: string;
  #addresses = '';
  #slots = '';
  #savedMs = -Infinity;

  constructor(options: Options) {
    this.#options = options;
    this.#dir = options.config.values.dir;
  }

  load(): ShardReport[] {
    const { config, logger } = this.#options;
    const file = `${this.#dir}/${FILE}`;
    try {
      if (!config.files.names(this.#dir).includes(FILE)) return [];
      return parseReports(Buffer.from(config.files.read(file)).toString('utf8'), 'it');
    } catch (thrown) {
      logger.warn(
        { file, error: errorText(thrown) },
        'the addresses of the other shards cannot be read; using the seeds',
      );
      return [];
    }
  }

  save(reports: readonly ShardReport[], nowMs: number): void {
    const addresses = addressesOf(reports);
    const slots = reports.map((report) => report.slots).join(';');
    if (addresses === this.#addresses && (slots === this.#slots || nowMs - this.#savedMs < SLOTS_SAVED_MS)) return;
    [this.#addresses, this.#slots, this.#savedMs] = [addresses, slots, nowMs];
    const { config, logger } = this.#options;
    const file = `${this.#dir}/${FILE}`;
    try {
      config.files.replace(file, Buffer.from(`${JSON.stringify(reports)}\n`));
    } catch (thrown) {
      logger.warn({ file, error: errorText(thrown) }, 'the addresses of the other shards cannot be saved');
    }
  }
}
