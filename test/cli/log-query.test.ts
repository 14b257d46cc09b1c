// `holdfast log query`: every change of a key is told, with what it came to.
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { gzipSync } from 'node:zlib';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Prng } from '../../src/base/prng.ts';
import { type ChangeRow, keyValue, rowOf } from '../../src/cli/change-rows.ts';
import { logCommand } from '../../src/cli/log-command.ts';
import { NO_CLIENTS } from '../../src/engine/machine/apply-sink.ts';
import { DEFINITION } from '../../src/features/all.ts';
import { writeIdentity } from '../../src/log/disk/identity-file.ts';
import { derivedClusterId, numbered } from '../../src/node/cluster-layout.ts';
import { KeyChangeListener } from '../../src/server/replicas/key-changes.ts';
import { segmentKey } from '../../src/snapshots/archive/catalog.ts';
import { encodeSegment } from '../../src/snapshots/format/archive-segments.ts';
import { Restore } from '../../src/snapshots/restore/restore.ts';
import { openDirectoryStore } from '../../src/snapshots/stores/directory-store.ts';
import { freshSeed } from '../lib/seeds.ts';
import { hex, holdfast, select } from '../lib/sqlite-files.ts';
import { tempDir } from '../lib/temp-dir.ts';
import { archived } from '../snapshots/archived.ts';
import { LogModel, silentLogger } from '../snapshots/log-model.ts';
import { MemoryStore } from '../snapshots/memory-store.ts';

beforeEach(() => {
  // It would be that of all tests of this process.
  vi.spyOn(os, 'setPriority').mockReturnValue(undefined);
});

/** What it printed. */
async function run(...args: readonly string[]): Promise<string[]> {
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  await logCommand(['query', ...args]);
  const text = write.mock.calls.map(([chunk]) => String(chunk)).join('');
  write.mockRestore();
  return text.trimEnd().split('\n');
}

const refusal = (...args: readonly string[]): Promise<string> =>
  run(...args).then(
    () => '',
    (thrown: Error) => thrown.message,
  );

interface Written {
  readonly log: LogModel;
  readonly store: readonly string[];
}

/** A log of these commands, from entry 4 on, by clients 1, 2, … in turn, archived; a second between two. */
async function written(...commands: ReadonlyArray<readonly unknown[]>): Promise<Written> {
  const log = new LogModel(new Prng(1));
  log.configure('n1', 'n2', 'n3');
  for (const [i, args] of commands.entries()) {
    log.timeMs += 1000;
    log.run(0, args, i + 1);
  }
  return stored(log);
}

async function stored(log: LogModel, clusterId = 'c'): Promise<Written> {
  const dir = path.join(tempDir(), 'objects');
  const store = await openDirectoryStore(dir);
  await store.put(segmentKey(clusterId, 1, log.lastIndex), [...encodeSegment(clusterId, log.entries)]);
  store.close();
  return { log, store: ['--store', dir] };
}

/** Of each line: entry, client, and what happened. */
const reported = (lines: readonly string[]): string[] =>
  lines.slice(0, -1).map((line) => line.replace(/^\S+ {2}(\d+) {2}n1 client (\d+) {2}db /, '$1 $2 '));

describe('log query --key', () => {
  test('tells of what scripts, SPOP and served clients have changed', async () => {
    const { store } = await written(
      ['SET', 'k', 'a b'],
      ['EVAL', "redis.call('INCR', KEYS[2]); return redis.call('SET', KEYS[1], 'by a script')", 2, 'k', 'other'],
      ['SETRANGE', 'k', 0, 'B'],
      ['DEL', 'other', 'k', 'none'],
      ['SADD', 'k', 'one'],
      ['SPOP', 'k'],
      ['BLPOP', 'k', 0],
      ['RPUSH', 'k', 'x', 'y'],
      ['RENAME', 'k', 'other'],
      ['MSET', 'other', 1, 'k', 2],
      ['INCR', 'k'],
      ['FLUSHALL'],
    );
    const lines = await run(...store, '--key', 'k');
    expect(reported(lines)).toEqual([
      '4 1 0  SET k "a b"  -> "a b"',
      '5 2 0  SET k "by a script" (EVAL)  -> "by a script"',
      '6 3 0  SETRANGE k 0 B  -> "By a script"',
      '7 4 0  DEL k  -> gone',
      '8 5 0  SADD k one  -> set of 1',
      '9 6 0  SREM k one (SPOP)  -> gone',
      '11 8 0  RPUSH k x y  -> list of 2',
      // By whoever waited.
      '11 7 0  LPOP k (BLPOP)  -> list of 1',
      '12 9 0  RENAME k other  -> gone',
      '13 10 0  SET k 2 (MSET)  -> 2',
      '14 11 0  INCR k  -> 3',
      '15 12 *  FLUSHALL  -> gone',
    ]);
    expect(lines.at(-1)).toMatch(/^12 changes; of entries 4 to 15, up to 20/);
  });

  test('within bounds, which are times or entries, both included', async () => {
    const { log, store } = await written(...Array.from({ length: 6 }, (_, i) => ['SET', 'k', i]));
    const time = (index: number): string => new Date(log.timeAt(index)).toISOString();
    const entries = async (...bounds: readonly string[]): Promise<string[]> =>
      reported(await run(...store, '--key', 'k', ...bounds)).map((line) => line.split(' ')[0]!);
    expect(await entries('--from', time(5), '--at', time(7))).toEqual(['5', '6', '7']);
    expect(await entries('--from', '6', '--at', '8')).toEqual(['6', '7', '8']);
    expect(await entries('--from', '0', '--at', '5')).toEqual(['4', '5']);
    expect(await entries('--from', new Date(log.timeMs + 1).toISOString())).toEqual([]);
  });

  test('keys that are not there, and wrong arguments', async () => {
    const { store } = await written(['SET', 'k', 1]);
    expect(await run(...store, '--key', 'K')).toEqual([expect.stringMatching(/^0 changes; of entries 4 to 4/)]);
    expect(await refusal(...store)).toContain('needs --key K');
    expect(await refusal(...store, '--key', 'k', '--from', './objects')).toContain(
      'use --store to name an object store',
    );
    expect(await refusal(...store, '--key', 'k', '--at', '99')).toContain('ends at entry 4, before 99');
    expect(await refusal('--in', 'x', '--out', 'y', '--key', 'k')).toContain('--in FILE accepts only');
  });
});

describe('the node of a change, while the members have never changed and the log names none', () => {
  const PEERS = ['--peers', 'west=localhost:2,east=localhost:1', '--node-id', 'west'];
  const members = numbered([
    { name: 'west', host: 'localhost', peerPort: 2, clientPort: 3 },
    { name: 'east', host: 'localhost', peerPort: 1, clientPort: 3 },
  ]);

  /** Returns the node that the query prints for a write of node 1. */
  async function printed(clusterId: string, dir: string, ...directives: readonly string[]): Promise<unknown> {
    const log = new LogModel(new Prng(1));
    log.run(0, ['SET', 'k', 1], 1);
    const { store } = await stored(log, clusterId);
    const [line] = await run('--key', 'k', '--object-store', store[1]!, '--dir', dir, ...directives);
    return / {2}(\S+) client 1 /.exec(line!)?.[1];
  }

  test('has its name from the data directory of that cluster, and of no other', async () => {
    const dir = tempDir();
    const identity = { clusterId: 'c', nodeName: 'west', nodeId: 2, incarnation: 'a'.repeat(32), members };
    writeIdentity(dir, { ...identity, rejoining: null, bootstrap: {}, settingAside: null });
    expect(await printed('c', dir)).toBe('east');
    expect(await printed('other', dir, '--cluster', 'other')).toBe('1');
  });

  test('has its name from peers, if the id of the cluster shows that these were its first members', async () => {
    expect(await printed(derivedClusterId(members), tempDir(), ...PEERS)).toBe('east');
    expect(await printed('c', tempDir(), ...PEERS)).toBe('1');
  });
});

describe('the author of a change', () => {
  const writer = (client: number, name: string, more: object = {}): string =>
    `${JSON.stringify({ event: 'writer', name, boot: 1, sequence: 1, address: `10.0.0.${client}:5`, client, ...more })}\n`;

  /** Clients 2 and 3 are alice, who is deleted at the end; client 4 is the default user. */
  function ofUsers(): Promise<Written> {
    const log = new LogModel(new Prng(1));
    log.run(0, ['ACL', 'SETUSER', 'alice', 'on', '~*', '+@all']);
    log.run(0, ['BLPOP', 'k', 0], 2, 1);
    log.run(0, ['RPUSH', 'k', 'x'], 4);
    log.run(0, ['SET', 'k', 1], 3, 1);
    log.run(0, ['ACL', 'DELUSER', 'alice']);
    return stored(log);
  }
  const senders = (lines: readonly string[]): unknown[] => lines.slice(0, -1).map((line) => line.split('  by ')[1]);

  test('the user of that time is named, also for a client that was blocked', async () => {
    const { store } = await ofUsers();
    expect(senders(await run(...store, '--key', 'k'))).toEqual([undefined, 'alice', 'alice']);
  });

  test('audit logs add the name of that time and the address, of that boot only', async () => {
    const { store } = await ofUsers();
    const [newer, older] = [path.join(tempDir(), 'audit.json'), path.join(tempDir(), 'audit.json.1.gz')];
    const cutShort = '{"event":"writer","na\n';
    fs.writeFileSync(
      newer,
      writer(3, 'later', { sequence: 2 }) + cutShort + writer(4, '') + writer(2, 'x', { boot: 2 }),
    );
    fs.writeFileSync(older, gzipSync(writer(3, 'billing')));
    expect(senders(await run(...store, '--key', 'k', '--audit', newer, '--audit', older))).toEqual([
      'default (at 10.0.0.4:5)',
      'alice',
      'alice (billing at 10.0.0.3:5)',
    ]);
    for (const file of [`${newer}.none`, `${newer}.none.gz`])
      expect(await refusal(...store, '--key', 'k', '--audit', file)).toContain(`${file} cannot be read`);
  });
});

describe('whatever was written', () => {
  test('the last change of a key tells what it is; from any snapshot on the same is told', async () => {
    const seed = freshSeed();
    const { log, store } = await archived(seed, new MemoryStore());
    const rowsFrom = async (from: number | undefined): Promise<ChangeRow[]> => {
      const rows: ChangeRow[] = [];
      const observer = {
        from: from === undefined ? undefined : ({ kind: 'index', index: from } as const),
        begin: (machine: LogModel['machine']) => {
          machine.listener = new KeyChangeListener(
            machine,
            () => machine.seenIndex >= (from ?? 0),
            (change) => {
              const row = rowOf(change, machine.keyspace, machine.timeMs, machine.seenIndex, { node: '1', client: 1 });
              return () => rows.push(row);
            },
          );
          return NO_CLIENTS;
        },
      };
      await new Restore(store, 'c', DEFINITION, silentLogger, String, { observer }).run(
        { kind: 'index', index: log.lastIndex },
        { progress: () => {} },
      );
      return rows;
    };
    const rows = await rowsFrom(undefined);
    const last = new Map<string, ChangeRow>();
    for (const row of rows) {
      if (row.key === null) last.clear();
      else last.set(JSON.stringify([row.db, row.key]), row);
    }
    const { keyspace } = log.machine;
    let keys = 0;
    for (let db = 0; db < keyspace.databases; db++) {
      const database = keyspace.database(db);
      for (let i = 0; i < database.size; i++, keys++) {
        const h = database.at(i);
        const row = last.get(JSON.stringify([db, keyValue(keyspace.keyText(h))]));
        const where = `seed ${seed}, db ${db}, key ${keyspace.keyText(h)}`;
        expect(row?.type, where).toBe(keyspace.typeName(h));
        if (row?.type !== 'string') expect(row?.count, where).toBe(keyspace.values(keyspace.type(h)).count(h));
      }
    }
    const alive = [...last.values()].filter(({ type }) => type !== null);
    expect(alive, `seed ${seed}`).toHaveLength(keys);
    for (const { index } of log.published)
      expect(await rowsFrom(index + 1), `seed ${seed}, from ${index}`).toEqual(
        rows.filter((row) => Number(row.log_index) > index),
      );
  });
});

describe('log query --out', () => {
  test('makes a file that answers at once', async () => {
    const { store } = await written(
      ['SET', Buffer.from('ключ'), Buffer.from('значение')],
      ['SET', Buffer.from([0xff, 0]), Buffer.from([0xfe])],
      ['HSET', 'h', 'f', 1],
      ['FLUSHDB'],
      ['SET', Buffer.from('ключ'), 2],
    );
    const file = path.join(tempDir(), 'changes.sqlite');
    expect(holdfast('log', 'query', ...store, '--out', file)).toContain(`5 changes in ${file}`);
    expect(fs.readdirSync(path.dirname(file))).toEqual(['changes.sqlite']);
    expect(
      select(
        file,
        'SELECT log_index, node, client, hex(key) AS key, command, cause, type, count, hex(value) AS value FROM changes',
      ),
    ).toEqual([
      [4, 'n1', 1, hex('ключ'), expect.stringContaining('SET "'), 'SET', 'string', null, hex('значение')],
      [5, 'n1', 2, 'FF00', 'SET "\\xff\\x00" "\\xfe"', 'SET', 'string', null, 'FE'],
      [6, 'n1', 3, hex('h'), 'HSET h f 1', 'HSET', 'hash', 1, ''],
      [7, 'n1', 4, '', 'FLUSHDB', 'FLUSHDB', null, null, ''],
      [8, 'n1', 5, hex('ключ'), expect.stringContaining('SET "'), 'SET', 'string', null, hex('2')],
    ]);
    expect(select(file, 'SELECT DISTINCT user, client_name, address FROM changes')).toEqual([['default', null, null]]);
    expect(select(file, "SELECT count(*) FROM changes WHERE key = 'ключ'")).toEqual([[2]]);
    const answer = holdfast('log', 'query', '--in', file, '--key', 'ключ', '--from', '5').trimEnd().split('\n');
    expect(answer).toEqual([...(await run(...store, '--key', 'ключ', '--from', '5')).slice(0, -1), '2 changes']);
  });
});
