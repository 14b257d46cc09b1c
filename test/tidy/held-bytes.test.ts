// Finds queues that count only the length of their items. Small items take several times their length, so such a queue
// outgrows its limit. src/base/held-bytes.ts has what to use instead.
import fs from 'node:fs';
import path from 'node:path';
import { expect, test } from 'vitest';

const SRC = path.join(import.meta.dirname, '../../src');
/** Statement that adds a bare length to a field. */
const COUNTS_LENGTH = /\.#?\w*[bB]ytes \+= [\w.]+\.length;/;
const STORES = /\.(?:push|set)\(/;
/** Distance up to which the two statements are taken to concern the same item. */
const NEAR_LINES = 3;

/** Files in which the length is enough, with the reason. */
const EXEMPT: Record<string, string> = {
  'cli/migration/lanes.ts': 'the commands of one batch',
  'cli/migration/source-link.ts': 'whole reads of a socket',
  'commands/lua/fields.ts': 'replicated accounting, which must not change',
  'commands/scripting/function-libraries.ts': 'replicated accounting, which must not change',
  'commands/scripting/known-scripts.ts': 'replicated accounting, which must not change',
  'engine/machine/waiters.ts': 'replicated accounting, which must not change',
  'engine/proposals.ts': 'all but a few proposals in flight are full batches',
  'features/shards/server/slots/large-keys.ts': 'the limit adds ITEM_BYTES for each frame',
  'features/standby/server/backlog.ts': 'parts of large values',
  'log/disk/data-files.ts': 'the pieces of one write',
  'server/info/key-records.ts': 'the size of a record, not of a queue',
  'server/links/key-copy.ts': 'frames are packed into a page once they fill one',
  'server/pubsub/tracking.ts': 'the limit adds KEY_BYTES for each key',
  'server/replicas/stream.ts': 'the frames of one record, whose work is bounded',
  'server/sessions/blocked-reads.ts': 'the waiting reads also have a limit of keys',
  'server/sessions/unclaimed-pops.ts': 'a record also has a limit of elements',
  'snapshots/live/writer.ts': 'large chunks',
  'store/rdb/pinned-key.ts': 'large chunks',
};

function countsLengthsOnly(file: string): boolean {
  const lines = fs.readFileSync(path.join(SRC, file), 'utf8').split('\n');
  const storesNear = (at: number): boolean =>
    lines.slice(Math.max(0, at - NEAR_LINES), at + NEAR_LINES + 1).some((line) => STORES.test(line));
  return lines.some((line, at) => COUNTS_LENGTH.test(line) && storesNear(at));
}

test('a queue that counts only the length of its items has a reason', () => {
  const files = fs.readdirSync(SRC, { recursive: true, encoding: 'utf8' }).filter((file) => file.endsWith('.ts'));
  expect(files.filter(countsLengthsOnly).sort()).toEqual(Object.keys(EXEMPT).sort());
});
