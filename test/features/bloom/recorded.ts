// What redis-server 8.8.0 with RedisBloom 8.8.0 (tag v8.8.0, x86-64, glibc) answered and wrote. No package has that
// module, so the tests compare with these files; module.test.ts makes them anew.
import fs from 'node:fs';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Command } from '../../commands/newer/compare.ts';

/** Commands of one connection, and their replies as wire text. */
export interface Session {
  readonly protocol: 2 | 3;
  readonly commands: readonly Command[];
  readonly replies: readonly string[];
}

export interface Recorded {
  readonly sessions: readonly Session[];
  /** Reads about the keys of DUMP_FILE, on the server that wrote it. */
  readonly aboutDump: Session;
  /** DUMP of these keys, compressed where Redis does that, as latin1. */
  readonly payloads: Readonly<Record<string, string>>;
}

const RECORDED_FILE = new URL('fixtures/redis-8.8.0-replies.json.gz', import.meta.url);
/** Dump of the filters of FILLING. */
export const DUMP_FILE = new URL('fixtures/redis-8.8.0-filters.rdb', import.meta.url);
/** The same with a cuckoo filter `cuckoo`, which Holdfast does not have. */
export const MIXED_DUMP_FILE = new URL('fixtures/redis-8.8.0-with-cuckoo.rdb', import.meta.url);

export const numbered = (count: number): string[] => Array.from({ length: count }, (_, i) => `item:${i}`);

export const FILTER_KEYS = ['empty', 'default', 'grown', 'fixed', 'sparse'];
export const FILLING: readonly Command[] = [
  ['BF.RESERVE', 'empty', '0.001', 50],
  ['BF.MADD', 'default', ...numbered(30)],
  ['BF.INSERT', 'grown', 'CAPACITY', 3, 'EXPANSION', 3, 'ITEMS', ...numbered(200)],
  ['BF.INSERT', 'fixed', 'CAPACITY', 20, 'ERROR', '0.2', 'NONSCALING', 'ITEMS', ...numbered(40)],
  ['BF.INSERT', 'sparse', 'CAPACITY', 100_000, 'ITEMS', ...numbered(10)],
  ['PEXPIREAT', 'grown', 9_000_000_000_000],
  ['SET', 'text', 'beside them'],
];

export const readRecorded = (): Recorded =>
  JSON.parse(gunzipSync(fs.readFileSync(RECORDED_FILE)).toString()) as Recorded;

export function writeRecorded(recorded: Recorded): void {
  fs.writeFileSync(RECORDED_FILE, gzipSync(JSON.stringify(recorded), { level: 9 }));
}
