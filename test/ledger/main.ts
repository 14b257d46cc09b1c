// `npm run ledger`: runs each plan in turn, and prints one table. scripts/ledger.mjs loads this file.
import fs from 'node:fs';
import path from 'node:path';
import { setup as build } from '../e2e/global-setup.ts';
import { findLibrary } from './crew.ts';
import { type Options, parseOptions, USAGE } from './options.ts';
import { type Plan, runPlan } from './run.ts';
import { redisVersion } from './sides.ts';
import type { Verdict } from './verdict.ts';

const SCRATCH = path.join(import.meta.dirname, '../../.scratch/ledger');

const COUNTS: Readonly<Record<string, (verdict: Verdict) => number>> = {
  done: ({ fates }) => fates.done.length,
  repeated: ({ fates }) => fates.repeated.length,
  refused: ({ fates }) => fates.refused.length,
  parked: ({ fates }) => fates.parked.length,
  'lost*': ({ fates }) => fates.excused.length,
  lost: ({ fates }) => fates.lost.length,
  unreceived: ({ fates }) => fates.unreceived.length,
  stuck: ({ fates }) => fates.stuck.length,
  'backlog lost': ({ backlogMissing }) => backlogMissing,
  'exits*': ({ exits }) => exits.excused,
  exits: ({ exits }) => exits.failed,
};

const LEGEND = `parked: stored, until a long timer of the library or an operator takes it.
unreceived: those of lost* and lost that no worker had received, for libraries that pop.
stuck: waiting, and not taken. *: excused, since the library does the same on Redis.`;

interface Row {
  readonly plan: Plan;
  readonly outcome: 'passed' | 'FAILED' | 'skipped';
  readonly reasons: readonly string[];
  readonly verdict?: Verdict;
  readonly seconds?: number;
}

const nameOf = ({ library, side, fault }: Plan): string => `${library.name}-${side}-${fault}`;
const messageOf = (thrown: unknown): string => (thrown instanceof Error ? thrown.message : String(thrown));

async function runRow(plan: Plan, dir: string): Promise<Row> {
  const startMs = performance.now();
  const { verdict, reasons } = await runPlan(plan, path.join(dir, nameOf(plan))).then(
    (verdict) => ({ verdict, reasons: verdict.problems }),
    (thrown: unknown) => ({ verdict: undefined, reasons: [`no verdict: ${messageOf(thrown)}`] }),
  );
  const seconds = Math.round((performance.now() - startMs) / 1000);
  return { plan, outcome: reasons.length === 0 ? 'passed' : 'FAILED', reasons, seconds, ...(verdict && { verdict }) };
}

function tableOf(rows: readonly Row[]): string {
  const head = ['library', 'side', 'fault', 'verdict', ...Object.keys(COUNTS), 'seconds'];
  const cells = rows.map(({ plan, outcome, verdict, seconds }) => [
    ...[plan.library.name, plan.side, plan.fault, outcome],
    ...Object.values(COUNTS).map((count) => (verdict === undefined ? '-' : String(count(verdict)))),
    String(seconds ?? '-'),
  ]);
  const lines = [head, ...cells];
  const widths = head.map((_, column) => Math.max(...lines.map((line) => line[column]!.length)));
  const pad = (cell: string, column: number): string =>
    column <= head.indexOf('verdict') ? cell.padEnd(widths[column]!) : cell.padStart(widths[column]!);
  return lines.map((line) => line.map(pad).join('  ')).join('\n');
}

function reportOf({ sizes }: Options, versions: readonly string[], rows: readonly Row[]): string {
  const { jobs, backlog, producers, workers } = sizes;
  const head = `${jobs} jobs, a backlog of ${backlog}, ${producers} producers, ${workers} workers`;
  const reasons = rows.flatMap(({ plan, reasons }) => reasons.map((reason) => `${nameOf(plan)}: ${reason}`));
  return [`${head}\n${versions.join('; ')}`, tableOf(rows), LEGEND, reasons.join('\n')].join('\n\n').trimEnd();
}

async function runAll(options: Options, dir: string): Promise<number> {
  const { libraries, sides, faults, sizes } = options;
  const redis = sides.includes('redis') ? redisVersion() : undefined;
  const versions = redis === undefined ? [] : [`redis-server ${redis}`];
  const rows: Row[] = [];
  for (const library of libraries) {
    const found = findLibrary(library);
    if ('version' in found) versions.push(`${library.name} ${found.version}`);
    for (const plan of faults.flatMap((fault) => sides.map((side) => ({ library, side, fault, sizes })))) {
      const noServer = plan.side === 'redis' && redis === undefined ? 'redis-server is not installed' : undefined;
      const missing = 'missing' in found ? `${library.name} is not installed: ${found.missing}` : noServer;
      const row: Row =
        missing === undefined ? await runRow(plan, dir) : { plan, outcome: 'skipped', reasons: [missing] };
      rows.push(row);
      console.error(`ledger: ${nameOf(plan)} ${row.outcome}`);
      // The file is current after each run, for a reader who cannot wait for the last.
      fs.writeFileSync(path.join(dir, 'table.txt'), `${reportOf(options, versions, rows)}\n`);
    }
  }
  console.log(`${reportOf(options, versions, rows)}\n\nLedgers and logs are in ${dir}; begin with a run's jobs.txt.`);
  const outcomes = rows.map(({ outcome }) => outcome);
  return outcomes.includes('FAILED') ? 1 : outcomes.includes('skipped') ? 2 : 0;
}

function makeDir(given: string | undefined): string {
  // npm runs its scripts in the project's root, and names the user's directory in INIT_CWD.
  const dir =
    given === undefined
      ? path.join(SCRATCH, new Date().toISOString().replaceAll(':', '-'))
      : path.resolve(process.env['INIT_CWD'] ?? '.', given);
  fs.mkdirSync(dir, { recursive: true });
  if (fs.readdirSync(dir).length > 0) throw new Error(`--dir takes a new or empty directory, and ${dir} has files`);
  return dir;
}

/** Returns the exit code. `installLibraries` is called only if the options are good. */
export async function main(args: readonly string[], installLibraries: () => void): Promise<number> {
  let options: Options;
  let dir: string;
  try {
    options = parseOptions(args);
    if (options.help) {
      console.log(USAGE);
      return 0;
    }
    dir = makeDir(options.dir);
  } catch (thrown) {
    console.error(`ledger: ${messageOf(thrown)}\n\`npm run ledger -- --help\` lists the options.`);
    return 2;
  }
  installLibraries();
  if (options.sides.some((side) => side !== 'redis')) build();
  console.error(`ledger: writing to ${dir}`);
  return runAll(options, dir);
}
