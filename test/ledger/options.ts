// The options of `npm run ledger`.
import { parseArgs } from 'node:util';
import { LIBRARIES, type Library } from './libraries.ts';
import { BACKLOG_MAX } from './stored.ts';

const SIDE_NAMES = ['holdfast', 'closing', 'redis'] as const;
const FAULT_NAMES = ['none', 'rolling-restart', 'killed-leader', 'no-majority', 'lost-nodes'] as const;

export type SideName = (typeof SIDE_NAMES)[number];
export type FaultName = (typeof FAULT_NAMES)[number];

export interface Sizes {
  readonly jobs: number;
  readonly backlog: number;
  readonly producers: number;
  readonly workers: number;
}

export interface Options {
  readonly libraries: readonly Library[];
  readonly sides: readonly SideName[];
  readonly faults: readonly FaultName[];
  readonly sizes: Sizes;
  readonly dir: string | undefined;
  readonly help: boolean;
}

const LIBRARY_NAMES = LIBRARIES.map(({ name }) => name);

const OPTIONS = {
  libraries: { type: 'string', default: 'bullmq,bull,sidekiq,celery,rq-simple,arq' },
  sides: { type: 'string', default: 'holdfast,redis' },
  faults: { type: 'string', default: 'none,rolling-restart,killed-leader' },
  jobs: { type: 'string', default: '20000' },
  backlog: { type: 'string', default: '300000' },
  producers: { type: 'string', default: '50' },
  workers: { type: 'string', default: '20' },
  dir: { type: 'string' },
  help: { type: 'boolean', default: false },
} as const;

export const USAGE = `npm run ledger -- [OPTION]...

Runs job queues on three nodes of Holdfast and on redis-server, and checks that no job is lost.

  --libraries LIST  default: ${OPTIONS.libraries.default}; there is also rq, which forks for each job
  --sides LIST      default: ${OPTIONS.sides.default}; there is also closing: Holdfast with close-when-unavailable
  --faults LIST     default: ${OPTIONS.faults.default}; there are also no-majority, which lasts 30 s,
                    and lost-nodes: ten times, a node of Holdfast loses its directory and is replaced
  --jobs N          jobs to work off; default: ${OPTIONS.jobs.default}
  --backlog N       jobs that stay in the database meanwhile; default: ${OPTIONS.backlog.default}
  --producers N     default: ${OPTIONS.producers.default}
  --workers N       default: ${OPTIONS.workers.default}
  --dir DIR         a new directory for ledgers and logs; default: one in .scratch/ledger

Exit code: 0 if every run has passed, 1 if one has failed, 2 for a bad option or a run that was skipped.`;

function listOf<T extends string>(option: string, text: string, known: readonly T[]): T[] {
  return [...new Set(text.split(','))].map((arg) => {
    const found = known.find((each) => each === arg);
    if (found === undefined) throw new Error(`--${option} takes a list of ${known.join(', ')}, not '${arg}'`);
    return found;
  });
}

function numberOf(option: string, text: string, min: number, max: number): number {
  if (/^\d+$/.test(text) && Number(text) >= min && Number(text) <= max) return Number(text);
  throw new Error(`--${option} takes a whole number from ${min} to ${max}, not '${text}'`);
}

/** Throws an error for the user if an option is bad. */
export function parseOptions(args: readonly string[]): Options {
  const { values } = parseArgs({ args: [...args], options: OPTIONS });
  const names = listOf('libraries', values.libraries, LIBRARY_NAMES);
  const libraries = LIBRARIES.filter(({ name }) => names.includes(name));
  const sides = listOf('sides', values.sides, SIDE_NAMES);
  const faults = listOf('faults', values.faults, FAULT_NAMES);
  if (faults.includes('lost-nodes') && sides.includes('redis'))
    throw new Error('the fault lost-nodes needs --sides without redis, whose only directory has all the data');
  return {
    libraries,
    sides,
    faults,
    sizes: {
      // A fault needs jobs before it, during it and after it.
      jobs: numberOf('jobs', values.jobs, 10, 1_000_000),
      backlog: numberOf('backlog', values.backlog, 1, BACKLOG_MAX),
      producers: numberOf('producers', values.producers, 1, 500),
      workers: numberOf('workers', values.workers, 1, 100),
    },
    dir: values.dir,
    help: values.help,
  };
}
