// Runs `holdfast log query`, which shows who changed a key, when, and to what, and `holdfast log deletions`. Both apply
// a part of the log again, from the snapshot before it, to a machine in this process.
import path from 'node:path';
import { OperationalError } from '../base/errors.ts';
import type { Moment } from '../base/moment.ts';
import { chooseStore } from '../node/store-options.ts';
import { openSurvivingNode } from '../node/surviving-node.ts';
import { takeOption } from '../platform/options.ts';
import { restoreLines, warningsTo } from '../platform/terminal.ts';
import { END, OutOfReach } from '../snapshots/restore/restore.ts';
import { AuditedWriters } from './audited-writers.ts';
import { ChangeReporter, type SeenChange } from './change-reporter.ts';
import { ChangeFile, readChanges, rowText } from './change-rows.ts';
import { KEYS_MIN_DEFAULT, MassDeletions } from './mass-deletions.ts';
import { parseMoment } from './moment.ts';
import { type Progress, SecondCopy, takeIgnoreCheckpoints } from './second-copy.ts';
import { takeSize } from './size-option.ts';

const wrong = (text: string): OperationalError => new OperationalError('CONFIG', `command line: ${text}`);

export async function logCommand(args: readonly string[]): Promise<void> {
  const [verb, ...rest] = args;
  if (verb !== 'query' && verb !== 'deletions')
    throw wrong(`log ${verb ?? ''} is not a command; use log query or log deletions`);
  const from = takeMoment(rest, 'from');
  const to = takeMoment(rest, 'at');
  if (verb === 'deletions') return deletions(rest, from, to);
  const key = takeOption(rest, 'key');
  const made = takeOption(rest, 'in');
  const file = takeOption(rest, 'out');
  const name = key === undefined ? undefined : Buffer.from(key).toString('latin1');
  if (made !== undefined) {
    if (name === undefined || file !== undefined || rest.length > 0)
      throw wrong('log query --in FILE accepts only --key, --from and --at');
    return answerFrom(path.resolve(made), name, from, to);
  }
  if (name === undefined && file === undefined)
    throw wrong(
      'log query needs --key K to print the changes of one key, or --out FILE to write all changes to an SQLite file; ' +
        'log deletions finds flushes and mass deletions',
    );
  await query(rest, { from, to, name, file: file === undefined ? undefined : path.resolve(file) });
}

function takeMoment(args: string[], option: string): Moment | undefined {
  const text = takeOption(args, option);
  if (text === undefined) return undefined;
  // The log begins at entry 1, but a range may begin before it.
  if (/^0+$/.test(text)) return { kind: 'index', index: 1 };
  return parseMoment(option, text, Date.now(), option === 'from' ? 'use --store to name an object store' : '');
}

function answerFrom(file: string, name: string, from: Moment | undefined, to: Moment | undefined): void {
  let rows = 0;
  for (const row of readChanges(file, name, from, to)) {
    rows++;
    process.stdout.write(`${rowText(row)}\n`);
  }
  process.stdout.write(`${countText(rows)}\n`);
}

const countText = (rows: number): string => `${rows} change${rows === 1 ? '' : 's'}`;

interface Order {
  readonly from: Moment | undefined;
  readonly to: Moment | undefined;
  readonly name: string | undefined;
  readonly file: string | undefined;
}

async function query(args: string[], { from, to, name, file }: Order): Promise<void> {
  const { line, out, events } = restoreLines();
  const writers = await takeWriters(args);
  const changes = file === undefined ? undefined : new ChangeFile(file);
  let rows = 0;
  const take = (seen: SeenChange): void => {
    const row = seen.row();
    rows++;
    changes?.add(row);
    if (name !== undefined) out(rowText(row));
  };
  const reporter = new ChangeReporter(from, name, writers, { take });
  try {
    await tail(args, to, reporter, writers, events.progress, out);
    line.show(() => 'building the index');
    changes?.finish();
  } catch (thrown) {
    changes?.abandon();
    throw thrown;
  } finally {
    line.clear();
  }
  out(`${countText(rows)}${file === undefined ? '' : ` in ${file}`}; ${reporter.account}`);
}

async function deletions(args: string[], from: Moment | undefined, to: Moment | undefined): Promise<void> {
  const keysMin = takeOption(args, 'min-keys') ?? String(KEYS_MIN_DEFAULT);
  if (!/^[1-9]\d{0,9}$/.test(keysMin)) throw wrong(`--min-keys must be a whole number above 0, not '${keysMin}'`);
  const { out, events } = restoreLines();
  const writers = await takeWriters(args);
  const finder = new MassDeletions(Number(keysMin));
  const reporter = new ChangeReporter(from, undefined, writers, finder);
  let found: string[];
  try {
    await tail(args, to, reporter, writers, events.progress, out);
  } finally {
    // A replay that fails late has found something all the same.
    found = finder.finish();
    for (const text of found) out(text);
  }
  out(`flushes, and deletions of ${keysMin} keys or more: ${found.length}; ${reporter.account}`);
}

/** Takes each --audit out of the arguments, and reads its file. */
async function takeWriters(args: string[]): Promise<AuditedWriters> {
  const writers = new AuditedWriters();
  for (let audit = takeOption(args, 'audit'); audit !== undefined; audit = takeOption(args, 'audit'))
    await writers.read(audit);
  return writers;
}

/** Reads the log of an object store or of a stopped node. */
async function tail(
  args: string[],
  to: Moment | undefined,
  observer: ChangeReporter,
  writers: AuditedWriters,
  progress: Progress,
  out: (text: string) => void,
): Promise<void> {
  const nodeDir = takeOption(args, 'from-node');
  const logger = warningsTo(out);
  const ignoresCheckpoints = takeIgnoreCheckpoints(args);
  const copy = new SecondCopy({ bytesMax: takeSize(args, 'memory'), ignoresCheckpoints, logger, observer, progress });
  if (nodeDir === undefined) {
    const { store, clusterId, auditFile = '', known = [] } = await chooseStore(args);
    observer.knownMembers = known;
    try {
      await writers.readIfPossible(auditFile, out);
      await copy.fromStore({ store, clusterId }, to ?? END);
    } catch (thrown) {
      if (thrown instanceof OutOfReach && observer.from !== undefined)
        out(
          'Without --from the log is read from its beginning. A restore begins a new log: --cluster ID reads the old.',
        );
      throw thrown;
    } finally {
      store.close();
    }
    return;
  }
  const node = await openSurvivingNode(path.resolve(nodeDir), args, logger);
  observer.knownMembers = node.identity.members;
  try {
    const { remarks } = await copy.fromNode(node, to);
    for (const text of remarks) out(text);
  } finally {
    node.close();
  }
}
