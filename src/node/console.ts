// Gives the console the files of its page, a file for its history, and ways to list and replay the archive.
import { once } from 'node:events';
import fs from 'node:fs';
import { createRequire } from 'node:module';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { errorText } from '../base/errors.ts';
import { Console, type Asset } from '../server/console/console.ts';
import { inTurns, type ListedSnapshot, type SnapshotList } from '../server/console/snapshot-list.ts';
import type { Server } from '../server/server.ts';
import { historyFile } from './history-file.ts';
import { startKeyReplay } from './key-replay.ts';
import type { ListOrder } from './snapshot-list-thread.ts';
import type { NodeStore } from './store-options.ts';
import { startThread } from './workers.ts';

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};
const LISTING_MS_MAX = 60_000;
const PAGE = fileURLToPath(new URL('../../console/', import.meta.url));

/** Finds the page's files by name. A node whose installation lacks some still serves the database. */
function assets(): (name: string) => Asset | undefined {
  const names = fs.existsSync(PAGE) ? fs.readdirSync(PAGE) : [];
  const files = new Map(
    names.filter((name) => TYPES[path.extname(name)] !== undefined).map((name) => [name, path.join(PAGE, name)]),
  );
  try {
    const chart = path.join(path.dirname(createRequire(import.meta.url).resolve('uplot')), 'uPlot');
    files.set('uplot.js', `${chart}.esm.js`).set('uplot.css', `${chart}.min.css`);
  } catch {
    // The page will say that there are no charts.
  }
  return (name) => {
    const file = files.get(name);
    return file === undefined ? undefined : { type: TYPES[path.extname(file)]!, body: fs.readFileSync(file) };
  };
}

async function listSnapshots(order: ListOrder): Promise<SnapshotList> {
  const signal = AbortSignal.timeout(LISTING_MS_MAX);
  try {
    await using thread = startThread('snapshot-list-thread', order);
    const [snapshots] = (await once(thread, 'message', { signal })) as [ListedSnapshot[]];
    return { snapshots };
  } catch (thrown) {
    return { fault: signal.aborted ? `the store gave no list within ${LISTING_MS_MAX / 1000} s` : errorText(thrown) };
  }
}

export function makeConsole(server: Server, dir: string, store: NodeStore | undefined): Console {
  const { clusterId, config } = server.options;
  return new Console({
    server,
    events: server,
    asset: assets(),
    historyFile: historyFile(dir),
    hostName: os.hostname(),
    listSnapshots: store && inTurns(() => listSnapshots({ store, clusterId })),
    startReplay:
      store && ((question) => startKeyReplay({ question, store, clusterId, auditFile: config.values['audit-log'] })),
  });
}
