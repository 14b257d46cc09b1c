// Bundles the deterministic simulation (test/simulation) into one module that Node runs directly. Seeded bugs are edits
// applied to that bundle only. Tests can thus show that the simulation finds a bug, without a switch for it in the
// product.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { rolldown } from 'rolldown';

const root = fileURLToPath(new URL('..', import.meta.url));

function edited(edits) {
  const left = new Set(edits);
  return {
    name: 'edits',
    transform: {
      filter: { id: edits.map(({ file }) => path.join(root, file)) },
      handler(code, id) {
        let text = code;
        for (const edit of edits) {
          if (path.join(root, edit.file) !== id) continue;
          if (text.split(edit.from).length !== 2) throw new Error(`${edit.file} does not have once: ${edit.from}`);
          text = text.replace(edit.from, () => edit.to);
          left.delete(edit);
        }
        return text;
      },
    },
    buildEnd() {
      for (const { file } of left) throw new Error(`${file} is not part of the simulation`);
    },
  };
}

/**
 * Disables the preallocation of memory segments. In the simulation it costs 64 MiB for each start of a node, and a
 * third of the run time.
 */
const NOTHING_AHEAD = { file: 'src/store/memory/segments.ts', from: 'this.#prepared ??= newSegment();', to: '' };

/**
 * Makes segments shared memory, which V8 does not count as a reason to collect garbage. Otherwise every new keyspace
 * causes a full collection, and these take half of the run time of shards.
 */
const UNCOUNTED = [
  ['new ArrayBuffer(SEGMENT_BYTES)', 'new SharedArrayBuffer(SEGMENT_BYTES)'],
  ['structuredClone(buffer, { transfer: [buffer as ArrayBuffer] });', ''],
].map(([from, to]) => ({ file: NOTHING_AHEAD.file, from, to }));

/**
 * Loads test/simulation/main.ts with edits to src. Each edit replaces `from`, which must occur once in its file, with
 * `to`.
 */
export async function loadSimulation(more = []) {
  const edits = [NOTHING_AHEAD, ...UNCOUNTED, ...more];
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), 'holdfast-simulation-'));
  try {
    const bundle = await rolldown({
      input: path.join(root, 'test/simulation/main.ts'),
      platform: 'node',
      external: /^node:/,
      logLevel: 'silent',
      plugins: [edited(edits)],
    });
    const file = path.join(directory, 'simulation.mjs');
    await bundle.write({ file, format: 'esm', sourcemap: 'inline', codeSplitting: false });
    await bundle.close();
    return await import(pathToFileURL(file).href);
  } finally {
    fs.rmSync(directory, { recursive: true });
  }
}
