// Restores of a log whose checkpoints the replay does not match. e2e/spoilt-log.test.ts has the commands and settings.
import { expect, test } from 'vitest';
import { entryTerm } from '../../src/base/entry.ts';
import { Prng } from '../../src/base/prng.ts';
import { digestText } from '../../src/engine/machine/machine.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { readCatalog } from '../../src/snapshots/archive/catalog.ts';
import { finished } from '../../src/snapshots/restore/promised-jobs.ts';
import { ReplayReport } from '../../src/snapshots/restore/replay.ts';
import { Replayer } from '../../src/snapshots/restore/replayer.ts';
import { END, Restore } from '../../src/snapshots/restore/restore.ts';
import { emptyStart } from '../../src/snapshots/restore/sources.ts';
import { Survivor } from '../../src/snapshots/restore/survivor.ts';
import { archived } from './archived.ts';
import { LogModel, silentLogger } from './log-model.ts';
import { MemoryStore } from './memory-store.ts';

const SILENT = { progress: () => {} };

/** Logs a checkpoint with a wrong digest, and returns the fields with which a restore must report it. */
function spoil(log: LogModel): { entry: number; logged: string; replayed: string } {
  log.checkpoint();
  const { index, digest } = log.machine.checkpoint;
  log.checkpoint({ wrongBy: 1, goesOn: true });
  const logged = digestText({ ...digest, low: (digest.low ^ 1) >>> 0 });
  return { entry: index, logged, replayed: digestText(digest) };
}

/** Restores from a node that has the whole log, and from the store if there is one. */
async function survive(log: LogModel, store: MemoryStore | undefined, ignoresCheckpoints: boolean) {
  const warnings: object[] = [];
  const logger = { ...silentLogger, warn: (fields: object) => void warnings.push(fields) };
  const report = new ReplayReport(logger, { ignoresCheckpoints });
  const { lastIndex } = log;
  const entry = (index: number) => log.entries[index - 1]!;
  const term = (index: number) => (index === 0 ? 0 : entryTerm(entry(index)));
  const base = { index: 0, term: 0, timeMs: 0 };
  const survived = await new Survivor({
    log: { place: 'log', base, lastIndex, commit: lastIndex, term, entry, behind: () => 0 },
    seeds: [],
    archive: store && new Restore(store, 'c', DEFINITION, silentLogger, String, { report }),
    definition: DEFINITION,
    logger: silentLogger,
    report,
  }).run(undefined, SILENT);
  report.warnOfIgnored();
  return { ...survived, warnings };
}

test.each(['with', 'without'])("a wrong checkpoint in a node's log stops a restore %s an archive", async (kind) => {
  const { log, store } = await archived(1, new MemoryStore());
  const archive = kind === 'with' ? store : undefined;
  expect((await survive(log, archive, true)).warnings).toEqual([]);
  const wrong = spoil(log);
  log.write(20);
  await expect(survive(log, archive, false)).rejects.toThrow(
    new RegExp(`index ${wrong.entry} has digest ${wrong.logged}.*--ignore-checkpoints yes.*word ignore-checkpoints`),
  );
  expect(await survive(log, archive, true)).toMatchObject({ digest: log.digests.at(-1), warnings: [wrong] });
});

test('thousands of ignored checkpoints are reported by the first ten, their number and the last', async () => {
  const log = new LogModel(new Prng(1));
  const wrong = Array.from({ length: 2000 }, () => spoil(log));
  const { warnings } = await survive(log, undefined, true);
  expect(warnings).toEqual([...wrong.slice(0, 10), { count: 1990, last: wrong.at(-1) }]);
});

test('ignoring checkpoints does not let a damaged segment pass', async () => {
  const { store } = await archived(1, new MemoryStore());
  const { key, storedBytes } = (await readCatalog(store, 'c')).segments.at(-2)!;
  store.damage(key, storedBytes >> 1);
  const report = new ReplayReport(silentLogger, { ignoresCheckpoints: true });
  const restoring = new Restore(store, 'c', DEFINITION, silentLogger, String, { report });
  await expect(restoring.run(END, SILENT)).rejects.toThrow('has a gap');
});

test('a wrong checkpoint of a machine that was given up does not count against the next one', async () => {
  const [spoilt, sound] = [new LogModel(new Prng(1)), new LogModel(new Prng(2))];
  spoil(spoilt);
  const replayer = new Replayer(silentLogger);
  const replay = async ({ entries }: LogModel): Promise<void> => {
    const machine = await finished(replayer.load([emptyStart(DEFINITION)]));
    for (const entry of entries) replayer.apply(machine!, entry, 'log');
  };
  await expect(replay(spoilt)).rejects.toThrow('but replaying the log gives');
  await expect(replay(sound)).resolves.toBeUndefined();
});
